/** Every plan of a random query gives what a filter over all documents gives, in pages and in steps of any size. */
import { expect, test } from "bun:test";
import fc from "fast-check";
import { allocatedBytes } from "../../../src/core/bytes/allocation.ts";
import { byteString, EMPTY_BYTES, utf8 } from "../../../src/core/bytes/bytes.ts";
import { caught, EnvelopeError } from "../../../src/core/errors.ts";
import { auditStep, violationIn } from "../../../src/indexing/audit.ts";
import { parseDefinition } from "../../../src/indexing/definition.ts";
import { documentOf } from "../../../src/indexing/json-document.ts";
import { planQuery } from "../../../src/modules/query/plan/planner.ts";
import { signatureOfSource } from "../../../src/modules/query/plan/sources.ts";
import { runSource } from "../../../src/modules/query/run/source-run.ts";
import { jsonOfValue } from "../../../src/indexing/value-format.ts";
import { rangeOfPrefix } from "../../../src/indexing/rows.ts";
import { EntryPortion } from "../../../src/modules/query/shard/entry-portion.ts";
import { changesOfStep } from "../../../src/modules/query/shard/upkeep.ts";
import { MemoryRows } from "./memory-rows.ts";
import { ALL_KEYS, alone, counting } from "./memory-runs.ts";
import { newSeed } from "../../seed.ts";
import { longTest, scaled } from "../../scale.ts";

const LONG = "x".repeat(300);
const INDEXES = [
  { fields: { s: "string", n: "number" } },
  { fields: { n: "number" } },
  { fields: { b: "boolean", s: "string", n: "number" } },
  { fields: { s: "string", n: "number", b: "boolean" }, separate: true },
  { fields: { n: "string" }, prefix: "k1" },
  { fields: { b: "number" }, prefix: "other" },
  { fields: { t: "words" } },
  { fields: { b: "boolean", t: "words", n: "number" } },
  { fields: { s: "string", n: "number", b: "boolean" } },
  { fields: { t: "searchable" } },
  { fields: { b: "boolean", t: "searchable", n: "number" } },
  { fields: { s: "string", t: "searchable" } },
].map((given, at) => ({ ...parseDefinition(`index${at}`, given), number: at + 1, listsStrays: true }));
const OPERANDS = {
  s: fc.constantFrom("", "a", "ab", "b", "é", `${LONG}a`, `${LONG}b`),
  n: fc.constantFrom(-2, -0.5, 0, 1, 1.5, 10),
  b: fc.boolean(),
  t: fc.constantFrom("", "?", "a", "AB", "ab, ac", "b a", "Äbc-b", "b abcde", "abcdf"),
};

const COUNT = { kind: "totals", parts: counting().parts };

const listOf = (document, name) => [document[name]].flat().filter((value) => value !== undefined && value !== null);

const wordsIn = (text) => (typeof text === "string" && text.toLowerCase().replace("ä", "a").match(/\w+/g)) || [];

function holds(where, document): boolean {
  return Object.entries(where).every(([name, condition]) => {
    if (name === "$or") return condition.some((one) => holds(one, document));
    if (name === "$not") return !holds(condition, document);
    const values = listOf(document, name);
    if (condition === null) return values.length === 0;
    if (typeof condition.search === "string") {
      const isFound = (term) => values.flatMap(wordsIn).some((word) => word.startsWith(term));
      return wordsIn(condition.search).length > 0 && wordsIn(condition.search).every(isFound);
    }
    if (condition.ne !== undefined) return !values.includes(condition.ne);
    return values.some((value) => meets(value, condition));
  });
}

function meets(value, condition): boolean {
  if (typeof condition !== "object") return value === condition;
  if (condition.in !== undefined) return condition.in.includes(value);
  const tests = { gt: (to) => value > to, gte: (to) => value >= to, lt: (to) => value < to, lte: (to) => value <= to };
  return Object.entries(condition).every(
    ([operator, operand]) =>
      typeof value === typeof operand && (tests[operator]?.(operand) ?? value.startsWith(operand)),
  );
}

