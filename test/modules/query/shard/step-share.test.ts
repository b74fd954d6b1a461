/** The length of the steps of a build follows the other work of its shard. */
import { expect, spyOn } from "bun:test";
import { planQuery } from "../../../../src/modules/query/plan/planner.ts";
import { stepOf } from "../../../../src/modules/query/run/gathered.ts";
import { ShardIndexes } from "../../../../src/modules/query/shard/shard-indexes.ts";
import { serve } from "../../../cli/import/served-database.ts";
import { longTest } from "../../../scale.ts";

const KEYS = planQuery([], { limit: 1 }, { readable: [""] });

longTest("the steps of a build are longest while neither queries nor writes run", async () => {
  await using server = await serve({ shards: 1 });
  await server.database.buckets.create("docs");
  const docs = server.database.bucket("docs");
  await docs.putMany(Array.from({ length: 2000 }, (_, n) => [`k${n}`, { n }]));
  const { answer } = ShardIndexes.prototype;
  let besides = (_query): unknown => undefined;
  let keyCounts: number[] = [];
  using _ = spyOn(ShardIndexes.prototype, "answer").mockImplementation(function (bucket, query, nowMs) {
    if (query.kind !== "upkeep") return answer.call(this, bucket, query, nowMs);
    const step = answer.call(this, bucket, { ...query, visitsMax: 64 }, nowMs);
    keyCounts.push(step?.keyCount ?? 0);
    besides(() =>
      this.query(bucket, { ...stepOf(KEYS.plans[0].source, KEYS.query), visitsMax: 8, wasteMax: 8 }, nowMs),
    );
    return step;
  });
  const usualKeys = async (name: string, work): Promise<number> => {
    [besides, keyCounts] = [work, []];
    await docs.indexes.create(name, { fields: { n: "number" } });
    return keyCounts.toSorted((a, b) => a - b)[keyCounts.length >> 1];
  };
  expect(await usualKeys("queried", (query) => query())).toBeWithin(55, 64);
  const writes: Promise<unknown>[] = [];
  expect(await usualKeys("written", () => writes.push(docs.put("z", 1)))).toBeWithin(55, 90);
  await Promise.all(writes);
  // A write of the node itself shortens the next few steps, so the longest one counts here.
  await usualKeys("idle", () => undefined);
  expect(Math.max(...keyCounts)).toBeWithin(110, 128);
});
