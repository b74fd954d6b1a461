/**
 * `cluster check`: compares all keys of all shards, in steps that a client asks for. The cursor holds the whole state,
 * so any node can take the next step, and a client that leaves costs nothing.
 *
 *   hash of the database   SHA-256 of Σ (SHA-256(name of the bucket) | 1) × (sum of its keys)   modulo 2²⁵⁶
 *
 * So the hash depends on names, keys, values and expiry times alone (record/system/compare-format.ts). Each page is
 * read at its own moment, so the hash describes one state only if nothing is written or expires meanwhile. Main thread
 * only.
 */
import { isQuorum } from "../../core/bucket-kinds.ts";
import { plainBytes, utf8 } from "../../core/bytes/bytes.ts";
import {
  blob,
  decodeWhole,
  encodeWhole,
  flag,
  list,
  nodeField,
  record,
  u32,
  u64,
} from "../../core/bytes/message-fields.ts";
import { HASH_BYTES, sha256 } from "../../core/bytes/sha256.ts";
import type { CheckStep, Difference } from "../../core/reports/comparison.ts";
import type { Waiting } from "../../core/waiting.ts";
import { orThrow } from "../../record/result.ts";
import { addHash, comparePlaces, PLACE, SHARD_END, SHARD_START } from "../../record/system/compare-format.ts";
import type { Dispatcher } from "../routing/dispatcher.ts";
import type { KeyWalk } from "./key-walk.ts";
import type { CompareParts, Replicas } from "./replicas.ts";
import { invalidArgument } from "../../core/errors.ts";

/** A step begins no further page after this time. */
const STEP_MS = 500;

/** `unknown`: the replicas of this shard that have been reported, and are not waited for again. */
const CURSOR = record({
  shard: u32,
  from: PLACE,
  unknown: list(nodeField, 2),
  sum: blob,
  isSplit: flag,
  keys: u64,
  bytes: u64,
});
const START = { shard: 0, from: SHARD_START, unknown: [], isSplit: false, keys: 0, bytes: 0 };
const BAD_CURSOR = invalidArgument("this is not the cursor of a check");

export interface CheckParts {
  readonly node: CompareParts;
  readonly dispatcher: Dispatcher;
  readonly replicas: Replicas;
  readonly walk: KeyWalk;
}

/** `cursor` is null for the first step. */
export function* checkStep(parts: CheckParts, cursor: string | null): Waiting<CheckStep> {
  const { node, dispatcher, replicas, walk } = parts;
  const shards = node.lanes.length;
  const given =
    cursor === null
      ? { ...START, sum: new Uint8Array(HASH_BYTES) }
      : decodeWhole(CURSOR, plainBytes(Buffer.from(cursor, "base64url")));
  if (given === null || given.shard >= shards || given.sum.length !== HASH_BYTES) throw BAD_CURSOR;
  yield* dispatcher.buckets.refresh();
  const names = new Map(node.catalog.list().map(({ id, name }) => [id, name]));
  const state = { ...given };
  const differences: Difference[] = [];
  const unknown: CheckStep["unknown"][number][] = [];
  const untilMs = node.time.monotonicMs() + STEP_MS;
  do {
    const { shard } = state;
    const page = orThrow(yield* walk.page(shard, state.from, SHARD_END, state.unknown));
    for (const { bucket, sum, keyCount, byteCount } of page.parts) {
      const name = names.get(bucket);
      if (name === undefined) continue;
      addHash(state.sum, weighted(name, sum));
      state.keys += keyCount;
      state.bytes += byteCount;
    }
    for (const gone of page.repaired) differences.push({ ...walk.differences.describe(gone), state: "repaired" });
    for (const open of page.differences) differences.push(walk.differences.describe(open));
    state.isSplit ||= page.differences.some(({ hasMajority }) => !hasMajority);
    const missing = page.unknown.filter((id) => !state.unknown.includes(id));
    for (const id of missing) unknown.push({ shard, node: replicas.nameOf(id) });
    if (comparePlaces(page.next, SHARD_END) >= 0)
      Object.assign(state, { shard: shard + 1, from: SHARD_START, unknown: [] });
    else Object.assign(state, { from: page.next, unknown: [...state.unknown, ...missing] });
  } while (state.shard < shards && node.time.monotonicMs() < untilMs);
  const isDone = state.shard === shards;
  const skipped = node.catalog.list().flatMap(({ name, settings }) => (isQuorum(settings) ? name : []));
  return {
    cursor: isDone ? null : Buffer.from(encodeWhole(CURSOR, state)).toString("base64url"),
    hash: isDone && !state.isSplit ? sha256(state.sum).toHex() : null,
    keys: state.keys,
    bytes: state.bytes,
    shardsDone: state.shard,
    shards,
    differences,
    unknown,
    ...(skipped.length > 0 && { skipped }),
  };
}

/** The factor is odd, so different sums give different products. */
function weighted(name: string, sum: Uint8Array): Uint8Array {
  const numberOf = (bytes: Uint8Array): bigint => BigInt(`0x${bytes.toReversed().toHex()}`);
  const product = BigInt.asUintN(8 * HASH_BYTES, (numberOf(sha256(utf8(name))) | 1n) * numberOf(sum));
  return Uint8Array.fromHex(product.toString(16).padStart(2 * HASH_BYTES, "0")).reverse();
}