function fieldValue(name: string) {
  const wide =
    name === "n" ? [{ weight: 1, arbitrary: fc.constant(Array.from({ length: 300 }, (_, n) => n / 4)) }] : [];
  if (name === "t")
    wide.push({ weight: 1, arbitrary: fc.constant(Array.from({ length: 300 }, (_, n) => `ab${n}`).join()) });
  return fc.oneof(
    { weight: 12, arbitrary: OPERANDS[name] },
    { weight: 3, arbitrary: fc.array(OPERANDS[name], { minLength: 1, maxLength: 3 }) },
    { weight: 2, arbitrary: fc.constantFrom(undefined, null, name === "s" ? 1 : "1") },
    { weight: 1, arbitrary: fc.constant([true, 1, "1"]) },
    ...wide,
  );
}

function condition(name: string) {
  const operand = OPERANDS[name];
  if (name === "t") return fc.record({ search: operand });
  const bounds = [{ gt: operand }, { lte: operand }, { gte: operand, lt: operand }];
  const others = [
    { in: fc.array(operand, { maxLength: 3 }) },
    { ne: operand },
    ...(name === "s" ? [{ startsWith: operand }] : []),
  ];
  return fc.oneof(operand, operand, fc.constant(null), ...[...bounds, ...others].map((one) => fc.record(one)));
}

const fields = (of) => fc.record({ s: of("s"), n: of("n"), b: of("b"), t: of("t") }, { requiredKeys: [] });
const document = fc.option(
  fc.record({ s: fieldValue("s"), n: fieldValue("n"), b: fieldValue("b"), t: fieldValue("t") }),
  {
    nil: undefined,
  },
);
const plain = fields(condition);
const where = fc.oneof(
  plain,
  plain,
  plain,
  fc.record({ t: condition("t") }),
  fc.record(
    { s: fc.record({ in: fc.array(OPERANDS.s, { minLength: 2 }) }), n: condition("n") },
    { requiredKeys: ["s"] },
  ),
  fc.record({ $or: fc.array(plain, { maxLength: 2 }) }),
  fc.record({ n: condition("n"), $not: plain }),
);
const query = fc.record(
  {
    where,
    orderBy: fc.constantFrom("n", "b"),
    reverse: fc.boolean(),
    includeMissing: fc.boolean(),
    prefix: fc.constant("k1"),
  },
  { requiredKeys: ["where"] },
);

/** The value by which a document is sorted: NaN if it has none. */
function rank({ where, orderBy, reverse }, value): number {
  const condition = where[orderBy] === null || where[orderBy]?.ne !== undefined ? undefined : where[orderBy];
  const own = listOf(value, orderBy)
    .filter((one) => condition === undefined || meets(one, condition))
    .map((one) => Number(one) + { boolean: -1000, number: 0, string: 1000 }[typeof one]);
  return own.length === 0 ? Number.NaN : (reverse ? Math.max : Math.min)(...own);
}

