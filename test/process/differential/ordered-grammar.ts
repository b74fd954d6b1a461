/** Productions for sorted sets, streams and places. Ids of entries are explicit, because the servers' clocks differ. */
import { countedKeys, onKeyOf, sampleCount, scanArguments, timeout } from "./collection-grammar.ts";
import { type Production, production } from "./command-grammar.ts";
import type { Word, Words } from "./words.ts";

const [zset, stream, geo] = ["z", "x", "g"].map(onKeyOf);
const flag = (words: Words, ...names: string[]): Word[] => words.options(1, [() => [words.pick(names)]]);
const flags = (words: Words, ...names: string[]): Word[] => words.options(3, [() => [words.pick(names)]]);
const members = (words: Words): Word[] => words.several(() => words.member());
const count = (words: Words): Word[] => words.options(1, [() => ["COUNT", words.rank()]]);
const limit = (words: Words): Word[] => words.options(1, [() => ["LIMIT", words.rank(), words.rank()]]);
const ranks = (words: Words): Word[] => [words.rank(), words.rank()];

function score(words: Words): Word {
  const edges = ["inf", "-inf", "-0", "0.1", "1e21", "1e-7", "9007199254740993"];
  return words.chance(0.1) ? words.pick(edges) : String(words.between(-40, 40) / 2);
}

function scores(words: Words): Word[] {
  const bound = (): Word => (words.chance(0.1) ? words.float() : `${words.pick(["", "", "("])}${score(words)}`);
  return [bound(), bound()];
}

/** Redis defines ranges of names only where all scores are equal, so they have a key of their own. */
function names(words: Words): Word[] {
  const bound = (): Word => words.pick(["-", "+", "[m1", "(m1", "[m3", "(m5", "[2", "(4", "[", "(", "m", "", "+a"]);
  return [bound(), bound()];
}

function rangeArguments(words: Words): Word[] {
  const range = words.pick([
    () => [words.keyOf("z"), ...ranks(words)],
    () => [words.keyOf("z"), ...scores(words), "BYSCORE", ...limit(words)],
    () => ["names", ...names(words), "BYLEX", ...limit(words)],
  ])();
  return [...range, ...flags(words, "REV", "REV", "WITHSCORES", "WITHSCORES", "FOO")];
}

/** Redis adds scores in the order of the sets' sizes, so the weights keep sums exact. */
function combination(words: Words): Word[] {
  const keys = countedKeys(words, words.pick(["z", "z", "s"]));
  const options = words.options(2, [
    () => ["WEIGHTS", ...keys.slice(1).map(() => words.pick(["1", "2", "-1", "0", "0.5", "inf", "x"]))],
    () => ["AGGREGATE", words.pick(["SUM", "MIN", "MAX", "AVG"])],
    () => ["WITHSCORES"],
  ]);
  return [...keys, ...options];
}

const popArguments = (words: Words): Word[] => [
  ...countedKeys(words, "z"),
  words.pick(["MIN", "MAX", "min", "max", "MID"]),
  ...count(words),
];

// biome-ignore format: a table
const SORTED_SETS: readonly Production[] = [
  zset(10, "zadd", (words) => words.several(() => [score(words), words.member()]).flat()),
  zset(6, "zadd", (words) => [...flags(words, "NX", "XX", "GT", "LT", "CH", "INCR"),
    ...words.many(1, 2, () => [words.float(), words.member()]).flat()]),
  production(3, "zadd", (words) => ["names", ...words.several(() => ["0", words.member()]).flat()]),
  zset(3, "zincrby", (words) => [words.float(), words.member()]),
  ...["zrem", "zmscore"].map((name) => zset(2, name, members)),
  ...["zscore", "zrank", "zrevrank"].map((name) => zset(2, name, (words) => [words.member()])),
  zset(1, "zcard", () => []),
  ...["zcount", "zremrangebyscore"].map((name) => zset(2, name, scores)),
  zset(1, "zremrangebyrank", ranks),
  ...["zlexcount", "zremrangebylex"].map((name) => production(1, name, (words) => ["names", ...names(words)])),
  production(6, "zrange", rangeArguments),
  zset(2, "zrangestore", rangeArguments),
  zset(2, "zrevrange", (words) => [...ranks(words), ...flag(words, "WITHSCORES", "REV")]),
  ...["zrangebyscore", "zrevrangebyscore"].map((name) =>
    zset(2, name, (words) => [...scores(words), ...flag(words, "WITHSCORES"), ...limit(words)])),
  ...["zrangebylex", "zrevrangebylex"].map((name) =>
    production(1, name, (words) => ["names", ...names(words), ...limit(words)])),
  ...["zpopmin", "zpopmax"].map((name) => zset(2, name, (words) => words.options(2, [() => [words.rank()]]))),
  ...["bzpopmin", "bzpopmax"].map((name) =>
    production(1, name, (words) => [words.keyOf("z"), words.keyOf("z"), timeout(words)])),
  production(2, "zmpop", popArguments),
  production(1, "bzmpop", (words) => [timeout(words), ...popArguments(words)]),
  ...["zunion", "zinter", "zdiff"].flatMap((name) =>
    [production(2, name, combination), zset(1, `${name}store`, combination)]),
  production(2, "zintercard", (words) =>
    [...countedKeys(words, "z"), ...words.options(1, [() => ["LIMIT", words.integer(-1, 4)]])]),
  zset(2, "zrandmember", (words) => words.options(1, [() => [sampleCount(words), ...flag(words, "WITHSCORES", "FOO")]])),
  zset(2, "zscan", scanArguments),
];

