/** The clients of a leader that is deposed get their answers from the next one. */
import { expect, test } from "bun:test";
import { waiterOf } from "../../../src/cluster/api/request.ts";
import { utf8 } from "../../../src/core/bytes/bytes.ts";
import { read } from "../../../src/sim/requests.ts";
import { SimulatedCluster } from "../integrity/simulated-cluster.ts";

test("a read on the lease does not pass an earlier read of its connection, which could not be repeated then", () => {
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
});
