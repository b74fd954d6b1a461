/** The engine keeps its promises through some seeds of each profile, and a seed replays its run exactly. */
import { expect, test } from "bun:test";
import type { EngineProfile } from "../../../src/sim/engine/engine-profiles.ts";
import { runEngineCampaign, runEngineSim } from "../../../src/sim/engine/engine-run.ts";
import { longTest, SCALE, scaled } from "../../scale.ts";

longTest("a seed replays the same run, another seed is another run", () => {
  const first = runEngineSim(3, "mixed", null);
  expect(runEngineSim(3, "mixed", null).fingerprint).toBe(first.fingerprint);
  expect(runEngineSim(4, "mixed", null).fingerprint).not.toBe(first.fingerprint);
});

test("a listener is shown the whole trace", () => {
  const lines: string[] = [];
  const run = runEngineSim(5, "crash", (line) => lines.push(line));
  expect(lines.slice(-run.tail.length)).toEqual([...run.tail]);
});

test.each(["faults", "crash", "bitrot"] as const)("%s: no promise is broken on an encrypted disk", async (profile) => {
  const campaign = { profile, firstSeed: 4_000_000_000, seedCount: scaled(4), listener: null, report: () => undefined };
  expect((await runEngineCampaign(campaign)).map(({ seed, violations }) => ({ seed, violations }))).toEqual([]);
});

const CAMPAIGNS: readonly (readonly [EngineProfile, number])[] = [
  ["mixed", scaled(20)],
  ["crash", scaled(12)],
  ["faults", scaled(12)],
  ["bitrot", scaled(20)],
];

test.each(CAMPAIGNS)("%s: no promise is broken by any of %i seeds", async (profile, seedCount) => {
  let restartCount = 0;
  let readCount = 0;
  let compactionCount = 0;
  let deepestLevel = 0;
  const failures = await runEngineCampaign({
    profile,
    firstSeed: 5001,
    seedCount,
    listener: null,
    report: (run) => {
      restartCount += run.restartCount;
      readCount += run.readCount;
      compactionCount += run.compactionCount;
      deepestLevel = Math.max(deepestLevel, run.deepestLevel);
    },
  });
  expect(failures.map(({ seed, violations }) => ({ seed, violations }))).toEqual([]);
  expect(restartCount).toBeGreaterThan(2 * seedCount);
  expect(readCount).toBeGreaterThan(200 * seedCount);
  // A few seeds need not reach a compaction.
  if (SCALE === "small") return;
  expect(compactionCount).toBeGreaterThan(seedCount / 2);
  expect(deepestLevel).toBeGreaterThanOrEqual(2);
});
