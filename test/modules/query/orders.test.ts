/** Every plan of an order gives the pages of a sorted list, forward and backward, in steps of any size. */
import { expect, test } from "bun:test";
import fc from "fast-check";
import { caught, EnvelopeError } from "../../../src/core/errors.ts";
import { parseDefinition } from "../../../src/indexing/definition.ts";
import { planQuery } from "../../../src/modules/query/plan/planner.ts";
import { scaled } from "../../scale.ts";
import { newSeed } from "../../seed.ts";
import { MemoryRows } from "./memory-rows.ts";
import { ALL_KEYS, alone, counting } from "./memory-runs.ts";
import { matches, sortedKeys } from "./order-model.ts";

const TYPES = { t: "string", a: "number", b: "string", c: "boolean" };
const INDEXES = ["a", "t", "ab", "ta", "tab", "abc", "tba"].map((names, at) => ({
  ...parseDefinition(names, { fields: Object.fromEntries([...names].map((name) => [name, TYPES[name]])) }),
  number: at + 1,
  listsStrays: true,
}));
const VALUES = {
  t: fc.constantFrom("x", "x", "x", "y", "z"),
  a: fc.constantFrom(-1.5, 0, 1, 1, 1, 1, 10),
  b: fc.constantFrom("", "a", "a", "ab", "b"),
  c: fc.boolean(),
};

const fieldValue = (name) =>
  fc.oneof(
    { weight: 24, arbitrary: VALUES[name] },
    { weight: 5, arbitrary: fc.constantFrom(undefined, null, []) },
    { weight: 3, arbitrary: fc.array(VALUES[name], { minLength: 2, maxLength: 3 }) },
    { weight: 2, arbitrary: fc.constantFrom(true, 1, "a", [1, "b"]) },
    { weight: name === "c" ? 1 : 0, arbitrary: fc.constant(Array(400).fill(true)) },
  );
const document = fc.record({ t: fieldValue("t"), a: fieldValue("a"), b: fieldValue("b"), c: fieldValue("c") });
const condition = (name) =>
  fc.oneof(
    VALUES[name],
    fc.record({ in: fc.array(VALUES[name], { maxLength: 3 }) }),
    fc.record({ gte: VALUES[name] }),
    fc.constant({ exists: true }),
  );
const seldom = (arbitrary) => fc.oneof(fc.constant(undefined), fc.constant(undefined), arbitrary);
const where = fc
  .record({
    t: fc.option(condition("t"), { nil: undefined, freq: 3 }),
    a: seldom(condition("a")),
    b: seldom(condition("b")),
  })
  .map((given) => JSON.parse(JSON.stringify(given)));
const list = fc
  .tuple(fc.constantFrom("a", "ab", "ab", "ba", "abc", "tab", "ac"), fc.array(fc.boolean(), { minLength: 3 }))
  .map(([names, reversed]) => [...names].map((field, at) => (reversed[at] ? { field, reverse: true } : field)));
const query = fc.record({
  where,
  orderBy: fc.oneof(fc.constantFrom("a", "b"), list, list),
  reverse: fc.boolean(),
  includeMissing: fc.constantFrom(undefined, undefined, false),
  limit: fc.constantFrom(1, 4, 15),
});

/** Plans the query for one index, or for none, and runs its first plan or a competitor. */
function pageOf(shards, indexes, options, { competitor = -1, isCount = false, ...how } = {}) {
  const planned = planQuery(indexes, { ...options, scan: indexes.length === 0 }, isCount ? counting() : ALL_KEYS);
  const [first] = planned.plans;
  const others = planned.competitorsOf(first);
  const plan = others[competitor % others.length] ?? first;
  return { ...alone(shards, planned, competitor < 0 ? first : plan, how), source: plan.source };
}

function filled(documents, shardCount, indexes = INDEXES) {
  const shards = Array.from({ length: shardCount }, () => new MemoryRows(indexes));
  for (const [at, [key, value]] of [...documents].entries()) shards[at % shardCount].put(key, value);
  return shards;
}

