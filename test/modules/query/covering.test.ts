/** An entry answers for the fields that it holds. That changes no result, and saves the reads of values. */
import { expect, mock, test } from "bun:test";
import { is } from "../../../src/client.ts";
import { byteString, utf8 } from "../../../src/core/bytes/bytes.ts";
import { caught } from "../../../src/core/errors.ts";
import { Random } from "../../../src/core/random.ts";
import { open } from "../../../src/embedded.ts";
import { parseDefinition } from "../../../src/indexing/definition.ts";
import { planQuery } from "../../../src/modules/query/plan/planner.ts";
import { scaled } from "../../scale.ts";
import { newSeed } from "../../seed.ts";
import { limitVisits } from "./counted-steps.ts";
import { MemoryRows } from "./memory-rows.ts";
import { ALL_KEYS, alone, raced, termsOf } from "./memory-runs.ts";

const LONG = "x".repeat(300);
const NEWEST = { listsStrays: true, listsMissing: true };
const indexOf = (fields, number: number, flags = NEWEST) => ({
  ...parseDefinition(`index${number}`, { fields }),
  ...{ number, ...flags },
});
const INDEXES = [
  indexOf({ t: "number", s: "string", n: "number" }, 1),
  indexOf({ t: "number", n: "number", b: "boolean" }, 2),
  indexOf({ t: "number", n: "number", s: "string" }, 3, { listsStrays: true }),
  indexOf({ t: "number", s: "string", n: "number" }, 4, {}),
  indexOf({ t: "number", s: { type: "string", caseSensitive: false }, n: "number" }, 5),
  indexOf({ t: "number", s: { type: "string", separator: "," }, n: "number" }, 6),
  indexOf({ n: "number", s: "string" }, 7),
  indexOf({ s: "string" }, 8),
];
const USUAL = {
  t: [1, 1, 1, 2],
  s: ["", "a", "A", "a,b", "b", "\0", `${LONG}a`, `${LONG}b`, `${LONG}c`],
  n: [-300, -2.5, 0, 0.001, 5, 5, 1200, 1e21, 1e-20, 0.1 + 0.2],
  b: [true, false],
};
const OTHERS = [undefined, null, [], {}, "5x", 5, true, [[5]]];

function anyDocument(random: Random, oddness: number) {
  const anyValue = (usual) => {
    const one = random.pick(usual);
    if (!random.chance(oddness)) return one;
    return random.pick([[one], [one, one], [one, random.pick(usual)], [one, random.pick(OTHERS)], ...OTHERS]);
  };
  return Object.fromEntries(Object.entries(USUAL).map(([name, usual]) => [name, anyValue(usual)]));
}

function anyCondition(random: Random) {
  const name = random.pick(["s", "n", "n", "b"]);
  const [one, other] = [random.pick(USUAL[name]), random.pick(USUAL[name])];
  const ofText = [{ endsWith: "b" }, { contains: "," }, { eq: "A", caseSensitive: false }, { words: "a" }];
  const usual = [one, null, { ne: one }, { in: [one, other] }, { gt: one }, { lte: one }, { exists: true }];
  return { [name]: random.pick(name === "s" ? [...usual, ...ofText] : usual) };
}

function anyQuestion(random: Random) {
  const some = () => anyCondition(random);
  const where = {
    ...random.pick([{ t: 1 }, { t: 1 }, { t: { in: [1, 2] } }, { t: null }, {}]),
    ...random.pick([{}, {}, some(), { ...some(), ...some() }, { $or: [some(), some()] }, { $not: some() }]),
  };
  const field = () => random.pick(["s", "n", "n", "b"]);
  const options = { where, prefix: random.pick(["", "", "k1"]) };
  if (random.chance(0.5)) {
    const name = random.pick(["count", "sum", "average", "min", "max", "min", "max"]);
    return [options, { function: name, field: field(), by: random.chance(0.3) ? field() : null }];
  }
  const page = { limit: random.pick([1, 3, 300]), offset: random.pick([0, 0, 4, 9, 30]), keysOnly: random.chance(0.4) };
  const orderBy = [field(), field()].slice(random.below(2)).map((one) => ({ field: one, reverse: random.chance(0.5) }));
  return [{ ...options, ...page, orderBy, includeMissing: random.chance(0.7) }, undefined];
}

const outcomeOf = ({ page, cursor, previous, count }, total) =>
  total
    ? (page.totals?.results(count) ?? count)
    : [page.hits.map(({ key, value }) => byteString(key) + byteString(value)), cursor, previous];

