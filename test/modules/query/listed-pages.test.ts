/** A search by lists equals a model, whatever its shards and steps are: with ranks, without them, and as a count. */
import { expect, test } from "bun:test";
import fc from "fast-check";
import { parseDefinition } from "../../../src/indexing/definition.ts";
import { planQuery } from "../../../src/modules/query/plan/planner.ts";
import { scaled } from "../../scale.ts";
import { newSeed } from "../../seed.ts";
import { MemoryRows } from "./memory-rows.ts";
import { ALL_KEYS, alone, counting, raced } from "./memory-runs.ts";

const TITLE_WEIGHT = 3;
const WORDS = ["ant", "anteater", "antler", "bee", "beetle", "cat", "dog", "eel"];
/** The word of every text, and a value that is long enough to make the lists join the race soon. */
const [EVERYWHERE, PADDING] = ["the", "-".repeat(5000)];
const WIDE_TEXT = Array.from({ length: 8200 }, (_, n) => `w${n}`).join(" ");

const indexOf = (fields, flags = { isRanked: true }) => ({
  ...parseDefinition("byText", { fields }),
  ...{ number: 1, listsStrays: true, marksStale: true, ...flags },
});
const TEXTS = { title: { type: "searchable", weight: TITLE_WEIGHT }, body: "searchable" };
const RANKED = indexOf({ tenant: "string", ...TEXTS });
const WITH_TAGS = indexOf({ tenant: "string", ...TEXTS, tags: "number" });
const OLDER = ["searchable", "words"].map((body) => indexOf({ tenant: "string", body }, {}));

const text = (maxLength) => fc.array(fc.constantFrom(...WORDS), { maxLength }).map((words) => words.join(" "));
const document = fc.record({
  tenant: fc.constantFrom("a", "a", "a", "b"),
  title: text(2),
  body: text(9).map((body) => `${EVERYWHERE} ${body}`),
  tags: fc.uniqueArray(fc.nat(4), { maxLength: 3 }),
  n: fc.nat(3),
});
const documents = fc.array(document, { minLength: 10, maxLength: 40, size: "max" });
const search = fc.uniqueArray(fc.constantFrom("ant", "antl", "be", "cat", "d", "the", "zebra"), {
  minLength: 1,
  maxLength: 3,
});
const layout = fc.record({
  shardCount: fc.integer({ min: 1, max: 3 }),
  visitsMax: fc.constantFrom(1, 10, 1000),
  limit: fc.constantFrom(2, 7, 100),
});

/** `way` chooses the walk or the posting lists instead of their race. */
function pageOf(shards, index, options, { way = "race", isCount = false, countBy = null, ...how } = {}) {
  const planned = planQuery([index], options, isCount || countBy ? counting(countBy) : ALL_KEYS);
  const [first] = planned.plans;
  if (way === "race") return raced(shards, planned, how);
  return alone(shards, planned, (way === "lists" && planned.competitorsOf(first)[0]) || first, how);
}

/** All pages forward. Each previous page must be the one before, and `until` must join the earlier pages. */
function allKeys(shards, index, options, how = {}) {
  const pages = [pageOf(shards, index, options, how)];
  while (pages.at(-1).cursor !== null && pages.length < 100) {
    const next = pageOf(shards, index, { ...options, after: pages.at(-1).cursor }, how);
    expect(pageOf(shards, index, { ...options, before: next.previous }, how).keys).toEqual(pages.at(-1).keys);
    const ended = pageOf(shards, index, { ...options, until: pages.at(-1).cursor, limit: undefined }, how);
    expect([ended.keys, ended.cursor]).toEqual([pages.flatMap(({ keys }) => keys), null]);
    pages.push(next);
  }
  return { keys: pages.flatMap(({ keys }) => keys), isListed: pages.some(({ isListed }) => isListed) };
}

function filled(model, index, shardCount = 1) {
  const shards = Array.from({ length: shardCount }, () => new MemoryRows([index]));
  for (const [at, [key, value]] of [...model].entries()) shards[at % shardCount].put(key, value, 1 + at);
  return shards;
}

