/**
 * Helpers for codecs. Bytes on disk and wire are little-endian. Any thread.
 */
import { noteAllocated } from "./allocation.ts";

const ENCODER = new TextEncoder();
const DECODER = new TextDecoder();
const RECENT_BYTES_MAX = 64;
const RECENT = new Array<string>(256).fill("");
const TWO_32 = 0x1_0000_0000;

export const EMPTY_BYTES = new Uint8Array(0);

export function utf8(text: string): Uint8Array {
  return ENCODER.encode(text);
}

/** Decodes UTF-8. Invalid sequences become U+FFFD, so use this for messages and names, never for data. */
export function text(bytes: Uint8Array): string {
  return DECODER.decode(bytes);
}

/**
 * One character for each byte, to use bytes as the key of a Map. Short strings are reused, which saves creating and
 * hashing them.
 */
export function byteString(bytes: Uint8Array, start = 0, end = bytes.length): string {
  const length = end - start;
  if (length === 0 || length > RECENT_BYTES_MAX) return newByteString(bytes, start, end);
  const place = (31 * length + 7 * bytes[start]! + bytes[end - 1]!) % RECENT.length;
  const recent = RECENT[place]!;
  let differing = length - 1;
  if (recent.length === length)
    while (differing >= 0 && recent.charCodeAt(differing) === bytes[start + differing]) differing--;
  if (differing < 0) return recent;
  RECENT[place] = newByteString(bytes, start, end);
  return RECENT[place];
}

/** Needs no view, and takes a quarter of the time of `String.fromCharCode`. */
function newByteString(bytes: Uint8Array, start: number, end: number): string {
  return Buffer.prototype.latin1Slice.call(bytes, start, end);
}

/** The reverse of `byteString`. */
export function bytesOfString(characters: string): Uint8Array {
  const bytes = new Uint8Array(characters.length);
  writeLatin1(characters, bytes, 0);
  return bytes;
}

/** Writes a string with one character for each byte; the caller has made room. */
export function writeLatin1(characters: string, target: Uint8Array, offset: number): void {
  if (characters.length > LOOP_BYTES_MAX) Buffer.prototype.latin1Write.call(target, characters, offset);
  else for (let i = 0; i < characters.length; i++) target[offset + i] = characters.charCodeAt(i);
}

/**
 * The same bytes as a plain Uint8Array, whose `slice` copies. The `slice` of a Buffer would be a view. So every Buffer
 * of the runtime or of a program passes this function where it enters.
 */
export function plainBytes<Memory extends ArrayBufferLike>(bytes: Uint8Array<Memory>): Uint8Array<Memory> {
  return bytes.constructor === Uint8Array ? bytes : new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length);
}

export function viewOf(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

/** Writes a safe integer as u64. */
export function setU64(view: DataView, offset: number, value: number): void {
  view.setUint32(offset, value >>> 0, true);
  view.setUint32(offset + 4, Math.floor(value / TWO_32), true);
}

/** Reads a u64. A value above 2^53 is not exact, and the codec's range check must refuse it. */
export function getU64(view: DataView, offset: number): number {
  return view.getUint32(offset + 4, true) * TWO_32 + view.getUint32(offset, true);
}

/** Lexicographic order of two byte strings: negative, zero or positive. */
export function compareBytes(a: Uint8Array, b: Uint8Array): number {
  const shared = Math.min(a.length, b.length);
  for (let i = 0; i < shared; i++) {
    const difference = a[i]! - b[i]!;
    if (difference !== 0) return difference;
  }
  return a.length - b.length;
}

/** Like `compareBytes`, for `bytes[start, end)` and a string with one character for each byte. */
export function compareWithString(bytes: Uint8Array, start: number, end: number, other: string): number {
  const shared = Math.min(end - start, other.length);
  for (let i = 0; i < shared; i++) {
    const difference = bytes[start + i]! - other.charCodeAt(i);
    if (difference !== 0) return difference;
  }
  return end - start - other.length;
}

/** Whether `bytes[start, end)` begins with a string that has one character for each byte. */
export function hasStringAt(bytes: Uint8Array, start: number, end: number, prefix: string): boolean {
  return compareWithString(bytes, start, Math.min(end, start + prefix.length), prefix) === 0;
}

export function equalBytes(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && compareBytes(a, b) === 0;
}

export function concatBytes(pieces: readonly Uint8Array[]): Uint8Array {
  let byteCount = 0;
  for (const piece of pieces) byteCount += piece.length;
  noteAllocated(byteCount);
  const whole = new Uint8Array(byteCount);
  let offset = 0;
  for (const piece of pieces) {
    whole.set(piece, offset);
    offset += piece.length;
  }
  return whole;
}

/** Little-endian, without a DataView. */
export function readU32(bytes: Uint8Array, offset: number): number {
  return (bytes[offset]! | (bytes[offset + 1]! << 8) | (bytes[offset + 2]! << 16) | (bytes[offset + 3]! << 24)) >>> 0;
}

/**
 * Copies `source[start, end)` to `target` at `offset`; the caller has made room. Measured on Bun 1.4.4 for 100 bytes:
 * this 17 ns, `set` with a subarray 47 ns, a loop 82 ns. Unlike `set` it allocates no object. Any thread, any mix of
 * shared and private memory. The two ranges must not overlap.
 */
export function copyBytes(source: Uint8Array, start: number, end: number, target: Uint8Array, offset: number): void {
  if (end - start > LOOP_BYTES_MAX) copy.call(source, target, offset, start, end);
  else for (let from = start, to = offset; from < end; ) target[to++] = source[from++]!;
}

/** Up to this length, that of most keys, a loop costs less than the call. */
const LOOP_BYTES_MAX = 24;

const copy: (
  this: Uint8Array,
  target: Uint8Array,
  targetStart: number,
  sourceStart: number,
  sourceEnd: number,
) => number = Buffer.prototype.copy;

/** A copy with room for more numbers. */
export function grown(numbers: Uint32Array, length = 2 * numbers.length): Uint32Array<ArrayBuffer> {
  const larger = new Uint32Array(length);
  larger.set(numbers);
  return larger;
}

/** New memory of `byteCount` bytes that begins with a copy of `bytes`. */
export function copyWithRoom(bytes: Uint8Array, byteCount: number): Uint8Array<ArrayBuffer> {
  noteAllocated(byteCount);
  const larger = new Uint8Array(byteCount);
  larger.set(bytes);
  return larger;
}
