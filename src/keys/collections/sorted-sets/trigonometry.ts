/**
 * Sine, cosine and arc sine with the same result on every machine. `Math.sin` and its relatives call the C library,
 * whose last bit varies, and replicas that apply GEOSEARCHSTORE must store equal distances. The power series are summed
 * with twice the precision of a double, so the result is almost always the nearest double, as it is in Redis.
 */

export function sine(x: number): number {
  const angle = x % (2 * Math.PI);
  return series(angle, angle, (k) => -k * (k + 1));
}

export function cosine(x: number): number {
  return series(x % (2 * Math.PI), 1, (k) => -k * (k - 1));
}

/** For x from 0 to 1. */
export function arcSine(x: number): number {
  // The series converges slowly near 1.
  if (x > 0.95) return Math.PI / 2 - 2 * arcSine(Math.sqrt(Math.max(0, 1 - x) / 2));
  return series(x, x, (k) => k * (k + 1), true);
}

/** A term is the one before, times x², divided by `divisor(k)` for k = 2, 4, …; for the arc also times (k − 1)². */
function series(x: number, first: number, divisor: (k: number) => number, isArc = false): number {
  const square = x * x;
  const squareRest = productRest(x, x);
  let sum = first;
  let term = first;
  let sumRest = 0;
  let termRest = 0;
  for (let k = 2; Math.abs(term) > 1e-21 * Math.abs(sum); k += 2) {
    const up = isArc ? (k - 1) * (k - 1) : 1;
    const down = divisor(k);
    const power = term * square;
    const powerRest = productRest(term, square) + term * squareRest + termRest * square;
    term = (power * up) / down;
    termRest = (power * up - term * down - productRest(term, down) + productRest(power, up) + powerRest * up) / down;
    const next = sum + term;
    const added = next - sum;
    sumRest += sum - (next - added) + (term - added) + termRest;
    sum = next;
  }
  return sum + sumRest;
}

/** The exact rounding error of a · b, by Dekker's method. */
function productRest(a: number, b: number): number {
  const highA = upperHalf(a);
  const highB = upperHalf(b);
  return highA * highB - a * b + highA * (b - highB) + (a - highA) * highB + (a - highA) * (b - highB);
}

function upperHalf(x: number): number {
  const scaled = x * (2 ** 27 + 1);
  return scaled - (scaled - x);
}
