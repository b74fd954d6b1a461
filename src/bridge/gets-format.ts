/**
 * The bytes of the request `gets` and its replies `values`: many reads of single keys without an object for each.
 *
 *   keys     for each:  u32 hash · u32 bucket · u8 metadata only · u8 stamped · u32 reservation · blob key
 *   values   u32 number of the first key, then for each:  u8 1 · u64 expiry · blob value,  or  u8 0 · any result,
 *            or  u8 2: the same answer as the one before,  or  u8 3 · u64 expiry: the value is the reply's `tail`,
 *            or  u8 4: the read is deferred
 *
 * A long value is not copied into `values`. It is the *tail* of its reply: a view of the table or file that has it.
 */
import type { ByteReader } from "../core/bytes/byte-reader.ts";
import type { ByteWriter } from "../core/bytes/byte-writer.ts";
import { copyBytes, EMPTY_BYTES } from "../core/bytes/bytes.ts";
import type { ByteRange } from "../record/command-format.ts";
import { NIL, type Result, ValueInPlace } from "../record/result.ts";
import { decodeResult, encodeResult } from "../record/result-format.ts";
import type { FoundVersion } from "../record/version.ts";

/** A value of this length is the tail of its reply. */
export const TAIL_BYTES_MIN = 16 * 1024;

/** A reply `values` as the result of its request. */
export type ValuesResult = Extract<Result, { kind: "bytes" }> & { readonly tail?: Uint8Array };

type KeyQuery = Pick<WantedKey, "bucket" | "metadataOnly" | "isStamped"> & { readonly key: ByteRange };

/** One key of a request, at [start, end) of its bytes. Reused. */
export class WantedKey {
  hash = 0;
  bucket = 0;
  metadataOnly = false;
  isStamped = false;
  reservationBytes = 0;
  start = 0;
  end = 0;

  static encode(
    hash: number,
    { bucket, metadataOnly, isStamped, key }: KeyQuery,
    reservationBytes: number,
    into: ByteWriter,
  ): void {
    into.u32(hash);
    into.u32(bucket);
    into.u8(metadataOnly ? 1 : 0);
    into.u8(isStamped ? 1 : 0);
    into.u32(reservationBytes);
    encodeRange(key.bytes, key.start, key.end, into);
  }

  decode(from: ByteReader): this {
    this.hash = from.u32();
    this.bucket = from.u32();
    this.metadataOnly = from.flag();
    this.isStamped = from.flag();
    this.reservationBytes = from.u32();
    this.start = from.skip(from.u32());
    this.end = from.offset;
    return this;
  }
}

/** Returns the tail, or null if the value was copied. */
export function encodeValue(found: Omit<FoundVersion, "origin" | "value">, into: ByteWriter): Uint8Array | null {
  // This may throw, so it comes before the first byte.
  const { valueBytes, valueStart, valueEnd } = found;
  const isTail = valueEnd - valueStart >= TAIL_BYTES_MIN;
  into.u8(isTail ? 3 : 1);
  into.u64(found.expiryMs);
  if (isTail) return valueBytes.subarray(valueStart, valueEnd);
  encodeRange(valueBytes, valueStart, valueEnd, into);
  return null;
}

export function encodeOtherAnswer(result: Result, into: ByteWriter): void {
  into.u8(0);
  encodeResult(result, into);
}

export function encodeSameAnswer(into: ByteWriter): void {
  into.u8(2);
}

export function encodeDeferred(into: ByteWriter): void {
  into.u8(4);
}

/**
 * As in answers from memtables, a plain value stays in the reader's bytes, and a stamped one is a copy. A deferred read
 * has left its request before, so its nil reaches no waiter.
 */
export function decodeAnswer(from: ByteReader, previous: Result, tail: Uint8Array = EMPTY_BYTES): Result {
  const form = from.u8();
  if (form === 4) return NIL;
  if (form === 2) return previous;
  if (form === 0) {
    const result = decodeResult(from);
    return result.kind === "stamped" ? { ...result, value: result.value.slice() } : result;
  }
  const expiryMs = from.u64();
  if (form === 3) return new ValueInPlace(tail, 0, tail.length, expiryMs);
  return new ValueInPlace(from.bytes, from.skip(from.u32()), from.offset, expiryMs);
}

function encodeRange(bytes: Uint8Array, start: number, end: number, into: ByteWriter): void {
  into.u32(end - start);
  const offset = into.reserve(end - start);
  copyBytes(bytes, start, end, into.bytes, offset);
}
