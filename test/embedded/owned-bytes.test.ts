/**
 * A result belongs to the program: changing it, or transferring its bytes to another thread, harms no other result and
 * not the database. This holds for every read, every codec and every form of the database.
 */
import { describe, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { z } from "zod";
import { connect } from "../../src/client.ts";
import { bytes, json, open, structured, text } from "../../src/embedded.ts";
import { atFullScale, longTest } from "../scale.ts";

/** Empty, cut from a slab, too long for a slab, and long enough for the value log. */
const SIZES = [0, 20, 200, 5000, 70_000];
const KEYS = SIZES.map((_, i) => `key-${i}`);
const VECTOR = { type: "vector", dimensions: 1, metric: "l2" };

/** Every codec stores JSON where it can, so that indexes cover its values. */
const documentOf = (size) => ({ n: 1, vector: [size], list: [{ text: "x".repeat(size) }] });
const textOf = (size) => (size === 0 ? "" : JSON.stringify(documentOf(size)));
const bytesOf = (size) => text.encode(textOf(size));
const CODECS = {
  bytes: [{ codec: bytes }, bytesOf],
  "bytes with a schema": [{ codec: bytes, schema: z.instanceof(Uint8Array) }, bytesOf],
  "a copy of the codec bytes": [{ codec: { ...bytes } }, bytesOf],
  structured: [{ codec: structured() }, (size) => ({ at: new Date(size), bytes: bytesOf(size) })],
  json: [{ codec: json() }, documentOf],
  text: [{ codec: text }, textOf],
};

const all = Array.fromAsync;
const eachKey = (read) => Promise.all(KEYS.map((key) => read(key)));
const twice = (keys) => [...keys, ...keys];

/** The first items of an endless loop, one for each key. */
async function firstOf(loop) {
  const items = [];
  for await (const item of loop) if (items.push(item) === KEYS.length) break;
  return items;
}

/** The reads that the present, the past and a transaction all have. */
const COMMON_READS = {
  get: (bucket) => eachKey((key) => bucket.get(key)),
  getMany: (bucket) => bucket.getMany(twice(KEYS)),
  scan: (bucket) => all(bucket.scan()),
  "scan of keys": (bucket) => all(bucket.scan({ keysOnly: true })),
  scanPage: (bucket) => bucket.scanPage({ reverse: true }),
};
const VERSIONED_READS = {
  getVersioned: (bucket) => eachKey((key) => bucket.getVersioned(key)),
  getManyVersioned: (bucket) => bucket.getManyVersioned(twice(KEYS)),
  "scan with versions": (bucket) => all(bucket.scan({ versions: true })),
  call: (bucket) => eachKey((key) => bucket.call("getrange", key, [0, -1])),
};
const QUERIES = {
  find: (bucket) => bucket.find({ where: { n: 1 } }),
  "find of keys": (bucket) => bucket.find({ where: { n: 1 }, keysOnly: true }),
  "find in a loop": (bucket) => all(bucket.find({ prefix: "key" })),
};
const PAST_READS = { ...COMMON_READS, ...VERSIONED_READS };

/** Runs the reads on the bucket that `within` provides. */
const readsOf = (place, reads, within) =>
  Object.fromEntries(Object.entries(reads).map(([name, read]) => [`${name} ${place}`, (given) => within(given, read)]));

const READS = {
  ...readsOf("of the present", { ...PAST_READS, ...QUERIES }, ({ bucket }, read) => read(bucket)),
  ...readsOf("of the past", PAST_READS, ({ bucket, version }, read) => read(bucket.at(version))),
  ...readsOf("in a snapshot", PAST_READS, async ({ db, bucket, options }, read) => {
    await using snapshot = await db.snapshot();
    return await read(snapshot.bucket(bucket.name, options));
  }),
  ...readsOf("in a transaction", { ...COMMON_READS, ...QUERIES }, ({ db, bucket }, read) =>
    db.transaction((tx) => read(tx.bucket(bucket))),
  ),
  ...readsOf("of a quorum bucket", COMMON_READS, ({ quorum }, read) => read(quorum)),
  "get with options": ({ bucket }) => eachKey((key) => bucket.get(key, { timeoutMs: 60_000 })),
  "scan with options": ({ bucket }) => all(bucket.scan({ timeoutMs: 60_000 })),
  getSync: ({ bucket, isDirect }) => isDirect && KEYS.map((key) => bucket.getSync(Buffer.from(key))),
  scanSync: ({ bucket, isDirect }) => isDirect && [...bucket.scanSync()],
  nearest: ({ bucket }) => bucket.nearest("vector", [0]),
  "indexes.list": async ({ bucket }) => (await bucket.indexes.list()).map(({ prefixes }) => prefixes),
  versions: ({ bucket }) => eachKey((key) => all(bucket.versions(key))),
  changes: ({ bucket, before, version }) => all(bucket.changes(before, version)),
  // A token may hold the time at which it was made.
  watch: async ({ bucket, since }) =>
    (await firstOf(bucket.watch({ prefix: "" }, { since, previous: true }))).map((one) =>
      Object.assign(one, { token: "" }),
    ),
  "keys that are tuples": ({ db, other, options }) =>
    all(db.bucket(other.name, { ...options, keys: "tuple" }).scan({ prefix: ["tuple"] })),
  "ledger.records": ({ ledger }) => all(ledger.ledger.records()),
  "verified get": ({ ledger, hasTrust }) => hasTrust && eachKey((key) => ledger.get(key, { verify: true })),
  hash: async ({ other }, hash = other.asHash("hash")) => [
    await hash.getAll(),
    await hash.getMany(KEYS),
    await all(hash),
  ],
  list: async ({ other }, list = other.asList("list")) => [await list.slice(), await list.at(1), await all(list)],
  stream: ({ other }) => other.asStream("stream").range(),
  "swap and take": async ({ other, entries }) => {
    await other.putMany(entries);
    return Promise.all(entries.map(async ([key, value]) => [await other.swap(key, value), await other.take(key)]));
  },
  update: async ({ other, entries }) => {
    await other.putMany(entries);
    return eachKey((key) => other.update(key, (value) => value));
  },
  pop: async ({ other, values }) => {
    await other.asList("popped").push(...values);
    return eachKey(() => other.asList("popped").pop());
  },
  "the writes of a transaction": async ({ db, other, entries }) => {
    await db.transaction(async (tx) => {
      await tx.bucket(other).putMany(entries);
      ruin([await tx.bucket(other).getMany(KEYS), await all(tx.bucket(other).scan({ prefix: "key" }))]);
    });
    expect(await other.getMany(KEYS)).toEqual(entries.map(([, value]) => value));
  },
  "queue.get, list and schedules": async ({ queue }) =>
    [
      ...(await eachKey((id) => queue.get(id))),
      ...(await all(queue.list("waiting"))),
      ...(await queue.schedules()),
    ].map(({ value }) => value),
  "the jobs of a worker": async ({ db, options, values }) => {
    const queue = db.queue(crypto.randomUUID(), options);
    await Promise.all(values.map((value, i) => queue.add(value, { id: String(i) })));
    const { promise, resolve, reject } = Promise.withResolvers();
    const seen = {};
    const handler = ({ id, value }) =>
      Object.keys(Object.assign(seen, { [id]: value })).length === KEYS.length && resolve();
    await using _worker = queue.work(handler, { concurrency: KEYS.length, onError: reject });
    await promise;
    return seen;
  },
  "the bytes of messages that a codec refuses": async ({ db, values, options: { codec } }) => {
    const refused = [];
    const refusing = { ...text, decode: () => JSON.parse("") };
    const listen = async () => {
      let count = 0;
      const onInvalid = (_, stored) => refused.push(stored) && ++count === KEYS.length && subscription.close();
      const subscription = db.subscribe("refused", { codec: refusing, onInvalid });
      await subscription.ready;
      return { ended: all(subscription) };
    };
    const listeners = [await listen(), await listen()];
    for (const value of values) await db.publish("refused", value, { codec });
    await Promise.all(listeners.map(({ ended }) => ended));
    return refused.sort((a, b) => a.length - b.length);
  },
  "the messages of two subscriptions": async ({ db, options: { codec }, values }) => {
    const subscriptions = [db.subscribe("news", { codec }), db.subscribe("news", { codec })];
    await Promise.all(subscriptions.map(({ ready }) => ready));
    for (const value of values) await db.publish("news", value, { codec });
    return Promise.all(subscriptions.map(firstOf));
  },
};

/** Writes the data of one codec, and returns what the reads need. */
async function filled(db, [options, valueWith]) {
  const create = async (kind, settings) => {
    await db.buckets.create(kind, settings);
    return db.bucket(kind, options);
  };
  const values = SIZES.map(valueWith);
  const entries = KEYS.map((key, i) => [key, values[i]]);
  const bucket = await create("main", { history: "1h", changes: "1h" });
  const other = await create("other");
  const quorum = await create("quorum", { consistency: "quorum" });
  const ledger = await create("ledger", { integrity: "ledger" });
  const queue = db.queue("jobs", options);
  await db.bucket("main").indexes.create("byN", { fields: { n: "number" } });
  await db.bucket("main").indexes.create("byVector", { fields: { vector: VECTOR }, prefix: "key" });
  const newestVersion = async () => {
    await using snapshot = await db.snapshot();
    return snapshot.version;
  };
  await bucket.putMany(KEYS.map((key, i) => [key, values.at(i - 1)]));
  const before = await newestVersion();
  const watcher = bucket.watch();
  const since = await watcher.ready;
  watcher.close();
  await Promise.all([bucket.putMany(entries), quorum.putMany(entries), other.asHash("hash").setMany(entries)]);
  await other.putMany(values.map((value, i) => [["tuple", Uint8Array.of(i + 1)], value]));
  await other.asList("list").push(...values);
  await other.asStream("stream").add(Object.fromEntries(entries));
  await Promise.all(entries.flatMap(([id, value]) => [ledger.add(id, value), queue.add(value, { id })]));
  await Promise.all(entries.slice(0, -1).map(([key, value]) => queue.schedule(key, value, { everyMs: 3_600_000 })));
  const version = await newestVersion();
  return { db, options, values, entries, bucket, other, quorum, ledger, queue, before, version, since };
}

/** All objects of a result, inner ones first. An object that occurs twice is listed twice. */
function objectsIn(result) {
  if (typeof result !== "object" || result === null) return [];
  const parts =
    result instanceof Uint8Array ? [] : result instanceof Map ? [...result.values()] : Object.values(result);
  return [...parts.flatMap(objectsIn), result];
}

/** Overwrites and transfers the whole buffer of each byte array, and checks that the later ones are still intact. */
function ruin(result) {
  const objects = objectsIn(result);
  const arrays = objects.filter((one) => one instanceof Uint8Array);
  expect(new Set(objects).size, "the number of distinct objects").toBe(objects.length);
  expect(new Set(arrays.map(({ buffer }) => buffer)).size, "the number of distinct buffers").toBe(arrays.length);
  for (const { buffer } of arrays) {
    new Uint8Array(buffer).fill(0xee);
    structuredClone(buffer, { transfer: [buffer] });
  }
  for (const one of objects) for (const name of Object.keys(one)) Reflect.set(one, name, "ruined");
}

async function checkReads(given) {
  for (const [name, read] of Object.entries(READS)) {
    // Queries refuse this codec.
    if (given.options.codec.name === "structured" && /^(find|nearest)\b/.test(name)) continue;
    try {
      const results = [await read(given)];
      const wanted = structuredClone(results[0]);
      results.push(await read(given));
      ruin(results);
      expect(structuredClone(await read(given))).toEqual(wanted);
    } catch (cause) {
      throw new Error(`${name}: ${cause.message}`, { cause });
    }
  }
  expect(await given.bucket.getMany(KEYS)).toEqual(given.values);
}

async function trustOf(options) {
  await using db = await open(options);
  return await db.trust();
}

const FORMS = {
  "in memory": { path: ":memory:" },
  "on this thread": {},
  "with zstd": { compression: "zstd" },
  "with encryption": { encryptionKey: Buffer.alloc(32, 1) },
  "with zstd and encryption": { compression: "zstd", encryptionKey: Buffer.alloc(32, 1) },
  "with three shards": { shards: 3 },
  "with a worker": { shards: 2, workers: 1 },
  "over the network": { path: ":memory:", isRemote: true },
  "over the network, with three shards": { shards: 3, isRemote: true },
};

describe.each(Object.entries(FORMS))("%s", (form, { isRemote = false, ...settings }) => {
  // The other codecs copy whatever they get, so the form matters less to them.
  const [first, ...others] = Object.entries(CODECS);
  for (const [name, codec] of [first, ...(settings.path === ":memory:" ? others : atFullScale(...others))])
    (form === "in memory" && name === "bytes" ? test : longTest)(
      `the results of ${name} are the program's own`,
      async () => {
        await using stack = new AsyncDisposableStack();
        const path = mkdtempSync(join(tmpdir(), "edb-owned-"));
        stack.defer(() => rmSync(path, { recursive: true }));
        const options = { path, logLevel: "silent", ...settings };
        const trust = options.path === path ? await trustOf(options) : undefined;
        const embedded = stack.use(await open({ ...options, trust }));
        const nodes = isRemote ? [(await embedded.serve({ client: "127.0.0.1:0" })).client] : null;
        const db = isRemote ? stack.use(await connect({ nodes, trust: await embedded.trust() })) : embedded;
        const given = {
          ...(await filled(db, codec)),
          hasTrust: isRemote || trust !== undefined,
          isDirect: !isRemote && settings.workers === undefined,
        };
        await checkReads(given);
        if (options.path !== path) return;
        await embedded.compact();
        await checkReads(given);
      },
    );
});

test("the codecs copy what they decode from a Buffer", () => {
  const value = new Uint8Array(200).fill(7);
  for (const codec of [bytes, structured()]) {
    const stored = Buffer.from(codec.encode(value));
    const decoded = codec.decode(stored);
    stored.fill(0);
    expect([...decoded]).toEqual([...value]);
  }
});

test("each byte array of a structured value has its own buffer", () => {
  const codec = structured();
  const two = () => [bytesOf(1), bytesOf(2)];
  const value = [two(), new Map(two().entries()), "x".repeat(1000)];
  const decoded = codec.decode(codec.encode(value));
  expect(decoded).toStrictEqual(value);
  ruin(decoded);
});
