/** The runner of the TypeScript client. ../README.md describes the steps. */
import { bytes, connect, EnvelopeError, json, ProofError, text, trusted } from "envelopedb/client";

const clients = new Map();
const watches = new Map();
const OWN_ERROR = new Error("the function gives up");

const hex = (data) => ({ hex: Buffer.from(data).toString("hex") });
const defined = (options) => Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined));
const maybe = (given, convert) => (given === undefined ? undefined : convert(given));

function keyIn(key) {
  if (Array.isArray(key)) return key.map(keyIn);
  if (typeof key !== "object") return key;
  return "hex" in key ? Buffer.from(key.hex, "hex") : "bigint" in key ? BigInt(key.bigint) : Number(key.float);
}

function partOut(part) {
  if (typeof part === "bigint") return { bigint: String(part) };
  if (typeof part === "number" && !Number.isFinite(part)) return { float: String(part) };
  return part instanceof Uint8Array ? hex(part) : part;
}

function callOut(result) {
  if (Array.isArray(result)) return result.map(callOut);
  return typeof result === "bigint" ? String(result) : result instanceof Uint8Array ? hex(result) : result;
}

const valueIn = (step, value) => (step.codec === "bytes" ? keyIn(value) : value);
const valueOut = (step, value) => (value === undefined ? null : step.codec === "bytes" ? hex(value) : value);
const found = (step, value) => (value === undefined ? null : { value: valueOut(step, value) });

function entryOut(step, { key, keyBytes, value }) {
  const shown = step.keys === "bytes" ? hex(keyBytes) : step.keys === "tuple" ? key.map(partOut) : key;
  return { key: shown, value: valueOut(step, value) };
}

/** The options of a call. A step has only those that its call takes. */
function optionsOf(step) {
  const { ifAbsent, ifPresent, ttlMs, keepTtl, level, timeoutMs, verify, reverse, limit, where, orderBy, scan } = step;
  return defined({
    ...{ ifAbsent, ifPresent, keepTtl, level, timeoutMs, verify, reverse, limit, orderBy, scan },
    where: trusted(where),
    includeMissing: step.includeMissing,
    after: step.after,
    before: step.before,
    until: step.until,
    ttlMs: step.op === "expire" ? undefined : ttlMs,
    ifVersion: maybe(step.ifVersion, BigInt),
    ifValue: maybe(step.ifValue, (value) => valueIn(step, value)),
    expiresAt: maybe(step.expiresAtMs, (ms) => new Date(ms)),
    read: maybe(step.staleMs, (stale) => ({ stale })) ?? step.read,
    prefix: maybe(step.prefix, keyIn),
    start: maybe(step.start, keyIn),
    end: maybe(step.end, keyIn),
  });
}

async function entries(step, iterable, bucket) {
  const all = [];
  for await (const entry of iterable) {
    if (step.rewrite) await bucket.put(entry.keyBytes, step.rewrite);
    if (all.push(entryOut(step, entry)) === step.take) break;
  }
  return all;
}

async function batch(step, bucket) {
  const batch = bucket.batch();
  for (const one of step.steps) {
    if (one.op === "put") batch.put(keyIn(one.key), valueIn(step, one.value), optionsOf(one));
    else if (one.op === "increment") batch.increment(keyIn(one.key), BigInt(one.by));
    else batch[one.op](keyIn(one.key), optionsOf(one));
  }
  return (await batch.commit({ atomic: step.atomic, ...optionsOf(step) })).map(resultOut);
}

function resultOut(result) {
  if (result.kind === "failed") return { error: result.error.code };
  return result.kind === "number" ? String(result.value) : (result.existed ?? null);
}

async function transaction(step, db) {
  let attempts = 0;
  const work = async (tx) => {
    attempts += 1;
    const results = [];
    for (const one of step.steps) {
      results.push((await execute(one, tx)) ?? null);
      if (step.interfere && attempts === 1 && results.length === 1) await tx.outside(() => execute(step.interfere, db));
    }
    if (step.fail) throw OWN_ERROR;
    return { attempts, results };
  };
  try {
    return await db.transaction(work, optionsOf(step));
  } catch (cause) {
    if (cause === OWN_ERROR) return "rolled back";
    throw cause;
  }
}

async function countUp(step, bucket, db) {
  const inTransaction = async (tx) => {
    const next = ((await tx.bucket(bucket).get(step.key)) ?? 0) + 1;
    await tx.bucket(bucket).put(step.key, next);
    return next;
  };
  const counts = [];
  const task = async () => {
    for (let i = 0; i < step.times; i++)
      counts.push(await (step.transactional ? db.transaction(inTransaction) : bucket.increment(step.key)));
  };
  await Promise.all(Array.from({ length: step.tasks }, task));
  return counts;
}

