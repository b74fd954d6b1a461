/** A local shard with a damaged table, a missing directory or a full disk. */
import { expect, spyOn, test } from "bun:test";
import { HOUR_MS, numbered, QuorumCluster } from "./quorum-cluster.ts";

const LOCAL = "/data/local-0000";
const LONG = "v".repeat(40);

function flush(cluster, name) {
  cluster.call(name, (_, done) => cluster.nodes[name].quorum.local.group.maintain("flush", done));
}

function tablesOf(cluster, name) {
  return cluster.nodes[name].disk.files().filter((path) => path.startsWith(LOCAL) && path.endsWith(".sst"));
}

/** Changes the files of a node while it is down. */
function restart(cluster, name, change = () => undefined) {
  const node = cluster.nodes[name];
  node.kill();
  node.damaged("its files are changed");
  change(node.disk);
  node.start();
  cluster.until(() => !node.quorum.local.isStarting);
}

function spoil(cluster, name, table) {
  restart(cluster, name, (disk) => disk.flipBit(table, Buffer.from(disk.readWhole(table)).indexOf("k00"), 0));
  expect(cluster.stored(name)).toBe("CORRUPTION");
}

const damageOf = (cluster, name) => cluster.nodes[name].quorum.report().damage;
const WHOLE = { quarantined: 0, lacking: [] };
const isWhole = (cluster, name) => Bun.deepEquals(damageOf(cluster, name), WHOLE);

function filled(nodeCount, settings) {
  const cluster = new QuorumCluster(nodeCount, { settings });
  cluster.pipeline(
    "n1",
    numbered(30, (key) => `set ${key} ${LONG}`),
    "all",
  );
  for (const { name } of cluster.running) flush(cluster, name);
  return cluster;
}

test("a damaged replica counts for no level until all others have swept, also across a restart", () => {
  const cluster = filled(3);
  const wanted = cluster.stored("n2");
  spoil(cluster, "n1", tablesOf(cluster, "n1")[0]);
  cluster.until(() => Bun.deepEquals(damageOf(cluster, "n1"), { quarantined: 0, lacking: ["carts"] }));
  cluster.kill("n3");
  restart(cluster, "n1");
  cluster.settle(8_000);
  expect(damageOf(cluster, "n1").lacking).toEqual(["carts"]);
  expect(cluster.ask("n1", "get k0001", "one")).toBe(LONG);
  expect(cluster.ask("n1", "get k0001", "quorum")).toMatch(/^NO_QUORUM 1 of 3 .*n1: it has lost data/);
  expect(cluster.scan("n1")).toMatch(/^NO_QUORUM/);
  expect(cluster.ask("n1", "set late v", "quorum")).toMatch(/^UNKNOWN_OUTCOME 1 of 3/);
  expect(cluster.stored("n1").late).toBe("v");
  cluster.start("n3");
  cluster.until(() => isWhole(cluster, "n1"));
  expect(cluster.stored("n1")).toEqual({ ...wanted, late: "v" });
  expect(cluster.ask("n1", "get k0001", "all")).toBe(LONG);
});

test("the sweep of one holder still counts after another has been silent", () => {
  const cluster = filled(3);
  const wanted = cluster.stored("n2");
  spoil(cluster, "n1", tablesOf(cluster, "n1")[0]);
  cluster.until(() => Bun.deepEquals(damageOf(cluster, "n1"), { quarantined: 0, lacking: ["carts"] }));
  const request = spyOn(cluster.nodes.n2.quorum.sweeps, "request");
  cluster.until(() => request.mock.calls.length > 0);
  cluster.kill("n3");
  cluster.settle(10_000);
  expect(damageOf(cluster, "n1").lacking).toEqual(["carts"]);
  cluster.kill("n2");
  cluster.start("n3");
  cluster.until(() => isWhole(cluster, "n1"));
  expect(cluster.stored("n1")).toEqual(wanted);
});

test("a key whose tombstone was in the damaged table stays deleted, and newer tables keep their keys", () => {
  const cluster = new QuorumCluster(2);
  const { quorum } = cluster.nodes.n1;
  // These versions are on n1 alone, as if n2 had purged the tombstone and had missed the last write.
  cluster.setLimits({ hintBytes: 0 });
  cluster.kill("n2");
  const write = (...requests) => {
    const before = tablesOf(cluster, "n1");
    cluster.pipeline("n1", requests, "one");
    flush(cluster, "n1");
    return tablesOf(cluster, "n1").find((path) => !before.includes(path));
  };
  write(...numbered(300, (key) => `set ${key} ${LONG}`));
  cluster.call("n1", (_, done) => quorum.local.group.maintain("compact", done));
  const tombstones = write(...numbered(10, (key) => `del ${key}`));
  expect(cluster.ask("n1", "set k0002x newer", "one")).toBe("ok");
  cluster.settle(200);
  spoil(cluster, "n1", tombstones);
  cluster.start("n2");
  cluster.until(() => isWhole(cluster, "n1"));
  cluster.sweep();
  const { k0001, k0002x, k0200 } = cluster.stored("n2");
  expect([k0001, k0002x, k0200]).toEqual([undefined, "newer", LONG]);
});

