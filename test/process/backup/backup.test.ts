import { expect, test } from "bun:test";
import { mkdirSync, readdirSync, readFileSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Random } from "../../../src/core/random.ts";
import { runMain, temporaryDirectory } from "../../cli/run-main.ts";
import { newSeed } from "../../seed.ts";
import { cli, contents, serve } from "../../cli/import/served-database.ts";
import { fill, refusal, resultOf } from "./backup-kit.ts";
import { until } from "../../until.ts";

test("keys, expiry, settings, users and roles arrive in another number of shards", async () => {
  using place = temporaryDirectory();
  await using from = await serve({ shards: 3 });
  await using to = await serve({ shards: 2 });
  await fill(from, 200);
  await from.ask(..."BUCKET CREATE orders DURABILITY interval:50 HISTORY 1h CHANGES 5m PLACEMENT single".split(" "));
  await from.ask("BUCKET", "NUMBER", "orders", "7");
  await from.ask("USE", "orders");
  await from.ask("SET", Buffer.of(0, 255), Buffer.of(254), "PXAT", "4102444800123");
  await from.ask("SET", "", "");
  await from.ask(..."BUCKET QUOTA orders 1MiB KEYS 1 RATE 5000".split(" "));
  await from.ask(..."USER ADD root PASSWORD root-password ROLES admin,cluster".split(" "));
  await from.ask("AUTH", "root", "root-password");
  expect(await from.ask("ROLE", "ADD", "boss", "GRANT", "*", "*", "all")).toBe("OK");
  await from.ask("USER", "SET", "root", "ROLES", "boss");
  await from.ask(..."USER ADD watcher PASSWORD other-password ROLES cluster".split(" "));
  await from.ask("TOKEN", "ISSUE", "root", "60");
  const backUpAs = (ENVELOPEDB_USER: string, ENVELOPEDB_PASSWORD: string) => {
    Object.assign(process.env, { ENVELOPEDB_USER, ENVELOPEDB_PASSWORD });
    return from.cli("backup", place.path).finally(() => {
      for (const name of ["ENVELOPEDB_USER", "ENVELOPEDB_PASSWORD"]) delete process.env[name];
    });
  };
  expect(await from.cli("backup", place.path)).toMatchObject(refusal("ENVELOPEDB_PASSWORD"));
  expect(await backUpAs("watcher", "other-password")).toMatchObject(refusal("roles reader and cluster"));
  expect(await backUpAs("root", "root-password")).toMatchObject({ code: 0 });
  const stored = filesIn(place.path)
    .filter((file) => file.endsWith(".zst"))
    .map((file) => Bun.zstdDecompressSync(readFileSync(file)));
  expect(Buffer.concat(stored).includes("token-key/")).toBe(false);

  expect(await resultOf(to.cli, "restore", place.path)).toMatchObject({ writes: 202, buckets: ["0", "orders"] });
  for (const bucket of ["0", "orders"])
    expect(await contents(to.database, bucket)).toEqual(await contents(from.database, bucket));
  expect(await to.ask("GET", "a")).toStartWith("-NOAUTH");
  expect(await to.ask("AUTH", "root", "root-password")).toBe("OK");
  const settingsOf = async (server) => String(await server.ask("BUCKET", "INFO", "orders")).replace(/shard\W+\d/, "");
  expect(await settingsOf(to)).toContain("single");
  expect(await settingsOf(to)).toEqual(await settingsOf(from));
  for (const question of ["USER INFO root", "USER RIGHTS root", "USER LIST", "SELECT 7", "DBSIZE"]) {
    expect(await to.ask(...question.split(" "))).toEqual(await from.ask(...question.split(" ")));
  }
  const login = { ENVELOPEDB_USER: "root", ENVELOPEDB_PASSWORD: "root-password" };
  const again = (...flags) => runMain(["restore", place.path, ...flags, "--target", to.address], "", login);
  expect((await again()).err).toContain("--replace deletes them first");
  expect((await again("--replace", "--users")).out).toContain("--replace has also replaced the passwords");
});

test("scattered changes cost little, and each backup restores after the others are pruned", async () => {
  using place = temporaryDirectory();
  await using server = await serve({ shards: 2 });
  await fill(server, 2000, 500);
  const first = await resultOf(server.cli, "backup", place.path);
  expect((await resultOf(server.cli, "backup", place.path)).storedBytes).toBe(0);
  const random = new Random(newSeed());
  for (let round = 0; round < 2; round++) {
    const key = () => `k${random.below(2000)}`;
    for (let i = 0; i < 5; i++)
      await Promise.all([server.ask("SET", key(), "x"), server.ask("DEL", key()), server.ask("SET", `${key()}+`, "y")]);
    expect((await resultOf(server.cli, "backup", place.path, "--keep", "1")).storedBytes).toBeLessThan(
      first.storedBytes / 20,
    );
  }
  expect((await resultOf(cli, "backup", "list", place.path)).backups).toHaveLength(1);
  const saved = await contents(server.database, "0");
  await server.ask("SET", "later", "1");
  expect(await server.cli("restore", place.path)).toMatchObject(refusal("bucket 0 has keys"));
  await resultOf(server.cli, "restore", place.path, "--replace");
  expect(await contents(server.database, "0")).toEqual(saved);
});

