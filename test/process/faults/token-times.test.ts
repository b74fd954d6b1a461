/** The time in the token of a watch must not make a node refuse a valid token. */
import { expect, test } from "bun:test";
import { connect } from "../../../src/client.ts";
import { until } from "../../until.ts";
import { TestCluster } from "../test-cluster.ts";

test("tokens stay valid if the clock of a shard's leader is set forward before the other nodes know it", async () => {
  await using stack = new AsyncDisposableStack();
  const clockSkewMs = new Map([0, 1, 2].map((node) => [node, 0]));
  const shape = { nodes: 3, shards: 2, workers: 0, clockSkewMs };
  const cluster = stack.adopt(await TestCluster.start(shape), (one) => one.stop());
  await using db = await connect({ nodes: cluster.targets.split(","), timeoutMs: 60_000 });
  await db.buckets.create("b", { changes: "10h" });
  const bucket = db.bucket("b");
  const watches = cluster.nodes.map(() => bucket.watch({ prefix: "" }));
  await Promise.all(watches.map(({ ready }) => ready));
  const tokens: string[] = [];
  for (const shard of [0, 1]) {
    const skewMs = (shard + 1) * 600_000;
    cluster.setClock(await cluster.leader(shard), skewMs);
    await until(async () => {
      await bucket.put(`k${tokens.length}`, 1);
      const events = await Promise.all(watches.map(async (watch) => (await watch.next()).value));
      tokens.push(...events.map(({ token }) => token));
      // A version begins with its time.
      return Number(events[0].version >> 16n) > Date.now() + skewMs - 300_000;
    });
  }
  for (const watch of watches) watch.close();
  for (const since of tokens) {
    const resumed = bucket.watch({ prefix: "" }, { since });
    await resumed.ready;
    resumed.close();
  }
  expect(tokens).not.toBeEmpty();
});
