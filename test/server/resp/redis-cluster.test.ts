/** The port for Redis Cluster, on one node whose view of the members and leaders the test sets. */
import { afterEach, beforeEach, expect, test } from "bun:test";
import { utf8 } from "../../../src/core/bytes/bytes.ts";
import { RespPeer } from "../../cluster/changes/resp-peer.ts";
import { until } from "../../until.ts";
import { FakeCoordinator } from "../fake-coordinator.ts";
import { type StartedPort, startPort } from "../started-port.ts";

// With three shards, "bar" (slot 5061) is in shard 0 and "foo" (slot 12182) in shard 2.
const TO_N3 = "MOVED 12182 10.0.0.3:7003";

let started: StartedPort;
let clusterPort: number;
let leaders: (string | null)[];
let members: ReturnType<typeof memberOf>[];
let aheadMs: number;
let peer: RespPeer;

function memberOf(id: number) {
  // n3 listens on all interfaces.
  const report = { redisClusterAddress: id === 3 ? "" : `10.0.0.${id}:700${id}`, redisClusterPort: 7000 + id };
  return { id, name: `n${id}`, peerAddress: `10.0.0.${id}:9101`, connected: true, report };
}

/** Ends the life of the cached map, and with `ms` that of a redirect. */
function lead(next: (string | null)[], ms = 60): void {
  leaders = next;
  aheadMs += ms;
}

beforeEach(() => {
  const coordinator = new FakeCoordinator(3);
  leaders = ["n1", "n2", "n3"];
  members = [1, 2, 3].map(memberOf);
  const voters = ["n1", "n2", "n3"];
  coordinator.members.list = () => members;
  coordinator.shards = () =>
    leaders.map((leader, shard) => ({ shard, leader, voters, term: 1, commitIndex: 2, readable: !!leader }));
  coordinator.buckets.ref("0").hasSlots = true;
  started = startPort({ tlsClient: "off" }, { coordinator });
  const { clientPort } = started;
  clusterPort = clientPort.listenAsCluster("127.0.0.1:0");
  clientPort.slotMaps.own = { address: "10.0.0.1:7001", port: 7001 };
  const beganMs = clientPort.clock.monotonicMs();
  aheadMs = 0;
  clientPort.clock.monotonicMs = () => beganMs + aheadMs;
  peer = new RespPeer(clusterPort);
});

afterEach(() => {
  peer[Symbol.dispose]();
  started.stop();
});

const withoutIds = (text: string): string =>
  text
    .replace(/ ?\b[0-9a-f]{40}\b ?/g, " ")
    .replace(/ +/g, " ")
    .trim();
const slots = async (): Promise<string> => withoutIds(await peer.ask("CLUSTER SLOTS"));

async function pipeline(...commands: string[]): Promise<string[]> {
  peer.send(...commands);
  return peer.take(commands.length);
}

test("only this port is in cluster mode", async () => {
  using plain = new RespPeer(started.port);
  expect(await plain.ask("SET foo 1")).toBe("OK");
  for (const command of ["CLUSTER SLOTS", "READONLY", "ASKING"])
    expect(await plain.ask(command)).toBe("ERR This instance has cluster support disabled");
  expect(await plain.ask("INFO")).toMatch(/redis_mode:standalone.*cluster_enabled:0/s);
  expect(await peer.ask("INFO")).toMatch(/redis_mode:cluster.*tcp_port:7001.*cluster_enabled:1/s);
  expect(await peer.ask("HELLO")).toContain("mode cluster");
  expect(await peer.ask("CLUSTER KEYSLOT {foo}1")).toBe("12182");
  expect(await peer.ask("CLUSTER INFO")).toMatch(/cluster_state:ok.*cluster_known_nodes:3\r\ncluster_size:3/s);
});

test("a node is either a master or a replica, and every slot has a master", async () => {
  expect(await slots()).toBe("0 5461 10.0.0.1 7001 5462 10922 10.0.0.2 7002 10923 16383 10.0.0.3 7003");
  lead(["n2", "n1", "n2"]);
  expect(await slots()).toBe(
    "0 5461 10.0.0.2 7002 10.0.0.3 7003 5462 10922 10.0.0.1 7001 10923 16383 10.0.0.2 7002 10.0.0.3 7003",
  );
  const [n1, n2, n3] = (await peer.ask("CLUSTER NODES")).split("\n").map((line) => line.split(" "));
  expect(n1.join(" ")).toBe(
    `${await peer.ask("CLUSTER MYID")} 10.0.0.1:7001@9101 myself,master - 0 0 1 connected 5462-10922`,
  );
  expect(n2.slice(8)).toEqual(["0-5461", "10923-16383"]);
  expect(n3.slice(2, 4)).toEqual(["slave", n2[0]]);
  expect(await peer.ask(`CLUSTER REPLICAS ${n2[0]}`)).toBe(n3.join(" "));
  expect(await peer.ask("CLUSTER REPLICAS none")).toBe("ERR Unknown node none");
  expect(await peer.ask("CLUSTER SHARDS")).toMatch(/^slots 0 5461 10923 16383 nodes id \w+ port 7002 .* role master /);
  // One leader is unknown, and the other one has no such port.
  members[1].report = {};
  lead(["n1", null, "n2"]);
  expect((await slots()).match(/\d+ \d+ 10\S+ 7001/g)).toHaveLength(3);
  expect(await peer.ask("SET foo 1")).toBe("OK");
});

