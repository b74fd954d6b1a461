/**
 * The keys of a bucket that a scan covers: from `low` on, below `high`. Prefixes and all kinds of bounds are converted
 * to this. Any thread.
 */
import type { KeyBound } from "../../bridge/shard-protocol.ts";
import { keyBounds } from "../../core/key-bounds.ts";
import { EnvelopeError } from "../../core/errors.ts";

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

/** All keys with the prefix within both bounds; null: no bound. Throws INVALID_ARGUMENT. */
export function keyRange(bucket: number, prefix: Uint8Array, lower: KeyBound | null, upper: KeyBound | null): KeyRange {
  if (bucket >= BUCKET_LIMIT) throw new EnvelopeError("INVALID_ARGUMENT", `${bucket} is no bucket's id`);
  return { bucket, prefix, ...keyBounds(prefix, lower, upper) };
}

/** The smallest key after this one. */
export function successorOf(key: Uint8Array): Uint8Array {
  const successor = new Uint8Array(key.length + 1);
  successor.set(key);
  return successor;
}
