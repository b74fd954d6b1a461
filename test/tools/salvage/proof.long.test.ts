/** `salvage` reports no loss only where the files prove it. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { cpSync, readFileSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { open, salvage } from "../../../src/embedded.ts";
import { contents, serve } from "../../cli/import/served-database.ts";
import { directories, faultsIn, filesIn, findingsIn } from "./damage-case.ts";
import { SMALL } from "./sample-database.ts";

const samples = directories();
const KEYS = Array.from({ length: 40 }, (_, at) => `key ${at}`);

beforeAll(async () => {
  const path = join(samples.path, "closed");
  await using server = await serve({ path, ...SMALL, shards: 2 });
  for (const value of ["old", "new"]) {
    await server.database.bucket("0").putMany(KEYS.map((key) => [key, value]));
    await server.ask("FLUSH");
  }
  await server.database.bucket("0").putMany(KEYS.map((key) => [`last ${key}`, "LAST"]));
  cpSync(path, join(samples.path, "killed"), { recursive: true });
});
afterAll(() => samples[Symbol.dispose]());

function filesOf(from: string, ending: string): string[] {
  const shard = join(from, "shard-0001");
  return filesIn(shard).flatMap((name) => (name.endsWith(ending) ? [join(shard, name)] : []));
}

const HARMS = {
  "a damaged manifest": (from) => truncateSync(filesOf(from, ".manifest")[0], 10),
  "no manifest": (from) => rmSync(filesOf(from, ".manifest")[0]),
  "no oldest table": (from) => rmSync(filesOf(from, ".sst")[0]),
  "no newest table": (from) => rmSync(filesOf(from, ".sst").at(-1)),
  "no node.meta": (from) => rmSync(join(from, "node.meta")),
  "no last shard": (from) => rmSync(join(from, "shard-0001"), { recursive: true }),
  "zeros over the end of the log": (from) => {
    const path = filesOf(from, ".evp").find((one) => readFileSync(one).includes("LAST"));
    const content = readFileSync(path);
    writeFileSync(path, content.fill(0, content.indexOf("LAST") & ~4095));
  },
};

test.each([
  ["closed", [], null],
  ["killed", [], null],
  ["closed", ["a damaged manifest"], null],
  ["closed", ["no manifest", "no node.meta"], null],
  ["closed", ["a damaged manifest", "no newest table"], "range"],
  ["closed", ["no manifest", "no oldest table"], "range"],
  ["killed", ["a damaged manifest", "no oldest table"], "range"],
  ["closed", ["zeros over the end of the log"], "shard"],
  ["closed", ["no node.meta", "no last shard"], "shard"],
  ["killed", ["no node.meta", "no last shard"], "catalog"],
])("a %s database with %j has the finding %p", async (sample, harms, kind) => {
  using paths = directories();
  const { from, to } = paths;
  cpSync(join(samples.path, sample), from, { recursive: true });
  for (const harm of harms) HARMS[harm](from);
  const { isComplete, findings, keyCount, report } = await salvage(from, to);
  expect(isComplete).toBe(kind === null);
  if (kind !== null) expect(findings).toContainKey(kind);
  if (kind === null || kind === "range") expect(keyCount).toBe(2 * KEYS.length);
  expect(findingsIn(report).some(({ what }) => what.includes("where its log ended"))).toBe(sample === "killed");
  expect(faultsIn(to)).toEqual([]);
  if (harms.length === 0) expect((await salvage(to, `${to}-again`)).findings).toEqual({});
});

test("a table from a diverged copy is reported", async () => {
  using paths = directories();
  const { live, from, to } = paths;
  for (const path of [live, from]) {
    cpSync(join(samples.path, "closed"), path, { recursive: true });
    await using server = await serve({ path, ...SMALL });
    await server.database.bucket("0").putMany(KEYS.map((key) => [key, path]));
    await server.ask("FLUSH");
  }
  cpSync(filesOf(live, ".sst").at(-1), filesOf(from, ".sst").at(-1));
  expect((await salvage(from, to)).isComplete).toBe(false);
});

test("a start refuses a log that is shorter than at its close, and keeps the proof", async () => {
  using paths = directories();
  const { from, to } = paths;
  cpSync(join(samples.path, "closed"), from, { recursive: true });
  HARMS["zeros over the end of the log"](from);
  const names = filesOf(from, "");
  const opened = open({ path: from, ...SMALL, logLevel: "silent" }).then((database) => database.close());
  await expect(opened).rejects.toThrow("but was closed at");
  expect(filesOf(from, "")).toEqual(names);
  expect((await salvage(from, to)).findings).toContainKey("shard");
});

test("a backup and a restore give a salvaged bucket its name back", async () => {
  using paths = directories();
  const { live: backups, from, to } = paths;
  {
    await using database = await open({ path: from, ...SMALL, shards: 2 });
    await database.buckets.create("orders");
    await database.bucket("orders").putMany(KEYS.map((key) => [key, key]));
  }
  rmSync(join(from, "shard-0000"), { recursive: true });
  await salvage(from, to);
  await using server = await serve({ path: to, ...SMALL });
  const kept = await contents(server.database, "salvaged-64");
  expect(kept).not.toEqual([]);
  expect(await server.cli("backup", backups)).toMatchObject({ code: 0 });
  expect(await server.cli("restore", backups, "--bucket", "salvaged-64", "--as", "orders")).toMatchObject({ code: 0 });
  await server.database.buckets.drop("salvaged-64");
  expect(await contents(server.database, "orders")).toEqual(kept);
});

test("the record of an earlier close proves nothing about the end of the log", async () => {
  using paths = directories();
  const { from, to } = paths;
  cpSync(join(samples.path, "closed"), from, { recursive: true });
  // A follower keeps its hard state over a restart.
  const states = filesOf(from, ".meta").map((path) => [path, readFileSync(path)]);
  {
    await using database = await open({ path: from, ...SMALL });
    await database.bucket("0").putMany(KEYS.map((key) => [key, "later"]));
  }
  for (const [path, content] of states) writeFileSync(path, content);
  HARMS["no manifest"](from);
  const { report } = await salvage(from, to);
  expect(findingsIn(report).some(({ what }) => what.includes("where its log ended"))).toBe(true);
});
