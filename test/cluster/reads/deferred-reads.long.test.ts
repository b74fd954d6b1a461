/** A read without room waits for as long as it takes, and is answered with the state in which it arrived. */
import { describe, expect, test } from "bun:test";
import { Write } from "../../../src/cluster/api/write.ts";
import { EMPTY_BYTES, text, utf8 } from "../../../src/core/bytes/bytes.ts";
import { COLLECTION_ROWS } from "../../../src/keys/collections/commands.ts";
import { logTypeOf } from "../../../src/keys/collections/writes.ts";
import { encodeArgs } from "../../../src/record/collections/call-format.ts";
import { CommandType, rangeOf } from "../../../src/record/command-format.ts";
import { SimulatedCluster } from "../simulated-cluster.ts";
import { decoded } from "../../keys/collections/memory-store.ts";

/** Several times the time limit of a request. */
const LONG_WAIT_MS = 7_000;
const OLD = "o".repeat(5_000);
const NEW = "n".repeat(5_000);

function shown(result) {
  if (result.kind === "results") return result.results.map(shown);
  if (result.kind === "version") return text(result.value);
  return result.kind === "reply" ? decoded(result.reply) : result.kind === "error" ? result.message : result.kind;
}

/** One connection to a node, whose client does not read until `resume`. */
class Connection {
  readonly results = [];
  readonly account;
  #count = 0;
  readonly #cluster;
  readonly #name;
  readonly #ordering;

