/**
 * Productions for hashes, lists, sets, HyperLogLog and SORT. Each type has its own keys and sometimes meets the others.
 */
import { type Production, production } from "./command-grammar.ts";
import type { Word, Words } from "./words.ts";

const key = (words: Words, type: string): Word => words.keyOf(type);
const keys = (words: Words, type: string): Word[] => words.many(1, 3, () => key(words, type));
const pairs = (words: Words): Word[] => words.several(() => [words.member(), words.value()]).flat();
const members = (words: Words): Word[] => words.several(() => words.member());
const side = (words: Words): Word => words.pick(["LEFT", "RIGHT", "left", "right", "LEFT", "RIGHT", "UP"]);

/** The productions of commands whose first argument is a key of this type. */
export function onKeyOf(type: string): typeof production {
  return (weight, command, make) => production(weight, command, (words) => [key(words, type), ...make(words)]);
}

/** `numkeys key…`, sometimes with a wrong number. */
export function countedKeys(words: Words, type: string): Word[] {
  const named = keys(words, type);
  return [words.chance(0.9) ? String(named.length) : words.integer(-1, 5), ...named];
}

/** The cursor and options of HSCAN, SSCAN and ZSCAN. One page holds the whole collection. */
export function scanArguments(words: Words): Word[] {
  return [
    words.pick(["0", "0", "0", "0", "0", "abc", "1.5", "99999999999999999999"]),
    ...["COUNT", "10000"],
    ...words.options(2, [
      () => ["MATCH", words.pick(["*", "m1*", "?", "*[0-3]", "", "m\\1", "nothing"])],
      () => ["COUNT", words.pick(["10000", "0", "-1", "x"])],
      () => [words.pick(["FOO", "MATCH"]), ...words.options(1, [() => ["m*"]])],
      () => ["TYPE", "string"],
    ]),
  ];
}

/** The count of a command that samples. Redis would try to build the reply for a very negative one. */
export function sampleCount(words: Words): Word {
  return words.bounded(-6, 12, ["9223372036854775807", "-9223372036854775808", "4611686018427387904", "5000", "-700"]);
}

/** The timeout of a blocking command: very short, or invalid. */
export function timeout(words: Words): Word {
  return words.pick(["0.002", "0.002", "0.002", "0.002", "0.002", "2e-3", "-1", "x", "", "nan"]);
}

const [hash, list, set] = ["h", "l", "s"].map(onKeyOf);

const HASHES: readonly Production[] = [
  hash(10, "hset", pairs),
  hash(2, "hmset", pairs),
  hash(2, "hsetnx", (words) => [words.member(), words.value()]),
  hash(4, "hdel", members),
  hash(2, "hmget", members),
  ...["hget", "hexists", "hstrlen"].map((name) => hash(2, name, (words) => [words.member()])),
  ...["hlen", "hkeys", "hvals", "hgetall"].map((name) => hash(2, name, () => [])),
  hash(4, "hincrby", (words) => [words.member(), words.integer()]),
  hash(4, "hincrbyfloat", (words) => [words.member(), words.float()]),
  hash(3, "hrandfield", (words) =>
    words.options(1, [() => [sampleCount(words)], () => [sampleCount(words), words.pick(["WITHVALUES", "FOO"])]]),
  ),
  hash(3, "hscan", scanArguments),
];

const twoLists = (words: Words): Word[] => [key(words, "l"), key(words, "l")];
const popOptions = (words: Words): Word[] => [side(words), ...words.options(2, [() => ["COUNT", words.rank()]])];

