/**
 * The interface to time for all code outside this folder. Two implementations: `real-clock.ts` and the simulator's.
 * `wallMs` may jump. `monotonicMs` never goes back, and only differences of its values have a meaning.
 */
export interface Timer {
  cancel(): void;
}

export interface Clock {
  /** Milliseconds since 1970, an integer. */
  wallMs(): number;
  /**
   * Milliseconds with a fraction, including the time for which the machine is suspended unless `missesSuspension` is
   * true.
   */
  monotonicMs(): number;
  /**
   * The processor time of the calling thread, in milliseconds with a fraction. It costs a system call, so measure work
   * with `server/port/work-timer.ts`.
   */
  threadMs(): number;
  /** True: this clock stops while the machine is suspended, so no lease may be based on it. */
  readonly missesSuspension?: boolean;
  /** Runs once, after at least `ms`. Does not keep the process alive. */
  after(ms: number, run: () => void): Timer;
  /** Runs once, after the events that are already queued: at the end of a turn of the event loop. */
  soon(run: () => void): void;
}
