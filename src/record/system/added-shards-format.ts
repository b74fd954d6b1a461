/**
 * The shards that a database has got since its birth. They are under `shards` in the catalog, and travel in the list of
 * members (member-format.ts).
 *
 *   record    MessagePack map: voters (for each added shard, the ids of its first voters), steps
 *   step      MessagePack map: count, logged (a stamp), and usable (a stamp) once buckets may use so many shards
 *   stamp     MessagePack map: high, low
 *   command   MessagePack map: version (of the list that it expects), count, voters (of the shards that it adds). It
 *             makes the count usable if it adds none
 *
 * The counts ascend, and the steps that are not usable yet are the last ones. Any thread.
 */
import { encode } from "@msgpack/msgpack";
import { EnvelopeError } from "../../core/errors.ts";
import { type NodeId, SHARDS_MAX } from "../../core/ids.ts";
import { isAbove, type Stamp } from "../../core/stamp.ts";
import { decodePack } from "../decode-pack.ts";
import { arrayOf, mapOf, type Shape, type Shaped, whole } from "../shapes.ts";

export const SHARDS_KEY = "shards";
const VOTERS_MAX = 9;

const count = whole(2, SHARDS_MAX);
const voters = arrayOf(arrayOf(whole(1, 0xffff) as Shape<NodeId>, VOTERS_MAX), SHARDS_MAX);
const stamp = mapOf({ high: whole(0, 0xffff_ffff), low: whole(0, 0xffff_ffff) });
const RECORD = mapOf({ voters, steps: arrayOf(mapOf({ count, logged: stamp }, { usable: stamp }), SHARDS_MAX) });
const CHANGE = mapOf({ version: whole(), count, voters });

export type AddedShards = Shaped<typeof RECORD>;
export type ShardsChange = Shaped<typeof CHANGE>;

/** The shape of a record: its counts ascend from at least one shard at birth, and every shard has a voter. */
export function addedShardsOf(value: unknown): AddedShards | undefined {
  const added = RECORD(value);
  if (added === undefined || added.steps.length === 0) return undefined;
  const birthCount = birthCountOf(added);
  const isAscending = added.steps.every(({ count }, at) => count > (added.steps[at - 1]?.count ?? birthCount));
  return birthCount >= 1 && isAscending && added.voters.every((ids) => ids.length > 0) ? added : undefined;
}

export function encodeAddedShards(added: AddedShards): Uint8Array {
  return encode(added);
}

/** Throws PROTOCOL. */
export function decodeAddedShards(bytes: Uint8Array): AddedShards {
  return addedShardsOf(decodePack(bytes, "a record of added shards")) ?? refuse("a record of added shards");
}

export function encodeShardsChange(change: ShardsChange): Uint8Array {
  return encode(change);
}

/** Throws PROTOCOL. */
export function decodeShardsChange(bytes: Uint8Array): ShardsChange {
  return CHANGE(decodePack(bytes, "a change of the shards")) ?? refuse("a change of the shards");
}

/** The number of shards, including those that are not usable yet. */
export function loggedCountOf({ steps }: AddedShards): number {
  return steps.at(-1)!.count;
}

/** The number of shards that buckets could use at a stamp of shard 0. */
export function usableCountAt(added: AddedShards, at: Stamp): number {
  const step = added.steps.findLast(({ usable }) => usable !== undefined && !isAbove(usable, at));
  return step?.count ?? birthCountOf(added);
}

/** The number of shards that were logged at a stamp of shard 0. No node had opened more. */
export function loggedCountAt(added: AddedShards, at: Stamp): number {
  return added.steps.findLast(({ logged }) => !isAbove(logged, at))?.count ?? birthCountOf(added);
}

/** Undefined for a shard from birth. */
export function firstVotersOf(added: AddedShards | undefined, shard: number): readonly NodeId[] | undefined {
  return added?.voters[shard - birthCountOf(added)];
}

export function birthCountOf(added: AddedShards): number {
  return loggedCountOf(added) - added.voters.length;
}

function refuse(what: string): never {
  throw new EnvelopeError("PROTOCOL", `${what} without its fields`);
}
