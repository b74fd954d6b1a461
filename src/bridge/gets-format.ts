/**
 * The bytes of the request `gets` and its replies `values`: many reads of single keys without an object for each.
 *
 *   keys     for each:  u32 hash · u32 bucket · u8 metadata only · u8 stamped · blob key
 *   values   u32 number of the first key, then for each:  u8 1 · u64 expiry · blob value,  or  u8 0 · any result,
 *            or  u8 2: the same answer as the one before
 */
import type { ByteReader } from "../core/bytes/byte-reader.ts";
import type { ByteWriter } from "../core/bytes/byte-writer.ts";
import { copyBytes } from "../core/bytes/bytes.ts";
import type { ByteRange } from "../record/command-format.ts";
import { type Result, ValueInPlace } from "../record/result.ts";
import { decodeResult, encodeResult } from "../record/result-format.ts";
import type { FoundVersion } from "../record/version.ts";

/** Most keys of a request: enough to use all outstanding loads of a core several times. */
export const GETS_MAX = 64;

type KeyQuery = Pick<WantedKey, "bucket" | "metadataOnly" | "isStamped"> & { readonly key: ByteRange };

/** One key of a request, at [start, end) of its bytes. Reused. */
export class WantedKey {
  hash = 0;
  bucket = 0;
  metadataOnly = false;
  isStamped = false;
  start = 0;
  end = 0;

  static encode(hash: number, { bucket, metadataOnly, isStamped, key }: KeyQuery, into: ByteWriter): void {
    into.u32(hash);
    into.u32(bucket);
    into.u8(metadataOnly ? 1 : 0);
    into.u8(isStamped ? 1 : 0);
    encodeRange(key.bytes, key.start, key.end, into);
  }

  decode(from: ByteReader): this {
    this.hash = from.u32();
    this.bucket = from.u32();
    this.metadataOnly = from.flag();
    this.isStamped = from.flag();
    this.start = from.skip(from.u32());
    this.end = from.offset;
    return this;
  }
}

export function encodeValue(found: Omit<FoundVersion, "origin" | "value">, into: ByteWriter): void {
  // This may throw, so it comes before the first byte.
  const { valueBytes } = found;
  into.u8(1);
  into.u64(found.expiryMs);
  encodeRange(valueBytes, found.valueStart, found.valueEnd, into);
}

export function encodeOtherAnswer(result: Result, into: ByteWriter): void {
  into.u8(0);
  encodeResult(result, into);
}

export function encodeSameAnswer(into: ByteWriter): void {
  into.u8(2);
}

/** As in answers from memtables, a plain value stays in the reader's bytes, and a stamped one is a copy. */
export function decodeAnswer(from: ByteReader, previous: Result): Result {
  const form = from.u8();
  if (form === 2) return previous;
  if (form === 0) {
    const result = decodeResult(from);
    return result.kind === "stamped" ? { ...result, value: result.value.slice() } : result;
  }
  const expiryMs = from.u64();
  return new ValueInPlace(from.bytes, from.skip(from.u32()), from.offset, expiryMs);
}

function encodeRange(bytes: Uint8Array, start: number, end: number, into: ByteWriter): void {
  into.u32(end - start);
  const offset = into.reserve(end - start);
  copyBytes(bytes, start, end, into.bytes, offset);
}
