/**
 * Numbers all events of a history, from 1, and stores their times. It is used for reads of the past: a read with a bound is right
 * if its answer was right at any moment within the bound. So it counts as an ordinary read that was called at the first of these
 * moments, and must show everything that had returned before.
 */
export class Moments {
  readonly #nowMs: () => number;
  /** The time of each event, ascending; the first number is 1. */
  readonly #timesMs: number[] = [];

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  /** The number for an event that happens now. */
  next(): number {
    return this.#timesMs.push(this.#nowMs());
  }

  /** A number before all events of the last `ms` and after all earlier ones; it lies between two integers. */
  firstWithin(ms: number): number {
    const sinceMs = this.#nowMs() - ms;
    let low = 0;
    let high = this.#timesMs.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#timesMs[middle]! < sinceMs) low = middle + 1;
      else high = middle;
    }
    return low + 0.5;
  }
}
