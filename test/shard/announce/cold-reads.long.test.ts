/** Reads of data that is not cached share their waits for the disk. */
import { afterAll, expect, spyOn, test } from "bun:test";
import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import { RedisClient } from "bun";
import { connect } from "../../../src/client.ts";
import { open } from "../../../src/embedded.ts";
import { ColdReads } from "../../../src/engine/cold-reads.ts";
import { temporaryDirectory, withoutSamples } from "../shard-harness.ts";
import { PageCacheModel } from "./page-cache-model.ts";

const COUNT = 48;
const TOP = temporaryDirectory();
afterAll(() => rmSync(TOP, { recursive: true }));

const OPTIONS = {
  plain: {},
  zstd: { compression: "zstd" },
  encrypted: { encryptionKey: new Uint8Array(32).fill(1) },
  "two shards": { shards: 2 },
};

const times = (count: number, make) => Array.from({ length: count }, (_, i) => make(i));
/** Hexadecimal digits, which compression only halves. */
const noise = (seed: number, length: number): string =>
  new Bun.CryptoHasher("sha512").update(`${seed}`).digest("hex").slice(0, length) +
  (length > 128 ? noise(seed + 1e6, length - 128) : "");
const members = (count: number, make): string => times(count, (i) => make(noise(i, 100), i)).join(" ");

const DATA = {
  // The long strings put the short keys of each number into a block of their own.
  keys: () => times(COUNT, (i) => [`SET ${i}s ${noise(i, 9000)}`, `SET ${i}n 1`, `HSET ${i}h f 1`]).flat(),
  values: () => times(COUNT, (i) => `SET ${i} "${"v".repeat(20_000)}"`),
  documents: () => [
    "FT.CREATE docs ON JSON SCHEMA $.n AS n NUMERIC",
    ...times(COUNT, (n) => `SET ${n} ${JSON.stringify({ n, text: noise(n, 5000) })}`),
  ],
  hash: () => [`HSET big ${members(10_000, (member) => `${member} 1`)}`],
  "long field": () => [`HSET big long ${"v".repeat(2 ** 18)} short 1`],
  list: () => [`RPUSH big ${members(10_000, (member) => member)}`],
  zset: () => [`ZADD big ${members(10_000, (member, i) => `${i} ${member}`)}`],
  stream: () => times(10_000, (i) => `XADD big ${i + 1} f ${noise(i, 100)}`),
  bitmap: () => [`SETRANGE big ${2 ** 20} x`],
};

async function serve(directory: string, variant: string) {
  const db = await open(directory, { shards: 1, workers: 0, scrubBytesPerSecond: 0, ...OPTIONS[variant] });
  const { client } = await db.serve({ client: "127.0.0.1:0" });
  const redis = new RedisClient(`redis://${client}`);
  await redis.connect();
  const send = (lines: string[]) =>
    Promise.all(lines.map((line) => line.split(" ")).map(([name, ...words]) => redis.send(name, words)));
  const close = (): Promise<void> => {
    redis.close();
    return db.close();
  };
  return { db, client, redis, send, [Symbol.asyncDispose]: close };
}

const originals = new Set<string>();
let copyCount = 0;

/** A new directory with all its data in tables. */
async function directoryOf(data: string, variant: string): Promise<string> {
  const original = join(TOP, `${data} ${variant}`);
  if (!originals.has(original)) {
    await using node = await serve(original, variant);
    await node.send(DATA[data]());
    await node.db.compact();
    originals.add(original);
  }
  const copy = join(TOP, `${copyCount++}`);
  cpSync(original, copy, { recursive: true });
  return copy;
}

async function coldNode(data: string, variant = "plain") {
  const directory = await directoryOf(data, variant);
  const stack = new AsyncDisposableStack();
  stack.use(withoutSamples());
  const cache = stack.use(new PageCacheModel());
  const node = stack.use(await serve(directory, variant));
  /** Fails if the work has read too little for its waits to say anything. */
  const waitsOf = async (work: () => Promise<unknown>): Promise<number> => {
    cache.evict();
    const { waitCount, fetchedPages } = cache;
    await work();
    expect(cache.fetchedPages - fetchedPages).toBeGreaterThanOrEqual(COUNT / 2);
    return cache.waitCount - waitCount;
  };
  return { ...node, cache, waitsOf, [Symbol.asyncDispose]: () => stack.disposeAsync() };
}

/** Sends a command for each number, which replaces `#`. A member of the large collections replaces `%`. */
const forEach = (line: string): string[] =>
  times(COUNT, (i) => line.replaceAll("#", `${i}`).replace("%", noise(200 * i, 100)));

test.each([
  ["GET #s", "keys", "plain"],
  ["GET #s", "keys", "zstd"],
  ["GET #s", "keys", "encrypted"],
  ["GET #", "values", "plain"],
  ["GET #", "values", "encrypted"],
  ["HGET #h f", "keys", "plain"],
  ["INCR #n", "keys", "plain"],
  ["INCR #n", "keys", "encrypted"],
  ["HSET #h g 1", "keys", "zstd"],
  ["EXPIRE #n 1000", "keys", "plain"],
  ["EVAL return(redis.call('GET',KEYS[1])) 1 #n", "keys", "plain"],
  ["SET # {}", "documents", "plain"],
])("many of %s share their waits (%s, %s)", async (line, data, variant) => {
  await using node = await coldNode(data, variant);
  expect(await node.waitsOf(() => node.send(forEach(line)))).toBeLessThanOrEqual(COUNT / 8);
});

