import { expect, test } from "bun:test";
import { MicroClock } from "../../../src/server/port/micro-clock.ts";

const MS = 1_800_000_000_000;
const clockOf = (time, position = 0, count = 1) =>
  new MicroClock(
    { wallMs: () => Math.floor(time.ms), members: { ownPlace: { position, count } } },
    { monotonicMs: () => time.ms - MS },
  );

test("the scripts of three members get different values in one millisecond, also beyond its end", () => {
  const values = [0, 1, 2].flatMap((position) => {
    const clock = clockOf({ ms: MS }, position, 3);
    return Array.from({ length: 500 }, () => {
      const isUsedUp = clock.isUsedUp(MS);
      const value = clock.nextOfScript(MS);
      expect(isUsedUp || Math.floor(value / 1000) === MS).toBe(true);
      return value;
    });
  });
  expect(new Set(values).size).toBe(1500);
});

test("TIME follows the real microseconds, a shard that is ahead, and a clock that is put back", () => {
  const time = { ms: MS };
  const clock = clockOf(time);
  const nextAt = (ms) => {
    time.ms = MS + ms;
    return clock.next() - 1000 * MS;
  };
  expect([0, 0, 0.25, 7.5].map(nextAt)).toEqual([0, 1, 250, 7500]);
  clock.nextOfScript(MS + 20);
  expect([8, 21, -5000].map(nextAt)).toEqual([20_001, 21_000, -5_000_000]);
});
