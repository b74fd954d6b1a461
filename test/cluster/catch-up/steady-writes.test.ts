/** A member that needs a snapshot catches up while clients keep writing. Links and disks are simulated. */
import { expect, test } from "bun:test";
import { returning } from "./lagging-cluster.ts";

test("the log is kept for a member that gains on the writes, so one snapshot suffices", () => {
  const cluster = returning();
  const usualBytes = cluster.logBytes;
  let mostBytes = 0;
  // Each short write takes a block of the log, but hardly any of the link.
  for (let i = 0; i < 12; i++) {
    cluster.write(20, 10, 25);
    mostBytes = Math.max(mostBytes, cluster.logBytes);
  }
  expect([cluster.fetchCount, cluster.lagEntries < 20, cluster.errors]).toEqual([1, true, []]);
  expect([mostBytes > 2 * usualBytes, cluster.logBytes < mostBytes]).toEqual([true, true]);
});
