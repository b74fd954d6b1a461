import { expect, test } from "bun:test";
import { DiskLatency } from "../../../src/cluster/link/disk-latency.ts";
import { QUIET, StillClock } from "../leading-group.ts";

test("a write that takes longer than an election waits is named, while it lasts and for a while after it", () => {
  const clock = new StillClock();
  const lines: unknown[] = [];
  const log = { ...QUIET, warn: (message: string, fields?: object) => lines.push([message, fields]) };
  const latency = new DiskLatency(clock, log, 4, 300);
  const write = (tookMs: number): void => {
    latency.begun(clock.nowMs);
    clock.nowMs += tookMs;
    latency.ended(true);
  };
  for (let i = 0; i < 10; i++) write(250);
  clock.nowMs += 10_000;
  expect([latency.condition, lines]).toEqual(["well", []]);
  write(900);
  expect([latency.condition, lines]).toEqual(["slow", [["the disk is slow", { shard: 4, writeMs: 900 }]]]);
  clock.nowMs += 61_000;
  expect(latency.condition).toBe("well");
  // One that does not end.
  latency.begun(clock.nowMs);
  clock.nowMs += 5000;
  latency.tick();
  expect([latency.condition, lines.length]).toEqual(["slow", 2]);
});
