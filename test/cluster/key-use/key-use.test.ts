/** The sketches of hot and distinct keys against exact counts, and when a node counts at all. */
import { expect, test } from "bun:test";
import fc from "fast-check";
import { KeyTally, mergeTallies } from "../../../src/cluster/key-use/key-tally.ts";
import { KeyUse } from "../../../src/cluster/key-use/key-use.ts";
import { awaited } from "../../../src/core/waiting.ts";
import { rangeOf } from "../../../src/record/command-format.ts";
import { newSeed } from "../../seed.ts";

const key = (text: string) => rangeOf(Buffer.from(text));
const seed = newSeed();

test.each([0, 1, 10, 1000, 9000, 14_000, 200_000])(
  `%d distinct keys on two nodes, within 6 percent (seed ${seed})`,
  (count) => {
    const tallies = [new KeyTally(0), new KeyTally(0)];
    for (let i = 0; i < count; i++)
      for (const node of [i % 2, (i >> 1) % 2]) tallies[node].add(key(`${seed}:${i}`), false);
    const { distinctKeys } = mergeTallies(tallies.map((tally) => tally.summary(1)));
    expect(Math.abs(distinctKeys - count)).toBeLessThanOrEqual(0.06 * count);
  },
);

test(`keys that become hot among many are found, and no count is too high (seed ${seed})`, () => {
  const tally = new KeyTally(0);
  const exact = new Map<string, number>();
  for (let i = 0; i < 50_000; i++) tally.add(key(`cold:${i}`), true);
  for (const draw of fc.sample(fc.nat(1e6), { numRuns: 50_000, seed, unbiased: true })) {
    const name = `k${Math.floor(100_000 ** (draw / 1e6))}`;
    exact.set(name, (exact.get(name) ?? 0) + 1);
    tally.add(key(name), false);
  }
  const { hottest } = mergeTallies([tally.summary(1)]);
  expect(hottest.slice(0, 3).map((hot) => hot.key)).toEqual(["k1", "k2", "k3"]);
  for (const hot of hottest) expect(hot.reads).toBeWithin(0.8 * exact.get(hot.key)!, exact.get(hot.key)! + 1);
});

test("long keys are cut but not confused, and a summary stays small", () => {
  const tally = new KeyTally(0);
  for (let i = 0; i < 500; i++) tally.add(key(`${"x".repeat(10_000)}${i}`), true);
  expect(JSON.stringify(tally.summary(1)).length).toBeLessThan(30_000);
  expect(mergeTallies([tally.summary(1)]).hottest[0]).toMatchObject({ isCut: true, writes: 1 });
});

test("a node counts for two periods, only while it is asked, and at most 16 buckets", async () => {
  const timers: (() => void)[] = [];
  const topics = new Map();
  const use = new KeyUse(
    { monotonicMs: () => 0, after: (_, run) => timers.push(run) },
    {
      serve: (topic, answer) => topics.set(topic, answer),
      askAll: (topic, bucket) => awaited((done) => done({ nodes: [{ report: topics.get(topic)(bucket) }] })),
    },
    () => 1,
  );
  const operations = async (bucket: string): Promise<number> => {
    use.count(bucket, key("k"), true);
    const report = await use.report(bucket);
    await Bun.sleep(1);
    return report.operations;
  };
  expect([use.isOn, await operations("a"), await operations("a"), use.isOn]).toEqual([false, 0, 1, true]);
  for (let period = 0; period < 3; period++) {
    timers.pop()!();
    expect(await operations("a")).toBe(2);
  }
  for (let i = 0; i < 16; i++) await operations(`b${i}`);
  expect(await operations("a")).toBe(0);
  timers.pop()!();
  timers.pop()!();
  expect([use.isOn, timers]).toEqual([false, []]);
});
