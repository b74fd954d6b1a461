/** A clock that is wrong by days is refused by the other nodes. It must leave no harm behind when it is corrected. */
import { expect, test } from "bun:test";
import { SILENT } from "../../../src/modules/quorum/node/replica-links.ts";
import { AskKind } from "../../../src/modules/quorum/node/replica-frame-format.ts";
import { HOUR_MS, QuorumCluster } from "./quorum-cluster.ts";

const DAY_MS = 24 * HOUR_MS;

function whileWrong(cluster, name, errorMs, run) {
  cluster.nodes[name].jumpClock(errorMs);
  run();
  cluster.nodes[name].jumpClock(-errorMs);
  cluster.settle(1_500);
  cluster.sweep();
}

test("a sweep with a clock that is ahead does not purge values before their expiry", () => {
  const cluster = new QuorumCluster(3);
  cluster.ask("n2", `set session v ${DAY_MS}`, "all");
  whileWrong(cluster, "n1", 2 * DAY_MS, () => cluster.sweep());
  expect(cluster.ask("n2", "get session")).toBe("v");
});

test("tombstones and hints keep their time after a leader's clock has moved the cluster's time ahead", () => {
  const cluster = new QuorumCluster(3);
  const leader = cluster.running.find((node) => node.isLeader);
  whileWrong(cluster, leader.name, 2 * DAY_MS, () => cluster.settle(1_000));
  cluster.ask("n2", "del k", "all");
  cluster.sweep();
  expect([cluster.total("purgedKeys"), cluster.copies()]).toEqual([1, { k: 3 }]);
  cluster.kill("n3");
  cluster.ask("n1", "set other v");
  cluster.start("n3");
  cluster.until(() => cluster.nodes.n1.quorum.report().hints.length === 0);
  expect(cluster.total("hintsDelivered")).toBe(1);
  cluster.skip(4 * DAY_MS);
  expect(cluster.copies()).toEqual({ other: 3 });
});

test("hints from a clock that was ahead are dropped, and do not wait for their day", () => {
  const cluster = new QuorumCluster(3);
  whileWrong(cluster, "n1", 2 * DAY_MS, () => expect(cluster.ask("n1", "set k v", "one")).toBe("ok"));
  expect(cluster.nodes.n1.quorum.report().hints).toEqual([]);
  expect(cluster.stored("n2")).toEqual({ k: "v" });
});

// Otherwise an owner that still has the tombstone would delete a write that the other owners have acknowledged.
test("a tombstone stays until a day after its stamp, also if that is far ahead", () => {
  const cluster = new QuorumCluster(3);
  whileWrong(cluster, "n1", 2 * DAY_MS, () => cluster.ask("n1", "del k", "one"));
  cluster.sweep();
  cluster.skip(2.9 * DAY_MS);
  expect(cluster.copies()).toEqual({ k: 3 });
  cluster.skip(3 * DAY_MS);
  expect(cluster.copies()).toEqual({});
});

test("a later write wins over a stamp that is days ahead", () => {
  const cluster = new QuorumCluster(3);
  whileWrong(cluster, "n1", 2 * DAY_MS, () => cluster.ask("n1", "set k first", "one"));
  expect(cluster.pipeline("n2", ["set k second", "get k"])).toEqual(["ok", "second"]);
});

// Meanwhile the key may have been deleted, and its tombstone purged.
test.each(["set k w", "persist k"])(
  "a node that was suspended for days during %p does not send it again",
  (request) => {
    const cluster = new QuorumCluster(1);
    cluster.ask("n1", `set k v ${9 * DAY_MS}`);
    const { links } = cluster.nodes.n1.quorum;
    const ask = links.ask.bind(links);
    links.ask = (node, sent, waiter, tag) => {
      if (sent.kind !== AskKind.merge) return ask(node, sent, waiter, tag);
      links.ask = ask;
      cluster.nodes.n1.jumpClock(2 * DAY_MS);
      waiter.resolve(tag, SILENT);
    };
    expect(cluster.ask("n1", request, "one")).toMatch(/^UNKNOWN_OUTCOME .*over three hours old/);
  },
);

test.each([
  ["slow", -600_000, () => undefined],
  ["slow and restarted", -600_000, (cluster) => [cluster.kill("n3"), cluster.start("n3")]],
  ["slow and alone", -600_000, (cluster) => cluster.kill("n1", "n2")],
  ["fast", 600_000, () => undefined],
])("keys expire on time on a node that is %s", (_, errorMs, disturb) => {
  const cluster = new QuorumCluster(3, { settings: { readLevel: "one", writeLevel: "one" } });
  cluster.pipeline("n1", ["set brief v 2000", "set long v 60000"], "all");
  cluster.settle(200);
  cluster.nodes.n3.jumpClock(errorMs);
  disturb(cluster);
  cluster.settle(3_000);
  expect(cluster.scan("n3")).toEqual(["long"]);
  const requests = ["get brief", "persist brief", "expire brief 9000000", "get brief", "get long"];
  expect(cluster.pipeline("n3", requests)).toEqual(["nil", 0, 0, "nil", "v"]);
  cluster.ask("n3", "set own v 1000");
  for (const value of ["v", "nil"]) {
    cluster.settle(600);
    for (const { name } of cluster.running) expect(cluster.ask(name, "get own")).toBe(value);
  }
});
