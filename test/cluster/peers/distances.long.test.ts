/** The measured round trip is that of the link, and not that of the nodes' own queue. Time is simulated. */
import { expect, test } from "bun:test";
import { DistantCluster, getting, setting } from "../distant-cluster.ts";

const VALUE_BYTES = 40_000;
const LONG_BYTES = 125_000;

/** The figures of all nodes for all their peers. */
function roundTrips(cluster) {
  return cluster.running.flatMap(({ running }) =>
    cluster.running
      .filter((other) => other.running !== running)
      .map((other) => Math.round(running.groups.distances.roundTripMs(other.running.identity.nodeId))),
  );
}

test.each([
  ["entries", (cluster) => cluster.repeat(cluster.leader, 10, 200, () => setting("long", VALUE_BYTES))],
  ["replies", (cluster) => cluster.repeat(cluster.followers[0], 10, 200, () => getting("long"))],
])("a link that is full of %s for a minute keeps its figure", (_, load) => {
  const cluster = new DistantCluster({ sizeFactor: 256 });
  cluster.send(cluster.leader, setting("long", VALUE_BYTES));
  const durations = load(cluster.spread(40, 5));
  for (let second = 0; second < 60; second++) {
    cluster.settle(1_000);
    expect(Math.max(...roundTrips(cluster))).toBeLessThan(43);
  }
  expect(durations.at(-1)).toBeGreaterThan(300);
  expect(cluster.lines.filter((line) => line.includes("too far away"))).toEqual([]);
});

test.each([
  ["idle", 0, 0],
  ["lightly used", 4, 1_000],
  ["busy", 4, LONG_BYTES],
])("a link that becomes longer is noticed within three seconds while it is %s", (_, callerCount, byteCount) => {
  const cluster = new DistantCluster({ sizeFactor: 256 }).spread(10);
  cluster.repeat(cluster.leader, callerCount, 20, () => setting("k", byteCount));
  cluster.settle(700);
  for (const ms of roundTrips(cluster.spread(120))) expect(ms).toBeWithin(120, 125);
});
