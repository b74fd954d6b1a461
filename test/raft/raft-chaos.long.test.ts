/**
 * With any faults of network, disks and processes, Raft's invariants hold after every single step, and without faults there is
 * progress. The judge checks the five safety properties of Figure 3 in the Raft paper, the commit rule, a monotonic
 * commit index, durable votes and acknowledgements, reads by round and by lease, and the use of the latest configuration.
 */
import { describe, expect, test } from "bun:test";
import type { RaftOptions } from "../../src/raft/ready.ts";
import { CALM, Chaos, type Hazards } from "./support/chaos.ts";
import { SCALE, scaled } from "../scale.ts";

const STEPS = 12000;
/** Milliseconds: a shared machine may be slow, and nothing here is about time. */
const PATIENCE = 120_000;

function run(seed: number, size: number, options: Partial<RaftOptions>, hazards: Hazards = CALM): Chaos {
  const chaos = new Chaos(seed, size, options, hazards);
  try {
    for (let i = 0; i < STEPS; i++) chaos.step(true);
    chaos.heal();
  } catch (failure) {
    throw new Error(`seed ${seed}, ${size} voters: ${failure instanceof Error ? failure.stack : failure}`);
  }
  return chaos;
}

function runSeeds(first: number, fullCount: number, size: number, options: Partial<RaftOptions>): number {
  const count = scaled(fullCount);
  let committed = 0;
  for (let seed = first; seed < first + count; seed++) committed += run(seed, size, options).committed.length;
  return committed / count;
}

/** Runs `count` seeds for each size, and returns the totals. */
function runHazards(first: number, sizes: readonly number[], count: number, hazards: Partial<Hazards>) {
  const seen = { committed: 0, leases: 0, installs: 0, changes: 0, transfers: 0, partings: 0 };
  for (const size of sizes) {
    for (let seed = first; seed < first + count; seed++) {
      const chaos = run(seed, size, {}, { ...CALM, ...hazards });
      seen.committed += chaos.committed.length / (count * sizes.length);
      for (const what of ["leases", "installs", "changes", "transfers", "partings"] as const) {
        seen[what] += chaos.seen[what];
      }
    }
  }
  return seen;
}

describe("a group under chaos keeps every promise and recovers", () => {
  test(
    "three voters",
    () => {
      expect(runSeeds(1000, 60, 3, {})).toBeGreaterThan(40);
    },
    PATIENCE,
  );

  test(
    "three voters, whose commit index travels only with other messages",
    () => {
      expect(runSeeds(1500, 20, 3, { announces: false })).toBeGreaterThan(20);
    },
    PATIENCE,
  );

  test(
    "five voters",
    () => {
      expect(runSeeds(2000, 30, 5, {})).toBeGreaterThan(20);
    },
    PATIENCE,
  );

  test(
    "two voters",
    () => {
      expect(runSeeds(3000, 20, 2, {})).toBeGreaterThan(20);
    },
    PATIENCE,
  );

  test(
    "three voters without pre-vote",
    () => {
      expect(runSeeds(4000, 30, 3, { preVote: false })).toBeGreaterThan(20);
    },
    PATIENCE,
  );

  test(
    "a tail and windows so small that old entries come from disk, one or two at a time",
    () => {
      const small = { tailBytesMax: 4, appendBytesMax: 3, inflightBytesMax: 9, inflightCountMax: 3, preVote: false };
      expect(runSeeds(5000, 30, 3, small)).toBeGreaterThan(15);
      expect(runSeeds(6000, 30, 5, small)).toBeGreaterThan(5);
    },
    PATIENCE,
  );

  test(
    "a single voter that crashes",
    () => {
      expect(runSeeds(7000, 10, 1, {})).toBeGreaterThan(40);
    },
    PATIENCE,
  );

  test(
    "whose members come, go and change their roles, one at a time, from any number to any other",
    () => {
      const seen = runHazards(8000, [1, 2, 3, 4, 5], SCALE === "full" ? 15 : 5, { joiners: 2 });
      expect(seen.committed).toBeGreaterThan(20);
      expect(seen.changes).toBeGreaterThan(100);
    },
    PATIENCE,
  );

  test(
    "whose logs are cut short of what others need, who get snapshots",
    () => {
      const seen = runHazards(9000, [2, 3, 5], 12, { snapshots: true });
      expect(seen.committed).toBeGreaterThan(20);
      expect(seen.installs).toBeGreaterThan(20);
    },
    PATIENCE,
  );

  test(
    "whose members give up their logs when they have been removed, and come back with nothing",
    () => {
      const hazards = { joiners: 2, partings: true, snapshots: true, transfers: true };
      const seen = runHazards(12_000, [1, 2, 3, 4, 5], SCALE === "full" ? 15 : 9, hazards);
      expect(seen.committed).toBeGreaterThan(15);
      expect(seen.changes).toBeGreaterThan(100);
      expect(seen.partings).toBeGreaterThan(50);
    },
    PATIENCE,
  );

  test(
    "whose leaders read on leases, by clocks that run at different rates, and hand over",
    () => {
      const seen = runHazards(10_000, [2, 3, 5], SCALE === "full" ? 12 : 4, { leases: true, transfers: true });
      expect(seen.committed).toBeGreaterThan(20);
      expect(seen.leases).toBeGreaterThan(5000);
      expect(seen.transfers).toBeGreaterThan(20);
    },
    PATIENCE,
  );

  test(
    "to which all of that happens",
    () => {
      const all = { joiners: 2, transfers: true, snapshots: true, restraints: true, leases: true };
      const seen = runHazards(11_000, [1, 3, 5], SCALE === "full" ? 15 : 5, all);
      expect(seen.committed).toBeGreaterThan(15);
      for (const what of ["leases", "installs", "changes", "transfers"] as const) {
        expect([what, seen[what] > 10]).toEqual([what, true]);
      }
    },
    PATIENCE,
  );
});
