/** A value reads back as it was stored, a change keeps what the program could not see, and a query misses nothing. */
import { afterAll, describe, expect, test } from "bun:test";
import { runInNewContext } from "node:vm";
import { z } from "zod";
import { withoutRepeats } from "../../src/client/find/found-pages.ts";
import { connect, is } from "../../src/client.ts";
import { bytes, InvalidArgumentError, json, SchemaError, structured, text } from "../../src/embedded.ts";
import { serve } from "../cli/import/served-database.ts";

const server = await serve({ logLevel: "silent" });
const client = await connect({ nodes: [server.address] });
afterAll(async () => {
  await client.close();
  await server[Symbol.asyncDispose]();
});

const AT = new Date("2027-01-01T00:00:00.000Z");
const slowly = (schema) => schema.refine(async () => true);
const failure = (call) =>
  Promise.try(call).then(
    () => null,
    (cause) => cause,
  );
let bucketCount = 0;

describe.each([
  ["connect", client],
  ["open", server.database],
])("%s", (_, db) => {
  /** An empty bucket: without a schema, with the options, and as text. */
  async function handles(options = {}) {
    const name = "0";
    await db.bucket(name).clear();
    return [
      db.bucket(name, { codec: options.codec ?? json() }),
      db.bucket(name, options),
      db.bucket(name, { codec: text }),
    ];
  }

  test("every query refuses null as a condition, and a date that would sort wrongly", async () => {
    const [bucket] = await handles();
    await bucket.putMany(Object.entries({ none: {}, null: { token: null }, some: { token: "t" } }));
    const nulls = [
      { token: null },
      { token: { eq: null } },
      { token: is({ ne: null }) },
      { $or: [{ $not: { token: null } }] },
    ];
    const far = new Date(8.64e15);
    const refused = [
      ...nulls.map((where) => [where, "is({ exists: false })"]),
      ...[far, is({ lt: far }), is({ in: [far] })].map((at) => [{ at }, "years 0 to 9999"]),
      [{ token: is({ in: [null] }) }, "is({ exists: false })"],
    ];
    for (const [where, message] of refused) {
      const query = (source = bucket) => source.find({ where, scan: true });
      const calls = [query, () => query().count(), () => query().countBy("n"), () => query().delete()];
      calls.push(
        () => Array.fromAsync(query()),
        () => db.transaction((tx) => query(tx.bucket(bucket)).delete()),
      );
      calls.push(() => bucket.migrate(() => 1, { where }));
      calls.push(() => bucket.nearest("v", [1], { where }));
      for (const call of calls) expect((await failure(call))?.message).toContain(message);
    }
    const keysOf = (exists) =>
      Array.fromAsync(bucket.find({ where: { token: is({ exists }) }, scan: true }), ({ key }) => key);
    expect([await keysOf(false), await keysOf(true)]).toEqual([["none", "null"], ["some"]]);
  });

  test("queries, indexes and schemas obey each option or refuse it", async () => {
    const [bucket] = await handles();
    await bucket.put("a", { n: 1 });
    const all = bucket.find({ where: undefined, after: undefined, scan: true });
    for (const call of [
      () => bucket.find({ prefix: undefined, scan: true }),
      () => bucket.find({ scan: true, keysOnly: "yes" }),
      () => bucket.find({ where: { n: is({ gte: 0, lt: undefined }) }, scan: true }).delete(),
      () => bucket.migrate(() => 2, { where: undefined }),
      () => bucket.nearest("v", [1], { prefix: undefined }),
      () => bucket.indexes.create("byN", { fields: { n: "number" }, wait: "no" }),
      () => Array.fromAsync(bucket.schemas.check({ version: 1, schema: true })),
      () => all.count({ where: { n: 2 } }),
    ])
      expect(await failure(call)).toBeInstanceOf(InvalidArgumentError);
    expect(await all.count()).toBe(1);
    const query = bucket.find({ scan: true });
    const aborted = { signal: AbortSignal.abort() };
    for (const call of [() => query.count(aborted), () => query.countBy("n", aborted), () => query.delete(aborted)])
      expect((await failure(call))?.code).toBe("CANCELLED");
    expect(
      await bucket.find({ where: { n: is({ gte: 0, lt: undefined }) }, scan: true, limit: 0, offset: 5 }).count(),
    ).toBe(1);
  });

  test("queries refuse the codec structured", async () => {
    const [bucket] = await handles({ codec: structured() });
    await bucket.put("a", { n: 1 });
    const query = (source = bucket) => source.find({ where: { n: 1 }, scan: true });
    for (const call of [
      query,
      () => query().count(),
      () => query().delete(),
      () => db.transaction((tx) => query(tx.bucket(bucket))),
      () => bucket.nearest("v", [1]),
      () => bucket.migrate(() => 2, { where: { n: 1 } }),
    ])
      expect((await failure(call))?.message).toContain("structured");
    expect(await bucket.migrate(() => 2)).toMatchObject({ changed: 1 });
  });

  test.each([
    ["a factor", z.number().transform((n) => 100 * n), 5],
    ["an asynchronous factor", z.number().transform(async (n) => 100 * n), 5],
    [
      "a factor on a default",
      z
        .number()
        .default(5)
        .transform((n) => 100 * n),
      undefined,
    ],
    ["another type", z.string().transform((list) => list.split(",")), "a,b"],
    ["a dropped field", z.object({ a: z.number(), b: z.number() }).transform(({ a }) => ({ a })), { a: 1, b: 2 }],
    ["a later date", z.date().transform((at) => new Date(at.getTime() + 1)), AT],
    ["a class that JSON loses", z.instanceof(URL), new URL("http://127.0.0.1/")],
    ["an undefined element", z.array(z.string().optional()), [undefined]],
  ])("every write refuses a value that would not read back: %s", async (_, field, given) => {
    const schema = z.object({ field });
    const [plain, bucket] = await handles({ schema });
    const value = { field: given };
    await plain.put("old", {});
    for (const call of [
      () => bucket.put("a", value),
      () => bucket.putMany([["a", value]]),
      () => bucket.update("a", () => value),
      () => bucket.migrate(() => value),
      () => bucket.batch().put("a", value).commit({ atomic: true }),
      () => bucket.asList("a").push(value),
      () => db.transaction((tx) => tx.bucket(bucket).put("a", value)),
      () => db.queue("jobs", { schema }).add(value),
    ])
      expect(await failure(call)).toBeInstanceOf(SchemaError);
    expect((await plain.scanPage()).entries).toMatchObject([{ key: "old", value: {} }]);
  });

  test("a transform that leaves its own output alone stays legal", async () => {
    const schema = z.object({
      name: z.string().trim().toLowerCase(),
      age: z.coerce.number(),
      id: z.string().default(() => crypto.randomUUID()),
      at: z.iso.datetime().transform((at) => new Date(at)),
      link: z.url().transform((link) => new URL(link)),
    });
    for (const one of [schema, slowly(schema)]) {
      const [, bucket] = await handles({ schema: one });
      const given = { name: " Ann ", age: "5", at: AT.toJSON(), link: "http://127.0.0.1/", unknown: 1 };
      const updated = await bucket.update("a", () => given);
      expect(updated).toEqual({ name: "ann", age: 5, id: expect.any(String), at: AT, link: new URL(given.link) });
      expect(await bucket.get("a")).toEqual(updated);
    }
  });

  test("without a schema, update returns a date as a read does", async () => {
    const [bucket] = await handles();
    expect(await bucket.update("a", () => ({ at: AT }))).toEqual({ at: AT.toJSON() });
  });

  const Old = z.object({
    name: z.string(),
    note: z.string().optional(),
    address: z.object({ city: z.string() }).optional(),
    items: z.array(z.object({ at: z.date() })),
  });
  const stored = {
    name: "Ann",
    note: "x",
    plan: "paid",
    address: { city: "Linz", zip: 4020 },
    items: [{ at: AT, price: 5 }],
  };

  test.each([
    ["json", { schema: Old }],
    ["an asynchronous schema", { schema: slowly(Old) }],
    ["structured", { schema: Old, codec: structured() }],
  ])("update keeps unknown fields, and removes those that the program has removed: %s", async (_, options) => {
    const [plain, bucket] = await handles(options);
    await plain.put("a", stored);
    const { note: __, ...rest } = await plain.get("a");
    await bucket.update("a", (old) => {
      old.address.city = "Graz";
      delete old.note;
      return old;
    });
    const moved = { ...rest, address: { city: "Graz", zip: 4020 } };
    expect(await plain.get("a")).toEqual(moved);
    const longer = (old) => Object.assign(old, { items: [{ at: new Date(0) }, ...old.items] });
    expect((await failure(() => bucket.update("a", longer)))?.message).toContain("$.items");
    expect(await plain.get("a")).toEqual(moved);
    await bucket.update("a", ({ name }) => ({ name, items: [] }));
    expect(await plain.get("a")).toEqual({ name: "Ann", plan: "paid", items: [] });
  });

  test("update refuses to keep a field that would change the result of a read", async () => {
    const schema = z.preprocess((old) => ({ title: old.name ?? old.title }), z.object({ title: z.string() }));
    const [plain, bucket] = await handles({ schema });
    await plain.put("a", { name: "old" });
    expect(await failure(() => bucket.update("a", () => ({ title: "new" })))).toBeInstanceOf(SchemaError);
  });

  test("update changes an array that the schema filters", async () => {
    const schema = z.array(z.object({ n: z.number() })).transform((list) => list.filter(({ n }) => n > 0));
    const [plain, bucket] = await handles({ schema });
    await plain.putMany(
      Object.entries({
        a: [{ n: 0 }, { n: 1 }],
        b: [
          { n: 0, more: 1 },
          { n: 1, more: 1 },
        ],
      }),
    );
    const longer = (list) => [...list, { n: 2 }];
    expect(await bucket.update("a", longer)).toEqual([{ n: 1 }, { n: 2 }]);
    expect(await failure(() => bucket.update("b", longer))).toBeInstanceOf(InvalidArgumentError);
  });

  test("migrate keeps the unknown fields that its function returns, and no others", async () => {
    const [plain, bucket] = await handles({ schema: Old });
    await plain.put("a", { ...stored, former: 1 });
    await bucket.migrate(({ former: _, ...old }) => ({ ...old, items: [...old.items, { at: AT }] }));
    const at = AT.toJSON();
    expect(await plain.get("a")).toEqual({ ...stored, items: [{ at, price: 5 }, { at }] });
  });

  test.each([{}, { schema: z.object({ n: z.number(), list: z.array(z.number()) }) }])(
    "update and migrate keep the digits of 64-bit ids, even if they are rounded to one number",
    async (options) => {
      const [, bucket, raw] = await handles(options);
      const [one, other] = ["1234567890123456789", "1234567890123456790"];
      const withIds = (n) => `{"n":${n},"list":[${one},${other}],"id":${one},"parent":${other}}`;
      await raw.put("a", withIds(1));
      await bucket.update("a", (old) => ({ ...old, n: 2 }));
      await bucket.migrate((old) => ({ ...old, n: old.n + 1 }));
      const shorter = (old) => ({ ...old, list: old.list.slice(1) });
      expect((await failure(() => bucket.update("a", shorter)))?.message).toContain("would round");
      expect(await raw.get("a")).toBe(withIds(3));
    },
  );

  test("setPath validates the whole value, and keeps its other bytes and its expiry", async () => {
    const schema = z.object({
      name: z.string().trim(),
      age: z.int(),
      at: z.date().optional(),
      role: z.string().default(""),
    });
    const [, bucket, raw] = await handles({ schema });
    await raw.put("a", '{"name":"","age":1,"id":1234567890123456789}', { ttlMs: 3_600_000 });
    const within = (...all) => db.transaction((tx) => tx.bucket(bucket).setPath(...all));
    for (const setPath of [bucket.setPath.bind(bucket), within]) {
      expect(await failure(() => setPath("a", "age", "old"))).toBeInstanceOf(SchemaError);
      expect([await setPath("absent", "age", 2), await setPath("a", "no.parent", 2)]).toEqual([false, false]);
      expect([await setPath("a", "name", " Ann "), await setPath("a", "at", AT)]).toEqual([true, true]);
    }
    expect(await raw.get("a")).toBe(`{"name":"Ann","age":1,"id":1234567890123456789,"at":"${AT.toJSON()}"}`);
    expect(await bucket.ttl("a")).toBeGreaterThan(0);
  });

  test("setPath strips its value as put does, and keeps the unknown fields elsewhere", async () => {
    const Place = z.object({ city: z.string(), since: z.date().optional() });
    const [plain, typed] = await handles({ schema: z.object({ live: Place, draft: Place, list: z.array(Place) }) });
    const others = { draft: { city: "D", zip: 2 }, later: 3 };
    await plain.put("a", { live: { city: "X", zip: 1 }, list: [], ...others });
    await typed.setPath("a", "live", { city: "Y", since: AT, zp: 1 });
    await db.transaction((tx) => tx.bucket(typed).setPath("a", "list", [{ city: "Z", zp: 1 }]));
    expect(await plain.get("a")).toEqual({ live: { city: "Y", since: AT.toJSON() }, list: [{ city: "Z" }], ...others });
  });

  test("increment validates the sum, also beside other increments and in a transaction", async () => {
    const [plain, stock] = await handles({ schema: z.int().min(0) });
    expect(await stock.increment("a", 5n, { ttlMs: 3_600_000 })).toBe(5n);
    const sales = await Promise.all(Array.from({ length: 8 }, () => failure(() => stock.increment("a", -1))));
    expect(sales.filter(Boolean)).toEqual(Array(3).fill(expect.any(SchemaError)));
    const refusal = await db.transaction((tx) => failure(() => tx.bucket(stock).increment("a", -1)));
    expect([refusal, await stock.get("a"), (await stock.ttl("a")) > 0]).toEqual([expect.any(SchemaError), 0, true]);
    await plain.put("b", "text");
    await expect(stock.increment("b")).rejects.toMatchObject({ code: "NOT_AN_INTEGER" });
  });

  test("a wrapped number is judged like a plain one", async () => {
    const [plain] = await handles();
    await expect(plain.put("a", { n: Object(Number.NaN) })).rejects.toThrow("NaN");
  });

  test("append validates the whole text", async () => {
    const [, notes] = await handles({ codec: text, schema: z.string().max(3) });
    expect([await notes.append("a", "ab"), await notes.append("a", "c")]).toEqual([2, 3]);
    expect([await failure(() => notes.append("a", "d")), await notes.get("a")]).toEqual([
      expect.any(SchemaError),
      "abc",
    ]);
  });

  test("setPath with a schema refuses what it refuses without one", async () => {
    const [plain, typed] = await handles({ schema: z.object({ tags: z.array(z.string()) }) });
    await typed.put("a", { tags: ["x"] });
    for (const bucket of [plain, typed]) {
      await expect(bucket.setPath("a", "tags[1]", "y")).rejects.toThrow("out of range");
      await expect(bucket.setPath("a", "tags[0]", "y", { level: "all" })).rejects.toThrow("majority");
    }
    expect(await plain.get("a")).toEqual({ tags: ["x"] });
  });

  test("a transform that changes its argument is refused every time", async () => {
    const inCents = (value) => Object.assign(value, { price: value.price * 100 });
    const [plain, typed] = await handles({ schema: z.preprocess(inCents, z.object({ price: z.number() })) });
    for (let i = 0; i < 3; i++) expect(await failure(() => typed.put("a", { price: 5 }))).toBeInstanceOf(SchemaError);
    expect(await plain.count()).toBe(0);
  });

  test("structured refuses an instance that its schema would not read back", async () => {
    const [plain, typed] = await handles({ codec: structured(), schema: z.object({ file: z.instanceof(Buffer) }) });
    for (let i = 0; i < 2; i++)
      expect(await failure(() => typed.put("a", { file: Buffer.from("a") }))).toBeInstanceOf(SchemaError);
    expect(await plain.count()).toBe(0);
  });

  test("update and migrate keep the 64-bit integers of MessagePack", async () => {
    const [bucket] = await handles({ codec: structured() });
    const raw = db.bucket("0", { codec: bytes });
    const [id, negative, next] = ["cf0020000000000001", "d3ffdfffffffffffff", "cf0020000000000000"];
    const stored = (first, second, count) => Uint8Array.fromHex(`83a161${first}a162${second}a16e0${count}`);
    await raw.put("a", stored(id, negative, 1));
    await bucket.update("a", (value) => ({ ...value, n: 2 }));
    await bucket.migrate((value) => ({ ...value, n: value.n + 1 }));
    expect(await raw.get("a")).toEqual(stored(id, negative, 3));
    await raw.put("a", stored(id, next, 1));
    await expect(bucket.update("a", (value) => ({ ...value, n: 2 }))).rejects.toThrow("to one number");
  });

  test("the result of toJSON and a Date of another realm are checked too", async () => {
    const [bucket] = await handles();
    class Report {
      constructor(readonly part) {}
      toJSON() {
        return { part: this.part };
      }
    }
    const foreign = (ms) => runInNewContext(`new Date(${ms})`);
    for (const part of [new Report(new Error("lost")), foreign(Number.NaN), foreign(8.64e15)])
      expect(await failure(() => bucket.put("a", { part }))).toBeInstanceOf(InvalidArgumentError);
    await bucket.put("a", Object.assign(new Report(1), { toJSON: () => new Report(2) }));
    expect(await bucket.get("a")).toEqual({ part: 2 });
    await bucket.put("a", new Report(foreign(AT.getTime())));
    expect(await bucket.get("a")).toEqual({ part: AT.toJSON() });
  });

  test("a transaction cannot write what its function has read in a snapshot of its own", async () => {
    const [bucket] = await handles();
    const increment = async (tx) => {
      await using snapshot = await db.snapshot();
      await tx.bucket(bucket).put("a", ((await snapshot.bucket("0").get("a")) ?? 0) + 1);
    };
    await expect(db.transaction(increment)).rejects.toThrow("reads through db");
    expect(await bucket.count()).toBe(0);
  });

  test("a loop yields a key once, although it raises the indexed field", async () => {
    const name = `prices-${bucketCount++}`;
    await db.buckets.create(name);
    const bucket = db.bucket(name);
    await bucket.indexes.create("byPrice", { fields: { price: "number" } });
    await bucket.putMany(Array.from({ length: 450 }, (_, price) => [`k${price}`, { price }]));
    const keys = [];
    for await (const { key, value } of bucket.find({ orderBy: "price" })) {
      // The first write moves a key of an earlier page.
      if (keys.push(key) === 370) await bucket.put("k0", { price: 420 });
      if (keys.length > 370 && value.price < 1000) await bucket.put(key, { price: value.price + 1000 });
    }
    expect(keys).toEqual(Array.from({ length: 450 }, (_, price) => `k${price}`));
  });
});

