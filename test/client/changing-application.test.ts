/** What protects the data of an application while it changes: migrations, and loops that write. */
import { expect, test } from "bun:test";
import { deserialize, serialize } from "node:v8";
import { z } from "zod";
import { DuplicateError, InvalidArgumentError, is, open, SchemaViolationError } from "../../src/embedded.ts";
import { longTest } from "../scale.ts";

const keyOf = (i) => `k${String(i).padStart(5, "0")}`;
const rows = (count, row) => Array.from({ length: count }, (_, i) => [keyOf(i), row(i)]);

test("an update works with a value that contains itself, and with a codec that decodes in place", async () => {
  await using db = await open(":memory:");
  const schema = z.looseObject({ n: z.number() });
  const circle = { n: 1, parts: [] };
  circle.parts.push(circle);
  const reversed = { encode: (value) => serialize(value).reverse(), decode: (bytes) => deserialize(bytes.reverse()) };
  for (const [codec, value] of [
    [{ encode: serialize, decode: deserialize }, circle],
    [reversed, { n: 1 }],
  ]) {
    const bucket = db.bucket("0", { codec, schema });
    await bucket.put("a", value);
    expect((await bucket.update("a", (old) => ({ ...old, n: old.n + 1 }))).n).toBe(2);
  }
});

test("a migration keeps the field key of a program's own error", async () => {
  await using db = await open(":memory:");
  await db.bucket("0").put("a", {});
  const fail = () => Promise.reject(Object.assign(new Error("no translation"), { key: "greeting" }));
  await expect(db.bucket("0").migrate(fail)).rejects.toMatchObject({
    key: "greeting",
    message: 'no translation (key "a")',
  });
});

test.each([{}, { where: { n: is({ gte: 0 }) } }])(
  "an aborted migration does not deny its changes: %j",
  async (options) => {
    await using db = await open(":memory:");
    await db.bucket("0").putMany(rows(300, (n) => ({ n })));
    const aborter = new AbortController();
    const aborted = { ...options, signal: aborter.signal, onProgress: () => aborter.abort() };
    const error = await db
      .bucket("0")
      .migrate((old) => ({ ...old, plan: "free" }), aborted)
      .catch((cause) => cause);
    expect(error.code).toBe("CANCELLED");
    expect(error.message).not.toContain("not executed");
  },
);

test("every failure of a migration names its key, and none says that nothing was done", async () => {
  await using db = await open({ path: ":memory:", shards: 1 });
  const stop = new RangeError("no such plan; nothing was done");
  const failures = [
    [DuplicateError, () => ({ n: 0 })],
    [SchemaViolationError, () => ({ n: -1 })],
    [InvalidArgumentError, () => ({ n: "text" })],
    [InvalidArgumentError, () => ({ n: 2, more: Number.NaN })],
    [RangeError, () => Promise.reject(stop)],
  ];
  const bucket = db.bucket("0", { schema: z.looseObject({ n: z.number() }) });
  await bucket.indexes.create("byN", { fields: { n: "number" }, unique: true });
  await bucket.schemas.add({ properties: { n: { minimum: 0 } } });
  await bucket.putMany(rows(4, (n) => ({ n })));
  for (const [round, [errorClass, fail]] of failures.entries()) {
    const error = await bucket.migrate((old) => (old.n === 2 ? fail() : { ...old, round })).catch((cause) => cause);
    expect(error).toBeInstanceOf(errorClass);
    expect(error.key).toBe(keyOf(2));
    expect(error.message).toEndWith(`(key "${keyOf(2)}")`);
    expect(error.message).not.toMatch(/nothing was/i);
  }
  await expect(bucket.migrate(() => Promise.reject("enough"))).rejects.toBe("enough");
});

test.each([{}, { where: { visits: is({ gte: 0 }) } }])("a busy key is migrated: %j", async (options) => {
  await using db = await open(":memory:");
  const bucket = db.bucket("0");
  await bucket.put("busy", { visits: 0 }, { ttlMs: 3_600_000 });
  let visits = 0;
  let writing = Promise.resolve();
  // Each call is overtaken by a write, unless the key is locked.
  const change = async (old) => {
    writing = bucket.setPath("busy", "visits", ++visits);
    await Promise.race([writing, Bun.sleep(50)]);
    return { ...old, plan: "free" };
  };
  expect(await bucket.migrate(change, options)).toMatchObject({ changed: 1 });
  await writing;
  expect(visits).toBeLessThan(100);
  expect(await bucket.get("busy")).toEqual({ visits, plan: "free" });
  expect(await bucket.ttl("busy")).toBeGreaterThan(0);
});

