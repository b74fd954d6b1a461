/** No invariant is violated by the faults of some seeds, and a seed replays its run exactly. */
import { expect, setDefaultTimeout, test } from "bun:test";
import { runClusterSim } from "../../src/sim/cluster-sim.ts";
import { Tally } from "../../src/sim/run.ts";
import { atFullScale, SCALE, scaled } from "../scale.ts";

setDefaultTimeout(300_000);

const SEED_COUNT = SCALE === "full" ? 25 : 2;
const RENEWALS_SEED_COUNT = scaled(15);

async function runSeeds(weather, seedCount) {
  const tally = new Tally();
  for (let i = 0; i < seedCount; i++) tally.add(await runClusterSim(1001 + i, weather));
  return tally;
}

test("a seed replays the same run, another seed is another run", async () => {
  // This seed has a bank, a ledger and a state bucket.
  const first = await runClusterSim(33, "mixed");
  expect((await runClusterSim(33, "mixed")).fingerprint).toBe(first.fingerprint);
  expect((await runClusterSim(4, "mixed")).fingerprint).not.toBe(first.fingerprint);
});

test.each(["divergence", ...atFullScale("mixed", "rot")])("%s: encrypted nodes break no promise", async (weather) => {
  expect((await runClusterSim(4_000_000_000, weather)).violations).toEqual([]);
});

test("crashes, partitions and lost messages break no promise", async () => {
  const result = await runSeeds("mixed", SEED_COUNT);
  expect(result.failures.map(({ seed, violations }) => ({ seed, violations }))).toEqual([]);
  expect(result.callCount).toBeGreaterThan(SEED_COUNT * 50);
  expect(result.restartCount).toBeGreaterThan(SEED_COUNT);
  expect(result.renewalCount).toBeGreaterThan(0);
  expect(result.undecidedCount).toBe(0);
});

test("transactions that share a commit, or commit in one step, break no promise", async () => {
  const result = await runSeeds("transfers", scaled(5));
  expect(result.failures.map(({ seed, violations }) => ({ seed, violations }))).toEqual([]);
  expect(result.mergedCount).toBeGreaterThan(0);
  expect(result.work["commits in one step"]).toBeGreaterThan(0);
});

test("collections agree with their model, and their queues lose nothing", async () => {
  const run = await runClusterSim(8, "collections");
  expect(run.violations).toEqual([]);
  expect(run.callCount).toBeGreaterThan(100);
});

test("all kinds of client do work in one encrypted cluster, and it breaks no promise", async () => {
  // A slow network and the faults leave some clients of a run without an answer.
  let idle = ["all"];
  for (let seed = 8; seed < 14 && idle.length > 0; seed++) {
    const { violations, work } = await runClusterSim(seed, "everything");
    expect({ seed, violations }).toEqual({ seed, violations: [] });
    // Buckets move only in the weather `growth`, and evict keys only in `caches`. Faults stay only in `lasting`.
    // Transfers of snapshots are interrupted on purpose only in `members`. Only `indexes` takes turns as a worker does.
    // Only `transfers` has savings accounts.
    const elsewhere = ["moves", "evictions", "writes under lasting faults", "resumed snapshots", "reads during syncs"];
    elsewhere.push("audits by queries");
    idle = Object.keys(work).filter((kind) => work[kind] === 0 && !elsewhere.includes(kind));
  }
  expect(idle).toEqual([]);
});

test("shards answer reads during their syncs, and reads see the writes of their connections", async () => {
  const { violations, work } = await runClusterSim(1, "indexes");
  expect(violations).toEqual([]);
  expect(Math.min(work["reads during syncs"], work["reads of own writes"])).toBeGreaterThan(0);
});

test("a member resumes an interrupted snapshot, and the cluster breaks no promise", async () => {
  // The first seed is enough, unless a change of the code gives it another run.
  let resumedCount = 0;
  for (let seed = 1; seed <= 6 && resumedCount === 0; seed++) {
    const { violations, work } = await runClusterSim(seed, "members");
    expect({ seed, violations }).toEqual({ seed, violations: [] });
    resumedCount = work["resumed snapshots"];
  }
  expect(resumedCount).toBeGreaterThan(0);
});

test.each([
  ["shards are added under faults, and new buckets use them", "growth", 13],
  ["long frames on narrow links cause no election and no error", "distances", 2],
  ["the others serve while the links of a leader stay clogged", "lasting", 13],
  ["a growth ends although the second member is lost before it has ever voted", "growth", 216],
  ["writes do not wait for the lock of a mover that was back before its absence was noticed", "growth", 829],
  ["a transaction does not wait for locks whose lease has ended without a leader", "everything", 53_012],
  ["a transaction does not wait for locks whose lease has ended without a leader", "growth", 483],
  ["reads that wait for memory through a move of their bucket make no request fail", "growth", 650],
  ["reads that wait for memory through a change of the leader make no request fail", "growth", 290],
  ["a transaction that only reads takes locks after its collection has changed under it", "growth", 414],
  ["a session does not keep the failed read of a page as the outcome of its transaction", "everything", 52_316],
])("%s (%s, seed %d)", async (_, weather, seed) => {
  expect((await runClusterSim(seed, weather)).violations).toEqual([]);
});

test("a bucket that is emptied again and again while leaders change keeps the order of every connection", async () => {
  const result = await runSeeds("renewals", RENEWALS_SEED_COUNT);
  expect(result.failures.map(({ seed, violations }) => ({ seed, violations }))).toEqual([]);
  expect(result.renewalCount).toBeGreaterThan(RENEWALS_SEED_COUNT);
  expect(result.undecidedCount).toBe(0);
});
