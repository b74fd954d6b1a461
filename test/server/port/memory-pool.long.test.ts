/** Readers on every port wait for a small pool and get their answers. Only a client that stops reading is closed. */
import { afterAll, beforeAll, expect, spyOn, test } from "bun:test";
import { once } from "node:events";
import { connect as connectSocket } from "node:net";
import { Redis } from "ioredis";
import { connect, is } from "../../../src/client.ts";
import { utf8 } from "../../../src/core/bytes/bytes.ts";
import { MemoryPool } from "../../../src/core/memory-pool.ts";
import { until } from "../../until.ts";
import { BinaryClient } from "../binary/binary-client.ts";
import { figure, type Served, serve } from "../http/served.ts";

const POOL_BYTES = 1024 * 1024;
const CLIENT_COUNT = 12;
const KEYS = Array.from({ length: 12 }, (_, i) => `doc:${String(i).padStart(2, "0")}`);
/** Together they exceed the pool. */
const VALUES = KEYS.map((_, n) => JSON.stringify({ n, text: `${n}`.padEnd(100_000, "abc") }));

let served: Served;
let redis: Redis;

beforeAll(async () => {
  served = await serve();
  redis = new Redis(served.client);
  await redis.call("BUCKET", "CREATE", "b", "PLACEMENT", "spread");
  await redis.call("USE", "b");
  await redis.call(..."FT.CREATE docs ON JSON PREFIX 1 doc: SCHEMA $.n AS n NUMERIC".split(" "));
  for (const [i, key] of KEYS.entries()) await Promise.all([redis.set(key, VALUES[i]), redis.rpush("list", VALUES[i])]);
  await redis.config("SET", "clientMemoryBytes", POOL_BYTES);
});

afterAll(async () => {
  redis.disconnect();
  await served.database.close();
});

async function overResp<Value>(read: (client: Redis) => Promise<Value>): Promise<Value> {
  const client = new Redis(served.client, { retryStrategy: () => null });
  try {
    await client.call("USE", "b");
    return await read(client);
  } finally {
    client.disconnect();
  }
}

async function overBinary(read: (bucket) => Promise<unknown[]>): Promise<string[]> {
  await using db = await connect({ nodes: [served.client], timeoutMs: 120_000 });
  return (await read(db.bucket("b"))).map((value) => JSON.stringify(value));
}

const isLong = (item: unknown): boolean => String(item).length > 1000;

const READS: Record<string, () => Promise<unknown>> = {
  "pipelined GETs": () => overResp((client) => Promise.all(KEYS.map((key) => client.get(key)))),
  MGET: () => overResp((client) => client.mget(KEYS)),
  LRANGE: () => overResp((client) => client.lrange("list", 0, -1)),
  "MULTI that reads": () => overResp(async (client) => (await client.multi().lrange("list", 0, -1).exec())[0][1]),
  "MULTI that also writes": () =>
    overResp(async (client) => (await client.multi().lrange("list", 0, -1).persist("list").exec())[0][1]),
  EVAL: () => overResp((client) => client.eval("return redis.call('mget', unpack(KEYS))", KEYS.length, ...KEYS)),
  "FT.SEARCH": () =>
    overResp(async (client) =>
      (await client.call("FT.SEARCH", "docs", "*", "SORTBY", "n", "LIMIT", 0, 99)).flat(Infinity).filter(isLong),
    ),
  "binary gets": () => overBinary((bucket) => Promise.all(KEYS.map((key) => bucket.get(key)))),
  find: () =>
    overBinary(async (bucket) =>
      (await bucket.find({ index: "docs", where: { n: is({ gte: 0 }) } })).entries.map(({ value }) => value),
    ),
  "a scan": () =>
    overBinary(async (bucket) => (await Array.fromAsync(bucket.scan({ prefix: "doc:" }))).map(({ value }) => value)),
  REST: () => Promise.all(KEYS.map(async (key) => (await served.ask(`GET /v1/buckets/b/keys/${key}`)).text)),
  "the embedded database": async () =>
    (await Promise.all(KEYS.map((key) => served.database.bucket("b").get(key)))).map((value) => JSON.stringify(value)),
};