test("no unnamed index changes a result: all plans agree with a filter over all documents, also beside stale entries", () => {
  const writes = fc.array(fc.tuple(fc.nat(24), document), { maxLength: 40, size: "max" });
  const sizes = fc.record({
    offset: fc.nat(8),
    limit: fc.constantFrom(1, 3, 100),
    visitsMax: fc.constantFrom(1, 9, 1000, "slow"),
    wasteMax: fc.constantFrom(1, 1000),
    asOld: fc.boolean(),
  });
  let planCount = 0;
  const property = fc.property(
    writes,
    fc.array(query, { minLength: 4 }),
    sizes,
    (written, queries, { offset, limit, ...how }) => {
      const shards = [new MemoryRows(INDEXES), new MemoryRows(INDEXES)];
      for (const [at, [n, value]] of written.entries()) shards[n % 2].put(`k${n}`, value, at);
      const model = new Map(written.map(([n, value]) => [`k${n}`, value]));
      for (const options of queries) {
        const { orderBy, includeMissing = true, prefix = "", reverse } = options;
        const expected = [...model]
          .filter(([key, value]) => key.startsWith(prefix) && value !== undefined && holds(options.where, value))
          .filter(([, value]) => orderBy === undefined || includeMissing || !Number.isNaN(rank(options, value)));
        const scanning = planQuery([], { ...options, scan: true }, ALL_KEYS);
        const scanned = alone(shards, scanning, scanning.plans[0]);
        for (const scan of [false, true]) {
          const planned = caught(() => planQuery(INDEXES, { ...options, scan, limit }, ALL_KEYS));
          for (const plan of planned.plans ?? []) {
            const keys = [];
            for (let after = null, hasMore = true; hasMore; ) {
              const { page } = alone(shards, planned, plan, how, { after });
              keys.push(...page.hits.map(({ key }) => byteString(key)));
              [after, hasMore] = [page.hits.at(-1)?.position, page.hasMore];
              if (hasMore) expect(page.hits).toHaveLength(limit);
            }
            const numbered = alone(shards, planned, plan, how, { offset });
            expect(numbered.keys).toEqual(keys.slice(offset, offset + limit));
            expect(numbered.page.hasMore).toBe(offset + limit < keys.length);
            planCount += Number(plan.index !== null);
            expect(keys.toSorted()).toEqual(expected.map(([key]) => key).sort());
            expect(alone(shards, planned, plan, how, COUNT).count).toBe(keys.length);
            if (orderBy !== undefined && scan) expect(keys).toEqual(scanned.keys);
            if (orderBy === undefined || "$or" in options.where) continue;
            const ranks = keys.map((key) => rank(options, model.get(key)) * (reverse ? -1 : 1) + 0);
            expect(ranks).toEqual([...Float64Array.from(ranks).sort()]);
          }
        }
      }
    },
  );
  fc.assert(property, { seed: newSeed(), numRuns: scaled(40) });
  expect(planCount).toBeGreaterThan(100);
});

test("a competitor has the hits, the positions, the cursor, the count and the groups of its plan", () => {
  const conditions = fc.record(
    { s: condition("s"), n: condition("n"), b: condition("b"), t: condition("t") },
    { requiredKeys: ["n"] },
  );
  const questions = fc.tuple(query, conditions, fc.constantFrom(undefined, undefined, "s", "n"), fc.boolean());
  const documents = fc.array(document, { minLength: 20, maxLength: 40 });
  const indexes = fc.shuffledSubarray(INDEXES, { minLength: 3 });
  let hitCount = 0;
  const property = fc.property(documents, indexes, fc.array(questions, { minLength: 12 }), (values, all, asked) => {
    const shards = [new MemoryRows(INDEXES), new MemoryRows(INDEXES)];
    for (const [n, value] of values.entries()) shards[n % 2].put(`k${n}`, value);
    for (const [options, where, by, scan] of asked) {
      for (const terms of by ? [counting(by)] : [counting(), ALL_KEYS]) {
        const planned = caught(() => planQuery(all, { ...options, where, scan }, terms));
        for (const first of planned.plans ?? []) {
          const outcomeOf = (plan, request) => {
            const { page, cursor, count, groups } = alone(shards, planned, plan, { visitsMax: 9 }, request);
            hitCount += page.hits.length;
            return terms.total ? (groups ?? count) : [page.hits.map(({ position }) => position), cursor];
          };
          const after = terms.total ? null : (outcomeOf(first, { limit: 1 })[0][0] ?? null);
          // Only the competitor of a search may have its own order.
          const others = planned.competitorsOf(first).filter((other) => !where.t || other.source === first.lists);
          for (const other of others)
            for (const request of terms.total ? [{}] : [{}, { after, limit: 2 }])
              expect(outcomeOf(other, request)).toEqual(outcomeOf(first, request));
        }
      }
    }
  });
  fc.assert(property, { seed: newSeed(), numRuns: scaled(60) });
  expect(hitCount).toBeGreaterThan(0);
});

