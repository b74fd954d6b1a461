/** With the default settings, large values lie outside the tables, and behave like all others. */
import { expect, test } from "bun:test";
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { open, text } from "../../src/embedded.ts";
import { temporaryDirectory } from "../cli/run-main.ts";

const KEYS = Array.from({ length: 30 }, (_, i) => `k${i}`);
const large = (key: string): string => `large ${key} `.padEnd(20_000, key);

function filesOf(path: string, ending: string): string[] {
  const shard = join(path, "shard-0000");
  return readdirSync(shard).flatMap((name) => (name.endsWith(ending) ? join(shard, name) : []));
}

const tableBytes = (path: string): number => filesOf(path, ".sst").reduce((sum, file) => sum + statSync(file).size, 0);

test.each([
  ["plain", {}],
  ["encrypted", { encryptionKey: new Uint8Array(32).fill(7) }],
  ["worker", { workers: 1 }],
])("they are read, scanned, served and backed up from the log's files (%s)", async (kind, options) => {
  using directory = temporaryDirectory();
  const path = join(directory.path, "data");
  const first = await open({ path, ...options });
  await first.bucket("0", { codec: text }).putMany(KEYS.map((key) => [key, large(key)]));
  await first.close();
  expect(tableBytes(path)).toBeWithin(1, 20_000);
  expect(filesOf(path, ".evp").some((file) => readFileSync(file).includes("large k7"))).toBe(kind !== "encrypted");

  await using db = await open({ path, ...options });
  const bucket = db.bucket("0", { codec: text });
  expect(await bucket.getMany(KEYS)).toEqual(KEYS.map(large));
  expect((await Array.fromAsync(bucket.scan())).map(({ value }) => value)).toEqual(KEYS.toSorted().map(large));
  const client = new Bun.RedisClient(`redis://${(await db.serve({ client: "127.0.0.1:0" })).client}`);
  expect(await Promise.all(KEYS.map((key) => client.get(key)))).toEqual(KEYS.map(large));
  client.close();
  expect((await db.backup(join(directory.path, "backup"), { encryptionKey: null })).bytes).toBeGreaterThan(
    KEYS.length * 20_000,
  );
});

test("with compression they go to the tables, which compress them", async () => {
  using directory = temporaryDirectory();
  const db = await open({ path: directory.path, compression: "zstd" });
  await db.bucket("0", { codec: text }).putMany(KEYS.map((key) => [key, large(key)]));
  await db.close();
  expect(filesOf(directory.path, ".sst").some((file) => readFileSync(file).includes("large k7"))).toBe(true);
});

test("a few of them among small ones go to the tables, so that no segment is kept for them", async () => {
  using directory = temporaryDirectory();
  const db = await open({ path: directory.path });
  const small = Array.from({ length: 300 }, (_, i) => [`small ${i}`, "v".repeat(1_000)] as const);
  await db.bucket("0", { codec: text }).putMany([["k", large("k")], ...small]);
  await db.close();
  expect(filesOf(directory.path, ".sst").some((file) => readFileSync(file).includes(large("k")))).toBe(true);
});
