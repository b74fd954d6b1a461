/** Direct reads and `putMany` of an embedded database in unusual states. */
import { expect, spyOn, test } from "bun:test";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { z } from "zod";
import { BucketUsage } from "../../src/cluster/writes/bucket-usage.ts";
import { Router } from "../../src/cluster/router.ts";
import { SYSTEM_BUCKET } from "../../src/core/ids.ts";
import { Log } from "../../src/engine/wal/log.ts";
import { LocalReads } from "../../src/node/local-reads.ts";
import * as edb from "../../src/embedded.ts";
import { errorResult, type Result } from "../../src/record/result.ts";
import { temporaryDirectory } from "../cli/run-main.ts";
import { atFullScale } from "../scale.ts";

const { open, text } = edb;
const SMALL = { memtableBytes: 128 * 1024, segmentBytes: 1024 * 1024, keyBytesMax: 64, valueBytesMax: 2048 };
const MEMORY = { ...SMALL, path: ":memory:" };

function entries(count: number, value: string): [string, string][] {
  return Array.from({ length: count }, (_, i) => [`k${i}`, value]);
}

/** Refuses the next writes of clients. The node's own writes come at any time, so they pass and are not counted. */
function refuseWrites(...next: Result[]) {
  const refusals = { next, writeCount: 0, [Symbol.dispose]: () => spy.mockRestore() };
  const spy = spyOn(BucketUsage.prototype, "refusal").mockImplementation(({ bucket }) => {
    if (bucket === SYSTEM_BUCKET) return null;
    refusals.writeCount += 1;
    return next.shift() ?? null;
  });
  return refusals;
}

async function expectReadsToFail(
  bucket: edb.EmbeddedBucket<unknown>,
  error: new (...given: never[]) => Error,
  key = "k",
) {
  expect(() => bucket.getSync(key)).toThrow(error);
  expect(() => [...bucket.scanSync()]).toThrow(error);
  await expect(bucket.get(key)).rejects.toBeInstanceOf(error);
  await expect(Array.fromAsync(bucket.scan())).rejects.toBeInstanceOf(error);
}

async function redisOf(db: edb.EmbeddedDatabase) {
  const client = new Bun.RedisClient(`redis://${(await db.serve({ client: "127.0.0.1:0" })).client}`);
  return { send: (name: string, ...rest: string[]) => client.send(name, rest), [Symbol.dispose]: () => client.close() };
}

test.each([...atFullScale(0), 1])(
  "reads see writes that are acknowledged but not applied (%p compactors)",
  async (compactors) => {
    using directory = temporaryDirectory();
    using catchUps = spyOn(LocalReads.prototype, "workNow");
    await using db = await open({
      ...(compactors === 0 ? {} : SMALL),
      path: directory.path,
      compactors,
      timeoutMs: 50_000,
    });
    const bucket = db.bucket("0", { codec: text });
    const reads = [
      () => bucket.getSync("k999"),
      () => bucket.scanSync({ reverse: true }).next().value.value,
      () => bucket.get("k999"),
      async () => (await Array.fromAsync(bucket.scan())).at(-1)?.value,
    ];
    for (const [round, read] of reads.entries()) {
      // More than all memtables hold, or more than one turn applies.
      const value = String(round).repeat(1_000);
      const earlier = Array.from({ length: compactors === 0 ? 9 : 0 }, () => entries(1_000, "x".repeat(1_000)));
      await Promise.all([...earlier, entries(1_000, value)].map((part) => bucket.putMany(part)));
      expect(await read()).toBe(value);
    }
    expect(catchUps).toHaveBeenCalled();
  },
);

