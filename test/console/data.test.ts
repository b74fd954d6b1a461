/** The parts of the console that need no browser: levels of the tree of keys, and the past of the charts. */
import { expect, test } from "bun:test";
import { historyOf, samplesOf } from "../../src/console/day.ts";
import { isGroup, readLevel } from "../../src/console/key-levels.ts";
import { Random } from "../../src/core/random.ts";
import { daysAt, minutesOf } from "../tools/diagnostics/synthetic-day.ts";
import { newSeed } from "../seed.ts";

const seed = newSeed();

test(`the pages of a level have each key or group once, and skip large groups (seed ${seed})`, async () => {
  const random = new Random(seed);
  for (const prefix of ["", "a", "big:", "big:1"]) {
    const some = () => Array.from({ length: random.between(1, 6) }, () => "ab9;:"[random.below(5)]).join("");
    const names = [
      ...Array.from({ length: 1500 }, some),
      ...Array.from({ length: 5000 }, (_, i) => `big:${i % 20}:${i}`),
    ];
    const keys = [...new Set([...names, "big;", "big:1;"])].filter((key) => key.startsWith(prefix)).sort();
    const groups = Map.groupBy(keys, (key) => key.slice(0, key.indexOf(":", prefix.length) + 1 || undefined));
    let readCount = 0;
    const scan = async (start: Uint8Array, limit: number) => {
      const from = Buffer.from(start).toString();
      const found = keys.filter((key) => key >= from).slice(0, limit);
      readCount += found.filter((key) => key.startsWith("big:")).length;
      return found.map((key) => ({ key: new TextEncoder().encode(key) }));
    };
    const shown = [];
    for (let from = Buffer.from(prefix); from !== null; ) {
      const { rows, next } = await readLevel(Buffer.from(prefix), from, scan);
      for (const row of rows)
        shown.push([Buffer.from(row.key).toString(), isGroup(row) ? row.isCounted && row.count : 1]);
      from = next;
    }
    expect(shown).toEqual([...groups].map(([name, { length }]) => [name, length <= 200 && length]));
    if (prefix === "") expect(readCount).toBeLessThan(1000);
  }
});

test("charts begin with the stored minutes of all nodes, and draw no line over a pause", () => {
  const minutes = minutesOf(1, 100, { load: () => 100 }).fill(undefined, 60, 70);
  const [node, old] = daysAt(minutes, 100).nodes;
  const stored = samplesOf({ nodes: [node, { ...node, name: "n2" }, old] });
  expect(stored[0].values["readsPerSecond"]).toBe(2 * minutes[0].readsPerSecond);
  expect(stored[0].values["readP99Ms"]).toBeCloseTo(minutes[0].readP99Ms);
  const live = [99.5, 100.5].map((minute) => ({ timeMs: minute * 60_000, values: { live: 1 } }));
  const times = (period: number) => historyOf(stored, live, period).map(({ timeMs }) => timeMs / 60_000);
  expect(times(5)).toEqual([95, 96, 97, 98, 99, 99.5, 100.5]);
  expect(times(60).slice(-3)).toEqual([99, 100, 100.5]);
  expect(historyOf(stored, live, 60).filter(({ values }) => Object.keys(values).length === 0)).toHaveLength(1);
});