const modelOf = (values) => new Map(values.map((value, n) => [`k${n}`, value]));
const wordsIn = (some) => some.split(" ").filter(Boolean);
const weighed = ({ title, body }, counts) =>
  TITLE_WEIGHT * wordsIn(title).filter(counts).length + wordsIn(body).filter(counts).length;
const frequency = (value, term) => weighed(value, (word) => word.startsWith(term));
const lengthCode = (value) => Math.floor(8 * Math.log2(weighed(value, () => true)) + 1e-9);

/** The scores of the tenant's matches. Of two rarest terms, the longer one gives the typical length. */
function scoresOf(model, tenant, terms) {
  const own = [...model].filter(([, value]) => value.tenant === tenant);
  const lists = terms
    .toSorted((a, b) => b.length - a.length)
    .map((term) => [term, own.filter(([, value]) => frequency(value, term) > 0)]);
  const [, rarest] = lists.toSorted(([, a], [, b]) => a.length - b.length)[0];
  const typical = rarest.reduce((sum, [, value]) => sum + lengthCode(value), 0) / rarest.length;
  const scoreOf = (value) =>
    lists.reduce((sum, [term, list]) => {
      const damping = 1.2 * (0.25 + 0.75 * 2 ** ((lengthCode(value) - typical) / 8));
      return (
        sum + (Math.log(200_000 / list.length) ** 2 * frequency(value, term) * 2.2) / (frequency(value, term) + damping)
      );
    }, 0);
  const matches = own.filter(([, value]) => terms.every((term) => frequency(value, term) > 0));
  return new Map(matches.map(([key, value]) => [key, scoreOf(value)]));
}

const rankedQuery = (terms, more = {}) => ({ where: { tenant: "a", $search: terms, ...more }, orderBy: "$relevance" });

test("ranked pages hold each match once, by BM25, and depend neither on shards nor on other tenants or fields", () => {
  const property = fc.property(documents, search, layout, fc.boolean(), (values, terms, how, isFiltered) => {
    const model = modelOf(values);
    const options = rankedQuery(terms.join(" "), isFiltered ? { n: { gt: 0 } } : {});
    const { keys } = allKeys(
      filled(model, WITH_TAGS, how.shardCount),
      WITH_TAGS,
      { ...options, limit: how.limit },
      { visitsMax: how.visitsMax },
    );
    const scores = scoresOf(model, "a", terms);
    expect(keys.toSorted()).toEqual([...scores.keys()].filter((key) => !isFiltered || model.get(key).n > 0).sort());
    // The statistics are rounded.
    for (let at = 1; at < keys.length; at++)
      expect(scores.get(keys[at])).toBeLessThan(1.001 * scores.get(keys[at - 1]));
    const alone = [...model].filter(([, { tenant }]) => tenant === "a");
    expect(pageOf(filled(alone, RANKED), RANKED, options).keys).toEqual(keys);
  });
  fc.assert(property, { seed: newSeed(), numRuns: scaled(400) });
});

test("pages and counts by lists equal those of a walk, also with older indexes and stale entries", () => {
  const order = fc.constantFrom({}, { reverse: true }, { orderBy: "n" }, { where: { n: { lt: 3 } } }, { prefix: "k1" });
  let listedCount = 0;
  const property = fc.property(
    documents,
    fc.oneof(fc.constant([]), fc.array(document, { maxLength: 4 })),
    search,
    layout,
    order,
    fc.constantFrom(RANKED, WITH_TAGS, ...OLDER),
    (values, later, terms, { shardCount, visitsMax, limit }, more, index) => {
      const model = modelOf(values.map((value) => ({ ...value, PADDING })));
      const shards = filled(model, index, shardCount);
      for (const [key, value] of modelOf(later)) {
        shards[Number(key.slice(1)) % shardCount].put(key, value, 100);
        model.set(key, value);
      }
      const where = { tenant: { in: ["a", "b"] }, $search: terms.join(" "), ...more.where };
      const options = { ...more, where, limit: Math.max(limit, 10) };
      const listed = allKeys(shards, index, options, { visitsMax, way: "lists", asOld: limit === 7 });
      expect(allKeys(shards, index, options, { visitsMax }).keys).toEqual(listed.keys);
      const walked = pageOf(shards, index, { ...options, limit: 100 }, { way: "walk" });
      const isMatch = ([key, value]) =>
        key.startsWith(more.prefix ?? "") &&
        (!more.where || value.n < 3) &&
        terms.every((term) => frequency(index.isRanked ? value : { ...value, title: "" }, term) > 0);
      const matches = [...model].filter(isMatch);
      expect(listed.keys.toSorted()).toEqual(matches.map(([key]) => key).sort());
      expect([walked.isListed, walked.keys]).toEqual([false, listed.keys]);
      expect(pageOf(shards, index, options, { visitsMax, isCount: true }).page.matchCount).toBe(matches.length);
      const { groups } = pageOf(shards, index, options, { visitsMax, countBy: "tags" });
      expect(groups.values().reduce((sum, count) => sum + count, 0)).toBe(
        matches.flatMap(([, { tags }]) => tags).length,
      );
      listedCount += Number(listed.isListed && later.length === 0);
    },
  );
  fc.assert(property, { seed: newSeed(), numRuns: scaled(400) });
  expect(listedCount).toBeGreaterThan(0);
});

