/** A new index has an entry for each JSON value without its first field, so queries find those without a scan. */
import { expect, spyOn, test } from "bun:test";
import { Feature } from "../../../src/cluster/api/features.ts";
import { Random } from "../../../src/core/random.ts";
import { bytes, is, open, trusted } from "../../../src/embedded.ts";
import { ShardIndexes } from "../../../src/modules/query/shard/shard-indexes.ts";
import { unagreed } from "../../cluster/unagreed.ts";
import { LONG_OPEN_TIMEOUTS } from "../../long-timeouts.ts";
import { firstIfQuick, scaled } from "../../scale.ts";
import { newSeed } from "../../seed.ts";
import { until } from "../../until.ts";
import { awkwardDocument, awkwardQuery, INDEXES } from "./awkward-documents.ts";
import { limitVisits } from "./counted-steps.ts";

const ABSENT = is({ exists: false });
const BY_N = { fields: { n: "number", s: "string" } };
/** The values m1 to m5 lack `n`, and so does `wide`, which has too many elements for its own entry. */
const VALUES = {
  a: { n: 2 },
  b: { n: [1, 3] },
  m1: { s: "z" },
  m2: { n: null, s: "a" },
  m3: { n: [] },
  m4: { n: [null] },
  m5: 7,
  object: { n: {} },
  text: { n: "2" },
  wide: { n: new Array(300).fill(null) },
};
const MISSING_KEYS = ["m1", "m2", "m3", "m4", "m5", "wide"];

const keysOf = ({ entries }) => entries.map(({ key }) => key);

async function opened(shards = 1) {
  const db = await open({ path: ":memory:", shards, workers: 0, ...LONG_OPEN_TIMEOUTS });
  await db.buckets.create("docs", { placement: shards === 1 ? "single" : "spread" });
  return { db, docs: db.bucket("docs"), [Symbol.asyncDispose]: () => db.close() };
}

async function createOlder(bucket, name: string, definition: object) {
  using _ = unagreed(Feature.missingEntries);
  await bucket.indexes.create(name, definition);
}

/** The result of the work, and whether a shard has scanned keys for it. */
async function watched(work: () => PromiseLike<unknown>) {
  using steps = spyOn(ShardIndexes.prototype, "query");
  const value = await work();
  return [value, steps.mock.calls.some(([, { scan }]) => scan.kind === "keys")];
}

test("writes and builds give one entry to each missing value, which verify counts as not indexed", async () => {
  await using it = await opened();
  const { db, docs } = it;
  await docs.indexes.create("written", BY_N);
  await docs.putMany(Object.entries(VALUES));
  await db.bucket("docs", { codec: bytes }).put("raw", Uint8Array.of(0));
  await docs.indexes.create("built", BY_N);
  await createOlder(docs, "older", BY_N);
  const reports = () => Promise.all(["written", "built", "older"].map((name) => docs.indexes.verify(name)));
  const sound = (...counts: number[]) => counts.map((entries) => ({ ok: true, entries, notIndexed: 11 }));
  expect(await reports()).toMatchObject(sound(11, 11, 6));
  await docs.putMany(Object.entries({ a: {}, m1: { n: 1 }, m2: { n: true }, text: { s: "a" } }));
  await docs.put("m3", [], { ttlMs: 3_600_000 });
  expect(await reports()).toMatchObject(sound(11, 11, 6));
  await docs.put("m4", {}, { ttlMs: 1 });
  await docs.delete("m5");
  const missing = docs.find({ where: { n: ABSENT } });
  await until(async () => (await missing.count()) === 4);
  expect(keysOf(await missing)).toEqual(["a", "m3", "text", "wide"]);
  expect(await reports()).toMatchObject([9, 9, 6].map((entries) => ({ ok: true, entries })));
});

test.each([
  ["begins with words", { fields: { s: "words", n: "number" } }, 0],
  ["begins with searchable text", { fields: { s: "searchable" } }, 0],
  ["has a vector", { fields: { n: "number", v: { type: "vector", dimensions: 2 } } }, 0],
  ["has separate fields", { fields: { n: "number" }, separate: true }, 0],
  ["has words after another field", { fields: { n: "number", s: "searchable" } }, 1],
  ["is unique", { fields: { n: "number" }, unique: true }, 1],
])("the entries for missing values in an index that %s", async (_, definition, each) => {
  await using it = await opened();
  await it.docs.put("before", {});
  await it.docs.indexes.create("index", definition);
  await it.docs.put("after", { n: null });
  await it.db.transaction((tx) => tx.bucket("docs").putMany(Object.entries({ one: {}, other: {} })));
  expect(await it.docs.indexes.verify("index")).toMatchObject({ ok: true, entries: 4 * each, notIndexed: 4 });
});

