/** The rule for unusual figures, on synthetic days. */
import { expect, test } from "bun:test";
import { Random } from "../../../src/core/random.ts";
import { MINUTE_MS } from "../../../src/core/reports/node-figures.ts";
import { unusualIn } from "../../../src/tools/diagnostics/unusual.ts";
import { DAY, daysAt, minutesOf, type Shape } from "./synthetic-day.ts";
import { SCALE } from "../../scale.ts";

/** The rule may miss a few steps, so the seeds are fixed. */
const SEEDS = Array.from({ length: SCALE === "full" ? 20 : 1 }, (_, i) => i + 1);
const during = (minute: number, fromHour: number, toHour: number) =>
  minute % DAY >= 60 * fromHour && minute % DAY < 60 * toHour;
const STEADY: Shape = { load: () => 500 };
const SINE: Shape = { load: (minute) => 2050 - 2000 * Math.cos((2 * Math.PI * minute) / DAY) };
const OFFICE: Shape = { load: (minute) => (during(minute, 9, 17) ? 4000 : 50) };
/** The job starts 40 minutes earlier in the second night. */
const isBatch = (minute: number) => during(minute < DAY ? minute : minute + 40, 3, 4);

test.each<[string, Shape, number]>([
  ["a steady load", STEADY, 0],
  ["an idle node", { load: () => 0 }, 0],
  ["very few requests", { load: () => 0.5, slowness: (minute) => (minute > DAY + 300 ? 10 : 1) }, 0],
  ["a sine", SINE, 0],
  ["office hours", OFFICE, 0],
  ["a nightly batch of requests", { load: (minute) => (isBatch(minute) ? 8000 : 100) }, 0],
  ["a nightly job on the same disk, once it has been seen", { ...STEADY, slowness: (m) => (isBatch(m) ? 8 : 1) }, DAY],
  ["a young node that slows down", { ...STEADY, slowness: (minute) => (minute > 40 ? 8 : 1) }, 0],
])("nothing is unusual in %s", (_, shape, from) => {
  for (const seed of SEEDS) {
    const minutes = minutesOf(seed, 2 * DAY, shape);
    for (let now = from + seed; now < 2 * DAY; now += SCALE === "full" ? 47 : 139)
      expect(unusualIn(daysAt(minutes, now)), `seed ${seed}, minute ${now}`).toEqual([]);
  }
});

function changed(minutes, from: number, change: (figures) => object) {
  return minutes.map((figures, minute) => (minute < from ? figures : { ...figures, ...change(figures) }));
}

test("a step is found with its time, its factor and what else changed", () => {
  const missed: string[] = [];
  for (const seed of SEEDS) {
    const random = new Random(seed);
    // The first one is on the first day of a node.
    for (const [shape, from] of [
      [STEADY, 200],
      [STEADY, DAY + 300],
      [SINE, DAY + 600],
      [OFFICE, DAY + 780],
    ] as const) {
      const step = from + random.below(120);
      const slower = ({ writeP99Ms }) => ({ writeP99Ms: 6 * writeP99Ms, debtBytes: 5e8 });
      const minutes = changed(minutesOf(seed, 2 * DAY, shape), step, slower);
      expect(unusualIn(daysAt(minutes, step + 5))).toEqual([]);
      const found = unusualIn(daysAt(minutes, step + random.between(12, 100)));
      if (found.length === 0) {
        missed.push(`seed ${seed}, step ${step}`);
        continue;
      }
      expect(found, `seed ${seed}, step ${step}`).toMatchObject([{ node: "n1", figure: "writeP99Ms" }]);
      expect(Math.abs(found[0].sinceMs / MINUTE_MS - step)).toBeLessThanOrEqual(5);
      expect(Math.abs(Math.log2(found[0].factor / 6))).toBeLessThan(0.7);
      expect(found[0].message).toMatch(
        /^On n1, p99 of writes is [\d.]+ times its usual value since \d\d:\d\d, when compaction debt rose\.$/,
      );
    }
  }
  // A step may hide behind slow spells in the hours before it.
  expect(missed.length, missed.join("; ")).toBeLessThanOrEqual(0.03 * 4 * SEEDS.length);
});

test("errors, restarts and more load than yesterday are named, and old news is not", () => {
  const steady = minutesOf(1, 2 * DAY, STEADY).map((figures) => ({ ...figures, errorsPerSecond: 0 }));
  const step = DAY + 500;
  const failing = changed(steady, step, () => ({ errorsPerSecond: 50 }));
  failing[step].leaderChanges = 2;
  expect(unusualIn(daysAt(failing, step + 30))).toMatchObject([
    { figure: "errorShare", factor: null, sinceMs: step * MINUTE_MS, changes: ["leaders changed"] },
  ]);
  const busy = changed(steady, step, () => ({ readsPerSecond: 9000, readP99Ms: 80 }));
  expect(unusualIn(daysAt(busy, step + 30))).toMatchObject([{ changes: ["the rate of reads rose"] }]);
  expect(unusualIn(daysAt(busy.toSpliced(step + 30), step + 60))).toEqual([]);
  expect(unusualIn(daysAt(busy.fill(undefined, step - 200, step), step + 30))).toMatchObject([
    { figure: "readP99Ms", sinceMs: step * MINUTE_MS, changes: ["the node came back"] },
  ]);
});