const ticket = (body, more = {}) => ({ tenant: "a", title: "", body, ...more });
const many = (count, bodyOf) => Array.from({ length: count }, (_, n) => ticket(bodyOf(n)));

test("a page reads about its hits, and a count reads no value, although most texts with one term lack the other", () => {
  const filler = Array.from({ length: 60 }, (_, n) => `${n.toString(36)}${(7 * n).toString(36)}x`).join(" ");
  const shards = filled(
    modelOf(
      many(120, (n) =>
        `${filler} ${n % 20 === 0 ? "antler bee" : n % 2 ? "antler bees" : "beef"}`.replace("bees", "bed"),
      ),
    ),
    RANKED,
  );
  const where = { tenant: "a", $search: "antler bee" };
  expect(pageOf(shards, RANKED, { where, orderBy: "$relevance", limit: 3 }).examined).toBe(4);
  const unranked = pageOf(shards, RANKED, { where });
  expect([unranked.keys.length, unranked.isListed]).toEqual([6, true]);
  // The walk has its head start in the race, and the lists then read the hits.
  expect(unranked.examined).toBeLessThan(40 + 6);
  expect(pageOf(shards, RANKED, { where }, { isCount: true })).toMatchObject({ examined: 0, page: { matchCount: 6 } });
});

test("a query without a search reads each text of its tenant once, and a count reads none", () => {
  const shards = filled(
    modelOf([...many(9, (n) => `ant bee w${n}`), ticket(""), ticket("ant", { tenant: "b" })]),
    RANKED,
  );
  const where = { tenant: "a" };
  for (const reverse of [false, true]) {
    const { keys, examined } = pageOf(shards, RANKED, { where, reverse });
    expect([new Set(keys).size, examined]).toEqual([10, 10]);
  }
  const counted = (more) => pageOf(shards, RANKED, { where: { ...where, ...more } }, { isCount: true });
  expect(counted({})).toMatchObject({ examined: 0, page: { matchCount: 10 } });
  expect(counted({ $search: "ant" })).toMatchObject({ examined: 0, page: { matchCount: 9 } });
  expect(counted({ $search: "ant", tenant: { in: ["a", "b"] } })).toMatchObject({
    examined: 0,
    page: { matchCount: 10 },
  });
  const longer = { ...indexOf({ tenant: "string", a: "number", b: "number" }), name: "byTenant", number: 2 };
  expect(planQuery([RANKED, longer], { where }, { readable: [""] }).plans[0].index.name).toBe("byTenant");
});

test("a count reads a value whose entries come from different writes", () => {
  const [shard] = filled(modelOf([ticket("ant bee")]), RANKED);
  // The text has lost one word and gained the other between the two lists.
  const entry = [...shard.spaces.entries].find(([key]) => key.includes("bee"))[1];
  entry.stampLow = 7;
  shard.spaces.values.set("k0", filled(modelOf([ticket("bee")]), RANKED)[0].spaces.values.get("k0"));
  shard.spaces.values.get("k0").stampLow = 7;
  const where = { tenant: "a", $search: "ant bee" };
  expect(pageOf([shard], RANKED, { where }, { isCount: true }).page.matchCount).toBe(0);
  expect(pageOf([shard], RANKED, { where, orderBy: "$relevance" }).keys).toEqual([]);
});

