/**
 * The entries of a sorted set. Each member is in both trees of the collection.
 *
 *   first tree, hashed     member → score
 *   second tree, sorted    score, member → nothing
 *
 * A score is a big-endian double in which the sign bit is flipped, and in a negative one all other bits too. Its bytes
 * then sort like the numbers. It is never NaN, and −0 is stored as 0. Any thread.
 */
import { u32At, u32Text } from "./page-format.ts";

export const SCORE_BYTES = 8;
const SIGN = 0x8000_0000;
const BITS = new DataView(new ArrayBuffer(SCORE_BYTES));

export interface Scored {
  readonly member: string;
  readonly score: number;
}

/** With `isAfter`, the result is the lowest key above all those with this score. */
export function encodeScore(score: number, isAfter = false): string {
  BITS.setFloat64(0, score + 0);
  const flip = score < 0 ? -1 : 0;
  const low = ((BITS.getUint32(4) ^ flip) >>> 0) + (isAfter ? 1 : 0);
  return u32Text((BITS.getUint32(0) ^ (flip | SIGN)) + (low === 2 ** 32 ? 1 : 0)) + u32Text(low);
}

/** Reads a value of the first tree, or the start of a key of the second. */
export function decodeScore(encoded: string): number {
  const high = u32At(encoded, 0);
  const flip = high < SIGN ? -1 : 0;
  BITS.setInt32(0, high ^ (flip | SIGN));
  BITS.setInt32(4, u32At(encoded, 4) ^ flip);
  return BITS.getFloat64(0);
}

export function decodeScored(key: string): Scored {
  return { member: key.slice(SCORE_BYTES), score: decodeScore(key) };
}
