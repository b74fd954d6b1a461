/** `open` with `readOnly`. A copy of an open directory between two turns is what a `kill -9` would leave then. */
import { expect, test } from "bun:test";
import { cpSync, existsSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import { type Database, is, open } from "../../src/embedded.ts";
import { temporaryDirectory } from "../cli/run-main.ts";
import { atFullScale, longTest, SCALE } from "../scale.ts";

const SMALL = { segmentBytes: 1 << 20, valueBytesMax: 1 << 16, memtableBytes: 1 << 22, logLevel: "error" } as const;
const READER = { ...SMALL, readOnly: true, memtableBytes: 1 << 18 } as const;

/** The names, bytes and times of change of a directory and of everything in it. */
function stateOf(path: string): string[] {
  return ["", ...readdirSync(path, { recursive: true, encoding: "utf8" }).sort()].map((name) => {
    const stats = statSync(join(path, name), { bigint: true });
    return `${name} ${stats.ctimeNs} ${stats.isFile() ? Bun.hash(readFileSync(join(path, name))) : ""}`;
  });
}

async function contentOf(db: Database): Promise<unknown[]> {
  const codec = { encode: (bytes) => bytes, decode: (bytes) => Bun.hash(bytes) };
  const buckets = await db.buckets.list();
  return Promise.all(buckets.map(async ({ name }) => [name, await Array.fromAsync(db.bucket(name, { codec }).scan())]));
}

/** A reader must leave the directory as it is, and see what the next writer sees. */
async function expectLikeWriter(options, check = async (_: Database): Promise<void> => undefined): Promise<void> {
  const before = stateOf(options.path);
  const reader = await open({ ...READER, ...options });
  const content = await contentOf(reader);
  await check(reader);
  await reader.close();
  expect(stateOf(options.path)).toEqual(before);
  await using writer = await open({ ...SMALL, ...options });
  expect(content).toEqual(await contentOf(writer));
}

async function created(path: string): Promise<void> {
  await using db = await open({ ...SMALL, path });
  await db.bucket("0").put("k", 1);
}

test("every kind of write is refused, and reads work", async () => {
  using directory = temporaryDirectory();
  const { path } = directory;
  await created(path);
  const before = stateOf(path);
  const db = await open({ ...READER, path, workers: 1 });
  const bucket = db.bucket("0");
  const writes = [
    () => bucket.put("k", 2),
    () => bucket.putMany([["k", 2]]),
    () => bucket.increment("k"),
    () => bucket.clear(),
    () => bucket.asList("list").push(1),
    () => bucket.batch().put("k", 2).commit({ atomic: true }),
    () => bucket.indexes.create("n", { fields: { n: "number" } }),
    () => db.transaction((tx) => tx.bucket("0").put("k", 2)),
    () => db.buckets.create("new"),
    () => db.buckets.empty("0"),
    () => db.grow(2),
  ];
  for (const write of writes)
    await expect(write()).rejects.toMatchObject({ code: "FORBIDDEN", message: expect.stringContaining("read-only") });
  await expect(db.serve({ client: "127.0.0.1:0" })).rejects.toThrow("read-only");
  const snapshot = await db.snapshot();
  const inTransaction = await db.transaction((tx) => tx.bucket("0").get("k"));
  expect([bucket.getSync("k"), await snapshot.bucket("0").get("k"), inTransaction]).toEqual([1, 1, 1]);
  await db.close();
  expect(stateOf(path)).toEqual(before);
});

test.each([true, false])("readers share a directory, but not with a writer (lock file: %p)", async (hasLockFile) => {
  using directory = temporaryDirectory();
  const { path } = directory;
  {
    await using _ = await open({ ...SMALL, path });
    await expect(open({ ...READER, path })).rejects.toMatchObject({ code: "DIRECTORY_IN_USE" });
  }
  if (!hasLockFile) rmSync(join(path, "LOCK"));
  for (const reader of [await open({ ...READER, path }), await open({ ...READER, path })]) {
    await expect(open({ ...SMALL, path })).rejects.toThrow("in use by a process that reads it");
    await reader.close();
  }
  await created(path);
});

test("the options can follow the path", async () => {
  using directory = temporaryDirectory();
  await created(directory.path);
  await using db = await open(directory.path, READER);
  await expect(db.bucket("0").clear()).rejects.toMatchObject({ code: "FORBIDDEN" });
});

test("a reader creates no database, and the option is checked", async () => {
  using directory = temporaryDirectory();
  const path = join(directory.path, "missing");
  await expect(open({ path, readOnly: true })).rejects.toMatchObject({ code: "MISSING_FILE" });
  await expect(open({ path, readOnly: "true" as never })).rejects.toMatchObject({ code: "CONFIG" });
  await expect(open({ path: ":memory:", readOnly: true })).rejects.toMatchObject({ code: "CONFIG" });
  expect(existsSync(path)).toBe(false);
});

longTest.each([...atFullScale("plain"), "encrypted"])(
  "after a crash with a long log and a torn end: %s",
  async (kind) => {
    using directory = temporaryDirectory();
    const [live, path] = ["live", "crashed"].map((name) => join(directory.path, name));
    const options = { shards: 2, ...(kind === "encrypted" && { encryptionKey: new Uint8Array(32).fill(7) }) };
    {
      await using db = await open({ ...SMALL, ...options, path: live });
      await db.buckets.create("quorum", { consistency: "quorum" });
      await db.buckets.create("ledger", { integrity: "ledger" });
      await db.buckets.alter("0", { changes: "1h" });
      await db
        .bucket("0")
        .indexes.create("n", { fields: { n: "number", v: { type: "vector", dimensions: 2, metric: "l2" } } });
      await db.bucket("quorum").put("k", 1);
      await db.bucket("ledger").add("k", 1);
      await db.bucket("0").putMany([...Array(300).keys()].map((n) => [`old${n}`, { n, v: [n, 0] }] as const));
      await db.bucket("1").putMany([...Array(40).keys()].map((n) => [`long${n}`, "l".repeat(30_000)] as const));
    }
    await using db = await open({ ...SMALL, ...options, path: live });
    await db.bucket("0").put("expired", 1, { ttlMs: 1 });
    await db.bucket("0").put("new", { n: 1000, v: [1000, 0] });
    await db.bucket("2").putMany([...Array(2000).keys()].map((n) => [`k${n}`, "v".repeat(1000)] as const));
    cpSync(live, path, { recursive: true });
    const shard = join(path, "shard-0000");
    const manifest = join(shard, readdirSync(shard).findLast((name) => name.endsWith(".manifest"))!);
    writeFileSync(manifest, "torn", { flag: "a" });
    await expectLikeWriter({ ...options, path }, async (reader) => {
      const bucket = reader.bucket("0");
      expect([await reader.bucket("2").count(), await bucket.get("expired")]).toEqual([2000, undefined]);
      expect((await bucket.find({ where: { n: is({ gte: 299 }) } })).entries.map(({ key }) => key)).toEqual([
        "old299",
        "new",
      ]);
      expect((await bucket.nearest("v", [900, 0], { k: 2 })).map(({ key }) => key)).toEqual(["new", "old299"]);
      expect([
        await reader.bucket("quorum").get("k"),
        await reader.bucket("ledger").get("k", { verify: true }),
      ]).toEqual([1, 1]);
      expect((await reader.backup(join(directory.path, "backup"), { encryptionKey: null })).keys).toBeGreaterThan(2300);
    });
  },
);

/** Returns the copies of an open directory from each turn that changes it, until the work has ended. */
async function crashesDuring(work: Promise<unknown>, path: string): Promise<string[]> {
  const copies: string[] = [];
  for (let last = ""; Bun.peek.status(work) === "pending" && copies.length < 40; ) {
    await setImmediate();
    const state = stateOf(path).join();
    if (state === last) continue;
    last = state;
    copies.push(`${path}-${copies.length}`);
    cpSync(path, copies.at(-1)!, { recursive: true });
  }
  await work;
  return copies;
}

longTest("after a crash in a commit over shards, a reader sees all of it or nothing", async () => {
  using directory = temporaryDirectory();
  const path = join(directory.path, "live");
  await using db = await open({ ...SMALL, path, shards: 2 });
  const batch = [..."abcdef"].reduce((all, key) => all.put(key, 1), db.bucket("0").batch());
  const counts = new Set<number>();
  for (const copy of await crashesDuring(batch.commit({ atomic: true }), path))
    await expectLikeWriter({ path: copy }, async (reader) => void counts.add(await reader.bucket("0").count()));
  expect([...counts]).toEqual([0, 6]);
});

longTest("after a crash in a growth or in the build of an index, a reader sees every key", async () => {
  using directory = temporaryDirectory();
  const path = join(directory.path, "live");
  await using db = await open({ ...SMALL, path });
  await db.buckets.create("moved");
  await db.bucket("moved").putMany([...Array(50).keys()].map((n) => [`k${n}`, { n }] as const));
  const index = db.bucket("moved").indexes.create("n", { fields: { n: "number" } });
  const work = index.then(() => db.grow(2));
  const outcomes = new Set<unknown>();
  const copies = await crashesDuring(work, path);
  for (const copy of copies.filter((_, at) => SCALE === "full" || at % 3 === 0)) {
    await expectLikeWriter({ path: copy }, async (reader) => {
      const bucket = reader.bucket("moved");
      expect(await bucket.count()).toBe(50);
      outcomes.add(
        await bucket.find({ where: { n: 7 } }).then(
          ({ entries }) => entries[0].key,
          ({ code }) => code,
        ),
      );
    });
  }
  expect([...outcomes]).toEqual(["NO_INDEX", "k7"]);
});

longTest.each(["2613755", "102c98d", "63f224b5", "f2535a4", "ada229a1"])("a directory of release %s", async (name) => {
  using directory = temporaryDirectory();
  const { path } = directory;
  await new Bun.Archive(await Bun.file(join(import.meta.dir, `directory-${name}.tar.gz`)).bytes()).extract(path);
  await expectLikeWriter({ path, valueBytesMax: undefined, memtableBytes: 1 << 25 });
});
