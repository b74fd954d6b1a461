/**
 * The clocks of one simulated node. Both have their own rate (drift), and the wall clock can jump. Timers follow the
 * monotonic clock and end with their process, but stop while the machine is suspended, like those of the system. A
 * process can be paused directly after it has read a clock, which is the worst moment, because it then acts on an old
 * time.
 */
import type { Clock, Timer } from "../../env/clock.ts";
import type { Scheduler, SimProcess } from "./scheduler.ts";

/** 2026-01-01, the date at the start of a simulation. */
export const EPOCH_MS = 1_767_225_600_000;

/** Rounding errors of fractional milliseconds are smaller. */
const TIMER_GRAIN_MS = 1e-6;

export class SimClock implements Clock {
  readonly #scheduler: Scheduler;
  readonly #process: SimProcess;
  /** Clock milliseconds per virtual millisecond. */
  readonly #rate: number;
  #wallOffsetMs: number;
  /** Virtual milliseconds for which the machine has been suspended. */
  #suspendedMs = 0;
  #stall: { readingsAhead: number; readonly ms: number } | null = null;

  constructor(scheduler: Scheduler, process: SimProcess, rate: number, wallOffsetMs: number) {
    this.#scheduler = scheduler;
    this.#process = process;
    this.#rate = rate;
    this.#wallOffsetMs = wallOffsetMs;
  }

  wallMs(): number {
    const ms = Math.floor(EPOCH_MS + this.#scheduler.nowMs * this.#rate + this.#wallOffsetMs);
    this.#noteReading();
    return ms;
  }

  monotonicMs(): number {
    const ms = this.#scheduler.nowMs * this.#rate;
    this.#noteReading();
    return ms;
  }

  /** Work takes no virtual time. */
  threadMs(): number {
    return 0;
  }

  after(ms: number, run: () => void): Timer {
    return this.#afterAwake(ms / this.#rate, run);
  }

  soon(run: () => void): void {
    this.#scheduler.schedule(0, this.#process, run);
  }

  /** Sets the wall clock forward or back. */
  jump(ms: number): void {
    this.#wallOffsetMs += ms;
  }

  /** Suspends the machine from now on for this time. */
  suspend(ms: number): void {
    const { nowMs } = this.#scheduler;
    const restMs = Math.max(0, this.#process.pausedUntilMs - nowMs);
    this.#suspendedMs += Math.max(0, ms - restMs);
    this.#process.pauseUntil(nowMs + ms);
  }

  /** Pauses the process for this time after the n-th reading from now (from 1). */
  planStall(readingsAhead: number, ms: number): void {
    this.#stall = { readingsAhead, ms };
  }

  /** Waits for this much virtual time without suspension. */
  #afterAwake(delayMs: number, run: () => void): Timer {
    const scheduler = this.#scheduler;
    const dueMs = scheduler.nowMs + delayMs - this.#suspendedMs;
    let next: Timer | null = null;
    const timer = scheduler.schedule(delayMs, this.#process, () => {
      const restMs = dueMs + this.#suspendedMs - scheduler.nowMs;
      if (restMs > TIMER_GRAIN_MS) next = this.#afterAwake(restMs, run);
      else run();
    });
    return {
      cancel: () => {
        timer.cancel();
        next?.cancel();
      },
    };
  }

  #noteReading(): void {
    const stall = this.#stall;
    if (stall === null || this.#scheduler.running !== this.#process) return;
    stall.readingsAhead -= 1;
    if (stall.readingsAhead > 0) return;
    this.#stall = null;
    this.#scheduler.stall(stall.ms);
  }
}
