/** A cache stays warm and within its limit through a failover, a growth and a restore. */
import { expect, test } from "bun:test";
import { utf8 } from "../../../src/core/bytes/bytes.ts";
import { encodeWhole } from "../../../src/core/bytes/message-fields.ts";
import { stampField, stampOf } from "../../../src/core/stamp.ts";
import { CommandType } from "../../../src/record/command-format.ts";
import { readAtOnce, readPage, readStamped, write, writing } from "../../../src/sim/requests.ts";
import { serve } from "../../cli/import/served-database.ts";
import { temporaryDirectory } from "../../cli/run-main.ts";
import { SimulatedCluster } from "../../cluster/simulated-cluster.ts";
import { outcome, serveGrowing } from "../../node/growing-database.ts";
import { resultOf } from "../../process/backup/backup-kit.ts";
import { until } from "../../until.ts";

const fill = (server, first: number, count: number) =>
  Promise.all(Array.from({ length: count }, (_, i) => server.database.bucket("c").put(`k${first + i}`, i)));

async function expectFull(server, newest: string): Promise<void> {
  await server.ask("USE", "c");
  await until(async () => Number(await server.ask("DBSIZE")) <= 200);
  expect(Number(await server.ask("DBSIZE"))).toBeGreaterThan(150);
  expect(Number(await server.ask("TTL", newest))).toBeGreaterThan(3000);
}

test("a new leader keeps the keys of a cache, and evicts the oldest", () => {
  const cluster = new SimulatedCluster(3);
  cluster.must("n1", ({ buckets }) => buckets.create("c", { quotaKeys: 40, evict: "lru", placement: "single" }));
  const { shard } = cluster.nodes.n1.coordinator.buckets.ref("c");
  const leader = cluster.running.find((node) => node.lanes[shard].group.role === "leader");
  const { name } = cluster.running.find((node) => node !== leader);
  const ask = (request) =>
    cluster.call(name, (node, _, waiter) => request(node, waiter, 0, node.clients.newOrdering()));
  const count = () =>
    ask(readPage("c", shard, { after: null, examineMax: 999, pattern: null, mode: "count" })).matchCount;
  const kindOf = (key: string) => ask(readAtOnce("c", utf8(key), "linearizable", true)).kind;
  for (let i = 0; i < 100; i++) cluster.put(name, "c", `k${i}`, "v");
  cluster.settle(100);
  const before = count();
  leader.kill();
  cluster.settle(2000);
  expect([before > 32, count()]).toEqual([true, before]);
  for (let i = 100; i < 160; i++) {
    cluster.put(name, "c", `k${i}`, "v");
    expect([count() <= 40, kindOf("k99")]).toEqual([true, "version"]);
  }
  expect(["k98", "k159"].map(kindOf)).toEqual(["nil", "version"]);
});

/** A cache of 40 keys, whose leader does not lead the catalog. */
function cacheApartFromCatalog() {
  const cluster = new SimulatedCluster(3, { replicationFactor: 1, shardCount: 3 });
  cluster.must("n1", ({ buckets }) => buckets.create("c", { quotaKeys: 40, evict: "lru", placement: "single" }));
  const { shard } = cluster.nodes.n1.coordinator.buckets.ref("c");
  const [keeper, leader] = [0, shard].map((at) => cluster.running.find(({ lanes }) => lanes[at].group.accepting).name);
  expect(leader).not.toBe(keeper);
  const ask = (request) =>
    cluster.call(leader, (node, _, waiter) => request(node, waiter, 0, node.clients.newOrdering()));
  const count = () =>
    ask(readPage("c", shard, { after: null, examineMax: 999, pattern: null, mode: "count" })).matchCount;
  const fill = (first: number, end: number) => {
    for (let i = first; i < end; i++) cluster.put(leader, "c", `k${i}`, "v");
  };
  fill(0, 30);
  return { cluster, keeper, leader, count, fill };
}

test.each([{ quotaKeys: 1000 }, { evict: "none", quotaKeys: 0 }, { evict: "expiring", quotaKeys: 60 }])(
  "a leader evicts nothing by its old settings after %j was acknowledged",
  (changes) => {
    const { cluster, keeper, count, fill } = cacheApartFromCatalog();
    cluster.must(keeper, ({ buckets }) => buckets.alter("c", changes));
    fill(30, 60);
    expect(count()).toBe(60);
  },
);

