/** Collections in backups, the past, feeds, scans, quotas and the buckets that refuse them, on a database in this process. */
import { expect, test } from "bun:test";
import { readdirSync, readFileSync } from "node:fs";
import { connect } from "../../../src/client.ts";
import { decodeIdentity, IDENTITY_FILE } from "../../../src/cluster/members/identity-format.ts";
import { pageSpaceOf } from "../../../src/core/companions.ts";
import { RealDisk } from "../../../src/env/disk/real-disk.ts";
import { verifyDirectory } from "../../../src/tools/verify/verify.ts";
import { type Served, serve } from "../../cli/import/served-database.ts";
import { temporaryDirectory } from "../../cli/run-main.ts";
import { StoppedTables } from "../../shard/stopped-tables.ts";
import { resultOf } from "../backup/backup-kit.ts";
import { until } from "../../until.ts";

const VALUE_BYTES = 64 * 1024;
const say = (server: Served, line: string) => server.ask(...line.split(" "));
const members = (count: number, tag = "m") => Array.from({ length: count }, (_, i) => `${tag}${i}`.padEnd(100, "."));
const collected = async (server: Served) =>
  Number(/pages_collected:(\d+)/.exec(await say(server, "INFO envelopedb"))[1]);

async function grow(server: Served, key: string, rounds: number): Promise<void> {
  await Promise.all(Array.from({ length: rounds }, (_, i) => server.ask("RPUSH", key, ...members(200, `${key}${i}-`))));
}

async function contents(server: Served, ...prefix: string[]): Promise<unknown[]> {
  const found = [];
  for (const key of ["big", "gone", "moved", "new", "small", "text"]) {
    found.push(await server.ask(...prefix, "TYPE", key));
    const length = found.at(-1) === "list" ? Number(await server.ask(...prefix, "LLEN", key)) : 0;
    for (let at = 0; at < length; at += 500)
      found.push(await server.ask(...prefix, "LRANGE", key, `${at}`, `${at + 499}`));
  }
  return [
    ...found,
    await server.ask(...prefix, "HGETALL", "small"),
    await server.ask(...prefix, "PEXPIRETIME", "small"),
  ];
}

async function fill(server: Served): Promise<void> {
  await Promise.all([grow(server, "big", 40), grow(server, "gone", 3)]);
  for (const line of ["HSET small a 1", "PEXPIREAT small 9000000000000", "SET text 1"]) await say(server, line);
}

async function change(server: Served): Promise<void> {
  for (const line of ["LTRIM big 5000 -1", "RENAME big moved", "SET gone 1", "DEL text"]) await say(server, line);
  await Promise.all([grow(server, "text", 2), grow(server, "new", 2), say(server, "LSET moved 100 changed")]);
}

test("a restore brings collections larger than a value into other shards, from a backup and from the log", async () => {
  using place = temporaryDirectory();
  await using from = await serve({ shards: 1, valueBytesMax: VALUE_BYTES });
  await using to = await serve({ shards: 3, valueBytesMax: VALUE_BYTES });
  await fill(from);
  const first = await contents(from);
  expect(await from.database.backup(`${place.path}/own`)).toMatchObject({ keys: 4 });
  await resultOf(from.cli, "backup", "archive", `${place.path}/log`);
  await change(from);
  const [second, secondMs] = [await contents(from), Date.now()];
  // On a slow machine the collector may have run by now, and then the restore of this moment leaves it nothing.
  const hasGarbage = (await collected(from)) === 0;
  await until(async () => (await collected(from)) > 0 && Date.now() > secondMs);
  await say(from, "LPOP moved 50");
  await resultOf(from.cli, "backup", "archive", `${place.path}/log`, "--stop");
  const restore = async (...args: string[]) => {
    await resultOf(to.cli, "restore", "--replace", ...args);
    return contents(to);
  };
  expect(await restore(`${place.path}/own`)).toEqual(first);
  expect(await restore(`${place.path}/log`, "--to-time", new Date(secondMs).toISOString())).toEqual(second);
  if (hasGarbage) await until(async () => (await collected(to)) > 0);
  expect(await contents(to)).toEqual(second);
  expect(await restore(`${place.path}/log`, "--to-time", "latest")).toEqual(await contents(from));
  const [manifest] = readdirSync(`${place.path}/own/backups`);
  expect(JSON.parse(readFileSync(`${place.path}/own/backups/${manifest}`, "utf8")).format).toBe(3);
});

