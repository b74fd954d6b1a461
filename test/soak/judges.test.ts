/** The parts of the soak that judge without a cluster. */
import { expect, test } from "bun:test";
import { OwnedKeys } from "./owned-keys.ts";
import { isFlat, quartersOf, type Usage } from "./resources.ts";

test("a key shows its last acknowledged write, or an unknown one once, but never a refused one", () => {
  const keys = new OwnedKeys();
  keys.wrote("k", "late", { fate: "unknown" });
  keys.wrote("k", "old", { fate: "done", value: null });
  keys.wrote("k", "new", { fate: "done", value: null });
  keys.wrote("k", "refused", { fate: "refused" });
  expect(["old", "refused", null, "new"].map((value) => keys.saw("k", value))).toEqual([false, false, false, true]);
  expect(["late", "new"].map((value) => keys.saw("k", value))).toEqual([true, false]);
  keys.wrote("k", null, { fate: "done", value: null });
  expect(["late", null].map((value) => keys.saw("k", value))).toEqual([false, true]);
});

test("a warm-up, saw teeth and a peak are flat, and a leak is not", () => {
  const isJudgedFlat = (mibAt: (seconds: number) => number): boolean => {
    const samples = Array.from({ length: 900 }, (_, i) => ({ seconds: 2 * i, memoryMib: mibAt(2 * i) }) as Usage);
    return isFlat(quartersOf(samples, "memoryMib"));
  };
  expect(isJudgedFlat((seconds) => Math.min(seconds, 250) + (seconds % 60))).toBe(true);
  expect(isJudgedFlat((seconds) => (seconds > 1_700 ? 900 : 250))).toBe(true);
  expect(isJudgedFlat((seconds) => 250 + seconds / 10)).toBe(false);
});
