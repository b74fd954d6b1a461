/** Every call obeys each option or refuses it, and a missing variable or a time in another unit is refused. */
import { afterAll, describe, expect, test } from "bun:test";
import { connect, is } from "../../src/client.ts";
import { open, salvage } from "../../src/embedded.ts";
import { serve } from "../cli/import/served-database.ts";

const server = await serve({ logLevel: "silent" });
const client = await connect({ nodes: [server.address] });
afterAll(async () => {
  await client.close();
  await server[Symbol.asyncDispose]();
});

const NOT_OPTIONS = [{ unheardOf: 1 }, Object.create({ unheardOf: 1 }), Promise.resolve({})];
const CALL = { timeoutMs: "10", signal: {}, traceparent: 1 };
const KEY = { ...CALL, level: 2 };
const READ = { ...KEY, read: "fast" };
const CONDITION = { ifAbsent: "yes", ifPresent: 1, ifVersion: 1 };
const LIFETIME = { ttlMs: "10", expiresAt: 4e12 };
const EXPIRY = { ...LIFETIME, keepTtl: "no" };
const PUT = { ...KEY, ...CONDITION, ...EXPIRY };
const BOUNDS = { prefix: 1, start: null, end: {} };
const RANGE = { ...BOUNDS, reverse: "false", limit: "10" };
const FIND = { ...CALL, where: "a", prefix: null, keysOnly: 1, reverse: "false", limit: "10", offset: "1", scan: 1 };
const VALUES = { codec: null, keys: true };
const JOB = { ...CALL, id: 1, delayMs: "1", at: "now" };
let bucketCount = 0;

async function newBucket(db, settings = {}) {
  const name = `b${bucketCount++}`;
  await db.buckets.create(name, settings);
  await db.bucket(name).putMany(["a", "b"].map((key, at) => [key, { n: at + 1 }]));
  return db.bucket(name);
}

/** The message of the refusal. The first step of a loop belongs to the call. */
async function refusal(call): Promise<string> {
  const outcome = await Promise.try(async () => (await call())?.next?.()).catch((cause) => cause);
  expect(outcome, String(call)).toMatchObject({ code: "INVALID_ARGUMENT" });
  return outcome.message;
}

/** A row has a call, and a wrong value for each of its options. Without these, the call takes no options. */
async function expectRefusals(rows): Promise<void> {
  for (const [call, wrong] of rows) {
    for (const options of NOT_OPTIONS)
      expect(await refusal(Object.assign(() => call(options), { toString: () => String(call) }))).toMatch(
        /option|promise/,
      );
    for (const [name, value] of Object.entries(wrong ?? {}))
      expect(await refusal(() => call({ [name]: value })), String(call)).toContain(`${name} is`);
  }
}

