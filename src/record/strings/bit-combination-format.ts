/**
 * The value of a `combineBits` command, which occurs only within a transaction: it combines the values of these keys
 * bit by bit.
 *
 *   u8 combination   1 and, 2 or, 3 xor, 4 not (of one key)
 *   u32 key count, keys as blobs (a u32 length and the bytes)
 *
 * Numbers are persisted: never reuse one.
 */
import { ByteReader } from "../../core/bytes/byte-reader.ts";
import { ByteWriter } from "../../core/bytes/byte-writer.ts";

export const BitCombination = { and: 1, or: 2, xor: 3, not: 4 } as const;
export type BitCombination = (typeof BitCombination)[keyof typeof BitCombination];

/** Length field of a blob. */
const KEY_BYTES_MIN = 4;

export interface CombinedBits {
  readonly combination: BitCombination;
  readonly keys: readonly Uint8Array[];
}

export function encodeCombinedBits({ combination, keys }: CombinedBits): Uint8Array {
  const writer = new ByteWriter();
  writer.u8(combination);
  writer.u32(keys.length);
  for (const key of keys) writer.blob(key);
  return writer.bytes.slice(0, writer.length);
}

/** Throws INVALID_ARGUMENT. */
export function decodeCombinedBits(value: Uint8Array): CombinedBits {
  const reader = new ByteReader("INVALID_ARGUMENT", "a combination of bits").over(value);
  const combination = reader.u8();
  if (combination < BitCombination.and || combination > BitCombination.not) {
    throw reader.invalid(`a combination of unknown kind ${combination}`);
  }
  const keys = Array.from({ length: reader.count(KEY_BYTES_MIN) }, () => reader.blob());
  reader.finish();
  return { combination: combination as BitCombination, keys };
}

/** The combination of all values. Shorter values and missing keys are extended with zeros. */
export function combinedBits(combination: BitCombination, values: readonly Uint8Array[]): Uint8Array {
  const [first = new Uint8Array(0), ...others] = values;
  const result = new Uint8Array(Math.max(0, ...values.map((value) => value.length)));
  result.set(first);
  if (combination === BitCombination.not) for (let i = 0; i < result.length; i++) result[i] = ~result[i]!;
  for (const other of others) combineInto(result, other, combination);
  return result;
}

function combineInto(result: Uint8Array, other: Uint8Array, combination: BitCombination): void {
  if (combination === BitCombination.and) {
    for (let i = 0; i < result.length; i++) result[i] = result[i]! & (other[i] ?? 0);
    return;
  }
  const isOr = combination === BitCombination.or;
  for (let i = 0; i < other.length; i++) result[i] = isOr ? result[i]! | other[i]! : result[i]! ^ other[i]!;
}
