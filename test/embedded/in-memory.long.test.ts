/** A database with the path `:memory:`: no files, apart from all others, and gone when it is closed. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { connect } from "../../src/client.ts";
import { BadCredentialsError, bytes, ConfigError, open, text } from "../../src/embedded.ts";
import { temporaryDirectory } from "../cli/run-main.ts";

const OPEN_AT_ONCE = 30;
const OPEN_MIB_MAX = 5;
const CYCLES = 12;

const home = process.cwd();
const directory = temporaryDirectory();

beforeAll(() => process.chdir(directory.path));
afterAll(() => {
  process.chdir(home);
  directory[Symbol.dispose]();
});

function residentMiB(): number {
  return Number(/^VmRSS:\s+(\d+)/m.exec(readFileSync("/proc/self/status", "latin1"))?.[1]) / 1024;
}

test("databases in one process are apart, leave no file, and are empty when they are opened again", async () => {
  const [one, other] = await Promise.all([open({ path: ":memory:" }), open({ path: ":memory:" })]);
  await Promise.all([one, other].map((db) => db.buckets.create("b")));
  await one.bucket("b", { codec: text }).put("k", "one");
  expect(await other.bucket("b", { codec: text }).get("k")).toBeUndefined();
  await one.close();
  await other.bucket("b", { codec: text }).put("k", "other");
  expect(await other.bucket("b", { codec: text }).get("k")).toBe("other");
  await other.close();
  await using again = await open({ path: ":memory:" });
  expect((await again.buckets.list()).map(({ name }) => name)).not.toContain("b");
  expect(readdirSync(".")).toEqual([]);
});

test("threads are refused, because they would not see its files", async () => {
  const opening = open({ path: ":memory:", workers: 1 });
  expect(opening).rejects.toThrow(ConfigError);
  expect(opening).rejects.toThrow("workers must be 0, but is 1: a database in memory");
  expect(open({ path: ":memory:", compactors: 1 })).rejects.toThrow("compactors must be 0");
});

test("many at once take little memory each", async () => {
  Bun.gc(true);
  const before = residentMiB();
  const held = await Promise.all(Array.from({ length: OPEN_AT_ONCE }, () => open({ path: ":memory:" })));
  Bun.gc(true);
  expect((residentMiB() - before) / OPEN_AT_ONCE).toBeLessThan(OPEN_MIB_MAX);
  await Promise.all(held.map((db) => db.close()));
});

test("what is written survives flushes, and closing gives the memory back", async () => {
  const options = { path: ":memory:", valueBytesMax: 64 * 1024 };
  const value = new Uint8Array(options.valueBytesMax).fill(7);
  // Two memtables and more.
  const keys = Array.from({ length: 160 }, (_, i) => `key-${i}`);
  const residents: number[] = [];
  for (let cycle = 0; cycle < CYCLES; cycle++) {
    const db = await open(options);
    await db.buckets.create("b");
    const bucket = db.bucket("b", { codec: bytes });
    await bucket.putMany(keys.map((key) => [key, value]));
    const found = await bucket.getMany(keys);
    expect([...found.values()].filter((one) => one !== undefined && Bun.deepEquals(one, value))).toHaveLength(
      keys.length,
    );
    await db.close();
    Bun.gc(true);
    residents.push(residentMiB());
  }
  // A database that is kept has 20 MiB or more. Now and then the runtime frees one a cycle or two late.
  const firstCycles = Math.max(...residents.slice(0, 2));
  expect(Math.min(...residents.slice(-6)) - firstCycles).toBeLessThan(40);
});

test("it can be served, to users too", async () => {
  await using db = await open({ path: ":memory:" });
  const { client } = await db.serve({ client: "127.0.0.1:0" });
  await db.buckets.create("b");
  const far = await connect({ nodes: [client] });
  await far.bucket("b", { codec: text }).put("k", "far");
  await far.close();
  expect(await db.bucket("b", { codec: text }).get("k")).toBe("far");
  expect(existsSync(":memory:")).toBe(false);

  writeFileSync("password", "correct horse");
  await using guarded = await open({ path: ":memory:" });
  const served = { client: "127.0.0.1:0", initialUser: "ann", initialPasswordFile: "password" };
  const nodes = [(await guarded.serve(served)).client];
  await expect(connect({ nodes, user: "ann", password: "wrong horse" })).rejects.toThrow(BadCredentialsError);
  await (await connect({ nodes, user: "ann", password: "correct horse" })).close();
});
