/**
 * What every database promises, however it is reached: over the network from one server or from a cluster, or inside the
 * process. Each promise has a bucket of its own; nothing is assumed about what else is in the database.
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { z } from "zod";
import {
  BucketExistsError,
  type Bucket,
  bytes,
  ConflictError,
  type Database,
  InvalidArgumentError,
  NoBucketError,
  NotAnIntegerError,
  NotJsonError,
  OverloadedError,
  OverflowError,
  SchemaError,
  text,
  TooLargeError,
} from "../../src/client.ts";
import { BAD_ARGUMENTS } from "./bad-arguments.ts";
import { queries } from "./find-contract.ts";
import { queryOptions } from "./find-options-contract.ts";
import { histories, snapshots } from "./past-contract.ts";
import { ranges } from "./ranges-contract.ts";
import { writtenVersions } from "./written-versions.ts";
import { longTest } from "../scale.ts";

const HUNDRED = Array.from({ length: 100 }, (_, i) => `k${i}`);

/** `open` gives a database, which is closed when all is done. */
export function databaseContract(name: string, open: () => Promise<Database>): void {
  describe(name, () => {
    let db: Database;
    let count = 0;
    const newBucket = async (): Promise<string> => {
      count += 1;
      const bucket = `${name.replace(/\W+/g, "-")}-${count}`;
      await db.buckets.create(bucket);
      return bucket;
    };

    beforeAll(async () => {
      db = await open();
    });
    afterAll(async () => {
      await db.close();
    });

    singleKeys(newBucket, () => db);
    conditions(newBucket, () => db);
    numbers(newBucket, () => db);
    expiries(newBucket, () => db);
    manyKeys(newBucket, () => db);
    versions(newBucket, () => db);
    writtenVersions(newBucket, () => db);
    snapshots(newBucket, () => db);
    histories(newBucket, () => db);
    crowds(newBucket, () => db);
    scans(newBucket, () => db);
    ranges(newBucket, () => db);
    queries(newBucket, () => db);
    queryOptions(newBucket, () => db);
    buckets(newBucket, () => db);
    mistakes(newBucket, () => db);
  });
}

type NewBucket = () => Promise<string>;
type Current = () => Database;

function mistakes(newBucket: NewBucket, db: Current): void {
  test("bad arguments are refused, change nothing and disturb nobody", async () => {
    const bucket = db().bucket<unknown>(await newBucket());
    await bucket.put("k", "before");
    for (const [name, call] of BAD_ARGUMENTS) {
      const outcome = await (async () => call(db(), bucket))().catch((cause: unknown) => cause);
      expect([name, outcome]).toEqual([name, expect.any(InvalidArgumentError)]);
    }
    expect(await bucket.get("k")).toBe("before");
    expect(await db().buckets.count(bucket.name)).toBe(1);
  });
}

