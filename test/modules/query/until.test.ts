/** The option `until` as its users see it. The tests with models compare it under generated queries. */
import { expect, spyOn, test } from "bun:test";
import { connect } from "../../../src/client.ts";
import { KeyCalls } from "../../../src/client/key-calls.ts";
import { grpcClient } from "../../process/ports/grpc-client.ts";
import { serve } from "../../server/http/served.ts";

const BY_N = { orderBy: "n" };
const keyOf = (n) => `k${String(n).padStart(3, "0")}`;
const range = (from, to) => Array.from({ length: to - from }, (_, at) => keyOf(from + at));
const keysOf = ({ entries = [] }) => entries.map(({ key }) => String(key));
const refusalOf = (query) => query.then(null, ({ code, message }) => `${code} ${message}`);

/** The rows have `n` from 0 on. The last one lacks it. */
async function filled(count: number, placement = "single") {
  const served = await serve();
  const { database } = served;
  await database.buckets.create("rows", { placement, changes: "1h" });
  const rows = database.bucket("rows");
  await rows.indexes.create("byN", { fields: { n: "number" } });
  await rows.putMany(range(0, count).map((key, n) => [key, n < count - 1 ? { n } : {}]));
  const client = await connect({ nodes: [served.client], timeoutMs: 60_000 });
  const cursorAfter = async (limit, query = BY_N) => (await rows.find({ ...query, limit })).cursor;
  const close = () => client.close().then(() => database.close());
  return { ...served, rows, client, cursorAfter, [Symbol.asyncDispose]: close };
}

test.each(["single", "spread"])(
  "every port ends a page of a %s bucket there, beyond the default limit",
  async (placement) => {
    await using db = await filled(160, placement);
    const grpc = grpcClient(db.address);
    using _ = { [Symbol.dispose]: () => grpc.close() };
    const [after, until] = [await db.cursorAfter(10), await db.cursorAfter(150)];
    await db.rows.delete(keyOf(149));
    const ways = [
      (query) => db.rows.find(query),
      (query) => db.client.bucket("rows").find(query),
      (query) => db.client.transaction(async (tx) => await tx.bucket("rows").find(query)),
      async (query) => (await db.ask("POST /v1/buckets/rows/find", query)).json,
      (query) => grpc.call("Find", { bucket: "rows", ...query }),
    ];
    for (const way of ways) {
      const page = async (options) => {
        const found = await way({ ...BY_N, ...options });
        return [keysOf(found), Boolean(found.cursor)];
      };
      expect(await page({ until })).toEqual([range(0, 149), false]);
      expect(await page({ after, until, limit: 139 })).toEqual([range(10, 149), false]);
      expect(await page({ after, until, limit: 138 })).toEqual([range(10, 148), true]);
      expect(await page({ offset: 5, until: after })).toEqual([range(5, 10), false]);
      expect(await page({ after: until, until: after })).toEqual([[], false]);
      for (const none of [null, ""]) expect(await page({ until: none })).toEqual([range(0, 100), true]);
    }
    expect((await grpc.call("Find", { bucket: "rows", ...BY_N, until })).until).toBe(until);
    expect(Number((await grpc.call("Count", { bucket: "rows", ...BY_N, until })).count)).toBe(159);
    const found = db.rows.find({ ...BY_N, until });
    expect(keysOf({ entries: await Array.fromAsync(found) })).toEqual(range(0, 149));
    expect([await found.count(), await found.max("n")]).toEqual([159, 158]);
  },
);

test("it is refused beside before, and with a cursor of another order", async () => {
  await using db = await filled(5);
  const [until, ofKeys] = [await db.cursorAfter(2), await db.cursorAfter(2, {})];
  expect(await refusalOf(db.rows.find({ ...BY_N, before: until, until }))).toEndWith(
    "until and before exclude each other",
  );
  for (const options of [
    { until: ofKeys },
    { after: until, until: ofKeys },
    { until, reverse: true },
    { until: "nonsense" },
  ])
    expect(await refusalOf(db.rows.find({ ...BY_N, ...options }).delete())).toContain("is not a cursor of this query");
  expect(await refusalOf(db.rows.find(BY_N).delete({ until }))).toContain("takes no filter");
  expect(await db.rows.count()).toBe(5);
});

test.each([[{}], [BY_N], [{ ...BY_N, reverse: true }], [{ orderBy: ["n"] }]])(
  "a page reads no value beyond it: %j",
  async (query) => {
    await using db = await filled(200);
    const { entries, examined } = await db.rows.find({ ...query, until: await db.cursorAfter(3, query) });
    expect([entries.length, examined]).toEqual([3, 3]);
  },
);

