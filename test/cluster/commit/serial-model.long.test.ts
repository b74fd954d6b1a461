/**
 * Contended transactions of many clients have the replies, data, history and events that they have one by one. Each
 * increments one counter, which shows its place in the serial order. In simulated time.
 */
import { describe, expect, test } from "bun:test";
import { Random } from "../../../src/core/random.ts";
import { scaled } from "../../scale.ts";
import { FIRST_SEED } from "../../seed.ts";
import { times } from "../../server/resp/counted-node.ts";
import { PLACES, SET_UPS, type SetUp, SetUpCluster } from "../../server/resp/set-ups.ts";
import type { SimulatedPeer } from "../../server/resp/simulated-ports.ts";

const SEEDS = scaled(10);
const CLIENTS = 10;
const ROUNDS = 5;
const KEY_COUNT = 3;
const KEYS = ["order", "left", ...times(KEY_COUNT, (i) => [`s${i}`, `h${i}`, `l${i}`])];
/** A small letter stands for a key of its type, x for any key, and # for a number. */
// biome-ignore format: a list
const ON_STRINGS = [
  "SET s #", "SET s # NX", "SET s # GET", "GET s", "INCR s", "APPEND s 1", "GETDEL s", "MSET s # s #", "MSETNX s # s #",
  "DEL x x", "RENAME s s", "COPY s s REPLACE", "PEXPIREAT x 9000000000001", "PERSIST x", "STRLEN s", "EXISTS x x",
];
// biome-ignore format: a list
const ON_COLLECTIONS = [
  "HSET h # #", "HDEL h #", "HGETALL h", "RPUSH l # #", "LPOP l", "LLEN l", "LINDEX l -2", "LMOVE l l LEFT RIGHT",
  "RENAME l l", "COPY l l REPLACE", "LSET l -1 #", `RPUSH l ${times(4, () => ["long".repeat(300)]).join(" ")}`,
];
/** The transaction of a client that does not wait for its answer. */
const OF_LEAVER = ["MULTI", "INCR order", "INCR left", "EXEC"];
const REFUSED = 'SET s0 {"bad":1}';

const CONTENDED: Record<string, SetUp> = {
  "four shards": SET_UPS["four shards"],
  "four shards with history and notifications": { ...SET_UPS["four shards with history and changes"], events: "KA" },
  "four shards with a quota and a schema": SET_UPS["four shards with a quota and a schema"],
  "a schema with history and notifications": { ...SET_UPS["a schema"], bucket: "HISTORY 1h", events: "KA" },
};

interface Committed {
  readonly commands: readonly string[];
  readonly reply: string;
}

class Clients {
  /** By their values of the counter. */
  readonly committed = new Map<number, Committed>();
  readonly faults: string[] = [];
  openCount = 0;
  readonly #random: Random;
  readonly #hasSchema: boolean;

  constructor(random: Random, hasSchema: boolean) {
    this.#random = random;
    this.#hasSchema = hasSchema;
  }

  start(peer: SimulatedPeer): void {
    const script = this.#run(peer);
    let awaited = 0;
    const next = (replies: string[]): void => {
      const step = script.next(replies);
      awaited = step.done ? Number.POSITIVE_INFINITY : step.value.length;
      if (step.done) this.openCount -= 1;
      else peer.send(...step.value);
    };
    peer.onArrival = () => peer.arrived.length >= awaited && next(peer.arrived.splice(0));
    this.openCount += 1;
    next([]);
  }

