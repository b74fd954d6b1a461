/** Stops the time of nodes and ports in this process, so that a slow machine cannot pass a short limit too early. */
import { onTestFinished, spyOn } from "bun:test";
import { Gathering } from "../src/cluster/writes/gathering.ts";
import type { Timer } from "../src/env/clock.ts";
import { RealClock } from "../src/env/real-clock.ts";

/** Until the result is released or disposed, every `RealClock` shows the same time, and its new timers do not start. */
export function holdTime(): { release(): void } & Disposable {
  const clock = new RealClock();
  const [wallMs, monotonicMs] = [clock.wallMs(), clock.monotonicMs()];
  const unstarted = new Set<() => void>();
  function after(this: RealClock, ms: number, run: () => void): Timer {
    let timer: Timer | undefined;
    const start = (): void => {
      timer = this.after(ms, run);
    };
    unstarted.add(start);
    return { cancel: () => void (unstarted.delete(start) || timer?.cancel()) };
  }
  const { waits } = Gathering.prototype;
  const spies = [
    // Only time would end the wait for writers that do not return.
    spyOn(Gathering.prototype, "waits").mockImplementation(function (open, underway) {
      return underway > 0 && waits.call(this, open, underway);
    }),
    spyOn(RealClock.prototype, "wallMs").mockReturnValue(wallMs),
    spyOn(RealClock.prototype, "monotonicMs").mockReturnValue(monotonicMs),
    spyOn(RealClock.prototype, "after").mockImplementation(after),
  ];
  const release = (): void => {
    for (const spy of spies.splice(0)) spy.mockRestore();
    for (const start of unstarted) start();
    unstarted.clear();
  };
  // A test that hangs disposes nothing.
  onTestFinished(release);
  return { release, [Symbol.dispose]: release };
}

/**
 * Lets time pass at once for every `RealClock` of this thread, until the test ends. Running timers keep their pace.
 * The clock then jumps back, so the file must have no node that outlives the test. Another build has its own class.
 */
export function movableTime({ prototype } = RealClock): { pass(ms: number): void } {
  let passedMs = 0;
  for (const name of ["wallMs", "monotonicMs"] as const) {
    const read = prototype[name];
    prototype[name] = function (this: RealClock) {
      return read.call(this) + passedMs;
    };
    onTestFinished(() => {
      prototype[name] = read;
    });
  }
  return {
    pass(ms) {
      passedMs += ms;
    },
  };
}
