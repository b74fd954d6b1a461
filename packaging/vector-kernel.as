/**
 * The distance kernel of vector indexes, in AssemblyScript. `bun run build:kernel` compiles it to
 * src/modules/query/vectors/kernel.json. src/modules/query/vectors/quantized-vectors.ts draws the memory of rounded vectors.
 *
 * No instruction is relaxed, so every processor computes the same distances.
 */

const HEADER_BYTES: usize = 16;
const CACHE_LINE_BYTES: usize = 64;

let rows: usize = 0;
let rowBytes: usize = 0;
let isEuclidean = false;

export function configure(firstRow: usize, bytesPerRow: usize, euclidean: bool): void {
  rows = firstRow;
  rowBytes = bytesPerRow;
  isEuclidean = euclidean;
}

/** The squared distance, or the negated inner product, of the vectors with the headers `a` and `b`. */
@inline
function finish(sums: v128, a: usize, b: usize): f64 {
  const halves = i32x4.add(sums, i32x4.shuffle(sums, sums, 2, 3, 0, 1));
  const dot = i32x4.extract_lane(halves, 0) + i32x4.extract_lane(halves, 1);
  const product = <f64>load<f32>(a) * <f64>load<f32>(b) * <f64>dot;
  return isEuclidean ? load<f64>(a, 8) + load<f64>(b, 8) - 2 * product : -product;
}

/** The products of 32 values of a row, which follow `at` by the length of a header, with 32 of another vector. */
@inline
function products(at: usize, p: v128, q: v128, r: v128, s: v128): v128 {
  const low = i32x4.add(i32x4.dot_i16x8_s(v128.load8x8_s(at, 16), p), i32x4.dot_i16x8_s(v128.load8x8_s(at, 24), q));
  const high = i32x4.add(i32x4.dot_i16x8_s(v128.load8x8_s(at, 32), r), i32x4.dot_i16x8_s(v128.load8x8_s(at, 40), s));
  return i32x4.add(low, high);
}

/** Writes the distances from the probe to the rows of `count` slots. The result only keeps the first loop alive. */
export function measure(probe: usize, slots: usize, count: usize, distances: usize): i32 {
  const first = rows;
  const bytes = rowBytes;
  // WebAssembly cannot prefetch. These loads do not depend on each other, so their cache misses overlap.
  let touched = 0;
  for (let i: usize = 0; i < count; i++) {
    const row = first + load<u32>(slots + (i << 2)) * bytes;
    for (let at: usize = 0; at < bytes; at += CACHE_LINE_BYTES) touched ^= load<i32>(row + at);
  }
  // Three rows at a time share the loads of the probe. The last group repeats its last row.
  const end = probe + 2 * (bytes - HEADER_BYTES);
  for (let i: usize = 0; i < count; i += 3) {
    const second = min(i + 1, count - 1);
    const third = min(i + 2, count - 1);
    const a = first + load<u32>(slots + (i << 2)) * bytes;
    const b = first + load<u32>(slots + (second << 2)) * bytes;
    const c = first + load<u32>(slots + (third << 2)) * bytes;
    let x = a, y = b, z = c;
    let sumsOfA = i32x4.splat(0), sumsOfB = sumsOfA, sumsOfC = sumsOfA;
    let wide = probe;
    do {
      const p = v128.load(wide, 16), q = v128.load(wide, 32), r = v128.load(wide, 48), s = v128.load(wide, 64);
      sumsOfA = i32x4.add(sumsOfA, products(x, p, q, r, s));
      sumsOfB = i32x4.add(sumsOfB, products(y, p, q, r, s));
      sumsOfC = i32x4.add(sumsOfC, products(z, p, q, r, s));
      x += 32;
      y += 32;
      z += 32;
      wide += 64;
    } while (wide < end);
    store<f64>(distances + (i << 3), finish(sumsOfA, probe, a));
    store<f64>(distances + (second << 3), finish(sumsOfB, probe, b));
    store<f64>(distances + (third << 3), finish(sumsOfC, probe, c));
  }
  return touched;
}

/** The distance between the rows of two slots. */
export function between(one: u32, other: u32): f64 {
  const a = rows + one * rowBytes;
  const b = rows + other * rowBytes;
  const end = a + rowBytes - HEADER_BYTES;
  let sums = i32x4.splat(0);
  for (let x = a, y = b; x < end; x += 32, y += 32) {
    const p = v128.load8x8_s(y, 16), q = v128.load8x8_s(y, 24), r = v128.load8x8_s(y, 32), s = v128.load8x8_s(y, 40);
    sums = i32x4.add(sums, products(x, p, q, r, s));
  }
  return finish(sums, a, b);
}

/** Makes the row of a slot the probe. */
export function widen(slot: u32, probe: usize): void {
  const row = rows + slot * rowBytes;
  v128.store(probe, v128.load(row));
  for (let at: usize = 0; at < rowBytes - HEADER_BYTES; at += 8) {
    v128.store(probe + (at << 1), v128.load8x8_s(row + at, 16), 16);
  }
}

/** Two float32 as float64, whose products neither overflow nor vanish. */
@inline
function pair(at: usize): v128 {
  return f64x2.promote_low_f32x4(v128.load64_zero(at));
}

@inline
function total(sums: v128): f64 {
  return f64x2.extract_lane(sums, 0) + f64x2.extract_lane(sums, 1);
}

// The exact distances of two arrays of float32, which lie at 0 and at `bytes`. `bytes` is a multiple of 8.

export function ip(bytes: usize): f64 {
  let sums = f64x2.splat(0);
  for (let at: usize = 0; at < bytes; at += 8) sums = f64x2.add(sums, f64x2.mul(pair(at), pair(at + bytes)));
  return 1 - total(sums);
}

export function l2(bytes: usize): f64 {
  let sums = f64x2.splat(0);
  for (let at: usize = 0; at < bytes; at += 8) {
    const difference = f64x2.sub(pair(at), pair(at + bytes));
    sums = f64x2.add(sums, f64x2.mul(difference, difference));
  }
  return total(sums);
}

/** A vector of zeros has no direction, and counts as orthogonal to every vector. */
export function cosine(bytes: usize): f64 {
  let sums = f64x2.splat(0), squaresOfA = sums, squaresOfB = sums;
  for (let at: usize = 0; at < bytes; at += 8) {
    const a = pair(at), b = pair(at + bytes);
    sums = f64x2.add(sums, f64x2.mul(a, b));
    squaresOfA = f64x2.add(squaresOfA, f64x2.mul(a, a));
    squaresOfB = f64x2.add(squaresOfB, f64x2.mul(b, b));
  }
  const product = total(sums);
  return product == 0 ? 1 : max(0, 1 - product / sqrt(total(squaresOfA) * total(squaresOfB)));
}
