/** Orders and previous pages on three nodes with four shards. */
import { test } from "bun:test";
import { connect } from "../../src/client.ts";
import { Random } from "../../src/core/random.ts";
import { walkPages } from "../modules/query/ordered-walks.ts";
import { scaled } from "../scale.ts";
import { newSeed } from "../seed.ts";
import { TestCluster } from "./test-cluster.ts";

test("pages in both directions equal a model while the rows change", async () => {
  const cluster = await TestCluster.start({ nodes: 3, shards: 4 });
  await using _ = { [Symbol.asyncDispose]: () => cluster.stop() };
  await using database = await connect({ nodes: cluster.targets.split(","), timeoutMs: 30_000 });
  const random = new Random(newSeed());
  for (const placement of ["spread", "single"]) await walkPages(database, placement, random, scaled(40));
});
