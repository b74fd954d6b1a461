/** Queries, scans and counts wait for the writes of their connection to their bucket, and for no other sync. */
import { expect, test } from "bun:test";
import type { Database } from "../../src/client/database.ts";
import { open } from "../../src/embedded.ts";
import { countFound } from "../../src/modules/query/ports/queries.ts";
import { actorAt } from "../../src/sim/clients/index-clients.ts";
import { temporaryDirectory } from "../cli/run-main.ts";
import { SimulatedClients } from "../costs/simulated-clients.ts";
import { SimulatedPorts } from "./resp/simulated-ports.ts";
import { firstIfQuick } from "../scale.ts";

const SLOW_SYNC_MS = 40;
const PLACES = [
  ["a single node", 1, 1, "leader"],
  ["a single node with four shards", 1, 4, "leader"],
  ["a leader", 3, 1, "leader"],
  ["a follower", 3, 1, "follower"],
] as const;

/** Each returns the number of documents that it finds. */
const READS: Record<string, (bucket: ReturnType<Database["bucket"]>) => Promise<number>> = {
  find: async (bucket) => (await bucket.find({ where: { n: 1 } })).entries.length,
  "count by a filter": (bucket) => bucket.find({ where: { n: 1 } }).count(),
  "count of a range": (bucket) => bucket.count({ prefix: "d" }),
  count: (bucket) => bucket.count(),
  scan: async (bucket) => (await Array.fromAsync(bucket.scan())).length,
};

/** The client may send calls in any order if the program awaits nothing between them. */
const untilSent = () => new Promise((resume) => setTimeout(resume, 1));

/** The bucket `docs` has an index and one document. From then on, syncs are slow. */
class SlowCluster extends SimulatedPorts {
  readonly clients = new SimulatedClients(this);
  readonly node: string;

  constructor(nodeCount: number, shardCount: number, role: string) {
    super(nodeCount, shardCount, {}, { hasWorkerTurns: true });
    this.wire.options = { ...this.wire.options, delayMs: { min: 0.1, max: 0.1 }, slowChance: 0 };
    this.node = this.running.find(({ name }) => (name === this.leaderOf(0)) === (role === "leader")).name;
    const index = "FT.CREATE by ON JSON SCHEMA $.n AS n NUMERIC";
    this.connect(this.node).ask("BUCKET CREATE docs", "BUCKET CREATE log", "USE docs", index, 'SET d {"n":1}');
    this.settle(200);
    Object.assign(this.world.syncDelayMs, { min: SLOW_SYNC_MS, max: SLOW_SYNC_MS });
  }

  /** Returns when another client has an uncommitted write to the bucket in every shard. */
  beginWrites(bucket: string, commands = Array.from({ length: 16 }, (_, i) => `SET w${i} 0`)): void {
    const writer = this.connect(this.node);
    writer.ask(`USE ${bucket}`);
    writer.send(...commands);
    this.settle(2);
  }

  [Symbol.dispose](): void {
    this.clients[Symbol.dispose]();
  }
}

test.each(firstIfQuick(PLACES))("on %s, the commands of RESP wait for no write of another client", (_, ...place) => {
  using cluster = new SlowCluster(...place);
  const reader = cluster.connect(cluster.node);
  reader.ask("USE docs");
  cluster.beginWrites("log");
  cluster.beginWrites("docs");
  const startMs = cluster.scheduler.nowMs;
  const replies = reader.pipeline("FT.SEARCH by * NOCONTENT", "SCAN 0 MATCH x", "KEYS *", "DBSIZE", "RANDOMKEY");
  expect(cluster.scheduler.nowMs - startMs).toBeLessThan(SLOW_SYNC_MS / 2);
  expect(replies.toSpliced(1, 1)).toEqual(["1 d", "d", "1", "d"]);
  expect(reader.ask('SET e {"n":1}', "FT.SEARCH by @n:[1,1] LIMIT 0 0")).toBe("2");
  cluster.settle(4 * SLOW_SYNC_MS);
  expect(reader.ask("SET f 1", "DBSIZE")).toBe("19");
  expect(reader.ask("SET g 1", "BUCKET INFO docs")).toContain("keys 20");
});