test("a key whose writer waits for the lock is judged within the lock's transaction", async () => {
  await using db = await open(":memory:");
  const bucket = db.bucket("0");
  await bucket.indexes.create("byKind", { fields: { kind: "string" } });
  await bucket.put("busy", { kind: "a" });
  let writing = Promise.resolve();
  let visits = 0;
  const write = () => {
    writing = bucket.put("busy", { kind: "a", visits: ++visits });
  };
  // A write of the same client arrives as soon as the key is locked, and a query outside would wait for it.
  const { transaction } = db;
  const attempts = [];
  db.transaction = (work, options) =>
    transaction.call(
      db,
      (tx) => {
        attempts.push(tx.attempt);
        const lock = (...all) => tx.lock(...all).then(write);
        return work({ lock, bucket: (...all) => tx.bucket(...all) });
      },
      options,
    );
  const change = async (old) => {
    if (attempts.length === 0) await bucket.put("busy", { kind: "a", visits: ++visits });
    return { ...old, plan: "free" };
  };
  expect(await bucket.migrate(change, { where: { kind: "a" } })).toMatchObject({ changed: 1 });
  await writing;
  expect(attempts).toEqual([1]);
});

test("a loop of a transaction yields each key once, although it moves the values ahead in the index", async () => {
  await using db = await open(":memory:");
  const bucket = db.bucket("0");
  await bucket.indexes.create("byN", { fields: { n: "number" } });
  await bucket.putMany(rows(350, (n) => ({ n })));
  await db.transaction(async (tx) => {
    const within = tx.bucket(bucket);
    for await (const { key, value } of within.find({ orderBy: "n" })) await within.put(key, { n: value.n + 1000 });
  });
  const stored = await Array.fromAsync(bucket.scan(), ({ key, value }) => [key, value]);
  expect(stored).toEqual(rows(350, (n) => ({ n: n + 1000 })));
});

async function expectEachMatchChangedOnce(count, isIndexed) {
  await using db = await open({ path: ":memory:", shards: 2 });
  const bucket = db.bucket("0");
  if (isIndexed) await bucket.indexes.create("byN", { fields: { n: "number" } });
  // The order of the index is the reverse of that of the keys, and each change moves a value ahead in it.
  const first = (i) => (i % 10 === 0 ? -1 : count - i);
  await bucket.putMany([...rows(count, (i) => ({ n: first(i) })), ["other", { n: 1 }]]);
  const options = { where: { n: is({ gte: 0 }) }, prefix: "k" };
  const change = ({ n }) => ({ n: n + count });
  let after = null;
  const onProgress = ({ cursor }) => {
    after = cursor;
    throw new Error("interrupted");
  };
  await expect(bucket.migrate(change, { ...options, onProgress })).rejects.toThrow("interrupted");
  expect((await bucket.scanPage({ after, limit: 1 })).entries[0].key).toBe(keyOf(285));
  const left = 0.9 * count - 256;
  expect(await bucket.migrate(change, { ...options, after })).toEqual({ scanned: left, changed: left, cursor: null });
  const expected = [...rows(count, (i) => ({ n: first(i) < 0 ? -1 : first(i) + count })), ["other", { n: 1 }]];
  expect(await Array.fromAsync(bucket.scan(), ({ key, value }) => [key, value])).toEqual(expected);
}

test.each([true, false])("a migration changes each match once, and continues at a key; index: %p", (isIndexed) =>
  expectEachMatchChangedOnce(600, isIndexed),
);

longTest("a migration changes each match once if the matches fill several pages of a query", () =>
  expectEachMatchChangedOnce(12_000, true),
);

test("a migration leaves a value alone that has stopped matching", async () => {
  await using db = await open(":memory:");
  const bucket = db.bucket("0");
  await bucket.indexes.create("byPlan", { fields: { plan: "string" } });
  const late = keyOf(299);
  await bucket.putMany([...rows(300, () => ({ plan: "trial" })), [`${late}x`, { plan: "trial" }]]);
  const change = async ({ plan }, key) => {
    expect(plan).toBe("trial");
    if (key === keyOf(0)) await bucket.putMany([key, late].map((one) => [one, { plan: "paid" }]));
    return { plan: "free" };
  };
  expect(await bucket.migrate(change, { where: { plan: "trial" } })).toMatchObject({ changed: 299 });
  expect(await bucket.getMany([keyOf(0), late])).toEqual([{ plan: "paid" }, { plan: "paid" }]);
  await expect(bucket.migrate(change, { where: { plan: undefined } })).rejects.toThrow("where.plan is undefined");
  expect(await bucket.migrate(change, { where: { plan: "trial" } })).toEqual({ scanned: 0, changed: 0, cursor: null });
});
