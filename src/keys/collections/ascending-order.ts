/**
 * Sorts many members by a number. A typed array sorts several times faster than a function that compares. Any thread.
 */

/** The places of the lower and the upper half of a double. All supported processors are little-endian. */
const LOW = 0;
const HIGH = 1;
/** With fewer numbers, the typed array costs more than it saves. */
const PACKED_COUNT_MIN = 64;

/** The positions of the numbers, from the lowest on. No number may be NaN. `compareEqual` gets two positions. */
export function ascendingOrder(numbers: readonly number[], compareEqual: (a: number, b: number) => number): number[] {
  const compare = (a: number, b: number): number => numbers[a]! - numbers[b]! || compareEqual(a, b);
  const count = numbers.length;
  if (count < PACKED_COUNT_MIN) return numbers.map((_, i) => i).sort(compare);
  // The lowest bits of each number make way for its position. That keeps the order, except among near numbers.
  const mask = -1 >>> Math.clz32(count);
  const packed = new Float64Array(count);
  const halves = new Int32Array(packed.buffer);
  for (let i = 0; i < count; i++) {
    packed[i] = Math.max(-Number.MAX_VALUE, Math.min(Number.MAX_VALUE, numbers[i]!)) + 0;
    halves[2 * i + LOW] = (halves[2 * i + LOW]! & ~mask) | i;
  }
  packed.sort();
  const order: number[] = [];
  for (let i = 0; i < count; i++) order.push(halves[2 * i + LOW]! & mask);
  const areNear = (a: number, b: number): boolean =>
    halves[2 * a + HIGH] === halves[2 * b + HIGH] && ((halves[2 * a + LOW]! ^ halves[2 * b + LOW]!) & ~mask) === 0;
  for (let from = 0, to = 1; from < count; from = to++) {
    while (to < count && areNear(from, to)) to++;
    if (to - from > 1) sortPart(order, from, to, compare);
  }
  return order;
}

function sortPart(order: number[], from: number, to: number, compare: (a: number, b: number) => number): void {
  let next = from + 1;
  while (next < to && compare(order[next - 1]!, order[next]!) < 0) next++;
  if (next === to) return;
  const part = order.slice(from, to).sort(compare);
  for (let i = from; i < to; i++) order[i] = part[i - from]!;
}
