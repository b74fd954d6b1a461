/** Reads many keys with as few requests as their leaders and the limits of a request permit. */
import type { OperationReply } from "../wire/binary-messages.ts";
import type { ReadOptions } from "./database.ts";
import { ProtocolError } from "./errors.ts";
import { inParallel } from "./in-parallel.ts";
import type { KeyCalls } from "./key-calls.ts";
import { errorFrom } from "./transport/retry-policy.ts";

/** The most keys in one request. */
export const KEYS_OF_REQUEST_MAX = 64;

export type ValueReply = Extract<OperationReply, { type: "value" }>;

interface PlacedKey {
  readonly key: Uint8Array;
  readonly place: number;
}

/** The decoded values in the order of the keys; undefined for missing keys. */
export async function readMany<Item>(
  calls: KeyCalls,
  keys: readonly Uint8Array[],
  versioned: boolean,
  options: ReadOptions,
  decode: (reply: ValueReply, key: Uint8Array) => Item | Promise<Item>,
  skipsCollections = false,
): Promise<(Item | undefined)[]> {
  const items: (Item | undefined)[] = keys.map(() => undefined);
  await inParallel(byLeader(calls, keys), async (group) => {
    const replies = await calls.batch(
      group.map(({ key }) => ({ type: "get", key, versioned })),
      false,
      options,
    );
    for (const [i, { key, place }] of group.entries()) {
      let reply = replies[i];
      // The values together are too long for one reply, or another node may reach more replicas.
      if (reply?.type === "error" && (reply.code === "TOO_LARGE" || (calls.isQuorum && reply.retry === "safe"))) {
        reply = await calls.read({ type: "get", key, versioned }, options, "value", "absent");
      }
      if (skipsCollections && reply?.type === "error" && reply.code === "WRONGTYPE") continue;
      if (reply?.type === "error") throw errorFrom(reply);
      if (reply?.type === "value") items[place] = await decode(reply, key);
      else if (reply?.type !== "absent") throw new ProtocolError("the node answers a read with something else");
    }
  });
  return items;
}

/** Groups keys, with their positions, by leader and by the limits of a request. */
function* byLeader(calls: KeyCalls, keys: readonly Uint8Array[]): Generator<readonly PlacedKey[]> {
  const groups = new Map<string | null, PlacedKey[]>();
  for (const [place, key] of keys.entries()) {
    const leader = calls.leaderOf(key);
    const group = groups.get(leader) ?? [];
    group.push({ key, place });
    if (group.length < KEYS_OF_REQUEST_MAX) groups.set(leader, group);
    else {
      groups.delete(leader);
      yield group;
    }
  }
  yield* groups.values();
}
