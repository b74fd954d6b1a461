/** Ranked search as its users see it: in a database, through a client, and with its refusals. */
import { expect, spyOn, test } from "bun:test";
import { connect, is } from "../../../src/client.ts";
import { MemoryAccount } from "../../../src/core/memory-pool.ts";
import { open } from "../../../src/embedded.ts";
import { parseDefinition } from "../../../src/indexing/definition.ts";
import { WIDE } from "../../../src/indexing/entry-format.ts";
import { planQuery } from "../../../src/modules/query/plan/planner.ts";
import { WrittenRows } from "../../../src/modules/query/run/written-rows.ts";
import { serve } from "../../cli/import/served-database.ts";
import { limitVisits } from "./counted-steps.ts";
import { longTest } from "../../scale.ts";

const TEXTS = { title: { type: "searchable", weight: 3 }, body: "searchable" };
const TICKETS = [
  ["long", { title: "Monday", body: "The printer on the third floor has a jam again, and nobody has come to see it" }],
  ["title", { title: "Printer jam", body: "Please send somebody to the third floor" }],
  ["split", { title: "Printers", body: "A jam in the 256 GB model, which runs C++ code" }],
  ["other", { title: "Jam", body: "There is none for breakfast in the C canteen" }],
];
const RANKED = { where: { $search: "printer jam" }, orderBy: "$relevance" };

const keysOf = ({ entries }) => entries.map(({ key }) => key);

async function ticketsIn(db, placement = "single") {
  await db.buckets.create("tickets", { placement });
  const tickets = db.bucket("tickets");
  await tickets.indexes.create("byText", { fields: TEXTS });
  await tickets.putMany(TICKETS);
  return tickets;
}

test.each(["single", "spread"])("a search over two fields ranks its hits in a bucket that is %s", async (placement) => {
  await using server = await serve({ shards: 2 });
  await using client = await connect({ nodes: [server.address] });
  const embedded = await ticketsIn(server.database, placement);
  for (const tickets of [embedded, client.bucket("tickets")]) {
    const found = (where, more = {}) => tickets.find({ where, orderBy: "$relevance", ...more }).then(keysOf);
    expect(await found(RANKED.where)).toEqual(["title", "split", "long"]);
    expect(await found(RANKED.where, { offset: 1, limit: 1 })).toEqual(["split"]);
    expect(await found({ title: is({ search: "jam" }) })).toEqual(["other", "title"]);
    expect(await found({ $search: "256gb c++ printer" })).toEqual(["split"]);
    expect(await found({ $search: "jam", $not: { $search: "floor" } })).toEqual(["other", "split"]);
    expect(await found({ $search: "?" })).toEqual([]);
    expect(await tickets.find(RANKED).count()).toBe(3);
    using _ = limitVisits(1);
    expect((await Array.fromAsync(tickets.find(RANKED))).map(({ key }) => key)).toEqual(["title", "split", "long"]);
  }
});

test("a transaction counts its own writes among the matches of several terms, and conflicts with a new one", async () => {
  await using db = await open({ path: ":memory:" });
  const tickets = await ticketsIn(db);
  const counts = [];
  await db.transaction(async (tx) => {
    const own = tx.bucket(tickets);
    await own.put("title", { title: "Mended" });
    await own.put("split", { title: "Printer", body: "Still a jam" });
    await own.put("new", { title: "Jam", body: "Printer" });
    counts.push(await own.find({ where: RANKED.where }).count());
    if (counts.length === 1) await tx.outside(() => tickets.put("late", { body: "printer jam" }));
  });
  expect(counts).toEqual([3, 4]);
  await expect(db.transaction((tx) => tx.bucket(tickets).find(RANKED))).rejects.toThrow("has no order by $relevance");
});

test("a transaction makes no entries for the words of its own long texts", async () => {
  await using db = await open({ path: ":memory:" });
  const tickets = await ticketsIn(db);
  using walks = spyOn(WrittenRows.prototype, "walk");
  await db.transaction(async (tx) => {
    await tx.bucket(tickets).put("new", { body: `printer jam ${Array.from({ length: 300 }, (_, n) => `w${n}`)}` });
    expect(await tx.bucket(tickets).find({ where: RANKED.where }).count()).toBe(4);
  });
  expect(walks.mock.calls.at(-1)[1].low).toEndWith(WIDE);
});

