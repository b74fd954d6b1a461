/** Libraries that send MULTI over many keys work on a node with four shards. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { createKeyv } from "@keyv/redis";
import { createCache } from "cache-manager";
import { createClient, WatchError } from "redis";
import { open } from "../../../src/embedded.ts";

const KEYS = Array.from({ length: 40 }, (_, i) => `k${i}`);

let db: Awaited<ReturnType<typeof open>>;
let url: string;

beforeAll(async () => {
  db = await open({ path: ":memory:", shards: 4 });
  url = `redis://${(await db.serve({ client: "127.0.0.1:0" })).client}`;
});
afterAll(() => db.close());

test("cache-manager", async () => {
  const cache = createCache({ stores: [createKeyv(url, { namespace: "cache", throwOnErrors: true })] });
  await cache.mset(KEYS.map((key) => ({ key, value: { key }, ttl: 60_000 })));
  expect(await cache.mget(KEYS)).toEqual(KEYS.map((key) => ({ key })));
  await cache.mdel(KEYS.slice(10));
  expect(await db.buckets.count("0")).toBe(10);
  expect([await cache.wrap("w", () => 1), await cache.wrap("w", () => 2)]).toEqual([1, 1]);
  await cache.clear();
  expect(await db.buckets.count("0")).toBe(0);
  await cache.disconnect();
});

test.each([2, 3] as const)("node-redis multi() and watch() in RESP%d", async (RESP) => {
  const client = await createClient({ url, RESP, database: RESP }).connect();
  const addToAll = () => KEYS.reduce((multi, key) => multi.incr(key), client.multi()).exec();
  await client.watch(KEYS);
  expect(await addToAll()).toEqual(KEYS.map(() => 1));
  await client.watch(KEYS);
  await db.bucket(String(RESP)).put("k7", 1);
  expect(await addToAll().catch((error) => error)).toBeInstanceOf(WatchError);
  expect(await client.mGet(KEYS)).toEqual(KEYS.map(() => "1"));
  await client.close();
});
