/** Random commands that change many members at once. */
import type { Random } from "../../../src/core/random.ts";
import { times } from "./memory-store.ts";

export const MEMBER_COUNT = 3000;

/** Some members are longer than a page, and some share more than the start that a cut notes. */
export function memberOf(number: number): string {
  return `${"p".repeat(number % 499 === 0 ? 1200 : number % 7 === 0 ? 40 : 0)}m${number}`;
}

export function largeWrite(random: Random): string {
  const member = () => memberOf(random.below(MEMBER_COUNT));
  const some = (countMax: number, make: () => string) => times(random.between(1, countMax), make).join(" ");
  const score = () => random.pick([random.below(1000), random.below(1000), random.below(1000) / 7 - 50, 500]);
  const start = random.below(1000);
  const rank = random.below(2000);
  return random.weighted([
    [12, () => `zadd z ${some(random.pick([2, 40, 400]), () => `${score()} ${member()}`)}`],
    [2, () => `zadd z ${random.pick(["nx", "xx", "gt ch"])} ${some(30, () => `${score()} ${member()}`)}`],
    [1, () => `zincrby z ${score()} ${member()}`],
    [2, () => `zrem z ${some(random.pick([1, 30]), member)}`],
    [2, () => `zremrangebyscore z ${start} ${start + random.pick([2, 100, 200])}`],
    [2, () => `zremrangebyrank z ${rank} ${rank + random.pick([3, 200, 300])}`],
    [0.1, () => `zremrangebyrank z 0 -${random.pick([2, 30, 300])}`],
    [1, () => `${random.pick(["zpopmin", "zpopmax"])} z ${random.pick([1, 200])}`],
    [2, () => `sadd s ${some(300, member)}`],
    [1, () => `srem s ${some(300, member)}`],
    [2, () => `hset h ${some(100, () => `${member()} ${"v".repeat(random.below(60))}`)}`],
    [1, () => `hdel h ${some(200, member)}`],
    [2, () => `${random.pick(["lpush", "rpush"])} l ${some(300, member)}`],
    [0.5, () => `lrem l 0 ${member()}`],
    [0.5, () => `ltrim l ${random.below(300)} -${random.between(1, 300)}`],
    [0.5, () => `${random.pick(["zunionstore", "zinterstore", "zdiffstore"])} stored 2 z s`],
    [0.3, () => `zrangestore stored z ${rank} ${rank + random.below(500)} rev`],
    [0.3, () => `${random.pick(["sunionstore", "sinterstore"])} storedSet s s`],
    [0.3, () => `sort ${random.pick(["s", "z"])} alpha store storedList`],
    [1, () => `zadd stored ${some(50, () => `${score()} ${member()}`)}`],
    [1, () => `srem storedSet ${some(200, member)}`],
    [0.5, () => `lset storedList 0 ${member()}`],
  ])();
}