test("the pages of every plan equal a sorted list, and each previous page is the one before", () => {
  const seen = { merged: 0, nulls: 0 };
  const steps = fc.record({
    visitsMax: fc.constantFrom(1, 12, 1000),
    competitor: fc.integer({ min: -1, max: 2 }),
    wasteMax: fc.constantFrom(1, 20, 1000),
    asOld: fc.boolean(),
  });
  const documents = fc.array(document, { minLength: 10, maxLength: 45, size: "max" });
  const property = fc.property(
    documents,
    fc.array(query, { minLength: 3, maxLength: 3 }),
    steps,
    fc.nat(),
    (values, queries, how, pick) => {
      const model = new Map(values.map((value, n) => [`k${n}`, value]));
      const shards = filled(model, 1 + (pick % 2));
      for (const options of queries) {
        const { limit, orderBy } = options;
        const expected = sortedKeys(model, options);
        for (const indexes of [[], ...INDEXES.map((index) => [index, INDEXES[1], INDEXES[pick % INDEXES.length]])]) {
          const first = caught(() => pageOf(shards, indexes, options, how));
          if (first instanceof EnvelopeError && first.code === "NO_INDEX") continue;
          const pages = [first];
          while (pages.at(-1).cursor !== null && pages.length <= values.length)
            pages.push(
              pageOf(
                shards,
                indexes,
                { ...options, after: pages.at(-1).cursor },
                { ...how, competitor: (pages.length % 4) - 1 },
              ),
            );
          const keys = pages.flatMap((page) => page.keys);
          // The ties of a single name are in the order of the index.
          const sorted = (some) => (Array.isArray(orderBy) ? some : some.map((key) => expected.ranks.get(key)));
          expect(sorted(keys)).toEqual(sorted(expected.keys));
          expect(keys.toSorted()).toEqual(expected.keys.toSorted());
          expect(pages).toHaveLength(Math.max(1, Math.ceil(keys.length / limit)));
          expect(first.previous).toBeNull();
          for (let at = 1; at < pages.length; at++) {
            const back = pageOf(shards, indexes, { ...options, before: pages[at].previous }, how);
            expect([back.keys, back.cursor, back.previous]).toEqual([
              pages[at - 1].keys,
              pages[at - 1].cursor,
              pages[at - 1].previous,
            ]);
          }
          const offset = 1 + (pick % (keys.length + 2));
          const numbered = pageOf(shards, indexes, { ...options, offset }, how);
          expect(numbered.keys).toEqual(keys.slice(offset, offset + limit));
          const earlier = pageOf(shards, indexes, { ...options, before: numbered.previous }, how);
          expect(earlier.keys).toEqual(keys.slice(0, offset).slice(-limit));
          for (let at = 0; at < pages.length - 1; at++) {
            const start = pick % (at + 1);
            const bounds = { after: pages[start - 1]?.cursor, until: pages[at].cursor, limit: undefined };
            const ended = pageOf(shards, indexes, { ...options, ...bounds }, how);
            expect([ended.keys, ended.cursor]).toEqual([keys.slice(start * limit, (at + 1) * limit), null]);
          }
          const counted = caught(() => pageOf(shards, indexes, options, { ...how, isCount: true }));
          if (counted.code !== "NO_INDEX") expect(counted.count).toBe(keys.length);
          seen.merged += Number(first.source.fieldCount > 1);
          seen.nulls += Number(first.source.kind === "nullsLast");
        }
      }
    },
  );
  fc.assert(property, { seed: newSeed(), numRuns: scaled(60), endOnFailure: true, includeErrorInReport: true });
  if (seen.merged + seen.nulls === 0) throw new Error("no plan took its order from an index");
});

const MANY = new Map(
  Array.from({ length: 1500 }, (_, n) => [
    `k${n}`,
    { t: "x", a: n % 7 === 0 ? null : n % 3, b: n % 5 === 0 ? null : `${(n * 37) % 400}`, c: n % 2 === 0 },
  ]),
);