test("only a user with the right to restore may store a head", async () => {
  await using server = await serve({ shards: 1 });
  for (const line of ["ACL SETUSER root on >root-password allkeys allcommands", "AUTH root root-password"])
    await say(server, line);
  await say(server, "ACL SETUSER app on >app-password allkeys +@read +@write");
  for (const [user, code] of Object.entries({ root: "INVALID_ARGUMENT", app: "FORBIDDEN" })) {
    await using database = await connect({ nodes: [server.address], user, password: `${user}-password` });
    await expect(database.bucket("0").call("restorecollection", "k", ["junk"])).rejects.toMatchObject({ code });
  }
});

test("snapshots and histories read pages that the collector has freed", async () => {
  await using server = await serve({ shards: 1 });
  await say(server, "BUCKET ALTER 0 HISTORY 1h");
  await fill(server);
  const [before, beforeMs] = [await contents(server), Date.now()];
  const snapshot = await say(server, "SNAPSHOT TAKE");
  await until(() => Date.now() > beforeMs);
  await change(server);
  await until(async () => (await collected(server)) > 400);
  for (const line of ["FLUSH", "MERGE"]) await say(server, line);
  const atSnapshot = ["READ", "AT", "SNAPSHOT", snapshot];
  expect(await contents(server, ...atSnapshot)).toEqual(before);
  expect(await server.ask(...atSnapshot, "GET", "big")).toStartWith("-WRONGTYPE");
  expect(await server.ask(...atSnapshot, "MGET", "big", "text")).toEqual([null, "1"]);
  expect(await server.ask(...atSnapshot, "SUNION", "a", "b")).toContain("one collection at a time");
  for (const line of [`SNAPSHOT RELEASE ${snapshot}`, "SET z 1", "FLUSH", "MERGE"]) await say(server, line);
  expect(await contents(server, "READ", "AT", "TIME", String(beforeMs))).toEqual(before);

  const bucket = server.database.bucket("0");
  await expect(bucket.at(new Date(beforeMs)).get("big")).rejects.toMatchObject({ code: "WRONGTYPE" });
  const versions = await Array.fromAsync(bucket.versions("gone", { limit: 2 }));
  expect(versions.map(({ value, keyType }) => value ?? keyType)).toEqual([1, "list"]);
  const differences = await Array.fromAsync(bucket.changes(new Date(beforeMs), new Date()));
  expect(
    differences.map(({ key, type, keyType, before, after }) => [key, type, keyType, before, after].join()),
  ).toEqual([
    ...["big,deleted,list,,", "gone,changed,,,1", "moved,added,list,,"],
    ...["new,added,list,,", "text,changed,list,1,", "z,added,,,1"],
  ]);
});

test("scans, watches and queries show a collection's type and never its head", async () => {
  await using server = await serve({ shards: 2 });
  const bucket = server.database.bucket("0");
  await say(server, "BUCKET ALTER 0 CHANGES 1h");
  await bucket.indexes.create("byN", { fields: { n: "number" } });
  const watcher = bucket.watch({ prefix: "" }, { previous: true });
  await watcher.ready;
  // An expiry that has passed before its command is applied is a deletion, so the last one leaves a busy machine time.
  for (const line of ["HSET k n 1", "SET k 2", "DEL k", "SADD k x", "PEXPIREAT k 1", "RPUSH k x", "PEXPIRE k 2000"])
    await say(server, line);
  const events = [];
  for await (const { type, keyType, value, previous } of watcher) {
    events.push([type, keyType, value, previous].join());
    if (keyType === "list" && type !== "put") break;
  }
  expect(events.join(" ")).toBe(
    "put,hash,, put,,2, delete,,,2 put,set,, delete,set,, put,list,, put,list,, expire,list,,",
  );

  for (const line of ["HSET h n 1", 'SET s {"n":1}']) await say(server, line);
  const shown = [
    { key: "h", keyType: "hash", value: undefined },
    { key: "s", value: { n: 1 } },
  ];
  await using snapshot = await server.database.snapshot();
  for (const scan of [bucket.scan(), bucket.scan({ versions: true }), bucket.scanSync(), snapshot.bucket("0").scan()])
    expect(await Array.fromAsync(scan)).toMatchObject(shown);
  expect(await Array.fromAsync(bucket.scan({ reverse: true }))).toMatchObject(shown.toReversed());
  const lines = await (await fetch(`http://${server.http}/v1/buckets/0/keys?limit=1`)).json();
  expect(lines).toEqual({ key: "h", keyType: "hash", value: "", expiresAtMs: null });
  for (const options of [{ where: { n: 1 } }, { scan: true }])
    expect((await Array.fromAsync(bucket.find(options))).map(({ key }) => key)).toEqual(["s"]);
});

