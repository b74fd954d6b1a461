/** Time passes in the shards of an idle cluster, but not by a clock that has jumped. */
import { expect, test } from "bun:test";
import { Write } from "../../src/cluster/api/write.ts";
import { utf8 } from "../../src/core/bytes/bytes.ts";
import { CommandType, rangeOf } from "../../src/record/command-format.ts";
import { SimClock } from "../../src/sim/world/sim-clock.ts";
import { SimulatedCluster } from "./simulated-cluster.ts";

const MINUTE_MS = 60_000;
const DAY_MS = 1440 * MINUTE_MS;
const FULL = "full";
const FREED = "freed";

/** Every node has 200 KB in tables, which expire after this time. */
function loadedCluster(nodeCount: number, lifetimeMs: number) {
  const cluster = new SimulatedCluster(nodeCount, { shardCount: 1, heartbeatMs: 500, electionMs: 1500 });
  const names = Object.keys(cluster.nodes);
  const expiryMs = new SimClock(cluster.scheduler, cluster.nodes.n1.process, 1, 0).wallMs() + lifetimeMs;
  for (let i = 0; i < 200; i++) {
    cluster.must("n1", (coordinator, waiter) => {
      const ref = coordinator.buckets.ref("0");
      const value = Uint8Array.from({ length: 1000 }, () => cluster.scheduler.random.below(256));
      const write = new Write().set(CommandType.put, rangeOf(utf8(`k${1000 + i}`)), rangeOf(value), 0, expiryMs);
      coordinator.keysOf(ref).write(coordinator.clients.newOrdering(), ref, write, waiter, 0);
    });
  }
  const merge = (name: string) => cluster.must(name, ({ status }) => status.maintain("compact"));
  const statsOf = (name: string) => cluster.call(name, ({ status }) => status.shardStats())[0];
  const spaceOf = (name: string) => {
    const { tableBytes, valueBytesLive } = statsOf(name);
    return tableBytes + valueBytesLive > 200_000 ? FULL : tableBytes + valueBytesLive < 10_000 ? FREED : "between";
  };
  for (const name of names) merge(name);
  expect(names.map(spaceOf)).toEqual(names.map(() => FULL));
  return { cluster, names, merge, statsOf, spaceOf };
}

test("all replicas free expired data without a write, once the leader has watched its clock", () => {
  const { cluster, names, statsOf, spaceOf } = loadedCluster(3, MINUTE_MS);
  cluster.settle(4 * MINUTE_MS);
  expect(names.map(spaceOf)).toEqual([FULL, FULL, FULL]);
  const { appliedIndex, deadBytes } = statsOf("n1");
  expect(deadBytes).toBeGreaterThan(180_000);
  cluster.settle(3 * MINUTE_MS);
  expect(names.map(spaceOf)).toEqual([FREED, FREED, FREED]);
  expect(statsOf("n1").appliedIndex).toBe(appliedIndex + 1);
});

test("MERGE on a follower frees what has expired since the last write", () => {
  const { cluster, names, merge, spaceOf } = loadedCluster(3, MINUTE_MS);
  cluster.settle(MINUTE_MS);
  const follower = names.find((name) => cluster.nodes[name].coordinator.status.shards()[0].role !== "leader");
  merge(follower);
  expect(spaceOf(follower)).toBe(FREED);
});

test.each([1, 3])("clocks that jump ahead and are soon put right cost %d nodes no data, despite MERGE", (nodeCount) => {
  const { cluster, names, merge, spaceOf } = loadedCluster(nodeCount, DAY_MS);
  cluster.settle(5 * MINUTE_MS);
  for (const [jumpMs, waitMs] of [
    [2 * DAY_MS, 4 * MINUTE_MS],
    [-2 * DAY_MS, 6 * MINUTE_MS],
  ]) {
    for (const name of names) cluster.nodes[name].jumpClock(jumpMs);
    for (const name of names) merge(name);
    cluster.settle(waitMs);
    for (const name of names) merge(name);
    expect(names.map(spaceOf)).toEqual(names.map(() => FULL));
  }
});

test("a clock that stays ahead is believed after some minutes", () => {
  const { cluster, spaceOf } = loadedCluster(1, DAY_MS);
  cluster.settle(5 * MINUTE_MS);
  cluster.nodes.n1.jumpClock(2 * DAY_MS);
  cluster.settle(7 * MINUTE_MS);
  expect(spaceOf("n1")).toBe(FREED);
});