test("each plan gives the pages and totals of a scan of the keys, with and without stale entries", () => {
  const seed = newSeed();
  let unreadCount = 0;
  for (let round = 0; round < scaled(400); round++) {
    const random = new Random(seed + round);
    const shards = Array.from({ length: random.pick([1, 1, 2]) }, () => new MemoryRows(INDEXES));
    const [oddness, keyCount] = [random.pick([0, 0.1, 0.4]), random.pick([24, 24, 16])];
    for (let at = 0; at < 24; at++)
      shards[(at % keyCount) % shards.length].put(`k${at % keyCount}`, anyDocument(random, oddness), at);
    for (let left = 12; left > 0; left--) {
      const [options, total] = anyQuestion(random);
      const terms = termsOf(total);
      const wanted = outcomeOf(raced(shards, planQuery([], { ...options, scan: true }, terms)), total);
      // An index from before 0.2.0 may leave mistyped documents out of an order, which a count of groups has too.
      const isOrdered = total === undefined || (total.function === "count" && total.by !== null);
      for (const index of INDEXES.filter(({ listsStrays }) => listsStrays || !isOrdered)) {
        const planned = caught(() => planQuery([index], options, terms));
        if (planned.code !== undefined) continue;
        const visitsMax = random.pick([1, 9, 1000, 1000, "slow"]);
        const how = { visitsMax, wasteMax: random.pick([2, 1000, 1000]), asOld: random.chance(0.1) };
        const found = alone(shards, planned, planned.plans[0], how);
        const label = `seed ${seed + round}: ${JSON.stringify([index.name, options, total, how])}`;
        expect(outcomeOf(found, total), label).toEqual(wanted);
        unreadCount += Number(found.count > found.examined);
      }
    }
  }
  expect(unreadCount).toBeGreaterThan(20);
});

function orders(shardCount: number, further = {}): MemoryRows[] {
  const shards = Array.from({ length: shardCount }, () => new MemoryRows(INDEXES.slice(0, 1)));
  for (let at = 0; at < 300; at++)
    shards[at % shardCount].put(`k${at}`, { t: 1, s: `s${1000 + at}`, n: (at * 37) % 300, ...further });
  return shards;
}

function costOf(shards, options, total?, how = { visitsMax: 2048 }) {
  for (const rows of shards) rows.readCount = rows.walkedCount = 0;
  const planned = planQuery(shards[0].indexes, { where: { t: 1 }, ...options }, termsOf(total));
  const found = raced(shards, planned, how);
  const sumOf = (name: string) => shards.reduce((sum, rows) => sum + rows[name], 0);
  return { ...found, valueCount: sumOf("readCount"), entryCount: sumOf("walkedCount") };
}

test.each([1, 3])("in %d shards, a covered query reads only the values of its page", (shardCount) => {
  const shards = orders(shardCount);
  const rare = { where: { t: 1, n: { gt: 280 } } };
  for (const options of [rare, { orderBy: "n" }, { ...rare, orderBy: "n", reverse: true }, { offset: 200 }]) {
    // Each shard also reads the hit after the page.
    expect(costOf(shards, { ...options, limit: 3 }).valueCount).toBe(4 * shardCount);
    expect(costOf(shards, { ...options, keysOnly: true }).valueCount).toBe(0);
  }
  for (const name of ["count", "sum", "average", "min"])
    for (const by of [null, "s"]) expect(costOf(shards, rare, { function: name, field: "n", by }).valueCount).toBe(0);
  for (const [name, result] of Object.entries({ min: '"s1000"', max: '"s1299"' })) {
    const { page, entryCount } = costOf(shards, {}, { function: name, field: "s", by: null });
    expect([page.totals.results(0)[0].results[0], entryCount]).toEqual([result, shardCount]);
  }
});

test("the steps of an offset in one shard only count its hits, apart from the last", () => {
  const change = mock((answer) => answer);
  const { keys, valueCount } = costOf(orders(1), { offset: 250, limit: 1 }, undefined, { visitsMax: 32, change });
  const lengths = change.mock.calls.map(([{ hits }]) => hits.length);
  expect([keys, valueCount, lengths.length > 3, Math.max(...lengths)]).toEqual([["k250"], 2, true, 2]);
});