test("missing values change no rank and no group", async () => {
  await using it = await opened();
  const { docs } = it;
  await docs.indexes.create("index", { fields: { n: "number", s: "searchable" } });
  await docs.putMany(Object.entries({ a: { n: 1, s: "jam jam" }, b: { n: 1, s: "a jam of paper" } }));
  const answers = async () => [
    (await docs.find({ where: { n: 1, $search: "jam" }, orderBy: "$relevance", limit: 1 })).cursor,
    await docs.find({}).countBy("n"),
  ];
  const before = await answers();
  await docs.putMany(Object.entries({ c: { s: "jam" }, d: { n: [], s: "jam" } }));
  expect(await answers()).toEqual(before);
});

test.each([1, 3])("in %d shards, only an older index scans keys for the missing values", async (shards) => {
  await using it = await opened(shards);
  const { docs } = it;
  await docs.putMany(Object.entries(VALUES));
  await createOlder(docs, "index", BY_N);
  const page = (options: object) => async () => keysOf(await docs.find(options));
  const calls = [
    [page({ orderBy: "n" }), ["b", "a", "text", "object", ...MISSING_KEYS]],
    [page({ orderBy: ["n", "s"], prefix: "m" }), ["m2", "m1", "m3", "m4", "m5"]],
    [page({ orderBy: "n", index: "index", reverse: true }), ["b", "a", ...MISSING_KEYS.toReversed()]],
    [page({ orderBy: "n", index: "index", includeMissing: true, offset: 7 }), ["object", "text", "wide"]],
    [page({ where: { n: ABSENT }, scan: true }), MISSING_KEYS],
    [() => docs.find({ where: { n: ABSENT }, scan: true }).count(), 6],
    [() => docs.find({ orderBy: "n" }).count(), 10],
    [() => docs.find({ orderBy: "n", index: "index" }).count(), 8],
  ];
  for (const [call, wanted] of calls) expect(await watched(call)).toEqual([wanted, true]);
  const explained = [{ orderBy: "n" }, { where: { n: ABSENT }, scan: true }].map((query) => docs.find(query));
  for (const query of explained) expect(await query.explain()).toMatch(/"index" is too old.*save the scan of the keys/);
  await docs.indexes.drop("index");
  await docs.indexes.create("index", BY_N);
  for (const [call, wanted] of calls) expect(await watched(call)).toEqual([wanted, false]);
  for (const query of explained) expect(await query.explain()).not.toContain("too old");
});

test("few missing values are found quickly beside an index of the order, and an array does not slow a count", async () => {
  await using it = await opened();
  const { docs } = it;
  await docs.indexes.create("byAt", { fields: { at: "number" } });
  await docs.indexes.create("byTags", { fields: { tags: "number" } });
  const tags = [...Array(20).keys()];
  await docs.putMany(Array.from({ length: 1000 }, (_, at) => [`k${at}`, at < 998 ? { at, tags } : { at }]));
  const page = await docs.find({ where: { tags: ABSENT }, orderBy: "at" });
  expect([keysOf(page), page.index]).toEqual([["k998", "k999"], "byTags"]);
  expect(page.examined).toBeLessThan(500);
  expect(await watched(() => docs.find({ orderBy: "tags" }).count())).toEqual([1000, true]);
});

test.each([
  ["a newcomer without the field", { orderBy: "n" }, "new", {}, 2],
  ["a newcomer with null", { where: { n: ABSENT } }, "new", { n: null }, 2],
  ["a value that loses the field", { where: { n: ABSENT } }, "a", {}, 2],
  ["a value that gets the field", { where: { n: ABSENT } }, "m1", { n: 1 }, 2],
  ["a wide newcomer", { where: { n: ABSENT } }, "new", VALUES.wide, 2],
  ["a newcomer within the page", { where: { n: ABSENT }, limit: 2 }, "m11", {}, 2],
  ["a newcomer behind the page", { where: { n: ABSENT }, limit: 2 }, "new", {}, 1],
  ["a newcomer outside the prefix", { orderBy: "n", prefix: "m" }, "new", {}, 1],
  ["a newcomer with the field", { where: { n: ABSENT } }, "new", { n: 1 }, 1],
  ["a newcomer without the field, under an older index", { orderBy: "n" }, "new", {}, 2],
])("the runs of a transaction that meets %s", async (name, query, key, value, wanted) => {
  await using it = await opened();
  const { db, docs } = it;
  await (name.includes("older") ? createOlder(docs, "index", BY_N) : docs.indexes.create("index", BY_N));
  await docs.putMany(Object.entries(VALUES));
  const queried = Promise.withResolvers<void>();
  const written = queried.promise.then(() => docs.put(key, value));
  let runCount = 0;
  await db.transaction(async (tx) => {
    runCount += 1;
    await tx.bucket("docs").find(query);
    queried.resolve();
    await written;
    await tx.bucket("docs").put("own", { n: 0 });
  });
  expect(runCount).toBe(wanted);
});