test.each(Object.keys(READS))("%s by many clients at once", async (name) => {
  const answers = await Promise.all(Array.from({ length: CLIENT_COUNT }, READS[name]));
  expect(answers.filter((answer) => !Bun.deepEquals(answer, VALUES)).length).toBe(0);
  expect(await figure(served, "evicted_clients")).toBe(0);
  await until(async () => (await figure(served, "clients_memory_bytes")) < POOL_BYTES / 8);
});

test("a write with a long reply does not wait for the results that its own batch keeps", async () => {
  await redis.set("taken", VALUES[0]);
  const client = await BinaryClient.open(Number(served.client.split(":")[1]));
  try {
    // The write begins the second portion, so the results of the first have overdrawn the pool by then.
    const reads = Array.from({ length: 64 }, () => ({ type: "get", key: utf8(KEYS[0]) }));
    const take = { type: "delete", key: utf8("taken"), condition: { kind: "always" }, returnOld: true };
    const terms = { deadlineMs: 0, bucket: "b", mode: "linearizable", staleMs: 0, once: null, isAtomic: false };
    const { results } = await client.call({ type: "batch", ...terms, operations: [...reads, take] });
    expect(results.map(({ value }) => value?.length)).toEqual(Array(65).fill(VALUES[0].length));
  } finally {
    client.close();
  }
});

test("a watch gets a long change while bytes that do not move fill the pool", async () => {
  using opens = spyOn(MemoryPool.prototype, "open");
  await using db = await connect({ nodes: [served.client], timeoutMs: 120_000 });
  await db.buckets.create("watched", { changes: "1h" });
  const watcher = db.bucket("watched").watch("key");
  await watcher.ready;
  // It stands for scans whose clients account no credits.
  const idle = opens.mock.contexts[0].open("request");
  idle.keep(POOL_BYTES);
  try {
    await db.bucket("watched").put("key", VALUES[0]);
    expect((await watcher.next()).value.value).toBe(VALUES[0]);
  } finally {
    idle.close();
    watcher.close();
  }
});

test("a client that has stopped reading is closed when others wait, and a small read passes them", async () => {
  const stopped = connectSocket(Number(served.client.split(":")[1]), "127.0.0.1").on("error", () => undefined);
  try {
    await once(stopped.pause(), "connect");
    stopped.write(`USE b\r\n${"LRANGE list 0 -1\r\n".repeat(100)}`);
    const isStuck = async () => /omem=[1-9]\d{5}.*cmd=lrange/.test(await redis.client("LIST"));
    await until(isStuck);
    expect(await redis.getrange(KEYS[0], 0, 0)).toBe("{");
    await until(async () => {
      expect(await READS.LRANGE()).toEqual(VALUES);
      return (await figure(served, "evicted_clients")) === 1;
    });
  } finally {
    stopped.destroy();
  }
});

test("a write with a long reply waits until a few writers that do not read are closed, and not for all", async () => {
  const earlierCount = await figure(served, "evicted_clients");
  await redis.setrange("long", 8 * POOL_BYTES, "x");
  const port = Number(served.client.split(":")[1]);
  const stopped = Array.from({ length: 8 }, () => connectSocket(port, "127.0.0.1").on("error", () => undefined));
  try {
    for (const socket of stopped) socket.pause().write(`USE b\r\n${"SET long x NX GET\r\n".repeat(2)}`);
    await until(async () => (await redis.client("LIST")).match(/cmd=set\b/g)?.length === stopped.length);
    expect((await redis.getdel("long")).length).toBe(8 * POOL_BYTES + 1);
    expect((await figure(served, "evicted_clients")) - earlierCount).toBeLessThan(stopped.length / 2);
  } finally {
    for (const socket of stopped) socket.destroy();
  }
});