test("reads of a missing bucket, of a long key and of a closed database fail", async () => {
  await using db = await open(MEMORY);
  const bucket = db.bucket("b");
  await expectReadsToFail(bucket, edb.NoBucketError);
  await expectReadsToFail(db.bucket(""), edb.InvalidArgumentError);
  await db.buckets.create("b");
  expect(bucket.getSync("k".repeat(64))).toBeUndefined();
  expect(() => bucket.getSync("k".repeat(65))).toThrow(edb.TooLargeError);
  for (const key of ["\ud800", 5, null]) expect(() => bucket.getSync(key as never)).toThrow(edb.InvalidArgumentError);
  expect(() => db.bucket("b", { read: "newest" as never })).toThrow("linearizable");
  await db.buckets.drop("b");
  await expectReadsToFail(bucket, edb.NoBucketError);
  await expect(bucket.putMany([["k", 1]])).rejects.toBeInstanceOf(edb.NoBucketError);
  await db.close();
  await expectReadsToFail(db.bucket("0"), edb.ShuttingDownError);
});

test("with workers, synchronous reads name the setting", async () => {
  using directory = temporaryDirectory();
  await using db = await open({ ...SMALL, path: directory.path, workers: 1 });
  expect(() => db.bucket("0").getSync("k")).toThrow("workers: 0");
  expect(() => db.bucket("0").scanSync().next()).toThrow("workers: 0");
});

test("schemas check direct reads and putMany", async () => {
  await using db = await open(MEMORY);
  const slow = db.bucket("0", { schema: z.string().refine(async (value) => value !== "bad") });
  await slow.putMany([["k", "good"]]);
  await expect(slow.putMany([["k", "bad"]])).rejects.toBeInstanceOf(edb.SchemaError);
  expect(await slow.get("k")).toBe("good");
  expect(await Array.fromAsync(slow.scan())).toMatchObject([{ value: "good" }]);
  expect(() => slow.getSync("k")).toThrow("asynchronously");
  await expectReadsToFail(db.bucket("0", { schema: z.number() }), edb.SchemaError);
});

test("keys expire without another write, also after the clock was set back", async () => {
  await using db = await open(MEMORY);
  const bucket = db.bucket("0");
  await bucket.put("k", 1, { ttlMs: 20 });
  const { now } = Date;
  using _ = spyOn(Date, "now").mockImplementation(() => now() - 3_600_000);
  await Bun.sleep(60);
  expect([bucket.getSync("k"), ...bucket.scanSync()]).toEqual([undefined]);
  await bucket.put("k", 1, { ttlMs: 600_000 });
  expect(bucket.scanSync().next().value.expiresAt - Date.now()).toBeWithin(500_000, 601_000);
});

test.each(["getSync", "scanSync"])("%s reports a damaged table and quarantines it", async (call) => {
  using directory = temporaryDirectory();
  const errors: string[] = [];
  const log = { debug: () => 0, info: () => 0, warn: () => 0, error: (line: string) => errors.push(line) };
  const options = { ...SMALL, path: directory.path, scrubBytesPerSecond: 0, log };
  {
    await using db = await open(options);
    using redis = await redisOf(db);
    await db.bucket("0").putMany([...entries(200, "v".repeat(100)), ["k150", "needle"]]);
    await redis.send("FLUSH");
  }
  const name = readdirSync(directory.path, { recursive: true, encoding: "utf8" }).find((file) => file.endsWith(".sst"));
  const table = readFileSync(join(directory.path, name!));
  table.write("N", table.indexOf("needle"));
  writeFileSync(join(directory.path, name!), table);
  await using db = await open(options);
  const bucket = db.bucket("0");
  expect(errors).toEqual([]);
  expect(() => (call === "getSync" ? bucket.getSync("k150") : [...bucket.scanSync()])).toThrow(edb.CorruptionError);
  expect(errors.join()).toContain("quarantine");
  await expectReadsToFail(bucket, edb.CorruptionError, "k150");
  await bucket.put("new", 1);
  expect(bucket.getSync("new")).toBe(1);
});

