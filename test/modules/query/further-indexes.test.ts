/** A further index never hurts: a page reads at most five times as much as with the best index alone, plus 500. */
import { expect, test } from "bun:test";
import { caught } from "../../../src/core/errors.ts";
import { Random } from "../../../src/core/random.ts";
import { parseDefinition } from "../../../src/indexing/definition.ts";
import { planQuery } from "../../../src/modules/query/plan/planner.ts";
import { scaled } from "../../scale.ts";
import { newSeed } from "../../seed.ts";
import { MemoryRows } from "./memory-rows.ts";
import { ALL_KEYS, raced } from "./memory-runs.ts";

const LISTING_COUNT = 4000;
const TYPES = { tenant: "number", tags: "number", status: "number", at: "number", price: "number" };
// biome-ignore format: a list
const INDEXES = [
  "tenant at", "tenant tags", "tenant", "tenant status", "tenant price", "tenant status at", "tenant tags at", "at",
  "tags", "tags at", "status", "status at price", "price", "at tenant",
].map((name, at) => ({
  ...parseDefinition(name, { fields: Object.fromEntries(name.split(" ").map((field) => [field, TYPES[field]])) }),
  ...{ number: at + 1, listsStrays: true, marksStale: true },
}));

/** Low numbers are common, and high ones are rare. */
const skewed = (random: Random, count: number): number => random.below(1 + random.below(1 + random.below(count)));

/** No two listings tie in an order. The status depends on the time, and the keys follow neither. */
function listings(random: Random, shardCount: number, tagsMax = 4): MemoryRows[] {
  const shards = Array.from({ length: shardCount }, () => new MemoryRows(INDEXES));
  for (let at = 0; at < LISTING_COUNT; at++) {
    const tags = Array.from({ length: random.below(tagsMax + 1) }, () => skewed(random, 60));
    const status = at < LISTING_COUNT / 2 ? 0 : 1 + skewed(random, 8);
    const listing = { tenant: skewed(random, 6), tags, status, at, price: (at * 1237) % LISTING_COUNT };
    shards[at % shardCount].put(`k${random.u32()}.${at}`, listing);
  }
  return shards;
}

function anyQuery(random: Random) {
  const conditions = {
    tenant: random.chance(0.8) ? random.below(6) : { in: [random.below(6), random.below(6)] },
    tags: skewed(random, 60),
    status: random.below(9),
    price: { lt: skewed(random, LISTING_COUNT) },
  };
  return {
    where: Object.fromEntries(
      Object.entries(conditions).filter(([name]) => random.chance(name === "price" ? 0.2 : 0.6)),
    ),
    orderBy: random.pick(["at", "at", "at", "price", ["at"], [{ field: "price", reverse: true }]]),
    reverse: random.chance(0.5),
    limit: random.pick([1, 20, 20, 100, 1000]),
  };
}

/** Null if the indexes do not serve the query. */
function pageWith(shards, indexes, options) {
  const planned = caught(() => planQuery(indexes, options, ALL_KEYS));
  if (planned.code !== undefined) return null;
  for (const rows of shards) rows.readCount = rows.walkedCount = 0;
  const page = raced(shards, planned, { visitsMax: 2048 });
  return { ...page, work: shards.reduce((sum, rows) => sum + rows.readCount + rows.walkedCount, 0) };
}

const seed = newSeed();

// biome-ignore format: a table
test.each([[1, 4], [3, 4], [1, 40], [3, 40]])(
  `in %d shards with up to %d tags, four indexes read little more than the best of them (seed ${seed})`,
  (shardCount, tagsMax) => {
    const random = new Random(seed);
    const shards = listings(random, shardCount, tagsMax);
    let savedCount = 0;
    for (let left = scaled(200); left > 0; left--) {
      const options = anyQuery(random);
      const indexes = [...new Set(Array.from({ length: 4 }, () => random.pick(INDEXES)))];
      const pages = indexes.flatMap((index) => pageWith(shards, [index], options) ?? []);
      if (pages.length === 0) continue;
      const works = pages.map(({ work }) => work);
      const page = pageWith(shards, indexes, options);
      const shown = JSON.stringify({ options, indexes: indexes.map(({ name }) => name), works });
      expect(page.keys, shown).toEqual(pages[0].keys);
      expect(page.work, shown).toBeLessThanOrEqual(5 * Math.min(...works) + 500);
      savedCount += Number(Math.max(...works) > 5 * Math.min(...works) + 500);
      if (page.cursor === null) continue;
      const next = pageWith(shards, indexes, { ...options, after: page.cursor });
      expect(next.keys, shown).toEqual(pageWith(shards, indexes, { ...options, offset: options.limit }).keys);
    }
    expect(savedCount).toBeGreaterThan(0);
  },
);