function singleKeys(newBucket: NewBucket, db: Current): void {
  test("what is put is there until it is deleted", async () => {
    const bucket = db().bucket<{ readonly a: number }>(await newBucket());
    expect(await bucket.get("k")).toBeUndefined();
    expect(await bucket.has("k")).toBe(false);
    await bucket.put("k", { a: 1 });
    await bucket.put("k", { a: 2 });
    expect(await bucket.get("k")).toEqual({ a: 2 });
    expect(await bucket.has("k")).toBe(true);
    expect(await bucket.delete("k")).toBe(true);
    expect(await bucket.delete("k")).toBe(false);
    expect(await bucket.get("k")).toBeUndefined();
  });

  test("any bytes are a key or a value and come back as they were", async () => {
    const bucket = db().bucket(await newBucket(), { codec: bytes });
    const every = Uint8Array.from({ length: 256 }, (_, i) => i);
    for (const key of [every, Uint8Array.of(0), Uint8Array.of(255, 254), "__proto__", "../x", "ключ"]) {
      await bucket.put(key, every);
      expect(await bucket.get(key)).toEqual(every);
    }
    await bucket.put("empty", new Uint8Array(0));
    expect(await bucket.get("empty")).toEqual(new Uint8Array(0));
    expect(await bucket.has("empty")).toBe(true);
    const large = new Uint8Array(1_000_000).map((_, i) => i);
    await bucket.put("large", large);
    expect(await bucket.get("large")).toEqual(large);
  });

  test("too long a key is refused, and the connection goes on", async () => {
    const bucket = db().bucket(await newBucket(), { codec: text });
    await expect(bucket.put("k".repeat(70_000), "v")).rejects.toBeInstanceOf(TooLargeError);
    await bucket.put("k", "v");
    expect(await bucket.get("k")).toBe("v");
  });

  test("every read mode sees what was written, a stale one in its time", async () => {
    const bucket = db().bucket<number>(await newBucket());
    await bucket.put("k", 1);
    for (const read of ["linearizable", "lease", "follower"] as const) expect(await bucket.get("k", { read })).toBe(1);
    while ((await bucket.get("k", { read: { stale: 60_000 } })) !== 1) await Bun.sleep(10);
  });

  test("a schema checks both ways", async () => {
    const schema = z.object({ name: z.string(), visits: z.number().default(0) });
    const bucket = db().bucket<z.infer<typeof schema>>(await newBucket(), { schema });
    await bucket.put("ann", { name: "Ann", visits: 3 });
    expect(await bucket.get("ann")).toEqual({ name: "Ann", visits: 3 });
    await expect(bucket.put("bob", { name: 1 } as never)).rejects.toBeInstanceOf(SchemaError);
    expect(await bucket.has("bob")).toBe(false);
  });

  test("fields of JSON are found by their path", async () => {
    const bucket = db().bucket<unknown>(await newBucket());
    await bucket.put("k", { name: "5", age: 5, tags: ["a", { b: null }], "any.name": true, deep: { er: [[1, 2]] } });
    expect(await bucket.path<string>("k", "name")).toBe("5");
    expect(await bucket.path<number>("k", "age")).toBe(5);
    expect(await bucket.path("k", "tags[1].b")).toBeNull();
    expect(await bucket.path("k", '["any.name"]')).toBe(true);
    expect(await bucket.path("k", "deep.er[0]")).toEqual([1, 2]);
    expect(await bucket.path("k", "tags[2]")).toBeUndefined();
    expect(await bucket.path("k", "constructor")).toBeUndefined();
    expect(await bucket.path("none", "name")).toBeUndefined();
    await expect(bucket.path("k", "a..b")).rejects.toBeInstanceOf(InvalidArgumentError);
    await db().bucket(bucket.name, { codec: text }).put("t", "no json");
    await expect(bucket.path("t", "a")).rejects.toBeInstanceOf(NotJsonError);
    await expect(bucket.get("t")).rejects.toBeInstanceOf(NotJsonError);
  });

  test("the old value comes with a swap and a take", async () => {
    const bucket = db().bucket<number>(await newBucket());
    expect(await bucket.swap("k", 1)).toBeUndefined();
    expect(await bucket.swap("k", 2)).toBe(1);
    expect(await bucket.take("k")).toBe(2);
    expect(await bucket.take("k")).toBeUndefined();
  });

  test("what is appended is behind what was there", async () => {
    const bucket = db().bucket(await newBucket(), { codec: text });
    expect(await bucket.append("k", "grüß")).toBe(6);
    expect(await bucket.append("k", Uint8Array.of(33))).toBe(7);
    expect(await bucket.get("k")).toBe("grüß!");
  });

  test("call runs a command by its name, also in a transaction and on a long value", async () => {
    const bucket = db().bucket(await newBucket(), { codec: text });
    expect(await bucket.call("set", "k", ["hello"])).toBe(true);
    expect(await bucket.call("SETRANGE", "k", [1, Uint8Array.of(0x61)])).toBe(5n);
    expect(await bucket.call("getrange", "k", [0, -3n])).toEqual(new TextEncoder().encode("hal"));
    expect(await bucket.call("get", "absent")).toBeNull();
    const fields = "set u8 0 255 overflow fail incrby u8 0 1".split(" ");
    expect(await bucket.call("bitfield", "bits", fields)).toEqual([0n, null]);
    const inside = await db().transaction(async (tx) => {
      expect(await tx.bucket(bucket).call("setbit", "bits", [8, 1])).toBe(0n);
      return tx.bucket(bucket).call("bitfield_ro", "bits", ["get", "u16", 0]);
    });
    expect([inside, await bucket.call("bitcount", "bits")]).toEqual([[0xff80n], 9n]);
    await bucket.put("long", `${"x".repeat(100_000)}end`);
    expect(await bucket.call("getrange", "long", [-3, -1])).toEqual(new TextEncoder().encode("end"));
  });

  test("a call that is wrong says why, and changes nothing", async () => {
    const bucket = db().bucket(await newBucket(), { codec: text });
    await bucket.put("k", "text");
    await expect(bucket.call("reverse!", "k")).rejects.toThrow(
      /unknown command "reverse!"; this node knows add, append, /,
    );
    await expect(bucket.call("setbit", "k", [1])).rejects.toThrow("the syntax is setbit <key> <offset> 0|1");
    await expect(bucket.call("setbit", "k", [1, 2])).rejects.toBeInstanceOf(InvalidArgumentError);
    await expect(bucket.call("append", "k", [{} as string])).rejects.toBeInstanceOf(InvalidArgumentError);
    await expect(bucket.call("incrby", "k", [1])).rejects.toBeInstanceOf(NotAnIntegerError);
    await expect(bucket.call("setrange", "k", [2 ** 40, "x"])).rejects.toBeInstanceOf(TooLargeError);
    expect(await bucket.get("k")).toBe("text");
  });
}

