/** What every database promises about tuples as keys, pages, counts, and values that cannot be read. */
import { expect, test } from "bun:test";
import { z } from "zod";
import {
  type Database,
  InvalidArgumentError,
  NoBucketError,
  NotJsonError,
  SchemaError,
  type Tuple,
  text,
} from "../../src/client.ts";

const failure = (call: Promise<unknown>) =>
  call.then(
    () => null,
    (cause) => cause,
  );

export function ranges(newBucket: () => Promise<string>, db: () => Database): void {
  test("tuples sort as their parts do, and a prefix matches whole parts", async () => {
    const bucket = db().bucket<number, Tuple>(await newBucket(), { keys: "tuple" });
    const keys: Tuple[] = [
      ["a"],
      ["a", 7n],
      ["a", -2],
      ["a", 1],
      ["a", 1, "x"],
      ["a", 1.5],
      ["a", 10],
      ["a\0"],
      ["ab"],
    ];
    await bucket.putMany(keys.map((key, i) => [key, i] as const).reverse());
    const scanned = async (options) => (await Array.fromAsync(bucket.scan(options))).map(({ key }) => key);
    expect(await scanned({ prefix: [] })).toEqual(keys);
    expect(await scanned({ prefix: ["a"], versions: true })).toEqual(keys.slice(0, 7));
    expect(await scanned({ prefix: ["a"], end: ["b"], reverse: true })).toEqual(keys.slice(0, 7).reverse());
    expect(await scanned({ prefix: ["a", 1], keysOnly: true })).toEqual(keys.slice(3, 5));
    expect(await scanned({ prefix: ["a"], start: ["a", 0], end: ["a", 2] })).toEqual(keys.slice(3, 6));
    expect(await bucket.getMany([["a", 1], ["a", 1n], "a"])).toEqual([3, undefined, undefined]);
    expect(await bucket.count({ prefix: ["a"] })).toBe(7);
    for (const key of [[], [Number.NaN], [null], [["a"]], [new Date()], ["\ud800"]])
      expect(await failure(bucket.get(key as never))).toBeInstanceOf(InvalidArgumentError);
    expect(await failure(bucket.append("k", ["a"] as never))).toBeInstanceOf(InvalidArgumentError);
    expect((await failure(bucket.put(["a", 7n], 0, { ifAbsent: true }))).message).toContain('["a", 7n]');
    await bucket.put("plain", 0);
    expect((await failure(scanned({}))).message).toBe('the key "plain" is not a tuple');
  });

  test("clear deletes a prefix or range with its collections, and nothing after a mistake", async () => {
    const bucket = db().bucket<number>(await newBucket());
    await bucket.putMany(["a", "b", "b1", "c", "d", ["t", 1], ["t\0"]].map((key) => [key, 1] as const));
    await bucket.asList("b2").push(1, 2);
    for (const options of [{ prefx: "b" }, { prefix: undefined }, { prefix: null }, { limit: 1 }, "b", /b/, null])
      expect(await failure(bucket.clear(options as never))).toBeInstanceOf(InvalidArgumentError);
    expect(await bucket.clear({ prefix: "b" })).toBe(3);
    expect(await bucket.clear({ prefix: ["t"] })).toBe(1);
    expect(await db().transaction((tx) => tx.bucket(bucket).clear({ start: "c", end: "d" }))).toBe(1);
    expect(await bucket.getMany(["a", "b", "c", "d", ["t\0"]])).toEqual([1, undefined, undefined, 1, 1]);
    expect([await bucket.clear(), await bucket.clear({ prefix: "" })]).toEqual([3, 0]);
  });

  test("increment gives its expiry only to a counter that it creates", async () => {
    const bucket = db().bucket(await newBucket());
    const expiresAt = new Date(Date.now() + 3_600_000);
    const ways = {
      alone: (keys, options) => Promise.all(keys.map((key) => bucket.increment(key, 2, options))),
      batch: (keys, options) => keys.reduce((all, key) => all.increment(key, 2, options), bucket.batch()).commit(),
      atomic: (keys, options) =>
        keys.reduce((all, key) => all.increment(key, 2, options), bucket.batch()).commit({ atomic: true }),
      transaction: (keys, options) =>
        db().transaction((tx) => Promise.all(keys.map((key) => tx.bucket(bucket).increment(key, 2, options)))),
    };
    for (const [way, increment] of Object.entries(ways)) {
      const [fresh, lasting, timed, past] = ["fresh", "lasting", "timed", "past"].map((name) => `${way}:${name}`);
      await bucket.put(lasting, 1);
      await increment([fresh], { expiresAt });
      await increment([fresh, lasting, timed], { ttlMs: 7_200_000 });
      await increment([past], { expiresAt: new Date(1) });
      expect(await bucket.getMany([fresh, lasting, timed, past])).toEqual([4, 3, 2, undefined]);
      expect([(await bucket.metadata(fresh))?.expiresAt, await bucket.ttl(lasting)]).toEqual([expiresAt, null]);
      expect(await bucket.ttl(timed)).toBeGreaterThan(3_600_000);
    }
    expect(await bucket.expire("alone:lasting", { ttlMs: 7_200_000 })).toBe(true);
    expect(await bucket.ttl("alone:lasting")).toBeGreaterThan(3_600_000);
    for (const when of [{}, { ttl: 5 }, { keepTtl: true }, { ttlMs: 0 }])
      expect(await failure(bucket.expire("alone:lasting", when as never))).toBeInstanceOf(InvalidArgumentError);
  });

  test("batches, transactions, watches and history take and give tuples", async () => {
    const name = await newBucket();
    await db().buckets.alter(name, { changes: "1h", history: "1h" });
    const bucket = db().bucket<number, Tuple>(name, { keys: "tuple" });
    const watcher = bucket.watch({ prefix: ["a"] });
    await watcher.ready;
    const before = (await bucket.put(["a\0"], 0)) as bigint;
    await bucket.batch().check(["a\0"], { ifValue: 0 }).put(["a", 1], 1).commit({ atomic: true });
    expect((await watcher.next()).value.key).toEqual(["a", 1]);
    const seen = await db().transaction(async (tx) => {
      const inside = tx.bucket(bucket);
      await tx.lock([["a", 2]]);
      await inside.put(["a", 2], 2);
      return [await inside.count({ prefix: ["a"] }), (await inside.scanPage({ prefix: ["a"] })).entries[1]?.key];
    });
    expect(seen).toEqual([2, ["a", 2]]);
    expect((await watcher.next()).value.key).toEqual(["a", 2]);
    watcher.close();
    const { version } = (await bucket.getVersioned(["a", 2]))!;
    expect(
      (await Array.fromAsync(bucket.changes(before, version, { prefix: ["a", 2] }))).map(({ key }) => key),
    ).toEqual([["a", 2]]);
    expect((await Array.fromAsync(bucket.versions(["a", 1]))).map(({ value }) => value)).toEqual([1]);
    await using snapshot = await db().snapshot();
    const past = snapshot.bucket<number, Tuple>(name, { keys: "tuple" });
    expect(await past.count({ prefix: ["a"] })).toBe(2);
    expect((await past.scanPage({ limit: 1 })).entries.map(({ key }) => key)).toEqual([["a", 1]]);
  });

  test("pages return each key once, and no cursor leads out of the range", async () => {
    const bucket = db().bucket<number>(await newBucket());
    const keys = ["k1", "k1\0", "k2", "k3", "k4", "k5"];
    await bucket.putMany(["a", "b", ...keys, "y", "z"].map((key) => [key, 0]));
    for (const reverse of [false, true]) {
      const range = { start: "k", end: "l", reverse };
      const wanted = reverse ? keys.toReversed() : keys;
      for (const limit of [1, 3, 4, 6]) {
        const pages: string[][] = [];
        let after: string | null = "";
        while (after !== null) {
          const { entries, cursor } = await bucket.scanPage({ ...range, limit, after });
          pages.push(entries.map(({ key }) => key));
          after = cursor;
        }
        expect([pages.flat(), pages.length]).toEqual([wanted, Math.ceil(keys.length / limit)]);
      }
      const { cursor: early } = await bucket.scanPage({ reverse, limit: 1 });
      const { cursor: late } = await bucket.scanPage({ reverse, limit: 9 });
      expect(early).toMatch(/^[\w-]+$/);
      expect((await bucket.scanPage({ ...range, after: early })).entries.map(({ key }) => key)).toEqual(wanted);
      expect(await bucket.scanPage({ ...range, after: late })).toEqual({ entries: [], cursor: null });
      for (const bad of [
        { after: early!.slice(0, -1) },
        { after: "?" },
        { after: 5 },
        { after: early, reverse: !reverse },
        { limit: 0 },
      ])
        expect(await failure(bucket.scanPage({ reverse, ...bad } as never))).toBeInstanceOf(InvalidArgumentError);
    }
  });

  test("count agrees with a scan", async () => {
    const bucket = db().bucket<number>(await newBucket());
    await bucket.putMany(Array.from({ length: 2500 }, (_, i) => [`k${1000 + i}`, i] as const));
    await bucket.put("k1000", 0, { expiresAt: new Date(1) });
    const counts = [{}, { prefix: "k" }, { prefix: "k2" }, { start: "k1500", end: "k1510" }, { start: "z", end: "a" }];
    expect(await Promise.all(counts.map((range) => bucket.count(range)))).toEqual([2499, 2499, 1000, 10, 0]);
    for (const range of counts) expect(await failure(db().bucket("none").count(range))).toBeInstanceOf(NoBucketError);
  });

  test("a value that cannot be read is reported with its key", async () => {
    const name = await newBucket();
    await db().buckets.alter(name, { changes: "1h" });
    const bucket = db().bucket(name);
    // The changes of different shards arrive in any order, so the watch leaves the good key out.
    const watcher = bucket.watch("bad");
    await watcher.ready;
    await db().bucket(name, { codec: text }).put("bad", "{");
    await bucket.put(["good", 1], 1);
    const calls = [
      () => bucket.get("bad"),
      () => bucket.getMany([["good", 1], "bad"]),
      () => bucket.getVersioned("bad"),
      () => Array.fromAsync(bucket.scan()),
      () => Array.fromAsync(bucket.scan({ versions: true })),
      () => bucket.scanPage(),
      () => watcher.next(),
      () => db().transaction((tx) => tx.bucket(name).get("bad")),
    ];
    for (const call of calls) {
      const error = await failure(call());
      expect(error).toBeInstanceOf(NotJsonError);
      expect([error.message, error.key]).toEqual(['the value is not JSON (key "bad")', "bad"]);
    }
    const schema = z.number().refine(async () => false);
    const refused = await failure(db().bucket(name, { schema }).get(["good", 1]));
    expect(refused).toBeInstanceOf(SchemaError);
    expect(refused.message).toEndWith('(key ["good", 1])');
    const own = new RangeError("mine");
    const codec = {
      ...text,
      decode: () => {
        throw own;
      },
    };
    for (const key of [["good", 1], "bad"]) expect(await failure(db().bucket(name, { codec }).get(key))).toBe(own);
    expect(own.message).toBe('mine (key "bad")');
  });
}
