/**
 * Counts durations in the fixed buckets of LATENCY_BOUNDS_MS. Its numbers may lie in shared memory, with one writing
 * thread. The total is computed from the buckets, so a reader on another thread always sees the two agree.
 */
import { LATENCY_BOUNDS_MS, type Latencies } from "./node-figures.ts";

const BOUNDS = Float64Array.of(...LATENCY_BOUNDS_MS, Number.POSITIVE_INFINITY);
const SUM = BOUNDS.length;
export const HISTOGRAM_NUMBERS = SUM + 1;

export class Histogram {
  readonly #numbers: Float64Array;

  constructor(numbers: Float64Array = new Float64Array(HISTOGRAM_NUMBERS)) {
    this.#numbers = numbers;
  }

  /** Adds `count` events that took `ms` each. */
  add(ms: number, count: number): void {
    let bucket = 0;
    while (ms > BOUNDS[bucket]!) bucket += 1;
    this.#numbers[bucket]! += count;
    this.#numbers[SUM]! += ms * count;
  }

  read(): Latencies {
    const counts = Array.from(this.#numbers.subarray(0, SUM));
    return { count: counts.reduce((sum, count) => sum + count), sumMs: this.#numbers[SUM]!, counts };
  }
}

export const NO_LATENCIES: Latencies = new Histogram().read();

export function addLatencies(a: Latencies, b: Latencies): Latencies {
  const counts = a.counts.map((count, bucket) => count + (b.counts[bucket] ?? 0));
  return { count: a.count + b.count, sumMs: a.sumMs + b.sumMs, counts };
}