const LISTS: readonly Production[] = [
  ...["lpush", "rpush"].map((name) => list(6, name, members)),
  ...["lpushx", "rpushx"].map((name) => list(1, name, members)),
  ...["lpop", "rpop"].map((name) => list(3, name, (words) => words.options(1, [() => [words.rank()]]))),
  list(2, "llen", () => []),
  list(3, "lindex", (words) => [words.rank()]),
  list(3, "lset", (words) => [words.rank(), words.member()]),
  list(4, "lrange", (words) => [words.rank(), words.rank()]),
  list(2, "lrange", () => ["0", "-1"]),
  list(2, "ltrim", (words) => [words.rank(), words.rank()]),
  list(3, "lrem", (words) => [words.integer(-3, 3), words.member()]),
  list(3, "linsert", (words) => [words.pick(["BEFORE", "AFTER", "after", "AT"]), words.member(), words.member()]),
  list(4, "lpos", (words) => [
    words.member(),
    ...words.options(3, [
      () => ["RANK", words.integer(-3, 3)],
      () => [words.pick(["COUNT", "COUNT", "FOO"]), words.integer(-1, 4)],
      () => ["MAXLEN", words.rank()],
    ]),
  ]),
  production(3, "lmove", (words) => [...twoLists(words), side(words), side(words)]),
  production(2, "rpoplpush", twoLists),
  production(3, "lmpop", (words) => [...countedKeys(words, "l"), ...popOptions(words)]),
  ...["blpop", "brpop"].map((name) => production(2, name, (words) => [...keys(words, "l"), timeout(words)])),
  production(2, "blmove", (words) => [...twoLists(words), side(words), side(words), timeout(words)]),
  production(2, "brpoplpush", (words) => [...twoLists(words), timeout(words)]),
  production(2, "blmpop", (words) => [timeout(words), ...countedKeys(words, "l"), ...popOptions(words)]),
];

const SETS: readonly Production[] = [
  set(10, "sadd", members),
  set(4, "srem", members),
  set(2, "smismember", members),
  set(2, "sismember", (words) => [words.member()]),
  ...["scard", "smembers"].map((name) => set(2, name, () => [])),
  set(3, "smove", (words) => [key(words, "s"), words.member()]),
  set(1, "spop", (words) => words.options(2, [() => [words.rank()]])),
  set(3, "srandmember", (words) => words.options(2, [() => [sampleCount(words)]])),
  set(3, "sscan", scanArguments),
  ...["sinter", "sunion", "sdiff"].flatMap((name) => [
    production(2, name, (words) => keys(words, "s")),
    set(2, `${name}store`, (words) => keys(words, "s")),
  ]),
  production(3, "sintercard", (words) => [
    ...countedKeys(words, "s"),
    ...words.options(2, [() => [words.pick(["LIMIT", "LIMIT", "FOO"]), words.integer(-1, 4)]]),
  ]),
];

/** The values of these keys differ in their cached count, so commands on strings do not name them. */
const sketches = (words: Words): Word[] => words.many(1, 3, () => words.pick(["p0", "p1", "p2", "p0", "p1", "p3"]));

const SKETCHES: readonly Production[] = [
  production(5, "pfadd", (words) => [sketches(words)[0], ...words.options(1, [() => members(words)])]),
  production(1, "pfadd", (words) => [sketches(words)[0], ...words.many(500, 900, () => words.bytes(9))]),
  production(4, "pfcount", (words) => (words.chance(0.9) ? sketches(words) : [words.key()])),
  production(2, "pfmerge", sketches),
];

/** Redis leaves ties of ALPHA BY and the order of an unsorted set open, so these appear only where they are defined. */
function sortArguments(words: Words): Word[] {
  const source = key(words, words.pick(["l", "l", "s", "z"]));
  const order = words.pick<readonly Word[]>([
    [],
    ["ALPHA"],
    ["ALPHA"],
    ["BY", words.pick(["k*", "h*->m1", "h*->", "*"])],
    /^[lz]\d$/.test(String(source)) ? ["BY", "nosort"] : [],
  ]);
  const options = words.options(4, [
    () => [words.pick(["ASC", "DESC", "DESC", "FOO"])],
    () => ["LIMIT", words.integer(-2, 6), words.integer(-2, 6)],
    () => ["GET", words.pick(["#", "k*", "h*->m1", "h*->1", "l*", "fixed", "*"])],
    () => ["STORE", key(words, "l")],
  ]);
  return [source, ...order, ...options];
}

const SORTING = [production(12, "sort", sortArguments), production(4, "sort_ro", sortArguments)];

/** One list for each family. */
export const COLLECTION_GRAMMAR: readonly (readonly Production[])[] = [HASHES, LISTS, SETS, SKETCHES, SORTING];
