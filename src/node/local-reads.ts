/**
 * Synchronous reads of a node that has no other members and runs its shards on this thread. Finds the shard of a key
 * and converts the cluster's time to the caller's.
 *
 * A plain put is acknowledged before it is applied. Usually the same turn applies it, but a shard may be behind after a
 * large turn or while it waits for a flush. A read of such a shard, or of a locked key, returns NOT_NOW. The catalog is
 * never behind, because a change of a bucket is acknowledged after this node has applied it. Main thread.
 */
import type { ClusterNode } from "../cluster/cluster-node.ts";
import { recoverCommits } from "../cluster/commit/recovery.ts";
import type { BucketRef } from "../cluster/api/request.ts";
import { expiryBy } from "../cluster/routing/own-times.ts";
import { TokenTable } from "../core/token-table.ts";
import {
  DirectMoment,
  type DirectPage,
  type PageQuery,
  presentOf,
  type ReadableShard,
  readPage,
  readValue,
} from "../shard/reads/direct-reads.ts";

export type { BucketRef, DirectPage, PageQuery };

export { DirectMoment };

export const NOT_NOW = Symbol("not now");

export class LocalReads {
  readonly #node: ClusterNode;
  readonly #shards: readonly ReadableShard[];
  readonly #tokens: TokenTable;

  constructor(node: ClusterNode, shards: readonly ReadableShard[]) {
    this.#node = node;
    this.#shards = shards;
    this.#tokens = new TokenTable(node.lanes.length, node.coordinator.status.pointsPerShard);
  }

  /** Whether the node is in the middle of a turn or step. */
  get isWorking(): boolean {
    return this.#node.turns.isRunning || this.#shards.some((shard) => shard.isWorking);
  }

  /** Runs one turn and one background step of every shard, for a caller that cannot wait for the event loop. */
  workNow(): void {
    const { lanes, turns, time, coordinator, features } = this.#node;
    for (const { group } of lanes) {
      if (group.accepting) recoverCommits(group, coordinator.dispatcher, features, time.monotonicMs());
      group.steps?.stir();
      turns.touched.touch(group.shard);
    }
    turns.run();
    turns.touched.step(time.monotonicMs());
  }

  /** A copy of the value of the key in the first `keyEnd` bytes of `key`, or null. Throws CORRUPTION. */
  get(bucket: BucketRef, key: Uint8Array, keyEnd: number): Uint8Array | null | typeof NOT_NOW {
    const { id } = bucket;
    const shard = this.#tokens.shardOf(bucket, key, 0, keyEnd);
    const { locks } = this.#node.lanes[shard]!.group;
    if (locks.any && locks.blocksRead(id, { bytes: key, start: 0, end: keyEnd }, 0)) return NOT_NOW;
    const parts = this.#shards[shard]!.currentParts;
    return parts === null ? NOT_NOW : readValue(parts, id, key, keyEnd, this.#node.time);
  }

  /** With `moment`, later pages show the moment of the first one. Throws CORRUPTION. */
  page(
    { id }: BucketRef,
    query: PageQuery,
    entriesMax: number,
    moment: DirectMoment | null,
  ): DirectPage | typeof NOT_NOW {
    const { time, lanes } = this.#node;
    if (moment?.check(id) === true && !this.isWorking) {
      const pointOf = (shard: number) => moment.points[shard]!;
      return this.#inOwnTime(readPage(moment.shards, id, query, entriesMax, pointOf));
    }
    if (lanes.some(({ group }) => group.locks.any && group.locks.writersOf(id).length > 0)) return NOT_NOW;
    const shards = this.#shards.slice(0, lanes.length).map((shard) => shard.currentParts);
    if (!shards.every((parts) => parts !== null)) return NOT_NOW;
    const present = shards.map((parts) => presentOf(parts, time));
    const page = readPage(shards, id, query, entriesMax, (shard) => present[shard]!);
    if (page.lastKey !== null) moment?.take(shards, id, present);
    return this.#inOwnTime(page);
  }

  #inOwnTime(page: DirectPage): DirectPage {
    const { time } = this.#node;
    if (time.aheadMs === 0) return page;
    const entries = page.entries.map((entry) => ({ ...entry, expiryMs: expiryBy(entry.expiryMs, -time.aheadMs) }));
    return { ...page, entries };
  }
}