function conditions(newBucket: NewBucket, db: Current): void {
  test("a write whose condition does not hold changes nothing", async () => {
    const bucket = db().bucket<number>(await newBucket());
    await expect(bucket.put("k", 1, { ifPresent: true })).rejects.toBeInstanceOf(ConflictError);
    expect(await bucket.has("k")).toBe(false);
    await bucket.put("k", 1, { ifAbsent: true });
    await expect(bucket.put("k", 2, { ifAbsent: true })).rejects.toBeInstanceOf(ConflictError);
    await bucket.put("k", 3, { ifPresent: true });
    await bucket.put("k", 4, { ifValue: 3 });
    await expect(bucket.put("k", 5, { ifValue: 3 })).rejects.toBeInstanceOf(ConflictError);
    await expect(bucket.delete("k", { ifValue: 3 })).rejects.toBeInstanceOf(ConflictError);
    expect(await bucket.get("k")).toBe(4);
    expect(await bucket.delete("k", { ifValue: 4 })).toBe(true);
    expect(await bucket.has("k")).toBe(false);
  });

  test("of several who saw the same version one writes", async () => {
    const bucket = db().bucket<number>(await newBucket());
    await bucket.put("k", 0);
    const add = async (): Promise<void> => {
      for (;;) {
        const seen = await bucket.getVersioned("k");
        try {
          await bucket.put("k", (seen?.value ?? 0) + 1, { ifVersion: seen?.version ?? 0n });
          return;
        } catch (cause) {
          if (!(cause instanceof ConflictError)) throw cause;
        }
      }
    };
    await Promise.all(Array.from({ length: 12 }, add));
    expect(await bucket.get("k")).toBe(12);
    const before = await bucket.metadata("k");
    await bucket.put("k", 12);
    const after = await bucket.metadata("k");
    expect(after?.version).toBeGreaterThan(before?.version ?? 0n);
    expect(after).toMatchObject({ valueBytes: 2, expiresAt: null });
  });
}

