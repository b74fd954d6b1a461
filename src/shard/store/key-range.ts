/**
 * The keys of a bucket that a scan covers: from `low` on, below `high`. Prefixes and all kinds of bounds are converted
 * to this. Any thread.
 */
import { type KeyBound, keyBounds, successorOf } from "../../core/key-bounds.ts";
import { EnvelopeError } from "../../core/errors.ts";
import { equalBytes } from "../../core/bytes/bytes.ts";
import type { VersionCursor } from "../../record/version.ts";

export interface KeyRange {
  readonly bucket: number;
  /** Common prefix of all keys in the range. */
  readonly prefix: Uint8Array;
  readonly low: Uint8Array;
  /** Null: to the end of the bucket. */
  readonly high: Uint8Array | null;
}

/** The last id. No bucket has it, because each needs a successor. */
const BUCKET_LIMIT = 0xffff_ffff;
/** Versions of one key that are passed one by one before a cursor seeks past them. A seek costs as many moves. */
export const NEIGHBOURS_MAX = 8;

/** All keys with the prefix within both bounds; null: no bound. Throws INVALID_ARGUMENT. */
export function keyRange(bucket: number, prefix: Uint8Array, lower: KeyBound | null, upper: KeyBound | null): KeyRange {
  if (bucket >= BUCKET_LIMIT) throw new EnvelopeError("INVALID_ARGUMENT", `${bucket} is no bucket's id`);
  return { bucket, prefix, ...keyBounds(prefix, lower, upper) };
}

/** Moves from the newest version of `key` to the first version of the next key. Returns the cost in moves. */
export function passKey(cursor: VersionCursor, bucket: number, key: Uint8Array): number {
  for (let moveCount = 1; moveCount <= NEIGHBOURS_MAX; moveCount++) {
    cursor.next();
    if (!cursor.valid || cursor.bucket !== bucket || !equalBytes(cursor.key, key)) return moveCount;
  }
  cursor.seek(bucket, successorOf(key));
  return 2 * NEIGHBOURS_MAX;
}
