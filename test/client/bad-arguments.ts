/** Calls that a program written in plain JavaScript can make by mistake: each is refused as an invalid argument. */
import type { Bucket, Database } from "../../src/client.ts";

type Call = (db: Database, bucket: Bucket<unknown>) => unknown;

/** Of any type, as JavaScript has it. */
const it = (value: unknown): never => value as never;

const SINGLE_KEYS: Readonly<Record<string, Call>> = {
  "no key": (_, bucket) => bucket.get(it(undefined)),
  "a number as key": (_, bucket) => bucket.put(it(5), 1),
  "null as options": (_, bucket) => bucket.get("k", it(null)),
  "an unknown way to read": (_, bucket) => bucket.get("k", { read: it("newest") }),
  "text as time": (_, bucket) => bucket.get("k", { timeoutMs: it("5000") }),
  "no signal": (_, bucket) => bucket.get("k", { signal: it({}) }),
  "no path": (_, bucket) => bucket.path("k", it(undefined)),
  "no value": (_, bucket) => bucket.put("k", undefined),
  "text as expiry": (_, bucket) => bucket.put("k", 1, { expiresAt: it("2030-01-01") }),
  "a number as date": (_, bucket) => bucket.put("k", 1, { expiresAt: it(1_900_000_000_000) }),
  "text as ttl": (_, bucket) => bucket.put("k", 1, { ttlMs: it("5") }),
  "a number as version": (_, bucket) => bucket.put("k", 1, { ifVersion: it(5) }),
  "a version below zero": (_, bucket) => bucket.put("k", 1, { ifVersion: -1n }),
  "a version that is too large": (_, bucket) => bucket.delete("k", { ifVersion: 2n ** 64n }),
  "text to add": (_, bucket) => bucket.increment("n", it("x")),
  "too much to add": (_, bucket) => bucket.increment("n", 2n ** 63n),
  "a number to append": (_, bucket) => bucket.append("k", it(5)),
  "no time to expire": (_, bucket) => bucket.expire("k", it(undefined)),
  "null as time to expire": (_, bucket) => bucket.expire("k", it(null)),
};

const MANY_KEYS: Readonly<Record<string, Call>> = {
  "text as keys": (_, bucket) => bucket.getMany(it("abc")),
  "no keys": (_, bucket) => bucket.getMany(it(undefined)),
  "text as keys to delete": (_, bucket) => bucket.deleteMany(it("abc")),
  "an object as entries": (_, bucket) => bucket.putMany(it({ a: 1 })),
  "texts as entries": (_, bucket) => bucket.putMany(it(["ab"])),
  "a scan of a number": async (_, bucket) => {
    for await (const entry of bucket.scan({ prefix: it(5) })) return entry;
  },
  "a scan with null": async (_, bucket) => {
    for await (const entry of bucket.scan(it(null))) return entry;
  },
  "a batch with null": (_, bucket) => bucket.batch().put("k", 1).commit(it(null)),
};

const BUCKETS: Readonly<Record<string, Call>> = {
  "no name": (db) => db.bucket(it(undefined)).get("k"),
  "half a surrogate pair as name": (db) => db.buckets.create("\ud800"),
  "null as options of a bucket": (db) => db.bucket("0", it(null)).get("k"),
  "the name of a codec": (db) => db.bucket("0", { codec: it("json") }).put("k", 1),
  "a codec that makes text": (db) => db.bucket("0", { codec: it({ encode: String, decode: String }) }).put("k", 1),
  "no schema": (db) => db.bucket("0", { schema: it({}) }).put("k", 1),
  "no bucket to create": (db) => db.buckets.create(it(undefined)),
  "no bucket to drop": (db) => db.buckets.drop(it(undefined)),
  "no bucket to count": (db) => db.buckets.count(it(undefined)),
  "a number as durability": (db) => db.buckets.create("x", { durability: it(5) }),
};

const QUEUES: Readonly<Record<string, Call>> = {
  "no name of a queue": (db) => db.queue(it(undefined)),
  "null as options of a queue": (db) => db.queue("q", it(null)),
  "a number as bucket of a queue": (db) => db.queue("q", { bucket: it(5) }),
  "text as attempts": (db) => db.queue("q", { attempts: it("5") }),
  "no value of a job": (db) => db.queue("q").add(undefined),
  "null as options of a job": (db) => db.queue("q").add(1, it(null)),
  "a number as id of a job": (db) => db.queue("q").add(1, { id: it(5) }),
  "text as time of a job": (db) => db.queue("q").add(1, { at: it("2030-01-01") }),
  "no handler": (db) => db.queue("q").work(it(undefined)),
  "no job to get": (db) => db.queue("q").get(it(undefined)),
  "no job to remove": (db) => db.queue("q").remove(it(undefined)),
  "no state to list": (db) => db.queue("q").list(it(undefined)).next(),
  "no queue in a transaction": (db) => db.transaction((tx) => tx.queue(it(undefined)).add(1)),
  "no job to finish": (db) => db.transaction((tx) => tx.queue("q").finish(it({ id: "a" }))),
};

export const BAD_ARGUMENTS: readonly (readonly [name: string, call: Call])[] = [
  ...Object.entries(SINGLE_KEYS),
  ...Object.entries(MANY_KEYS),
  ...Object.entries(BUCKETS),
  ...Object.entries(QUEUES),
];