function numbers(newBucket: NewBucket, db: Current): void {
  test("increments of many at once add up", async () => {
    const bucket = db().bucket<number>(await newBucket());
    const seen = await Promise.all(Array.from({ length: 300 }, () => bucket.increment("n")));
    expect(seen.toSorted((a, b) => a - b)).toEqual(Array.from({ length: 300 }, (_, i) => i + 1));
    expect(await bucket.increment("n", -300)).toBe(0);
    expect(await bucket.increment("big", 2n ** 62n)).toBe(2n ** 62n);
    await expect(bucket.increment("big", 2n ** 62n)).rejects.toBeInstanceOf(OverflowError);
    expect(await bucket.increment("big", 0n)).toBe(2n ** 62n);
    // It was added, so nothing is rejected.
    expect(await bucket.increment("wide", Number.MAX_SAFE_INTEGER)).toBe(Number.MAX_SAFE_INTEGER);
    expect(await bucket.increment("wide", 2)).toBe(2 ** 53);
    expect(await bucket.increment("wide", 0n)).toBe(2n ** 53n + 1n);
    await bucket.put("list", [] as never);
    await expect(bucket.increment("list")).rejects.toBeInstanceOf(NotAnIntegerError);
  });
}

function expiries(newBucket: NewBucket, db: Current): void {
  test("a key ends when its time is over", async () => {
    const bucket = db().bucket<number>(await newBucket());
    await bucket.put("k", 1, { ttlMs: 30 });
    while ((await bucket.get("k")) !== undefined) await Bun.sleep(5);
    expect(await bucket.ttl("k")).toBeUndefined();
    expect(await bucket.expire("k", 1_000)).toBe(false);
  });

  test("the time a key has can be set, kept, asked for and taken away", async () => {
    const bucket = db().bucket<number>(await newBucket());
    const then = new Date(Date.now() + 3_600_000);
    await bucket.put("k", 1, { expiresAt: then });
    expect((await bucket.metadata("k"))?.expiresAt).toEqual(then);
    await bucket.put("k", 2, { keepTtl: true });
    expect((await bucket.getVersioned("k"))?.expiresAt).toEqual(then);
    expect(await bucket.ttl("k")).toBeGreaterThan(0);
    expect(await bucket.persist("k")).toBe(true);
    expect(await bucket.persist("k")).toBe(false);
    expect(await bucket.ttl("k")).toBeNull();
    expect(await bucket.expire("k", then)).toBe(true);
    await bucket.put("k", 3);
    expect(await bucket.ttl("k")).toBeNull();
    expect(await bucket.expire("k", new Date(1))).toBe(true);
    expect(await bucket.has("k")).toBe(false);
  });

  test("a put with a time that has passed is done, and leaves no key", async () => {
    const bucket = db().bucket<number>(await newBucket());
    const past = new Date(Date.now() - 1_000);
    await bucket.put("k", 1);
    await bucket.put("k", 2, { expiresAt: past });
    expect(await bucket.get("k")).toBeUndefined();
    expect(await bucket.swap("k", 3, { expiresAt: past })).toBeUndefined();
    await bucket.put("k", 4, { ifAbsent: true, expiresAt: past });
    expect(await bucket.has("k")).toBe(false);
    await expect(bucket.put("k", 5, { ttlMs: 0 })).rejects.toBeInstanceOf(InvalidArgumentError);
  });
}

