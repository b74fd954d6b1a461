/** Generated queries have the pages, cursors and totals of the previous release, which runs in the same process. */
import { expect, spyOn, test } from "bun:test";
import { dirname, join } from "node:path";
import { bytes, open, trusted } from "../../../src/embedded.ts";
import { Random } from "../../../src/core/random.ts";
import { isInHistory, PREVIOUS_RELEASE, unpackBuild } from "../../process/old-build.ts";
import { scaled } from "../../scale.ts";
import { newSeed } from "../../seed.ts";
import { awkwardDocument, awkwardQuery, INDEXES, textCondition } from "./awkward-documents.ts";

const KEYS = 200;
const PAGES_MAX = 4;
const LISTS = [["s", "n"], ["b", { field: "s", reverse: true }], [{ field: "n", reverse: true }]];

function generatedQuery(random: Random) {
  const { where, ...options } = awkwardQuery(random);
  if (random.chance(0.3)) where.$and = [textCondition(random)];
  const orderBy = random.chance(0.2) ? random.pick(LISTS) : options.orderBy;
  return { ...options, where: trusted(where), orderBy, scan: random.chance(0.5), limit: random.pick([1, 7, 50]) };
}

/** The plan that wins, and the values that it reads, may differ. */
async function answersOf(bucket, query, offset: number) {
  const shown = ({ entries, cursor, previous }) => [entries.map(({ key, value }) => [key, value]), cursor, previous];
  const pages = [await bucket.find(query)];
  while (pages.length < PAGES_MAX && pages.at(-1).cursor !== null)
    pages.push(await bucket.find({ ...query, after: pages.at(-1).cursor }));
  const { previous } = pages.at(-1);
  if (previous !== null) pages.push(await bucket.find({ ...query, before: previous }));
  pages.push(await bucket.find({ ...query, offset }));
  const found = bucket.find(query);
  const totals = [() => found.count(), () => found.countBy("b"), () => found.min("n"), () => found.max("s")];
  return [pages.map(shown), await Promise.all(totals.map((total) => total().catch(({ code }) => code)))];
}

test.skipIf(!isInHistory(PREVIOUS_RELEASE)).each(["single", "spread"])(
  "the queries of a %s bucket equal those of the previous release",
  async (placement) => {
    const seed = newSeed() + placement.charCodeAt(1);
    const random = new Random(seed);
    using _warnings = spyOn(process, "emitWarning").mockReturnValue();
    using build = unpackBuild(PREVIOUS_RELEASE);
    const earlier = await import(join(dirname(build.main), "embedded.ts"));
    await using ours = await open({ path: ":memory:", shards: 3, workers: 0 });
    await using theirs = await earlier.open({ path: ":memory:", shards: 3, workers: 0 });
    for (const db of [ours, theirs]) await db.buckets.create("docs", { placement });
    const buckets = [ours.bucket("docs", { codec: bytes }), theirs.bucket("docs", { codec: earlier.bytes })];
    const both = (call) => Promise.all(buckets.map(call));
    const write = (count: number) => {
      const rows = Array.from({ length: count }, () => [`k${random.below(KEYS)}`, awkwardDocument(random)]);
      return both((bucket) => bucket.putMany([...new Map(rows)]));
    };
    await write(KEYS);
    for (const [name, index] of Object.entries(INDEXES)) await both((bucket) => bucket.indexes.create(name, index));
    const count = scaled(1500);
    let answeredCount = 0;
    for (let round = 0; round < count; round++) {
      await write(2);
      const [query, offset] = [generatedQuery(random), random.below(20)];
      const [found, wanted] = await both((bucket) => answersOf(bucket, query, offset).catch(({ code }) => code));
      expect(found, `seed ${seed}: ${Bun.inspect(query, { depth: 5, compact: true })}`).toEqual(wanted);
      answeredCount += Number(Array.isArray(wanted));
    }
    expect(answeredCount).toBeGreaterThan(count / 2);
  },
);
