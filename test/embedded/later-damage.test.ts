/** A bit of a mapped table flips after its block has been read, as when the kernel reads a page from a bad disk again. */
import { expect, test } from "bun:test";
import { closeSync, openSync, readdirSync, readFileSync, writeSync } from "node:fs";
import { join } from "node:path";
import { CorruptionError, open } from "../../src/embedded.ts";
import { temporaryDirectory } from "../cli/run-main.ts";
import { SILENT, withoutSamples } from "../shard/shard-harness.ts";

const ANN = { balance: 1000 };

/** An open database in which ann's balance has been read from a table, and has then become 9000 there. */
async function damagedAfterRead(options = {}, bucketOptions = {}) {
  const stack = new AsyncDisposableStack();
  // The samples and the scrubber would find the damage on their own.
  stack.use(withoutSamples());
  const directory = stack.use(temporaryDirectory());
  const path = join(directory.path, "data");
  const db = stack.use(await open({ path, shards: 1, log: SILENT, scrubBytesPerSecond: 0, ...options }));
  await db.buckets.create("accounts", bucketOptions);
  const accounts = db.bucket("accounts");
  const redis = new Bun.RedisClient(`redis://${(await db.serve({ client: "127.0.0.1:0" })).client}`);
  stack.defer(() => redis.close());
  await accounts.put("ann", ANN);
  await redis.send("FLUSH", []);
  expect(await accounts.get("ann")).toEqual(ANN);

  const tables = readdirSync(path, { recursive: true }).filter((name) => name.endsWith(".sst"));
  const table = tables.map((name) => join(path, name)).find((file) => readFileSync(file).includes(":1000}"));
  const descriptor = openSync(table, "r+");
  writeSync(descriptor, "9", readFileSync(table).indexOf(":1000}") + 1);
  closeSync(descriptor);
  const backup = () => db.backup(join(directory.path, "backup"));
  return { accounts, redis, backup, [Symbol.asyncDispose]: () => stack.disposeAsync() };
}

test.each([
  ["get", (accounts) => accounts.get("ann")],
  ["getSync", async (accounts) => accounts.getSync("ann")],
  ["getMany", (accounts) => accounts.getMany(["ann", "bob", "cid", "dan"])],
  ["update", (accounts) => accounts.update("ann", (old) => old)],
])("by default, %s fails", async (_, read) => {
  await using damaged = await damagedAfterRead();
  await expect(read(damaged.accounts)).rejects.toBeInstanceOf(CorruptionError);
});

test.each(["first", "never"])("with %s, a scan fails, although a look-up trusts the block", async (blockChecks) => {
  await using damaged = await damagedAfterRead({ blockChecks });
  expect(await damaged.accounts.get("ann")).toEqual({ balance: 9000 });
  await expect(Array.fromAsync(damaged.accounts.scan())).rejects.toBeInstanceOf(CorruptionError);
});

test.each(["first", "never"])("with %s, a compaction gives the damage no new checksum", async (blockChecks) => {
  await using damaged = await damagedAfterRead({ blockChecks });
  await damaged.accounts.put("bob", { balance: 5 });
  await damaged.redis.send("FLUSH", []);
  await Promise.allSettled([damaged.redis.send("MERGE", [])]);
  await expect(damaged.accounts.get("ann")).rejects.toBeInstanceOf(CorruptionError);
});

test.each([
  ["a bucket", {}],
  ["a ledger", { integrity: "ledger" }],
  ["a quorum bucket", { consistency: "quorum" }],
])("without checks of look-ups, the backup of %s still fails", async (_, bucketOptions) => {
  await using damaged = await damagedAfterRead({ blockChecks: "never" }, bucketOptions);
  await expect(damaged.backup()).rejects.toThrow("checksum");
});
