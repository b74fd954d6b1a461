/** Awkward documents, random queries, and a plain model of their results. The model shares no code with src/. */
import type { Random } from "../../../src/core/random.ts";
import { nearestDouble } from "./sum-model.ts";

/** As JSON text. Some of them are two spellings of one value. */
// biome-ignore format: a list
const STRINGS = [
  '""', '"a"', '"\\u0061"', '"ab"', '"a\\u0000"', '"a\\u0001b"', '"a\\"b"', '"a\\\\"', '"a\\/"', '"a/"', '"\\n"', '"é"',
  '"\\u00e9"', '"😀"', '"\\ud83d\\ude00"', '"\uffff"', '"\x7f"', '"},{\\"s\\":\\"a\\"}"', `"${"x".repeat(250)}"`,
  '"A"', '"aB"', '"\\u00c9"', '"\\u0000\\u0002"', '"0"',
];
// biome-ignore format: a list
const NUMBERS = [
  "0", "-0", "0.0", "0e9", "1", "1.0", "10e-1", "0.01E+2", "-1", "-1.5", "-15e-1", "-0.001", "10", "1e1", "100", "0.5",
  "9007199254740992", "9007199254740993", "-9007199254740993", "123456789012345678901234567890", "1e400", "-1e400", "1e-400",
];
const BOOLEANS = ["true", "false"];
const OTHERS = ["null", "{}", "[]", '{"s":"a"}', '[["a"]]'];
const SPACES = ["", "", "", " ", "\n\t", "\r "];
/** A text of 4,096 bytes is read in another way than a shorter one, and a long one lies in a file of its own. */
const SIZES = [4092, 4093, 4094, 4095, 4096, 4097, 4100, 70_000];
const OPERANDS = { s: STRINGS, n: NUMBERS, b: BOOLEANS, "o.s": STRINGS };
/** Beyond 255 bytes, a hash sorts a string. That puts this one with "a" at its end after the one with "b". */
const LONG = "x".repeat(300);
const FIELDS = Object.keys(OPERANDS);
const DECODER = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

export const INDEXES = {
  byS: { fields: { s: "string" } },
  byN: { fields: { n: "number" } },
  bySN: { fields: { s: "string", n: "number" } },
  byBS: { fields: { b: "boolean", s: "string" } },
  byInner: { fields: { "o.s": "string" }, prefix: "k1" },
  byFolded: { fields: { s: { type: "string", caseSensitive: false } } },
};

export function awkwardDocument(random: Random): Uint8Array {
  const space = () => random.pick(SPACES);
  const list = (usual, count) => `[${Array.from({ length: count }, () => space() + scalar(usual))}]`;
  const scalar = (usual) => random.pick(random.chance(0.9) ? usual : random.pick([STRINGS, NUMBERS, BOOLEANS, OTHERS]));
  const value = (usual) => (random.chance(0.8) ? scalar(usual) : list(usual, random.below(4)));
  const member = (name, text) => `${space()}"${name}"${space()}:${space()}${text}${space()}`;
  const inner = () => `{${member("s", value(STRINGS))}}`;
  const members = [
    () => member("s", value(STRINGS)),
    () => member("\\u0073", value(STRINGS)),
    () => member("n", value(NUMBERS)),
    () => member("n", random.chance(0.1) ? JSON.stringify([...Array(300).keys()]) : value(NUMBERS)),
    () => member("b", value(BOOLEANS)),
    () => member("o", random.chance(0.7) ? inner() : `[${inner()},1,${inner()}]`),
  ];
  let text = `${space()}{${Array.from({ length: random.below(8) }, () => random.pick(members)())}}${space()}`;
  if (random.chance(0.05)) text = random.pick([`[${text},${text}]`, scalar(NUMBERS), scalar(STRINGS)]);
  const lacking = random.chance(0.15) ? random.pick(SIZES) - Buffer.byteLength(text) : 0;
  if (lacking > 9 && text.includes('{"')) text = text.replace('{"', `{"pad":"${"p".repeat(lacking - 9)}","`);
  else if (lacking > 0) text += " ".repeat(lacking);
  const bytes = [...Buffer.from(text)];
  if (random.chance(0.15)) spoil(random, bytes);
  return Uint8Array.from(bytes);
}