test("writes, FLUSHDB and quotas of served clients hold for the program", async () => {
  await using db = await open({ ...MEMORY, shards: 2 });
  using redis = await redisOf(db);
  const bucket = db.bucket("0", { codec: text });
  await redis.send("SET", "k", "v");
  expect(bucket.getSync("k")).toBe("v");
  await redis.send("FLUSHDB");
  expect(bucket.getSync("k")).toBeUndefined();
  await redis.send("BUCKET", "QUOTA", "0", "KEYS", "10");
  await expect(bucket.putMany(entries(20_000, "v"))).rejects.toBeInstanceOf(edb.QuotaExceededError);
});

test("reads do not overtake open or waiting writes", async () => {
  await using db = await open({ ...MEMORY, pendingMax: 2, waitingMax: 10 });
  const bucket = db.bucket("0");
  const [, found] = await Promise.all([bucket.put("a", 1), Array.fromAsync(bucket.scan())]);
  expect(found).toHaveLength(1);
  const results = await Promise.all([bucket.put("b", 1), bucket.put("c", 1), bucket.put("a", 2), bucket.get("a")]);
  expect(results[3]).toBe(2);
});

test("a loop of scans lets timers run, and a signal ends it", async () => {
  await using db = await open(MEMORY);
  const bucket = db.bucket("0");
  const signal = AbortSignal.timeout(5);
  for (let i = 0; i < 100_000 && !signal.aborted; i++) await bucket.scan().next();
  expect(signal.aborted).toBe(true);
  await expect(bucket.scan({ signal }).next()).rejects.toBeInstanceOf(edb.CancelledError);
});

test("putMany reads its input in parts, and stops at an error or a signal", async () => {
  await using db = await open(MEMORY);
  const bucket = db.bucket("0");
  const controller = new AbortController();
  function* untilWritten(): Generator<[string, number]> {
    for (let i = 0; i < 100_000; i++) {
      if (bucket.getSync("k0") === 0) controller.abort();
      yield [`k${i}`, i];
    }
  }
  const { signal } = controller;
  await expect(bucket.putMany(untilWritten(), { signal })).rejects.toBeInstanceOf(edb.CancelledError);
  await expect(bucket.putMany([["k", "v".repeat(3_000)]])).rejects.toBeInstanceOf(edb.TooLargeError);
  const late = new AbortController();
  const sent = bucket.putMany([["k", 1]], { signal: late.signal });
  late.abort();
  await expect(sent).rejects.toMatchObject({ code: "CANCELLED", retry: "unknown" });
});

test("putMany repeats entries that the node refused for now, and the last value of a key stays", async () => {
  await using db = await open(MEMORY);
  const busy = errorResult("OVERLOADED", "not now");
  using refusals = refuseWrites(busy, busy);
  await db.bucket("0").putMany([...entries(2, "first"), ["k0", "last"]]);
  expect(refusals.writeCount).toBe(4);
  expect(await db.bucket("0").getMany(["k0", "k1"])).toEqual(["last", "first"]);
});

test("a batch of plain puts repeats the steps that were refused for now, and reports each of the others", async () => {
  await using db = await open(MEMORY);
  using _ = refuseWrites(errorResult("OVERLOADED", "not now"), errorResult("QUOTA_EXCEEDED", "never"));
  const bucket = db.bucket("0");
  const batch = bucket.batch().put("a", 1).put("b", 2).put("c", 3).put("d", "x".repeat(3000));
  const { results } = await batch.commit().catch((cause) => cause);
  const outcomes = results.map((result) => (result.kind === "failed" ? result.error.code : result.version));
  const [a, b, c] = await bucket.getManyVersioned(["a", "b", "c"]);
  expect(outcomes).toEqual([a!.version, "QUOTA_EXCEEDED", c!.version, "TOO_LARGE"]);
  expect(b).toBeUndefined();
  const aborted = bucket.batch().put("a", 1).commit({ signal: AbortSignal.abort() });
  await expect(aborted).rejects.toMatchObject({ code: "CANCELLED", retry: "safe", results: [{ kind: "failed" }] });
});

