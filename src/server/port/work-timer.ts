/**
 * Measures work by the processor time of its thread, so that a busy machine or a stopped process adds nothing to it.
 *
 * Reading that time is a system call, so short work is measured by the monotonic clock alone, and work that begins soon
 * after a reading shares that reading. Each of the two clocks gives an upper bound, and the lower one counts. A result
 * is therefore never too small, and at most GRAIN_MS too large.
 */
import type { Clock } from "../../env/clock.ts";

const GRAIN_MS = 1;

export class WorkTimer {
  /** The processor time of the thread, at most GRAIN_MS before the last start. */
  threadMs = 0;
  /** When the work began, on the monotonic clock. */
  startedMs = 0;
  readonly #clock: Clock;
  #readMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  start(): void {
    this.startedMs = this.#clock.monotonicMs();
    if (this.startedMs - this.#readMs <= GRAIN_MS) return;
    this.#readMs = this.startedMs;
    this.threadMs = this.#clock.threadMs();
  }

  /** The work since the start. */
  workedMs(): number {
    return this.#workIn(this.#clock.monotonicMs() - this.startedMs);
  }

  /** Whether the work since the start has reached `ms`. It makes no system call before that much time has passed. */
  hasWorked(ms: number): boolean {
    const elapsedMs = this.#clock.monotonicMs() - this.startedMs;
    return elapsedMs >= ms && this.#workIn(elapsedMs) >= ms;
  }

  #workIn(elapsedMs: number): number {
    return elapsedMs <= GRAIN_MS ? elapsedMs : Math.min(elapsedMs, this.#clock.threadMs() - this.threadMs);
  }
}
