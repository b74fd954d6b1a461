/** Which writes the reads of a follower's clients wait for. */
import { expect, test } from "bun:test";
import { ReadFloors } from "../../../src/cluster/routing/read-floors.ts";
import { WaiterCalls } from "../../../src/cluster/waits/waiter-calls.ts";
import { run } from "../../../src/core/waiting.ts";
import { Queues } from "../waits/simulated-queues.ts";

test("a read through a follower waits for the write of its own connection, and not for that of another", () => {
  const cluster = new Queues();
  const seen = [];
  cluster.setRoundTrip(10);
  cluster.on(cluster.followers[0], (coordinator) => {
    const { clients, buckets } = coordinator;
    const [writer, other] = [1, 2].map(() => new WaiterCalls(coordinator, clients.newOrdering(), buckets.ref("q")));
    run(writer.run(["rpush", "k", "x"]));
    run(writer.run(["llen", "k"]), ({ reply }) => seen.push(`writer ${reply}`));
    run(other.run(["llen", "k"]), ({ reply }) => seen.push(`other ${reply}`));
  });
  cluster.settle(15);
  expect(seen).toEqual(["other 0"]);
  cluster.settle(50);
  expect(seen).toEqual(["other 0", "writer 1"]);
});

test("a read without a connection waits for the peer's newest write only if it follows one of its own", () => {
  const floors = new ReadFloors(1);
  floors.wrote(0, 6, 0);
  floors.wrote(1, 7, 0);
  expect([floors.read(1, true), floors.read(0, true), floors.read(2, false), floors.read(0, false)]).toEqual([
    7, 7, 0, 0,
  ]);
});

test("only committed writes are forgotten", () => {
  const floors = new ReadFloors(1);
  for (let index = 1; index <= 5_000; index++) floors.wrote(index, index, Math.min(index - 1, 100));
  expect([floors.read(100, false), floors.read(101, true)]).toEqual([0, 101]);
});
