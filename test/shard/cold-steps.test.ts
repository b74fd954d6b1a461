/** Long work on data that is not cached leaves its shard to other requests after a few waits for the disk. */
import { afterAll, beforeAll, expect, spyOn, test } from "bun:test";
import { cpSync, rmSync } from "node:fs";
import { RedisClient } from "bun";
import { connect } from "../../src/client.ts";
import { open } from "../../src/embedded.ts";
import { RealClock } from "../../src/env/real-clock.ts";
import { Shard } from "../../src/shard/shard.ts";
import { LONG_CONNECT_TIMEOUTS, LONG_OPEN_TIMEOUTS } from "../long-timeouts.ts";
import { longTest } from "../scale.ts";
import { until } from "../until.ts";
import { PageCacheModel } from "./announce/page-cache-model.ts";
import { temporaryDirectory, withoutSamples } from "./shard-harness.ts";

const COUNT = 300;
const READ_MS = 10;
const WAITS_MAX = 16;
const TOP = temporaryDirectory();
const KEYS = Array.from({ length: COUNT }, (_, i) => `key ${1000 + i}`);
const documentOf = (n: number) => ({ n, text: "x".repeat(15_000) });
const OPTIONS = { shards: 1, workers: 0, scrubBytesPerSecond: 0, ...LONG_OPEN_TIMEOUTS };
let watchToken: string;
let copyCount = 0;

/** Each value has a block of its own. */
beforeAll(async () => {
  await using db = await open(`${TOP}/original`, OPTIONS);
  await db.buckets.create("docs", { history: "1h", changes: "1h" });
  await db.buckets.create("ledger", { integrity: "ledger" });
  const [plain, docs, ledger] = ["0", "docs", "ledger"].map((name) => db.bucket(name));
  await docs.indexes.create("numbers", { fields: { n: "number" } });
  const watch = docs.watch({ prefix: "" });
  await watch.ready;
  watchToken = watch.token;
  watch.close();
  for (const bucket of [plain, docs]) await bucket.putMany(KEYS.map((key, n) => [key, documentOf(n)]));
  await Promise.all(KEYS.slice(0, 40).map((key, n) => ledger.add(key, documentOf(n))));
  await docs.put("last", { n: -1 });
  await db.compact();
});
afterAll(() => rmSync(TOP, { recursive: true }));

/** Runs the work on a node whose reads each take READ_MS, and checks the waits of every call of its shard. */
async function expectShortSteps(work): Promise<void> {
  const directory = `${TOP}/${copyCount++}`;
  cpSync(`${TOP}/original`, directory, { recursive: true });
  await using stack = new AsyncDisposableStack();
  stack.use(withoutSamples());
  const cache = stack.use(new PageCacheModel());
  const { monotonicMs } = RealClock.prototype;
  stack.use(spyOn(RealClock.prototype, "monotonicMs")).mockImplementation(function () {
    return monotonicMs.call(this) + READ_MS * cache.waitCount;
  });
  const local = stack.use(await open(directory, { ...OPTIONS, requestTimeoutMs: 600_000 }));
  const { client } = await local.serve({ client: "127.0.0.1:0" });
  const db = stack.use(await connect(`envelopedb://${client}`, LONG_CONNECT_TIMEOUTS));
  const redis = stack.adopt(
    new RedisClient(`redis://${client}`, { connectionTimeout: LONG_CONNECT_TIMEOUTS.connectTimeoutMs }),
    (one) => one.close(),
  );
  await redis.connect();
  let mostWaits = 0;
  let isForgetful = false;
  const forget = (): void => {
    isForgetful = true;
  };
  for (const name of ["takeAndWrite", "applyCommitted", "backgroundStep"]) {
    const original = Shard.prototype[name];
    stack.use(spyOn(Shard.prototype, name)).mockImplementation(function (...args) {
      if (isForgetful) cache.evict();
      const before = cache.waitCount;
      const result = original.apply(this, args);
      mostWaits = Math.max(mostWaits, cache.waitCount - before);
      return result;
    });
  }
  cache.evict();
  const before = cache.waitCount;
  await work({ forget, db, local, redis, docs: db.bucket("docs"), directory });
  expect(cache.waitCount - before).toBeGreaterThan(WAITS_MAX);
  expect(mostWaits).toBeLessThanOrEqual(WAITS_MAX);
}

const keysOf = async (entries): Promise<string[]> => (await Array.fromAsync(entries)).map(({ key }) => key);

test.each(
  Object.entries({
    INFO: ({ redis }) => until(async () => (await redis.send("INFO", [])).includes(`db0:keys=${COUNT},`)),
    async DBSIZE({ redis }) {
      expect(await redis.send("DBSIZE", [])).toBe(COUNT);
    },
  }),
)("%s takes short steps", (_, work) => expectShortSteps(work));

longTest.each(
  Object.entries({
    async KEYS({ redis }) {
      expect((await redis.send("KEYS", ["*"])).sort()).toEqual(KEYS);
    },
    async "a page of a scan"({ db }) {
      const page = await db.bucket("0").scanPage({ keysOnly: true, limit: COUNT, reverse: true });
      expect(await keysOf(page.entries)).toEqual(KEYS.toReversed());
    },
    async "a count in a snapshot"({ db }) {
      await using snapshot = await db.snapshot();
      expect(await snapshot.bucket("0").count()).toBe(COUNT);
    },
    async "a scan in a snapshot"({ db }) {
      await using snapshot = await db.snapshot();
      expect(await keysOf(snapshot.bucket("0").scan({ keysOnly: true }))).toEqual(KEYS);
    },
    async "a watch that resumes"({ docs }) {
      for await (const { key } of docs.watch({ prefix: "last" }, { since: watchToken }))
        return expect(key).toBe("last");
    },
    async "the check of an index"({ docs, forget }) {
      // Otherwise the first pass would cache the values for the second.
      forget();
      expect(await docs.indexes.verify("numbers")).toMatchObject({ ok: true, entries: COUNT + 1 });
    },
    async "a page of a ledger"({ db }) {
      expect(await keysOf(db.bucket("ledger").ledger.records())).toEqual(KEYS.slice(0, 40));
    },
    async "the tally of a new cache"({ db, redis }) {
      await redis.send("CONFIG", ["SET", "maxmemory", "4300000", "maxmemory-policy", "allkeys-lru"]);
      await until(async () => !(await db.bucket("0").has(KEYS[0])) || (await redis.send("DBSIZE", [])) < COUNT);
    },
    async "a backup"({ local, directory }) {
      await local.backup(`${directory} backup`);
    },
  }),
)("%s takes short steps", (_, work) => expectShortSteps(work));