test("a bucket without slots is one range", async () => {
  started.coordinator.buckets.ref("0").hasSlots = false;
  await pipeline("SET foo 1", "SET bar 1");
  expect(await slots()).toBe("0 16383 10.0.0.1 7001 10.0.0.2 7002 10.0.0.3 7003");
  expect([await peer.ask("GET foo"), await peer.ask("DBSIZE")]).toEqual(["1", "2"]);
});

test("a single command is redirected and not executed", async () => {
  expect(await peer.ask("SET bar 1")).toBe("OK");
  for (const command of ["SET foo 1", "GET foo", "MSET foo 1 {foo}2 2", "EVAL return(1) 1 foo", "WATCH foo"])
    expect(await peer.ask(command)).toBe(TO_N3);
  expect([await peer.ask("ASKING"), await peer.ask("GET foo"), await peer.ask("GET foo")]).toEqual([
    "OK",
    "nil",
    TO_N3,
  ]);
});

test("pipelines, transactions and commands over several slots run here", async () => {
  expect(await pipeline("SET foo 1", "SET foo 2", "GET foo")).toEqual(["OK", "OK", "2"]);
  expect(await peer.ask("MSET foo 3 bar 4")).toBe("OK");
  const replies = [];
  for (const command of ["WATCH bar", "GET foo", "MULTI", "GET foo", "EXEC"]) replies.push(await peer.ask(command));
  expect(replies).toEqual(["OK", "3", "OK", "QUEUED", "3"]);
});

test("no command passes a redirected one, even if this node has become the leader", async () => {
  expect(await peer.ask("SET foo 1")).toBe(TO_N3);
  lead(leaders, 10_000);
  expect(await pipeline("SET foo 2", "SET bar 2", "SET foo 3")).toEqual([TO_N3, "OK", TO_N3]);
  lead(["n1", "n2", "n1"]);
  expect(await pipeline("SET foo 4", "MSET {bar}1 4 foo 4")).toEqual([TO_N3, TO_N3]);
  expect(await pipeline("MULTI", "SET foo 5", "EXEC")).toEqual(["OK", TO_N3, expect.stringContaining("EXECABORT")]);
  lead(leaders, 1_000);
  expect(await peer.ask("GET foo")).toBe("nil");
});

test("a redirect waits for the place of the bucket, and later commands wait behind it", async () => {
  const { coordinator, clientPort } = started;
  const { lookUp } = coordinator.buckets;
  let resume;
  coordinator.buckets.lookUp = function* (name) {
    yield (next) => {
      resume = next;
    };
    yield* lookUp(name);
  };
  peer.send("SET foo 1");
  await until(() => resume !== undefined);
  const { receivedBytes } = clientPort.traffic;
  peer.send("GET foo");
  await until(() => clientPort.traffic.receivedBytes > receivedBytes);
  coordinator.buckets.ref("0").hasSlots = false;
  resume();
  expect(await peer.take(2)).toEqual(["OK", "1"]);
});

test("READONLY lets a replica answer reads", async () => {
  await pipeline("SET foo 1", "READONLY");
  expect([await peer.ask("GET foo"), await peer.ask("SET foo 2")]).toEqual(["1", TO_N3]);
  expect([...started.coordinator.readModes.values()]).toEqual(["follower"]);
  lead(leaders, 1_000);
  expect([await peer.ask("READWRITE"), await peer.ask("GET foo")]).toEqual(["OK", TO_N3]);
});

test("a master sends the keyspace notifications of its own keys, and every published message", async () => {
  await peer.ask("SUBSCRIBE events");
  const { channels } = started.clientPort.messaging;
  const messageOf = (key: string) => ({ bucket: "0", channel: utf8("events"), payload: utf8(key), isSharded: false });
  for (const key of ["foo", "bar"]) channels.deliver(messageOf(key), utf8(key), true);
  channels.deliver(messageOf("foo"), utf8("foo"));
  expect(await peer.take(2)).toEqual(["message events bar", "message events foo"]);
});

