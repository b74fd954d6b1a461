/** The clock of a real node. Its timers never keep the process alive; open ports do. */
import { TIMER_MS_MAX } from "../core/text/units.ts";
import { openBootTime, openThreadTime } from "./system-clocks.ts";
import type { Clock, Timer } from "./clock.ts";
import { areTimersFake, realSetImmediate, unfakedTimer } from "./unfaked-timer.ts";

type Read = () => number;

/** Shared by the thread; undefined before the first use. */
let bootTime: Read | null | undefined;
let threadTime: Read | undefined;

export class RealClock implements Clock {
  readonly missesSuspension: boolean;
  readonly #read: Read;

  /** `suspendable`: null if the system has no clock that also runs while the machine is suspended. */
  constructor(suspendable?: Read | null) {
    if (bootTime === undefined) bootTime = openBootTime();
    const read = suspendable === undefined ? bootTime : suspendable;
    this.missesSuspension = read === null;
    this.#read = read ?? (() => performance.now());
  }

  wallMs(): number {
    return Date.now();
  }

  monotonicMs(): number {
    return this.#read();
  }

  /** On a system without such a clock, all time counts as work. */
  threadMs(): number {
    threadTime ??= openThreadTime() ?? (() => performance.now());
    return threadTime();
  }

  after(ms: number, run: () => void): Timer {
    if (ms > TIMER_MS_MAX) return this.#afterLong(ms, run);
    if (areTimersFake()) return unfakedTimer(ms, run);
    const timer = setTimeout(run, ms);
    timer.unref();
    return { cancel: () => clearTimeout(timer) };
  }

  soon(run: () => void): void {
    realSetImmediate(run);
  }

  /** Waits in several steps, because a client may set a deadline beyond the longest timer. */
  #afterLong(ms: number, run: () => void): Timer {
    let timer = this.after(TIMER_MS_MAX, () => {
      timer = this.after(ms - TIMER_MS_MAX, run);
    });
    return { cancel: () => timer.cancel() };
  }
}
