/** The judgement of the table of costs, and its record. `bun run costs` measures the cells. */
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { CELLS, type Cost, nameOf } from "./cells.ts";
import { faultsOf, LASTING } from "./lasting.ts";
import { EXCEPTIONS, LIMITS, TAKING_TURNS } from "./limits.ts";
import { decodeRecord, encodeRecord } from "./record-format.ts";
import {
  baselineOf,
  briefCells,
  brokenLimits,
  brokenRules,
  type Exception,
  improvements,
  needlessExceptions,
  regressions,
} from "./rules.ts";

const USUAL: Cost = { waits: 1.2, runs: 1, bytes: 100 };
const PLAIN = "incr / plain / a leader / 20 clients";
const CROWD = "incr / plain / a leader / 200 clients";
const SCHEMA = "incr / a schema / a leader / 20 clients";
const SCHEMA_ON_FOLLOWER = "incr / a schema / a follower / 20 clients";
const EXCEPTION: Exception = {
  rule: "set-ups",
  loads: ["incr"],
  setUps: ["a schema"],
  cost: { waits: 50 },
  reason: "",
};

/** A whole table, in which only the given cells are unusual. */
function tableOf(changes: Record<string, Partial<Cost>> = {}): Map<string, Cost> {
  return new Map(CELLS.map(nameOf).map((name) => [name, { ...USUAL, ...changes[name] }]));
}

test("a set-up may cost three times as much as the plain one, in each measure", () => {
  expect(brokenRules(tableOf({ [SCHEMA]: { waits: 3.6, runs: 3, bytes: 300 } }), [])).toEqual([]);
  expect(brokenRules(tableOf({ [SCHEMA]: { waits: 3.7, runs: 3.1, bytes: 301 } }), [])).toEqual([
    `${SCHEMA}: 3.7 waits, over 3 times the 1.2 of "plain"`,
    `${SCHEMA}: 3.1 runs, over 3 times the 1 of "plain"`,
    `${SCHEMA}: 301 bytes, over 3 times the 100 of "plain"`,
  ]);
});

test("eight cores may cost a quarter more than two, whatever the exceptions say", () => {
  const large = "order / eight cores / a leader / 20 clients";
  const exception = { ...EXCEPTION, loads: ["order"], setUps: ["eight cores"] };
  expect(brokenRules(tableOf({ [large]: { waits: 1.5 } }), [])).toEqual([]);
  expect(brokenRules(tableOf({ [large]: { waits: 1.6 } }), [exception])).toEqual([
    `${large}: 1.6 waits, over 1.25 times the 1.2 of "two cores"`,
  ]);
});

test("a set-up is compared with the plain one that has as many shards, in the same place", () => {
  const costs = tableOf({
    "incr / four shards / a leader / 20 clients": { waits: 10 },
    "incr / four shards with notifications / a leader / 20 clients": { waits: 30 },
    "incr / four shards with notifications / a follower / 20 clients": { waits: 30 },
  });
  expect(brokenRules(costs, [])).toEqual([expect.stringMatching(/a follower.* the 1.2 of "four shards"/)]);
});

test("with 200 clients, a request may cost three times as much as with 20", () => {
  expect(brokenRules(tableOf({ [CROWD]: { runs: 3 } }), [])).toEqual([]);
  expect(brokenRules(tableOf({ [CROWD]: { runs: 4 } }), [])).toEqual([
    `${CROWD}: 4 runs, over 3 times the 1 with 20 clients`,
  ]);
});

test.each(["all nodes", "one connection"])(
  "through %s, a request may cost three times as much as on a follower",
  (place) => {
    const name = `incr / plain / ${place} / 20 clients`;
    expect(brokenRules(tableOf({ [name]: { runs: 3 } }), [])).toEqual([]);
    expect(brokenRules(tableOf({ [name]: { runs: 4 } }), [])).toEqual([
      `${name}: 4 runs, over 3 times the 1 on a follower`,
    ]);
  },
);

test("a lasting load keeps 0.7 of its rate, and gets errors only if its clients take turns", () => {
  const judged = (rates, errorCount = 0, takesTurns = false) => faultsOf({ rates, errorCount }, takesTurns).length;
  expect([judged([10, 1, 7]), judged([10, 10, 6.9]), judged([0, 0, 0])]).toEqual([0, 1, 1]);
  expect([judged([9, 9, 9], 1), judged([9, 9, 9], 1, true), judged([9, 9, 1], 1, true)]).toEqual([1, 0, 1]);
});

test("a brief run has the baselines, the unusual cells and the new ones, and few of those that repeat", () => {
  const record = tableOf({ [SCHEMA]: { waits: 2 } });
  record.delete(CROWD);
  const names = briefCells(record).map(nameOf);
  expect(names).toContainValues([SCHEMA, CROWD, ...CELLS.map(baselineOf).map(nameOf)]);
  expect(names.length).toBeLessThan(CELLS.length / 3);
  expect(new Set(briefCells(record).map(({ setUp }) => setUp))).toEqual(new Set(CELLS.map(({ setUp }) => setUp)));
});