test.each([false, true])("it tells keys apart that are next to each other (reverse: %p)", async (reverse) => {
  await using db = await filled(0);
  const { rows } = db;
  const keys = [[], [0], [0, ...Array(70).fill(255)], [1], [1, 0]].map((bytes) => Uint8Array.from(bytes));
  await rows.putMany(
    keys.flatMap((key, at) => [
      [key, { n: 1 }],
      [Uint8Array.of(2, at), { n: at }],
    ]),
  );
  for (const query of [{}, BY_N, { orderBy: ["n", "other"], scan: true }].map((order) => ({ ...order, reverse })))
    for (let limit = 1; limit < 2 * keys.length; limit++) {
      const { entries, cursor } = await rows.find({ ...query, limit });
      expect(await rows.find({ ...query, until: cursor })).toMatchObject({ entries, cursor: null });
    }
});

test("a search keeps the ranks of its cursor, and reads no value beyond it", async () => {
  await using db = await filled(0);
  await db.rows.indexes.create("byText", { fields: { text: "searchable" } });
  await db.rows.putMany(range(0, 20).map((key, n) => [key, { text: `jam ${"and ".repeat(n)}` }]));
  const ranked = { where: { $search: "jam" }, orderBy: "$relevance" };
  const until = await db.cursorAfter(3, ranked);
  await db.rows.put("new", { text: "jam jam" });
  const page = await db.rows.find({ ...ranked, until });
  expect([keysOf(page), page.cursor, page.examined]).toEqual([["new", ...range(0, 3)], null, 4]);
  const after = await db.cursorAfter(1, ranked);
  expect(await refusalOf(db.rows.find({ ...ranked, after, until }))).toContain("different statistics");
});

test.each([
  ["n", 0.5, 2],
  ["n", 2, 2],
  ["n", 2.5, 1],
  ["n", undefined, 1],
  [["n", "other"], 2, 2],
  [["n", "other"], 2.5, 1],
])("a transaction by %j depends only on the rows up to it: a new %p gives %d runs", async (orderBy, n, runCount) => {
  await using db = await filled(10);
  await db.rows.indexes.create("byBoth", { fields: { n: "number", other: "string" } });
  const until = await db.cursorAfter(3, { orderBy });
  let runs = 0;
  await db.client.transaction(async (tx) => {
    const { entries } = await tx.bucket("rows").find({ orderBy, until });
    if (runs++ === 0) await db.rows.put("a", { n });
    await tx.bucket("0").put("count", entries.length);
  });
  expect(runs).toBe(runCount);
});

test("delete removes the rows up to it, but none that moves beyond it meanwhile", async () => {
  await using db = await filled(8);
  const until = await db.cursorAfter(4);
  const { query } = KeyCalls.prototype;
  using pages = spyOn(KeyCalls.prototype, "query");
  pages.mockImplementationOnce(async function (...given) {
    const page = await query.apply(this, given);
    await db.rows.putMany([
      [keyOf(1), { n: 100 }],
      [keyOf(2), { n: 0 }],
    ]);
    return page;
  });
  expect(
    await db.client
      .bucket("rows")
      .find({ ...BY_N, until })
      .delete(),
  ).toBe(3);
  expect(keysOf(await db.rows.find({}))).toEqual([keyOf(1), ...range(4, 8)]);
});

test("two live pages of a list with 'load more' show each row once while rows arrive", async () => {
  await using db = await filled(9);
  const newest = { ...BY_N, reverse: true };
  const rows = db.client.bucket("rows");
  const cursor = await db.cursorAfter(3, newest);
  const upper = rows.find({ ...newest, until: cursor }).live();
  const lower = rows.find({ ...newest, after: cursor, limit: 3 }).live();
  const next = async (pages) => keysOf((await pages.next()).value).join(" ");
  expect([await next(upper), await next(lower)]).toEqual(["k007 k006 k005", "k004 k003 k002"]);
  await rows.put("top", { n: 8 });
  expect(await next(upper)).toBe("top k007 k006 k005");
  await rows.delete("k005");
  expect(await next(upper)).toBe("top k007 k006");
  await rows.put("k007", { n: 4.5 });
  expect([await next(upper), await next(lower)]).toEqual(["top k006", "k007 k004 k003"]);
});

test("a live page fails as soon as it cannot reach it", async () => {
  await using db = await filled(9);
  const pages = db.rows.find({ ...BY_N, until: await db.cursorAfter(3), limit: 3 }).live();
  expect(keysOf((await pages.next()).value)).toEqual(range(0, 3));
  await db.rows.put("new", { n: 1 });
  expect(await refusalOf(pages.next())).toStartWith("TOO_LARGE a live page must reach until");
});