test("$search has the rules of its index also in a scan beyond the index's keys", async () => {
  await using db = await open({ path: ":memory:" });
  const notes = db.bucket("0");
  await notes.indexes.create("byText", { fields: TEXTS, prefix: "a/" });
  await notes.putMany(["a/1", "b/1"].map((key) => [key, { body: "Wi-Fi" }]));
  expect(await notes.find({ where: { $search: "wifi" }, scan: true }).count()).toBe(2);
});

longTest("a request keeps the bytes of its lists in its account", async () => {
  await using server = await serve({ shards: 2 });
  await using client = await connect({ nodes: [server.address] });
  const tickets = await ticketsIn(server.database, "spread");
  const body = Array.from({ length: 250 }, (_, n) => `aa${n} bb${n}`).join(" ");
  await tickets.putMany(Array.from({ length: 14 }, (_, n) => [String(n).padEnd(2000, "k"), { body }]));
  let keptBytes = 0;
  const { keep } = MemoryAccount.prototype;
  using _ = spyOn(MemoryAccount.prototype, "keep").mockImplementation(function (byteCount) {
    keep.call(this, byteCount);
    if (byteCount <= 0) keptBytes = Math.max(keptBytes, this.keptBytes);
  });
  const query = { where: { $search: "aa bb" }, orderBy: "$relevance", limit: 1 };
  expect((await client.bucket("tickets").find(query)).entries).toHaveLength(1);
  expect(keptBytes).toBeGreaterThan(14 * 500 * 2000);
});

const indexOf = (name, given, isRanked = true) => ({
  ...parseDefinition(name, given),
  number: name.length,
  isRanked: isRanked || undefined,
});
const BY_TEXT = indexOf("byText", { fields: TEXTS });
const OLDER = indexOf("older", { fields: { body: "searchable" } }, false);

test.each([
  [[OLDER], RANKED, /"older" cannot rank.*0\.11\.0.*under a new name, and drop this one/],
  [[indexOf("a", { fields: { body: "words" } }, false)], RANKED, "has the type words"],
  [[], RANKED, "$search reads an index with searchable fields"],
  [
    [],
    { ...RANKED, where: { body: is({ search: "a" }) }, scan: true },
    /indexes.create\("by_body".*"searchable" } }\)$/,
  ],
  [[BY_TEXT, OLDER], RANKED, /indexes "byText", "older"; name one/],
  [[indexOf("a", { fields: TEXTS, separate: true })], RANKED, "use search on one of them"],
  [[indexOf("a", { fields: { tenant: "string", ...TEXTS } })], RANKED, /"a" would serve.* a string for \$\.tenant/],
  [[indexOf("a", { fields: TEXTS, prefix: "t/" })], RANKED, "covers only some keys"],
  [[BY_TEXT], { ...RANKED, reverse: true }, "has no reverse"],
  [[BY_TEXT], { ...RANKED, orderBy: ["$relevance", "title"] }, "stands alone"],
  [[BY_TEXT], { orderBy: "$relevance" }, "needs $search or search in where"],
  [[BY_TEXT], { ...RANKED, where: { $or: [RANKED.where, { n: 1 }] } }, "outside $or and $not"],
  [[BY_TEXT], { where: { $search: { search: "a" } } }, "where.$search is a string"],
])("a search that cannot run says why (%#)", (indexes, options, message) => {
  expect(() => planQuery(indexes, options, { readable: [""] })).toThrow(message);
});

test("an index that replaces an older one on the same field ranks without being named", () => {
  const indexes = [OLDER, indexOf("ranked", { fields: { body: "searchable" } })];
  const planned = (options) => planQuery(indexes, options, { readable: [""] }).plans;
  expect(planned(RANKED).map(({ index }) => index.name)).toEqual(["ranked"]);
  expect(planned({ where: RANKED.where }).map(({ index }) => index.name)).toEqual(["older", "ranked"]);
});