const reads = (b) => [
  [(o) => b.get("a", o), { ...READ, verify: 1 }],
  [(o) => b.getMany(["a"], o), READ],
  [(o) => b.has("a", o), READ],
  [(o) => b.path("a", "n", o), READ],
  [(o) => b.call("get", "a", [], o), KEY],
  [(o) => b.scan(o), { ...KEY, ...RANGE, keysOnly: 1, versions: 1, partition: "1" }],
  [(o) => b.scanPage(o), { ...RANGE, after: 1 }],
  [(o) => b.count(o), { ...KEY, ...BOUNDS }],
];
const versionedReads = (b) => [
  [(o) => b.getVersioned("a", o), KEY],
  [(o) => b.getManyVersioned(["a"], o), KEY],
  [(o) => b.metadata("a", o), KEY],
];
const writes = (b) => [
  [(o) => b.put("a", 0, o), PUT],
  [(o) => b.swap("a", 0, o), PUT],
  [(o) => b.putMany([["a", 0]], o), PUT],
  [(o) => b.add("c", 0, o), CALL],
  [(o) => b.delete("a", o), CONDITION],
  [(o) => b.take("a", o), CONDITION],
  [(o) => b.deleteMany(["a"], o), CONDITION],
  [(o) => b.clear(o), BOUNDS],
  [(o) => b.append("a", "x", o), KEY],
  [(o) => b.increment("c", 1, o), LIFETIME],
  [(o) => b.setPath("a", "n", 0, o), KEY],
  [(o) => b.expire("a", 1, o), KEY],
  [(o) => b.expire("a", o), LIFETIME],
  [(o) => b.persist("a", o), KEY],
  [(o) => b.ttl("a", o), READ],
  [(o) => b.find(o), FIND],
  [(o) => b.find(o).count(), FIND],
  [(o) => b.find(o).countBy("n"), FIND],
  [(o) => b.find(o).delete(), FIND],
  ...["asHash", "asList", "asSet", "asSortedSet", "asStream"].map((name) => [(o) => b[name]("c", o), CALL]),
  [(o) => b.asHash("c").set("f", 0, o)],
  [(o) => b.asHash("c").setMany({ f: 0 }, o)],
  [(o) => b.asHash("c").increment("f", 1, o)],
  [(o) => b.asHash("c").getAll(o)],
  [(o) => b.asList("c").slice(0, 1, o)],
  [(o) => b.asList("c").pop(o), { waitMs: "1", signal: 1 }],
  [(o) => b.asSet("c").add("m", o)],
  [(o) => b.asSortedSet("c").set("m", 1, o)],
  [(o) => b.asSortedSet("c").rank("m", o), { reverse: 1 }],
  [(o) => b.asSortedSet("c").range(o), { min: null, reverse: "false", offset: "1", limit: "1" }],
  [(o) => b.asSortedSet("c").count(o), { max: null }],
  [(o) => b.asStream("c").add({ f: 0 }, o), { maxLength: "1" }],
  [(o) => b.asStream("c").range(o), { after: 1, limit: "1", reverse: 1 }],
  [(o) => b.asStream("c").group("g", o)],
  [(o) => b.asStream("c").group("g").create("0", o)],
  [(o) => b.asStream("c").group("g").read("me", 1, o), { waitMs: "1" }],
];
const otherBucketCalls = (b) => [
  [(o) => b.update("a", () => 0, o), { ...KEY, ...EXPIRY }],
  [(o) => b.migrate(() => 0, o), { where: null, prefix: null, after: 1, onProgress: true }],
  [(o) => b.watch("a", o), { since: 1, previous: "no" }],
  [(o) => b.at(Date.now(), o)],
  [(o) => b.versions("a", o), { limit: "1", before: 1 }],
  [(o) => b.changes(0, 1, o), RANGE],
  [(o) => b.batch(o)],
  [(o) => b.batch().put("a", 0, o), { ...CONDITION, ...EXPIRY }],
  [(o) => b.batch().delete("a", o), CONDITION],
  [(o) => b.batch().check("a", o), CONDITION],
  [(o) => b.batch().increment("a", 1, o), LIFETIME],
  [(o) => b.batch().append("a", "x", o)],
  [(o) => b.batch().delete("a").commit(o), { ...KEY, atomic: "true" }],
  [(o) => b.nearest("v", [1], o), { k: "1", efSearch: "1" }],
  [(o) => b.indexes.create("i", o), { unique: "yes", wait: 0, onProgress: 1 }],
  [(o) => b.indexes.list(o), CALL],
  [(o) => b.indexes.drop("i", o), CALL],
  [(o) => b.indexes.verify("i", o), CALL],
  [(o) => b.schemas.add({}, o), CALL],
  [(o) => b.schemas.get(1, o), CALL],
  [(o) => b.schemas.list(o), CALL],
  [(o) => b.schemas.disable(o), CALL],
  [(o) => b.schemas.check(o), { version: "1", schema: "a" }],
  [(o) => b.root(o), { verify: "yes" }],
  [(o) => b.prove("a", o), { verify: "yes" }],
  [(o) => b.acceptOrigin(o), CALL],
  [(o) => b.ledger.info(o), CALL],
  [(o) => b.ledger.block(0, o), CALL],
  [(o) => b.ledger.records(o), { from: "0", limit: null, follow: "no" }],
  [(o) => b.ledger.blocks(o), { follow: 1 }],
];
const databaseCalls = (db, name, queue) => [
  [(o) => db.bucket(name, o), { ...VALUES, read: { stale: 1, level: "one" }, level: "most" }],
  ...["snapshot", "status", "trust"].map((call) => [(o) => db[call](o), CALL]),
  [(o) => db.close(o)],
  [(o) => db.transaction(() => 0, o), CALL],
  [(o) => db.transaction((tx) => tx.bucket(name, o)), VALUES],
  [(o) => db.transaction((tx) => tx.bucket(db.bucket(name), o))],
  [(o) => db.transaction((tx) => tx.queue(queue, o))],
  [(o) => db.transaction((tx) => tx.queue(queue).add(0, o)), JOB],
  [(o) => db.transaction((tx) => tx.lock(["a"], o)), { bucket: 1, shared: 1 }],
  [(o) => db.publish("c", 0, o), { bucket: null, codec: "json" }],
  [(o) => db.subscribe("c", o), { onMissed: 1, onInvalid: 1 }],
  [(o) => db.grow(1, o), { forgetPast: 1, onProgress: 1 }],
  [(o) => db.growth.plan(1, o), { forgetPast: "no" }],
  [(o) => db.growth.status(o), CALL],
  [(o) => db.growth.cancel(o), CALL],
  [(o) => db.buckets.create("new", o), { ifAbsent: 1, history: {}, durability: false }],
  [(o) => db.buckets.alter(name, o), { quotaKeys: null }],
  [(o) => db.buckets.drop(name, o), { force: 1, confirmed: "yes" }],
  [(o) => db.buckets.move(name, "spread", o), { forgetPast: 1 }],
  ...["empty", "count", "cancelMove"].map((call) => [(o) => db.buckets[call](name, o), CALL]),
  [(o) => db.buckets.list(o), CALL],
  [(o) => db.queue("q", o), { bucket: 1, attempts: "1", backoffMs: "1", leaseMs: null, timeLimitMs: "1" }],
  [(o) => queue.add(0, o), JOB],
  [(o) => queue.work(() => 0, o), { concurrency: "1", onError: 1 }],
  [(o) => queue.list("waiting", o), { limit: "1" }],
  [(o) => queue.schedule("s", 0, o), { cron: 1, timeZone: 1, everyMs: "1000" }],
  ...["get", "retry", "remove", "unschedule"].map((call) => [(o) => queue[call]("id", o), CALL]),
  ...["counts", "clear", "schedules"].map((call) => [(o) => queue[call](o), CALL]),
];

