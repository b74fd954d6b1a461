/**
 * A HyperLogLog as Redis stores it in a string: 16,384 registers of 6 bits.
 *
 *   offset  bytes
 *        0      4  "HYLL"
 *        4      1  encoding: 0 dense, 1 sparse
 *        5      3  unused
 *        8      8  the cached count, little-endian; its highest bit marks it as invalid
 *       16         dense: the registers, from the lowest bit of each byte on
 *                  sparse: runs of equal registers
 *                    00nnnnnn            n + 1 zeros
 *                    01nnnnnn nnnnnnnn   n + 1 zeros
 *                    1vvvvvnn            n + 1 registers with the value v + 1
 *
 * Clients can write any bytes to such a string. Any thread.
 */
import { utf8, viewOf } from "../../core/bytes/bytes.ts";

export const INDEX_BITS = 14;
export const REGISTER_COUNT = 1 << INDEX_BITS;

const MAGIC = utf8("HYLL");
const ENCODING_AT = 4;
const COUNT_AT = 8;
const HEADER_BYTES = 16;
const Encoding = { dense: 0, sparse: 1 } as const;
const REGISTER_BITS = 6;
const DENSE_BYTES = HEADER_BYTES + (REGISTER_COUNT * REGISTER_BITS) / 8;
/** Redis's default for `hll-sparse-max-bytes`. */
const SPARSE_BYTES_MAX = 3_000;
const SPARSE_VALUE_MAX = 32;
const LONG_ZEROS = 0x40;
const VALUES = 0x80;

export function isSketch(bytes: Uint8Array): boolean {
  if (bytes.length < HEADER_BYTES || MAGIC.some((byte, i) => bytes[i] !== byte)) return false;
  return isDense(bytes) ? bytes.length === DENSE_BYTES : bytes[ENCODING_AT] === Encoding.sparse;
}

export function isDense(sketch: Uint8Array): boolean {
  return sketch[ENCODING_AT] === Encoding.dense;
}

export function cachedCount(sketch: Uint8Array): bigint | null {
  const count = viewOf(sketch).getBigInt64(COUNT_AT, true);
  return count < 0n ? null : count;
}

export function denseRegister(sketch: Uint8Array, index: number): number {
  const bit = index * REGISTER_BITS;
  const at = HEADER_BYTES + (bit >>> 3);
  return ((sketch[at]! | ((sketch[at + 1] ?? 0) << 8)) >>> (bit & 7)) & 0x3f;
}

/** Raises each register to its value in the sketch. False if the runs do not cover exactly all registers. */
export function decodeRegisters(sketch: Uint8Array, registers: Uint8Array): boolean {
  let index = 0;
  if (isDense(sketch)) {
    for (; index < REGISTER_COUNT; index++)
      registers[index] = Math.max(registers[index]!, denseRegister(sketch, index));
    return true;
  }
  let at = HEADER_BYTES;
  while (at < sketch.length && index < REGISTER_COUNT) {
    const code = sketch[at++]!;
    if (code < LONG_ZEROS) index += code + 1;
    else if (code < VALUES) index += (((code & 0x3f) << 8) | (sketch[at++] ?? 0)) + 1;
    else
      for (const end = index + (code & 3) + 1; index < end; index++)
        registers[index] = Math.max(registers[index] ?? 0, ((code >>> 2) & 0x1f) + 1);
  }
  return at === sketch.length && index === REGISTER_COUNT;
}

/** The sketch is sparse if it may be and is short enough. It has no cached count. */
export function encodeSketch(registers: Uint8Array, mustBeDense: boolean): Uint8Array {
  const sparse = mustBeDense ? null : encodeSparse(registers);
  const sketch = sparse ?? encodeDense(registers);
  sketch.set(MAGIC);
  sketch[ENCODING_AT] = sparse === null ? Encoding.dense : Encoding.sparse;
  sketch[HEADER_BYTES - 1] = 0x80;
  return sketch;
}

function encodeDense(registers: Uint8Array): Uint8Array {
  const sketch = new Uint8Array(DENSE_BYTES);
  for (let index = 0, at = HEADER_BYTES; index < REGISTER_COUNT; index += 4) {
    const bits = registers[index]! | (registers[index + 1]! << 6) | (registers[index + 2]! << 12);
    sketch[at++] = bits;
    sketch[at++] = bits >>> 8;
    sketch[at++] = (bits >>> 16) | (registers[index + 3]! << 2);
  }
  return sketch;
}

function encodeSparse(registers: Uint8Array): Uint8Array | null {
  const sketch = new Uint8Array(SPARSE_BYTES_MAX);
  let at = HEADER_BYTES;
  for (let index = 0, more = 0; index < REGISTER_COUNT; index += more + 1, more = 0) {
    const value = registers[index]!;
    const moreMax = Math.min(value === 0 ? REGISTER_COUNT : 3, REGISTER_COUNT - index - 1);
    while (more < moreMax && registers[index + more + 1] === value) more += 1;
    if (value === 0 && more >= LONG_ZEROS) sketch[at++] = LONG_ZEROS | (more >>> 8);
    sketch[at++] = value === 0 ? more : VALUES | ((value - 1) << 2) | more;
    if (at > SPARSE_BYTES_MAX || value > SPARSE_VALUE_MAX) return null;
  }
  return sketch.slice(0, at);
}
