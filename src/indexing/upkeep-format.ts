/**
 * The indexes of a bucket in one shard, and the logged steps that build them and remove the entries of dropped ones.
 *
 *   key indexes/<bucket id>    in the system bucket: MessagePack of `ShardIndexes`
 *   command indexStep          the same key; the fields of STEP
 *
 *   building ──► ready                      `building`: the steps write the entries of the keys that were there before
 *       └──► checking ──► ready or failed   `checking`: the leader looks for duplicates in a unique index
 *
 * Writes keep the entries of their keys from the definition on. The leader reads where a step ends and what follows it,
 * so damage on another replica cannot change the progress. Any thread.
 */
import { decode, encode } from "@msgpack/msgpack";
import { byteString, text, utf8 } from "../core/bytes/bytes.ts";
import {
  blob,
  decodeWhole,
  encodeWhole,
  nullable,
  record as fields,
  u32,
  u64,
  words,
} from "../core/bytes/message-fields.ts";
import { hasPrefix } from "../core/prefix-index.ts";
import type { IndexDefinition } from "./definition.ts";
import { headOf } from "./entry-format.ts";
import { type Range, rangeOfPrefix, type Walk } from "./rows.ts";

const PREFIX = utf8("indexes/");
const STEP = fields({ revision: u64, through: nullable(blob), keyCount: u32, why: nullable(words) });

export type IndexState = "building" | "checking" | "ready" | "failed";

export interface Progress {
  readonly state: IndexState;
  /** The keys that the build has read. */
  readonly keyCount: number;
  /** Why it has failed. The text names keys. */
  readonly why: string | null;
}

export interface ShardIndex extends Progress {
  readonly definition: IndexDefinition;
}

export interface ShardIndexes {
  /** Counts the changes of this record. */
  readonly revision: number;
  /** In the order of their numbers. */
  readonly indexes: readonly ShardIndex[];
  /** Entries of dropped or failed indexes may be left. */
  readonly hasGarbage: boolean;
  /** The key that the present task has reached. */
  readonly from: Uint8Array | null;
}

export interface UpkeepStep {
  /** The step does nothing unless the record has this revision. */
  readonly revision: number;
  /** The last key of the step; null if it ends the task. */
  readonly through: Uint8Array | null;
  readonly keyCount: number;
  /** Fails the index. */
  readonly why: string | null;
}

/** The build of the first unfinished index. Without one, `index` is null and the task removes garbage. */
export interface Task {
  readonly index: ShardIndex | null;
  readonly walk: Walk;
}

export const NO_INDEXES: ShardIndexes = { revision: 0, indexes: [], hasGarbage: false, from: null };

export function indexesKey(bucket: number): Uint8Array {
  return utf8(`${text(PREFIX)}${bucket}`);
}

/** The bucket whose record has this key of the system bucket, or null. */
export function bucketOfKey(key: Uint8Array): number | null {
  return hasPrefix(key, PREFIX) ? Number(text(key.subarray(PREFIX.length))) : null;
}

export function encodeIndexes(value: ShardIndexes): Uint8Array {
  return encode(value);
}

export function decodeIndexes(value: Uint8Array | null): ShardIndexes {
  return value === null ? NO_INDEXES : (decode(new Uint8Array(value)) as ShardIndexes);
}

export function encodeStep(step: UpkeepStep): Uint8Array {
  return encodeWhole(STEP, step);
}

/** Null if the value is no step. */
export function decodeStep(value: Uint8Array): UpkeepStep | null {
  return decodeWhole(STEP, new Uint8Array(value));
}

/** The indexes whose entries are kept. */
export function liveIndexes({ indexes }: ShardIndexes): readonly ShardIndex[] {
  return indexes.filter(({ state }) => state !== "failed");
}

export function taskOf(record: ShardIndexes): Task | null {
  const common = { isReverse: false, from: record.from && byteString(record.from) };
  const index = record.indexes.find(({ state }) => state === "building" || state === "checking");
  if (index !== undefined)
    return { index, walk: { space: "values", ranges: index.definition.prefixes.map(rangeOfPrefix), ...common } };
  if (!record.hasGarbage) return null;
  const numbers = liveIndexes(record).map(({ definition }) => definition.number);
  const gapAfter = (number: number, at: number): Range => ({
    low: headOf(number + 1),
    high: at < numbers.length ? headOf(numbers[at]!) : "",
  });
  const ranges = [0, ...numbers].map(gapAfter).filter(({ low, high }) => low !== high);
  return { index: null, walk: { space: "entries", ranges, ...common } };
}

/** The record after the catalog's definitions have arrived. It is the same object if they are not new. */
export function withDefinitions(record: ShardIndexes, definitions: readonly IndexDefinition[]): ShardIndexes {
  const known = new Map(record.indexes.map((index) => [index.definition.number, index]));
  const indexes = definitions.map(
    (definition): ShardIndex =>
      known.get(definition.number) ?? { definition, state: "building", keyCount: 0, why: null },
  );
  const isDropping = record.indexes.some((index) => !indexes.includes(index));
  if (!isDropping && indexes.length === known.size) return record;
  const next = {
    revision: record.revision + 1,
    indexes,
    hasGarbage: record.hasGarbage || isDropping,
    from: record.from,
  };
  const building = taskOf(record)?.index ?? null;
  return building !== null && taskOf(next)?.index === building ? next : { ...next, from: null };
}

export function afterStep(record: ShardIndexes, { index }: Task, { through, keyCount, why }: UpkeepStep): ShardIndexes {
  const next = { ...record, revision: record.revision + 1, from: why === null ? through : null };
  if (index === null) return { ...next, hasGarbage: through !== null };
  const following = index.state === "building" && index.definition.isUnique ? "checking" : "ready";
  const state = why !== null ? "failed" : through === null ? following : index.state;
  const changed: ShardIndex = { ...index, state, why, keyCount: index.keyCount + keyCount };
  const indexes = record.indexes.map((one) => (one === index ? changed : one));
  return { ...next, indexes, hasGarbage: record.hasGarbage || why !== null };
}