  /** Yields pipelines, and gets their replies. */
  *#run(peer: SimulatedPeer): Generator<string[], void, string[]> {
    const random = this.#random;
    for (let round = 0; round < ROUNDS; round++) {
      const watched = random.chance(0.2) ? (yield ["WATCH order", "GET order"])[1] : null;
      const isRefused = this.#hasSchema && random.chance(0.2);
      const body = times(random.between(1, 4), () => [this.#command()]);
      const commands = ["MULTI", "INCR order", ...body, ...(isRefused ? [REFUSED] : []), "EXEC"];
      const reply = (yield commands).at(-1);
      const place = Number.parseInt(reply, 10);
      if (watched !== null && reply === "nil") continue;
      if (isRefused ? !reply.includes("schema") : !(place > 0) || this.committed.has(place)) this.faults.push(reply);
      if (isRefused) continue;
      if (watched !== null && place !== (Number(watched) || 0) + 1) this.faults.push(`${place} after WATCH ${watched}`);
      this.committed.set(place, { commands, reply });
    }
    if (!random.chance(0.5)) return;
    peer.send(...OF_LEAVER);
    peer.onArrival = () => peer.reset();
  }

  #command(): string {
    const random = this.#random;
    const word = (letter: string): string =>
      letter === "#"
        ? `${1 + random.below(4)}`
        : (letter === "x" ? random.pick([..."shl"]) : letter) + random.below(KEY_COUNT);
    const commands = this.#hasSchema || random.chance(0.5) ? ON_STRINGS : ON_COLLECTIONS;
    return random.pick(commands).replace(/(?<= )[shlx#](?= |$)/g, word);
  }
}

/** The content of each key and all its versions, without their stamps, and the events of each key. */
function stateOf(cluster: SetUpCluster, subscriber: SimulatedPeer, peer: SimulatedPeer, hasHistory: boolean) {
  cluster.settle(200);
  const reads = KEYS.flatMap((key) => [
    `DUMP ${key}`,
    `PEXPIRETIME ${key}`,
    ...(hasHistory ? [`VERSIONS ${key} COUNT 1000`] : []),
  ]);
  const events = subscriber.arrived.splice(0).map((line) => line.slice(line.lastIndexOf(":") + 1));
  return {
    keys: peer.pipeline(...reads).map((reply) => reply.replace(/\b[\da-f]{16,}\b|\b17\d{11}\b/g, "#")),
    events: Object.groupBy(events, (event) => event.split(" ")[0]),
  };
}

describe.each(Object.keys(CONTENDED))("%s", (name) => {
  const setUp = CONTENDED[name];

  test("contended transactions have the outcome of a serial order", () => {
    const cluster = new SetUpCluster(setUp);
    for (let seed = FIRST_SEED; seed < FIRST_SEED + SEEDS; seed++) {
      const random = new Random(seed);
      const buckets = [`together${seed}`, `singly${seed}`];
      for (const bucket of buckets) cluster.createBucket(bucket);
      const [subscribers, peers] = [0, 1].map(() => buckets.map((bucket) => cluster.client("a leader", bucket)));
      for (const [i, bucket] of buckets.entries()) subscribers[i].ask(`PSUBSCRIBE __keyspace@${bucket}__:*`);
      const clients = new Clients(random, setUp.schema !== undefined);
      const places = random.pick([[PLACES[0]], [PLACES[1]], PLACES]);
      for (const peer of times(CLIENTS, () => [cluster.client(random.pick(places), buckets[0])])) clients.start(peer);
      cluster.until(() => clients.openCount === 0);
      cluster.settle(200);
      expect(clients.faults, `seed ${seed}`).toEqual([]);
      const lastPlace = Number(peers[0].ask("GET order"));
      expect(Math.max(...clients.committed.keys()), `seed ${seed}`).toBeLessThanOrEqual(lastPlace);
      for (let place = 1; place <= lastPlace; place++) {
        const { commands = OF_LEAVER, reply } = clients.committed.get(place) ?? {};
        const serial = peers[1].ask(...commands);
        expect(reply ?? serial, `seed ${seed}, place ${place}`).toBe(serial);
      }
      const hasHistory = setUp.bucket?.includes("HISTORY") === true;
      const [together, singly] = peers.map((peer, i) => stateOf(cluster, subscribers[i], peer, hasHistory));
      expect(together, `seed ${seed}`).toEqual(singly);
    }
    const mergedAt = (place: (typeof PLACES)[number]): number =>
      Number(/transactions_merged:(\d+)/.exec(cluster.connect(cluster.nodeAt(place)).ask("INFO all"))[1]);
    expect(mergedAt("a leader") + mergedAt("a follower")).toBeGreaterThan(CLIENTS * SEEDS);
  });
});