test("a transaction finds its own missing values, and a move keeps the entries", async () => {
  await using it = await opened(3);
  const { db, docs } = it;
  await docs.indexes.create("index", BY_N);
  await docs.putMany(Object.entries(VALUES));
  const missingIn = async (bucket) => keysOf(await bucket.find({ where: { n: ABSENT } }));
  const wanted = ["a", "m3", "m4", "m5", "wide"];
  await db.transaction(async (tx) => {
    await tx.bucket("docs").putMany(Object.entries({ a: {}, m1: { n: 1 } }));
    await tx.bucket("docs").delete("m2");
    expect(await missingIn(tx.bucket("docs"))).toEqual(wanted);
  });
  await db.buckets.move("docs", { shard: 1 });
  expect(await missingIn(docs)).toEqual(wanted);
  expect(await docs.indexes.verify("index")).toMatchObject({ ok: true, entries: 10 });
});

function missingQuery(random: Random) {
  const { where, ...options } = awkwardQuery(random);
  const field = random.pick(["s", "n", "b"]);
  const orderBy = random.pick([options.orderBy, field, [field, "n"], [{ field, reverse: true }, "s"]]);
  const lacking = { [field]: { exists: false } };
  return {
    ...options,
    where: trusted(random.pick([{}, {}, lacking, { ...where, ...lacking }, { ...lacking, "o.s": { exists: false } }])),
    orderBy,
    includeMissing: orderBy && random.pick([undefined, undefined, true, false]),
    index: random.chance(0.3) ? random.pick(Object.keys(INDEXES)) : undefined,
    scan: random.chance(0.5),
    limit: random.pick([3, 20, 200]),
  };
}

async function answersOf(bucket, query) {
  const pages = [await bucket.find(query)];
  while (pages.at(-1).cursor !== null) pages.push(await bucket.find({ ...query, after: pages.at(-1).cursor }));
  if (pages.length > 1) pages.push(await bucket.find({ ...query, before: pages.at(-1).previous }));
  pages.push(await bucket.find({ ...query, offset: 30 }));
  const totals = [bucket.find(query).count(), bucket.find(query).countBy("b"), bucket.find(query).max("n")];
  return [
    ...pages.map((page) => [keysOf(page).join(), page.cursor, page.previous]),
    ...(await Promise.all(totals.map((total) => total.catch(({ code }) => code)))),
  ];
}

test.each(firstIfQuick([1, 3]))(
  "in %d shards, generated queries keep their pages, cursors and totals",
  async (shards) => {
    const seed = newSeed() + shards;
    const random = new Random(seed);
    using _warnings = spyOn(process, "emitWarning").mockReturnValue();
    await using newer = await opened(shards);
    await using older = await opened(shards);
    const buckets = [newer, older].map(({ db }) => db.bucket("docs", { codec: bytes }));
    for (const [name, definition] of Object.entries(INDEXES)) {
      await buckets[0].indexes.create(name, definition);
      await createOlder(buckets[1], name, definition);
    }
    for (let round = 0; round < scaled(400); round++) {
      const rows = new Map(
        Array.from({ length: round ? 2 : 90 }, () => [`k${random.below(60)}`, awkwardDocument(random)]),
      );
      for (const bucket of buckets) await bucket.putMany([...rows]);
      const query = missingQuery(random);
      using _ = limitVisits(random.pick([16, 2048]));
      const found = await answersOf(buckets[0], query).catch(({ code }) => code);
      let wanted = await answersOf(buckets[1], query).catch(({ code }) => code);
      if (found === "NO_INDEX" && wanted === "NO_INDEX") continue;
      if (wanted === "NO_INDEX") wanted = await answersOf(buckets[1], { ...query, scan: true });
      // The entries also serve some totals that an older index refuses.
      const served = wanted.map((one, at) => (one === "NO_INDEX" ? found[at] : one));
      expect(found, `seed ${seed}: ${Bun.inspect(query, { depth: 5, compact: true })}`).toEqual(served);
    }
  },
);