const ODD_IDS = ["-", "+", "0", "0-0", "$", ">", "x", "1-x", "(-", "", "18446744073709551615-18446744073709551615"];
const FILL = "for i = 1, 300 do redis.call('xadd', KEYS[1], ARGV[1] .. '-*', 'field', i .. ARGV[2]) end";

function id(words: Words): string {
  if (words.chance(0.1)) return words.pick(ODD_IDS);
  const ms = words.between(0, words.serial(0) + 1);
  return words.pick([`${ms}`, `${ms}-0`, `${ms}-0`, `${ms}-1`, `${ms}-${words.between(0, 300)}`]);
}

const ids = (words: Words): Word[] => words.many(1, 4, () => id(words));
const bound = (words: Words, end: string): Word => words.pick([end, end, id(words), `(${id(words)}`]);
const group = (words: Words): Word => words.pick(["g1", "g1", "g1", "g2"]);
const consumer = (words: Words): Word => words.pick(["c1", "c2", ""]);
const idle = (words: Words): Word => words.pick(["0", "0", "0", "-1", "1000000000", "x"]);
const entriesRead = (words: Words): Word[] => words.options(1, [() => ["ENTRIESREAD", words.integer(-2, 9)]]);

/** A trim with `~` may keep any number of further entries, so only exact trims are compared. */
function trim(words: Words): Word[] {
  const [strategy, threshold] = words.chance(0.5) ? ["MAXLEN", words.rank()] : ["MINID", id(words)];
  return [strategy, ...flag(words, "="), threshold, ...(words.chance(0.05) ? ["LIMIT", "5"] : [])];
}

function streams(words: Words, usual: string): Word[] {
  const keys = words.many(1, 2, () => words.keyOf("x"));
  const block = words.chance(0.2) ? ["BLOCK", words.pick(["2", "2", "-1", "x"])] : [];
  return [...count(words), ...block, "STREAMS", ...keys, ...keys.map(() => words.pick([usual, usual, id(words)]))];
}

