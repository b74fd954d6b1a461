/** Trees that are built and trimmed in bulk: their cost, and that commands cannot tell them from others. */
import { expect, test } from "bun:test";
import { allocatedBytes } from "../../../src/core/bytes/allocation.ts";
import { Random } from "../../../src/core/random.ts";
import { ascendingOrder } from "../../../src/keys/collections/ascending-order.ts";
import { decodeHead } from "../../../src/record/collections/head-format.ts";
import { ALL_RULES, Rule } from "../../../src/record/command-format.ts";
import { longTest } from "../../scale.ts";
import { newStore, times } from "./memory-store.ts";

const SEED = 46;

const headOf = (store, key = "z") => decodeHead(store.heads.get(key).head);
const staleCount = (store) => headOf(store).first.count - headOf(store).second.count;

/** The score of each member is its number. Under the limit that follows, a range of more than 15 members is cut. */
function filled(count: number, terms = {}) {
  const store = newStore(terms);
  store.run(`zadd z ${times(count, (i) => `${i} m${i}`).join(" ")}`);
  store.valueBytesMax = 32 * 1024;
  return store;
}

test("a long range is removed within a limit that deleting its members exceeds", () => {
  const store = filled(3000, { rules: ALL_RULES & ~Rule.bulk });
  expect(store.run("zremrangebyscore z 1000 1999")).toMatch(
    /writes more than valueBytesMax: add or remove .* in parts/,
  );
  store.rules = ALL_RULES;
  expect(store.run("zremrangebyscore z 1000 1999")).toBe(1000);
  expect([store.run("zcard z"), store.heads.get("z").head[0]]).toEqual([2000, 2]);
  expect(staleCount(store)).toBeGreaterThan(500);
  const scores = store.run(`zmscore z ${times(1002, (i) => `m${999 + i}`).join(" ")}`);
  expect(scores.filter((score) => score !== null)).toEqual(["999", "2000"]);

  const { head } = store.heads.get("z");
  expect(store.run(`zrem z ${times(1000, (i) => `m${1000 + i}`).join(" ")}`)).toBe(0);
  expect(store.heads.get("z").head).toBe(head);

  for (let i = 0; i < 200; i++) store.run(`zincrby z 1 m2500`);
  expect([staleCount(store), headOf(store).meta, store.heads.get("z").head[0]]).toEqual([0, "", 1]);
});

test("keeping a few members reads only their pages, and leaves no stale entries", () => {
  const store = filled(3000);
  expect(store.run("zremrangebyrank z 0 -101")).toBe(2900);
  expect([store.pageReads < 12, staleCount(store)]).toEqual([true, 0]);
  expect(store.run("zmscore z m2899 m2900")).toEqual([null, "2900"]);
  expect([store.run("zpopmin z 100").length, store.heads.has("z")]).toEqual([200, false]);
});

longTest("a command allocates a few times the pages that it writes, however many members it changes", () => {
  const store = newStore();
  const members = times(3000, (i) => `member${i}`);
  const allocatedFor = (words) => {
    const before = allocatedBytes();
    store.run(words);
    return (allocatedBytes() - before) / (1024 * store.pageWrites);
  };
  expect(allocatedFor(["zadd", "z", ...members.flatMap((member, i) => [i, member])])).toBeLessThan(6);
  expect(allocatedFor(["rpush", "l", ...members])).toBeLessThan(6);
  expect(allocatedFor(["zunionstore", "stored", 1, "z"])).toBeLessThan(3);
  expect(allocatedFor(["sort", "l", "alpha", "store", "storedList"])).toBeLessThan(3);
  expect(allocatedFor(["restore", "restored", 0, store.run("dump z")])).toBeLessThan(4.5);
});

test("a refused command leaves the pages of earlier commands as they were", () => {
  const store = filled(3000);
  const content = () =>
    Bun.hash.crc32(Buffer.concat([store.heads.get("z").head, ...store.pages.values()].filter(Boolean)));
  const before = content();
  expect(store.run(`zadd z ${times(3000, (i) => `${i + 0.5} m${i}`).join(" ")}`)).toMatch(/nothing was done/);
  expect(store.run("zunionstore z 1 z")).toMatch(/store a smaller result/);
  expect(content()).toBe(before);
});

test(`the packed sort agrees with the plain one, seed ${SEED}`, () => {
  const random = new Random(SEED);
  const numbers = [0, -0, 5e-324, -5e-324, Infinity, -Infinity, Number.MAX_VALUE, 1, 1 + 2 ** -52, -1, -1 - 2 ** -52];
  const all = times(1024, () => (random.chance(0.5) ? random.pick(numbers) : random.u32() - 2 ** 31));
  const expected = all.map((_, i) => i).sort((a, b) => (all[a] < all[b] ? -1 : all[a] > all[b] ? 1 : b - a));
  expect([...ascendingOrder(Float64Array.from(all), (a, b) => b - a)]).toEqual(expected);
});