describe.each([
  ["connect", client],
  ["open", server.database],
])("%s", (_, db) => {
  test("every call refuses an unknown option, a wrong type and a promise, and changes nothing", async () => {
    const bucket = await newBucket(db, { history: "1h" });
    await using snapshot = await db.snapshot();
    for (const form of [bucket, bucket.at(Date.now()), snapshot.bucket(bucket.name)])
      await expectRefusals([...reads(form), ...versionedReads(form)]);
    await expectRefusals([...writes(bucket), ...otherBucketCalls(bucket)]);
    await expectRefusals(databaseCalls(db, bucket.name, db.queue("q")));
    await db.transaction((tx) => expectRefusals([...reads(tx.bucket(bucket)), ...writes(tx.bucket(bucket))]));
    for (const options of [60, "a", null, [], new Map()]) await refusal(() => bucket.put("a", 0, options));
    expect([await bucket.getMany(["a", "b"]), await bucket.count()]).toEqual([[{ n: 1 }, { n: 2 }], 2]);
  });

  test("a refusal says what to write instead", async () => {
    const bucket = await newBucket(db);
    expect(await refusal(() => bucket.put("a", 0, { ttl: 5 }))).toContain("write ttlMs");
    expect(await refusal(() => bucket.put("a", 0, { ifNotExists: true }))).toContain("write ifAbsent");
    expect(await refusal(() => db.buckets.empty(bucket.name, { prefix: "a" }))).toContain("clear({ prefix })");
    expect(await refusal(() => bucket.batch({ atomic: true }))).toContain("commit({ atomic: true })");
  });

  test("a transaction refuses what it would ignore, but takes a timeout and a signal", async () => {
    const bucket = await newBucket(db);
    const options = { timeoutMs: 60_000, signal: new AbortController().signal };
    await refusal(() => db.transaction((tx) => tx.bucket(bucket.name, { level: "all" })));
    await refusal(() => db.transaction((tx) => tx.bucket(bucket).put("a", 0, { level: "all" })));
    await db.transaction(async (tx) => {
      await tx.bucket(bucket).put("c", await tx.bucket(bucket).get("a", options), options);
      await tx.queue("q").add(0, options);
    });
    expect(await bucket.find({ limit: 1, offset: 1 }).count()).toBe(3);
  });

  test("false turns a flag off, and undefined is absent", async () => {
    const bucket = await newBucket(db);
    const writes = [(o) => bucket.put("a", 0, o), (o) => bucket.update("a", () => 0, o)];
    for (const write of writes) {
      await bucket.expire("a", 3_600_000);
      await write({ keepTtl: false, ttlMs: undefined, unheardOf: undefined });
      expect(await bucket.ttl("a")).toBeNull();
    }
    await bucket.put("b", 7, { ifAbsent: false, ifPresent: false, signal: null, traceparent: null });
    expect(await bucket.get("b")).toBe(7);
  });

  test("inherited fields and getters are obeyed and checked", async () => {
    class Range {
      readonly #prefix = "b";
      get prefix() {
        return this.#prefix;
      }
      describe() {}
    }
    for (const options of [new Range(), Object.create({ prefix: "b" })]) {
      const bucket = await newBucket(db);
      const pages = [(await bucket.scanPage(options)).entries, (await bucket.find(options)).entries];
      for (const entries of [...pages, await Array.fromAsync(bucket.scan(options))]) expect(entries).toHaveLength(1);
      expect([await bucket.count(options), await bucket.clear(options)]).toEqual([1, 1]);
      const aborted = Object.create({ signal: AbortSignal.abort() });
      await expect(bucket.getVersioned("a", aborted)).rejects.toMatchObject({ code: "CANCELLED" });
    }
  });

  test("a method of a collection still serves as a callback", async () => {
    const bucket = await newBucket(db);
    const [hash, list] = [bucket.asHash("hash"), bucket.asList("list")];
    await hash.set("f", { n: 1 });
    expect(await Promise.all(["f"].map(hash.get))).toEqual([{ n: 1 }]);
    expect(await list.push({ n: 2 }).then(list.pop)).toEqual({ n: 2 });
  });

  test("a missing variable widens no call, but a read may leave its bounds undefined", async () => {
    const bucket = await newBucket(db, { changes: "1h" });
    const prefix = undefined;
    for (const call of ["scan", "scanPage", "count", "clear", "find", "watch"])
      await refusal(() => bucket[call]({ prefix }));
    await refusal(() => db.buckets.empty(bucket.name, { prefix }));
    for (const name of ["start", "end"]) await refusal(() => bucket.clear({ [name]: undefined }));
    await refusal(() => bucket.find({ where: { n: is({ gt: 0, lt: undefined }) }, scan: true }).delete());
    for (const condition of [{ ifVersion: undefined }, { ifValue: undefined }]) {
      await refusal(() => bucket.put("a", 0, condition));
      await refusal(() => bucket.batch().delete("a", condition));
      await refusal(() => db.transaction((tx) => tx.bucket(bucket).delete("a", condition)));
    }
    expect((await bucket.scanPage({ start: undefined, end: undefined, after: undefined })).entries).toHaveLength(2);
    expect(await bucket.find({ where: { n: is({ gt: 1, lt: undefined }) }, scan: true }).count()).toBe(1);
    const watch = bucket.watch(undefined, { since: undefined });
    await watch.ready.finally(() => watch.close());
  });

  test("a time as a duration, and seconds as a time, are refused", async () => {
    const bucket = await newBucket(db, { history: "1h" });
    const time = Date.UTC(2030, 0);
    const timesAsDurations = [
      () => bucket.expire("a", time),
      () => bucket.put("a", 0, { ttlMs: time }),
      () => bucket.batch().increment("c", 1, { ttlMs: time }),
      () => bucket.asList("c").pop({ waitMs: time }),
      () => bucket.asStream("c").group("g").claim("me", time),
      () => db.queue("q").add(0, { delayMs: time }),
      () => db.buckets.alter(bucket.name, { defaultTtl: time }),
    ];
    for (const call of timesAsDurations) expect(await refusal(call)).toContain("looks like a time");
    const secondsAsTimes = [
      () => db.queue("q").add(0, { at: time / 1000 }),
      () => bucket.put("a", 0, { expiresAt: new Date(time / 1000) }),
      () => bucket.expire("a", new Date(time / 1000)),
      () => bucket.at(time / 1000),
    ];
    for (const call of secondsAsTimes) expect(await refusal(call)).toContain("looks like seconds");
    for (const years of [10, 50, 100]) expect(await bucket.expire("a", years * 365.25 * 86_400_000)).toBe(true);
    expect(await db.queue("q").add(0, { at: 0 })).toBeString();
  });

  test("a plain batch rejects with all results if a step fails, but not for a condition", async () => {
    const bucket = await newBucket(db);
    const batch = bucket.batch().put("b", 0, { ifAbsent: true }).increment("a").put("c", 3);
    const error = await batch.commit().catch((cause) => cause);
    expect(error).toMatchObject({ code: "NOT_AN_INTEGER", message: expect.stringMatching(/^step 1 .* 1 of 3 steps/) });
    expect(error.results.map(({ kind, error }) => error?.code ?? kind)).toEqual(["CONFLICT", "NOT_AN_INTEGER", "done"]);
    const results = await bucket.batch().put("b", 0, { ifAbsent: true }).delete("c").commit();
    expect(results).toMatchObject([{ kind: "failed" }, { existed: true }]);
  });
});