/** Most results are no JSON. */
function spoil(random: Random, bytes: number[]): void {
  const at = random.chance(0.3) ? bytes.length : random.below(bytes.length);
  const inserted = [
    [0],
    [0, 0x31],
    [0xff],
    [0xc3],
    [0xc0, 0x80],
    [0xed, 0xa0, 0x80],
    [0xef, 0xbb, 0xbf],
    [0x2c],
    [0x7d],
  ];
  if (random.chance(0.3)) bytes.length = at;
  else bytes.splice(at, 0, ...random.pick(inserted));
}

export function awkwardQuery(random: Random) {
  const operand = (field) => {
    const text = random.pick(OPERANDS[field].filter((one) => !one.includes("400")));
    return /^-?\d{16,}$/.test(text) ? BigInt(text) : JSON.parse(text);
  };
  const condition = (field) =>
    random.pick([
      operand(field),
      operand(field),
      { in: [operand(field), operand(field), operand(field)] },
      { gte: operand(field) },
      { gt: operand(field), lte: operand(field) },
      { lt: operand(field) },
      random.pick([{ exists: false }, { ne: operand(field) }, { exists: true }]),
    ]);
  const conditions = (count) =>
    Object.fromEntries(Array.from({ length: count }, () => random.pick(FIELDS)).map((one) => [one, condition(one)]));
  const where = conditions(random.pick([0, 1, 1, 1, 2]));
  if (random.chance(0.1)) where.$or = [{ n: operand("n") }, { s: condition("s") }];
  if (random.chance(0.1)) where.$not = conditions(1);
  const orderBy = random.pick([undefined, undefined, "s", "n"]);
  const includeMissing = random.pick([undefined, undefined, false]);
  return {
    where,
    orderBy,
    includeMissing,
    reverse: random.chance(0.5),
    prefix: random.pick(["", "", "k1"]),
    scan: true,
  };
}

/** A substring, or a comparison without case. Neither restricts the values by which a list is sorted. */
export function textCondition(random: Random) {
  const text = () => random.pick([JSON.parse(random.pick(STRINGS)), random.pick([...'aAbB0É\0\x01\x02"\\'])]);
  const substring = { [random.pick(["contains", "endsWith"])]: text() };
  const compared = random.pick([{ eq: text() }, { ne: text() }, { in: [text(), text()] }, { startsWith: text() }]);
  const condition = random.pick([substring, ...[substring, compared].map((one) => ({ ...one, caseSensitive: false }))]);
  return { [random.pick(["s", "s", "o.s"])]: condition };
}

/** Few values, so that each has many documents. An entry holds only the start of the long strings. */
const ORDINARY = {
  s: ["", "a", "A", "ab", `${LONG}a`, `${LONG}b`],
  n: [-1.5, 0, 0.1, 0.2, 1, 5, 10, 2 ** 53 - 1],
  b: [true, false],
};

/**
 * Most awkward documents force a query to read values. With these, entries and remembered counts can answer it.
 * `oddShare` of their fields are missing, arrays, or of another type.
 */
function ordinaryDocument(random: Random, oddShare: number): Uint8Array {
  const fields = Object.entries(ORDINARY).map(([name, values]) => {
    const [one, other] = [random.pick(values), random.pick(values)];
    const odd = [undefined, null, [], [one], [one, one], [one, other], [one, "a", 5], "5", 5, {}];
    return [name, random.chance(oddShare) ? random.pick(odd) : one];
  });
  return new TextEncoder().encode(JSON.stringify(Object.fromEntries(fields)));
}