test("a sharded subscription ends when this node stops being the master or the replica of its slot", async () => {
  // n1 is the master of "bar" and has never owned "foo".
  await peer.ask("SSUBSCRIBE foo");
  await peer.ask("SSUBSCRIBE bar");
  await peer.ask("SUBSCRIBE bar");
  lead(["n2", "n2", "n3"]);
  expect(await peer.take(1)).toEqual(["sunsubscribe bar 1"]);
  // n1 is now a replica of n2, and then of n3.
  await peer.ask("SSUBSCRIBE {b}1");
  await peer.ask("SSUBSCRIBE c");
  lead(["n3", "n2", "n3"]);
  expect(await peer.take(1)).toEqual(["sunsubscribe c 2"]);
  expect(await peer.ask("SUNSUBSCRIBE foo")).toBe("sunsubscribe foo 1");
});

test("a blocked command is redirected when its slot has another leader, and not during the election", async () => {
  const { coordinator, clientPort } = started;
  let events;
  const start = (given) => {
    events = given;
    events.blocked();
  };
  coordinator.waits.prepare = () => ({ start, stop: (result) => events.ended(result) });
  peer.send("BLPOP foo 0");
  expect(await peer.take(1)).toEqual([TO_N3]);
  lead(["n1", "n2", "n1"], 1000);
  peer.send("BLPOP foo 0");
  await until(() => events !== undefined);
  lead(["n1", "n2", null]);
  await new Promise((resolve) => clientPort.slotMaps.watch({ review: () => Boolean(resolve()) }));
  expect(clientPort.connections()[0].wait).not.toBeNull();
  lead(["n1", "n2", "n3"]);
  expect(await peer.take(1)).toEqual([TO_N3]);
});

test("a node outside its cluster gives no slots, no address and not the role of a master", async () => {
  using plain = new RespPeer(started.port);
  for (const { id, report } of members) report.clientAddress = `10.0.0.${id}:9001`;
  expect(await plain.ask("SENTINEL GET-MASTER-ADDR-BY-NAME mymaster")).toBe("10.0.0.1 9001");
  expect(await plain.ask("ROLE")).toBe("master 6 10.0.0.2 9001 6 10.0.0.3 9001 6");
  expect(await plain.ask("INFO replication")).toContain("slave1:ip=10.0.0.3,port=9001,state=online");
  await peer.ask("SSUBSCRIBE foo");
  started.coordinator.exclusion.reason = "n2 refuses it";
  lead(leaders);
  expect(await peer.take(1)).toEqual(["sunsubscribe foo 0"]);
  for (const command of [
    "CLUSTER SLOTS",
    "CLUSTER SHARDS",
    "CLUSTER NODES",
    "CLUSTER REPLICAS x",
    "GET bar",
    "SSUBSCRIBE a",
  ])
    expect(await peer.ask(command)).toBe("CLUSTERDOWN The cluster is down: n2 refuses it");
  expect(await peer.ask("CLUSTER INFO")).toMatch(/cluster_state:fail\r\ncluster_slots_assigned:0/);
  for (const one of [peer, plain]) {
    expect(await one.ask("SENTINEL GET-MASTER-ADDR-BY-NAME mymaster")).toBe("nil");
    expect(await one.ask("SENTINEL MASTERS")).toBe("");
    for (const question of ["MASTER", "REPLICAS", "SENTINELS", "CKQUORUM"])
      expect(await one.ask(`SENTINEL ${question} mymaster`)).toBe("ERR No such master with that name");
    expect(await one.ask("ROLE")).toStartWith("slave");
    expect(await one.ask("INFO replication")).toContain("role:slave\r\nmaster_link_status:down");
    expect(await one.ask("HELLO")).toContain("role replica");
  }
});

test("no other bucket can be selected", async () => {
  expect(await pipeline("SELECT 0", "SELECT 1", "USE 1")).toEqual([
    "OK",
    "ERR SELECT is not allowed in cluster mode",
    "ERR USE is not allowed in cluster mode",
  ]);
  expect(await peer.ask("MULTI", "SELECT 1", "EXEC")).toContain("EXECABORT");
});

test("the masters together list each key once, and a scan keeps its shards", async () => {
  const keys = Array.from({ length: 90 }, (_, i) => `k${i}`).sort();
  await pipeline(...keys.map((key) => `SET ${key} 1`));
  const [scanned, listed] = [[], []];
  let count = 0;
  for (const own of [
    ["n1", "n2", "n1"],
    ["n2", "n1", "n3"],
  ]) {
    lead(own);
    listed.push(...(await peer.ask("KEYS *")).split(" "));
    count += Number(await peer.ask("DBSIZE"));
    let cursor = "0";
    do {
      const [next, ...page] = (await peer.ask(`SCAN ${cursor} COUNT 7`)).trim().split(" ");
      scanned.push(...page);
      cursor = next;
      lead(["n3", "n3", "n2"]);
    } while (cursor !== "0");
  }
  expect([scanned.sort(), listed.sort(), count]).toEqual([keys, keys, 90]);
});