function manyKeys(newBucket: NewBucket, db: Current): void {
  test("many keys are written, read and deleted in one call", async () => {
    const bucket = db().bucket<number>(await newBucket());
    await bucket.putMany(HUNDRED.map((key, i) => [key, i]));
    expect(await bucket.getMany(["none", ...HUNDRED])).toEqual([undefined, ...HUNDRED.map((_, i) => i)]);
    expect(await bucket.deleteMany([...HUNDRED, "none"])).toBe(100);
    expect(await bucket.getMany(HUNDRED)).toEqual(HUNDRED.map(() => undefined));
    expect(await bucket.getMany([])).toEqual([]);
  });

  test("a batch tells what became of each step", async () => {
    const bucket = db().bucket<number>(await newBucket());
    await bucket.put("old", 1);
    const results = await bucket
      .batch()
      .put("a", 1)
      .increment("a", 4)
      .increment("a", 0n)
      .delete("old")
      .delete("none")
      .commit();
    expect(results).toEqual([
      { kind: "done" },
      { kind: "number", value: 5 },
      { kind: "number", value: 5n },
      { kind: "deleted", existed: true },
      { kind: "deleted", existed: false },
    ]);
    const mixed = await bucket.batch().put("a", 9, { ifAbsent: true }).put("b", 2).commit();
    expect(mixed[0]).toMatchObject({ kind: "failed", error: { code: "CONFLICT" } });
    expect(await bucket.getMany(["a", "b"])).toEqual([5, 2]);
  });

  test("an atomic batch does all or nothing", async () => {
    const bucket = db().bucket<number>(await newBucket());
    const done = await bucket.batch().put("{x}a", 1).increment("{x}n", 2).commit({ atomic: true });
    expect(done).toEqual([{ kind: "done" }, { kind: "number", value: 2 }]);
    const refused = bucket.batch().put("{x}a", 2).put("{x}n", 9, { ifAbsent: true }).commit({ atomic: true });
    await expect(refused).rejects.toBeInstanceOf(ConflictError);
    expect(await bucket.getMany(["{x}a", "{x}n"])).toEqual([1, 2]);
    const apart = () => HUNDRED.reduce((batch, key) => batch.put(key, 1), bucket.batch());
    await expect(apart().put("{x}n", 9, { ifAbsent: true }).commit({ atomic: true })).rejects.toBeInstanceOf(
      ConflictError,
    );
    expect(await bucket.getMany(HUNDRED)).toEqual(HUNDRED.map(() => undefined));
    await apart().commit({ atomic: true });
    expect(await bucket.getMany(HUNDRED)).toEqual(HUNDRED.map(() => 1));
  });
}

function versions(newBucket: NewBucket, db: Current): void {
  test("many keys and scans tell versions, which conditions take", async () => {
    const bucket = db().bucket<number>(await newBucket());
    await bucket.putMany(HUNDRED.map((key, i) => [key, i]));
    const found = await bucket.getManyVersioned(["none", ...HUNDRED]);
    expect(found[0]).toBeUndefined();
    expect(found.slice(1).map((one) => one?.value)).toEqual(HUNDRED.map((_, i) => i));
    const seen = new Map<string, bigint>();
    for await (const { key, value, version, expiresAt } of bucket.scan({ versions: true, reverse: true })) {
      expect([value, expiresAt]).toEqual([Number(key.slice(1)), null]);
      seen.set(key, version);
    }
    expect([...seen.keys()]).toEqual(HUNDRED.toSorted().reverse());
    expect(HUNDRED.map((key) => seen.get(key))).toEqual(found.slice(1).map((one) => one?.version));
    await bucket.put("k7", 8, { ifVersion: seen.get("k7")! });
    await expect(bucket.put("k7", 9, { ifVersion: seen.get("k7")! })).rejects.toMatchObject({ key: "k7", step: null });
  });

  test("an atomic batch is held to keys that it does not write", async () => {
    const bucket = db().bucket<number>(await newBucket());
    await bucket.put("{x}limit", 5);
    const { version } = (await bucket.getVersioned("{x}limit"))!;
    const transfer = (key: string) => {
      const checked = bucket.batch().check("{x}limit", { ifVersion: version }).check("{x}none", { ifAbsent: true });
      return checked.put(key, 1, { ifAbsent: true });
    };
    expect(await transfer("{x}a").commit({ atomic: true })).toEqual(Array(3).fill({ kind: "done" }));
    expect((await bucket.getVersioned("{x}limit"))?.version).toBe(version);
    await expect(transfer("{x}a").commit({ atomic: true })).rejects.toMatchObject({ key: "{x}a", step: 2 });
    await bucket.put("{x}limit", 5);
    const late = await transfer("{x}b")
      .commit({ atomic: true })
      .catch((cause: unknown) => cause);
    expect(late).toBeInstanceOf(ConflictError);
    expect(late).toMatchObject({ key: "{x}limit", step: 0, retry: "decide" });
    expect((late as Error).message).toContain('"{x}limit"');
    expect(await bucket.has("{x}b")).toBe(false);
    await expect(transfer("{x}c").commit()).rejects.toBeInstanceOf(InvalidArgumentError);
    expect(() => bucket.batch().check("k", {})).toThrow(InvalidArgumentError);
  });

  test("a bucket can be created where it is absent", async () => {
    const name = await newBucket();
    await db().bucket(name).put("k", 1);
    await db().buckets.create(name, { ifAbsent: true });
    await db().buckets.create(`${name}-new`, { ifAbsent: true });
    await expect(db().buckets.create(name)).rejects.toBeInstanceOf(BucketExistsError);
    expect(await db().bucket(name).get("k")).toBe(1);
    expect(await db().buckets.count(`${name}-new`)).toBe(0);
  });
}

