/** Transactions of many clients on the same keys share their commits, but not their fate. In simulated time. */
import { describe, expect, test } from "bun:test";
import { times } from "../../server/resp/counted-node.ts";
import { PLACES, SET_UPS, type SetUp, SetUpCluster } from "../../server/resp/set-ups.ts";
import { type SimulatedPeer, SYNC_MS } from "../../server/resp/simulated-ports.ts";

const CLIENTS = 12;
const NUMBERS = times(CLIENTS, (i) => [String(i + 1)]);

function clientsIn(setUp: SetUp, place: (typeof PLACES)[number] = "a leader", settings = "") {
  const cluster = new SetUpCluster(setUp);
  cluster.createBucket("b", settings);
  const peers: SimulatedPeer[] = Array.from({ length: CLIENTS }, () => cluster.client(place, "b"));
  peers[0].ask("SET first 1");
  cluster.settle(100);
  /** Each client sends its commands at the same time. Returns their last replies, and the syncs in a row. */
  function together(commandsOf: (client: number) => string[]): { replies: string[]; waits: number } {
    const startMs = cluster.scheduler.nowMs;
    for (const [i, peer] of peers.entries()) peer.send(...commandsOf(i));
    const replies = peers.map((peer, i) => peer.take(commandsOf(i).length).at(-1));
    return { replies, waits: (cluster.scheduler.nowMs - startMs) / SYNC_MS };
  }
  return { cluster, peers, together };
}

describe.each(PLACES)("through %s", (place) => {
  test("increments under a schema and a distant quota share a commit, and each has its own version", () => {
    const { peers, together } = clientsIn(SET_UPS["a schema"], place, "HISTORY 1h QUOTA 1GiB");
    const { replies, waits } = together(() => ["INCR n"]);
    expect(replies).toEqual(NUMBERS);
    expect(waits).toBeLessThan(4);
    const stamps = peers[0].ask("VERSIONS n COUNT 100").match(/\b[\da-f]{16,}\b/g);
    expect(new Set(stamps).size).toBe(CLIENTS);
  });

  test("MSETs with a common key share a commit", () => {
    const { peers, together } = clientsIn(SET_UPS["four shards"], place);
    const { waits } = together((i) => [`MSET hot ${i} ${times(8, (k) => [`k${i}:${k} 1`]).join(" ")}`]);
    expect(waits).toBeLessThan(CLIENTS);
    expect(peers[0].pipeline("GET hot", "DBSIZE")).toEqual([`${CLIENTS - 1}`, `${8 * CLIENTS + 2}`]);
  });

  test("clients that begin at different times do not form two groups that take turns", () => {
    const { cluster, peers } = clientsIn(SET_UPS["a schema"], place);
    const rounds = 10;
    let answerCount = 0;
    const startMs = cluster.scheduler.nowMs;
    for (const peer of peers) {
      peer.onArrival = () => peer.arrived.splice(0).length > 0 && ++answerCount && peer.send("INCR n");
      peer.send("INCR n");
      cluster.settle(1);
    }
    cluster.until(() => answerCount >= rounds * CLIENTS);
    expect((cluster.scheduler.nowMs - startMs) / SYNC_MS / rounds).toBeLessThan(3.5);
  });
});

test("through a follower, an increment behind a write of its connection waits for it and then shares a commit", () => {
  const { together } = clientsIn(SET_UPS["a schema"], "a follower");
  const [, { replies, waits }] = [0, 1].map(() => together((i) => [`SET k${i} 1`, "INCR n"]));
  expect(replies).toEqual(NUMBERS.map((number) => `${Number(number) + CLIENTS}`));
  expect(waits).toBeLessThan(4.5);
});

test("a member that the schema refuses leaves no trace for the next ones", () => {
  const { peers, together } = clientsIn(SET_UPS["a schema"]);
  const { replies, waits } = together((i) => ["MULTI", "INCR n", ...(i % 2 === 0 ? [] : ["APPEND n x"]), "EXEC"]);
  expect(replies.filter((_, i) => i % 2 === 0)).toEqual(NUMBERS.slice(0, CLIENTS / 2));
  for (const reply of replies.filter((_, i) => i % 2 === 1)) expect(reply).toContain("schema");
  expect([peers[0].ask("GET n"), waits < 4]).toEqual([`${CLIENTS / 2}`, true]);
});

test("only the first member that has watched a key may write it", () => {
  const { peers, together } = clientsIn(SET_UPS["a schema"]);
  peers[0].ask("SET n 0");
  together(() => ["WATCH n"]);
  expect(together(() => ["MULTI", "INCR n", "EXEC"]).replies).toEqual(["1", ...Array(CLIENTS - 1).fill("nil")]);
});

test("members whose values exceed one commit are all executed in order", () => {
  const { cluster, peers, together } = clientsIn(SET_UPS["a schema"]);
  const byteCount = Math.floor(cluster.running[0].commonValueBytesMax / 5);
  peers[0].ask(`SET doc {"list":[],"text":"${"a".repeat(byteCount)}"}`);
  const { replies, waits } = together((i) => [`JSON.ARRAPPEND doc $.list ${i}`]);
  expect(replies).toEqual(NUMBERS);
  expect(waits).toBeLessThan(CLIENTS);
});

test("near a quota, appends to one key get the verdicts that they get one by one", () => {
  const append = `APPEND n ${"1".repeat(200)}`;
  const { together } = clientsIn(SET_UPS["a schema"], "a leader", "QUOTA 1000");
  const { peers } = clientsIn(SET_UPS["a schema"], "a leader", "QUOTA 1000");
  const singly = peers.map((peer) => peer.ask(append));
  expect(singly.at(-1)).toStartWith("QUOTA");
  expect(together(() => [append]).replies).toEqual(singly);
});
