import { expect, test } from "bun:test";
import { utf8 } from "../../../src/core/bytes/bytes.ts";
import { firstStampAt } from "../../../src/core/stamp.ts";
import { HOUR_MS, numbered, QuorumCluster, shown } from "./quorum-cluster.ts";

test("with two of three nodes gone, ONE works, also after a restart, and QUORUM stores nothing", () => {
  const cluster = new QuorumCluster(3);
  cluster.pipeline("n2", ["set old 1", "set gone 1"], "all");
  cluster.kill("n2", "n3");
  expect(cluster.ask("n1", "set refused 1")).toMatch(
    /^NO_QUORUM 1 of 3 replicas can answer, and QUORUM needs 2 .*nothing was stored$/,
  );
  expect(cluster.pipeline("n1", ["set new 2", "del gone", "get old"], "one")).toEqual(["ok", 1, "1"]);
  cluster.nodes.n1.crash({ sector: 0 });
  cluster.start("n1");
  expect(cluster.pipeline("n1", ["get new", "get gone", "get refused"], "one")).toEqual(["2", "nil", "nil"]);
  cluster.start("n2");
  cluster.start("n3");
  cluster.settle();
  for (const name of ["n1", "n2", "n3"]) expect(cluster.stored(name)).toEqual({ old: "1", new: "2", gone: null });
});

