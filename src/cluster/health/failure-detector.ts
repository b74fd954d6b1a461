/**
 * Estimates how likely a peer has failed (Hayashibara et al., "The φ Accrual Failure Detector", 2004). It learns the
 * usual intervals between signs of life, and calculates how unlikely the present silence is: φ = 1 means that a living
 * peer is silent for so long in one of ten cases, φ = 8 in one of a hundred million. For display and routing, never for
 * safety: votes decide who leads. Main thread only.
 */

/** Number of remembered intervals. */
const WINDOW = 100;
/** The initial estimate: the interval at which signs of life are sent, and half of it as deviation. */
const SPREAD_AT_FIRST = 0.5;
/** The smallest deviation, because no peer is more regular than this. */
const SPREAD_MIN = 0.1;
/** Larger values are not distinguished. */
const PHI_MAX = 100;

export class FailureDetector {
  readonly #intervals = new Float64Array(WINDOW);
  #count = 0;
  #next = 0;
  #sum = 0;
  #sumOfSquares = 0;
  #lastMs: number;

  /** `expectedMs`: the interval at which signs of life are sent. */
  constructor(expectedMs: number, nowMs: number) {
    this.#lastMs = nowMs;
    this.#add(expectedMs * (1 - SPREAD_AT_FIRST));
    this.#add(expectedMs * (1 + SPREAD_AT_FIRST));
  }

  /** A sign of life. */
  heard(nowMs: number): void {
    this.#add(nowMs - this.#lastMs);
    this.#lastMs = nowMs;
  }

  /** Milliseconds since the last sign of life. */
  silentMs(nowMs: number): number {
    return nowMs - this.#lastMs;
  }

  phi(nowMs: number): number {
    const mean = this.#sum / this.#count;
    const variance = Math.max(0, this.#sumOfSquares / this.#count - mean * mean);
    const deviation = Math.max(Math.sqrt(variance), mean * SPREAD_MIN);
    return Math.min(PHI_MAX, -Math.log10(laterThan((this.silentMs(nowMs) - mean) / deviation)));
  }

  #add(intervalMs: number): void {
    if (this.#count === WINDOW) {
      const oldest = this.#intervals[this.#next]!;
      this.#sum -= oldest;
      this.#sumOfSquares -= oldest * oldest;
    } else this.#count += 1;
    this.#intervals[this.#next] = intervalMs;
    this.#next = (this.#next + 1) % WINDOW;
    this.#sum += intervalMs;
    this.#sumOfSquares += intervalMs * intervalMs;
  }
}

/**
 * The probability that a normal variable exceeds its mean by so many deviations, by a logistic approximation with an
 * error below 0.00014 (Bowling et al., "A logistic approximation to the cumulative normal distribution", 2009).
 */
function laterThan(deviations: number): number {
  const exponential = Math.exp(-deviations * (1.5976 + 0.070_566 * deviations * deviations));
  return deviations > 0 ? exponential / (1 + exponential) : 1 - 1 / (1 + exponential);
}
