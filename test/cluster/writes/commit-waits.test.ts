/** Counts the round trips and syncs that callers wait for, in simulated time. */
import { expect, test } from "bun:test";
import { longTest } from "../../scale.ts";
import { DistantCluster, getting, setting } from "../distant-cluster.ts";

const TRIP_MS = 40;

function withSyncs(ms, nodeCount) {
  const cluster = new DistantCluster({}, nodeCount);
  Object.assign(cluster.world.syncDelayMs, { min: ms, max: ms });
  for (let i = 0; i < 8; i++) cluster.put("n1", "0", "k", "v");
  return cluster;
}

test.each([
  ["a SET at the leader", 1.2, setting, true],
  ["a SET at a follower", 2.3, setting, false],
  ["a GET at the leader", 1.2, getting, true],
])("among 20 callers that arrive at random, %s takes at most %d round trips", (_, tripsMax, request, isLeader) => {
  const cluster = new DistantCluster().spread(TRIP_MS);
  const durations = cluster.repeat(isLeader ? cluster.leader : cluster.followers[0], 20, 2 * TRIP_MS, () =>
    request("k"),
  );
  expect(cluster.meanOf(durations, 150) / TRIP_MS).toBeWithin(1, tripsMax);
  expect(cluster.errors).toEqual([]);
});

longTest.each([
  ["in a loop", 1, 1.15],
  ["that arrive at random", 100, 1.25],
])("on a long link with a slow disk, callers %s wait for little more than one of each", (_, pauseMs, factorMax) => {
  const cluster = withSyncs(15, 3).spread(TRIP_MS);
  const durations = cluster.repeat(cluster.leader, 20, pauseMs, () => setting("k"));
  expect(cluster.meanOf(durations, 400) / (TRIP_MS + 15)).toBeWithin(1, factorMax);
});

test.each([3, 15])("50 writers of a single node share each sync of %d ms", (syncMs) => {
  const cluster = withSyncs(syncMs, 1);
  const { group } = cluster.leader.lanes[0];
  const before = group.commitIndex;
  const durations = cluster.repeat(cluster.leader, 50, 1, () => setting("k"));
  expect(cluster.meanOf(durations, 1000) / syncMs).toBeLessThan(1.3);
  expect(group.commitIndex - before).toBeLessThan(25);
});

test("writers that arrive at random are hardly held back for each other", () => {
  const cluster = withSyncs(3, 1);
  const durations = cluster.repeat(cluster.leader, 500, 200, () => setting("k"));
  // The sync under way has half of its time left on average.
  expect(cluster.meanOf(durations, 2000) / 3).toBeLessThan(1.65);
});

test("a lone writer waits only for its sync", () => {
  const cluster = withSyncs(15, 1);
  const durations = cluster.repeat(cluster.leader, 1, 1, () => setting("k"));
  expect(cluster.meanOf(durations, 30)).toBeCloseTo(15, 1);
});
