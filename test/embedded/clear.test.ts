/** `clear` in ranges that need several scans, and in each kind of bucket. The contract has its other promises. */
import { expect, test } from "bun:test";
import assert from "node:assert";
import { open } from "../../src/embedded.ts";

test("clear continues after its first scan, and stops at the end of the prefix", async () => {
  await using db = await open(":memory:");
  const bucket = db.bucket("0");
  await bucket.putMany([...Array(4200).keys()].map((i) => [`k${i}`, i] as const));
  await bucket.put("l", 1);
  expect([await bucket.clear({ prefix: "k" }), await bucket.count()]).toEqual([4200, 1]);
});

test("clear works in state and quorum buckets, and a ledger refuses it", async () => {
  await using db = await open(":memory:");
  for (const [name, options] of Object.entries({ state: { integrity: "state" }, quorum: { consistency: "quorum" } })) {
    await db.buckets.create(name, options);
    const bucket = db.bucket(name);
    await bucket.putMany(["a1", "a2", "b"].map((key) => [key, 1] as const));
    expect([await bucket.clear({ prefix: "a" }), await bucket.count()]).toEqual([2, 1]);
  }
  await db.buckets.create("ledger", { integrity: "ledger" });
  await db.bucket("ledger").add("a", 1);
  await expect(db.bucket("ledger").clear({ prefix: "a" })).rejects.toMatchObject({ code: "APPEND_ONLY" });
});

test("an option that narrows a call is not lost if it is not enumerable", async () => {
  await using db = await open({ path: ":memory:", shards: 1 });
  const bucket = db.bucket("0");
  await bucket.putMany(["a", "b"].map((key) => [key, 1]));
  const hidden = (name: string, value: unknown, object = {}) => Object.defineProperty(object, name, { value });
  const proxy = (name: string, value: unknown) =>
    new Proxy({}, { has: (_, key) => key === name, get: (_, key) => (key === name ? value : undefined) });
  const getterOnly = (name: string, target = {}) =>
    new Proxy(target, { get: (_, key) => (key === name ? "b" : undefined) });
  for (const name of ["prefix", "start", "end"]) {
    for (const object of [{}, Object.create(null)])
      await expect(bucket.clear(hidden(name, "b", object))).rejects.toThrow("nothing was deleted");
    for (const options of [proxy(name, "b"), getterOnly(name), getterOnly(name, new (class {})())])
      await expect(bucket.clear(options)).rejects.toThrow("nothing was deleted");
  }
  expect(await bucket.migrate(() => 2, hidden("prefix", "b"))).toMatchObject({ changed: 1 });
  await expect(bucket.delete("a", hidden("ifValue", 2))).rejects.toMatchObject({ code: "CONFLICT" });
  await expect(bucket.deleteMany(["a"], proxy("ifValue", 2))).rejects.toMatchObject({ code: "CONFLICT" });
  expect(await bucket.getMany(["a", "b"])).toEqual([1, 2]);
});

test.each([
  ["throws", () => assert.fail("no such option")],
  ["answers null", () => null],
  ["answers false", () => false],
  ["answers an empty string", () => ""],
])("a proxy that %s for a missing property serves as options", async (_, missing) => {
  await using db = await open({ path: ":memory:", shards: 1 });
  const bucket = db.bucket("0");
  await bucket.putMany(["a", "b1", "b2", "c"].map((key) => [key, 1]));
  const proxy = (listed: object, unlisted = {}) =>
    new Proxy(listed, { get: (_, key) => listed[key] ?? unlisted[key] ?? missing() });
  await expect(bucket.clear(proxy({}, { prefix: "b" }))).rejects.toThrow("nothing was deleted");
  expect(await bucket.clear(proxy({ prefix: "b" }))).toBe(2);
  expect(await bucket.deleteMany(["a"], proxy({}))).toBe(1);
  expect(await bucket.count()).toBe(1);
});
