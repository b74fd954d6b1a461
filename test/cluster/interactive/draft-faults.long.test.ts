/** Drafts on simulated nodes: what may leave a transaction that has read a pending version, and turns on hot keys. */
import { describe, expect, spyOn, test } from "bun:test";
import type { Database, Transaction } from "../../../src/client/database.ts";
import { AttemptLink } from "../../../src/client/transaction/attempt-link.ts";
import { SimulatedClients } from "../../costs/simulated-clients.ts";
import { SteadyCluster } from "../../costs/steady-cluster.ts";
import type { SetUp } from "../../server/resp/set-ups.ts";
import { sentRequests } from "./sent-requests.ts";

const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));
const times = <T>(count: number, make: (i: number) => T): T[] => Array.from({ length: count }, (_, i) => make(i));
const bucketOf = (tx: Transaction) => tx.bucket<number>("b");

interface Scene {
  readonly cluster: SteadyCluster;
  readonly db: Database;
  readonly leader: string;
  connect(): Promise<Database>;
}

async function play(setUp: SetUp, act: (scene: Scene) => Promise<void>): Promise<void> {
  const cluster = new SteadyCluster(setUp);
  using clients = new SimulatedClients(cluster);
  cluster.createBucket("b");
  const leader = cluster.leaderOf(0);
  const connect = (): Promise<Database> => clients.connect(leader);
  const db = await clients.finish(connect());
  await clients.finish(db.transaction((tx) => bucketOf(tx).put("k", 0)));
  await clients.finish(act({ cluster, db, leader, connect }));
}

describe("a value that is lost with its leader", () => {
  const LOST = 13;
  const ways: Record<string, (tx: Transaction, value: number, left: unknown[]) => unknown> = {
    "a result": (_, value) => value,
    "a thrown error": (_, value) => Promise.reject(new Error(`${value}`)),
    "a call in tx.outside": (tx, value, left) => tx.outside(() => left.push(value)),
    "a refusal of the schema": (tx, value) => tx.bucket("b").put(`key${value}`, value ? { bad: 1 } : 1),
    "a refusal of a call": (tx, value) =>
      tx
        .bucket(value ? "a/b" : "b")
        .get("k")
        .catch(() => value),
    "a commit": (tx, value) =>
      bucketOf(tx)
        .put("copy", value)
        .then(() => value),
    "an open transaction": (tx, value) =>
      bucketOf(tx)
        .has("k")
        .then(() => value),
  };

  test.each([...Object.keys(ways), "a read in tx.outside"])("does not leave as %s", (way) =>
    play({ schema: '{"properties":{"bad":false}}' }, async ({ cluster, db, leader }) => {
      for (const other of Object.keys(cluster.nodes)) {
        cluster.wire.block(leader, other);
        cluster.wire.block(other, leader);
      }
      const writer = db.transaction(async (tx) => {
        if (tx.attempt === 1) for (const key of ["k", "other"]) await bucketOf(tx).increment(key, LOST);
      });
      await sleep(10);
      const seen: unknown[] = [];
      const left: unknown[] = [];
      const reader = db.transaction(async (tx) => {
        if (way === "a read in tx.outside") return tx.outside(async () => left.push(await bucketOf(tx).get("k")));
        const value = await bucketOf(tx).get("k");
        seen.push(value);
        return ways[way](tx, value, left);
      });
      const ended = reader.catch((error) => error.message).then((outcome) => left.push(outcome));
      await sleep(3_000);
      cluster.wire.healAll();
      await Promise.all([writer, ended]);
      if (way in ways) expect([seen[0], seen.at(-1)]).toEqual([LOST, 0]);
      expect(JSON.stringify(left)).not.toMatch(/13|bucket/);
      expect(await db.bucket("b").getMany(["k", "other"])).toEqual([0, undefined]);
    }),
  );
});

test("an earlier read that only matches a pending version makes the attempt wait for that commit", () =>
  play({ cores: 8 }, async ({ cluster, db }) => {
    const hasRead = Promise.withResolvers<void>();
    const isPending = Promise.withResolvers<void>();
    const reader = db.transaction(async (tx) => {
      await bucketOf(tx).get("flag");
      hasRead.resolve();
      await isPending.promise;
      await bucketOf(tx).get("k");
    });
    await hasRead.promise;
    await db.bucket("b").batch().put("flag", 1).put("k", 1).commit();
    cluster.setDelays({ syncMs: 200 });
    const remover = db.transaction((tx) => bucketOf(tx).delete("flag"));
    await sleep(20);
    const startMs = performance.now();
    isPending.resolve();
    await reader;
    expect(performance.now() - startMs).toBeGreaterThan(100);
    await remover;
  }));

