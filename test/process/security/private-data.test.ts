/** Only the user of the process can access a data directory, except for a group that was chosen on purpose. */
import { afterEach, beforeEach, expect, test } from "bun:test";
import { chmodSync, chownSync, mkdirSync, mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Logger } from "../../../src/embedded.ts";
import { open } from "../../../src/embedded.ts";
import { runMain } from "../../cli/run-main.ts";

const VALUE = "x".repeat(10_000);
const OTHER_GROUP = 12_345;
const isRoot = process.getuid?.() === 0;

let root: string;
let data: string;
let umask: number;
let warnings: string[];

const log: Logger = {
  debug: () => undefined,
  info: () => undefined,
  warn: (message) => warnings.push(message),
  error: (message) => warnings.push(message),
};

beforeEach(() => {
  umask = process.umask(0o022);
  root = mkdtempSync(join(tmpdir(), "edb-private-"));
  data = join(root, "data");
  warnings = [];
});

afterEach(() => {
  process.umask(umask);
  rmSync(root, { recursive: true });
});

/** Everything below a directory, and itself, as octal rights. */
function modesUnder(path: string): Map<string, string> {
  const stats = statSync(path);
  const own: [string, string] = [path.slice(root.length), (stats.mode & 0o7777).toString(8)];
  const names = stats.isDirectory() ? readdirSync(path) : [];
  return new Map([own, ...names.flatMap((name) => [...modesUnder(join(path, name))])]);
}

function expectModes(directory: string, file: string): void {
  const modes = modesUnder(data);
  expect(modes.size).toBeGreaterThan(8);
  for (const [path, mode] of modes) {
    const expected = /\/audit\.(log|head)$/.test(path) ? "600" : file;
    expect([path, mode]).toEqual([path, statSync(root + path).isDirectory() ? directory : expected]);
  }
}

/** Segments, a table, a manifest, an audit log. */
async function fill(): Promise<void> {
  await using db = await open({ path: data, log, memtableAgeMs: 1 });
  if ((await db.buckets.list()).every(({ name }) => name !== "b")) await db.buckets.create("b");
  await db.serve({ client: "127.0.0.1:0" });
  const deadline = performance.now() + 20_000;
  do await db.bucket<string>("b").put("k", VALUE);
  while (!readdirSync(join(data, "shard-0000")).some((name) => name.endsWith(".sst")) && performance.now() < deadline);
}

test("a new directory and everything in it is private, whatever the umask", async () => {
  process.umask(0);
  await fill();
  expectModes("700", "600");
  expect(warnings).toEqual([]);
});

test("an empty directory is closed without a warning", async () => {
  mkdirSync(data);
  chmodSync(data, 0o755);
  await fill();
  expectModes("700", "600");
  expect(warnings).toEqual([]);
});

test("a start closes a directory that others can read, and warns once", async () => {
  await fill();
  for (const path of modesUnder(data).keys())
    chmodSync(root + path, statSync(root + path).isDirectory() ? 0o755 : 0o644);
  await fill();
  expectModes("700", "600");
  expect(warnings).toEqual([expect.stringContaining("other users of this machine could read the data")]);
  warnings = [];
  await fill();
  expect(warnings).toEqual([]);
});

test("a user's own directory stays as it is, and what the database puts there is private", async () => {
  mkdirSync(data);
  writeFileSync(join(data, "index.html"), "");
  await fill();
  const modes = modesUnder(data);
  expect([modes.get("/data"), modes.get("/data/index.html")]).toEqual(["755", "644"]);
  expect([modes.get("/data/shard-0000"), modes.get("/data/node.meta")]).toEqual(["700", "600"]);
});

test.if(isRoot)("a group that the directory was given to keeps its rights, for new files too", async () => {
  mkdirSync(data);
  chownSync(data, -1, OTHER_GROUP);
  chmodSync(data, 0o2750);
  await fill();
  expectModes("2750", "640");
  expect(warnings).toEqual([]);
});

test("`certs` makes private files", async () => {
  const out = join(root, "certs");
  expect((await runMain(["certs", "--out", out, "--nodes", "n1"])).code).toBe(0);
  for (const [path, mode] of modesUnder(out)) expect([path, mode]).toEqual([path, path === "/certs" ? "700" : "600"]);
});

test("`verify` knows every file that a node creates", async () => {
  await fill();
  const verified = await runMain(["verify", data]);
  expect(verified.code).toBe(0);
  expect(JSON.stringify(verified)).not.toContain("not a file of EnvelopeDB");
});