test.each([
  ["a single node", 1, {}],
  ["a bucket with one replica", 2, { replicas: 1 }],
])("%s stays quarantined until the bucket is emptied", (_, nodeCount, settings) => {
  const cluster = filled(nodeCount, settings);
  spoil(cluster, "n1", tablesOf(cluster, "n1")[0]);
  cluster.settle(8_000);
  expect(damageOf(cluster, "n1")).toEqual({ quarantined: 1, lacking: [] });
  const answers = cluster.pipeline(
    "n1",
    numbered(30, (key) => `get ${key}`),
  );
  expect(new Set(answers.map((answer) => answer.split(" ")[0])).difference(new Set([LONG]))).toEqual(
    new Set(["CORRUPTION"]),
  );
  cluster.must("n1", ({ buckets }) => buckets.renew("carts"));
  cluster.until(() => isWhole(cluster, "n1"));
  expect(cluster.pipeline("n1", ["set k v", "get k"])).toEqual(["ok", "v"]);
});

test("two damaged owners are restored by a third, and drop nothing without one", () => {
  for (const nodeCount of [2, 3]) {
    const cluster = filled(nodeCount);
    const names = ["n1", "n2"];
    for (const name of names) spoil(cluster, name, tablesOf(cluster, name)[0]);
    cluster.settle(12_000);
    for (const name of names) {
      expect(damageOf(cluster, name)).toEqual(nodeCount === 3 ? WHOLE : { quarantined: 1, lacking: [] });
      if (nodeCount === 3) expect(cluster.stored(name)).toEqual(cluster.stored("n3"));
    }
  }
});

test("a node whose local shard is missing does not answer as if the keys had never existed", () => {
  const cluster = filled(2);
  cluster.kill("n2");
  restart(cluster, "n1", (disk) => {
    disk.removeTree(LOCAL);
    // The simulator would otherwise report the lost log.
    Object.assign(cluster.nodes.n1.logOf(2), { onReply() {}, onRequest() {} });
  });
  expect(cluster.ask("n1", "get k0001", "one")).toMatch(/^NO_QUORUM/);
  cluster.start("n2");
  cluster.until(() => isWhole(cluster, "n1"));
  expect(cluster.stored("n1")).toEqual(cluster.stored("n2"));
});

test("a full disk refuses writes and serves reads, also after a restart", () => {
  const cluster = filled(1);
  const { disk } = cluster.nodes.n1;
  disk.leaveRoom(0);
  const write = () => cluster.ask("n1", `set big ${"x".repeat(4_000)}`);
  for (let count = 0; count < 200 && write() === "ok"; count++);
  cluster.settle(1_000);
  expect(write()).toMatch(/^DISKFULL .*nothing was stored$/);
  expect(cluster.ask("n1", "get k0001")).toBe(LONG);
  disk.leaveRoom(100_000);
  restart(cluster, "n1");
  cluster.settle(1_000);
  expect(write()).toMatch(/^DISKFULL/);
  expect(cluster.ask("n1", "get k0001")).toBe(LONG);
  disk.giveRoom();
  cluster.settle(1_000);
  expect(write()).toBe("ok");
});

/** Copies the local shard of n3. The result puts the copy back, and returns the failures of the node. */
function copyLocalShard(cluster) {
  const node = cluster.nodes.n3;
  let files = [];
  restart(cluster, "n3", (disk) => {
    const paths = disk.files().filter((path) => path.startsWith(LOCAL));
    files = paths.map((path) => [path, disk.readWhole(path).slice()]);
  });
  cluster.settle(1_500);
  return () => {
    const failures = [];
    node.onFailure = (why) => failures.push(why);
    Object.assign(node.logOf(2), { onReply() {}, onRequest() {} });
    restart(cluster, "n3", (disk) => {
      for (const path of disk.files()) if (path.startsWith(LOCAL)) disk.remove(path);
      for (const [path, bytes] of files) {
        const file = disk.open(path, "create");
        file.write(bytes, 0);
        file.close();
      }
    });
    cluster.settle();
    return failures;
  };
}

test.each([
  [1, []],
  [26, [expect.stringContaining("from before the last purge")]],
])("a copy from before a purge that is put back after %d hours brings no key back", (hours, failures) => {
  const cluster = filled(3);
  const putBack = copyLocalShard(cluster);
  cluster.ask("n1", "del k0001", "all");
  cluster.sweep();
  cluster.settle(1_500);
  cluster.skip(hours * HOUR_MS);
  for (const name of ["n1", "n2"]) restart(cluster, name);
  expect(putBack()).toEqual(failures);
  for (const name of ["n1", "n2"]) expect(cluster.ask(name, "get k0001")).toBe("nil");

  restart(cluster, "n3", (disk) => disk.removeTree(LOCAL));
  cluster.until(() => isWhole(cluster, "n3"));
  cluster.skip(26 * HOUR_MS);
  restart(cluster, "n3");
  cluster.settle();
  expect(cluster.pipeline("n3", ["get k0001", "get k0002"], "all")).toEqual(["nil", LONG]);
});
