/**
 * The ids of the system. Each is a number with its own brand and is created only here, so that a term cannot be passed
 * as an index. Any thread.
 */
import { assert } from "./assert.ts";

declare const brand: unique symbol;
type Branded<Name extends string> = number & { readonly [brand]: Name };

/** A member of the cluster, 1–65535. 0 stands for "none". */
export type NodeId = Branded<"NodeId">;
/** One partition of the key space, one Raft group, one directory: 0–65534. */
export type ShardId = Branded<"ShardId">;
/** A Raft term: a safe integer, 0 before the first election. */
export type Term = Branded<"Term">;
/** A Raft log index: a safe integer, 0 before the first entry. */
export type LogIndex = Branded<"LogIndex">;
/** A bucket: u32, never reused. 0 is the shard's own system bucket, the largest its sessions. */
export type BucketId = Branded<"BucketId">;
/** A file of a shard (segment, table, manifest): a safe integer from 1, never reused. */
export type FileNumber = Branded<"FileNumber">;
/** A file to which tables point for values: a safe integer from 2 (see value-pointer-format.ts). */
export type ValueFileId = Branded<"ValueFileId">;
/** A byte position in the shard's log, counted over all its segments: a safe integer. */
export type LogPosition = Branded<"LogPosition">;

export const NO_NODE = 0 as NodeId;
export const SYSTEM_BUCKET = 0 as BucketId;
/** The shard whose system bucket holds the catalog of buckets, users, members and settings. */
export const CATALOG_SHARD = 0;
/** Never has a key. A session's command on it only records or finds an outcome. */
export const EMPTY_BUCKET = 0xffff_ff00 as BucketId;
/** Holds the client sessions of a shard (record/system/session-format.ts). */
export const SESSION_BUCKET = 0xffff_ffff as BucketId;

export const SHARDS_MAX = 1024;
/** The local shard of quorum buckets has this number in memory. Its files carry the count of shards at birth. */
export const LOCAL_SHARD = SHARDS_MAX;
export const LOCAL_DIRECTORY = "local-0000";

/** The directory of a shard in a node's data directory. */
export function shardDirectory(shard: number): string {
  return shard === LOCAL_SHARD ? LOCAL_DIRECTORY : `shard-${String(shard).padStart(4, "0")}`;
}

export function nodeId(value: number): NodeId {
  assert(Number.isInteger(value) && value >= 0 && value <= 0xffff, "a node id is a u16");
  return value as NodeId;
}

export function shardId(value: number): ShardId {
  assert(Number.isInteger(value) && value >= 0 && value < 0xffff, "a shard id is a u16 below 65535");
  return value as ShardId;
}

export function term(value: number): Term {
  assert(Number.isSafeInteger(value) && value >= 0, "a term is a safe integer");
  return value as Term;
}

export function logIndex(value: number): LogIndex {
  assert(Number.isSafeInteger(value) && value >= 0, "a log index is a safe integer");
  return value as LogIndex;
}

export function fileNumber(value: number): FileNumber {
  assert(Number.isSafeInteger(value) && value >= 1, "a file number starts at 1");
  return value as FileNumber;
}

export function valueFileId(value: number): ValueFileId {
  assert(Number.isSafeInteger(value) && value >= 2, "a value file id starts at 2");
  return value as ValueFileId;
}

export function logPosition(value: number): LogPosition {
  assert(Number.isSafeInteger(value) && value >= 0, "a log position is a safe integer");
  return value as LogPosition;
}

/** The bucket of the local shard that holds the hints of quorum buckets. */
export const HINT_BUCKET = 17;