test.each(firstIfQuick(PLACES))(
  "on %s, a client's reads wait only for its own writes to their bucket",
  async (_, ...place) => {
    using cluster = new SlowCluster(...place);
    const db = await cluster.clients.finish(cluster.clients.connect(cluster.node));
    const [docs, log] = [db.bucket("docs"), db.bucket("log")];
    let count = 1;
    const work = async () => {
      await log.put("first", 1);
      for (const [name, read] of Object.entries(READS)) {
        const startMs = cluster.scheduler.nowMs;
        const writes = [log.putMany(Array.from({ length: 16 }, (_, i) => [`w${i}`, i])), db.publish("news", "")];
        await untilSent();
        expect([name, await read(docs)]).toEqual([name, count]);
        expect([name, cluster.scheduler.nowMs - startMs < SLOW_SYNC_MS / 2]).toEqual([name, true]);
        writes.push(docs.put(`d${++count}`, { n: 1 }));
        await untilSent();
        expect([name, await read(docs)]).toEqual([name, count]);
        await Promise.all(writes);
      }
    };
    await cluster.clients.finish(work());
  },
);

test("reads do not wait for a sync behind the expiry sweep of another bucket's feed", () => {
  using cluster = new SlowCluster(1, 1, "leader");
  const reader = cluster.connect(cluster.node);
  expect(reader.pipeline("BUCKET CREATE feed CHANGES 60000", "USE docs")).toEqual(["OK", "OK"]);
  for (let round = 0; round < 10; round++) {
    cluster.beginWrites("log");
    cluster.settle(SLOW_SYNC_MS / 2);
    const startMs = cluster.scheduler.nowMs;
    expect(reader.ask("DBSIZE")).toBe("1");
    expect(cluster.scheduler.nowMs - startMs).toBeLessThan(SLOW_SYNC_MS / 4);
  }
});

test("a query waits for the entry that completes the index of an emptied bucket", () => {
  using cluster = new SlowCluster(1, 1, "leader");
  const { group } = cluster.running[0].lanes[0];
  cluster.connect(cluster.node).send("USE docs", "FLUSHDB");
  cluster.until(() => group.indexes.unfinished.size > 0);
  cluster.settle(2);
  // A client would repeat a query that is refused, and FT.SEARCH would read all keys instead.
  const found = cluster.call(cluster.node, (coordinator) => {
    const requester = { actor: actorAt(coordinator), bucket: "docs", isAbandoned: () => false };
    return countFound({ ...requester, account: coordinator.memory.open("passing") }, { where: { n: 1 } });
  });
  expect(found).toMatchObject({ count: 0 });
});

test("a scan does not wait for the locks of another bucket", async () => {
  using cluster = new SlowCluster(1, 4, "leader");
  const db = await cluster.clients.finish(cluster.clients.connect(cluster.node));
  cluster.beginWrites("log", ["MSET a 1 b 1 c 1 d 1 e 1 f 1"]);
  expect(cluster.running[0].lanes.some(({ group }) => group.locks.any)).toBe(true);
  const startMs = cluster.scheduler.nowMs;
  expect(await cluster.clients.finish(READS.scan(db.bucket("docs")))).toBe(1);
  expect(cluster.scheduler.nowMs - startMs).toBeLessThan(SLOW_SYNC_MS / 2);
});

test("a long scan shows all of an atomic write that was uncommitted at its start, or nothing", async () => {
  using cluster = new SlowCluster(1, 1, "leader");
  const filling = Array.from({ length: 600 }, (_, i) => `SET m${i} 0`);
  cluster.connect(cluster.node).ask("USE log", ...filling);
  const db = await cluster.clients.finish(cluster.clients.connect(cluster.node));
  cluster.beginWrites("log", ["MSET a 1 z 1"]);
  const entries = await cluster.clients.finish(Array.fromAsync(db.bucket("log").scan()));
  expect([600, 602]).toContain(entries.length);
});

test.each(firstIfQuick([0, 1]))(
  "with %d workers, the reads of an embedded database see the writes before them",
  async (workers) => {
    using directory = temporaryDirectory();
    await using db = await open({ path: directory.path, workers });
    for (const name of ["docs", "log"]) await db.buckets.create(name);
    const docs = db.bucket("docs");
    await docs.indexes.create("by", { fields: { n: "number" } });
    let count = 0;
    for (const [name, read] of Object.entries(READS)) {
      const writes = [docs.put(`d${++count}`, { n: 1 }), db.bucket("log").put("w", count)];
      expect([name, await read(docs)]).toEqual([name, count]);
      await Promise.all(writes);
    }
  },
);

test("a query of an embedded database does not wait for the program's write to another bucket", async () => {
  await using db = await open({ path: ":memory:" });
  for (const name of ["docs", "log"]) await db.buckets.create(name);
  await db.bucket("docs").indexes.create("by", { fields: { n: "number" } });
  await Bun.sleep(0);
  const write = db.bucket("log").put("w", 1);
  expect(await Promise.race([write.then(() => "the write"), READS.find(db.bucket("docs"))])).toBe(0);
  await write;
});