function crowds(newBucket: NewBucket, db: Current): void {
  longTest("one scan too many is told the limit at once, and has room when another ends", async () => {
    const bucket = db().bucket(await newBucket(), { codec: text });
    // More than fits into the pages that are sent ahead.
    const long = "x".repeat(100_000);
    await bucket.putMany(Array.from({ length: 24 }, (_, i) => [`k${i}`, long] as const));
    const open: AsyncIterator<unknown>[] = [];
    let refusal: unknown = null;
    while (refusal === null && open.length < 100) {
      // Only the scan that may have to wait gets a short deadline, because a scan with one takes another way in a process.
      const mayWait = open.length > 0 && open.length % 16 === 0;
      const scan = bucket.scan(mayWait ? { timeoutMs: 500 } : {})[Symbol.asyncIterator]();
      await scan.next().then(
        () => open.push(scan),
        (cause: unknown) => {
          refusal = cause;
        },
      );
    }
    expect(refusal).toBeInstanceOf(OverloadedError);
    expect((refusal as Error).message).toContain("16 scans");
    expect(open.length % 16).toBe(0);
    await open.pop()?.return?.();
    for await (const { key } of bucket.scan({ limit: 1 })) expect(key).toBe("k0");
    for (const scan of open) await scan.return?.();
  });

  longTest("200 short scans at once all succeed", async () => {
    const bucket = db().bucket<number>(await newBucket());
    await bucket.putMany(Array.from({ length: 600 }, (_, i) => [`k${i}`, i] as const));
    const scans = Array.from({ length: 200 }, (_, i) =>
      bucket.scan({ keysOnly: true, ...(i % 4 === 0 ? {} : { limit: 3 }) }),
    );
    const counts = await Promise.all(scans.map(async (scan) => (await Array.fromAsync(scan)).length));
    expect(counts).toEqual(scans.map((_, i) => (i % 4 === 0 ? 600 : 3)));
  });

  test("many calls under one signal are no leak, and end with it", async () => {
    const bucket = db().bucket<number>(await newBucket());
    const controller = new AbortController();
    const { signal } = controller;
    let listenerCount = 0;
    const add = signal.addEventListener.bind(signal);
    signal.addEventListener = (...given: Parameters<typeof add>) => {
      listenerCount += 1;
      add(...given);
    };
    await Promise.all(Array.from({ length: 50 }, (_, i) => bucket.put(`k${i}`, i, { signal })));
    expect(listenerCount).toBe(1);
    const late = Array.from({ length: 50 }, () => bucket.get("k1", { signal }));
    controller.abort();
    for (const { status } of await Promise.allSettled(late)) expect(status).toBe("rejected");
    expect(await bucket.get("k1")).toBe(1);
  });
}

