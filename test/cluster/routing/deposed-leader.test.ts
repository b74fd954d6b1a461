/** The clients of a leader that is deposed get their answers from the next one. */
import { expect, test } from "bun:test";
import { waiterOf } from "../../../src/cluster/api/request.ts";
import { text, utf8 } from "../../../src/core/bytes/bytes.ts";
import { read, reading, transact } from "../../../src/sim/requests.ts";
import { SimulatedCluster } from "../simulated-cluster.ts";
import { longTest } from "../../scale.ts";

longTest(
  "a read on the lease does not pass an earlier read of its connection, which could not be repeated then",
  () => {
    const cluster = new SimulatedCluster(3);
    cluster.create("n1", "one", "none");
    cluster.put("n1", "one", "key", "value");
    cluster.settle(500);
    const { shard } = cluster.nodes.n1.coordinator.buckets.ref("one");
    const leader = cluster.running.find((node) => node.lanes[shard].group.role === "leader");
    for (const { name } of cluster.running) cluster.wire.block(leader.name, name);
    cluster.scheduler.schedule(1000, null, () => cluster.wire.healAll());
    const answers = [];
    cluster.scheduler.schedule(0, leader.process, () => {
      const { coordinator } = leader;
      const ordering = coordinator.clients.newOrdering();
      for (const mode of ["linearizable", "lease"] as const) {
        const waiter = waiterOf(({ kind }) => answers.push(`${mode} ${kind}`));
        read("one", utf8("key"), mode, 0, false)(coordinator, waiter, 0, ordering);
      }
      coordinator.clients.executeReads();
    });
    cluster.until(() => answers.length === 2);
    expect(answers).toEqual(["linearizable version", "lease version"]);
  },
);

test("an MGET whose bucket has been spread meanwhile is repeated as one transaction", () => {
  // The election, the move and the new connections can take more than two seconds.
  const cluster = new SimulatedCluster(3, { requestTimeoutMs: 5_000 });
  const keys = [..."abcdefgh"];
  cluster.create("n1", "one", "none");
  for (const key of keys) cluster.put("n1", "one", key, key);
  cluster.settle(500);
  const { shard } = cluster.nodes.n1.coordinator.buckets.ref("one");
  const leader = cluster.running.find((node) => node.lanes[shard].group.role === "leader");
  const other = cluster.running.find((node) => node !== leader);
  for (const { name } of cluster.running) cluster.wire.block(leader.name, name);
  const answers = [];
  cluster.scheduler.schedule(0, leader.process, () => {
    const { coordinator } = leader;
    const mget = transact("one", { conditions: [], operations: keys.map((key) => reading(utf8(key))), isBulk: true });
    const waiter = waiterOf((result) => answers.push(result.results?.map(({ value }) => text(value)) ?? result));
    mget(coordinator, waiter, 0, coordinator.clients.newOrdering());
  });
  cluster.until(() => other.lanes.every((lane) => lane.leader !== 0 && lane.leader !== leader.lanes[0].group.self));
  cluster.must(other.name, ({ growth }) => growth.move("one", { kind: "spread" }, {}));
  cluster.until(() => other.coordinator.buckets.ref("one").moveCount === 1);
  cluster.wire.healAll();
  cluster.until(() => answers.length === 1);
  expect(answers).toEqual([keys]);
  expect(leader.coordinator.status.figures().transactions_committed).toBe(1);
});
