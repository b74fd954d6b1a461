/** Shared commits through restarts and failovers, and beside a shard that is down. In simulated time. */
import { expect, spyOn, test } from "bun:test";
import { Admission } from "../../../src/cluster/group/admission.ts";
import { utf8 } from "../../../src/core/bytes/bytes.ts";
import { ScriptRoutes } from "../../../src/modules/scripts/node.ts";
import { isSeries } from "../../../src/record/series-format.ts";
import { CALL, times } from "./counted-node.ts";
import { SET_UPS, SetUpCluster } from "./set-ups.ts";
import { SimulatedPorts, SYNC_MS } from "./simulated-ports.ts";

const incr = (key: string): string => `EVAL ${CALL} 1 ${key} incr ${key}`;

test("a series that a flush has split is applied once after a restart", () => {
  const cluster = new SimulatedPorts(1, 1, {}, { sizeFactor: 1 });
  cluster.connect("n1").ask("BUCKET CREATE b CHANGES 1h");
  const filler = "f".repeat(400);
  for (let round = 1; round <= 12; round++) {
    const peer = cluster.connect("n1");
    peer.ask("USE b");
    for (let i = 0; i < 4; i++)
      peer.ask(incr("n"), ...times(10, (at) => ["INCR joined", `SET k${round}.${i}.${at} ${filler}`]));
    cluster.nodes.n1.kill();
    cluster.start("n1");
    cluster.settle(1000);
    cluster.openPort("n1");
    expect(cluster.connect("n1").ask("USE b", "MGET n joined")).toBe(`${4 * round} ${40 * round}`);
  }
});

test("after a failover, the jobs behind the end of a series run once, and the others are not repeated", () => {
  const cluster = new SetUpCluster(SET_UPS["a unique index"]);
  cluster.createBucket("b");
  const [leader, peer] = [cluster.leaderOf(0), cluster.client("a follower", "b")];
  peer.ask('SET first {"id":1}');
  using writes = spyOn(Admission.prototype, "write");
  peer.send(incr("n"), "INCR k", `EVAL ${CALL} 1 second set second {"id":1}`, incr("n"), "INCR k");
  cluster.until(() => writes.mock.calls.some(([write]) => isSeries(write.value)));
  // The followers get the entry, and the leader dies before their syncs end.
  cluster.settle(SYNC_MS);
  cluster.nodes[leader].kill();
  expect(peer.take(5)).toEqual(["1", "1", expect.stringMatching(/^DUPLICATE/), "2", "2"]);
  expect(peer.ask("MGET n k second")).toBe("2 2 nil");
});

test("a shard that is down delays only the connections that need it, and fails only its own commands", () => {
  const cluster = new SimulatedPorts(3, 3, {}, { replicationFactor: 1 });
  cluster.connect("n1").ask("BUCKET CREATE b PLACEMENT spread");
  cluster.settle();
  const home = cluster.leaderOf(0);
  const lost = [1, 2].find((shard) => cluster.leaderOf(shard) !== home);
  const [needy, other] = times(2, () => [cluster.connect(home)]);
  for (const peer of [needy, other]) peer.ask("USE b", "SET first 1");
  const { coordinator } = cluster.nodes[home];
  const keysIn = (shard: number): string[] =>
    times(50, (i) => [`k${i}`]).filter(
      (key) => coordinator.partOf(ScriptRoutes).shardOf(coordinator.buckets.ref("b"), utf8(key)) === shard,
    );
  const [[own, shared, third], [down]] = [keysIn(0), keysIn(lost)];
  cluster.nodes[cluster.leaderOf(lost)].kill();

  needy.send(incr(own), incr(down), `SET ${third} 1`, `SET ${down} 1`, incr(down), incr(own));
  cluster.settle(10);
  const beganMs = cluster.scheduler.nowMs;
  expect(other.pipeline(incr(shared), `SET ${shared} 5`, incr(shared))).toEqual(["1", "OK", "6"]);
  expect(cluster.scheduler.nowMs - beganMs).toBeLessThan(10 * SYNC_MS);
  const failed = expect.stringMatching(/^TRYAGAIN/);
  expect(needy.take(6)).toEqual(["1", failed, "OK", failed, failed, "2"]);
});