function scans(newBucket: NewBucket, db: Current): void {
  async function filled(): Promise<Bucket<number>> {
    const bucket = db().bucket<number>(await newBucket());
    await bucket.putMany(Array.from({ length: 2_000 }, (_, i) => [`k${String(i).padStart(4, "0")}`, i] as const));
    await bucket.putMany([
      ["j", -1],
      ["l", -2],
    ]);
    return bucket;
  }

  test("a scan gives all keys in order, or those asked for", async () => {
    const bucket = await filled();
    const values = async (options: Parameters<typeof bucket.scan>[0]): Promise<number[]> => {
      const found: number[] = [];
      for await (const { value } of bucket.scan(options as { keysOnly?: false })) found.push(value);
      return found;
    };
    const upTo = (from: number, to: number): number[] => Array.from({ length: to - from }, (_, i) => from + i);
    expect(await values({})).toEqual([-1, ...upTo(0, 2_000), -2]);
    expect(await values({ prefix: "k" })).toEqual(upTo(0, 2_000));
    expect(await values({ prefix: "k01" })).toEqual(upTo(100, 200));
    expect(await values({ start: "k0010", end: "k0020" })).toEqual(upTo(10, 20));
    expect(await values({ prefix: "k", reverse: true, limit: 3 })).toEqual([1999, 1998, 1997]);
    expect(await values({ start: "k0010", end: "k0020", reverse: true })).toEqual(upTo(10, 20).reverse());
    expect(await values({ limit: 700, start: "k0005" })).toEqual(upTo(5, 705));
    expect(await values({ prefix: "none" })).toEqual([]);
  });

  test("a scan without values, left early, and others meanwhile", async () => {
    const bucket = await filled();
    const keys: string[] = [];
    for await (const entry of bucket.scan({ keysOnly: true, prefix: "k" })) {
      expect("value" in entry).toBe(false);
      keys.push(entry.key);
      if (keys.length === 1_500) break;
      if (keys.length % 500 === 0) expect(await bucket.get("k0003")).toBe(3);
    }
    expect(keys.at(-1)).toBe("k1499");
    await bucket.put("k0003", 33);
    expect(await bucket.get("k0003")).toBe(33);
  });
}

function buckets(newBucket: NewBucket, db: Current): void {
  test("buckets are made, listed, counted, emptied and dropped", async () => {
    const name = await newBucket();
    const bucket = db().bucket<number>(name);
    await bucket.putMany(HUNDRED.map((key, i) => [key, i]));
    expect((await db().buckets.list()).map((info) => info.name)).toContain(name);
    expect(await db().buckets.count(name)).toBe(100);
    await expect(db().buckets.create(name)).rejects.toBeInstanceOf(BucketExistsError);
    await db().buckets.empty(name);
    expect(await bucket.get("k1")).toBeUndefined();
    expect(await db().buckets.count(name)).toBe(0);
    await bucket.put("k1", 1);
    await db().buckets.drop(name);
    await expect(bucket.get("k1")).rejects.toBeInstanceOf(NoBucketError);
    await expect(db().buckets.drop(name)).rejects.toBeInstanceOf(NoBucketError);
    await expect(db().buckets.create("../x")).rejects.toBeInstanceOf(InvalidArgumentError);
    await db().buckets.create(name, { durability: "os" });
    expect((await db().buckets.list()).find((info) => info.name === name)?.durability).toBe("os");
    await bucket.put("k1", 2);
    expect(await bucket.get("k1")).toBe(2);
  });

  test("the status names members and leaders", async () => {
    const { node, members, leaders, figures } = await db().status();
    expect(members.map((member) => member.name)).toContain(node);
    expect(leaders.length).toBeGreaterThan(0);
    expect(figures.size).toBeGreaterThan(0);
  });
}
