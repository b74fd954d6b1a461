/** `db.transaction`, inside the process with one shard and over a socket with four. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { type Bucket, connect, type Database, type Transaction, type TransactionBucket } from "../../../src/client.ts";
import { Random } from "../../../src/core/random.ts";
import { open } from "../../../src/embedded.ts";
import { longTest } from "../../scale.ts";
import { newSeed } from "../../seed.ts";
import { countProposals } from "../proposal-count.ts";

const names = (count: number): string[] => Array.from({ length: count }, (_, i) => `k${i}`);
const failure = (promise: Promise<unknown>): Promise<unknown> =>
  promise.then(
    () => null,
    (error) => error,
  );
const undone = (code: string): object => ({ code, message: expect.stringContaining("nothing was done") });

describe.each([1, 4])("%d shards", (shards) => {
  let host: Awaited<ReturnType<typeof open>>;
  let db: Database;
  let count = 0;
  const newBucket = async (entries: Record<string, number> = {}): Promise<Bucket<number>> => {
    await db.buckets.create(`b${++count}`);
    const bucket = db.bucket<number>(`b${count}`);
    await bucket.putMany(Object.entries(entries));
    return bucket;
  };

  beforeAll(async () => {
    host = await open({ path: ":memory:", shards });
    db = shards === 1 ? host : await connect({ nodes: [(await host.serve({ client: "127.0.0.1:0" })).client] });
  });
  afterAll(async () => {
    await db.close();
    await host.close();
  });

  test("its writes are visible to itself, and to others after the commit, in all buckets", async () => {
    const [a, b] = [await newBucket({ x: 1, gone: 1, old: 1 }), await newBucket()];
    const result = await db.transaction(async (tx) => {
      const own = tx.bucket(a);
      expect(await own.increment("x", 4)).toBe(5);
      expect(await own.take("gone")).toBe(1);
      await own.expire("old", new Date(Date.now() - 5));
      expect(await failure(own.put("x", 0, { ifAbsent: true }))).toMatchObject({ code: "CONFLICT", key: "x" });
      expect(await own.getMany(["x", "gone", "old"])).toEqual([5, undefined, undefined]);
      expect(await tx.outside(() => a.getMany(["x", "gone"]))).toEqual([1, 1]);
      void tx.bucket(b.name).put("not awaited", 2, { ttlMs: 60_000 });
      return tx.attempt;
    });
    expect([result, await a.getMany(["x", "gone", "old"])]).toEqual([1, [5, undefined, undefined]]);
    expect(await b.ttl("not awaited")).toBeGreaterThan(0);
  });

  test("an attempt that has waited for a lock logs nothing if its reads are outdated", async () => {
    const bucket = await newBucket({ hot: 0 });
    const allHaveRead = Promise.withResolvers<void>();
    let readCount = 0;
    const increment = async (tx: Transaction): Promise<void> => {
      const value = await tx.bucket(bucket).get("hot");
      await tx.bucket(bucket).put("hot", value + 1);
      if (++readCount === 10) allHaveRead.resolve();
      await allHaveRead.promise;
    };
    using proposals = countProposals();
    await Promise.all(names(10).map(() => db.transaction(increment)));
    expect([await bucket.get("hot"), readCount]).toEqual([10, 19]);
    expect(proposals.count).toBeLessThan(13);
  });

  test("an exception rolls it back and is not repeated; later calls are refused", async () => {
    const bucket = await newBucket({ x: 1 });
    const seen: TransactionBucket<number>[] = [];
    const ended = db.transaction(async (tx) => {
      seen.push(tx.bucket(bucket));
      await seen[0]!.put("y", 1);
      await seen[0]!.put("x", 2, { ifValue: 7 });
    });
    expect(await failure(ended)).toMatchObject({ code: "CONFLICT" });
    expect([seen.length, await bucket.get("y")]).toEqual([1, undefined]);
    expect(await failure(seen[0]!.put("y", 1))).toMatchObject({ code: "INVALID_ARGUMENT" });
  });

  test.each([0, 15, 40])("after %d other reads it never sees half of a write", async (others) => {
    const bucket = await newBucket({ x: 0, y: 0 });
    const differences: number[] = [];
    await db.transaction(async (tx) => {
      await tx.bucket(bucket).getMany(names(others));
      const x = await tx.bucket(bucket).get("x");
      await tx.outside(() => bucket.batch().increment("x").increment("y").commit({ atomic: true }));
      differences.push(x! - (await tx.bucket(bucket).get("y"))!);
    });
    expect(differences).toEqual([0]);
  });

  test.each(["keys", "scan"])("there is no write skew over %s", async (way) => {
    const bucket = await newBucket();
    const both = Promise.withResolvers<void>();
    let readCount = 0;
    const claim = (key: string) => async (tx: Transaction) => {
      const own = tx.bucket(bucket);
      const found = way === "scan" ? await Array.fromAsync(own.scan({ prefix: "k" })) : await own.getMany(names(2));
      if (++readCount === 2) both.resolve();
      await both.promise;
      if (found.every((one) => one === undefined)) await own.put(key, 1);
    };
    await Promise.all(names(2).map((key) => db.transaction(claim(key))));
    expect(await db.buckets.count(bucket.name)).toBe(1);
  });

  test("scans agree with a model, and commit at the first attempt", async () => {
    const random = new Random(newSeed());
    const model = new Map(names(700).map((key) => [key, 0]));
    const bucket = await newBucket(Object.fromEntries(model));
    const anyKey = (): string => `k${random.below(900)}`;
    await db.transaction(async (tx) => {
      expect(tx.attempt).toBe(1);
      const own = tx.bucket(bucket);
      const first = [...model.keys()].sort().slice(0, 60);
      await own.deleteMany(first);
      for (const key of first) model.delete(key);
      expect((await own.scan({ limit: 1 }).next()).value.key).toBe([...model.keys()].sort()[0]);
      for (let round = 1; round <= 12; round++) {
        const [added, removed] = [anyKey(), anyKey()];
        await Promise.all([own.put(added, round), own.delete(removed)]);
        model.set(added, round).delete(removed);
        const [start, end] = round <= 2 ? ["", "l"] : [anyKey(), anyKey()];
        const options = { start, end, reverse: round % 2 === 0, limit: round <= 6 ? 1000 : random.between(1, 30) };
        const keys = [...model.keys()].filter((key) => key >= start && key < end).sort();
        const expected = (options.reverse ? keys.reverse() : keys).slice(0, options.limit);
        expect(await Array.fromAsync(own.scan(options), ({ key, value }) => [key, value])).toEqual(
          expected.map((key) => [key, model.get(key)]),
        );
      }
    });
    expect(await db.buckets.count(bucket.name)).toBe(model.size);
  });

  test("a scan that ends before its start does not shorten the range that was read before it", async () => {
    const bucket = await newBucket({ a: 0 });
    const attempts = await db.transaction(async (tx) => {
      const own = tx.bucket(bucket);
      await Array.fromAsync(own.scan({ start: "a", end: "z" }));
      await Array.fromAsync(own.scan({ start: "z", end: "m" }));
      if (tx.attempt === 1) await tx.outside(() => bucket.put("p", 0));
      await own.put("a", 1);
      return tx.attempt;
    });
    expect(attempts).toBe(2);
  });

  longTest.each([false, true])("many on one key end in few attempts; with tx.lock: %p", async (isLocking) => {
    const bucket = await newBucket({ n: 0 });
    const add = async (tx: Transaction): Promise<number> => {
      const own = tx.bucket(bucket);
      if (isLocking) await tx.lock(["n"]);
      await own.put("n", (await own.get("n"))! + 1);
      return tx.attempt;
    };
    const attempts = await Promise.all(names(50).map(() => db.transaction(add)));
    expect([await bucket.get("n"), Math.max(...attempts)]).toEqual([50, isLocking ? 1 : 2]);
  });

  longTest("locks in random orders and modes never block each other for good", async () => {
    const random = new Random(newSeed());
    const bucket = await newBucket();
    const runs = names(20).map(() => {
      const plan = names(3).map(() => ({ key: `k${random.below(6)}`, shared: random.chance(0.5) }));
      return db.transaction(async (tx) => {
        for (const { key, shared } of plan)
          await tx.lock([key], { bucket, shared }).then(() => tx.bucket(bucket).increment(key));
      });
    });
    await Promise.all(runs);
    expect((await bucket.getMany(names(6))).reduce((sum, n) => sum! + (n ?? 0), 0)).toBe(60);
  });

  test("a function that polls a key for ever ends by its timeout", async () => {
    const poll = async (tx: Transaction): Promise<void> => {
      while (!(await tx.bucket("0").has("never")));
    };
    expect(await failure(db.transaction(poll, { timeoutMs: 30 }))).toMatchObject(undone("DEADLINE_EXCEEDED"));
  });

  test("it ends although plain writes keep changing its key", async () => {
    const bucket = await newBucket({ n: 0 });
    let [plainCount, isOver] = [0, false];
    const plain = names(4).map(async () => {
      for (; !isOver; plainCount++) await bucket.increment("n");
    });
    const slow = db.transaction(async (tx) => {
      const n = await tx.bucket(bucket).get("n");
      await Bun.sleep(10);
      await tx.bucket(bucket).put("n", n! + 1_000_000);
    });
    await slow.finally(() => {
      isOver = true;
    });
    await Promise.all(plain);
    expect(await bucket.get("n")).toBe(1_000_000 + plainCount);
  });

  test("a timeout or a signal ends a function that hangs, and frees its locks", async () => {
    const bucket = await newBucket();
    const controller = new AbortController();
    const hang = (then: () => void) => async (tx: Transaction) => {
      await tx.bucket(bucket).put("k", 1);
      await tx.lock(["k"]);
      await new Promise(then);
    };
    expect(
      await failure(
        db.transaction(
          hang(() => undefined),
          { timeoutMs: 30 },
        ),
      ),
    ).toMatchObject({ ...undone("DEADLINE_EXCEEDED"), retry: "safe" });
    expect(
      await failure(
        db.transaction(
          hang(() => controller.abort()),
          { signal: controller.signal },
        ),
      ),
    ).toMatchObject(undone("CANCELLED"));
    expect(await db.transaction((tx) => tx.bucket(bucket).increment("k"))).toBe(1);
  });

  longTest("beyond a limit nothing is done, even if the function ignores the error", async () => {
    const bucket = await newBucket();
    const long = "x".repeat(9 * 1024 * 1024);
    const excesses: [string, (tx: Transaction) => Promise<unknown>][] = [
      ["TOO_LARGE", (tx) => tx.lock(names(10_001))],
      ["TOO_LARGE", (tx) => tx.bucket(bucket.name).putMany(names(2).map((key) => [key, long]))],
      ["NO_BUCKET", (tx) => tx.bucket("missing").put("k", 1)],
    ];
    for (const [code, excess] of excesses) {
      const ended = db.transaction(async (tx) => {
        await tx.bucket(bucket).put("k0", 1);
        await failure(excess(tx));
      });
      expect(await failure(ended)).toMatchObject(undone(code));
    }
    expect(await db.buckets.count(bucket.name)).toBe(0);
  });
});

test("close waits for open transactions", async () => {
  const db = await open({ path: ":memory:" });
  const sum = db.transaction((tx) => Bun.sleep(5).then(() => tx.bucket("0").increment("n")));
  await db.close();
  expect(await sum).toBe(1);
  expect(await failure(db.transaction(() => 1))).toMatchObject({ code: "SHUTTING_DOWN" });
});
