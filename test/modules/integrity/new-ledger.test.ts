/** A new ledger takes no write before its shard knows that it is a ledger. */
import { expect, test } from "bun:test";
import { runCatching } from "../../../src/core/waiting.ts";
import { SimulatedCluster } from "../../cluster/simulated-cluster.ts";

test.each(["n1", "n2", "n3"])("the first write that %s can send gets a record", (writer) => {
  const cluster = new SimulatedCluster(3);
  const { coordinator, process } = cluster.nodes.n1;
  cluster.scheduler.schedule(0, process, () =>
    runCatching(coordinator.buckets.create("audit", { integrity: "ledger" })),
  );
  const ref = cluster.nodes[writer].coordinator.buckets.ref("audit");
  cluster.until(() => ref.id !== 0);
  cluster.put(writer, "audit", "first", "value");
  cluster.settle(500);
  expect(cluster.prove(writer, "audit", "first")).toMatchObject({ number: 0 });
});
