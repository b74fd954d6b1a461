/**
 * Counts and finds bits of a value. Bit 0 is the highest of byte 0. A range of bits includes both ends and lies within
 * the value.
 */

/** Number of ones in each byte. */
const ONES = new Uint8Array(256);
for (let byte = 1; byte < 256; byte++) ONES[byte] = ONES[byte >>> 1]! + (byte & 1);

const WORD_BYTES = 4;
const NO_WORDS = new Uint32Array(0);

export function bitAt(bytes: Uint8Array, place: number): number {
  const byte = bytes[Math.floor(place / 8)] ?? 0;
  return (byte >>> (7 - (place % 8))) & 1;
}

/** Number of ones in the range. */
export function countBits(bytes: Uint8Array, first: number, last: number): number {
  const firstByte = first >>> 3;
  const lastByte = last >>> 3;
  const words = wordsBetween(bytes, firstByte, lastByte + 1);
  const wordsEnd = words.start + words.of.length * WORD_BYTES;
  let count = onesIn(words.of);
  for (let i = firstByte; i < words.start; i++) count += ONES[bytes[i]!]!;
  for (let i = wordsEnd; i <= lastByte; i++) count += ONES[bytes[i]!]!;
  const before = bytes[firstByte]! & ~(0xff >>> (first & 7));
  const behind = bytes[lastByte]! & (0x7f >>> (last & 7));
  return count - ONES[before]! - ONES[behind]!;
}

/** The first bit of the range that is `bit`, or −1. */
export function findBit(bytes: Uint8Array, bit: number, first: number, last: number): number {
  const other = bit === 1 ? 0x00 : 0xff;
  const lastByte = last >>> 3;
  let at = first >>> 3;
  let wanted = (bytes[at]! ^ other) & (0xff >>> (first & 7));
  if (wanted === 0 && at < lastByte) at = behindEqualWords(bytes, at + 1, lastByte, other === 0 ? 0 : 0xffff_ffff) - 1;
  while (wanted === 0 && at < lastByte) {
    at += 1;
    wanted = bytes[at]! ^ other;
  }
  if (wanted === 0) return -1;
  const place = at * 8 + Math.clz32(wanted) - 24;
  return place <= last ? place : -1;
}

/** The whole words of a range of bytes, and their start in `bytes`. */
function wordsBetween(
  bytes: Uint8Array,
  start: number,
  end: number,
): { readonly of: Uint32Array; readonly start: number } {
  const ahead = -(bytes.byteOffset + start) & (WORD_BYTES - 1);
  const count = Math.max(0, Math.floor((end - start - ahead) / WORD_BYTES));
  if (count === 0) return { of: NO_WORDS, start };
  return { of: new Uint32Array(bytes.buffer, bytes.byteOffset + start + ahead, count), start: start + ahead };
}

/** Counts the bits of each word in parallel: Warren, "Hacker's Delight", 5-1. */
function onesIn(words: Uint32Array): number {
  let count = 0;
  for (let i = 0; i < words.length; i++) {
    let word = words[i]!;
    word -= (word >>> 1) & 0x5555_5555;
    word = (word & 0x3333_3333) + ((word >>> 2) & 0x3333_3333);
    count += Math.imul((word + (word >>> 4)) & 0x0f0f_0f0f, 0x0101_0101) >>> 24;
  }
  return count;
}

/** The first byte from `start` on that may differ from such a word; at most `end`. */
function behindEqualWords(bytes: Uint8Array, start: number, end: number, word: number): number {
  const words = wordsBetween(bytes, start, end);
  for (let i = start; i < words.start; i++) if (bytes[i] !== (word & 0xff)) return i;
  let equalCount = 0;
  while (equalCount < words.of.length && words.of[equalCount] === word) equalCount += 1;
  return words.start + equalCount * WORD_BYTES;
}
