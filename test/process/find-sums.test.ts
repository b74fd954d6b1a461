/** Sums and other totals on three nodes with four shards, whose totals cross threads and the network. */
import { test } from "bun:test";
import { connect } from "../../src/client.ts";
import { Random } from "../../src/core/random.ts";
import { compareAggregate, INDEXES, randomRow, store } from "../modules/query/sum-model.ts";
import { compareRounds } from "../modules/query/totals-model.ts";
import { scaled } from "../scale.ts";
import { newSeed } from "../seed.ts";
import { TestCluster } from "./test-cluster.ts";

test("aggregates and totals equal the model, also in transactions", async () => {
  const seed = newSeed();
  const random = new Random(seed);
  const cluster = await TestCluster.start({ nodes: 3, shards: 4 });
  await using _ = { [Symbol.asyncDispose]: () => cluster.stop() };
  await using database = await connect({ nodes: cluster.targets.split(","), timeoutMs: 30_000 });
  await database.buckets.create("rows");
  for (const [name, index] of Object.entries(INDEXES)) await database.bucket("rows").indexes.create(name, index);
  const rows = new Map(Array.from({ length: 150 }, (_, at) => [`k${at}`, randomRow(random, 5)]));
  await store(database, rows);
  for (let left = scaled(50); left > 0; left--) {
    await compareAggregate(database.bucket("rows"), rows, random, `seed ${seed}`);
    const written = new Map([[`k${random.below(200)}`, randomRow(random, 5)]]);
    for (const [key, row] of written) rows.set(key, row);
    await database.transaction(async (tx) => {
      await store(tx, written);
      await compareAggregate(tx.bucket("rows"), rows, random, `seed ${seed}, in a transaction`);
    });
  }
  await database.buckets.create("orders");
  await compareRounds(database, null, random, scaled(80), `seed ${seed}`);
});