function ordinaryQuery(random: Random) {
  const conditions = Object.entries(ORDINARY).flatMap(([name, values]) => {
    const [one, other] = [random.pick(values), random.pick(values)];
    const rare = [{ gt: one, lte: other }, { lt: one }, { ne: one }, { exists: random.chance(0.5) }];
    const condition = random.pick([one, one, { in: [one, other] }, { gte: one }, random.pick(rare)]);
    return random.chance(0.4) ? [[name, condition]] : [];
  });
  return { ...awkwardQuery(random), where: Object.fromEntries(conditions) };
}

/** Up to four indexes, whose further fields often cover a filter, an order or a total. */
function ordinaryIndexes(random: Random) {
  const lists = Array.from({ length: random.between(1, 4) }, () => {
    const left = Object.keys(ORDINARY);
    return Array.from({ length: random.between(1, 3) }, () => left.splice(random.below(left.length), 1)[0]);
  });
  const fieldsOf = (names) => Object.fromEntries(names.map((name) => [name, typeof ORDINARY[name][0]]));
  return Object.fromEntries(lists.map((names) => [names.join("_"), { fields: fieldsOf(names) }]));
}

const ordinary = (oddShare: number) => ({
  document: (random: Random) => ordinaryDocument(random, oddShare),
  query: ordinaryQuery,
  indexes: ordinaryIndexes,
});

/** Their counts take whole indexes. Asked after each change, they meet every remembered count that it has touched. */
export const WIDE_QUERIES = [{}, { s: { gte: "" } }, { n: { gte: -2 } }, { b: { gte: false } }].map((where) => ({
  where,
  prefix: "",
  scan: true,
}));

/** The generators of each kind of data. */
export const KINDS = {
  awkward: { document: awkwardDocument, query: awkwardQuery, indexes: () => INDEXES },
  mixed: ordinary(0.1),
  uniform: ordinary(0),
};

/** A number is its digits times a power of ten. */
class Exact {
  constructor(text: string) {
    const [, whole, fraction = "", power = "0"] = /^(-?\d+)(?:\.(\d+))?(?:e(.+))?$/i.exec(text);
    this.scaled = BigInt(whole + fraction) * 10n ** BigInt(500 + Number(power) - fraction.length);
  }
}

/** Undefined if the bytes are no JSON. */
export function parsed(bytes: Uint8Array): unknown {
  try {
    const exact = (_, value, { source }) => (typeof value === "number" ? new Exact(source) : value);
    return JSON.parse(DECODER.decode(bytes), exact);
  } catch (cause) {
    if (cause instanceof SyntaxError || cause.code === "ERR_ENCODING_INVALID_ENCODED_DATA") return undefined;
    throw cause;
  }
}

function valuesAt(value, path: string[]): unknown[] {
  if (path.length === 0) return [value].flat().filter((one) => one !== null && one !== undefined);
  if (Array.isArray(value)) return value.flatMap((one) => valuesAt(one, path));
  return value?.constructor === Object ? valuesAt(value[path[0]], path.slice(1)) : [];
}

/** The rank of the type, and the place among the values of that type. */
function sortable(value): [number, unknown] {
  if (typeof value === "boolean") return [1, value];
  if (typeof value === "number" || typeof value === "bigint") return sortable(new Exact(String(value)));
  if (value instanceof Exact) return [2, value.scaled];
  return typeof value === "string" ? [3, Buffer.from(value).toString("latin1")] : [4, 0];
}

function compare(one, other): number {
  const [[rank, place], [otherRank, otherPlace]] = [sortable(one), sortable(other)];
  return rank - otherRank || Number(place > otherPlace) - Number(place < otherPlace);
}

