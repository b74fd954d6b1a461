/** A missing variable or a forgotten `await` does not widen a deletion. */
import { afterAll, describe, expect, test } from "bun:test";
import { runInNewContext } from "node:vm";
import { connect, is } from "../../src/client.ts";
import { serve } from "../cli/import/served-database.ts";

const server = await serve({ logLevel: "silent" });
const client = await connect({ nodes: [server.address] });
afterAll(async () => {
  await client.close();
  await server[Symbol.asyncDispose]();
});

const REFUSED = { code: "INVALID_ARGUMENT", message: expect.stringContaining("nothing was") };
const FILTER = { where: { n: 1 }, scan: true };
const UNREADABLE = [
  Promise.resolve(FILTER),
  new Map(Object.entries(FILTER)),
  new URLSearchParams("prefix=a"),
  new Date(0),
  // biome-ignore lint/suspicious/noThenProperty: the promise of a library
  Object.create({ then: (give) => give(FILTER) }),
];
const UNDEFINED = [
  { where: undefined },
  { prefix: undefined },
  { offset: undefined },
  { userId: undefined },
  { where: undefined, prefix: "a" },
  { prefix: undefined, after: "" },
  Object.create({ where: undefined }),
  Object.defineProperty({}, "prefix", { value: undefined }),
];
class OnlyGetters {
  get n() {
    return 1;
  }
}
/** None has an enumerable field of its own, so each would be sent as `{}`. */
const HIDDEN = [new OnlyGetters(), Object.create({ n: 1 }), { [Symbol("or")]: [{ n: 1 }] }, UNREADABLE.at(-1)];
let bucketCount = 0;

