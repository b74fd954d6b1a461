/** The client sends queries, scans and transactions to the leader that most nodes name. */
import { expect, test } from "bun:test";
import { Routes } from "../../../src/client/transport/routes.ts";
import { connect, ForbiddenError } from "../../../src/client.ts";
import { until } from "../../until.ts";
import { FakeNode, failure } from "../fake-node.ts";

const NAMES = ["a", "b", "c"];
const reportOf = (...leaders) => ({
  version: 1,
  shardCount: leaders.length,
  pointsPerShard: 64,
  members: NAMES.map((name) => ({ name, clientAddress: "", rack: "", isLeaving: false, isConnected: true })),
  leaders: leaders.map((name) => NAMES.indexOf(name)),
  ring: { epoch: 0, buckets: [] },
});

// "a>b" means that a names b, "a>" that it knows no leader, and "a" that its channel has ended.
test.each([
  ["a>a b>b c>b a>a", "b"],
  ["b>b c>b a>", "b"],
  ["b>b a>", "b"],
  ["a>a b>b", "b"],
  ["a>a b>b a>a", "a"],
  ["a>a b>a c>c a b", "c"],
  ["a>a b>a c>a b>c c>c", "c"],
  ["a> b>", null],
  ["b> c> a>a", null],
  ["a>a b> c>c", "c"],
  ["a>a b>b former>b c>a former>b", "a"],
  ["a>a a", null],
])("after the reports %s, the leader is %s", (reports, expected) => {
  const routes = new Routes(() => Promise.resolve(null));
  for (const [node, leader] of reports.split(" ").map((report) => report.split(">")))
    if (leader === undefined) routes.forget(node);
    else routes.learn(reportOf(leader), node);
  expect(routes.leaderOfShard(0)).toBe(expected);
});

const PLACES = { first: { width: 1 }, single: { width: 2, shard: 1 }, spread: { width: 2 } };
const REFUSED = failure("FORBIDDEN", "the fake node refuses this");
const KEPT = new Set(["hello", "topology", "ping", "begin", "rollback", "openSession", "closeSession"]);

/** b leads shard 0, and c shard 1. The client knows only a. The nodes refuse all reads, and note which of them did. */
async function threeNodes() {
  const nodes = await Promise.all(NAMES.map((name) => FakeNode.start(name)));
  const report = (...leaders) => {
    const { members, ...rest } = reportOf(...leaders);
    return { ...rest, members: members.map((one, i) => ({ ...one, clientAddress: nodes[i].address })) };
  };
  const asked = [];
  for (const node of nodes) {
    node.topology = report("b", "c");
    node.intercept = (connection, id, request) => {
      if (KEPT.has(request.type)) return false;
      if (request.type === "describeBucket" && !request.countKeys) {
        const { width, shard } = PLACES[request.bucket];
        const buckets = [{ name: request.bucket, id: 7, seed: 7, durability: "sync", keyCount: 0, more: [], shard }];
        connection.reply(id, { type: "buckets", buckets, layouts: [{ width, slots: false }] });
      } else {
        asked.push(node.name);
        connection.reply(id, REFUSED);
      }
      return true;
    };
  }
  const db = await connect({ nodes: [nodes[0].address] });
  /** The nodes that get six of these calls. */
  const nodesOf = async (call) => {
    asked.length = 0;
    for (let i = 0; i < 6; i++) await expect(call()).rejects.toBeInstanceOf(ForbiddenError);
    return [...new Set(asked)].sort().join("");
  };
  const untilAt = async (names, call) => until(async () => (await nodesOf(call)) === names);
  const stop = () => db.close().then(() => Promise.all(nodes.map((node) => node.stop())));
  return { db, nodes, report, nodesOf, untilAt, [Symbol.asyncDispose]: stop };
}

const READS = {
  find: (bucket) => Promise.resolve(bucket.find({ where: { n: 1 } })),
  "count of a query": (bucket) => bucket.find({ where: { n: 1 } }).count(),
  countBy: (bucket) => bucket.find({}).countBy("n"),
  nearest: (bucket) => bucket.nearest("v", [1, 2]),
  scan: (bucket) => Array.fromAsync(bucket.scan()),
  scanPage: (bucket) => bucket.scanPage({ limit: 5 }),
  count: (bucket) => bucket.count(),
  "count of a range": (bucket) => bucket.count({ prefix: "d" }),
  "query in a transaction": (bucket, db) => db.transaction((tx) => tx.bucket(bucket).find({}).count()),
  "scan in a transaction": (bucket, db) => db.transaction((tx) => Array.fromAsync(tx.bucket(bucket).scan())),
};