function meets(value, condition): boolean {
  if (typeof condition !== "object") return compare(value, condition) === 0;
  if (condition.caseSensitive === false) {
    const fold = (one) => (Array.isArray(one) ? one.map(fold) : typeof one === "string" ? one.toLowerCase() : one);
    const [[name, operand]] = Object.entries(condition);
    return meets(fold(value), name === "eq" || name === "ne" ? fold(operand) : { [name]: fold(operand) });
  }
  for (const [name, method] of Object.entries({ contains: "includes", startsWith: "startsWith", endsWith: "endsWith" }))
    if (name in condition) return typeof value === "string" && value[method](condition[name]);
  if (condition.in) return condition.in.some((one) => meets(value, one));
  const signs = { gt: [1], gte: [0, 1], lt: [-1], lte: [-1, 0] };
  const isWithin = ([name, bound]) =>
    sortable(value)[0] === sortable(bound)[0] && signs[name].includes(Math.sign(compare(value, bound)));
  return condition.exists || Object.entries(condition).every(isWithin);
}

function holds(where, document): boolean {
  return Object.entries(where).every(([name, condition]) => {
    if (name === "$or") return condition.some((one) => holds(one, document));
    if (name === "$and") return condition.every((one) => holds(one, document));
    if (name === "$not") return !holds(condition, document);
    const values = valuesAt(document, name.split("."));
    if (condition.exists === false) return values.length === 0;
    const isNegative = condition.ne !== undefined;
    const operand = isNegative && condition.caseSensitive === undefined ? condition.ne : condition;
    return values.some((value) => meets(value, operand)) !== isNegative;
  });
}

/** The keys of the hits, by `orderBy` and then by key. A list is sorted by its first value that meets the condition. */
export function modelHits(
  documents: Map<string, unknown>,
  { where, orderBy, includeMissing, reverse, prefix },
): string[] {
  const direction = reverse ? -1 : 1;
  const condition = where[orderBy];
  const isRestricted = condition !== undefined && condition.exists !== false && condition.ne === undefined;
  const hits = [];
  const missing = [];
  for (const [key, document] of documents) {
    if (document === undefined || !key.startsWith(prefix) || !holds(where, document)) continue;
    const values = orderBy === undefined ? [0] : valuesAt(document, [orderBy]);
    const usable = values.filter((value) => !isRestricted || meets(value, condition));
    const [first] = usable.sort((a, b) => direction * compare(a, b));
    if (first !== undefined) hits.push([first === `${LONG}a` ? `${LONG}c` : first, key]);
    else if (includeMissing !== false) missing.push([0, key]);
  }
  const sorted = (some) => some.sort((a, b) => direction * (compare(a[0], b[0]) || compare(a[1], b[1])));
  return [...sorted(hits), ...sorted(missing)].map(([, key]) => key);
}

/** The result of `sum`, `min` or `max`, with a number as the nearest double. */
export function modelTotal(documents: readonly unknown[], name: string, field: string): unknown {
  const values = documents.flatMap((document) => valuesAt(document, [field])).filter((one) => sortable(one)[0] < 4);
  const rounded = (scaled: bigint) => nearestDouble(scaled, 10n ** 500n) + 0;
  // A sum refuses a number beyond the range of a double, even if another one cancels it.
  if (name === "sum" && values.some((one) => !Number.isFinite(rounded(one.scaled ?? 0n)))) return Infinity;
  const sum = values.reduce((total, one) => total + (one.scaled ?? 0n), 0n);
  // It also refuses a string that is a number, and may refuse to round an integer.
  const isSafe = (one) => Number.isSafeInteger(rounded(one.scaled ?? 0n));
  if (name === "sum" && values.some((one) => typeof one === "string" && /^\d+$/.test(one))) return Infinity;
  if (name === "sum") return values.every(isSafe) && !isSafe({ scaled: sum }) ? Infinity : rounded(sum);
  const best = values.sort(compare).at(name === "min" ? 0 : -1) ?? null;
  return best instanceof Exact ? rounded(best.scaled) : best;
}

/** The counts of `countBy` for the strings and booleans of a field. */
export function modelGroups(documents: readonly unknown[], field: string): Map<unknown, number> {
  const groups = new Map();
  for (const document of documents)
    for (const value of new Set(valuesAt(document, field.split("."))))
      if (typeof value !== "object") groups.set(value, (groups.get(value) ?? 0) + 1);
  return groups;
}