test("connect, open and the calls of an embedded database check their options", async () => {
  const db = server.database;
  const url = `envelopedb://${server.address}`;
  await expectRefusals([
    [(o) => connect(url, o), { compress: "no", exactlyOnce: 0, password: 1, tls: true, read: "fast" }],
    [(o) => connect({ nodes: [server.address] }, o)],
    [(o) => connect(url, { tls: o }), { ca: 1 }],
    [(o) => db.bucket("0").getSync("a", o)],
    [(o) => db.bucket("0").scanSync(o), RANGE],
    [(o) => db.compact(o)],
    [(o) => db.backup("unused", o), { full: 1, buckets: "0", encryptionKey: undefined }],
    [(o) => salvage("unused", "unused", o), { keepDoubtful: "no", encryptionKey: undefined }],
  ]);
  const missingKey = { encryptionKey: undefined };
  for (const options of [missingKey, Promise.resolve({}), { replace: "yes" }, { read: "fast" }, { log: 1 }]) {
    await refusal(() => open(":memory:", options));
    await refusal(() => open({ path: ":memory:" }, options));
  }
  await refusal(() => open({ path: ":memory:", ...missingKey }));
  await refusal(() => open(":memory:", { path: "other" }));
  await expect(open(":memory:", Object.create({ shards: 0 }))).rejects.toMatchObject({ code: "CONFIG" });
  await using other = await connect({ nodes: [server.address], timeoutMs: undefined, exactlyOnce: undefined });
  expect(await other.bucket("0").get("a")).toBeUndefined();
});