test("competitors are at most three, and each restricts a field that no earlier plan has together with its others", () => {
  const namesOf = (names: string[], options) => {
    const fieldsOf = (name) => Object.fromEntries([...name].map((field) => [field, "number"]));
    const all = names.map((name, at) => ({ ...parseDefinition(name, { fields: fieldsOf(name) }), number: at + 1 }));
    const { plans, competitorsOf } = planQuery(all, options, ALL_KEYS);
    return competitorsOf(plans[0]).map(({ index }) => index.name);
  };
  const where = { a: 1, b: 1, c: 1, d: 1, e: 1 };
  expect(namesOf(["a", "b", "c", "d", "e"], { where })).toEqual(["b", "c", "d"]);
  expect(namesOf(["ab", "a", "ba", "cd", "d", "bc", "x"], { where })).toEqual(["cd", "bc"]);
  expect(namesOf(["a", "b"], { where, index: "a" })).toEqual([]);
  expect(namesOf(["a", "b"], { where: { a: 1, b: { ne: 1 } } })).toEqual([]);
});

test.each([
  [{ where: { c: 1 } }, '"by_c", { fields: { c: "number" } }). With'],
  [{ orderBy: "at" }, '"by_at", { fields: { at: "string" } }), or with "number" or "boolean" if $.at has'],
  [
    { where: { c: 1 }, orderBy: "a.t" },
    '"by_c_a_t", { fields: { c: "number", "a.t": "string" } }), or with "number" or "boolean" if $.a.t has',
  ],
  [{ where: { at: { gt: 1 }, c: "x" }, orderBy: "at" }, '"by_c_at", { fields: { c: "string", at: "number" } }). With'],
  [{ where: { at: { gt: 1 } }, orderBy: "at" }, '"by_at", { fields: { at: "number" } }). With'],
])("the advice for %j is an index that also gives the order", (options, advice) => {
  expect(() => planQuery([], options, ALL_KEYS)).toThrow(advice);
});

const byValue = (groups) => new Map(groups.entries().map(([value, count]) => [JSON.parse(jsonOfValue(value)), count]));

/** Runs the first plan of a query. */
function run(rows, indexes, options, { terms = ALL_KEYS, ...how } = {}) {
  const planned = planQuery(indexes, options, terms);
  return alone([rows], planned, planned.plans[0], how);
}

test("every plan of countBy gives the groups of a filter over all documents", () => {
  const documents = fc.array(document, { maxLength: 30, size: "max" });
  const questions = fc.array(
    fc.tuple(fc.oneof(query, fc.constant({ where: {} })), fc.constantFrom("s", "n", "b", "t")),
  );
  const property = fc.property(documents, questions, fc.constantFrom(1, 1000, "slow"), (values, asked, visitsMax) => {
    const shards = [new MemoryRows(INDEXES), new MemoryRows(INDEXES)];
    for (const [n, value] of values.entries()) shards[n % 2].put(`k${n}`, value);
    for (const [options, field] of asked) {
      const { orderBy, includeMissing = true, prefix = "" } = options;
      const found = values
        .filter((value, n) => `k${n}`.startsWith(prefix) && value !== undefined && holds(options.where, value))
        .filter((value) => orderBy === undefined || includeMissing || !Number.isNaN(rank(options, value)));
      const expected = new Map();
      for (const value of found.flatMap((one) => [...new Set(listOf(one, field))]))
        expected.set(value, (expected.get(value) ?? 0) + 1);
      for (const scan of [false, true]) {
        const planned = caught(() => planQuery(INDEXES, { ...options, scan }, counting(field)));
        for (const plan of planned.plans ?? []) {
          expect(byValue(alone(shards, planned, plan, { visitsMax, asOld: scan }).groups)).toEqual(expected);
        }
      }
    }
  });
  fc.assert(property, { seed: newSeed(), numRuns: scaled(60) });
});

