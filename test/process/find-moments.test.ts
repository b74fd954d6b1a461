/** Transfers run beside sums and pages on three nodes with four shards, also while a leader is killed. */
import { expect, test } from "bun:test";
import { connect } from "../../src/client.ts";
import { Random } from "../../src/core/random.ts";
import { scaled } from "../scale.ts";
import { newSeed } from "../seed.ts";
import { until } from "../until.ts";
import { TestCluster } from "./test-cluster.ts";

const COUNT = 40;
const TOTAL = 100 * COUNT;
const BUCKETS = ["single", "spread"] as const;

type Account = { balance: number };

test("every sum and page shows whole transfers, and none fails", async () => {
  const seed = newSeed();
  const random = new Random(seed);
  const cluster = await TestCluster.start({ nodes: 3, shards: 4 });
  await using _ = { [Symbol.asyncDispose]: () => cluster.stop() };
  await using database = await connect({ nodes: cluster.targets.split(","), timeoutMs: 30_000 });
  const activities: (() => Promise<unknown>)[] = [];
  for (const name of BUCKETS) {
    await database.buckets.create(name, { placement: name });
    const accounts = database.bucket<Account>(name);
    await accounts.indexes.create("byBalance", { fields: { balance: "number" } });
    await accounts.putMany(Array.from({ length: COUNT }, (_, n) => [`k${n}`, { balance: 100 }]));
    const transfer = () =>
      database.transaction(async (tx) => {
        for (const amount of [-7, 7]) {
          const key = `k${random.below(COUNT)}`;
          const { balance } = (await tx.bucket<Account>(name).get(key))!;
          await tx.bucket<Account>(name).put(key, { balance: balance + amount });
        }
      });
    activities.push(
      // A transfer may be lost with its node.
      () => transfer().catch((cause) => expect(cause.code).toMatch(/^(UNKNOWN_OUTCOME|UNAVAILABLE)$/)),
      async () => expect(await accounts.find({}).sum("balance"), `${name}, seed ${seed}`).toBe(TOTAL),
      async () => {
        const { entries } = await accounts.find({ orderBy: "balance" });
        const sum = entries.reduce((sum, { value }) => sum + value.balance, 0);
        expect([entries.length, sum], `${name}, seed ${seed}`).toEqual([COUNT, TOTAL]);
      },
    );
  }
  let leftCounts = activities.map(() => 0);
  let isOver = false;
  const running = Promise.all(
    activities.map(async (act, at) => {
      for (; !isOver; leftCounts[at]! -= 1) await act();
    }),
  ).finally(() => {
    isOver = true;
  });
  function runEach(count: number): Promise<unknown> {
    leftCounts = activities.map(() => count);
    return Promise.race([running, until(() => isOver || leftCounts.every((left) => left <= 0))]);
  }
  await runEach(scaled(30));
  // The leader of shard 0 takes the snapshots.
  await Promise.race([running, cluster.kill(await cluster.leader(0))]);
  await runEach(scaled(30));
  isOver = true;
  await running;
});
