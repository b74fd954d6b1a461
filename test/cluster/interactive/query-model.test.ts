/** Random queries in transactions, compared with plain queries on the same documents. */
import { expect, test } from "bun:test";
import { Random } from "../../../src/core/random.ts";
import { is, open } from "../../../src/embedded.ts";
import { LONG_OPEN_TIMEOUTS } from "../../long-timeouts.ts";
import { firstIfQuick, scaled } from "../../scale.ts";
import { newSeed } from "../../seed.ts";

const KEYS = ["a", "b"].flatMap((prefix) => Array.from({ length: 8 }, (_, at) => `${prefix}${at}`));
/** An entry has only the start of such a string. */
const LONG = "b".repeat(300);
const OWNERS = ["ann", "Ann", "bob", "cy", `${LONG}n`, `${LONG}z`];
const TEXTS = ["red rose", "red", "rosy dawn", "dawn red roses"];
const MANY = Array.from({ length: 300 }, (_, at) => at);

function randomDocument(random: Random): unknown {
  const rank = () => random.between(0, 5);
  return random.pick([
    { owner: random.pick(OWNERS), rank: rank(), text: random.pick(TEXTS) },
    { owner: random.pick([7, undefined]), rank: rank(), text: random.pick(TEXTS) },
    { owner: random.pick(OWNERS), rank: rank() },
    { owner: [random.pick(OWNERS), random.pick(OWNERS)], rank: [rank(), rank()] },
    { owner: random.pick(OWNERS), rank: random.pick(["high", true, undefined, MANY]) },
    undefined,
  ]);
}

function randomQuery(random: Random) {
  const owner = random.pick([
    random.pick(OWNERS),
    is({ in: ["ann", "cy"] }),
    is({ in: ["ann", `${LONG}n`, `${LONG}z`] }),
    is({ gt: `${LONG}n` }),
    is({ startsWith: "b" }),
    is({ eq: "ANN", caseSensitive: false }),
    is({ gte: "a", endsWith: "n" }),
    is({ gte: "A", contains: "N", ne: "bob" }),
  ]);
  return {
    where: random.pick([
      { owner },
      { owner },
      { owner, rank: is({ gte: 2 }) },
      { rank: is({ lt: 3 }) },
      { text: is({ search: random.pick(["ros", "red ros", "dawn"]) }) },
      undefined,
    ]),
    orderBy: random.pick([
      undefined,
      "rank",
      "rank",
      "owner",
      ["owner", "rank"],
      ["owner", { field: "rank", reverse: true }],
    ]),
    reverse: random.chance(0.5),
    prefix: random.pick(["", "", "a"]),
    limit: random.pick([1, 2, 100]),
    offset: random.pick([0, 0, 2]),
    includeMissing: random.pick([undefined, false]),
    scan: true,
  };
}

/** A page, the page after it and the one before that, or a count. */
async function answerOf(bucket, query: object, kind: number): Promise<unknown> {
  if (kind === 0) return [await bucket.find(query).count(), [...(await bucket.find(query).countBy("owner"))]];
  const shown = ({ entries, cursor }) => [entries.map(({ key, value }) => [key, value]), cursor];
  const page = await bucket.find(query);
  const next =
    kind === 1 && page.cursor !== null && (await bucket.find({ ...query, offset: undefined, after: page.cursor }));
  const back = next && (await bucket.find({ ...query, offset: undefined, before: next.previous }));
  return [shown(page), next && shown(next), back && shown(back)];
}

const change = (bucket, key: string, value: unknown) =>
  value === undefined ? bucket.delete(key) : bucket.put(key, value);

test.each(firstIfQuick([1, 3]))(
  "with %d shards, a committed answer is that of a plain query after the commit",
  async (shards) => {
    const seed = newSeed();
    const random = new Random(seed);
    await using db = await open({ path: ":memory:", shards, workers: 0, ...LONG_OPEN_TIMEOUTS });
    const stored = db.bucket("0");
    await stored.indexes.create("byOwner", { fields: { owner: "string", rank: "number" } });
    await stored.indexes.create("byName", { fields: { owner: { type: "string", caseSensitive: false } } });
    await stored.indexes.create("byRank", { fields: { rank: "number" } });
    await stored.indexes.create("byText", { fields: { text: "searchable" } });
    for (const key of KEYS) await change(stored, key, randomDocument(random));
    const attemptCounts = new Set<number>();
    for (let round = 0; round < scaled(1200); round++) {
      const [query, kind] = [randomQuery(random), random.between(0, 2)];
      const [intruder, ...own] = [0, 1, 2].map(() => [random.pick(KEYS), randomDocument(random)] as const);
      const answer = await db.transaction(async (tx) => {
        await tx.bucket("1").put("round", round);
        for (const [key, value] of own) await change(tx.bucket("0"), key, value);
        const found = await answerOf(tx.bucket("0"), query, kind);
        if (tx.attempt === 1) await tx.outside(() => change(stored, ...intruder));
        return { found, attempt: tx.attempt };
      });
      attemptCounts.add(answer.attempt);
      expect(answer.found, `seed ${seed}, round ${round}: ${JSON.stringify(query)}`).toEqual(
        await answerOf(stored, query, kind),
      );
    }
    expect(attemptCounts).toEqual(new Set([1, 2]));
  },
);
