/** Random rows as JSON text, and their sums, minima, maxima and averages in the exact arithmetic of bigints. */
import { expect } from "bun:test";
import { bytes } from "../../../src/client/codec.ts";
import { is } from "../../../src/client.ts";
import type { Random } from "../../../src/core/random.ts";

/** The model counts in units of 10^−PLACES. */
const PLACES = 400;
const ONE = 10n ** BigInt(PLACES);
const FUNCTIONS = ["sum", "min", "max", "average"];
const REFUSED = Symbol("a sum of safe integers that no number holds");
const LONG = "x".repeat(300);
/** The first two have the same hash in a table of groups. */
const GROUPS = ["yjvxth", "adezhs", "", "é", `${LONG}a`, `${LONG}b`, true, false, 7, -1.5];
const OTHERS = ["5x", "2026-01-02", "2026-01-10", `${LONG}a`, `${LONG}b`, "\u0000", true, false, null, {}, [[3]]];

export const INDEXES = {
  byKind: { fields: { kind: "number" } },
  byAmount: { fields: { amount: "number" } },
  byTags: { fields: { tags: "number", kind: "number" } },
};

interface Row {
  readonly json: string;
  readonly kind: number;
  readonly tags: readonly number[];
  readonly groups: readonly unknown[];
  /** Numbers are in units. */
  readonly amounts: readonly (bigint | string | boolean)[];
}

export type Rows = Map<string, Row>;

function digits(random: Random, count: number): string {
  return `${random.between(1, 9)}${Array.from({ length: count - 1 }, () => random.below(10)).join("")}`;
}

/** `wildness` is the number of notations that may occur. With few of them, a sum stays in its safe integer. */
function randomNumber(random: Random, wildness: number): string {
  const notations = [
    () => `${random.below(1000)}`,
    () => `${random.below(100)}.${random.below(10)}${random.below(10)}`,
    () => random.pick(["9007199254740991", "9007199254740993", "0.0", "0e99999", "0.000000000000001"]),
    () => `${digits(random, random.between(1, 9))}.${digits(random, random.between(1, 20))}`,
    () => `${digits(random, 3)}${random.pick(["e", "E", ".50e"])}${random.pick(["", "+", "-"])}${random.below(30)}`,
    () => `${digits(random, 17)}e${random.between(-400, 280)}`,
  ];
  return random.pick(["", "", "-"]) + random.pick(notations.slice(0, wildness))();
}

function unitsOf(json: string): bigint {
  const [mantissa, exponent = "0"] = json.toLowerCase().split("e");
  const [whole, fraction = ""] = mantissa.split(".");
  const units = BigInt(whole + fraction);
  return units === 0n ? 0n : units * 10n ** BigInt(PLACES + Number(exponent) - fraction.length);
}