// biome-ignore format: a table
export const STREAMS: readonly Production[] = [
  stream(12, "xadd", (words) => [...(words.chance(0.1) ? ["NOMKSTREAM"] : []), ...(words.chance(0.15) ? trim(words) : []),
    words.chance(0.9) ? `${words.serial(words.between(0, 1))}-*` : id(words),
    ...words.many(1, 2, () => [words.member(), words.value()]).flat()]),
  production(1, "eval", (words) => [FILL, "1", words.pick(["x0", "x1"]), String(words.serial(1)), words.value()]),
  stream(1, "xlen", () => []),
  stream(3, "xrange", (words) => [bound(words, "-"), bound(words, "+"), ...count(words)]),
  stream(3, "xrevrange", (words) => [bound(words, "+"), bound(words, "-"), ...count(words)]),
  stream(3, "xdel", ids),
  stream(2, "xtrim", trim),
  stream(1, "xsetid", (words) => [id(words),
    ...words.options(2, [() => ["ENTRIESADDED", words.rank()], () => ["MAXDELETEDID", id(words)]])]),
  production(3, "xread", (words) => streams(words, "0")),
  production(8, "xreadgroup", (words) =>
    ["GROUP", group(words), consumer(words), ...(words.chance(0.1) ? ["NOACK"] : []), ...streams(words, ">")]),
  production(6, "xgroup", (words) =>
    ["CREATE", words.keyOf("x"), group(words), bound(words, "0"), ...flag(words, "MKSTREAM"), ...entriesRead(words)]),
  production(1, "xgroup", (words) => ["SETID", words.keyOf("x"), group(words), id(words), ...entriesRead(words)]),
  production(1, "xgroup", (words) => [words.pick(["DESTROY", "HELP", "FOO"]), words.keyOf("x"), group(words)]),
  production(2, "xgroup", (words) =>
    [words.pick(["CREATECONSUMER", "DELCONSUMER"]), words.keyOf("x"), group(words), consumer(words)]),
  stream(3, "xack", (words) => [group(words), ...ids(words)]),
  stream(2, "xpending", (words) => [group(words)]),
  stream(3, "xpending", (words) => [group(words), ...words.options(1, [() => ["IDLE", idle(words)]]),
    bound(words, "-"), bound(words, "+"), words.rank(), ...flag(words, "c1", "c2")]),
  stream(4, "xclaim", (words) => [group(words), consumer(words), idle(words), ...ids(words), ...words.options(3, [
    () => [words.pick(["FORCE", "JUSTID", "FOO"])], () => ["IDLE", words.integer()],
    () => ["RETRYCOUNT", words.integer()], () => ["LASTID", id(words)]])]),
  stream(3, "xautoclaim", (words) =>
    [group(words), consumer(words), idle(words), bound(words, "-"), ...count(words), ...flag(words, "JUSTID")]),
  production(3, "xinfo", (words) => ["STREAM", words.keyOf("x"), ...words.options(1, [() => ["FULL", ...count(words)]])]),
  production(2, "xinfo", (words) => ["GROUPS", words.keyOf("x")]),
  production(2, "xinfo", (words) => ["CONSUMERS", words.keyOf("x"), group(words)]),
];

/** Mostly near each other, so that searches find some. */
function place(words: Words): Word[] {
  const [east, north] = words.chance(0.7) ? [2, 2] : [180, 85];
  return [east, north].map((most) => String(words.between(-most * 100_000, most * 100_000) / 100_000));
}

const anyPlace = (words: Words): Word[] => (words.chance(0.9) ? place(words) : [words.integer(-200, 200), "86"]);
const unit = (words: Words): Word => words.pick(["km", "km", "KM", "mi", "m", "ft", "yd"]);
const length = (words: Words): Word => words.pick(["0", "50", "150.5", "300", "5000", "200000", "-1", "x"]);

function searchOptions(words: Words): Word[] {
  return words.options(4, [
    () => [words.pick(["WITHCOORD", "WITHDIST", "WITHHASH", "ASC", "DESC", "STOREDIST"])],
    () => ["COUNT", words.integer(-1, 9)],
  ]);
}

function search(words: Words): Word[] {
  const from = words.chance(0.5) ? ["FROMMEMBER", words.member()] : ["FROMLONLAT", ...anyPlace(words)];
  const shape = words.chance(0.5) ? ["BYRADIUS", length(words)] : ["BYBOX", length(words), length(words)];
  return [...from, ...shape, unit(words), ...searchOptions(words)];
}

function radius(words: Words): Word[] {
  const store = words.chance(0.2) ? [words.pick(["STORE", "STOREDIST"]), "found"] : [];
  return [length(words), unit(words), ...searchOptions(words), ...store];
}

// biome-ignore format: a table
const PLACES: readonly Production[] = [
  geo(6, "geoadd", (words) => words.several(() => [...place(words), words.member()]).flat()),
  geo(2, "geoadd", (words) => [...flags(words, "NX", "XX", "CH"), ...anyPlace(words), words.member()]),
  ...["geopos", "geohash"].map((name) => geo(2, name, members)),
  geo(2, "geodist", (words) => [words.member(), words.member(), ...words.options(1, [() => [unit(words)]])]),
  geo(5, "geosearch", search),
  production(2, "geosearchstore", (words) => ["found", words.keyOf("g"), ...search(words)]),
  production(2, "zrange", () => ["found", "0", "-1", "WITHSCORES"]),
  ...["", "_ro"].flatMap((suffix) => [
    geo(2, `georadius${suffix}`, (words) => [...anyPlace(words), ...radius(words)]),
    geo(2, `georadiusbymember${suffix}`, (words) => [words.member(), ...radius(words)]),
  ]),
];

/** One list for each family. */
export const ORDERED_GRAMMAR: readonly (readonly Production[])[] = [SORTED_SETS, STREAMS, PLACES];
