/** Changes of members and moves end at any permitted times, and are reported while they do not. */
import { expect, spyOn, test } from "bun:test";
import { RoundCopy } from "../../../src/cluster/growth/round-copy.ts";
import { runCatching } from "../../../src/core/waiting.ts";
import { SimulatedCluster } from "../simulated-cluster.ts";
import { atFullScale } from "../../scale.ts";

/** A cluster whose leaders are balanced. */
function clusterWith(nodeCount: number, electionMs: number, shardCount: number) {
  const times = { heartbeatMs: Math.min(60_000, electionMs / 2), electionMs, requestTimeoutMs: 5 * electionMs };
  const cluster = new SimulatedCluster(nodeCount, { ...times, shardCount });
  cluster.settle(20 * electionMs);
  return cluster;
}

const shardsOf = (cluster, name = "n1") => cluster.nodes[name].coordinator.status.shards();
const stallsOf = (cluster) => cluster.nodes.n1.coordinator.members.list().flatMap(({ stall }) => stall ?? []);

test.each([3_000, ...atFullScale(600_000)])("a removal and a join end with electionMs %d", (electionMs) => {
  const cluster = clusterWith(4, electionMs, 4);
  cluster.must("n1", ({ members }) => members.remove("n4", false));
  cluster.until(() => cluster.nodes.n1.members.length === 3, 30 * electionMs);
  cluster.start("n5");
  const isPlaced = (shards) =>
    shards.every(({ voters }) => voters.length === 3) &&
    shards.filter(({ voters }) => voters.includes("n5")).length === 3;
  cluster.until(() => isPlaced(shardsOf(cluster)), 30 * electionMs);
  expect(stallsOf(cluster)).toEqual([]);
});

test("a growth ends with the longest times", () => {
  const cluster = clusterWith(3, 600_000, 1);
  cluster.put("n1", "0", "k", "v");
  cluster.call("n1", ({ growth }) => growth.grow(2, {}));
  const isWide = ({ width }) => width === 2;
  cluster.until(() => cluster.nodes.n1.coordinator.buckets.list().every(isWide), 30 * 600_000);
});

test("a node with rare ticks suspects no peer between two of its reports", () => {
  const cluster = clusterWith(3, 120_000, 1);
  cluster.nodes.n1.kill();
  cluster.start("n1");
  for (let second = 0; second < 120; second++) {
    cluster.scheduler.runUntil(cluster.scheduler.nowMs + 1_000, () => false);
    expect(cluster.nodes.n1.coordinator.members.list().filter(({ suspicion }) => suspicion >= 8)).toEqual([]);
  }
});

test("peers connect over a link that is as slow as the election timeout permits", () => {
  const cluster = new SimulatedCluster(3, { heartbeatMs: 5_000, electionMs: 15_000, shardCount: 1 });
  cluster.wire.options = { ...cluster.wire.options, delayMs: { min: 700, max: 750 } };
  cluster.wire.cutStreams("n1");
  cluster.settle(20_000);
  expect(cluster.nodes.n1.coordinator.members.list().filter(({ connected }) => !connected)).toEqual([]);
});

test("a member that gets no replicas is named, until it has them", () => {
  const cluster = new SimulatedCluster(1, { heartbeatMs: 500, electionMs: 1_000, shardCount: 1 });
  cluster.must("n1", ({ members }) => members.add("n2", "n2:9101"));
  cluster.settle(25_000);
  expect(stallsOf(cluster)).toEqual([]);
  cluster.settle(10_000);
  expect(stallsOf(cluster)).toEqual([
    expect.stringMatching(/ n2 has made no progress for 3\d s: it has no vote yet in shard 0, and is not connected/),
  ]);
  cluster.start("n2");
  cluster.settle(5_000);
  expect(stallsOf(cluster)).toEqual([]);
});

test("the first number of replicas does not replace that of an operator", () => {
  using unsettled = spyOn(SimulatedCluster.prototype, "settle").mockReturnValue(undefined);
  const cluster = new SimulatedCluster(3, { shardCount: 1 });
  unsettled.mockRestore();
  const leader = () => cluster.running.find(({ isLeader }) => isLeader);
  cluster.until(() => leader()?.membersVersion > 0);
  const { membership, members } = leader().running;
  const { admin } = membership;
  const { tick } = admin;
  admin.tick = (...args) => {
    if (members.catalogList.replicationFactor === undefined) runCatching(admin.setReplicas(2));
    tick.apply(admin, args);
  };
  cluster.settle();
  expect(members.catalogList.replicationFactor).toBe(2);
});

test("a move keeps its position and its count through a failover, and is named while it waits", () => {
  const cluster = clusterWith(3, 1_000, 2);
  const keyCount = 160;
  cluster.create("n1", "b", "none");
  // One tag leaves the other target without rows.
  for (let i = 0; i < keyCount; i++) cluster.put("n1", "b", `{tag}${i}`, "v");
  for (const { running } of cluster.running) running.coordinator.growth.visitsMax = 1;
  let isHeld = false;
  const { step } = RoundCopy.prototype;
  using steps = spyOn(RoundCopy.prototype, "step").mockImplementation(function* (this: RoundCopy, isLocked) {
    if (isHeld) yield () => undefined;
    yield* step.call(this, isLocked);
  });
  const leader = cluster.running.find(({ isLeader }) => isLeader);
  const { name } = cluster.running.find((node) => node !== leader);
  const progress = () => cluster.call(name, ({ growth }) => growth.progress());
  cluster.call(name, ({ growth }) => growth.move("b", { kind: "spread" }, {}));
  cluster.until(() => steps.mock.calls.length >= 120);
  isHeld = true;
  cluster.settle(25_000);
  expect(progress().stalledMs).toBeUndefined();
  cluster.settle(10_000);
  const before = progress();
  expect([before.stalledMs > 30_000, before.move.keysCopied > 100]).toEqual([true, true]);
  leader.kill();
  const stepCount = steps.mock.calls.length;
  isHeld = false;
  cluster.until(() => cluster.running.some(({ lanes }) => lanes[0].group.accepting));
  expect(progress().move.keysCopied).toBeGreaterThanOrEqual(before.move.keysCopied);
  cluster.until(() => cluster.nodes[name].coordinator.buckets.ref("b").width === 2);
  expect(steps.mock.contexts.slice(stepCount).filter(({ move }) => move.round === 1).length).toBeLessThan(80);
  expect(progress().outcomes).toMatchObject([{ failure: null }]);
});