test.each(["plain", "two shards"])("the keys of a transaction share their waits (%s)", async (variant) => {
  await using node = await coldNode("keys", variant);
  expect(await node.waitsOf(() => node.send(["MULTI", ...forEach("INCR #n"), "EXEC"]))).toBeLessThanOrEqual(4);
});

test("the documents of a query share their waits", async () => {
  await using node = await coldNode("documents");
  const query = () => node.redis.send("FT.SEARCH", ["docs", "@n:[0 99]", "LIMIT", "0", "99"]);
  expect(await node.waitsOf(query)).toBeLessThanOrEqual(6);
});

test("queries for one document each share their waits", async () => {
  await using node = await coldNode("documents");
  // The embedded database would answer each query at once, without a queue.
  await using remote = await connect(`envelopedb://${node.client}`);
  const query = (n: number) => remote.bucket("0").find({ where: { n } });
  expect(await node.waitsOf(() => Promise.all(times(COUNT, query)))).toBeLessThanOrEqual(COUNT / 4);
});

test("the separate values of a scan share their waits", async () => {
  await using node = await coldNode("values");
  expect(await node.waitsOf(() => Array.fromAsync(node.db.bucket("0").scan()))).toBeLessThanOrEqual(12);
});

async function sharesWaitsForPages(line: string, data: string): Promise<void> {
  await using node = await coldNode(data);
  expect(await node.waitsOf(() => node.send(forEach(line)))).toBeLessThanOrEqual(16);
}

test.each([
  ["HGET big %", "hash"],
  ["HINCRBY big % 1", "hash"],
])("many of %s descend a large %s together", sharesWaitsForPages);
test.each([
  ["ZINCRBY big 77 %", "zset"],
  ["LRANGE big 1#0 2#0", "list"],
])("many of %s descend a large %s together", sharesWaitsForPages);

test("the members of one command descend together", async () => {
  await using node = await coldNode("hash");
  expect(await node.waitsOf(() => node.send([`HMGET big ${forEach("%").join(" ")}`]))).toBeLessThanOrEqual(6);
});

test("the pages that rehearsals copy count towards the limit of an overlap", async () => {
  await using node = await coldNode("long field");
  using slice = spyOn(Object.getPrototypeOf(Uint8Array.prototype), "slice");
  expect(await node.send([`HDEL big${" long".repeat(400)}`])).toEqual([1]);
  const copies = slice.mock.results.filter(({ value }) => value.length >= 2 ** 18);
  expect(copies.length).toBeWithin(1, 140);
});

test("commands with many members keep a bounded number of rehearsals in memory", async () => {
  await using node = await coldNode("long field");
  // Only the 20 heads are followed in each overlap, so every rehearsal ends at its first page.
  let keyCount = 0;
  let mostKeys = 0;
  const { overlap } = ColdReads.prototype;
  using _keys = spyOn(ColdReads.prototype, "admitKey").mockImplementation(() => ++keyCount <= 20);
  using _overlaps = spyOn(ColdReads.prototype, "overlap").mockImplementation(function (...args) {
    keyCount = 0;
    overlap.apply(this, args);
    mostKeys = Math.max(mostKeys, keyCount);
  });
  await node.send(["MULTI", ...times(20, () => `HDEL big${" short".repeat(600)}`), "EXEC"]);
  expect(mostKeys).toBeWithin(8_000, 8_300);
});

async function readsMebibyte(line: string, data: string, variant: string): Promise<void> {
  await using node = await coldNode(data, variant);
  expect(await node.waitsOf(() => node.send([line]))).toBeLessThanOrEqual(20);
}

test.each([
  ["GET big", "bitmap", "plain"],
  ["HGETALL big", "hash", "plain"],
  ["LRANGE big 0 -1", "list", "plain"],
])("%s reads a cold MiB with few waits (%s, %s)", readsMebibyte);
test.each([
  ["HGETALL big", "hash", "encrypted"],
  ["HSCAN big 0 COUNT 5000", "hash", "zstd"],
  ["COPY big other", "hash", "plain"],
  ["LPOS big absent RANK -1", "list", "plain"],
  ["ZRANGE big 0 -1", "zset", "plain"],
  ["ZUNION 1 big", "zset", "plain"],
  ["XRANGE big - +", "stream", "plain"],
])("%s reads a cold MiB with few waits (%s, %s)", readsMebibyte);

test("a short range of a large collection fetches only its own pages", async () => {
  await using node = await coldNode("list");
  const { fetchedPages } = node.cache;
  await node.send(["LRANGE big 5000 5020"]);
  expect(node.cache.fetchedPages - fetchedPages).toBeLessThanOrEqual(12);
});

test("nothing is announced for cached data, and a long read notices that it has been evicted", async () => {
  await using node = await coldNode("hash");
  for (let i = 0; i < 3; i++) await node.send(["HVALS big"]);
  const { announcementCount } = node.cache;
  await node.send(["HVALS big", ...forEach("HINCRBY big % 1")]);
  expect(node.cache.announcementCount).toBe(announcementCount);
  expect(await node.waitsOf(() => node.send(["HVALS big"]))).toBeLessThanOrEqual(30);
});