test("a quota counts whole collections, and lets pops and trims through", async () => {
  await using server = await serve({ shards: 2 });
  for (const key of ["a", "b", "c", "d"]) await grow(server, key, 5);
  await say(server, "BUCKET QUOTA 0 50000");
  const script = (...words: string[]) => server.ask("EVAL", "return redis.call(unpack(ARGV))", "0", ...words);
  // Writes wait only briefly for the first count of each shard, which a busy machine does not finish in that time.
  for (const write of [() => say(server, "RPUSH a x"), () => say(server, "SUNIONSTORE e f")])
    await until(async () => String(await write()).includes("quota"));
  expect(await script("RPUSH", "a", "x")).toContain("quota");
  for (const line of ["LPOP a", "LTRIM a 1 -1", "LMPOP 4 a b c d LEFT", "LMPOP 2 a a LEFT"])
    expect(String(await say(server, line))).not.toStartWith("-");
  expect(await script("LPOP", "a")).toStartWith("a0-4.");
  await say(server, "DEL a b c d");
  await until(async () => (await say(server, "RPUSH a x")) === "1");
});

test("ledgers, states, quorum buckets and schemas refuse collections on every path", async () => {
  await using server = await serve({ shards: 2 });
  await say(server, "HSET h a 1");
  for (const [name, options] of Object.entries({
    l: "INTEGRITY ledger",
    s: "INTEGRITY state",
    q: "CONSISTENCY quorum",
    j: "DURABILITY sync",
  })) {
    await say(server, `BUCKET CREATE ${name} ${options}`);
    if (name === "j") await say(server, "BUCKET SCHEMA ADD j true");
    for (const line of [`BUCKET NUMBER ${name} 5`, "SELECT 0"]) expect(await say(server, line)).toBe("OK");
    for (const line of ["MOVE h 5", "COPY h h DB 5"]) expect(await say(server, line)).toMatch(/only strings|quorum/);
    await say(server, `USE ${name}`);
    expect(await say(server, "HSET h a 1")).toMatch(/^-ERR .*HSET/);
    const named = name === "q" ? /quorum/ : /RPUSH is refused/;
    expect(await server.ask("EVAL", "return redis.call('RPUSH', 'k', 1)", "0")).toMatch(named);
    const replies = await Promise.all(["MULTI", "RPUSH k 1", "EXEC"].map((line) => say(server, line)));
    expect(String(replies)).toMatch(named);
    expect([await say(server, "HGETALL h"), await say(server, "DBSIZE")]).toEqual([[], "0"]);
  }
});

test("SWAPDB exchanges collections and strings, also under one name, or does nothing", async () => {
  await using server = await serve({ shards: 2, valueBytesMax: 256 * 1024 });
  const both = async () => {
    const found = [];
    for (const number of "01") found.push(await say(server, `SELECT ${number}`).then(() => contents(server)));
    return found;
  };
  await Promise.all([
    grow(server, "big", 2),
    grow(server, "gone", 1),
    say(server, "SET text 1"),
    say(server, "SELECT 1"),
  ]);
  await Promise.all([grow(server, "big", 1), grow(server, "text", 1), say(server, "HSET small a 1")]);
  const before = await both();
  expect(await say(server, "SWAPDB 0 1")).toBe("OK");
  expect([await say(server, "DBSIZE"), await both()]).toEqual(["3", before.toReversed()]);
  await grow(server, "new", 20);
  const large = await both();
  expect([await say(server, "SWAPDB 0 1"), await both()]).toEqual([expect.stringContaining("nothing was done"), large]);
});

test("verify finds a missing page", async () => {
  using place = temporaryDirectory();
  {
    await using server = await serve({ path: place.path, shards: 1 });
    await fill(server);
    await say(server, "FLUSH");
  }
  const findings = () => {
    const found = [];
    verifyDirectory(
      new RealDisk(),
      place.path,
      false,
      ({ severity, what }) => severity === "damage" && found.push(what),
    );
    return found;
  };
  expect(findings()).toEqual([]);
  const { clusterId } = decodeIdentity(readFileSync(`${place.path}/${IDENTITY_FILE}`), "");
  const tables = new StoppedTables(`${place.path}/shard-0000`, { shard: 0, clusterId: Uint8Array.fromHex(clusterId) });
  const lost = tables.versions.filter(({ bucket }) => bucket >= pageSpaceOf(0))[20];
  tables.write(tables.versions.filter((version) => version !== lost));
  expect(findings()).toEqual([expect.stringMatching(/^list .* of bucket \d+: page \d+ is missing/)]);
});