test("a request that costs nothing is compared as if it were one small script", () => {
  const free = { waits: 0, runs: 0, bytes: 0 };
  const judged = (crowd: Cost) => brokenRules(new Map(Object.entries({ [PLAIN]: free, [CROWD]: crowd })), []);
  expect(judged({ waits: 3, runs: 3, bytes: 192 })).toEqual([]);
  expect(judged({ waits: 3.1, runs: 3.1, bytes: 193 })).toHaveLength(3);
});

test("an exception permits only its cost, its measures, its cells and its rule", () => {
  const judged = (changes, exception = EXCEPTION) => brokenRules(tableOf(changes), [exception]);
  expect(judged({ [SCHEMA]: { waits: 50 } })).toEqual([]);
  expect(judged({ [SCHEMA]: { waits: 51 } })).toEqual([`${SCHEMA}: 51 waits, but its exception permits 50`]);
  expect(judged({ [SCHEMA]: { runs: 4 } })).toHaveLength(1);
  expect(judged({ "set / a schema / a leader / 20 clients": { waits: 4 } })).toHaveLength(1);
  expect(judged({ "incr / history / a leader / 20 clients": { waits: 4 } })).toHaveLength(1);
  expect(judged({ [CROWD]: { waits: 4 } }, { ...EXCEPTION, setUps: ["plain"] })).toHaveLength(1);
});

test("each part of an exception must be needed in at least one place", () => {
  const costs = tableOf({ [SCHEMA_ON_FOLLOWER]: { waits: 40 } });
  expect(needlessExceptions(costs, [EXCEPTION])).toEqual([]);
  expect(needlessExceptions(tableOf(), [EXCEPTION])).toEqual([
    "incr / a schema: its waits need no exception from the rule of set-ups",
  ]);
  for (const wider of [
    { loads: ["incr", "typo"] },
    { setUps: ["a schema", "history"] },
    { cost: { waits: 50, runs: 9 } },
  ])
    expect(needlessExceptions(costs, [{ ...EXCEPTION, ...wider }])).toHaveLength(1);
});

test("an exception is not called needless if a filter has left out one of its cells", () => {
  const costs = tableOf();
  costs.delete(SCHEMA_ON_FOLLOWER);
  expect(needlessExceptions(costs, [EXCEPTION])).toEqual([]);
});

test("a limit holds in both places, and must name a cell", () => {
  const limit = { load: "incr", setUp: "a schema", most: { waits: 4 } };
  const costs = tableOf({ [SCHEMA]: { waits: 4 }, [SCHEMA_ON_FOLLOWER]: { waits: 4.1 } });
  expect(brokenLimits(costs, [limit])).toEqual([`${SCHEMA_ON_FOLLOWER}: 4.1 waits, but its limit is 4`]);
  expect(brokenLimits(costs, [{ ...limit, load: "typo" }])).toHaveLength(1);
});

test("a cell may be a quarter worse than its record, and must have one", () => {
  const record = tableOf();
  expect(regressions(tableOf({ [PLAIN]: { waits: 1.5, bytes: 125 } }), record)).toEqual([]);
  expect(regressions(tableOf({ [PLAIN]: { bytes: 126 } }), record)).toEqual([
    `${PLAIN}: 126 bytes, over a quarter more than the recorded 100`,
  ]);
  expect(improvements(tableOf({ [PLAIN]: { bytes: 70 }, [CROWD]: { bytes: 90 } }), record)).toEqual([PLAIN]);
  record.delete(CROWD);
  expect(regressions(tableOf(), record)).toEqual([`${CROWD}: the record lacks this cell`]);
});

test("the record keeps every figure, also if cells are missing or too wide for their column", () => {
  const costs = tableOf({ [CROWD]: { waits: 12345.6, runs: 0, bytes: 123456789 } });
  costs.delete(PLAIN);
  expect(decodeRecord(encodeRecord(costs))).toEqual(costs);
  expect(() => decodeRecord("incr\n  plain | 1.0 many 3")).toThrow("malformed line");
});

test("the committed record, the limits and the exceptions name only cells that exist", () => {
  const record = decodeRecord(readFileSync(join(import.meta.dir, "record.txt"), "utf8"));
  expect(CELLS.map(nameOf)).toContainValues([...record.keys()]);
  expect(brokenLimits(new Map(), LIMITS)).toEqual([]);
  expect(needlessExceptions(new Map(), EXCEPTIONS)).toEqual([]);
  for (const turns of TAKING_TURNS) expect(LASTING).toContainEqual(expect.objectContaining(turns));
});