test.each([
  ["tab", [{ field: "a", reverse: true }, "b"]],
  ["tab", ["a", "b"]],
  ["tba", ["b", { field: "a", reverse: true }]],
  ["ta", "a"],
])("a page reads about as many values as it returns, with the index %s and the order %j", (name, orderBy) => {
  const indexes = INDEXES.filter((index) => index.name === name);
  const shards = filled(MANY, 1, indexes);
  for (const offset of [700, 1400]) {
    const options = { where: { t: "x" }, orderBy, limit: 20 };
    const { cursor, previous } = pageOf(shards, indexes, { ...options, offset }, { visitsMax: 1e6 });
    for (const page of [{ after: cursor }, { before: previous }].map((at) =>
      pageOf(shards, indexes, { ...options, ...at }),
    )) {
      expect(page.keys).toHaveLength(20);
      expect(page.examined).toBeLessThanOrEqual(30);
    }
  }
});

test("an index of an earlier release puts all values that it does not list last", () => {
  const model = new Map([
    ["p", { t: "x" }],
    ["q", { t: "x", a: 2 }],
    ["r", { t: "x", a: "text" }],
    ["s", { t: "x", a: 1 }],
  ]);
  for (const [name, where] of [
    ["a", {}],
    ["ta", { t: "x" }],
  ]) {
    const older = [{ ...INDEXES.find((index) => index.name === name), listsStrays: undefined }];
    expect(pageOf(filled(model, 1, older), older, { where, orderBy: "a" }).keys).toEqual(["s", "q", "p", "r"]);
  }
});

test("a query that names its index puts missing values last, and leaves other types out unless it asks for them", () => {
  const rows = { p: {}, q: { a: 2 }, r: { a: "text" }, s: { a: 1 } };
  const shards = filled(
    Object.entries(rows).map(([key, row]) => [key, { t: "x", ...row }]),
    1,
  );
  for (const [index, where] of [
    ["a", {}],
    ["ta", { t: "x" }],
    ["ta", { t: { in: ["x", "y"] } }],
  ]) {
    for (const [orderBy, includeMissing, keys] of [
      ["a", undefined, "sqp"],
      [["a", "b"], undefined, "sqp"],
      ["a", true, "sqpr"],
    ]) {
      const options = { index, where, orderBy, includeMissing };
      expect(pageOf(shards, INDEXES, options).keys.join("")).toBe(keys);
      expect(pageOf(shards, INDEXES, options, { isCount: true }).count).toBe(keys.length);
    }
  }
});

test("any bytes in a cursor give a page of matches, or are refused", () => {
  const model = new Map([...MANY].slice(0, 40));
  const shards = filled(model, 1);
  const bytes = fc.array(fc.constantFrom(0, 1, 3, 0x10, 0x20, 0x30, 0x50, 0xaf, 0xcf, 0xdf, 0xfe, 0xff), {
    maxLength: 9,
  });
  const property = fc.property(query, bytes, fc.constantFrom("after", "before", "until"), (options, position, side) => {
    const { cursor } = caught(() => pageOf(shards, INDEXES, { ...options, limit: 1 }));
    if (!cursor) return;
    const signature = Buffer.from(cursor, "base64url").subarray(0, 8);
    const forged = Buffer.from([...signature, ...position]).toString("base64url");
    const { keys } = pageOf(shards, INDEXES, { ...options, [side]: forged }, { visitsMax: 3 });
    expect(keys.filter((key) => !matches(options.where, model.get(key)))).toEqual([]);
  });
  fc.assert(property, { seed: newSeed(), numRuns: scaled(600), includeErrorInReport: true });
});

test.each([
  [{ orderBy: Array(9).fill("a") }, "at most 8 fields"],
  [{ orderBy: [1] }, "orderBy[0] is the name of a field"],
  [{ orderBy: ["a", { field: "b", descending: true }] }, 'orderBy[1] has no option "descending"'],
  [{ before: "x", after: "y" }, "after and before exclude each other"],
  [{ before: "x", offset: 1 }, "offset and before exclude each other"],
  [{ before: "x" }, "not a cursor of this query"],
  [{ orderBy: ["c", "b"] }, 'fields: { c: "string", b: "string" }'],
])("the query %j is refused", (options, message) => {
  expect(() => planQuery(INDEXES, options, ALL_KEYS)).toThrow(message);
});