test.each([
  ["SCHEMA_VIOLATION", { bad: 1 }],
  ["DUPLICATE", { name: "ann" }],
])("a commit whose refusal is lost is repeated, and fails with %s", (code, value) =>
  play({ schema: '{"properties":{"bad":false}}' }, async ({ db }) => {
    await db.buckets.create("users", { placement: "single" });
    await db.bucket("users").indexes.create("byName", { fields: { name: "string" }, unique: true });
    await db.bucket("users").put("first", { name: "ann" });
    const { commit } = AttemptLink.prototype;
    using _ = spyOn(AttemptLink.prototype, "commit").mockImplementationOnce(async function (once) {
      await commit.call(this, once);
      return { kind: "lost", reason: "the reply is lost", wasSent: true };
    });
    const refused = db.transaction((tx) => tx.bucket(code === "DUPLICATE" ? "users" : "b").put("second", value));
    expect(await refused.catch((error) => error.code)).toBe(code);
  }),
);

test("an attempt that continues at the node still reads its own value after its time to live", () =>
  play({}, async ({ cluster, db, leader }) => {
    const seen = await db.transaction(async (tx) => {
      const bucket = bucketOf(tx);
      for (const key of ["x", "y"]) await bucket.get(key);
      await bucket.put("short", 5, { ttlMs: 50 });
      await sleep(70);
      // The leader needs a while to confirm the reads.
      for (const other of Object.keys(cluster.nodes)) cluster.wire.block(leader, other);
      setTimeout(() => cluster.wire.healAll(), 10);
      return [await bucket.get("short"), await bucket.has("short"), await bucket.get("short")];
    });
    expect(seen).toEqual([5, true, 5]);
    expect(await db.bucket("b").has("short")).toBe(false);
  }));