  constructor(cluster, name, mode = "linearizable") {
    const { memory, clients } = cluster.nodes[name].coordinator;
    this.#cluster = cluster;
    this.#name = name;
    this.account = memory.open("connection");
    this.#ordering = clients.newOrdering(this.account);
    clients.setReadMode(this.#ordering, mode, mode === "stale" ? LONG_WAIT_MS : 0);
  }

  stopReading(): void {
    this.account.settle(32 * 1024 * 1024, 0);
  }

  /** Reads all replies, and returns them. */
  resume() {
    this.#cluster.call(this.#name, (_, done) => done(this.account.settle(0, 0) ?? true));
    this.#cluster.until(() => Object.keys(this.results).length === this.#count);
    this.account.settle(0, 0);
    this.#count = 0;
    return this.results.splice(0);
  }

  send(...commands: string[]): this {
    this.#cluster.call(this.#name, (coordinator, done) => {
      for (const command of commands) this.#submit(coordinator, command.split(" "));
      coordinator.clients.executeReads();
      done(true);
    });
    return this;
  }

  #submit(coordinator, args: string[]): void {
    const [name, key, value] = args;
    const bucket = coordinator.buckets.ref("b");
    const keys = coordinator.keysOf(bucket);
    const range = rangeOf(utf8(key));
    const waiter = { resolve: (place, result) => (this.results[place] = shown(result)) };
    const common = [waiter, this.#count++];
    const write = (type, bytes) =>
      keys.write(this.#ordering, bucket, new Write().set(type, range, rangeOf(bytes)), ...common);
    const row = COLLECTION_ROWS.get(name);
    if (name === "get") keys.read(this.#ordering, bucket, range, false, ...common);
    else if (name === "set") write(CommandType.put, utf8(value));
    else if (name === "expire") {
      const expire = Object.assign(new Write().set(CommandType.expire, range, rangeOf(EMPTY_BYTES)), {
        expiryMs: 2 ** 42,
      });
      keys.write(this.#ordering, bucket, expire, ...common);
    } else if (name === "del") write(CommandType.delete, EMPTY_BYTES);
    else if (name === "mget") {
      const operations = args.slice(1).map((one) => ({ kind: "read", key: utf8(one), metadataOnly: false }));
      keys.transact(this.#ordering, bucket, { conditions: [], operations }, ...common);
    } else if (name === "lrange")
      keys.read(this.#ordering, bucket, range, false, ...common, encodeArgs(row.number, args));
    else write(logTypeOf(row, 1), encodeArgs(row.number, args));
  }
}

function started(nodeCount: number, settings = { placement: "single" }) {
  const cluster = new SimulatedCluster(nodeCount);
  cluster.must("n1", ({ buckets }) => buckets.create("b", settings));
  // The nodes share out their leaderships first.
  cluster.settle(2_000);
  const { shard } = cluster.nodes.n1.coordinator.buckets.ref("b");
  const leads = ({ coordinator }) => coordinator.status.shards()[shard ?? 0].role === "leader";
  const leader = cluster.running.find(leads).name;
  const follower = cluster.running.find((node) => !leads(node))?.name;
  const expectEmptyPools = (): void => {
    cluster.settle(500);
    for (const { coordinator } of cluster.running)
      expect([coordinator.memory.heldBytes, coordinator.memory.waitingCount]).toEqual([0, 0]);
  };
  return { cluster, leader, follower, expectEmptyPools };
}

describe.each([
  ["a single node", 1, "leader"],
  ["the leader", 3, "leader"],
  ["a follower", 3, "follower"],
])("at %s", (_, nodeCount, role) => {
  test("it sees no later write, even after a compaction and after its bucket is emptied", () => {
    const { cluster, expectEmptyPools, ...names } = started(nodeCount);
    const connection = new Connection(cluster, names[role]);
    const elements = Array.from({ length: 6 }, (_, i) => `${i}`.repeat(4_000));
    connection.send(`set k ${OLD}`, ...elements.map((one) => `rpush list ${one}`)).resume();
    connection.stopReading();
    connection.send("get k", "lrange list 0 -1", `set k ${NEW}`, "lset list 3 x", "get k", "del list", "del k");
    const compact = () => cluster.must(names.leader, ({ status }) => status.maintain("compact"));
    cluster.settle(100);
    compact();
    cluster.must(names.leader, ({ buckets }) => buckets.renew("b"));
    cluster.settle(LONG_WAIT_MS);
    compact();
    // The writes have not waited, and no long value has reached the node.
    expect(Object.keys(connection.results)).toEqual(["2", "3", "5", "6"]);
    const [first, list, , , second] = connection.resume();
    expect([first, list, second]).toEqual([OLD, elements, NEW]);
    expectEmptyPools();
  });

  test("it is dropped when its client goes", () => {
    const { cluster, expectEmptyPools, ...names } = started(nodeCount);
    const connection = new Connection(cluster, names[role]);
    connection.send(`set k ${OLD}`).resume();
    connection.stopReading();
    connection.send("get k");
    cluster.settle(100);
    connection.account.close();
    expectEmptyPools();
    expect(connection.results).toEqual([expect.stringContaining("the client has gone")]);
    expect(cluster.nodes[names.leader].coordinator.status.figures().pending_requests).toBe(0);
  });
});

test("a forwarded read that waits through two changes of the leader still sees no later write", () => {
  const { cluster, leader, follower, expectEmptyPools } = started(3);
  const connection = new Connection(cluster, follower);
  connection.send(`set k ${OLD}`).resume();
  connection.stopReading();
  connection.send("get k", `set k ${NEW}`, "get k");
  cluster.settle(100);
  cluster.must(leader, ({ members, buckets }) => members.transferShard(buckets.ref("b").shard, follower));
  cluster.settle(LONG_WAIT_MS);
  cluster.must(follower, ({ members, buckets }) => members.transferShard(buckets.ref("b").shard, leader));
  cluster.settle(LONG_WAIT_MS);
  expect(connection.resume()).toEqual([OLD, "ok", NEW]);
  expectEmptyPools();
});

test.each(["follower", "stale"])("a read in the mode %s waits while its replica gains and loses the lead", (mode) => {
  const { cluster, leader, follower, expectEmptyPools } = started(3);
  new Connection(cluster, leader).send(`set k ${OLD}`).resume();
  const connection = new Connection(cluster, follower, mode);
  // From now on, a stale read needs no question.
  connection.send("get k").resume();
  connection.stopReading();
  connection.send("get k", "get k", "get k");
  for (const next of [follower, leader]) {
    cluster.settle(100);
    cluster.must(leader, ({ members, buckets }) => members.transferShard(buckets.ref("b").shard, next));
  }
  cluster.settle(1_000);
  expect(connection.resume()).toEqual([OLD, OLD, OLD]);
  expectEmptyPools();
});

test.each([
  ["a read in the mode follower", { placement: "single" }, "follower", "get a", OLD],
  ["a read of a quorum bucket", { consistency: "quorum" }, "linearizable", "get a", OLD],
  ["a read of a quorum bucket at ONE", { consistency: "quorum", readLevel: "one" }, "linearizable", "get a", OLD],
  ["a transaction over shards", { placement: "spread" }, "linearizable", "mget a b c d", [OLD, OLD, OLD, OLD]],
])("%s waits for room, and holds up no writer", (_, settings, mode, read, expected) => {
  const { cluster, follower, expectEmptyPools } = started(3, settings);
  const writer = new Connection(cluster, follower);
  const writes = [..."abcd"].map((key) => `set ${key} ${OLD}`);
  writer.send(...writes).resume();
  const reader = new Connection(cluster, follower, mode);
  reader.stopReading();
  reader.send(read);
  cluster.settle(LONG_WAIT_MS);
  expect(writer.send(...writes).resume()).toEqual(["ok", "ok", "ok", "ok"]);
  expect(reader.results).toEqual([]);
  expect(reader.resume()).toEqual([expected]);
  expectEmptyPools();
});

test("a quorum write that waits for a read of its connection keeps no room from that read", () => {
  const { cluster, follower, expectEmptyPools } = started(3, { consistency: "quorum", readLevel: "one" });
  const client = new Connection(cluster, follower);
  client.send(`set a ${OLD}`, `set b ${OLD}`).resume();
  client.send("expire a");
  client.stopReading();
  client.send("get b");
  cluster.settle(500);
  expect(client.results).toEqual([]);
  expect(cluster.nodes[follower].coordinator.memory.heldBytes).toBe(client.account.heldBytes);
  expect(client.resume()).toEqual(["integer", OLD]);
  expectEmptyPools();
});
