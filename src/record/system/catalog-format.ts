/**
 * The catalog of buckets, in the system bucket of shard 0.
 *
 *   bucket/<name>    MessagePack {id, seed, profile, revision}  a bucket that was created, emptied or altered
 *   next-bucket      u32                the first id that was never given out; 64 when absent
 *   moves            see move-format.ts
 *   pending/<id>     name               an id that is out of use, and not yet fenced in every shard
 *   ring             see ring-format.ts the quorum buckets and their owners
 *   schema/…         see schema-format.ts
 *   quota/<name>     MessagePack map    the limits of a dropped bucket, which the next one of the name gets
 *
 * An absent seed is the id, and an absent revision is 0. The numbered databases "0" to "15" are the buckets 1 to 16
 * from the start. They have no entry until they are emptied or altered. Any thread.
 */
import { decode } from "@msgpack/msgpack";
import type { BucketSettings } from "../../core/bucket-settings.ts";
import { utf8 } from "../../core/bytes/bytes.ts";
import type { Stamp } from "../../core/stamp.ts";
import type { IndexDefinition } from "../../indexing/definition.ts";
import type { BucketSchema } from "./schema-format.ts";

export const BUCKET_PREFIX = "bucket/";
export const NEXT_BUCKET_KEY = utf8("next-bucket");
export const FIRST_FREE_BUCKET = 64;
export const PENDING_PREFIX = "pending/";
export const QUOTA_PREFIX = "quota/";
/** In the system bucket of every shard: the empty key `fence/<id>` says that the bucket with this id is gone. */
export const FENCE_PREFIX = "fence/";
/** Redis's databases. They can be emptied, but not dropped. */
export const NUMBERED_BUCKETS: readonly string[] = Array.from({ length: 16 }, (_, number) => String(number));

/** The settings that were set for a bucket. */
export interface Profile extends Partial<BucketSettings> {
  /** The shard of a named bucket with the placement `single`, chosen by its group or by the node that created it. */
  readonly shard?: number | null;
  /** The oldest bucket of a group has the lowest rank. It is the seed, unless the bucket has replaced another. */
  readonly groupRank?: number;
  /** The number of shards of a spread bucket. If it is absent, the count at the birth of the database holds. */
  readonly width?: number;
  /** Whether the slots of Redis Cluster place the keys. */
  readonly hasSlots?: boolean;
  /** Counts the moves. After the first, `shard` and `width` also place a numbered bucket. */
  readonly moveCount?: number;
  /** The last pin of the latest move. A session that was opened before it may have results in other shards. */
  readonly movedAt?: Stamp;
  /** The old id may not be fenced in all its shards yet, so only reads at pinned moments use this entry. */
  readonly isArriving?: boolean;
  /** A new ledger is hidden from clients until its shard has its settings. */
  readonly isHidden?: boolean;
  /** Only in a change, and not stored: the result is CONFLICT unless the bucket has this id. */
  readonly ifId?: number;
  /** Like `ifId`, for the revision of the entry. */
  readonly ifRevision?: number;
  /** For each limit that a tenant has set, the operator's limit that it has replaced; 0 if there was none. */
  readonly operatorLimits?: Partial<BucketSettings>;
  /** Only in a creation, and not stored: the bucket of the name must have this id, and is dropped in the same step. */
  readonly replacedId?: number;
  /** In the order of their numbers. */
  readonly indexes?: readonly IndexDefinition[];
  /** Only the command changeSchema sets it. */
  readonly schema?: BucketSchema;
  /** The origins that a restored ledger had before, the latest first. */
  readonly earlierOrigins?: readonly string[];
  /** In a numbered bucket: the name of the bucket that SELECT of the number chooses. */
  readonly selects?: string;
}

/** The fields of a profile that are no settings. A restore takes any other unknown field for a later setting. */
// biome-ignore format: a list
export const PROFILE_FACTS: Readonly<Record<Exclude<keyof Profile, keyof BucketSettings>, true>> = {
  shard: true, width: true, hasSlots: true, moveCount: true, movedAt: true, isArriving: true, isHidden: true,
  ifId: true, ifRevision: true, operatorLimits: true, replacedId: true, indexes: true, schema: true,
  earlierOrigins: true, selects: true, groupRank: true,
};

export interface BucketEntry {
  readonly id: number;
  /**
   * The bucket's first id, which decides the shard of each key (core/token-table.ts). It stays when the bucket is
   * emptied, because a command of a session that is retried afterwards must reach the shard that has its result.
   */
  readonly seed: number;
  readonly profile: Profile;
  /** Counts the changes of the profile. */
  readonly revision: number;
}

export function bucketKey(name: string): Uint8Array {
  return utf8(BUCKET_PREFIX + name);
}

export function fenceKey(id: number): Uint8Array {
  return utf8(`${FENCE_PREFIX}${id}`);
}

/** The bucket with this name, given the value of its key or null. Null if there is no such bucket. */
export function decodeBucketEntry(name: string, value: Uint8Array | null): BucketEntry | null {
  if (value === null && !NUMBERED_BUCKETS.includes(name)) return null;
  const stored = value === null ? { id: Number(name) + 1 } : decode(value);
  const { id, seed = id, profile = {}, revision = 0 } = stored as BucketEntry;
  return { id, seed, profile, revision };
}
