/**
 * Sorts many members by a number. A typed array sorts several times faster than a function that compares. Any thread.
 */

/** The places of the lower and the upper half of a double. All supported processors are little-endian. */
const LOW = 0;
const HIGH = 1;

type Compare = (a: number, b: number) => number;

/** The positions of the numbers, from the lowest on. No number may be NaN. `compareEqual` gets two positions. */
export function ascendingOrder(numbers: Float64Array, compareEqual: Compare): Uint32Array {
  // The lowest bits of each number make way for its position. That keeps the order, except among near numbers.
  const mask = 2 ** (32 - Math.clz32(numbers.length)) - 1;
  const halves = new Int32Array(withPositions(numbers, mask).sort().buffer);
  const order = positionsIn(halves, mask);
  const compare: Compare = (a, b) => numbers[a]! - numbers[b]! || compareEqual(a, b);
  for (let from = nextNear(halves, mask, 0); from < order.length; ) {
    let to = from + 2;
    while (to < order.length && areNear(halves, mask, from, to)) to++;
    sortPart(order, from, to, compare);
    from = nextNear(halves, mask, to);
  }
  return order;
}

function withPositions(numbers: Float64Array, mask: number): Float64Array<ArrayBuffer> {
  const packed = new Float64Array(numbers.length);
  const halves = new Int32Array(packed.buffer);
  for (let i = 0; i < numbers.length; i++) {
    packed[i] = Math.max(-Number.MAX_VALUE, Math.min(Number.MAX_VALUE, numbers[i]!)) + 0;
    halves[2 * i + LOW] = (halves[2 * i + LOW]! & ~mask) | i;
  }
  return packed;
}

function positionsIn(halves: Int32Array, mask: number): Uint32Array {
  const order = new Uint32Array(halves.length / 2);
  for (let i = 0; i < order.length; i++) order[i] = halves[2 * i + LOW]! & mask;
  return order;
}

/** The first number from `from` on that is near the one after it, or the count of all numbers. */
function nextNear(halves: Int32Array, mask: number, from: number): number {
  const count = halves.length / 2;
  for (let i = from; i + 1 < count; i++) if (areNear(halves, mask, i, i + 1)) return i;
  return count;
}

function areNear(halves: Int32Array, mask: number, a: number, b: number): boolean {
  return halves[2 * a + HIGH] === halves[2 * b + HIGH] && ((halves[2 * a + LOW]! ^ halves[2 * b + LOW]!) & ~mask) === 0;
}

function sortPart(order: Uint32Array, from: number, to: number, compare: Compare): void {
  let next = from + 1;
  while (next < to && compare(order[next - 1]!, order[next]!) < 0) next++;
  if (next < to) order.subarray(from, to).sort(compare);
}
