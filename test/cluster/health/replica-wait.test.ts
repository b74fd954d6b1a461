/** WAIT on simulated clusters: it waits for a replica that is slow, and for none that is absent or behind. */
import { expect, test } from "bun:test";
import { replicationOffset } from "../../../src/server/messages/sentinel-places.ts";
import { DistantCluster, setting } from "../distant-cluster.ts";

function started(shape = {}) {
  const cluster = new DistantCluster({ hasModules: false, ...shape });
  cluster.until(() => cluster.running[0].coordinator.status.shards().every(({ writable }) => writable));
  const [asker, late] = cluster.followers;
  /** Writes through a follower. Returns the count of WAIT, and how long it took. */
  const wait = (timeoutMs = 0) => {
    for (const key of "abcdef")
      cluster.call(asker.name, (node, _, waiter) => setting(key)(node, waiter, 0, node.clients.newOrdering()));
    const beganMs = cluster.scheduler.nowMs;
    const count = cluster.call(asker.name, ({ members }) =>
      members.awaitReplicas({ count: 2, timeoutMs, isAbandoned: () => false }),
    );
    return { count, ms: cluster.scheduler.nowMs - beganMs };
  };
  return { cluster, asker, late, wait };
}

test("WAIT counts both other replicas of every shard", () => {
  expect(started({ shardCount: 3 }).wait().count).toBe(2);
});

test("WAIT waits for a slow replica, but not beyond its timeout", () => {
  const { late, wait } = started();
  late.disk.slowSyncs({ min: 500, max: 500 });
  const [patient, hasty] = [wait(), wait(50)];
  expect([patient.count, hasty.count]).toEqual([2, 1]);
  expect([patient.ms > 400, hasty.ms < 100]).toEqual([true, true]);
});

test("WAIT does not wait for a replica that is down", () => {
  const { cluster, late, wait } = started();
  late.kill();
  cluster.settle(100);
  const { count, ms } = wait();
  expect([count, ms < 50]).toEqual([1, true]);
});

test("a replica that stalls is awaited only until it counts as behind, which its offset then shows", () => {
  const { cluster, asker, late, wait } = started();
  const lackOf = ({ name }) => replicationOffset(asker.coordinator) - replicationOffset(asker.coordinator, name);
  late.disk.slowSyncs({ min: 60_000, max: 60_000 });
  const [first, second] = [wait(), wait()];
  expect([first.count, first.ms < 6_000, second.count, second.ms < 50]).toEqual([1, true, 1, true]);
  cluster.until(() => lackOf(late) >= 12);
  expect(lackOf(cluster.leader)).toBe(0);
});