export function randomRow(random: Random, wildness: number): Row {
  const count = random.pick([0, 1, 1, 1, 1, 2, 5]);
  const texts = Array.from({ length: count }, () =>
    random.chance(0.9) ? randomNumber(random, wildness) : JSON.stringify(random.pick(OTHERS)),
  ).map((text) => (count === 1 && text[0] === "[" ? "{}" : text));
  if (count > 1) texts.push(texts[0]);
  const amount = count === 1 ? texts[0] : `[${texts.join(", ")}]`;
  const groups = Array.from({ length: random.pick([0, 1, 1, 1, 3]) }, () => random.pick(GROUPS));
  const tags = Array.from({ length: random.pick([0, 1, 3, 3, 3, 300]) }, (_, at) => at + random.below(2));
  const kind = random.below(4);
  const group = groups.length === 1 ? groups[0] : [...groups, {}, null];
  const padding = random.chance(0.05) ? " ".repeat(5000) : "";
  return {
    json: `${JSON.stringify({ kind, tags, group, padding }).slice(0, -1)},"amount":${amount}}`,
    kind,
    tags,
    groups,
    amounts: texts.flatMap((text) =>
      /^[-\d]/.test(text) ? [unitsOf(text)] : /^["tf]/.test(text) ? [JSON.parse(text)] : [],
    ),
  };
}

export async function store(database, rows: Rows): Promise<void> {
  const pairs = [...rows].map(([key, { json }]) => [key, new TextEncoder().encode(json)]);
  await database.bucket("rows", { codec: bytes }).putMany(pairs);
}

/** Rounds in binary, to the nearest and ties to even. The product rounds through decimal text instead. */
export function nearestDouble(dividend: bigint, divisor: bigint): number {
  if (dividend < 0n) return -nearestDouble(-dividend, divisor);
  const scaled = dividend << 1074n;
  const dropped = Math.max(0, (scaled / divisor).toString(2).length - 53);
  const unit = divisor << BigInt(dropped);
  const floor = scaled / unit;
  const twice = 2n * (scaled % unit);
  const isUp = twice > unit || (twice === unit && floor % 2n === 1n);
  return Number(isUp ? floor + 1n : floor) * 2 ** (dropped - 1074);
}

function compare(one: unknown, other: unknown): number {
  const rankOf = (value: unknown) => ({ boolean: 0, string: 2 })[typeof value] ?? 1;
  return rankOf(one) - rankOf(other) || (one < other ? -1 : Number(one > other));
}

function resultOf(name: string, rows: readonly Row[]): unknown {
  const values = rows.flatMap(({ amounts }) => amounts);
  const numbers = values.filter((value) => typeof value === "bigint");
  const sum = numbers.reduce((total, units) => total + units, 0n);
  const isSafe = (units: bigint) => units % ONE === 0n && Number.isSafeInteger(Number(units / ONE));
  if (name === "sum" && numbers.every(isSafe) && BigInt(nearestDouble(sum, ONE)) !== sum / ONE) return REFUSED;
  if (name === "sum") return nearestDouble(sum, ONE);
  if (name === "average") return numbers.length === 0 ? null : nearestDouble(sum, ONE * BigInt(numbers.length));
  const best = values.sort(compare).at(name === "min" ? 0 : -1) ?? null;
  return typeof best === "bigint" ? nearestDouble(best, ONE) : best;
}

/** A long integer may come as a bigint, and a tiny negative number as −0. */
function plain(result: unknown): unknown {
  return typeof result === "bigint" || typeof result === "number" ? Number(result) + 0 : result;
}

/** Asks one random question of the bucket. */
export async function compareAggregate(bucket, rows: Rows, random: Random, label: string): Promise<void> {
  const low = random.below(4);
  const [where, test] = random.pick([
    [{}, () => true],
    [{ kind: low }, ({ kind }) => kind === low],
    [{ kind: 9 }, () => false],
    [{ tags: is({ gte: low }) }, ({ tags }) => tags.some((tag) => tag >= low)],
    [{ amount: is({ gt: 0 }) }, ({ amounts }) => amounts.some((one) => typeof one === "bigint" && one > 0n)],
  ]);
  const prefix = random.pick(["", "", "k1"]);
  // Neither an order nor a limit changes which rows are added.
  const query = { where, prefix, ...(random.chance(0.2) && { orderBy: "amount", limit: 1, scan: true }) };
  const name = random.pick(FUNCTIONS);
  const matches = [...rows].filter(([key, row]) => key.startsWith(prefix) && test(row)).map(([, row]) => row);
  const message = `${label}: ${name} of ${JSON.stringify(query)}`;
  // A refusal would end a transaction. totals.test.ts has such sums.
  const wanted = resultOf(name, matches);
  if (wanted !== REFUSED) expect(plain(await bucket.find(query)[name]("amount")), message).toBe(plain(wanted));
  const groups = [...new Set(matches.flatMap((row) => row.groups))].sort(compare);
  const members = (group: unknown) => matches.filter((row) => row.groups.includes(group));
  if (groups.some((group) => resultOf(name, members(group)) === REFUSED)) return;
  const found = await bucket.find(query)[name]("amount", { by: "group" });
  expect(
    [...found].map(([group, result]) => [group, plain(result)]),
    message,
  ).toEqual(groups.map((group) => [group, plain(resultOf(name, members(group)))]));
}