test("repeated offsets and counts pass remembered stretches, also beside arrays and between writes", async () => {
  const seed = newSeed();
  const random = new Random(seed);
  await using db = await open({ path: ":memory:", shards: 1 });
  const bucket = db.bucket("0");
  await bucket.indexes.create("byN", { fields: { n: "number" } });
  let numbers = Array.from({ length: 1500 }, (_, n) => n);
  await bucket.putMany(numbers.map((n) => [`${n}`, { n: n % 400 === 7 ? [n, n + 0.5] : n }]));
  for (let round = 0; round < 20; round++) {
    using _ = limitVisits(random.pick([4, 64, 2048]));
    const offset = random.below(1600);
    const page = await bucket.find({ orderBy: "n", offset, limit: 2 });
    const keysOf = ({ entries }) => entries.map(({ key }) => Number(key));
    expect(keysOf(page), `seed ${seed}`).toEqual(numbers.slice(offset, offset + 2));
    const earlier = page.previous && keysOf(await bucket.find({ orderBy: "n", before: page.previous, limit: 1 }));
    expect(earlier ?? [], `seed ${seed}`).toEqual(numbers.slice(0, offset).slice(-1));
    expect(await bucket.find({ where: { n: is({ gte: 0 }) } }).count(), `seed ${seed}`).toBe(numbers.length);
    const deleted = random.pick(numbers);
    numbers = numbers.filter((n) => n !== deleted);
    await bucket.delete(`${deleted}`);
  }
});

test("a sort whose winners are too long for one step gives the same page", () => {
  const shards = orders(1, { padding: "x".repeat(30_000) });
  const change = mock((answer) => answer);
  const { keys } = costOf(shards, { orderBy: "n", limit: 40 }, undefined, { visitsMax: 2048, change });
  expect(keys).toEqual(raced(shards, planQuery([], { orderBy: "n", limit: 40, scan: true }, ALL_KEYS)).keys);
  expect(Math.max(...change.mock.calls.map(([{ hits }]) => 30_000 * hits.length))).toBeLessThan(600_000);
});

test("a maximum under a narrow prefix does not walk the whole index", () => {
  const rows = new MemoryRows([INDEXES[7]]);
  for (let at = 0; at < 2000; at++) rows.put(at === 0 ? "own" : `k${at}`, { s: `s${at}` });
  const { page, entryCount } = costOf([rows], { where: {}, prefix: "own" }, { function: "max", field: "s", by: null });
  expect([page.totals.results(0)[0].results[0], entryCount < 500]).toEqual(['"s0"', true]);
});

test.each([INDEXES[1], INDEXES[2]])("a sum adds both numbers of [5, 5] in $name", (index) => {
  const rows = new MemoryRows([index]);
  rows.put("k", { t: 1, n: [5, 5] });
  expect(costOf([rows], {}, { function: "sum", field: "n", by: null }).page.totals.results(0)[0].results[0]).toBe("10");
});

test("a minimum and a maximum compare the strings that their entries cut", () => {
  const rows = new MemoryRows(INDEXES.slice(0, 1));
  for (const last of "abcdefgh") rows.put(last, { t: 1, s: LONG + last });
  const resultOf = (name) =>
    costOf([rows], {}, { function: name, field: "s", by: null }).page.totals.results(0)[0].results[0];
  expect(["min", "max"].map(resultOf)).toEqual([`"${LONG}a"`, `"${LONG}h"`]);
});

test.each(["1e99999", "[5, 1e99999]"])("a sum refuses %s, for which an entry has no room", (json) => {
  const rows = new MemoryRows(INDEXES.slice(0, 1));
  rows.put("k", utf8(`{"t":1,"s":"a","n":${json}}`));
  expect(() => costOf([rows], {}, { function: "sum", field: "n", by: null })).toThrow("digits beyond");
});

test.each([
  { where: { t: 1 }, keysOnly: true },
  { where: { t: 1 }, orderBy: ["n"] },
])("a transaction sees the expiry of its own write in the page of %j", async (query) => {
  await using db = await open({ path: ":memory:", shards: 1 });
  const expiresAt = new Date(4e12);
  await db.bucket("0").indexes.create("covering", { fields: { t: "number", s: "string", n: "number" } });
  const { entries } = await db.transaction(async (tx) => {
    await tx.bucket("0").put("own", { t: 1, s: "a", n: 1 }, { expiresAt });
    return await tx.bucket("0").find(query);
  });
  expect(entries).toMatchObject([{ key: "own", expiresAt }]);
});