test("a write is repeated after a temporary refusal, but not after a final or unknown one", async () => {
  await using db = await open(MEMORY);
  const bucket = db.bucket("0");
  using refusals = refuseWrites();
  for (const code of ["QUOTA_EXCEEDED", "UNKNOWN_OUTCOME"] as const) {
    refusals.next.push(errorResult(code, "refused"));
    await expect(bucket.increment("k")).rejects.toMatchObject({ code });
  }
  refusals.next.push(errorResult("OVERLOADED", "not now"));
  expect(await bucket.increment("k")).toBe(1);
});

test("writes without an answer time out as unknown, and free their places", async () => {
  await using db = await open({ ...MEMORY, timeoutMs: 20, pendingMax: 2 });
  using _ = spyOn(Router.prototype, "write").mockImplementation(() => undefined);
  const timedOut = { reason: { code: "DEADLINE_EXCEEDED", retry: "unknown" } };
  for (let round = 0; round < 2; round++) {
    const outcomes = await Promise.allSettled(["a", "b", "c"].map((key) => db.bucket("0").put(key, 1)));
    expect(outcomes).toMatchObject([timedOut, timedOut, { reason: { code: "OVERLOADED" } }]);
  }
});

test("writes wait while the node is congested, and keep their order", async () => {
  await using db = await open({ ...MEMORY, uncommittedBytes: 1024 * 1024, timeoutMs: 50_000 });
  using begun = spyOn(Router.prototype, "write");
  const bucket = db.bucket("0", { codec: text });
  const writes = Array.from({ length: 2_000 }, (_, i) => bucket.put("k", String(i).padEnd(2_000)));
  expect(begun.mock.calls.length).toBeWithin(1, 1_000);
  expect(Number(await bucket.get("k"))).toBe(1_999);
  await Promise.all(writes);
});

test("a caller that awaits each put does not wait for the event loop each time, and still lets it run", async () => {
  await using db = await open(MEMORY);
  const bucket = db.bucket("0", { codec: text });
  let loopCount = 0;
  const count = (): void => {
    loopCount += 1;
    immediate = setImmediate(count);
  };
  let immediate = setImmediate(count);
  let putCount = 0;
  while (putCount < 200 || loopCount < 5) await bucket.put("k", `${++putCount}`);
  clearImmediate(immediate);
  expect(loopCount).toBeLessThan(putCount * 0.75);
  expect(bucket.getSync("k")).toBe(`${putCount}`);
});

test("puts of separate events share a turn, also directly after a put that was alone", async () => {
  await using db = await open(MEMORY);
  const bucket = db.bucket("0", { codec: text });
  await bucket.put("k", "1");
  await bucket.put("k", "2");
  using writes = spyOn(Log.prototype, "stage");
  const put = (key: string) => new Promise((resolve) => setImmediate(() => resolve(bucket.put(key, "v"))));
  await Promise.all(["a", "b", "c"].map(put));
  expect(writes).toHaveBeenCalledTimes(1);
});

test("a scan answers calls that are not awaited in their order, and nothing after its end or an error", async () => {
  await using db = await open(MEMORY);
  await db.bucket("0", { codec: text }).putMany([...entries(5, "1"), ["k5", "no JSON"], ["k6", "1"]]);
  const keysOf = async (...steps: Promise<IteratorResult<edb.KeyEntry>>[]) =>
    (await Promise.allSettled(steps)).map((step) => (step.status === "rejected" ? "error" : step.value.value?.key));
  const ended = db.bucket("0").scan();
  expect(await keysOf(ended.next(), ended.next())).toEqual(["k0", "k1"]);
  expect(await keysOf(ended.next(), ended.return(), ended.next())).toEqual(["k2", undefined, undefined]);
  const failed = db.bucket("0").scan({ start: "k3" });
  await failed.next();
  expect(await keysOf(failed.next(), failed.next(), failed.next())).toEqual(["k4", "error", undefined]);
  const failedFirst = db.bucket("0").scan({ start: "k5" });
  expect(await keysOf(failedFirst.next())).toEqual(["error"]);
  expect(await keysOf(failedFirst.next())).toEqual([undefined]);
});