test("the newest listings with a common tag come from the index of the order, and those with a rare tag from the tag's", () => {
  const shards = listings(new Random(1), 1);
  const newest = (tags) =>
    pageWith(shards, INDEXES.slice(0, 2), { where: { tenant: 0, tags }, orderBy: "at", reverse: true, limit: 20 });
  expect(newest(0)).toMatchObject({ index: "tenant at", keys: { length: 20 } });
  expect(newest(0).examined).toBeLessThan(300);
  const rare = newest(40);
  expect([rare.index, rare.examined]).toEqual(["tenant tags", rare.keys.length]);
});

test("an index with a long array that the query does not use gives way to one without it", () => {
  const shards = listings(new Random(1), 1, 40);
  const [withTags, withStatus] = ["tenant tags", "tenant status"].map((name) =>
    INDEXES.find((one) => one.name === name),
  );
  const options = { where: { tenant: 1 }, orderBy: "price", limit: 20 };
  const best = pageWith(shards, [withStatus], options);
  const page = pageWith(shards, [withTags, withStatus], options);
  expect(pageWith(shards, [withTags], options).work).toBeGreaterThan(10 * best.work);
  expect([page.keys, page.index]).toEqual([best.keys, "tenant status"]);
  expect(page.work).toBeLessThan(5 * best.work);
  expect(pageWith(shards, [withStatus, withTags], options).work).toBe(best.work);
});

test.each([0, 100])("a few documents with long arrays, after %d without, cost no whole step", (plainCount) => {
  const [withTags, withStatus] = [INDEXES[1], INDEXES[3]];
  const rows = new MemoryRows([withTags, withStatus]);
  for (let n = 0; n < plainCount + 40; n++) {
    const tags = n < plainCount ? 0 : Array.from({ length: 40 }, (_, at) => 1 + at);
    rows.put(`k${n}`, { tenant: 1, tags, status: 1, price: n });
  }
  const options = { where: { tenant: 1 }, orderBy: "price", limit: 20 };
  const best = pageWith([rows], [withStatus], options);
  expect(pageWith([rows], [withTags, withStatus], options).work).toBeLessThanOrEqual(5 * best.work + 500);
});

test.each([
  ["evenly", (n) => n % 4, 52],
  ["in one shard", (n) => (n < 50 ? 0 : n % 4), 61],
  ["mostly in one shard", (n) => (n < 13 ? 0 : n < 30 ? 1 + (n % 3) : n % 4), 53],
])("four shards read only their shares of a page that lies %s", (_, shardOf, examined) => {
  const indexes = INDEXES.slice(0, 1);
  const shards = Array.from({ length: 4 }, () => new MemoryRows(indexes));
  for (let at = 0; at < 400; at++) shards[shardOf(at)].put(`k${at}`, { tenant: 1, at });
  const page = pageWith(shards, indexes, { where: { tenant: 1 }, orderBy: "at", limit: 20 });
  expect(page.keys).toEqual(Array.from({ length: 20 }, (_, at) => `k${at}`));
  expect(page.examined).toBeLessThanOrEqual(examined);
});

test("the keys that a user may not read decide neither the winner nor the examined values", () => {
  const indexes = INDEXES.filter(({ name }) => name === "tenant" || name === "status");
  const outcomes = [0, 3000].map((foreignCount) => {
    const rows = new MemoryRows(indexes);
    for (let n = 0; n < foreignCount; n++) rows.put(`foreign${n}`, { tenant: 1, status: 2 });
    for (let n = 0; n < 9; n++) rows.put(`own${n}`, { tenant: 1, status: n % 3 });
    const { index, examined } = raced(
      [rows],
      planQuery(indexes, { where: { tenant: 1, status: 1 } }, { readable: ["own"] }),
    );
    return [index, examined];
  });
  expect(outcomes[1]).toEqual(outcomes[0]);
});