test("wide texts come last, on any page", () => {
  const wide = [ticket(`ant ${WIDE_TEXT}`), ticket(WIDE_TEXT), ticket(`ant bee ${WIDE_TEXT}`)];
  const shards = filled(modelOf([...wide, ticket("ant bee cat"), ticket("ant")]), RANKED, 2);
  for (const limit of [1, 3])
    expect(allKeys(shards, RANKED, { ...rankedQuery("ant"), limit }).keys).toEqual(["k4", "k3", "k0", "k2"]);
  expect(pageOf(shards, RANKED, rankedQuery("w8199 bee")).keys).toEqual(["k2"]);
  expect(pageOf(shards, RANKED, rankedQuery("ant bee"), { isCount: true }).page.matchCount).toBe(2);
});

/** Makes each document with the word count for so many. */
const multiplying = (word, factor) => ({
  change: (answer, { scan }) =>
    scan.kind === "postings" && scan.ranges[0].low.endsWith(word)
      ? { ...answer, matchCount: factor * answer.matchCount }
      : answer,
});

test("a term with over 100,000 documents is only tested, and a search of such terms is unranked", () => {
  const bodies = ["the the the the ant", "ant", "the ant ant bee bee", "the cat", "the"];
  const shards = filled(modelOf(bodies.map((body) => ticket(body))), RANKED, 2);
  const keysOf = (terms, factor) =>
    allKeys(shards, RANKED, { ...rankedQuery(terms), limit: 1 }, multiplying("the", factor)).keys;
  expect(keysOf("the", 25_000)).toEqual(["k0", "k4", "k3", "k2"]);
  expect(keysOf("the", 25_001)).toEqual(["k0", "k2", "k3", "k4"]);
  expect(keysOf("the ant", 25_001)).toEqual(["k2", "k0"]);
});

test("later pages keep the statistics of the first, until a term has become far too common", () => {
  const shards = filled(modelOf(["ant bee", "ant ant bee", "ant bee bee", "ant"].map((body) => ticket(body))), RANKED);
  const options = { ...rankedQuery("ant bee"), limit: 1 };
  const { keys, cursor } = pageOf(shards, RANKED, options);
  const rest = (how) => pageOf(shards, RANKED, { ...options, limit: 9, after: cursor }, how).keys;
  expect([keys, rest()]).toEqual([["k2"], ["k1", "k0"]]);
  expect(pageOf(shards, RANKED, options, multiplying("bee", 30_000)).keys).toEqual(["k1"]);
  expect(rest(multiplying("bee", 60_000))).toEqual(["k1", "k0"]);
  expect(() => rest(multiplying("bee", 70_000))).toThrow("a term has become too common");
  expect(() => pageOf(shards, RANKED, { ...rankedQuery("ant cat"), after: cursor })).toThrow(
    "not a cursor of this query",
  );
});

test("an empty search with an offset has an empty previous page", () => {
  const shards = filled(modelOf([ticket("ant")]), RANKED);
  const { previous } = pageOf(shards, RANKED, { ...rankedQuery("zebra"), offset: 20 });
  expect(pageOf(shards, RANKED, { ...rankedQuery("zebra"), before: previous }).keys).toEqual([]);
});

test("a damaged cursor gives at most a page of matches", () => {
  const shards = filled(modelOf(many(6, (n) => "ant ".repeat(1 + n))), RANKED);
  const options = { ...rankedQuery("ant"), limit: 2 };
  const signature = Buffer.from(pageOf(shards, RANKED, options).cursor, "base64url").subarray(0, 8);
  const property = fc.property(
    fc.uint8Array({ maxLength: 12 }),
    fc.constantFrom("after", "before", "until"),
    (bytes, side) => {
      const given = { ...options, [side]: Buffer.concat([signature, bytes]).toString("base64url") };
      expect(pageOf(shards, RANKED, given).keys.length).toBeLessThanOrEqual(2);
    },
  );
  fc.assert(property, { seed: newSeed(), numRuns: 100 });
});