test.each(Object.entries(READS))("a %s goes to the leader of its bucket's only shard", async (_, read) => {
  await using cluster = await threeNodes();
  const { db } = cluster;
  await cluster.untilAt("abc", () => read(db.bucket("spread"), db));
  await cluster.untilAt("b", () => read(db.bucket("first"), db));
  await cluster.untilAt("c", () => read(db.bucket("single"), db));
});

test("a transaction begins at the leader of its first key", async () => {
  await using cluster = await threeNodes();
  const { db, nodesOf } = cluster;
  await cluster.untilAt("abc", () => db.bucket("spread").count());
  const leaders = new Set();
  for (const key of "klmnopqr") {
    const leader = await nodesOf(() => db.bucket("spread").get(key));
    expect(await nodesOf(() => db.transaction((tx) => tx.bucket("spread").put(key, 1)))).toBe(leader);
    expect(await nodesOf(() => db.transaction((tx) => tx.lock([key], { bucket: "spread" })))).toBe(leader);
    leaders.add(leader);
  }
  expect([...leaders].sort()).toEqual(["b", "c"]);
});

test("the other nodes correct a leader that is cut off, and replace one that cannot be reached", async () => {
  await using cluster = await threeNodes();
  const { db, nodes, report, untilAt } = cluster;
  const count = () => db.bucket("first").count();
  await untilAt("b", count);
  await until(async () => {
    await cluster.nodesOf(count);
    return nodes.every(({ connections }) => connections.size === 1);
  });
  for (const [i, leader] of [
    [0, "c"],
    [2, "c"],
    [1, "b"],
  ])
    nodes[i].push(report(leader, "c"));
  await untilAt("c", count);
  await nodes[2].stop();
  await until(async () => !(await cluster.nodesOf(count)).includes("c"));
});

test("queries still go to the leader after the only configured node has left the cluster", async () => {
  await using cluster = await threeNodes();
  const { db, nodes, report, untilAt } = cluster;
  const count = () => db.bucket("first").count();
  await untilAt("b", count);
  const remaining = { ...report(), shardCount: 2, members: report().members.slice(1), leaders: [1, 1] };
  for (const node of nodes) node.topology = remaining;
  for (const node of nodes) node.push(remaining);
  await untilAt("c", count);
});

test.each([
  ["awaits a request", (tx) => tx.bucket("first").get("k")],
  [
    "catches the error of its request",
    (tx) =>
      tx
        .bucket("first")
        .get("k")
        .catch(() => 1),
  ],
  ["makes no request", () => 1],
])("an error of begin reaches the caller of a function that %s", async (_, work) => {
  await using cluster = await threeNodes();
  for (const node of cluster.nodes) {
    const { intercept } = node;
    node.intercept = (connection, id, request) => {
      if (request.type !== "begin") return intercept(connection, id, request);
      connection.reply(id, failure("CONFIG", "begin is refused"));
      return true;
    };
  }
  await expect(cluster.db.transaction(work)).rejects.toThrow("begin is refused");
});

test("the first request goes out with begin, and is sent again if begin was over the rate", async () => {
  const node = await FakeNode.start("a");
  const seen = [];
  let heldId = 0;
  node.intercept = (connection, id, { type }) => {
    if (!["begin", "step"].includes(type)) return false;
    const count = seen.push(type);
    if (count === 1) heldId = id;
    if (count === 2) connection.reply(heldId, failure("RATE_LIMITED", "wait"));
    if (count === 2) connection.reply(id, failure("ABORTED", "the transaction is not open"));
    if (count === 4) connection.reply(id, { type: "results", results: [{ type: "absent" }] });
    return count !== 3;
  };
  const db = await connect({ nodes: [node.address] });
  expect(await db.transaction(async (tx) => [await tx.bucket("b").get("k"), tx.attempt])).toEqual([undefined, 1]);
  expect(seen).toEqual(["begin", "step", "begin", "step"]);
  await db.close();
  await node.stop();
});