test("a constant default is checked once, and a computed field each time", async () => {
  let runs = 0;
  const fields = z.object({ n: z.number(), total: z.number().default(0) });
  const schema = fields.transform(({ n, total }) => {
    runs += 1;
    return { n, total: total + n };
  });
  const bucket = client.bucket("0", { schema });
  await bucket.put("a", { n: 0 });
  runs = 0;
  await bucket.put("a", { n: 0 });
  expect(runs).toBe(1);
  expect(await failure(() => bucket.put("a", { n: 5 }))).toBeInstanceOf(SchemaError);
});

test("a loop forgets old keys only as long as its client writes nothing to the bucket", async () => {
  const pageOf = (page) => Array.from({ length: 2000 }, (_, i) => ({ key: new Uint8Array([page, i >> 8, i]) }));
  const repeatedAfter = async (written) => {
    const writeCounts = new Map();
    const fetch = withoutRepeats(async ({ after }) => ({ entries: pageOf(after), cursor: "", index: "i" }), {
      caller: { writeCounts },
      bucket: "b",
    });
    writeCounts.set(written, 1);
    for (let after = 0; after < 12; after++) await fetch({ after });
    return (await fetch({ after: 0 })).entries.length;
  };
  expect([await repeatedAfter("other"), await repeatedAfter("b")]).toEqual([2000, 0]);
});
