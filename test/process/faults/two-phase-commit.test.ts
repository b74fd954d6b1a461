/** Commands on keys of several shards, through real nodes. Faults are the simulator's part. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { Redis } from "ioredis";
import { connect } from "../../../src/client.ts";
import { TestCluster } from "../test-cluster.ts";
import { SCALE } from "../../scale.ts";

let cluster: TestCluster;
let a: Redis;
let b: Redis;
beforeAll(async () => {
  // The lease of locks is a share of the timeout, and must suffice for a large command on a slow machine.
  cluster = await TestCluster.start({ nodes: 2, shards: 4, workers: 1, flags: ["--request-timeout-ms", "60000"] });
  [a, b] = cluster.clientPorts.map((port) => new Redis(port, "127.0.0.1"));
  await a.dbsize();
});
afterAll(async () => {
  a.disconnect();
  b.disconnect();
  await cluster.stop();
});

const names = (prefix: string, count: number) => Array.from({ length: count }, (_, i) => `${prefix}${i}`);
const pairs = (keys: string[], value: string) => keys.flatMap((key) => [key, value]);

test("MGET and EXISTS never see a part of an MSET or DEL", async () => {
  const keys = names("m", 8);
  const write = async (client: Redis, name: string) => {
    for (let i = 0; i < (SCALE === "full" ? 30 : 12); i++)
      await (i % 5 === 0 ? client.del(keys) : client.mset(pairs(keys, name + i)));
  };
  const reader = a.duplicate();
  const writers = Promise.all([write(a, "a"), write(b, "b")]);
  for (let i = 0; i < (SCALE === "full" ? 40 : 16); i++) {
    expect(new Set(await reader.mget(keys)).size).toBe(1);
    expect([0, 8]).toContain(await reader.exists(keys));
  }
  await writers;
  reader.disconnect();
});

test("a pipeline keeps its order on each key", async () => {
  const keys = names("p", 6);
  const pipeline = a.pipeline();
  for (const i of [10, 20, 30])
    pipeline
      .mset(pairs(keys, `${i}`))
      .incr("p3")
      .rename("p3", "p4")
      .get("p4")
      .mget("p3", "p5");
  expect((await pipeline.exec()).map(([error, reply]) => error ?? reply)).toEqual(
    [10, 20, 30].flatMap((i) => ["OK", i + 1, "OK", `${i + 1}`, [null, `${i}`]]),
  );
});

test("a write does not overtake its connection's transaction that has to be repeated", async () => {
  const keys = names("o", 8);
  const reader = b.duplicate();
  for (let i = 1; i <= 30; i++) {
    const writes = Promise.all([
      b.mset(pairs(keys.slice(1), "rival")),
      a
        .pipeline()
        .mset(pairs(keys, `${i}`))
        .set("{o0}ready", i)
        .exec(),
    ]);
    for (let looks = 0; looks < 10_000 && (await reader.get("{o0}ready")) !== `${i}`; looks++);
    expect(await reader.get("o0")).toBe(`${i}`);
    await writes;
  }
  reader.disconnect();
});

test("WATCH notices a key that came and went in transactions, and a key of another bucket", async () => {
  const keys = names("w", 8);
  const exec = () =>
    a
      .multi()
      .mset(pairs(names("x", 8), "1"))
      .exec();
  await a.watch(keys);
  expect(await exec()).not.toBeNull();
  await a.watch(keys);
  await b.mset(pairs(keys, "1"));
  await b.del(keys);
  expect(await exec()).toBeNull();
  await a.watch("w0");
  await a.select(1);
  await b.set("w0", "1");
  expect(await exec()).toBeNull();
  await a.select(0);
});

test("MOVE and COPY carry value and expiry to another bucket, also one that another node has emptied", async () => {
  await b.select(2);
  await b.flushdb();
  await a.set("k", "v", "EX", 1000);
  expect([await a.copy("k", "c", "DB", 2), await a.copy("k", "c", "DB", 2)]).toEqual([1, 0]);
  expect(await a.multi().move("k", 2).move("k", 2).exists("k").exec()).toEqual([
    [null, 1],
    [null, 0],
    [null, 0],
  ]);
  expect(await b.mget("k", "c")).toEqual(["v", "v"]);
  expect(await b.ttl("k")).toBeGreaterThan(900);
  await b.select(0);
});

test("one command takes more keys and bytes than an entry of the log", async () => {
  const keys = names("many", 12_000);
  await a.set(keys.at(-1), "there");
  expect(await a.msetnx(pairs(keys, "1"))).toBe(0);
  await a.mset(pairs(keys, "2"));
  expect(await b.del([...keys, keys[0]])).toBe(keys.length);
  const long = names("{one}long", 3);
  const value = "v".repeat(6 << 20);
  await a.mset(pairs(long, value));
  for (const client of [a, b]) expect((await client.mget(long)).every((one) => one === value)).toBe(true);
});

test("a transaction that writes more than the limit does nothing", async () => {
  const keys = names("large", 8);
  const multi = keys.reduce((queue, key) => queue.setrange(key, 3 << 20, "x"), a.multi());
  await expect(multi.exec()).rejects.toThrow("nothing was done");
  expect(await b.exists(keys)).toBe(0);
});

test("all keys of an atomic batch get one version", async () => {
  await using db = await connect({ nodes: cluster.targets.split(",") });
  const bucket = db.bucket("0");
  const keys = names("v", 8);
  await keys.reduce((batch, key) => batch.put(key, 1), bucket.batch()).commit({ atomic: true });
  const versions = await Promise.all(keys.map(async (key) => (await bucket.metadata(key)).version));
  expect(versions[0]).toBeDefined();
  expect(new Set(versions).size).toBe(1);
});
