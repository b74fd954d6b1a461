/** The cluster's time goes on evenly whatever the wall clocks do, and is the same on all nodes. */
import { describe, expect, test } from "bun:test";
import { ClusterTime } from "../../../src/cluster/peers/cluster-time.ts";
import type { Clock } from "../../../src/env/clock.ts";
import type { Logger } from "../../../src/env/environment.ts";

const START_MS = 1_800_000_000_000;
const HOUR_MS = 3_600_000;

class SetClock implements Clock {
  elapsedMs = 5;
  offsetMs = 0;
  /** The process is stopped for so long right before the next reading of the monotonic clock. */
  stallMs = 0;

  wallMs(): number {
    return START_MS + this.offsetMs + Math.floor(this.elapsedMs);
  }

  monotonicMs(): number {
    this.elapsedMs += this.stallMs;
    this.stallMs = 0;
    return this.elapsedMs;
  }

  after(): { cancel(): void } {
    throw new Error("no timers are needed");
  }

  soon(): void {
    throw new Error("nothing is deferred");
  }
}

function setUp() {
  const clock = new SetClock();
  const said: string[] = [];
  const note = (message: string): void => void said.push(message);
  const log: Logger = { debug: note, info: note, warn: note, error: note };
  return { clock, said, time: new ClusterTime(clock, log) };
}

describe("a clock that is set", () => {
  test("leaves the cluster's time as it is when it is put back, and right again", () => {
    const { clock, time } = setUp();
    const startMs = time.wallMs();
    for (const offsetMs of [-5000, -HOUR_MS, -HOUR_MS + 5000, 0]) {
      clock.offsetMs = offsetMs;
      clock.elapsedMs += 1000;
      expect(time.wallMs() - startMs).toBe(Math.floor(clock.elapsedMs) - 5);
      expect(time.aheadMs).toBe(offsetMs === 0 ? 0 : -offsetMs);
    }
    expect([time.stepCount, time.lastStepMs]).toEqual([4, HOUR_MS - 5000]);
  });

  test("takes the cluster's time along forwards, and leaves it there when it is put back", () => {
    const { clock, time } = setUp();
    const startMs = time.wallMs();
    clock.offsetMs = HOUR_MS;
    expect([time.wallMs() - startMs, time.aheadMs]).toEqual([HOUR_MS, 0]);
    clock.offsetMs = 0;
    expect([time.wallMs() - startMs, time.aheadMs]).toEqual([HOUR_MS, HOUR_MS]);
  });

  test("is what the leader's time comes nearer to, by 1 % and never going back", () => {
    for (const offMs of [-2000, 2000]) {
      const { clock, time } = setUp();
      if (offMs > 0) time.stamped(clock.wallMs() + offMs);
      else time.heard(clock.wallMs() + offMs);
      time.stamped(0);
      const startMs = time.wallMs();
      let lastMs = startMs;
      for (let i = 0; i < 10_000; i++) {
        clock.elapsedMs += 1;
        const nowMs = time.wallMs();
        expect(nowMs).toBeGreaterThanOrEqual(lastMs);
        lastMs = nowMs;
      }
      expect(lastMs - startMs).toBeWithin(10_000 - Math.sign(offMs) * 100 - 2, 10_000 - Math.sign(offMs) * 100 + 3);
      clock.elapsedMs += 1_000_000;
      for (let i = 0; i < 2000; i++) {
        clock.elapsedMs += 100;
        time.wallMs();
      }
      expect(time.aheadMs).toBe(0);
    }
  });

  test("is logged once in a while, however often it is set", () => {
    const { clock, time, said } = setUp();
    for (let i = 1; i <= 50; i++) {
      clock.offsetMs = (i % 2) * HOUR_MS;
      clock.elapsedMs += 1000;
      time.wallMs();
    }
    expect(said).toEqual(["the wall clock of this machine was set"]);
    clock.elapsedMs += 60_000;
    clock.offsetMs = HOUR_MS;
    time.wallMs();
    expect(said).toHaveLength(2);
  });

  test("is not taken for a process that was stopped between two readings", () => {
    const { clock, time } = setUp();
    clock.stallMs = 5000;
    time.wallMs();
    expect([time.stepCount, time.aheadMs]).toEqual([0, 0]);
  });
});

describe("what the leader of shard 0 says", () => {
  test("is the time at once when it is the first word, and later when it is later", () => {
    const { clock, time } = setUp();
    time.heard(clock.wallMs() - HOUR_MS);
    expect(time.aheadMs).toBe(-HOUR_MS);
    time.heard(clock.wallMs() + 5000);
    expect(time.wallMs()).toBe(clock.wallMs() + 5000);
  });

  test("does not take time back when a report was held up", () => {
    const { clock, time } = setUp();
    time.heard(clock.wallMs() + 5000);
    time.heard(clock.wallMs() + 3000);
    time.heard(clock.wallMs() + 4900);
    time.heard(clock.wallMs() + 4999);
    time.heard(clock.wallMs() + 3000);
    expect(time.aheadMs).toBe(5000);
    for (const lateMs of [40, 90, 60]) time.heard(clock.wallMs() + 4000 - lateMs);
    expect(time.aheadMs).toBe(3960);
  });

  test("is no difference while a delay explains it", () => {
    const { clock, time } = setUp();
    for (const lateMs of [80, 80, 80, 0, 9000, 8000, 7000]) {
      time.heard(clock.wallMs() - lateMs, true);
      expect(time.aheadMs).toBe(0);
    }
    const started = setUp().time;
    started.heard(clock.wallMs() - HOUR_MS, true);
    expect(started.aheadMs).toBe(-HOUR_MS);
  });

  test("is no difference when it is a few milliseconds", () => {
    const { clock, time } = setUp();
    for (const ms of [15, -15, 3, -20, 20]) time.heard(clock.wallMs() + ms);
    expect(time.aheadMs).toBe(0);
  });
});

test("time goes on from the last stamp when a node starts with a clock that was put back", () => {
  const { clock, time } = setUp();
  time.stamped(START_MS + HOUR_MS);
  expect(time.wallMs()).toBe(START_MS + HOUR_MS);
  clock.elapsedMs += 1000;
  time.stamped(START_MS + HOUR_MS);
  expect(time.wallMs()).toBeWithin(START_MS + HOUR_MS + 999, START_MS + HOUR_MS + 1001);
});
