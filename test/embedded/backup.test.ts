/** `db.backup` writes what the command line verifies and restores. */
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { CancelledError, InvalidArgumentError, NoBucketError, open, ShuttingDownError } from "../../src/embedded.ts";
import { longTest } from "../scale.ts";

const directory = mkdtempSync(join(tmpdir(), "edb-embedded-backup-"));
afterAll(() => rmSync(directory, { recursive: true, force: true }));

const tool = (...args: string[]) =>
  Bun.$`${process.execPath} ${join(import.meta.dir, "../../src/main.ts")} ${args}`.quiet();
const failure = (call: Promise<unknown>) => call.catch((cause) => cause);

longTest("a backup shows one moment of every kind of bucket, and the command line restores it", async () => {
  const location = join(directory, "whole");
  const db = await open({ path: join(directory, "source"), shards: 2 });
  await db.buckets.create("plain");
  await db.buckets.create("ring", { consistency: "quorum" });
  await db.buckets.create("trail", { integrity: "ledger" });
  const plain = db.bucket("plain");
  await plain.putMany(Array.from({ length: 1000 }, (_, i) => [["k", i], "x".repeat(1000)] as const));
  await db.bucket("ring").put("q", 1);
  await db.bucket("trail").add("t", 1);
  const { root } = await db.bucket("trail").ledger.info();
  let late: Promise<unknown> | undefined;
  const onProgress = (): void => {
    late ??= plain.deleteMany(Array.from({ length: 1000 }, (_, i) => ["k", i]));
  };
  const running = db.backup(location, { onProgress });
  await db.close();
  expect((await running).keys).toBe(1002);
  expect(await late).toBe(1000);
  expect(await failure(db.backup(location))).toBeInstanceOf(ShuttingDownError);

  await using copy = await open({ path: ":memory:" });
  const { client } = await copy.serve({ client: "127.0.0.1:0" });
  await Promise.all([tool("backup", "verify", location), tool("restore", location, "--target", client)]);
  expect(await copy.bucket("plain").count()).toBe(1000);
  expect(await copy.bucket("ring").get("q")).toBe(1);
  expect((await copy.bucket("trail").ledger.info()).root).toBe(root);
});

test("a second backup stores only what has changed, and mistakes are refused", async () => {
  const location = join(directory, "some");
  await using db = await open({ path: ":memory:" });
  await db.bucket("0").put("k", 1);
  await db.bucket("1").put("k", 1);
  const buckets = ["0"];
  expect(await db.backup(location, { buckets })).toMatchObject({ keys: 1 });
  expect(await db.backup(location, { buckets })).toMatchObject({ keys: 1, storedBytes: 0 });
  expect(await failure(db.backup(location, { buckets: ["none"] }))).toBeInstanceOf(NoBucketError);
  expect(await failure(db.backup(location, { signal: AbortSignal.abort() }))).toBeInstanceOf(CancelledError);
  for (const bad of ["", "ftp://a", undefined])
    expect(await failure(db.backup(bad))).toBeInstanceOf(InvalidArgumentError);
});
