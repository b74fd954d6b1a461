/** A script that ends without `close` leaves little to replay, and its own handlers can still use the database. */
import { expect, test } from "bun:test";
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { open } from "../../src/embedded.ts";
import { temporaryDirectory } from "../cli/run-main.ts";

const ENTRY = join(import.meta.dir, "../../src/embedded.ts");

function runScript(path: string, options: object, ending: string) {
  const script = `
    const { open } = await import(${JSON.stringify(ENTRY)});
    const db = await open({ path: ${JSON.stringify(path)}, ...${JSON.stringify(options)} });
    const bucket = db.bucket("0");
    await bucket.putMany(Array.from({ length: 10_000 }, (_, i) => ["key" + i, "v".repeat(200)]));
    ${ending}`;
  const { exitCode, stdout, stderr } = Bun.spawnSync([process.execPath, "-e", script]);
  return { exitCode, out: stdout.toString(), errors: stderr.toString() };
}

function filesOf(path: string) {
  const shard = join(path, "shard-0000");
  const names = readdirSync(shard).sort();
  const lastSegmentBytes = statSync(
    join(
      shard,
      names.findLast((name) => name.endsWith(".evp")),
    ),
  ).size;
  return { hasTable: names.some((name) => name.endsWith(".sst")), lastSegmentBytes };
}

test.each([{}, { workers: 1, compactors: 1 }])("with %j, the log is shortened after all handlers", async (options) => {
  using directory = temporaryDirectory();
  const ending = `
    process.once("beforeExit", async () => {
      await bucket.put("late", 1);
      process.on("exit", () => console.log(${"workers" in options ? '"1"' : 'String(bucket.getSync("late"))'}));
    });`;
  expect(runScript(directory.path, options, ending)).toEqual({ exitCode: 0, out: "1\n", errors: "" });
  expect(filesOf(directory.path)).toEqual({ hasTable: true, lastSegmentBytes: 256 * 1024 });
  await using db = await open({ path: directory.path });
  expect(await db.buckets.count("0")).toBe(10_001);
});

test("process.exit does not wait, and the next open finds every write", async () => {
  using directory = temporaryDirectory();
  expect(runScript(directory.path, {}, "process.exit(3);").exitCode).toBe(3);
  expect(filesOf(directory.path).hasTable).toBe(false);
  await using db = await open({ path: directory.path });
  expect(await db.buckets.count("0")).toBe(10_000);
});

test("a script that removes its directory ends in silence, and its handler runs once", () => {
  using directory = temporaryDirectory();
  const path = join(directory.path, "data");
  const ending = `
    process.on("beforeExit", () => console.log("ended"));
    process.on("exit", () => require("node:fs").renameSync(${JSON.stringify(path)}, ${JSON.stringify(`${path}-gone`)}));`;
  expect(runScript(path, {}, ending)).toEqual({ exitCode: 0, out: "ended\n", errors: "" });
});

test("a script that puts another database in the place of its own leaves that one alone", async () => {
  using directory = temporaryDirectory();
  const [path, other] = ["data", "other"].map((name) => join(directory.path, name));
  const restored = await open({ path: other });
  await restored.bucket("0").put("restored", 1);
  await restored.close();
  const names = readdirSync(other, { recursive: true }).sort();
  const ending = `
    process.on("exit", () => {
      require("node:fs").rmSync(${JSON.stringify(path)}, { recursive: true });
      require("node:fs").renameSync(${JSON.stringify(other)}, ${JSON.stringify(path)});
    });`;
  expect(runScript(path, {}, ending)).toEqual({ exitCode: 0, out: "", errors: "" });
  expect(readdirSync(path, { recursive: true }).sort()).toEqual(names);
  await using db = await open({ path });
  expect(await db.buckets.count("0")).toBe(1);
});

test("process.exit does not wait either after a handler of beforeExit has started new work", () => {
  using directory = temporaryDirectory();
  const ending = `process.once("beforeExit", () => setTimeout(() => process.exit(3), 100));`;
  expect(runScript(directory.path, {}, ending).exitCode).toBe(3);
  expect(filesOf(directory.path).hasTable).toBe(false);
});
