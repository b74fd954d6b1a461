/**
 * The least of the last few measurements of a duration. Other work can only lengthen a measurement, so the least one
 * is what the disk or the link itself needs.
 */

const SAMPLES_MAX = 8;
/** Fewer measurements may all come from one busy moment. */
const SAMPLES_MIN = 4;

export class RecentLeast {
  /** Null until there are enough measurements. */
  ms: number | null = null;
  readonly #samples = new Float64Array(SAMPLES_MAX).fill(Number.POSITIVE_INFINITY);
  #count = 0;

  add(ms: number): void {
    this.#samples[this.#count++ % SAMPLES_MAX] = ms;
    if (this.#count < SAMPLES_MIN) return;
    let least = ms;
    for (let i = 0; i < SAMPLES_MAX; i++) least = Math.min(least, this.#samples[i]!);
    this.ms = least;
  }
}
