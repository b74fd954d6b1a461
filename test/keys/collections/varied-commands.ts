/** Random commands whose members try the searches and splits of pages, and the replies with ranges. */
import type { Random } from "../../../src/core/random.ts";
import { times } from "./memory-store.ts";

/** The members of each pair have the same hash, also with the same ending. */
export const COLLIDING = ["3l0x85", "23khx64", "v6tx69", "3rgyx0", "luhx86", "4at9x41"];

function memberOf(random: Random): string {
  return random.weighted([
    [8, () => `member:${random.below(600)}`],
    // These are shorter than a prefix, or differ only in its zeros.
    [4, () => times(random.below(6), () => random.pick(["\0", "\x01", "\x7f", "\x80", "\xff"])).join("")],
    [1, () => `${"p".repeat(random.pick([120, 130, 700, 1500]))}${random.below(20)}`],
    [1, () => random.pick(COLLIDING) + "c".repeat(random.pick([0, 1, 600, 1100]))],
  ])();
}

/** The words of a command on one key. Its outcome depends on the clock only if `isTimed`. */
export function variedCommand(random: Random, isTimed: boolean): string[] {
  const key = (type: string) => `${type}${random.below(3)}`;
  const member = () => memberOf(random);
  const some = (make: () => unknown) => times(random.pick([1, 1, 2, 30]), make).flat();
  const score = () => random.pick([0, random.below(50), random.below(999) / 7 - 50, -1e-9, 1e21, 2 ** 60, "inf"]);
  const ranks = () => [random.below(120) - 40, random.pick([-1, -9, random.below(300)])];
  const scores = () => (random.chance(0.5) ? ["withscores"] : []);
  const limit = () => (random.chance(0.5) ? ["limit", random.below(20) - 1, random.below(40) - 2] : []);
  const id = () => `${random.pick([2 ** 31, 2 ** 53, 2n ** 64n - 2n])}-*`;
  const life = () => (isTimed ? random.between(1, 400) : 1e10);
  const makers = [
    () => ["hset", key("h"), ...some(() => [member(), member()])],
    () => ["hdel", key("h"), ...some(member)],
    () => ["hpexpire", "h0", life(), "fields", 2, member(), member()],
    () => [random.pick(["hgetall", "hkeys", "hvals"]), key("h")],
    () => ["hget", key("h"), member()],
    () => ["hscan", key("h"), random.below(2 ** 32), "count", 40],
    () => [random.pick(["lpush", "rpush"]), key("l"), ...some(member)],
    () => [random.pick(["lpop", "rpop"]), key("l"), random.below(12)],
    () => ["linsert", key("l"), "before", member(), member()],
    () => ["lrange", key("l"), ...ranks()],
    () => ["lindex", key("l"), ranks()[0]],
    () => ["sort", key(random.pick(["l", "z"])), "alpha", ...limit()],
    () => ["sadd", key("s"), ...some(member)],
    () => ["srem", key("s"), ...some(member)],
    () => [random.pick(["smembers", "scard"]), key("s")],
    () => ["zadd", key("z"), ...random.pick([[], [], ["gt", "ch"], ["nx"]]), ...some(() => [score(), member()])],
    () => ["zadd", key("z"), "incr", score(), member()],
    () => ["zrem", key("z"), ...some(member)],
    () => [random.pick(["zrange", "zrevrange"]), key("z"), ...ranks(), ...scores()],
    () => [random.pick(["zrangebyscore", "zrevrangebyscore"]), key("z"), score(), score(), ...scores(), ...limit()],
    () => [random.pick(["zrank", "zscore"]), key("z"), member()],
    () => ["zadd", "lex", ...some(() => [0, member()])],
    () => ["zrangebylex", "lex", `[${member()}`, `(${member()}`, ...limit()],
    () => [
      "xadd",
      key("x"),
      isTimed || random.chance(0.002) ? random.pick([isTimed ? "*" : id(), id()]) : "5-*",
      "f",
      "v",
    ],
    () => ["xadd", "x", "maxlen", 90, isTimed ? "*" : "7-*", ...some(() => [member(), member()])],
    () => ["xrevrange", random.pick(["x", key("x")]), "+", "-", "count", 5],
    () => (random.chance(0.02) ? ["ltrim", key("l"), ...ranks()] : ["lrange", key("h"), 0, 1]),
  ];
  return random.pick(makers)().map(String);
}
