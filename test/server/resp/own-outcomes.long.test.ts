/**
 * Commands that share a commit get the replies, events and versions that they get one by one, and share their syncs.
 * In simulated time.
 */
import { describe, expect, test } from "bun:test";
import { Random } from "../../../src/core/random.ts";
import { scaled } from "../../scale.ts";
import { FIRST_SEED } from "../../seed.ts";
import { CALL, times } from "./counted-node.ts";
import { KEYS, pipelineOf, SEVERAL } from "./random-pipelines.ts";
import { PLACES, SET_UPS, SetUpCluster } from "./set-ups.ts";
import type { SimulatedPeer } from "./simulated-ports.ts";

const PIPELINES = scaled(60);
const PAIRS = 20;
const STAMP = /\b[\da-f]{16,}\b/;

/** The values of each key, and all its versions, without their stamps. */
function stateOf(peer: SimulatedPeer, hasHistory: boolean): string[] {
  const reads = KEYS.flatMap((key) => [`DUMP ${key}`, `PEXPIRETIME ${key}`]);
  const versions = hasHistory ? KEYS.map((key) => `VERSIONS ${key} COUNT 1000`) : [];
  return peer.pipeline(...reads, ...versions).map((reply) => reply.replace(/\b[\da-f]{16,}\b|\b17\d{11}\b/g, "#"));
}

/** The events of each key. Different shards report in no order. */
function eventsOf(cluster: SetUpCluster, subscriber: SimulatedPeer): Record<string, string[]> {
  cluster.settle(200);
  const events = subscriber.arrived.splice(0).map((line) => line.slice(line.lastIndexOf(":") + 1));
  return Object.groupBy(events, (event) => event.split(" ")[0]);
}

describe.each(Object.keys(SET_UPS))("%s", (name) => {
  const setUp = SET_UPS[name];

  test("random pipelines have the outcome of their single commands", () => {
    const cluster = new SetUpCluster(setUp);
    const buckets = ["together", "singly"];
    for (const bucket of buckets) cluster.createBucket(bucket);
    const subscribers = buckets.map((bucket) => {
      const subscriber = cluster.client("a leader", bucket);
      subscriber.ask(`PSUBSCRIBE __keyspace@${bucket}__:*`);
      return subscriber;
    });
    let hasEvents = false;
    for (let seed = FIRST_SEED; seed < FIRST_SEED + PIPELINES; seed++) {
      const entries = pipelineOf(new Random(seed));
      const commands = entries.flat();
      const peers = buckets.map((bucket) => cluster.client(PLACES[seed % PLACES.length], bucket));
      const replies = [peers[0].pipeline(...commands), entries.flatMap((entry) => peers[1].pipeline(...entry))];
      const [together, singly] = peers.map((peer, i) => ({
        replies: replies[i].map((reply, at) => `${commands[at].slice(0, 80)}: ${reply}`),
        events: eventsOf(cluster, subscribers[i]),
        state: stateOf(peer, setUp.bucket?.includes("HISTORY") === true),
      }));
      expect(together, `seed ${seed}`).toEqual(singly);
      hasEvents ||= Object.keys(singly.events).length > 0;
    }
    expect(hasEvents).toBe(setUp.events !== undefined);
  });

  test("pairs of a write and a script share their syncs", () => {
    const cluster = new SetUpCluster(setUp);
    cluster.createBucket("b");
    const commands = times(PAIRS, (i) => [`SET k ${i}`, `EVAL ${CALL} 1 n incr n`, "PUBLISH c m"]);
    for (const place of PLACES) {
      const peer = cluster.client(place, "b");
      peer.ask("SET first 1");
      const before = cluster.entryCount;
      peer.ask(...commands);
      expect(cluster.entryCount - before, place).toBeWithin(1, 9);
    }
  });
});

test.each([false, true])("each write of a pipeline gets its own version, in a spread bucket: %p", (isSpread) => {
  const cluster = new SetUpCluster({ bucket: "HISTORY 1h", ...(isSpread && { isSpread }) });
  cluster.createBucket("b");
  const peer = cluster.client("a follower", "b");
  const keys = times(PAIRS, (i) => [`a${i}`, `b${i}`]);
  peer.ask("SET first 1");
  const before = cluster.entryCount;
  peer.ask(...keys.map((key, i) => (i % 2 === 0 ? `EVAL ${CALL} 1 ${key} incr ${key}` : `SET ${key} 1`)));
  expect(cluster.entryCount - before).toBeWithin(1, 13);
  const versions = peer.pipeline(...keys.map((key) => `VERSIONS ${key}`)).map((reply) => STAMP.exec(reply)[0]);
  expect(versions).toEqual([...new Set(versions)].sort());
});

test.each(["CHANGES 1h", "QUOTA 1GiB"])("scripts on a few keys of a spread bucket with %s share syncs", (bucket) => {
  const cluster = new SetUpCluster({ bucket, isSpread: true });
  cluster.createBucket("b");
  const peer = cluster.client("a leader", "b");
  const before = cluster.entryCount;
  const replies = peer.pipeline(...times(200, (i) => [`EVAL ${CALL} 1 k${i % 4} incr k${i % 4}`]));
  expect(replies).toEqual(times(200, (i) => [String(1 + Math.floor(i / 4))]));
  expect(cluster.entryCount - before).toBeWithin(1, 30);
});

test("a script of a series does not take the key that the one before has read back for its own", () => {
  const cluster = new SetUpCluster({ bucket: "CHANGES 1h" });
  cluster.createBucket("b");
  const peer = cluster.client("a leader", "b");
  peer.ask("SET other old");
  const replies = peer.pipeline(`EVAL ${SEVERAL} 1 k SET k new ; GET k ;`, `EVAL ${SEVERAL} 1 other GET other ;`);
  expect(replies).toEqual(["OK new", "old"]);
});

test.each(PLACES)("a quota refuses the same commands of a pipeline as one by one, on %s", (place) => {
  const cluster = new SetUpCluster({});
  const commands = times(6, (i) => [`EVAL ${CALL} 1 a${i} set a${i} 1`, `SET b${i} 1`, "GET a0"]);
  const [together, singly] = ["together", "singly"].map((bucket) => {
    cluster.createBucket(bucket, "KEYS 10");
    return cluster.client(place, bucket);
  });
  const replies = together.pipeline(...commands);
  expect(replies).toEqual(commands.map((command) => singly.ask(command)));
  expect(replies.filter((reply) => reply.startsWith("QUOTA"))).toHaveLength(2);
});

test.each(PLACES)("a client with NOLOOP learns of a write of the same key beside its own, on %s", (place) => {
  const cluster = new SetUpCluster({});
  cluster.createBucket("b");
  const [tracking, other] = times(2, () => [cluster.client(place, "b")]);
  tracking.ask("HELLO 3", "CLIENT TRACKING ON BCAST PREFIX k NOLOOP");
  const count = `EVAL ${CALL} 0 incr n`;
  tracking.send(count, "SET k own");
  other.ask(count, "SET k other");
  cluster.settle(200);
  expect(tracking.arrived.filter((line) => line.startsWith(">"))).toEqual(["> invalidate k"]);
});