describe.each([
  ["connect", client],
  ["open", server.database],
])("%s", (_, db) => {
  async function newBucket() {
    const name = `b${bucketCount++}`;
    await db.buckets.create(name);
    await db.bucket(name).putMany(["a", "b"].map((key, at) => [key, { n: at + 1 }]));
    return db.bucket(name);
  }

  describe.each([
    ["outside", (bucket, work) => work(bucket)],
    ["inside", (bucket, work) => db.transaction((tx) => work(tx.bucket(bucket)))],
  ])("%s a transaction", (_, within) => {
    test("a deletion refuses an undefined filter, and options that it cannot read", async () => {
      const plain = await newBucket();
      for (const options of [...UNDEFINED, ...UNREADABLE])
        await expect(within(plain, (bucket) => bucket.find(options).delete())).rejects.toMatchObject(REFUSED);
      for (const options of UNREADABLE)
        await expect(within(plain, (bucket) => bucket.clear(options))).rejects.toMatchObject(REFUSED);
      for (const name of ["where", "prefix", "offset"])
        await expect(within(plain, (bucket) => bucket.find({ [name]: null }).delete())).rejects.toThrow();
      expect(await plain.count()).toBe(2);
    });

    test("a deletion refuses a filter whose conditions it cannot see", async () => {
      const plain = await newBucket();
      const wheres = HIDDEN.flatMap((one) => [one, { $and: [one] }, { $or: [{ n: 1 }, { $not: { $not: one } }] }]);
      for (const options of [...wheres.map((where) => ({ where, scan: true })), new OnlyGetters()])
        await expect(within(plain, (bucket) => bucket.find(options).delete())).rejects.toMatchObject(REFUSED);
      await expect(within(plain, (bucket) => bucket.clear(new OnlyGetters()))).rejects.toMatchObject(REFUSED);
      await expect(plain.migrate(() => 0, { where: new OnlyGetters() })).rejects.toMatchObject(REFUSED);
      expect(await plain.count()).toBe(2);
    });

    test("a deletion takes an empty filter of any realm, and an instance with fields", async () => {
      const empty = [Object.freeze({}), Object.create(null), runInNewContext("({})"), { $and: [] }];
      const instance = Object.defineProperty(new OnlyGetters(), "n", { value: 1, enumerable: true });
      for (const where of [...empty, instance]) {
        const count = await within(await newBucket(), (bucket) => bucket.find({ where, scan: true }).delete());
        expect(count).toBe(where === instance ? 1 : 2);
      }
    });

    test("a deletion refuses a filter as its own argument", async () => {
      const plain = await newBucket();
      const filters = [FILTER, { prefix: "a" }, { n: 1 }, { limit: 1 }, "a", ["a"], Uint8Array.of(97), () => false];
      for (const filter of [...filters, ...UNDEFINED, ...UNREADABLE])
        await expect(within(plain, (bucket) => bucket.find({}).delete(filter))).rejects.toMatchObject(REFUSED);
      expect(await plain.count()).toBe(2);
    });

    test("a deletion takes other undefined options, empty options, and an argument that is no filter", async () => {
      const names = "index keysOnly orderBy reverse includeMissing limit after scan timeoutMs signal traceparent";
      const unset = Object.fromEntries(names.split(" ").map((name) => [name, undefined]));
      const inherited = Object.assign(Object.create({ prefix: "a" }), { after: "" });
      const cases = [
        [{}, [], 2],
        [{ ...unset, prefix: "a" }, [], 1],
        [inherited, [], 1],
        ...[undefined, null, 0, {}, { timeoutMs: 60_000, signal: undefined }].map((given) => [FILTER, [given], 1]),
      ];
      for (const [options, given, count] of cases)
        expect(await within(await newBucket(), (bucket) => bucket.find(options).delete(...given))).toBe(count);
    });

    test("pages, loops and counts take undefined options", async () => {
      await within(await newBucket(), async (bucket) => {
        const query = bucket.find({ where: undefined, offset: undefined, userId: undefined });
        expect([(await query).entries.length, (await Array.fromAsync(query)).length]).toEqual([2, 2]);
        expect(await query.count()).toBe(2);
      });
    });

    test("putMany and deleteMany obey a condition", async () => {
      const plain = await newBucket();
      await within(plain, async (bucket) => {
        await bucket.putMany([["c", 3]], { ifAbsent: true });
        await expect(bucket.putMany([["a", 0]], { ifAbsent: true })).rejects.toMatchObject({ code: "CONFLICT" });
        await expect(bucket.deleteMany(["a"], { ifValue: 7 })).rejects.toMatchObject({ code: "CONFLICT" });
      });
      expect(await plain.getMany(["a", "c"])).toEqual([{ n: 1 }, 3]);
    });
  });

  test("migrate refuses options that it cannot read, and an undefined filter", async () => {
    const bucket = await newBucket();
    const next = ({ n }) => ({ n: n + 10 });
    for (const options of UNREADABLE) await expect(bucket.migrate(next, options)).rejects.toMatchObject(REFUSED);
    expect(await bucket.migrate(next, { after: undefined, onProgress: undefined })).toMatchObject({ changed: 2 });
    for (const name of ["where", "prefix"])
      await expect(bucket.migrate(next, { [name]: undefined })).rejects.toMatchObject(REFUSED);
  });

  test("a value of another type than the index gets no advice to create a second index", async () => {
    const bucket = await newBucket();
    await bucket.indexes.create("byN", { fields: { n: "number" } });
    await bucket.indexes.create("byS", { fields: { s: "string" } });
    for (const where of [{ n: "1" }, { n: is({ gte: "1" }) }, { n: is({ in: ["1"] }) }, { n: true }, { s: 1 }]) {
      const { code, message } = await bucket.find({ where }).catch((cause) => cause);
      expect([code, message]).toEqual(["NO_INDEX", expect.stringContaining("Convert the value")]);
      expect(message).not.toContain("indexes.create");
    }
  });
});

test("buckets.create refuses a place, except in the description of another bucket", async () => {
  await client.buckets.create("model", { placement: "single", shard: undefined });
  const description = (await client.buckets.list()).find(({ name }) => name === "model");
  await client.buckets.create("copy", description);
  await expect(client.buckets.create("placed", { shard: 0 })).rejects.toThrow(/'shard'.*buckets\.move/);
});
