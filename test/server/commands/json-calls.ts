/** The `json` calls of node-redis on arrays, objects and strings, against the node at an address. */
import { expect } from "bun:test";
import { createClient } from "redis";

export async function useJsonCalls(address: string, RESP: 2 | 3): Promise<void> {
  const redis = await createClient({ url: `redis://${address}`, RESP }).connect();
  const { json } = redis;
  const [key, other] = [`calls${RESP}`, `other${RESP}`];
  const value = { s: "é", b: true, n: 2, l: [1, { x: "ü" }, 3] };
  const triples = [key, other].map((name) => ({ key: name, path: "$", value }));
  expect(await json.mSet(triples)).toBe("OK");
  await redis.expire(key, 900);
  expect(await json.type(key, { path: "$.*" })).toEqual(["string", "boolean", "integer", "array"]);
  expect([await json.type(key), await json.type("absent")]).toEqual(["object", null]);
  expect([await json.objKeys(key), await json.objLen(key, { path: "$" })]).toEqual([["s", "b", "n", "l"], [4]]);
  expect(await json.strAppend(key, "x", { path: "$.*" })).toEqual([3, null, null, null]);
  expect([await json.strLen(key, { path: "s" }), await json.strLen("absent")]).toEqual([3, null]);
  expect(await json.toggle(key, "$.b")).toEqual([0]);
  expect(await json.numMultBy(key, "$.n", 1.5)).toEqual([3]);
  expect(await json.arrInsert(key, "$.l", -1, "a", null)).toEqual([5]);
  expect(await json.arrIndex(key, "$.l", "a", { range: { start: 1, stop: 3 } })).toEqual([2]);
  expect(await json.arrPop(key, { path: "$.l", index: 1 })).toEqual([{ x: "ü" }]);
  const multi = redis.multi().json.arrTrim(key, "l", 1, -2).json.arrLen(key, { path: "$.l" }).json.type(key);
  expect(await multi.exec()).toEqual([2, [2], "object"]);
  expect(await json.merge(key, "$", { s: null, o: { p: 1 } })).toBe("OK");
  expect(await json.clear(key, { path: "$.o" })).toBe(1);
  expect(await json.get(key)).toEqual({ b: false, n: 3, l: ["a", null], o: {} });
  expect(await redis.persist(key)).toBe(1);
  const script = "return {redis.call('json.type', KEYS[1], '$.n'), redis.call('json.arrpop', KEYS[1], 'l', 0)}";
  expect(await redis.eval(script, { keys: [other] })).toEqual([["integer"], "1"]);
  await expect(json.arrLen("absent", { path: "$" })).rejects.toThrow("doesn't exist");
  await expect(json.clear("absent")).rejects.toThrow("doesn't exist");
  redis.destroy();
}
