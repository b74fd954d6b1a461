/** Random orders and random totals, with their results by a plain model. Amounts are quarters, so doubles are exact. */
import { expect } from "bun:test";
import { is } from "../../../src/client.ts";
import type { Random } from "../../../src/core/random.ts";

/** The last two have the same first 256 bytes, which is all that an entry has. */
const TAGS = ["a", "b", "c", "", `${"x".repeat(300)}a`, `${"x".repeat(300)}b`];
const ZONES = ["UTC", "Europe/Vienna", "America/St_Johns", "Asia/Kathmandu"];
const NEW_YEAR_MS = Date.UTC(2027, 0, 1);
const NUMBERS = ["price", "price", "sizes", "items.n", "items.n", "items.parts.n"];
const GROUPS = ["kind", "tags", "tags", "sizes", "items.sku", "items.sku", "items.parts.sku", "items[0].sku"];

export const INDEXES = {
  byShop: { fields: { shop: "number" } },
  byKind: { fields: { kind: "string" } },
  byTags: { fields: { shop: "number", tags: "string" } },
  byPrice: { fields: { shop: "number", kind: "string", price: "number", at: "string" } },
  byItems: { fields: { shop: "number", "items.sku": "string", "items.n": "number" } },
};

export type Orders = Map<string, unknown>;

/** With `isOdd`, some tags have another type than their index, and some orders have too many for it. */
export function randomOrder(random: Random, isOdd: boolean): unknown {
  const maybe = (value) => (random.chance(0.85) ? value : random.pick([undefined, null]));
  const some = (make) => Array.from({ length: random.pick([0, 1, 1, 2, 3]) }, make);
  const amount = () => maybe(random.between(-8, 80) / 4);
  const line = () => ({ sku: maybe(random.chance(0.9) ? random.pick(["p", "q", "r"]) : ["p", "q", "p"]), n: amount() });
  const item = () => ({ ...line(), parts: maybe(some(line)) });
  const ms = NEW_YEAR_MS + random.between(-10, 10) * 43_200_000 + random.between(-4, 4) * 900_000;
  const tags = some(() => random.pick(isOdd && random.chance(0.1) ? [7, true] : TAGS));
  const order = {
    shop: random.below(2),
    kind: maybe(random.pick(["k", "l", "m"])),
    tags: isOdd && random.chance(0.02) ? Array.from({ length: 300 }, (_, at) => `t${at % 280}`) : maybe(tags),
    price: amount(),
    sizes: some(amount),
    at: maybe(random.chance(0.9) ? new Date(ms).toISOString() : ms),
    items: random.pick([some(item), some(item), [some(item), item()], item(), [{ sku: "p" }, { n: 3 }]]),
  };
  const { shop, kind, price } = order;
  return JSON.parse(JSON.stringify(random.chance(0.05) ? [{ shop, kind }, { price }] : order));
}

function randomPart(random: Random) {
  const name = random.pick(["count", "count", "count", "sum", "sum", "average", "min", "max"]);
  const by = random.pick([
    undefined,
    random.pick(GROUPS),
    random.pick(GROUPS),
    random.pick(GROUPS),
    { field: random.pick(NUMBERS), ranges: [0, 2.5, 10] },
    { field: "at", ranges: ["2026-12-30T01:00:00+01:00", "2027-01-01"] },
    { field: "at", unit: random.pick(["hour", "day", "week", "month", "year"]), timeZone: random.pick(ZONES) },
  ]);
  const top = by !== undefined && random.chance(0.3) ? random.pick([1, 2, 5]) : undefined;
  return { [name]: name === "count" || random.pick(NUMBERS), by, top };
}