test("a leader that cannot read the catalog takes writes, and evicts when it can again", () => {
  const { cluster, keeper, leader, count, fill } = cacheApartFromCatalog();
  cluster.wire.block(leader, keeper);
  fill(30, 50);
  cluster.settle();
  fill(50, 60);
  expect(count()).toBe(60);
  cluster.wire.healAll();
  cluster.settle(10_000);
  expect(count()).toBeLessThanOrEqual(40);
});

test("a write wins against an eviction that was chosen before it", () => {
  const cluster = new SimulatedCluster(1, { replicationFactor: 1 });
  const ask = (request) =>
    cluster.call("n1", (node, _, waiter) => request(node, waiter, 0, node.clients.newOrdering()));
  const evictions = ["old", "new"].map((value) => {
    cluster.put("n1", "0", "k", value);
    const stamp = encodeWhole(stampField, stampOf(ask(readStamped("0", utf8("k")))));
    return write("0", writing(CommandType.evict, utf8("k"), stamp));
  });
  expect(evictions.map((eviction) => ask(eviction).value)).toEqual([0n, 1n]);
});

test("no write to a cache fails while a growth spreads it", async () => {
  using directory = temporaryDirectory();
  await using server = await serveGrowing({ path: directory.path, shards: 2, workers: 0 });
  const { growth, buckets } = server.node.coordinator;
  await server.database.buckets.create("c", { quotaKeys: 200, evict: "lru", defaultTtl: "1h" });
  await fill(server, 0, 400);
  await outcome(growth.grow(4, {}));
  let next = 400;
  await until(async () => {
    await fill(server, next, 20);
    next += 20;
    return buckets.ref("c").width === 4;
  }, 1);
  await fill(server, next, 400);
  await expectFull(server, `k${next + 399}`);
});

test("a bucket of several pages becomes a cache while it is written, and its index follows", async () => {
  await using server = await serve({ shards: 1 });
  const bucket = server.database.bucket("c");
  const putMany = (first: number, length: number) =>
    bucket.putMany(Array.from({ length }, (_, i) => [`k${first + i}`, { n: i % 100 === 0 ? 1 : undefined }]));
  await server.database.buckets.create("c");
  await bucket.indexes.create("byN", { fields: { n: "number" } });
  await putMany(0, 18_000);
  await server.database.buckets.alter("c", { quotaKeys: 17_000, evict: "lru" });
  await Promise.all([putMany(17_500, 1000), putMany(0, 500)]);
  await until(async () => (await bucket.count()) <= 17_000);
  expect(await bucket.count()).toBeGreaterThan(14_500);
  const indexed = await bucket.getMany(Array.from({ length: 185 }, (_, i) => `k${100 * i}`));
  expect(await bucket.find({ where: { n: 1 } }).count()).toBe(indexed.filter(Boolean).length);
});

test("a restore brings a cache back with its keys, their expiries and its settings", async () => {
  using place = temporaryDirectory();
  await using from = await serve({ shards: 2 });
  await using to = await serve({ shards: 2 });
  await from.database.buckets.create("c", { quotaKeys: 200, evict: "lru", defaultTtl: "1h" });
  await fill(from, 0, 400);
  for (const command of [
    ...["CONFIG SET maxmemory 2mb maxmemory-policy volatile-lru", "USE c", "PERSIST k399"],
    ...["BUCKET CREATE unlimited KEYS 5 EVICT lru", "BUCKET QUOTA unlimited KEYS 0"],
  ])
    await from.ask(...command.split(" "));
  await resultOf(from.cli, "backup", place.path);
  await resultOf(to.cli, "restore", place.path);
  expect(await to.ask("CONFIG", "GET", "maxmemory", "maxmemory-policy")).toEqual([
    ...["maxmemory", "2097152", "maxmemory-policy", "volatile-lru"],
  ]);
  await expectFull(to, "k398");
  expect(Number(await to.ask("TTL", "k399"))).toBe(-1);
  await fill(to, 400, 400);
  await expectFull(to, "k799");
});

test("every member knows the size of a cache, and keeps the last one while its leader is down", () => {
  const { cluster, keeper, leader } = cacheApartFromCatalog();
  const sizeAt = (name: string) => {
    let size: unknown;
    cluster.must(name, function* ({ buckets, cacheSizes }) {
      size = yield* cacheSizes.of(buckets.ref("c"));
    });
    return size;
  };
  for (const name of [keeper, leader]) expect(sizeAt(name)).toEqual({ keyCount: 30, byteCount: 110 });
  cluster.nodes[leader].kill();
  expect(sizeAt(keeper)).toEqual({ keyCount: 30, byteCount: 110 });
});