test("every damaged or missing file is refused by name before anything changes", async () => {
  using place = temporaryDirectory();
  await using server = await serve({ shards: 1 });
  for (let round = 0; round < 3; round++) {
    await fill(server, 20);
    await resultOf(server.cli, "backup", "archive", place.path);
  }
  await server.ask("SET", "later", "1");
  const random = new Random(newSeed());
  // A restore does not need the empty first segment.
  const files = filesIn(place.path).filter((file) => !/-(\w{16})-\1/.test(file));
  expect(files).toHaveLength(6);
  for (const file of files) {
    const good = readFileSync(file);
    const at = random.below(good.length);
    for (const bad of [good.with(at, good[at] ^ 1), good.subarray(0, at), ...(file.endsWith(".zst") ? [null] : [])]) {
      bad === null ? rmSync(file) : writeFileSync(file, bad);
      expect(await cli("backup", "verify", place.path)).toMatchObject({ code: 1, out: expect.stringContaining(file) });
      expect(await server.cli("restore", place.path, "--replace", "--to-time", "latest")).toMatchObject(refusal(file));
    }
    writeFileSync(file, good);
  }
  expect(await server.ask("GET", "later")).toBe("1");
  expect((await resultOf(cli, "backup", "verify", place.path)).ok).toBe(true);
  const segment = files.find((file) => /log.*json/.test(file));
  rmSync(segment);
  expect((await cli("backup", "verify", place.path)).out).toContain(segment);
  expect(await server.cli("restore", place.path, "--to-time", "latest")).toMatchObject(refusal("is missing"));
});

test("a new backup repairs a damaged file instead of sharing it", async () => {
  using place = temporaryDirectory();
  await using server = await serve({ shards: 1 });
  await fill(server, 20);
  await resultOf(server.cli, "backup", place.path);
  const [file] = filesIn(join(place.path, "files"));
  writeFileSync(file, readFileSync(file).reverse());
  await resultOf(server.cli, "backup", place.path);
  expect((await resultOf(cli, "backup", "verify", place.path)).ok).toBe(true);
});

test("every point in time comes back, across compactions, FLUSHDB and BUCKET DROP", async () => {
  using place = temporaryDirectory();
  await using server = await serve({ shards: 2 });
  await resultOf(server.cli, "backup", "archive", place.path);
  const long = (letter: string) => `SET long ${letter.repeat(150_000)}`;
  const steps = [
    ["USE b", "MSET a 1 b 2 c 3", long("a")],
    ["INCR a", "DEL b", "EXPIRE c 9999", "FLUSH", "APPEND long b"],
    [long("c"), "backup", "RENAME a d"],
    [long("d"), "FLUSH", "MERGE", "backup archive", "SET b 4"],
    ["FLUSHDB", "SET e 5"],
  ];
  const points: [number, string[]][] = [];
  for (const commands of steps) {
    for (const words of commands.map((command) => command.split(" "))) {
      await (words[0] === "backup" ? resultOf(server.cli, ...words, place.path) : server.ask(...words));
    }
    const state = await contents(server.database, "b");
    await Bun.sleep(3);
    points.push([Date.now(), state]);
    await Bun.sleep(3);
  }
  for (const command of ["USE 0", "BUCKET DROP b", "FLUSH", "MERGE"]) await server.ask(...command.split(" "));
  await resultOf(server.cli, "backup", "archive", place.path, "--stop");
  const restore = (ms: number) =>
    server.cli(
      "restore",
      place.path,
      "--to-time",
      new Date(ms).toISOString(),
      "--bucket",
      "b",
      "--as",
      "c",
      "--replace",
    );
  const expectPoints = async (chosen: typeof points) => {
    for (const [ms, state] of chosen) {
      expect(await restore(ms)).toMatchObject({ code: 0, err: "" });
      expect(await contents(server.database, "c")).toEqual(state);
    }
  };
  await expectPoints(points);
  const inGap = Date.now();
  expect(await restore(inGap)).toMatchObject(refusal("not been archived"));
  await resultOf(cli, "backup", "prune", place.path, "--keep", "1");
  expect(await restore(points[1][0])).toMatchObject(refusal("no backup of b from before"));
  await expectPoints(points.slice(2, 4));
  expect((await server.cli("backup", "archive", place.path)).err).toContain("the archive has a gap");
  expect(await restore(inGap)).toMatchObject(refusal("reach only to"));
});

