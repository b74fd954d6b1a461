/**
 * SCAN, KEYS and DBSIZE on the port for Redis Cluster. Its clients send them to every master and join the answers, so
 * a node answers only for the slots of which it is shown as master or replica. Main thread only.
 */
import { run, type Waiting } from "../../core/waiting.ts";
import type { ConnectedClient } from "../command-api/command-client.ts";
import type { PageResult } from "../../record/result.ts";
import { type KeyWalk, walkKeys, walkShards } from "./key-walk.ts";

/** An error reply, or the next cursor and keys that are valid during the call. */
export type PageDone = (error: string | null, next: number, keys: readonly Uint8Array[]) => void;

/** The shards for which this node answers, in ascending order; null: all. */
function* ownShards({ port, session, isClusterClient }: ConnectedClient): Waiting<readonly number[] | null> {
  if (!isClusterClient) return null;
  const map = yield* port.slotMaps.present(session.bucket);
  const own = map.rangesOf(map.self);
  return own.length === map.ranges.length ? null : own.map(({ shard }) => shard);
}

/** As `walkKeys`. */
export function* walkOwnKeys(
  client: ConnectedClient,
  walk: KeyWalk,
  onPage: (page: PageResult) => boolean,
  restart: () => void,
): Waiting {
  for (;;) {
    const shards = yield* ownShards(client);
    if (shards === null) return yield* walkKeys(walk, onPage, restart);
    if (yield* walkShards(walk, shards, onPage)) return;
    restart();
  }
}

export function* countOwnKeys(
  client: ConnectedClient,
  options: Pick<KeyWalk, "level" | "awaitsWrites">,
): Waiting<number> {
  const { coordinator, session, share: pace } = client;
  let count = 0;
  const add = ({ matchCount }: PageResult): boolean => {
    count += matchCount;
    return true;
  };
  const walk = { coordinator, bucket: session.bucket, pattern: null, mode: "count", pace, ...options } as const;
  yield* walkOwnKeys(client, walk, add, () => {
    count = 0;
  });
  return count;
}

/**
 * One step of SCAN, in which `page` reads at a cursor. A scan keeps the shards with which it has begun, so it misses no
 * key if their leaders change. After a move, or if this node has forgotten the scan, it continues over all shards.
 */
export function scanOwnShards(
  client: ConnectedClient,
  cursor: number,
  page: (cursor: number, done: PageDone) => void,
  done: PageDone,
): void {
  const { bucket } = client.session;
  const { cursors, slotMaps } = client.port;
  const nameOf = (at: number): string => `${at} ${bucket.moveCount} ${bucket.name}`;
  const startOf = (shard: number | undefined): number =>
    shard === undefined ? 0 : cursors.remember(bucket, { order: "keys", shard, after: null });
  const step = (from: number, shards: readonly number[] | null): void => {
    const { moveCount } = bucket;
    page(from, (error, next, keys) => {
      if (error !== null || next === 0 || shards === null || bucket.moveCount !== moveCount)
        return done(error, next, keys);
      const reached = cursors.position(bucket, next).shard;
      const own = shards.includes(reached) ? next : startOf(shards.find((shard) => shard > reached));
      if (own !== 0) slotMaps.scans.set(nameOf(own), shards);
      done(null, own, keys);
    });
  };
  if (cursor !== 0) return step(cursor, slotMaps.scans.get(nameOf(cursor)) ?? null);
  run(ownShards(client), (shards) => (shards?.length === 0 ? done(null, 0, []) : step(startOf(shards?.[0]), shards)));
}