test.each([40, "slow"])("countBy counts an entry once if its step of %p visits ends at an earlier value", (visits) => {
  const rows = new MemoryRows(INDEXES);
  for (let n = 0; n < 6; n++) rows.put(`k${n}`, n % 2 ? { s: "z" } : { s: ["a", "b"], text: "x".repeat(30_000) });
  rows.put("k6", { s: "a" });
  const { groups } = run(rows, INDEXES, { index: "index0" }, { terms: counting("s"), visitsMax: visits });
  const counts = Object.fromEntries(byValue(groups));
  expect(counts).toEqual({ a: 4, b: 3, z: 3 });
});

test("merged ranges, two terms and counts by an indexed field read few values", () => {
  const rows = new MemoryRows(INDEXES);
  for (let n = 0; n < 200; n++) rows.put(`k${n}`, { s: "ab"[n % 2], n: n >> 1, t: n < 198 ? "san jose" : "san mateo" });
  const ask = (options, terms) => {
    rows.readCount = 0;
    const page = run(rows, INDEXES, { ...options, limit: 3 }, { terms, visitsMax: 2048 });
    expect(rows.readCount).toBeLessThan(terms === undefined ? 20 : 1);
    return page;
  };
  for (const index of ["index0", "index8", undefined]) {
    const options = { where: { s: { in: ["a", "b"] } }, orderBy: "n", reverse: true, index };
    const first = ask(options);
    expect([...first.keys, ...ask({ ...options, after: first.cursor }).keys].join()).toBe(
      "k199,k198,k197,k196,k195,k194",
    );
  }
  expect(ask({ where: { t: { search: "m san" } } }).keys).toEqual(["k198", "k199"]);
  expect([...ask({}, counting("s")).groups.values()]).toEqual([100, 100]);
});

test("ranges are merged by a field that has lists of values before and after it", () => {
  const rows = new MemoryRows(INDEXES);
  for (let n = 0; n < 8; n++) rows.put(`k${n}`, { s: n & 2 ? "a" : "long", n: n >> 2, b: n % 2 === 1 });
  const where = { s: { in: ["a", "long"] }, n: { in: [0, 1] }, b: { in: [true, false] } };
  const keys = [];
  for (let page = { cursor: undefined }; page.cursor !== null; keys.push(page.keys[0]))
    page = run(rows, INDEXES, { where, orderBy: "n", index: "index8", after: page.cursor, limit: 1 });
  expect(keys).toEqual(numbers(8).map((n) => `k${n}`));
});

test("an offset is skipped in bounded pages without values", () => {
  const { query, plans } = planQuery([], { offset: 25_000, limit: 1 }, ALL_KEYS);
  const steps = runSource(plans[0].source, [0], query);
  const asked = [];
  let next = steps.next([]);
  while (!next.done) {
    const { after, sink } = next.value[0].step;
    const { limit, keysOnly } = sink;
    asked.push([limit, keysOnly]);
    const positions = numbers(limit, after === null ? 0 : Number(after) + 1).map((n) => String(n).padStart(5, "0"));
    const hits = positions.map((position) => ({ position, key: utf8(position), value: EMPTY_BYTES }));
    next = steps.next([{ hits, matchCount: limit, reached: null }]);
  }
  expect(asked.join(" ")).toBe("10001,true 10001,true 5001,true 2,false");
  expect(next.value.hits.map(({ position }) => position)).toEqual(["25000"]);
});

test("numbered pages of a search race only plans of one order", () => {
  const ordersOf = (options) => {
    const { query, plans, competitorsOf } = planQuery([INDEXES[1], INDEXES[9]], options, ALL_KEYS);
    return [plans[0], ...competitorsOf(plans[0])].map(({ source }) => signatureOfSource(source, query.scope));
  };
  const where = { t: { search: "a" }, n: { gt: 0 } };
  const counts = (orders) => [orders.length, new Set(orders).size];
  expect(counts(ordersOf({ where }))).toEqual([2, 2]);
  expect(counts(ordersOf({ where, offset: 0 }))).toEqual([2, 1]);
  expect(counts(ordersOf({ where, orderBy: "n", offset: 5 }))).toEqual([2, 1]);
});

