/** Transactions that share a key only through writes that change nothing do not take turns. In simulated time. */
import { expect, test } from "bun:test";
import { type SimulatedPeer, SimulatedPorts, SYNC_MS } from "../../server/resp/simulated-ports.ts";

const CLIENTS = 8;
const ROUNDS = 12;

function setUp(first: string) {
  const cluster = new SimulatedPorts(1, 1);
  const other = cluster.connect("n1");
  other.ask(first);
  const peers = Array.from({ length: CLIENTS }, () => cluster.connect("n1"));
  /** Every client commits ROUNDS transactions. Returns the syncs that one took, and its attempts. */
  function load(commandsOf: (client: number) => string[]): { waits: number; attempts: number } {
    const startMs = cluster.scheduler.nowMs;
    let [commitCount, attemptCount] = [0, 0];
    for (const [client, peer] of peers.entries()) {
      const commands = [...commandsOf(client), "COMMIT"];
      let round = 0;
      const begin = (words: string): void => {
        attemptCount += 1;
        peer.send(words, ...commands);
      };
      peer.onArrival = () => {
        if (peer.arrived.length <= commands.length) return;
        if (peer.arrived.splice(0).at(-1) !== "OK") return begin("BEGIN RETRY");
        commitCount += 1;
        if (++round < ROUNDS) begin("BEGIN");
      };
      begin("BEGIN");
    }
    cluster.until(() => commitCount === CLIENTS * ROUNDS);
    return { waits: (cluster.scheduler.nowMs - startMs) / SYNC_MS / ROUNDS, attempts: attemptCount / commitCount };
  }
  /** Returns a connection whose repeated attempt holds the locks of this command. It commits a little later. */
  function repeat(command: string): SimulatedPeer {
    const peer = cluster.connect("n1");
    peer.ask("BEGIN", command, "INCR elsewhere");
    other.ask("INCR elsewhere");
    expect(peer.ask("COMMIT")).toStartWith("CONFLICT");
    peer.ask("BEGIN RETRY", command, "INCR elsewhere");
    return peer;
  }
  const commitSoon = (peer: SimulatedPeer): void =>
    void cluster.scheduler.schedule(SYNC_MS, cluster.nodes.n1.process, () => peer.send("COMMIT"));
  return { cluster, other, load, repeat, commitSoon };
}

test.each([
  ["SET k 1", "SET k 2 NX"],
  ["SET k 1", "MSETNX k 2"],
  ["SET k 1", "PERSIST k"],
  ["SET other 1", "DEL k"],
  ["SET other 1", "LPOP k"],
  ["SADD k a", "SADD k a"],
  ["SADD k a", "SREM k b"],
  ["HSET k f 1", "HSETNX k f 2"],
  ["ZADD k 1 a", "ZADD k NX 2 a"],
  ["PFADD k a", "PFADD k a"],
  ["JSON.SET k $ 1", "JSON.SET k $ 2 NX"],
  ["SET k text", "INCR k"],
])("after %s, one repeated attempt with %s slows no other transaction", (first, command) => {
  const { load, repeat, commitSoon } = setUp(first);
  commitSoon(repeat(command));
  expect(load((client) => [command, `INCR own${client}`]).waits).toBeLessThan(2);
});

test("the transactions that have waited for a real change stop taking turns", () => {
  const { load, repeat, commitSoon } = setUp("SADD k a");
  commitSoon(repeat("SADD k b"));
  expect(load((client) => ["SADD k a", `INCR own${client}`]).waits).toBeLessThan(3);
});

test("repeated attempts share the lock of a key that they have not changed", () => {
  const { other, repeat } = setUp("SADD k a");
  repeat("SADD k a");
  expect(other.ask("LOCKS")).toContain("key k shard 0 mode shared");
});

test("conflicts on other keys cost no more than they do without the shared key", () => {
  const { load } = setUp("SADD k a");
  const others = (client: number): string[] => (client < 3 ? ["GET hot", "INCR hot"] : [`INCR own${client}`]);
  const { waits } = load(others);
  expect(load((client) => ["SADD k a", ...others(client)]).waits).toBeLessThan(1.2 * waits);
});

test.each([
  ["one key", () => ["INCR k"]],
  ["a key that they first make sure of", () => ["SET k 0 NX", "INCR k"]],
])("transactions that change %s wait for it instead of running twice", (_, commands) => {
  expect(setUp("SET k 0").load(commands).attempts).toBeLessThan(1.15);
});