describe("a hot key", () => {
  /** Clients that increment the key until they are stopped. */
  function load(db: Database, count: number, work = (tx: Transaction) => bucketOf(tx).increment("k")) {
    const figures = { commits: 0, attempts: 0, attemptsMax: 0, worstMs: 0 };
    let isStopped = false;
    const loops = times(count, async () => {
      while (!isStopped) {
        const startMs = performance.now();
        const attempts = await db.transaction((tx) => work(tx).then(() => tx.attempt));
        figures.commits += 1;
        figures.attempts += attempts;
        figures.attemptsMax = Math.max(figures.attemptsMax, attempts);
        figures.worstMs = Math.max(figures.worstMs, performance.now() - startMs);
      }
    });
    const stop = async () => {
      isStopped = true;
      await Promise.all(loops);
      return figures;
    };
    return { stop };
  }

  test("is delayed once by 250 attempts that stall in their turns", () =>
    play({}, async ({ db, connect }) => {
      const other = await connect();
      const writers = load(db, 4);
      await sleep(30);
      const stalled = times(250, () =>
        other.transaction((tx) =>
          bucketOf(tx)
            .get("k")
            .then(() => sleep(1_000)),
        ),
      );
      await sleep(300);
      const { commits, worstMs } = await writers.stop();
      expect(worstMs).toBeWithin(25, 150);
      expect(await db.bucket("b").get("k")).toBe(commits);
      await Promise.all(stalled);
    }));

  test("shows its turn in LOCKS, until the turn lapses", () =>
    play({}, async ({ cluster, db, connect, leader }) => {
      const other = await connect();
      const writers = load(db, 4);
      await sleep(30);
      await writers.stop();
      const hasRead = Promise.withResolvers<void>();
      void other.transaction((tx) =>
        bucketOf(tx)
          .get("k")
          .then(hasRead.resolve)
          .then(() => sleep(1_000)),
      );
      await hasRead.promise;
      const locks = () => cluster.nodes[leader].coordinator.interactive.locksIn(0).list().bytes.length;
      const withTurn = locks();
      await sleep(100);
      expect(locks()).toBeLessThan(withTurn);
    }));

  test("runs a slow function at most three times", () =>
    play({}, async ({ db }) => {
      const writers = load(db, 4);
      const slow = load(db, 1, async (tx) => {
        const value = await bucketOf(tx).get("k");
        await sleep(150);
        await bucketOf(tx).put("k", value + 1);
      });
      await sleep(400);
      const figures = [await slow.stop(), await writers.stop()];
      expect(figures[0].attemptsMax).toBeWithin(2, 4);
      expect(await db.bucket("b").get("k")).toBe(figures[0].commits + figures[1].commits);
    }));

  test("needs two attempts beside plain writers", () =>
    play({}, async ({ db, connect }) => {
      const plain = (await connect()).bucket("b");
      let plainCount = 0;
      let isStopped = false;
      const writing = times(3, async () => {
        for (; !isStopped; plainCount++) await plain.increment("k");
      });
      const writers = load(db, 2);
      await sleep(300);
      const { commits, attempts } = await writers.stop();
      isStopped = true;
      await Promise.all(writing);
      expect(commits).toBeGreaterThan(4);
      expect(attempts / commits).toBeLessThanOrEqual(2);
      expect(await db.bucket("b").get("k")).toBe(commits + plainCount);
    }));

  test.each([
    [
      "an open transaction",
      (tx) =>
        bucketOf(tx)
          .has("k")
          .then(() => bucketOf(tx).increment("k")),
    ],
    [
      "a scan",
      (tx) =>
        bucketOf(tx)
          .count()
          .then(() => bucketOf(tx).increment("k")),
    ],
  ])("keeps its drafts beside %s, which does not starve", (_, work) =>
    play({}, async ({ db }) => {
      const writers = load(db, 8);
      await sleep(20);
      using sent = sentRequests();
      const other = load(db, 1, work);
      await sleep(200);
      const [open, drafts] = [await other.stop(), await writers.stop()];
      const requests = sent.take();
      expect(open.commits).toBeGreaterThan(1);
      expect(drafts.attempts / drafts.commits).toBeLessThan(1.2);
      expect(requests.filter((type) => type === "commit").length).toBeLessThan(open.attempts + drafts.commits / 5);
      expect(await db.bucket("b").get("k")).toBe(open.commits + drafts.commits);
    }),
  );

  test("keeps its drafts if each of them needs two hot keys", () =>
    play({}, async ({ db }) => {
      using sent = sentRequests();
      const writers = times(12, (i) =>
        load(db, 1, async (tx) => {
          for (const key of [i % 4, (i + 1 + (i % 3)) % 4]) await bucketOf(tx).increment(`k${key}`);
        }),
      );
      await sleep(100);
      const figures = await Promise.all(writers.map(({ stop }) => stop()));
      expect(figures.filter(({ attemptsMax }) => attemptsMax > 2)).toEqual([]);
      expect(sent.take()).not.toContain("begin");
    }));

  test.each(["get", "put"])("lets its readers run together once a holder has only read it, before a %s", (call) =>
    play({}, async ({ db }) => {
      let nextKey = 0;
      const readers = load(db, 16, async (tx) => {
        await bucketOf(tx).get("k");
        await sleep(10);
        const own = `own${nextKey++}`;
        await bucketOf(tx).get(own);
        if (call === "put") await bucketOf(tx).put(own, 1);
      });
      await sleep(5);
      await db.transaction((tx) => bucketOf(tx).increment("k"));
      await sleep(100);
      expect((await readers.stop()).worstMs).toBeLessThan(50);
    }),
  );

  test("lets a read-only function on other keys run once", () =>
    play({}, async ({ db }) => {
      const writers = load(db, 4);
      const readers = load(db, 4, async (tx) => {
        for (const key of ["x", "y"])
          await bucketOf(tx)
            .get(key)
            .then(() => sleep(30));
      });
      await sleep(150);
      expect((await readers.stop()).attemptsMax).toBe(1);
      await writers.stop();
    }));

  test("keeps a reader waiting for a part of its timeout at most", () =>
    play({}, async ({ db }) => {
      const writers = load(db, 30, (tx) =>
        bucketOf(tx)
          .increment("k")
          .then(() => sleep(20)),
      );
      await sleep(300);
      expect(await db.transaction((tx) => bucketOf(tx).get("k"), { timeoutMs: 200 })).toBeGreaterThan(0);
      await writers.stop();
    }));
});