test("countBy refuses too many groups, and too long ones", () => {
  const groupsOf = (s) => {
    const rows = new MemoryRows(INDEXES);
    rows.put("k", { s }, 1, false);
    return [...run(rows, [], { scan: true }, { terms: counting("s"), visitsMax: 9 }).groups];
  };
  expect(groupsOf(numbers(10_000))).toHaveLength(10_000);
  expect(() => groupsOf(numbers(10_001))).toThrow("at most 10000 groups");
  expect(() => groupsOf("x".repeat(1 << 20))).toThrow("at most 1048576 bytes");
});

test("an index from before 0.2.0 gives the order only to a query that may not scan", () => {
  const older = [{ ...INDEXES[1], listsStrays: undefined }];
  expect(planQuery(older, { orderBy: "n" }, ALL_KEYS).plans[0].scan.sorted).toBeNull();
  expect(planQuery(older, { orderBy: "n", scan: true }, ALL_KEYS).plans.map(({ index }) => index)).toEqual([null]);
});

longTest("a value with 500,001 elements is tested like any other", () => {
  const rows = new MemoryRows(INDEXES);
  rows.put("long", { n: [...Array(500_000).fill(0), 2] });
  rows.put("short", { n: 1 });
  const keysOf = (n) => run(rows, INDEXES, { where: { n } }, { visitsMax: 100 }).keys;
  expect([keysOf(1), keysOf(2)]).toEqual([["short"], ["long"]]);
});

test("the best plan has the most equalities, and then the order", () => {
  const best = (options) => planQuery(INDEXES.slice(0, 3), options, ALL_KEYS).plans[0];
  expect(best({ where: { s: "a", n: { gt: 1 } }, orderBy: "n" })).toMatchObject({
    index: { number: 1 },
    scan: { sorted: null, isExact: true },
  });
  expect(best({ where: { b: true, s: "a" } }).index.number).toBe(3);
  expect(best({ orderBy: "n" }).index.number).toBe(2);
  expect(() => best({ where: { other: 1 }, orderBy: "n" })).toThrow("With the option scan");
  expect(() => best({ where: { n: "1" } })).toThrow("has $.n as a number, and the query has another type");
  const tags = { ...parseDefinition("byTag", { fields: { tags: { type: "string", separator: "," } } }), number: 1 };
  expect(() => planQuery([tags], {}, counting("tags"))).toThrow("name it in the option index");
  const after = btoa(
    `${signatureOfSource(best({ orderBy: "n" }).source, { isReverse: false, isBackward: false })}position`,
  );
  expect(() => best({ orderBy: "n", reverse: true, after })).toThrow("not a cursor of this query");
});

test("a check finds missing and stale entries", () => {
  const rows = new MemoryRows(INDEXES);
  rows.put("sound", { n: 1 });
  rows.put("changed", { n: 2 });
  rows.put("changed", { n: 3 }, 2, false);
  rows.put("other", { n: "1" });
  const pass = (pass) => auditStep(rows, INDEXES[1], { pass, from: null, visitsMax: 100 });
  expect(pass("values")).toMatchObject({ faultyKey: "changed", counts: { keys: 3, notIndexed: 1, missing: 1 } });
  expect(pass("entries")).toMatchObject({ faultyKey: "changed", counts: { entries: 3, stale: 1 } });
});

test("any options are planned or refused with an error of ours", () => {
  const key = fc.constantFrom(
    "s",
    "n",
    "$or",
    "$and",
    "$not",
    "in",
    "gt",
    "lt",
    "search",
    "words",
    "exists",
    "contains",
    "endsWith",
    "caseSensitive",
    "a[",
    "__proto__",
  );
  const anything = fc.anything({ key, maxDepth: 4, withBigInt: true, withDate: true, withTypedArray: true });
  const options = fc.record(
    { where: anything, orderBy: anything, after: anything, offset: anything, scan: fc.constant(true) },
    { requiredKeys: ["where", "scan"] },
  );
  const property = fc.property(options, (given) => {
    const outcome = caught(() => planQuery(INDEXES, given, ALL_KEYS));
    return outcome instanceof EnvelopeError || outcome.plans.length > 0;
  });
  fc.assert(property, { seed: newSeed(), numRuns: scaled(2000) });
});

