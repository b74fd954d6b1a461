/**
 * Expands a block in Snappy's raw format (format_description.txt of google/snappy): the expanded length as a varint,
 * then elements. The two low bits of an element's first byte give its kind.
 *
 *   0  literal   length − 1 in the upper 6 bits; 60 to 63 there mean that it follows in 1 to 4 bytes
 *   1  copy      length − 4 in bits 2 to 4; the distance in the upper 3 bits and one more byte
 *   2  copy      length − 1 in the upper 6 bits; the distance in 2 bytes
 *   3  copy      the same, with the distance in 4 bytes
 */
import type { ByteReader } from "../../../core/bytes/byte-reader.ts";

/** The densest element copies 64 bytes and takes 3. */
const EXPANSION_MAX = 22;
const SHORT_LITERAL_MAX = 60;

/** Reads the rest of `input`, and throws its error if that is no Snappy. */
export function expandSnappy(input: ByteReader): Uint8Array {
  const byteCount = varint(input);
  if (byteCount > EXPANSION_MAX * input.remaining) throw input.invalid("an impossible length");
  const output = new Uint8Array(byteCount);
  let end = 0;
  while (input.remaining > 0) {
    const tag = input.u8();
    const kind = tag & 3;
    let length = kind === 1 ? ((tag >> 2) & 7) + 4 : (tag >> 2) + 1;
    if (kind === 0 && length > SHORT_LITERAL_MAX) length = littleEndian(input, length - SHORT_LITERAL_MAX) + 1;
    if (end + length > byteCount) throw input.invalid("more data than announced");
    if (kind === 0) output.set(input.raw(length), end);
    else {
      const distance = kind === 1 ? ((tag >> 5) << 8) | input.u8() : kind === 2 ? input.u16() : input.u32();
      if (distance === 0 || distance > end) throw input.invalid("a copy from outside the data");
      // A copy may overlap its own output, which repeats a pattern.
      for (let i = end; i < end + length; i++) output[i] = output[i - distance]!;
    }
    end += length;
  }
  if (end < byteCount) throw input.invalid("less data than announced");
  return output;
}

/** Seven bits in each byte, the lowest first. The high bit means that another byte follows. */
export function varint(input: ByteReader): number {
  let value = 0;
  for (let weight = 1; weight < 2 ** 64; weight *= 128) {
    const byte = input.u8();
    value += (byte & 127) * weight;
    if (byte < 128) return value;
  }
  throw input.invalid("a number of more than 64 bits");
}

function littleEndian(input: ByteReader, byteCount: number): number {
  return input.raw(byteCount).reduceRight((value, byte) => value * 256 + byte, 0);
}