const stepsOf = (path: string) => path.split(/\.|(?=\[)/).map((step) => (step === "[0]" ? 0 : step));

function valuesAt(value, [step, ...rest]): unknown[] {
  if (step === undefined) return [value].flat().filter((one) => one !== null && one !== undefined);
  if (Array.isArray(value) && step !== 0) return value.flatMap((one) => valuesAt(one, [step, ...rest]));
  return valuesAt(value?.[step], rest);
}

/** The groups and the amounts of each element of the arrays that both paths enter. */
function pairsOf(value, by, field): [groups: unknown[], amounts: unknown[]][] {
  if (Array.isArray(value) && by[0] !== 0) return value.flatMap((one) => pairsOf(one, by, field));
  if (by.length > 0 && by[0] === field[0]) return pairsOf(value?.[by[0]], by.slice(1), field.slice(1));
  return [[valuesAt(value, by), valuesAt(value, field)]];
}

/** The start of the period, by Temporal. No zone here changes its clocks around the new year. */
export function periodOf(ms: number, unit: string, timeZone: string): Temporal.ZonedDateTime {
  const time = Temporal.Instant.fromEpochMilliseconds(ms).toZonedDateTimeISO(timeZone);
  if (unit === "hour") return time.round({ smallestUnit: "hour", roundingMode: "floor" });
  const days = { day: 1, week: time.dayOfWeek, month: time.day, year: time.dayOfYear }[unit] - 1;
  return time.toPlainDate().subtract({ days }).toZonedDateTime(timeZone);
}

/** A group as its place in the order, and its key. */
function groupOf(value, by): [rank: unknown, key: unknown] {
  if (typeof by === "string") return [value, value];
  const rankOf = (one) => (typeof one === "string" ? Date.parse(one) : one);
  if (by.ranges) {
    const bound = by.ranges.findLast((one) => rankOf(one) <= rankOf(value)) ?? -Infinity;
    return [rankOf(bound), bound];
  }
  const start = periodOf(rankOf(value), by.unit, by.timeZone);
  return [start.epochMilliseconds, start.toString({ timeZoneName: "never" })];
}

function compare(one, other): number {
  const rankOf = (value) => ({ object: -1, boolean: 0, string: 2 })[typeof value] ?? 1;
  return rankOf(one) - rankOf(other) || (one < other ? -1 : Number(one > other));
}

function resultOf(name: string, amounts: number[]): number | null {
  const sum = amounts.reduce((total, amount) => total + amount, 0);
  if (name === "count" || name === "sum") return sum;
  return amounts.length === 0 ? null : name === "average" ? sum / amounts.length : Math[name](...amounts);
}

function modelPart(orders: unknown[], { by, top, ...asked }): unknown {
  const [[name, path]] = Object.entries(asked);
  const field = name === "count" ? null : stepsOf(path);
  if (by === undefined)
    return resultOf(
      name,
      orders.flatMap((order) => (field ? valuesAt(order, field) : 1)),
    );
  const steps = stepsOf(by.field ?? by);
  const groups = new Map();
  for (const order of orders)
    for (const [values, amounts] of field ? pairsOf(order, steps, field) : [[valuesAt(order, steps), [1]]])
      for (const [rank, key] of new Map(values.map((value) => groupOf(value, by))))
        groups.getOrInsert(rank, { key, amounts: [] }).amounts.push(...amounts);
  const all = [...groups].sort(([a], [b]) => compare(a, b)).map(([, one]) => [one.key, resultOf(name, one.amounts)]);
  return top === undefined ? all : all.sort((a, b) => compare(b[1], a[1])).slice(0, top);
}

/** Asks for random totals twice, because the second call takes what the first has remembered. */
export async function compareTotals(bucket, orders: Orders, random: Random, label: string): Promise<void> {
  const [where, test] = random.pick([
    [{}, () => true],
    [{ shop: 1 }, (order) => valuesAt(order, ["shop"]).includes(1)],
    [{ shop: 0 }, (order) => valuesAt(order, ["shop"]).includes(0)],
    [{ shop: is({ gte: 0 }) }, () => true],
    [{ kind: "k" }, (order) => valuesAt(order, ["kind"]).includes("k")],
  ]);
  const query = { where, prefix: random.pick(["", "", "", "k1"]), scan: true };
  const counts = [{ count: true, by: random.pick(["tags", "tags", "kind"]) }, { count: true }];
  const entries = [
    { [random.pick(["sum", "max"])]: "price", by: "kind" },
    { sum: "items.n", by: "items.sku" },
  ];
  const list = random.pick([
    counts.slice(0, random.between(1, 2)),
    [random.pick(entries)],
    Array.from({ length: random.pick([1, 2, 5]) }, () => randomPart(random)),
    Array.from({ length: random.pick([1, 2, 5]) }, () => randomPart(random)),
  ]);
  const parts = Object.fromEntries(list.map((part, at) => [`p${at}`, part]));
  const matches = [...orders].filter(([key, order]) => key.startsWith(query.prefix) && test(order));
  const wanted = list.map((part) =>
    modelPart(
      matches.map(([, order]) => order),
      part,
    ),
  );
  for (const time of ["first", "second"]) {
    const found = Object.values(await bucket.find(query).totals(parts));
    const message = `${label}, ${time} time: ${JSON.stringify({ query, parts })}`;
    expect(
      found.map((one) => (one instanceof Map ? [...one] : one)),
      message,
    ).toEqual(wanted);
  }
}

/** Compares totals outside and inside of transactions, between writes and with changing indexes. */
export async function compareRounds(database, guest, random: Random, roundCount: number, label: string) {
  const bucket = database.bucket("orders");
  const isOdd = random.chance(0.5);
  const newOrders = (length: number) =>
    Array.from({ length }, () => [`k${random.below(150)}`, randomOrder(random, isOdd)]);
  const orders = new Map(newOrders(200));
  await bucket.putMany([...orders]);
  let names = [];
  for (let round = 0; round < roundCount; round++) {
    if (round % 8 === 0) {
      for (const name of names) await bucket.indexes.drop(name);
      names = [
        ...new Set([random.pick(Object.keys(INDEXES)), random.pick(["byKind", "byTags", "byPrice", "byItems"])]),
      ];
      for (const name of names) await bucket.indexes.create(name, INDEXES[name]);
    }
    const message = `${label}, round ${round}, indexes ${names}`;
    for (let left = 3; left > 0; left--) await compareTotals(bucket, orders, random, message);
    const readable = new Map([...orders].filter(([key]) => /^k[15]/.test(key)));
    if (guest !== null) await compareTotals(guest.bucket("orders"), readable, random, `${message}, as a guest`);
    const written = newOrders(3);
    for (const [key, order] of written) orders.set(key, order);
    await database.transaction(async (tx) => {
      await tx.bucket("orders").putMany([...new Map(written)]);
      await compareTotals(tx.bucket("orders"), orders, random, `${message}, in a transaction`);
    });
  }
}
