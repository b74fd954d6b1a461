import { expect, test } from "bun:test";
import { errorResult } from "../../../src/record/result.ts";
import { HOUR_MS, numbered, QuorumCluster } from "./quorum-cluster.ts";
import { SimulatedCluster } from "../../cluster/simulated-cluster.ts";

const SETS = numbered(200, (key) => `set ${key} ${"v".repeat(100)}`);
const copiesOf = (cluster) => [Object.keys(cluster.copies()).length, ...new Set(Object.values(cluster.copies()))];

test("hints survive a restart, are delivered, and leave no trace", () => {
  const cluster = new QuorumCluster(3);
  cluster.kill("n3");
  cluster.pipeline("n1", SETS);
  cluster.settle(200);
  cluster.kill("n1");
  cluster.start("n1");
  cluster.settle(1_500);
  expect(cluster.nodes.n1.quorum.report().hints).toMatchObject([{ node: "n3", count: 200 }]);
  cluster.start("n3");
  cluster.until(() => cluster.nodes.n1.quorum.report().hints.length === 0);
  expect([cluster.total("hintsDelivered"), Object.keys(cluster.stored("n3")).length]).toEqual([200, 200]);
  expect(cluster.stored("n1", 17)).toEqual({});
});

test("hints beyond their space are dropped, and the sweep brings the rest", () => {
  const cluster = new QuorumCluster(3);
  cluster.setLimits({ hintBytes: 2_000 });
  cluster.kill("n3");
  cluster.pipeline("n1", SETS);
  expect(cluster.nodes.n1.quorum.report().hints[0].bytes).toBeLessThanOrEqual(2_000);
  expect(cluster.total("hintsDropped")).toBeGreaterThan(150);
  cluster.start("n3");
  cluster.settle();
  expect(copiesOf(cluster)).toEqual([200, 3]);
  // The delivered hints have given their space back.
  const storedCount = cluster.total("hintsStored");
  cluster.kill("n3");
  cluster.pipeline("n1", SETS);
  expect(cluster.total("hintsStored")).toBe(2 * storedCount);
});

test("a dropped hint causes a sweep, also if its owner was connected all the time", () => {
  const cluster = new QuorumCluster(3);
  cluster.setLimits({ hintBytes: 0 });
  cluster.sweep();
  const { local } = cluster.nodes.n3.quorum;
  local.write = (_, waiter, tag) => waiter.resolve(tag, errorResult("OVERLOADED", "it is busy"));
  cluster.ask("n1", "set k v");
  cluster.settle(100);
  delete local.write;
  expect(cluster.stored("n3")).toEqual({});
  cluster.settle(6_000);
  expect(cluster.stored("n3")).toEqual({ k: "v" });
});

test("a sweep sends only what differs", () => {
  const cluster = new QuorumCluster(5);
  cluster.pipeline("n1", SETS, "all");
  const sentBytes = () => cluster.running.reduce((sum, { quorum }) => sum + quorum.links.sentBytes, 0);
  const before = sentBytes();
  cluster.sweep();
  expect(sentBytes() - before).toBeLessThan(2_000);
  cluster.setLimits({ hintBytes: 0 });
  cluster.kill("n5");
  cluster.pipeline(
    "n1",
    numbered(10, (key) => `set ${key} w`),
  );
  cluster.start("n5");
  cluster.settle();
  expect(cluster.total("sentKeys")).toBeWithin(1, 50);
});

test("tombstones and expired values stay while an owner is away, and go away afterwards", () => {
  const cluster = new QuorumCluster(3);
  cluster.pipeline("n1", ["set deleted v", "set expired v", "set kept v"], "all");
  cluster.kill("n3");
  cluster.pipeline("n1", ["del deleted", "set expired w 100"]);
  for (let day = 0; day < 3; day++) {
    cluster.skip(25 * HOUR_MS);
    cluster.sweep();
  }
  cluster.start("n3");
  cluster.settle();
  expect(cluster.stored("n3")).toEqual({ deleted: null, expired: null, kept: "v" });
  cluster.skip(25 * HOUR_MS);
  cluster.sweep();
  for (const name of ["n1", "n2", "n3"]) expect(cluster.stored(name)).toEqual({ kept: "v" });
});

test("a bucket gets more replicas as nodes join, and keys move without a surplus copy", () => {
  const cluster = new QuorumCluster(1);
  cluster.pipeline("n1", SETS);
  for (const name of ["n2", "n3", "n4", "n5"]) cluster.start(name);
  cluster.untilSettled(5);
  expect(copiesOf(cluster)).toEqual([200, 3]);
  cluster.remove("n2", "n1");
  cluster.settle(1_000);
  cluster.untilSettled(4);
  expect(copiesOf(cluster)).toEqual([200, 3]);
});

