/**
 * Productions for the commands and options that Redis 7.0 lacks. They run only against a server that has HSETEX, and
 * without the rest of the grammar, whose replies have changed since 7.0.
 */
import { onKeyOf } from "./collection-grammar.ts";
import { type Production, production } from "./command-grammar.ts";
import { STREAMS } from "./ordered-grammar.ts";
import { nameOf, type Step, wordAt } from "./step.ts";
import type { Word, Words } from "./words.ts";

const [hash, sorted] = ["h", "z"].map(onKeyOf);
const field = (words: Words): Word => words.pick(["a", "b", "c", "d", ""]);

function counted(words: Words, make: () => Word[]): Word[] {
  const fields = words.many(1, 3, make);
  return ["FIELDS", words.chance(0.93) ? String(fields.length) : words.integer(-1, 4), ...fields.flat()];
}

const fields = (words: Words): Word[] => counted(words, () => [field(words)]);

/** Absolute times repeat, so that GT and LT meet equal ones. Relative ones do not, because the clocks differ. */
function time(words: Words, unit: string): Word {
  if (words.chance(0.15)) return words.pick(["0", "-1", "x", "1.5", "99999999999999999999"]);
  const seconds = unit.endsWith("AT") ? words.pick([1e6, 4e9, 4e9 + 1, 5e9]) : 1e5 * Number(words.integer(1, 9) || 1);
  return String(unit.startsWith("P") ? seconds * 1000 + 500 : seconds);
}

const UNITS = { hexpire: "EX", hpexpire: "PX", hexpireat: "EXAT", hpexpireat: "PXAT" };
const setOptions = (words: Words) => [() => [words.pick(["NX", "XX", "GET", "KEEPTTL"])], () => ["IFEQ", field(words)]];
const timeOptions = (words: Words) => Object.values(UNITS).map((unit) => () => [unit, time(words, unit)]);

/**
 * Valkey words a nested MULTI in another way, and quotes an unknown option byte for byte. Some of its commands accept any
 * word in the place of FIELDS. It refuses an empty or negative cursor, which Redis 7.0 accepts.
 */
export function differsInValkey(step: Step, inTransaction: boolean): boolean {
  if (nameOf(step) === "multi") return inTransaction;
  if (/^[hz]scan$/.test(nameOf(step))) return /^(-|$)/.test(wordAt(step, 2));
  if (nameOf(step) in UNITS && step.args.some((word) => word.some((byte) => byte > 127))) return true;
  return /^h(p?ttl|p?expiretime|persist|getdel)$/.test(nameOf(step)) && wordAt(step, 2) !== "fields";
}

export const LATER_GRAMMAR: readonly Production[] = [
  ...Object.entries(UNITS).map(([name, unit]) =>
    hash(4, name, (words) => [
      time(words, unit),
      ...words.options(2, [() => [words.pick(unit.endsWith("AT") ? ["NX", "XX", "GT", "lt", "FOO"] : ["NX", "XX"])]]),
      ...fields(words),
    ]),
  ),
  ...["httl", "hpttl", "hexpiretime", "hpexpiretime", "hpersist", "hgetdel"].map((name) => hash(3, name, fields)),
  hash(10, "hsetex", (words) => [
    ...words.options(3, [...timeOptions(words), () => [words.pick(["NX", "XX", "FNX", "fxx", "KEEPTTL", "PERSIST"])]]),
    ...counted(words, () => [field(words), words.integer(0, 9)]),
  ]),
  hash(6, "hgetex", (words) => [
    ...words.options(2, [...timeOptions(words), () => [words.pick(["PERSIST", "PERSIST", "KEEPTTL"])]]),
    ...fields(words),
  ]),
  hash(10, "hset", (words) => [field(words), "1", field(words), "2"]),
  ...["hdel", "hget"].map((name) => hash(2, name, (words) => [field(words)])),
  ...["hsetnx", "hincrby"].map((name) => hash(2, name, (words) => [field(words), "1"])),
  ...["hlen", "hgetall", "ttl", "persist", "exists"].map((name) => hash(2, name, () => [])),
  hash(2, "expireat", (words) => [words.pick(["4500000000", "3900000000"]), words.pick(["NX", "XX", "GT", "LT"])]),
  production(2, "copy", (words) => [words.keyOf("h"), words.keyOf("h"), "REPLACE"]),
  hash(3, "hscan", (words) => ["0", ...words.options(3, [() => ["NOVALUES"], () => ["MATCH", "[a-c]"]])]),
  sorted(2, "zscan", (words) => ["0", ...words.options(3, [() => ["NOSCORES"], () => ["MATCH", "[a-c]"]])]),
  production(6, "set", (words) => [
    words.key(),
    field(words),
    ...words.options(3, [...timeOptions(words), ...setOptions(words)]),
  ]),
  production(3, "delifeq", (words) => [words.key(), field(words)]),
  production(4, "msetex", (words) => [
    ...counted(words, () => [words.key(), field(words)]).slice(1),
    ...words.options(2, [...timeOptions(words), ...setOptions(words)]),
  ]),
  ...["get", "ttl"].map((name) => production(2, name, (words) => [words.key()])),
  sorted(2, "zadd", (words) => [words.pick(["1", "2.5", "inf"]), field(words)]),
  ...["zrank", "zrevrank"].map((name) => sorted(2, name, (words) => [field(words), words.pick(["WITHSCORE", "FOO"])])),
];

const recentId = (words: Words): Word => String(Math.max(0, words.serial(0) - words.between(-1, 6)));
const trim = (words: Words): Word[] =>
  words.chance(0.5) ? ["MAXLEN", String(words.between(0, 5))] : ["MINID", recentId(words)];
const group = (words: Words): Word => words.pick(["g1", "g2"]);
const position = (words: Words): Word => words.pick(["0", "$", recentId(words)]);

/** Commands on one short stream, so that groups often fall behind a trim or meet a deleted entry. */
// biome-ignore format: a table
export const LAG_GRAMMAR: readonly Production[] = [
  production(30, "xadd", (words) => ["x0", ...(words.chance(0.2) ? trim(words) : []), String(words.serial(1)), "f", "v"]),
  production(4, "xtrim", (words) => ["x0", ...trim(words)]),
  production(4, "xdel", (words) => ["x0", recentId(words)]),
  production(4, "xgroup", (words) => [words.pick(["CREATE", "SETID"]), "x0", group(words), position(words)]),
  production(12, "xreadgroup", (words) =>
    ["GROUP", group(words), "c1", "COUNT", String(words.between(0, 3)), "STREAMS", "x0", ">"]),
  production(20, "xinfo", () => ["GROUPS", "x0"]),
  production(3, "xinfo", () => ["STREAM", "x0", "FULL"]),
];

// biome-ignore format: a table
export const STREAM_GRAMMAR: readonly Production[] = [
  ...STREAMS.filter(({ command }) => command !== "eval"), ...LAG_GRAMMAR,
  production(6, "xsetid", (words) => ["x0", recentId(words), ...words.options(1, [() => ["MAXDELETEDID", recentId(words)]])]),
];