const ON_CLIENT = {
  async connect({ client, nodes, user, password, token, ca, trust, timeoutMs }) {
    const tls = maybe(ca, (ca) => ({ ca }));
    clients.set(client, await connect(defined({ nodes, user, password, token, tls, trust, timeoutMs })));
  },
  close: (_, db) => db.close(),
  createBucket: (step, db) => db.buckets.create(step.bucket, { ...step.settings, ifAbsent: step.ifAbsent }),
  dropBucket: (step, db) => db.buckets.drop(step.bucket),
  emptyBucket: (step, db) => db.buckets.empty(step.bucket),
  listBuckets: async (_, db) => (await db.buckets.list()).map(({ name }) => name),
  transaction,
  async next({ watch, count }) {
    const { step, watcher } = watches.get(watch);
    const events = [];
    while (events.length < count) {
      const { value: event } = await watcher.next();
      const { type, token, version, previous } = event;
      events.push({ ...entryOut(step, event), type, token, version: `${version}`, previous: valueOut(step, previous) });
    }
    return events;
  },
  unwatch: ({ watch }) => watches.get(watch).watcher.close(),
};

const ON_BUCKET = {
  get: async (step, bucket) => found(step, await bucket.get(keyIn(step.key), optionsOf(step))),
  async getVersioned(step, bucket) {
    const seen = await bucket.getVersioned(keyIn(step.key), optionsOf(step));
    const expiresAtMs = seen?.expiresAt?.getTime() ?? null;
    return seen && { ...found(step, seen.value), version: String(seen.version), expiresAtMs };
  },
  getMany: async (step, bucket) =>
    (await bucket.getMany(step.list.map(keyIn), optionsOf(step))).map((value) => found(step, value)),
  put: async (step, bucket) =>
    maybe(await bucket.put(keyIn(step.key), valueIn(step, step.value), optionsOf(step)), String),
  delete: (step, bucket) => bucket.delete(keyIn(step.key), optionsOf(step)),
  increment: async (step, bucket) => String(await bucket.increment(keyIn(step.key), BigInt(step.by), optionsOf(step))),
  expire: (step, bucket) => bucket.expire(keyIn(step.key), step.ttlMs, optionsOf(step)),
  persist: (step, bucket) => bucket.persist(keyIn(step.key), optionsOf(step)),
  call: async (step, bucket) => callOut(await bucket.call(step.name, keyIn(step.key), step.args, optionsOf(step))),
  batch,
  scan: (step, bucket) => entries(step, bucket.scan(optionsOf(step))),
  count: (step, bucket) => bucket.count(optionsOf(step)),
  async watch(step, bucket) {
    const target = step.key === undefined ? { prefix: keyIn(step.prefix) } : keyIn(step.key);
    const watcher = bucket.watch(target, defined({ since: step.since, previous: step.previous }));
    await watcher.ready;
    watches.set(step.watch, { step, watcher });
  },
  async createIndex({ name, fields, unique }, bucket) {
    await bucket.indexes.create(name, defined({ fields: Object.fromEntries(fields), unique }));
  },
  find: (step, bucket) => entries(step, bucket.find(optionsOf(step)), bucket),
  async page(step, bucket) {
    const { entries, ...ends } = await bucket.find(optionsOf(step));
    return { ...ends, keys: entries.map((entry) => entryOut(step, entry).key) };
  },
  countFound: (step, bucket) => bucket.find(optionsOf(step)).count(),
  async aggregate(step, bucket) {
    const result = await bucket.find(optionsOf(step))[step.function](step.field, defined({ by: step.by }));
    return step.by === undefined ? result : [...result];
  },
  async totals(step, bucket) {
    const totals = Object.entries(await bucket.find(optionsOf(step)).totals(step.parts));
    // JSON writes -Infinity as null.
    return Object.fromEntries(totals.map(([name, total]) => [name, total instanceof Map ? [...total] : total]));
  },
  async nearest(step, bucket) {
    const hits = await bucket.nearest(step.field, step.vector, { k: step.k, ...optionsOf(step) });
    return hits.map((hit) => ({ ...entryOut(step, hit), distance: hit.distance }));
  },
  countUp,
};

/** `scope` is a client or a transaction. */
function execute(step, scope) {
  if (step.op in ON_CLIENT) return ON_CLIENT[step.op](step, scope);
  const codec = { text, bytes }[step.codec] ?? json();
  const bucket = scope.bucket(step.bucket, { codec, ...(step.keys === "tuple" && { keys: "tuple" }) });
  return ON_BUCKET[step.op](step, bucket, scope);
}

for await (const line of console) {
  if (line === "") continue;
  const step = JSON.parse(line);
  try {
    console.log(JSON.stringify({ ok: (await execute(step, clients.get(step.client))) ?? null }));
  } catch (cause) {
    if (!(cause instanceof EnvelopeError || cause instanceof ProofError)) throw cause;
    const { code = "PROOF", retry = "never", message, results } = cause;
    console.log(JSON.stringify({ error: { code, retry, message, results: results?.map(resultOut) } }));
  }
}
process.exit(0);