test("the versions kept of one key are limited, and a time beyond them is refused", async () => {
  using place = temporaryDirectory();
  await using server = await serve({ shards: 1 });
  const value = (round: number) => Buffer.alloc(8 * 1024 * 1024, round);
  await resultOf(server.cli, "backup", "archive", place.path);
  await server.ask("SET", "hot", "first");
  await Bun.sleep(3);
  const early = String(Date.now());
  await Bun.sleep(3);
  for (let round = 0; round < 10; round++) await server.ask("SET", "hot", value(round));
  for (const command of ["SET hot last", "FLUSH", "MERGE"]) await server.ask(...command.split(" "));
  await resultOf(server.cli, "backup", "archive", place.path);
  const restore = (time: string) => server.cli("restore", place.path, "--bucket", "0", "--as", "1", "--to-time", time);
  expect(await restore(early)).toMatchObject(refusal('key "hot" changed too often'));
  await restore("latest");
  expect(await contents(server.database, "1")).toEqual(["hot=last"]);
});

test("a schedule keeps its newest backups, spares other databases and reports its runs", async () => {
  using place = temporaryDirectory();
  await using old = await serve({ shards: 1 });
  await using server = await serve({ shards: 1 });
  const { id } = await resultOf(old.cli, "backup", place.path);
  const runs = async () => (await (await fetch(`http://${server.http}/v1/backups`)).json()).runs;
  const running = server.cli("backup", place.path, "--every", "100ms", "--keep", "2");
  await until(async () => (await runs()).length > 3);
  process.emit("SIGHUP");
  expect((await running).code).toBe(0);
  expect((await runs()).at(-1)).toMatchObject({
    kind: "backup",
    state: "done",
    location: place.path,
    nextMs: expect.any(Number),
  });
  const { backups } = await resultOf(cli, "backup", "list", place.path);
  expect(backups.map((backup) => backup.id === id)).toEqual([false, false, true]);
  expect((await server.cli("restore", place.path)).err).toContain("several databases");
  expect((await resultOf(cli, "backup", "prune", place.path, "--keep-for", "1d")).removed).toEqual([]);
  expect((await resultOf(cli, "backup", "prune", place.path, "--keep-for", "0s")).removed).toEqual([backups[1].id]);
});

test("prune leaves foreign files, and those that a running backup may need", async () => {
  using place = temporaryDirectory();
  const [lock, unused, foreign] = ["locks/backup.other.1.a", `files/${"0".repeat(64)}.zst`, "files/notes"].map((name) =>
    join(place.path, name),
  );
  for (const folder of ["locks", "files"]) mkdirSync(join(place.path, folder));
  for (const file of [lock, unused, foreign]) writeFileSync(file, "");
  await resultOf(cli, "backup", "prune", place.path);
  expect(filesIn(place.path)).toEqual([unused, foreign, lock]);
  utimesSync(lock, 1, 1);
  await resultOf(cli, "backup", "prune", place.path);
  expect(filesIn(place.path)).toEqual([foreign]);
});

test("mistakes in a command are explained", async () => {
  using place = temporaryDirectory();
  await using server = await serve({ shards: 1 });
  const mistakes = [
    [["backup", place.path, "--bucket", "absent"], "has no bucket absent"],
    [["backup", join(import.meta.path, "below")], "must be a directory"],
    [["backup", "ftp://127.0.0.1/a"], "s3://bucket/prefix"],
    [["backup", place.path, "--schedule", "nightly"], "five fields"],
    [["restore", place.path], "no complete backup"],
    [["restore", place.path, "--to-time", "2030-01-31T12:00:00"], "with a zone"],
    [["restore", place.path, "--to-time", "2030-02-30T12:00:00Z"], "with a zone"],
  ] as const;
  for (const [args, advice] of mistakes) expect((await server.cli(...args)).err).toContain(advice);
  const pin = "0000000100000001-1";
  for (const line of [
    "PIN 0",
    "REPORT {}",
    "USERS KEEP x",
    `READ ${pin} - 1 1`,
    `READ ${pin} - 0 4294967295`,
    "RELEASE x",
  ]) {
    expect(await server.ask("BACKUP", ...line.split(" "))).toStartWith("-ERR");
  }
  expect(await server.ask("BACKUP", "READ", pin, "-", "0", "1")).toStartWith("-NOPIN");
});

function filesIn(path: string): string[] {
  const entries = readdirSync(path, { recursive: true, withFileTypes: true });
  return entries.flatMap((entry) => (entry.isFile() ? [join(entry.parentPath, entry.name)] : [])).sort();
}
