/** After a majority has lost its disks, no node answers like an empty database. A node that participates at once is detected. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { runWipedMajority } from "./wiped-majority.ts";
import { scaled } from "../../scale.ts";

const SEEDS = 15;

test("nodes with wiped disks serve nothing, and what was acknowledged is never missed", () => {
  const seedCount = scaled(SEEDS);
  let answeredCount = 0;
  for (let seed = 1; seed <= seedCount; seed++) {
    const run = runWipedMajority(seed);
    expect({ seed, violations: run.violations }).toEqual({ seed, violations: [] });
    answeredCount += run.answeredCount;
  }
  expect(answeredCount).toBeGreaterThan(20 * seedCount);
});

test("the simulator finds: a node with a new data directory takes part at once", async () => {
  const script = [join(import.meta.dir, "wiped-majority.ts"), String(SEEDS)];
  const preload = ["--preload", join(import.meta.dir, "plant-founding-bug.ts")];
  const child = Bun.spawn([process.execPath, ...preload, ...script], { stdout: "pipe", stderr: "pipe" });
  const [output, complaints] = await Promise.all([child.stdout.text(), child.stderr.text()]);
  expect(complaints).toBe("planted\n");
  expect(JSON.parse(output)).toContain("came back with an empty disk and was let in");
});
