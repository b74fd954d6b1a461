/** The JSON commands through node-redis, scripts and REST, on a node with four shards. */
import { afterAll, expect, test } from "bun:test";
import { createClient } from "redis";
import { serve } from "../http/served.ts";

const served = await serve();
afterAll(() => served.database.close());

test.each([2, 3])("the json calls of node-redis work in RESP%d", async (RESP) => {
  const redis = await createClient({ url: `redis://${served.client}`, RESP }).connect();
  await redis.flushAll();
  expect(await redis.json.set("a", "$", { n: 1, tags: ["x"] }, { condition: "NX" })).toBe("OK");
  expect(await redis.json.set("a", "$", {}, { condition: "NX" })).toBeNull();
  await redis.expire("a", 100);
  await redis.json.set("a", ".", { n: 1, tags: ["x", "y"] });
  await redis.json.set("a", "$.n", 2);
  expect(await redis.json.del("a", { path: "$.tags[0]" })).toBe(1);
  expect(await redis.json.get("a")).toEqual({ n: 2, tags: ["y"] });
  expect(await redis.ttl("a")).toBeGreaterThan(0);
  await expect(redis.json.set("b", "$.n", 1)).rejects.toThrow("new objects must be created at the root");
  const multi = redis.multi().json.set("b", "$", {}).json.set("b", "$.n", 7).json.get("a", { path: "$.n" });
  expect(await multi.json.mGet(["a", "b"], ".n").exec()).toEqual(["OK", "OK", [2], [2, 7]]);
  await redis.set("text", "plain");
  expect(await redis.json.mGet(["a", "text", "none", "b"], "$.n")).toEqual([[2], null, null, [7]]);
  const script = "redis.call('json.set', KEYS[1], '$.n', 3) return redis.call('json.mget', KEYS[1], KEYS[2], 'n')";
  expect(await redis.eval(script, { keys: ["a", "b"] })).toEqual(["3", "7"]);
  await Promise.all(Array.from({ length: 50 }, (_, i) => redis.json.set("b", `$.f${i}`, i)));
  expect(await redis.json.get("b", { path: "$.*" })).toHaveLength(51);
  expect([await redis.json.forget("a"), await redis.json.get("a")]).toEqual([1, null]);
  redis.destroy();
});

test.each([2, 3])("numIncrBy of node-redis returns numbers in RESP%d", async (RESP) => {
  const redis = await createClient({ url: `redis://${served.client}`, RESP }).connect();
  await redis.json.set("sums", "$", { a: 1, b: 1.5, c: "x" });
  expect(await redis.json.numIncrBy("sums", "$.*", 2)).toEqual([3, 3.5, null]);
  expect(await redis.json.numIncrBy("sums", "$.none", 2)).toEqual([]);
  expect(await redis.multi().json.numIncrBy("sums", ".a", 1).exec()).toEqual([RESP === 2 ? 4 : [4]]);
  expect(await redis.json.numIncrBy("sums", "$.a", 1e20)).toEqual([1e20]);
  const script = "redis.setresp(3) return {redis.call('json.numincrby', KEYS[1], '$.b', 1)[1].double * 2}";
  expect(await redis.eval(script, { keys: ["sums"] })).toEqual([9]);
  redis.destroy();
});

test("REST calls them by name", async () => {
  const call = (name, ...args) => served.ask("POST /v1/buckets/1/keys/k/call", { name, arguments: args });
  await call("json.set", "$", '{"id":9007199254740993}');
  await call("json.set", "$.n", "1");
  expect((await served.ask("GET /v1/buckets/1/keys/k")).text).toBe('{"id":9007199254740993,"n":1}');
});
