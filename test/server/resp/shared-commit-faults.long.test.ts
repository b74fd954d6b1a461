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

/** Three shards with one replica each, of which one is down. The two clients use the node of shard 0. */
function besideLostShard(bucket: string) {
  const cluster = new SimulatedPorts(3, 3, {}, { replicationFactor: 1 });
  cluster.connect("n1").ask("BUCKET CREATE b PLACEMENT spread", "SELECT 9", "SET first 1");
  cluster.settle();
  const home = cluster.leaderOf(0);
  const lost = [1, 2].find((shard) => cluster.leaderOf(shard) !== home);
  const [needy, other] = times(2, () => [cluster.connect(home)]);
  for (const peer of [needy, other]) peer.ask("USE 9", "GET first", "USE b", "SET first 1");
  const { coordinator } = cluster.nodes[home];
  const keysIn = (shard: number): string[] =>
    times(50, (i) => [`k${i}`]).filter(
      (key) => coordinator.partOf(ScriptRoutes).shardOf(coordinator.buckets.ref(bucket), utf8(key)) === shard,
    );
  const [up, [down]] = [keysIn(0), keysIn(lost)];
  /** The time that the other client needs for its commands, a moment after those of the needy one. */
  const otherMs = (commands: string[], replies: string[]): number => {
    cluster.settle(10);
    const beganMs = cluster.scheduler.nowMs;
    expect(other.pipeline(...commands)).toEqual(replies);
    return cluster.scheduler.nowMs - beganMs;
  };
  return { cluster, needy, other, up, down, otherMs, lose: () => cluster.nodes[cluster.leaderOf(lost)].kill() };
}

const FAILED = expect.stringMatching(/^(TRYAGAIN|UNKNOWN)/);
/** Four times `scriptStallMs`, and a few syncs. */
const PATIENCE_MS = 200 + 10 * SYNC_MS;

test("a shard that is down delays only the connections that need it, and fails only its own commands", () => {
  const { needy, up, down, otherMs, lose } = besideLostShard("b");
  const [own, shared, third] = up;
  lose();
  needy.send(incr(own), incr(down), `SET ${third} 1`, incr(own), `SET ${down} 1`, incr(down), incr(own));
  expect(otherMs([incr(shared), `SET ${shared} 5`, incr(shared)], ["1", "OK", "6"])).toBeLessThan(10 * SYNC_MS);
  expect(needy.take(7)).toEqual(["1", FAILED, "OK", "2", FAILED, FAILED, "3"]);
});

test("a pipeline that needs a shard that is down does not keep the keys of other shards locked", () => {
  const { needy, up, down, otherMs, lose } = besideLostShard("b");
  lose();
  needy.send(...times(3, () => [incr(up[0]), `GET ${up[1]}`, `SET ${up[2]} 1`]), `SET ${down} 1`);
  expect(otherMs([`SET ${up[1]} 1`], ["OK"])).toBeLessThan(PATIENCE_MS);
  expect(needy.take(10).slice(-4)).toEqual(["3", expect.any(String), "OK", FAILED]);
});

test("a script without declared keys does not fail another that runs the same script", () => {
  const { needy, up, down, otherMs, lose } = besideLostShard("b");
  lose();
  needy.send(`EVAL ${CALL} 0 incr ${down}`);
  expect(otherMs([`EVAL ${CALL} 0 incr ${up[0]}`], ["1"])).toBeLessThan(PATIENCE_MS);
});

test("a script that selects a bucket whose shard is down does not delay its own bucket", () => {
  const { cluster, needy, other, down, otherMs, lose } = besideLostShard("9");
  needy.ask("BUCKET CREATE one PLACEMENT single", "BUCKET MOVE one SHARD 0");
  cluster.settle();
  for (const peer of [needy, other]) peer.ask("USE one", "SET first 1");
  lose();
  needy.send(`EVAL redis.call('select','9')return(redis.call('incr','${down}')) 0`);
  expect(otherMs([incr("n")], ["1"])).toBeLessThan(10 * SYNC_MS);
  expect(needy.take(1)).toEqual([FAILED]);
});

test("pipelines over shards do not queue for the lock of a key that all of them write", () => {
  const cluster = new SetUpCluster(SET_UPS["four shards"]);
  cluster.createBucket("b");
  const peers = times(20, () => [cluster.client("a leader", "b")]);
  const beganMs = cluster.scheduler.nowMs;
  for (const [i, peer] of peers.entries()) peer.send(...times(2, () => [incr(`own${i}`), "INCR hot"]));
  for (const peer of peers) peer.take(4);
  // One commit after the other would take three syncs for each client.
  expect(cluster.scheduler.nowMs - beganMs).toBeLessThan(1.5 * peers.length * SYNC_MS);
  expect(peers[0].ask("GET hot")).toBe("40");
});

test("a follower's notifications show each write although its leader sends none", () => {
  const settings = { notifyKeyspaceEvents: "" };
  const cluster = new SimulatedPorts(3, 1, settings);
  const follower = cluster.running.find(({ name }) => name !== cluster.leaderOf(0)).name;
  settings.notifyKeyspaceEvents = "EA";
  cluster.openPort(follower);
  const [subscriber, writer] = times(2, () => [cluster.connect(follower)]);
  subscriber.ask("SUBSCRIBE __keyevent@0__:set");
  writer.ask("SET first 1");
  cluster.settle(300);
  subscriber.arrived.length = 0;
  writer.ask(incr("k"), "SET j 1", "SET j 2", "DEL j");
  cluster.settle(300);
  expect(subscriber.arrived.map((line) => line.at(-1))).toEqual(["k", "j", "j"]);
});
