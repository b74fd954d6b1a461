/**
 * A version of a key in a quorum bucket. It is the value that a node's local shard stores, and that nodes exchange.
 *
 *   offset  bytes
 *        0      8  the stamp of the write (core/stamp.ts)
 *        8      2  the node that stamped it; 0 if the stamp is a client's, or was derived from one
 *       10      1  kind: 1 value, 2 value with times, 3 tombstone, 4 tombstone with a purge time
 *   kind 2     8  the stamp of the last change of the expiry; 0 if there was none
 *              8  the expiry, in milliseconds since 1970; 0 means none
 *   kind 4     8  the time at which every replica forgets the tombstone, in milliseconds since 1970
 *   kind 1, 2     the user's value
 *
 * Numbers are big-endian, so that of two versions the one with the larger bytes wins. So the later stamp wins. A change
 * of the expiry keeps the stamp and wins over the version that it has read, but never over a later write. A purge time
 * wins over its tombstone, and therefore spreads like a write.
 *
 * The *summary* of a version is its header, and then the length of the user's value in 4 bytes. Any thread.
 */
import { copyBytes } from "../core/bytes/bytes.ts";
import { slabBytes } from "../core/bytes/slab-bytes.ts";
import { type Stamp, ZERO_STAMP } from "../core/stamp.ts";
import { type ByteRange, rangeOf } from "./command-format.ts";

const Kind = { value: 1, timedValue: 2, tombstone: 3, dueTombstone: 4 } as const;
const ORIGIN_OFFSET = 8;
const KIND_OFFSET = 10;
const TIMES_OFFSET = 11;
const EXPIRY_OFFSET = 19;
const LENGTH_BYTES = 4;
const HEADER_BYTES: readonly (number | undefined)[] = [undefined, 11, 27, 11, 19];

/** Checks bytes from a peer or a log. All other functions expect a valid version. */
export function isVersion(bytes: Uint8Array, start = 0, end = bytes.length): boolean {
  return end - start >= TIMES_OFFSET && end - start >= (HEADER_BYTES[bytes[start + KIND_OFFSET]!] ?? Infinity);
}

/** A write of a value, or of a tombstone if `value` is null. It needs `setStamp`. */
export function newVersion(value: ByteRange | null, expiryMs: number): Uint8Array {
  if (value === null) return allocated(Kind.tombstone, null);
  return expiryMs === 0 ? allocated(Kind.value, value) : timed(value, ZERO_STAMP, expiryMs);
}

export function setStamp(version: Uint8Array, stamp: Stamp, origin: number): void {
  writeStamp(version, 0, stamp);
  version[ORIGIN_OFFSET] = origin >>> 8;
  version[ORIGIN_OFFSET + 1] = origin;
}

/** The same write with another expiry. `changed` must be above the `changeStampIn` of the version. */
export function withExpiry(version: Uint8Array, changed: Stamp, expiryMs: number): Uint8Array {
  const next = timed(rangeOf(valueIn(version)), changed, expiryMs);
  copyBytes(version, 0, KIND_OFFSET, next, 0);
  return next;
}

/** The tombstone that replaces a tombstone or an expired value until `purgeMs`. */
export function withPurgeTime(version: Uint8Array, purgeMs: number): Uint8Array {
  const next = allocated(Kind.dueTombstone, null);
  copyBytes(version, 0, KIND_OFFSET, next, 0);
  writeTime(next, TIMES_OFFSET, purgeMs);
  return next;
}

export function headerBytesOf(bytes: Uint8Array, start = 0): number {
  return HEADER_BYTES[bytes[start + KIND_OFFSET]!]!;
}

/** The version without the user's value. It is a valid version too. */
export function headerOf(version: Uint8Array): Uint8Array {
  return version.subarray(0, headerBytesOf(version));
}

