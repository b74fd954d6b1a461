/** Parts of values in Redis's notation: positions from the start, or negative ones from the end, both ends included. */

export interface ValuePart {
  readonly first: number;
  readonly last: number;
}

/** The part between two positions of `length` elements, or null if it is empty. */
export function partBetween(start: bigint, end: bigint, length: number): ValuePart | null {
  const first = placeOf(start, length);
  const last = Math.min(placeOf(end, length), length - 1);
  return first > last ? null : { first, last };
}

/** Whether both positions count from the end and are in the wrong order. Then the part is empty, though both may become zero. */
export function isBackwards(start: bigint, end: bigint): boolean {
  return start < 0n && end < 0n && start > end;
}

function placeOf(index: bigint, length: number): number {
  const place = index < 0n ? index + BigInt(length) : index;
  if (place < 0n) return 0;
  return place > BigInt(length) ? length : Number(place);
}
