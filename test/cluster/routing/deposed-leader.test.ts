/** The clients of a leader that is deposed get their answers from the next one. */
import { expect, test } from "bun:test";
import { waiterOf } from "../../../src/cluster/api/request.ts";
import { text, utf8 } from "../../../src/core/bytes/bytes.ts";
import { CommandType, rangeOf } from "../../../src/record/command-format.ts";
import { read, readAtOnce, reading, transact, write, writing } from "../../../src/sim/requests.ts";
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

test("a lifetime is not counted from the stamp of an entry that the next leader has discarded", () => {
  const cluster = new SimulatedCluster(3, { shardCount: 1 });
  const key = utf8("key");
  const leader = cluster.running.find((node) => node.lanes[0].group.role === "leader");
  const other = cluster.running.find((node) => node !== leader);
  const ask = (request) =>
    cluster.call(leader.name, (coordinator, _, waiter) =>
      request(coordinator, waiter, 0, coordinator.clients.newOrdering()),
    );
  const put = (expiryMs) => ask(write("0", writing(CommandType.put, key, key, expiryMs)));
  for (const { name } of cluster.running) cluster.wire.block(leader.name, name);
  leader.jumpClock(3_600_000);
  expect(put(0).code).toBe("UNKNOWN_OUTCOME");
  cluster.wire.healAll();
  cluster.put(other.name, "0", "other", "value");
  cluster.settle(6000);
  expect(leader.lanes[0].group.role).toBe("follower");
  const successor = cluster.running.find((node) => node.lanes[0].group.role === "leader");
  expect(leader.lanes[0].group.newestStampMs).toBe(successor.lanes[0].group.newestStampMs);

  const bucket = leader.coordinator.buckets.ref("0");
  expect(put(leader.coordinator.keysOf(bucket).timeOf(bucket, rangeOf(key)) + 1000).kind).toBe("ok");
  const get = readAtOnce("0", key, "linearizable", true);
  expect(ask(get).kind).toBe("version");
  cluster.settle(1500);
  expect(ask(get).kind).toBe("nil");
});