/** The functions that read a header work on a summary too. */
export function summaryOf({ bytes, start, end }: ByteRange): Uint8Array {
  const headerBytes = headerBytesOf(bytes, start);
  const summary = slabBytes(headerBytes + LENGTH_BYTES);
  copyBytes(bytes, start, start + headerBytes, summary, 0);
  writeWord(summary, headerBytes, end - start - headerBytes);
  return summary;
}

export function valueBytesIn(summary: Uint8Array): number {
  return readWord(summary, headerBytesOf(summary));
}

export function valueIn(version: Uint8Array): Uint8Array {
  return version.subarray(headerBytesOf(version));
}

export function stampIn(version: Uint8Array): Stamp {
  return { high: readWord(version, 0), low: readWord(version, 4) };
}

export function hasClientStamp(version: Uint8Array): boolean {
  return version[ORIGIN_OFFSET] === 0 && version[ORIGIN_OFFSET + 1] === 0;
}

export function changeStampIn(version: Uint8Array): Stamp {
  return version[KIND_OFFSET] === Kind.timedValue ? stampIn(version.subarray(TIMES_OFFSET)) : ZERO_STAMP;
}

/** 0 if the version has no expiry. */
export function expiryIn(bytes: Uint8Array, start = 0): number {
  return bytes[start + KIND_OFFSET] === Kind.timedValue ? readTime(bytes, start + EXPIRY_OFFSET) : 0;
}

/** 0 if the version has no purge time. */
export function purgeTimeIn(version: Uint8Array): number {
  return version[KIND_OFFSET] === Kind.dueTombstone ? readTime(version, TIMES_OFFSET) : 0;
}

/** Whether the version has a value that has not expired at this time. */
export function isLiveAt(nowMs: number, bytes: Uint8Array, start = 0): boolean {
  const expiryMs = expiryIn(bytes, start);
  return bytes[start + KIND_OFFSET]! < Kind.tombstone && (expiryMs === 0 || expiryMs > nowMs);
}

/** The time from which on the version has no value: 0 for a tombstone. It is infinite for bytes of another kind. */
export function endOfLifeIn(bytes: Uint8Array): number {
  if (!isVersion(bytes)) return Number.POSITIVE_INFINITY;
  return isLiveAt(0, bytes) ? expiryIn(bytes) || Number.POSITIVE_INFINITY : 0;
}

function timed(value: ByteRange, changed: Stamp, expiryMs: number): Uint8Array {
  const version = allocated(Kind.timedValue, value);
  writeStamp(version, TIMES_OFFSET, changed);
  writeTime(version, EXPIRY_OFFSET, expiryMs);
  return version;
}

function allocated(kind: number, value: ByteRange | null): Uint8Array {
  const headerBytes = HEADER_BYTES[kind]!;
  const version = slabBytes(headerBytes + (value === null ? 0 : value.end - value.start));
  version[KIND_OFFSET] = kind;
  if (value !== null) copyBytes(value.bytes, value.start, value.end, version, headerBytes);
  return version;
}

function writeStamp(bytes: Uint8Array, offset: number, { high, low }: Stamp): void {
  writeWord(bytes, offset, high);
  writeWord(bytes, offset + 4, low);
}

function writeTime(bytes: Uint8Array, offset: number, ms: number): void {
  writeStamp(bytes, offset, { high: Math.floor(ms / 2 ** 32), low: ms >>> 0 });
}

function readTime(bytes: Uint8Array, offset: number): number {
  return Math.min(Number.MAX_SAFE_INTEGER, readWord(bytes, offset) * 2 ** 32 + readWord(bytes, offset + 4));
}

function writeWord(bytes: Uint8Array, offset: number, word: number): void {
  for (let i = 0; i < 4; i++) bytes[offset + i] = word >>> (24 - 8 * i);
}

function readWord(bytes: Uint8Array, offset: number): number {
  return ((bytes[offset]! << 24) | (bytes[offset + 1]! << 16) | (bytes[offset + 2]! << 8) | bytes[offset + 3]!) >>> 0;
}