test("a move does not finish a sweep that has missed the new node, once that node can be asked", () => {
  const cluster = new QuorumCluster(3);
  cluster.pipeline(
    "n1",
    numbered(100, (key) => `set ${key} ${"v".repeat(50_000)}`),
    "all",
  );
  cluster.sweep();
  cluster.setLimits({ moveBytesPerSecond: 512 * 1024 });
  const { counts, node } = cluster.nodes.n1.quorum;
  const before = counts.sweptKeys;
  cluster.start("n4");
  cluster.until(() => node.ring.current.layout.phase === "moving");
  cluster.kill("n4");
  cluster.settle(1_500);
  cluster.start("n4");
  cluster.until(() => node.ring.current.layout.phase === "cleaning");
  expect(counts.sweptKeys - before).toBeLessThan(170);
  // These keys fill several pages.
  cluster.setLimits({ moveBytesPerSecond: 1 << 30 });
  cluster.untilSettled(4);
  expect(copiesOf(cluster)).toEqual([100, 3]);
  expect(Object.keys(cluster.stored("n4")).length).toBeGreaterThan(50);
});

test("former owners keep their keys until the move has ended, so the loss of a new owner loses none", () => {
  const cluster = new QuorumCluster(2, { settings: { replicas: 1 } });
  cluster.pipeline("n1", SETS);
  cluster.sweep();
  // The move cannot end without the sweep of this node.
  const { sweeps } = cluster.nodes.n2.quorum;
  sweeps.tick = () => undefined;
  cluster.start("n3");
  cluster.until(() => cluster.nodes.n1.quorum.sweeps.sweptLayout === 2);
  expect(cluster.stored("n3")).not.toEqual({});
  cluster.kill("n3");
  cluster.settle(2_000);
  cluster.remove("n1", "n3", true);
  delete sweeps.tick;
  cluster.untilSettled(2);
  expect(copiesOf(cluster)).toEqual([200, 1]);
});

test("after two nodes are removed by force, every key has three owners again", () => {
  const cluster = new QuorumCluster(5, { replicationFactor: 5 });
  cluster.pipeline("n1", SETS, "all");
  cluster.kill("n4", "n5");
  cluster.settle(2_000);
  for (const name of ["n4", "n5"]) {
    cluster.remove("n1", name, true);
    expect(
      cluster
        .pipeline(
          "n2",
          numbered(200, (key) => `get ${key}`),
          "one",
        )
        .every((value) => value.startsWith("vvv")),
    ).toBe(true);
  }
  cluster.untilSettled(3);
  expect(copiesOf(cluster)).toEqual([200, 3]);
});

test("a cluster without quorum buckets has no ring and no local shard", () => {
  const cluster = new SimulatedCluster(3);
  for (const { quorum } of cluster.running)
    expect([quorum.local.group, quorum.report().epoch, quorum.links.sentBytes]).toEqual([null, 0, 0]);
});

/** Returns the round trips for each page of a sweep with differences, and the most bytes that the pool has held. */
function sweepOverLongLink(shape) {
  const [pageCount, tripMs] = [24, 100];
  const cluster = new QuorumCluster(2, { replicationFactor: 2, sizeFactor: 256, ...shape });
  const { wire, scheduler } = cluster;
  cluster.setLimits({ hintBytes: 0, sweepBytesPerSecond: 1 << 30 });
  cluster.kill("n2");
  for (let page = 0; page < pageCount; page++)
    cluster.pipeline(
      "n1",
      numbered(16, (key) => `set ${page}.${key} ${"v".repeat(32 * 1024)}`),
      "one",
    );
  wire.options = { ...wire.options, windowBytes: 1 << 24 };
  wire.setLink("n1", "n2", { delayMs: tripMs, bytesPerMs: 125_000 });
  cluster.start("n2");
  const { counts } = cluster.nodes.n1.quorum;
  cluster.until(() => counts.sentKeys > 0);
  const beganMs = scheduler.nowMs;
  const { memory } = cluster.nodes.n1.coordinator;
  let heldBytes = 0;
  cluster.until(() => {
    heldBytes = Math.max(heldBytes, memory.heldBytes);
    return counts.sentKeys >= 16 * pageCount;
  });
  const trips = (scheduler.nowMs - beganMs) / tripMs / pageCount;
  expect(Object.keys(cluster.stored("n2"))).toHaveLength(16 * pageCount);
  cluster.until(() => memory.heldBytes === 0);
  return { trips, heldBytes };
}

test("a sweep over a long link sends more than a page in each round trip", () => {
  expect(sweepOverLongLink({}).trips).toBeLessThan(1);
});

test("the further pages of a sweep are reserved in the pool, and take at most half of it", () => {
  expect(sweepOverLongLink({ poolBytes: 5 << 20 }).heldBytes).toBeWithin(1 << 20, 2.5 * (1 << 20));
});