test("a write that too few replicas confirm has an unknown outcome, and says how many did", () => {
  const cluster = new QuorumCluster(3);
  cluster.nodes.n3.pause(5_000);
  expect(cluster.ask("n1", "set k v", "all")).toMatch(
    /^UNKNOWN_OUTCOME 2 of 3 replicas answered, and ALL needs 3 \(n3: .*may have been stored$/,
  );
});

test("a read asks another owner when one is slow", () => {
  const cluster = new QuorumCluster(3);
  cluster.pipeline(
    "n1",
    numbered(20, (key) => `set ${key} v`),
    "all",
  );
  cluster.nodes.n2.pause(5_000);
  const beganMs = cluster.scheduler.nowMs;
  expect(
    new Set(
      cluster.pipeline(
        "n1",
        numbered(20, (key) => `get ${key}`),
      ),
    ),
  ).toEqual(new Set(["v"]));
  expect(cluster.scheduler.nowMs - beganMs).toBeLessThan(100);
  expect(cluster.total("hedges")).toBeGreaterThan(0);
});

test("a read repairs its owners before it answers", () => {
  const cluster = new QuorumCluster(3);
  cluster.setLimits({ hintBytes: 0 });
  cluster.ask("n1", "set k old", "all");
  cluster.kill("n3");
  cluster.ask("n1", "set k new");
  cluster.start("n3");
  // The sweep that a new connection causes could repair the key first.
  for (const { quorum } of cluster.running) quorum.sweeps.tick = () => undefined;
  // A node drops its answers until its own connection has been welcomed too.
  cluster.until(() => cluster.nodes.n3.quorum.links.canAsk(1) && cluster.nodes.n1.quorum.links.canAsk(3));
  expect(cluster.stored("n3")).toEqual({ k: "old" });
  expect(cluster.ask("n3", "get k")).toBe("new");
  expect(cluster.stored("n3")).toEqual({ k: "new" });
  expect(cluster.total("sentKeys")).toBe(0);
});

test("a later write wins over one from a clock that is ahead, unless its stamp is fixed", () => {
  const cluster = new QuorumCluster(5, { settings: { replicas: 1 } });
  cluster.nodes.n1.jumpClock(HOUR_MS / 2);
  cluster.pipeline(
    "n1",
    numbered(10, (key) => `set ${key} first`),
  );
  cluster.kill("n2");
  cluster.start("n2");
  cluster.settle(2_500);
  cluster.pipeline(
    "n2",
    numbered(10, (key) => `set ${key} second`),
  );
  expect(cluster.total("restamps")).toBeGreaterThan(0);
  cluster.pipeline(
    "n3",
    numbered(10, (key) => `set ${key} imported`),
    null,
    firstStampAt(1_000),
  );
  expect(
    new Set(
      cluster.pipeline(
        "n3",
        numbered(10, (key) => `get ${key}`),
      ),
    ),
  ).toEqual(new Set(["second"]));
});

test("a node whose clock is hours ahead is refused, and the refusal names the clocks", () => {
  const cluster = new QuorumCluster(3);
  cluster.nodes.n3.jumpClock(2 * HOUR_MS);
  expect(cluster.ask("n3", "set k v")).toMatch(/^UNKNOWN_OUTCOME 1 of 3 .*the clocks differ/);
});

test("the requests of a connection on one key keep their order at every level", () => {
  const cluster = new QuorumCluster(3);
  const requests = numbered(20, (_, i) => [`set k ${i}`, "get k", "del k", "get k"]).flat();
  const results = numbered(20, (_, i) => ["ok", String(i), 1, "nil"]).flat();
  for (const level of ["one", "quorum", "all"]) expect(cluster.pipeline("n2", requests, level)).toEqual(results);
});

test("an expiry can be set, changed and removed, and an expired key hides older values", () => {
  const cluster = new QuorumCluster(3);
  const requests = ["set a 1 500", "set b 1", "expire b 500", "set c 1 500", "persist c", "persist c", "expire none 5"];
  expect(cluster.pipeline("n1", requests)).toEqual(["ok", "ok", 1, "ok", 1, 0, 0]);
  cluster.settle(600);
  expect(cluster.pipeline("n2", ["get a", "get b", "get c", "del a"])).toEqual(["nil", "nil", "1", 0]);
});

test("LOCAL_QUORUM waits for no other rack", () => {
  const racks = { n1: "east", n2: "east", n3: "west", n4: "west" };
  const cluster = new QuorumCluster(4, { racks, settings: { replicas: 4 } });
  cluster.nodes.n3.pause(5_000);
  cluster.nodes.n4.pause(5_000);
  expect(cluster.pipeline("n1", ["set k v", "get k"], "local_quorum")).toEqual(["ok", "v"]);
  expect(cluster.ask("n1", "get k")).toStartWith("NO_QUORUM 2 of 4 replicas answered, and QUORUM needs 3");
});

test("scans merge the nodes' pages, skip deleted keys, and fail if a partition lacks its level", () => {
  const cluster = new QuorumCluster(5);
  const all = numbered(120, (key) => key);
  cluster.pipeline(
    "n1",
    all.map((key) => `set ${key} v`),
  );
  const live = all.filter((_, i) => i < 20 || (i > 80 && i % 3 > 0));
  cluster.kill("n5");
  cluster.pipeline(
    "n1",
    all.filter((key) => !live.includes(key)).map((key) => `del ${key}`),
  );
  expect(cluster.scan("n2")).toEqual(live);
  expect(cluster.scan("n2", { isReverse: true, keysOnly: true })).toEqual(live.toReversed());
  expect(cluster.scan("n3", { prefix: utf8("k001"), level: "one" })).toEqual(all.slice(10, 20));
  expect(
    numbered(64, (_, partition) => cluster.scan("n4", { partition, entriesMax: 50 }))
      .flat()
      .sort(),
  ).toEqual(live);
  expect(cluster.scan("n2", { level: "all" })).toStartWith("NO_QUORUM 2 of 3");
});

test("emptying a bucket is confirmed only by all nodes, and removes the old keys from their disks", () => {
  const cluster = new QuorumCluster(3);
  const flush = () => shown(cluster.call("n1", ({ buckets }) => buckets.renew("carts")));
  const { id } = cluster.nodes.n1.coordinator.buckets.ref("carts");
  cluster.ask("n1", "set k v", "all");
  expect(flush()).toBe("ok");
  expect(cluster.pipeline("n3", ["get k", "set k w"], "one")).toEqual(["nil", "ok"]);
  cluster.kill("n3");
  cluster.settle(1_500);
  expect(flush()).toMatch(/^UNKNOWN_OUTCOME .*n3$/);
  cluster.start("n3");
  cluster.settle(1_000);
  expect(cluster.ask("n3", "get k", "one")).toBe("nil");
  expect(cluster.stored("n3", id)).toBe("FENCED");
});

test("at ONE, a node that has just reconnected waits for the owners instead of refusing", () => {
  const cluster = new QuorumCluster(3, { settings: { replicas: 1 } });
  const requests = numbered(20, (key) => `set ${key} v`);
  cluster.kill("n3");
  cluster.start("n3");
  expect(new Set(cluster.pipeline("n1", requests, "one"))).toEqual(new Set(["ok"]));
  cluster.kill("n3");
  const beganMs = cluster.scheduler.nowMs;
  expect(cluster.pipeline("n1", requests, "one").find((result) => result !== "ok")).toStartWith("NO_QUORUM 0 of 1");
  expect(cluster.scheduler.nowMs - beganMs).toBeLessThan(2_000);
  const readMs = cluster.scheduler.nowMs;
  expect(
    cluster
      .pipeline(
        "n1",
        numbered(20, (key) => `get ${key}`),
        "one",
      )
      .join(),
  ).toContain("NO_QUORUM 0 of 1");
  expect(cluster.scheduler.nowMs - readMs).toBeLessThan(100);
});

test("a read at ONE that waits for the local shard is not overtaken by a later write of its connection", () => {
  const cluster = new QuorumCluster(3);
  cluster.ask("n1", "set k old", "all");
  const { local, node } = cluster.nodes.n1.quorum;
  const get = local.get.bind(local);
  local.get = (...read) => void node.environment.clock.after(5, () => get(...read));
  expect(cluster.pipeline("n1", ["get k", "set k new", "get k"], "one")).toEqual(["old", "ok", "new"]);
});

test("a read at ONE sees the write before it on its connection, also if another owner has confirmed that write", () => {
  const cluster = new QuorumCluster(3);
  cluster.ask("n1", "set k old", "all");
  const { local, node } = cluster.nodes.n1.quorum;
  const write = local.write.bind(local);
  local.write = (...command) => void node.environment.clock.after(10, () => write(...command));
  expect(cluster.pipeline("n1", ["set k new", "get k"], "one")).toEqual(["ok", "new"]);
});
