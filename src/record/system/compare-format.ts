/**
 * The commands with which replicas compare their keys, and the hashes that they compare. Any thread.
 *
 *   hashPage     u64 id, place from, place to, u8 wide, u8 listed
 *   judgePage    u64 index, u64 id, u32 bucket, blob sum, blob low, blob high
 *   place        u32 bucket, blob key
 *
 *   hash of a key    SHA-256(u64 expiry ‖ SHA-256(value) ‖ key)
 *   sum of keys      the sum of their hashes modulo 2²⁵⁶. All numbers are little-endian.
 *
 * A sum does not depend on how the keys are divided into pages and shards. It detects accidents. It is no proof against
 * a writer who searches for keys with a given sum.
 */
import { compareBytes, EMPTY_BYTES } from "../../core/bytes/bytes.ts";
import { blob, flag, record, u32, u64, type ValueOf } from "../../core/bytes/message-fields.ts";
import { HASH_BYTES } from "../../core/bytes/sha256.ts";
import { EMPTY_BUCKET } from "../../core/ids.ts";

/** A position in the keys of a shard, which are ordered by the id of their bucket first. */
export const PLACE = record({ bucket: u32, key: blob });
export type KeyPlace = ValueOf<typeof PLACE>;

export function startOfBucket(bucket: number): KeyPlace {
  return { bucket, key: EMPTY_BYTES };
}

export const SHARD_START = startOfBucket(1);
export const SHARD_END = startOfBucket(EMPTY_BUCKET);

export function comparePlaces(a: KeyPlace, b: KeyPlace): number {
  return a.bucket - b.bucket || compareBytes(a.key, b.key);
}

/**
 * Hashes the live keys from `from` on and below `to`, as many as a page takes. A wide page takes twice as many. A
 * listed one keeps the hash of each key.
 */
export const HASH_PAGE = record({ id: u64, from: PLACE, to: PLACE, isWide: flag, isListed: flag });
export type HashPage = ValueOf<typeof HASH_PAGE>;

/** The majority had this sum for a bucket of that page. The keys that differ lie from `low` to `high`. */
export const JUDGE_PAGE = record({ index: u64, id: u64, bucket: u32, sum: blob, low: blob, high: blob });

/** The live keys of one bucket in a page. */
export interface PagePart {
  readonly bucket: number;
  keyCount: number;
  byteCount: number;
  readonly sum: Uint8Array;
  /** Empty unless the page is listed. */
  readonly keys: { readonly key: Uint8Array; readonly hash: Uint8Array }[];
}

export interface HashedPage {
  readonly parts: readonly PagePart[];
  /** All keys below this place are included. */
  readonly next: KeyPlace;
}

export function emptyPart(bucket: number): PagePart {
  return { bucket, keyCount: 0, byteCount: 0, sum: new Uint8Array(HASH_BYTES), keys: [] };
}

export function partOf({ parts }: HashedPage, bucket: number): PagePart {
  return parts.find((part) => part.bucket === bucket) ?? emptyPart(bucket);
}

export function addHash(sum: Uint8Array, hash: Uint8Array): void {
  for (let i = 0, carry = 0; i < HASH_BYTES; i++) {
    carry += sum[i]! + hash[i]!;
    sum[i] = carry;
    carry >>= 8;
  }
}
