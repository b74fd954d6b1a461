/**
 * The start of a key as a number. Searches among sorted keys compare these before they compare bytes. Free functions,
 * any thread.
 */

/** The most whole bytes that a number holds exactly. */
export const HEAD_BYTES = 6;

/**
 * HEAD_BYTES bytes at `start`, big-endian, padded with zeros from `end` on. Different heads order like their bytes.
 */
export function headOf(bytes: Uint8Array, start: number, end: number): number {
  if (start + HEAD_BYTES <= end) {
    const high = (bytes[start]! << 16) | (bytes[start + 1]! << 8) | bytes[start + 2]!;
    return high * 0x100_0000 + ((bytes[start + 3]! << 16) | (bytes[start + 4]! << 8) | bytes[start + 5]!);
  }
  let head = 0;
  for (let i = start; i < start + HEAD_BYTES; i++) head = head * 256 + (i < end ? bytes[i]! : 0);
  return head;
}

/**
 * Index of the first of the sorted heads that is not below `head`; their number if there is none. It has no branch to
 * mispredict.
 */
export function firstHeadFrom(heads: Float64Array, head: number): number {
  let low = 0;
  for (let count = heads.length; count > 0; ) {
    const half = count >> 1;
    low += (count - half) * +(heads[low + half]! < head);
    count = half;
  }
  return low;
}