test.each(
  [
    [{ n: { gte: Number.NaN } }, "where.n.gte is a string, a number or a boolean"],
    [{ $or: [{}, { n: { above: 1 } }] }, 'where.$or[1].n.above: "above" is no operator'],
    [{ s: undefined }, "where.s is a string, a number or a boolean"],
    [{ s: ["a"] }, "use the operator in"],
    [Array.from({ length: 100_000 }).reduce((inner) => ({ $not: inner }), {}), "nested deeper than 32"],
    [{ $or: Array.from({ length: 300 }, (_, n) => ({ n })) }, "256 conditions in all, at where.$or[256].n"],
  ].map(([where, message]) => ({ where, message })),
)("a filter is refused: $message", ({ where, message }) => {
  expect(() => planQuery(INDEXES, { where, scan: true }, ALL_KEYS)).toThrow(message);
});

const PAIRS = { ...parseDefinition("pairs", { fields: { a: "number", b: "number" }, unique: true }), number: 9 };
const numbers = (count: number, first = 0) => Array.from({ length: count }, (_, i) => first + i);

test("a transaction gets its first violation of a unique index, in blocks of any size", () => {
  const list = fc.uniqueArray(fc.nat(11), { maxLength: 4 });
  const value = fc.oneof(
    { weight: 15, arbitrary: fc.record({ a: list, b: list }) },
    { weight: 1, arbitrary: fc.constant({ a: numbers(20), b: numbers(20) }) },
  );
  const property = fc.property(fc.array(value, { maxLength: 10 }), fc.integer({ min: 1, max: 40 }), (values, size) => {
    const share = (one, other) => ["a", "b"].every((name) => one[name].some((n) => other[name].includes(n)));
    const codes = values.map((one, place) => {
      if (one.a.length === 20) return "TOO_LARGE";
      return values.slice(0, place).some((other) => share(one, other)) ? "DUPLICATE" : undefined;
    });
    const writes = values.map((one, place) => ({ key: `k${place}`, document: documentOf(utf8(JSON.stringify(one))) }));
    expect(violationIn(new MemoryRows(INDEXES), PAIRS, writes, size)?.error.code).toBe(codes.find(Boolean));
  });
  fc.assert(property, { seed: newSeed(), numRuns: scaled(1000) });
});

test("a duplicate of the first of thousands of entries is found", () => {
  const json = (n: number) => utf8(JSON.stringify({ a: numbers(16, 16 * (n % 10)), b: numbers(16) }));
  const writes = numbers(11).map((n) => ({ key: `k${n}`, document: documentOf(json(n)) }));
  expect(violationIn(new MemoryRows(INDEXES), PAIRS, writes.slice(0, 10))).toBeNull();
  expect(violationIn(new MemoryRows(INDEXES), PAIRS, writes)?.keys).toEqual(["k0", "k10"]);
});

test("a step of a build makes its entries in portions, and counts their memory", () => {
  const rows = new MemoryRows(INDEXES);
  for (const n of numbers(50)) rows.put(`k${n}`, { a: numbers(16), b: numbers(16) }, 1, false);
  const walk = { space: "values", ranges: [rangeOfPrefix("")], isReverse: false, from: null };
  const task = { index: { state: "building", definition: PAIRS }, walk };
  const before = allocatedBytes();
  const portions: string[][] = [];
  const store = { active: { warm() {} }, write: (version) => portions.at(-1).push(byteString(version.key())) > 0 };
  for (const portion of changesOfStep(rows, task, { through: null }, null, new EntryPortion().begin(1, 0))) {
    portions.push([]);
    portion.writeTo(store);
  }
  expect(Math.max(...portions.map(({ length }) => length))).toBeLessThan(5000);
  expect(new Set(portions.flat()).size).toBe(50 * 256);
  expect(portions.flat()).toHaveLength(50 * 256);
  expect(allocatedBytes() - before).toBeGreaterThan(50 * 256 * 100);
});
