/**
 * A data directory of commit 2613755 opens whole. It has two shards, and its process was killed. The same commands ran
 * twice, with the tags {table} and {log}, and a MERGE between them: SET with and without expiry, INCRBY and APPEND in
 * MULTI, RENAME and DEL. The bucket `emptied` got a key before and after a FLUSHDB.
 */
import { expect, test } from "bun:test";
import { cpSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { is } from "../../src/client.ts";
import { decodeIdentity } from "../../src/cluster/members/identity-format.ts";
import { cli, contents, serve } from "../cli/import/served-database.ts";
import { temporaryDirectory } from "../cli/run-main.ts";
import { LONG_OPEN_TIMEOUTS } from "../long-timeouts.ts";
import { counted } from "../modules/query/counted-steps.ts";
import { longTest } from "../scale.ts";
import { until } from "../until.ts";

const WRITTEN = ["{log}", "{table}"].flatMap((tag) =>
  ["count=7", "expiring=e@7258118400000", `long=${"v".repeat(5000)}`, "renamed=ab"].map((line) => tag + line),
);

test("a directory from before commits over shards keeps its keys, and takes the new records", async () => {
  using directory = temporaryDirectory();
  const { path } = directory;
  await new Bun.Archive(await Bun.file(join(import.meta.dir, "directory-2613755.tar.gz")).bytes()).extract(path);
  {
    await using server = await serve({ path, ...LONG_OPEN_TIMEOUTS });
    expect(await contents(server.database, "0")).toEqual(WRITTEN);
    expect(await contents(server.database, "emptied")).toEqual(["after=1"]);
    expect(await server.ask("BUCKET", "ALTER", "0", "HISTORY", "1h", "CHANGES", "1h")).toBe("OK");
    expect(await server.ask("MSETNX", ..."a1b2c3d4")).toBe("1");
    expect(await server.ask("MERGE")).toBe("OK");
  }
  expect(await cli("verify", path)).toMatchObject({ code: 0 });
  await using reopened = await serve({ path, ...LONG_OPEN_TIMEOUTS });
  expect(await contents(reopened.database, "0")).toEqual(["a=1", "b=2", "c=3", "d=4", ...WRITTEN]);
});

// Release 102c98d wrote it with `--cores 4` and without `shards`, so it has three shards. Its process was killed.
test("a directory from before placements keeps its databases spread, and its buckets' settings", async () => {
  using directory = temporaryDirectory();
  const { path } = directory;
  await new Bun.Archive(await Bun.file(join(import.meta.dir, "directory-102c98d.tar.gz")).bytes()).extract(path);
  await using server = await serve({ path, ...LONG_OPEN_TIMEOUTS });
  const { database } = server;
  expect(await server.ask("MGET", ..."abcdefgh")).toEqual([..."12345678"]);
  expect(await contents(database, "kept")).toEqual(["k=1"]);
  const kept = { name: "kept", quotaBytes: 2 ** 20, quotaKeys: 100, historyMs: 3_600_000, changesMs: 3_600_000 };
  expect(await database.buckets.list()).toContainEqual(expect.objectContaining(kept));
  expect(await server.ask("BUCKET", "CREATE", "one", "PLACEMENT", "single")).toBe("OK");
});

// Its process was killed after two keys had reached tables and two the log. The values `a` look like heads.
longTest("a directory from before collections keeps its strings, and takes collections into its tables", async () => {
  using directory = temporaryDirectory();
  const { path } = directory;
  await new Bun.Archive(await Bun.file(join(import.meta.dir, "directory-63f224b5.tar.gz")).bytes()).extract(path);
  {
    await using server = await serve({ path, ...LONG_OPEN_TIMEOUTS });
    expect(await server.ask("RPUSH", "list", ...new Array(100).fill("e".repeat(100)))).toBe("100");
    expect(await server.ask("MERGE")).toBe("OK");
  }
  await using reopened = await serve({ path, ...LONG_OPEN_TIMEOUTS });
  const head = `\x01${"\0".repeat(40)}`;
  expect(await reopened.ask("MGET", "table:a", "table:b", "log:a", "log:b")).toEqual([head, "2", head, "2"]);
  expect(await reopened.ask("LINDEX", "list", "99")).toBe("e".repeat(100));
});

// Its index `n` is on numbers. The keys a, b and c have n = 2, 1 and "x".
longTest("an index from before stray entries keeps working, and gets them when it is created again", async () => {
  using directory = temporaryDirectory();
  const { path } = directory;
  await new Bun.Archive(await Bun.file(join(import.meta.dir, "directory-f2535a4.tar.gz")).bytes()).extract(path);
  await using server = await serve({ path, ...LONG_OPEN_TIMEOUTS });
  const bucket = server.database.bucket("0");
  const sorted = async (scan, includeMissing = false) =>
    (await bucket.find({ orderBy: "n", scan, includeMissing })).entries.map(({ key }) => key).join("");
  await bucket.indexes.create("n", { fields: { n: "number" } });
  expect([await sorted(false), await sorted(true), await sorted(false, true)]).toEqual(["ba", "bac", "bac"]);
  await bucket.indexes.drop("n");
  await bucket.indexes.create("n", { fields: { n: "number" } });
  expect(await sorted(false)).toBe("bac");
});

// Commit ada229a1 wrote it, and was killed. Each set got 3,000 members, lost 100 and was copied by ZUNIONSTORE.
longTest("sorted sets from before bulk trees open from tables and log, and can be trimmed in bulk", async () => {
  using directory = temporaryDirectory();
  const { path } = directory;
  await new Bun.Archive(await Bun.file(join(import.meta.dir, "directory-ada229a1.tar.gz")).bytes()).extract(path);
  const members = Array.from({ length: 3000 }, (_, i) => `m${i}`);
  {
    await using server = await serve({ path, ...LONG_OPEN_TIMEOUTS });
    for (const key of ["table", "table-copy", "log", "log-copy"]) {
      expect(await server.ask("ZRANGE", key, "0", "-1")).toEqual(members.slice(100));
      expect(await server.ask("ZREMRANGEBYSCORE", key, "0", "2899")).toBe("2800");
      expect(await server.ask("ZRANGE", key, "0", "-1")).toEqual(members.slice(2900));
      expect(await server.ask("ZRANK", key, "m2950")).toBe("50");
    }
  }
  expect(await cli("verify", path)).toMatchObject({ code: 0 });
});

// It was closed with one table, in which 300 KB have expired since, and the key `kept` has not.
test("a directory from before close records opens, and MERGE frees what has expired in it", async () => {
  using directory = temporaryDirectory();
  const { path } = directory;
  await new Bun.Archive(await Bun.file(join(import.meta.dir, "directory-de06d418.tar.gz")).bytes()).extract(path);
  await using server = await serve({ path, ...LONG_OPEN_TIMEOUTS });
  expect(await server.ask("INFO", "shards")).toMatch(/,table_bytes=\d{6},/);
  expect(await server.ask("MERGE")).toBe("OK");
  expect(await server.ask("INFO", "shards")).toMatch(/,table_bytes=\d{3,4},/);
  expect(await contents(server.database, "0")).toEqual(["kept=1"]);
});

test("an index from before stored wildcards still equals its definition, and finds its keys", async () => {
  using directory = temporaryDirectory();
  const { path } = directory;
  await new Bun.Archive(await Bun.file(join(import.meta.dir, "directory-e245df96.tar.gz")).bytes()).extract(path);
  await using server = await serve({ path, ...LONG_OPEN_TIMEOUTS });
  const bucket = server.database.bucket("0");
  await bucket.indexes.create("byTag", { fields: { tag: { type: "string", path: "$.tags[*]" } } });
  expect((await bucket.find({ index: "byTag", where: { tag: "b" } })).entries).toMatchObject([{ key: "kept" }]);
});

// Its node was killed, so the log is replayed. Scripts and joined commands share commits there, also over shards.
test("a log from before series opens with the writes of its shared commits", async () => {
  using directory = temporaryDirectory();
  const { path } = directory;
  await new Bun.Archive(await Bun.file(join(import.meta.dir, "directory-85815bf6.tar.gz")).bytes()).extract(path);
  await using server = await serve({ path, ...LONG_OPEN_TIMEOUTS });
  expect(await contents(server.database, "one")).toEqual(["joined=ab", "n=2"]);
  expect(await contents(server.database, "spread")).toEqual(["a=1", "b=2", "c=3", "d=4"]);
});

// Its node was killed. The log has a JSON.SET over a hash, and an XSETID below a deleted id, which are refused today.
// The group of `trimmed` has read every entry, and had the lag 39.
test("a log from before job queues keeps its outcomes, and takes a queue", async () => {
  using directory = temporaryDirectory();
  const { path } = directory;
  await new Bun.Archive(await Bun.file(join(import.meta.dir, "directory-8132f167.tar.gz")).bytes()).extract(path);
  await using server = await serve({ path, ...LONG_OPEN_TIMEOUTS });
  expect(await server.ask("GET", "replaced")).toBe('{"a":1}');
  expect((await server.ask("XRANGE", "deleted", "3", "+")).flat(2)).toEqual(["3-0", "f", "again"]);
  expect((await server.ask("XINFO", "GROUPS", "trimmed")).flat().slice(-2)).toEqual(["lag", "0"]);
  const queue = server.database.queue("mail");
  expect(await queue.get(await queue.add(1))).toMatchObject({ state: "waiting", value: 1 });
});

// Its process was killed after two sign-ups, each a two-phase commit with a member under a unique index and a job.
test("a log from before sections keeps its commits, and takes new ones in one step", async () => {
  using directory = temporaryDirectory();
  const { path } = directory;
  await new Bun.Archive(await Bun.file(join(import.meta.dir, "directory-1392f86a.tar.gz")).bytes()).extract(path);
  await using server = await serve({ path, ...LONG_OPEN_TIMEOUTS });
  const { database } = server;
  const signUp = (email: string) =>
    database.transaction(async (tx) => {
      await tx.bucket("members").put(`new ${email}`, { email });
      await tx.queue("mail").add(email);
    });
  expect((await database.queue("mail").counts()).waiting).toBe(2);
  await expect(signUp("ann")).rejects.toMatchObject({ code: "DUPLICATE" });
  await signUp("eve");
  expect(await server.ask("INFO", "all")).toContain("transactions_one_step:1");
  expect([await database.bucket("members").count(), (await database.queue("mail").counts()).waiting]).toEqual([3, 3]);
});

// Its process was killed. Four orders are in a table, and four in the log. The cursor comes from the same release.
test("an index from before marks of stale entries keeps its cursors, and its counts read the values", async () => {
  using directory = temporaryDirectory();
  const { path } = directory;
  await new Bun.Archive(await Bun.file(join(import.meta.dir, "directory-01447cd8.tar.gz")).bytes()).extract(path);
  await using server = await serve({ path, ...LONG_OPEN_TIMEOUTS });
  const orders = server.database.bucket("orders");
  const ofAnn = { where: { user: "ann" }, orderBy: "at", reverse: true };
  const cursor = "YmMyODUxY2YwYW5uACADgAE2AG82";
  expect((await orders.find({ ...ofAnn, limit: 1 })).cursor).toBe(cursor);
  expect((await orders.find({ ...ofAnn, after: cursor })).entries.map(({ key }) => key)).toEqual(["o4", "o2", "o0"]);
  expect(await orders.indexes.verify("byUser")).toMatchObject({ ok: true, entries: 8 });
  const definition = { fields: { user: "string", at: "number" } };
  const count = () => counted(() => orders.find({ where: ofAnn.where }).count());
  await orders.indexes.create("byUser", definition);
  expect(await count()).toMatchObject({ value: 4, lookUpCount: 4 });
  expect(await counted(() => orders.find({}).countBy("user"))).toMatchObject({ lookUpCount: 0 });
  await orders.indexes.drop("byUser");
  await orders.indexes.create("byUser", definition);
  expect(await count()).toMatchObject({ value: 4, lookUpCount: 0 });
});

// A node with eight cores wrote it, and was killed while a client's session was open.
test("a directory from before groups keeps its spread bucket, and begins a new one in shard 0", async () => {
  using directory = temporaryDirectory();
  const { path } = directory;
  await new Bun.Archive(await Bun.file(join(import.meta.dir, "directory-5cd8bc82.tar.gz")).bytes()).extract(path);
  await using server = await serve({ path, ...LONG_OPEN_TIMEOUTS });
  const { database } = server;
  const numbers = [0, 1, 2, 3, 4, 5, 6, 7];
  expect(await database.bucket("orders").getMany(numbers.map((n) => `o${n}`))).toEqual(numbers);
  expect(await database.bucket("members").increment("n")).toBe(4);
  await database.buckets.create("fresh");
  await database.buckets.create("grouped", { group: "app" });
  const places = Object.fromEntries((await database.buckets.list()).map((bucket) => [bucket.name, bucket]));
  expect(places).toMatchObject({ orders: { width: 4 }, fresh: { width: 1 }, grouped: { group: "app", shard: 0 } });
});

// The process was killed, so all of it is replayed. In its atomic batch, an increment of `ann` had failed.
test("a directory from before whole batches keeps a partial one, and a unique value of another type", async () => {
  using directory = temporaryDirectory();
  const { path } = directory;
  await new Bun.Archive(await Bun.file(join(import.meta.dir, "directory-96a6ce48.tar.gz")).bytes()).extract(path);
  await using server = await serve({ path, ...LONG_OPEN_TIMEOUTS });
  const users = server.database.bucket("users");
  expect(await users.getMany(["ann", "odd", "kept"])).toEqual([{ mail: "a" }, { mail: 7 }, { mail: "k" }]);
  await expect(users.put("twin", { mail: "k" })).rejects.toMatchObject({ code: "DUPLICATE" });
  await expect(users.put("other", { mail: 8 })).rejects.toThrow("byMail");
});

// Its process was killed. The keys `jam` and `wide`, which has 301 words, are in a table, and `wifi` is in the log.
test("a searchable index from before ranks keeps its entries and its limit, until it is created again", async () => {
  using directory = temporaryDirectory();
  const { path } = directory;
  const archive = await Bun.file(join(import.meta.dir, "directory-96a6ce48-search.tar.gz")).bytes();
  await new Bun.Archive(archive).extract(path);
  await using server = await serve({ path, ...LONG_OPEN_TIMEOUTS });
  const notes = server.database.bucket("notes");
  const definition = { fields: { text: "searchable" } };
  const found = async (search: string, orderBy?: string) =>
    (await notes.find({ where: { text: is({ search }) }, orderBy })).entries.map(({ key }) => key);
  await notes.indexes.create("byText", definition);
  expect((await found("print")).sort()).toEqual(["jam", "wide", "wifi"]);
  expect([await found("w299 printer"), await found("书馆 jam")]).toEqual([["wide"], ["jam"]]);
  expect(await notes.indexes.verify("byText")).toMatchObject({ ok: true, entries: 13 });
  await notes.put("copy", await notes.get("wide"));
  await notes.put("jam", { text: "The printer jams" });
  expect(await notes.indexes.verify("byText")).toMatchObject({ ok: true, entries: 8 });
  await expect(found("print", "$relevance")).rejects.toThrow("byText");
  await notes.indexes.drop("byText");
  await notes.indexes.create("byText", definition);
  expect(await notes.indexes.verify("byText")).toMatchObject({ ok: true, entries: 608 });
  expect((await found("print", "$relevance")).slice(2).sort()).toEqual(["copy", "wide"]);
});

// Its process was killed. The keys a to d are in a table, and e to g in the log. The cursors come from the same release.
test("an index from before entries for missing values keeps its results and cursors, as does its successor", async () => {
  using directory = temporaryDirectory();
  const { path } = directory;
  await new Bun.Archive(await Bun.file(join(import.meta.dir, "directory-7bef82f8.tar.gz")).bytes()).extract(path);
  await using server = await serve({ path, ...LONG_OPEN_TIMEOUTS });
  const tasks = server.database.bucket("tasks");
  const definition = { fields: { due: "number", n: "number" } };
  const keysOf = ({ entries }) => entries.map(({ key }) => key).join("");
  const expectPages = async () => {
    for (const [query, first, cursor, rest] of [
      [{ orderBy: "due" }, "facb", "YjdmZTgwZWFQYg", "deg"],
      [{ orderBy: "due", reverse: true }, "cafg", "MzM5ZWQxNjQBZw", "edb"],
      [{ where: { due: is({ exists: false }) }, scan: true }, "bd", "MDAwMDAwMDBk", "eg"],
    ]) {
      const page = await tasks.find({ ...query, limit: first.length });
      const next = await tasks.find({ ...query, after: cursor });
      expect([keysOf(page), page.cursor, keysOf(next)]).toEqual([first, cursor, rest]);
    }
  };
  await tasks.indexes.create("byDue", definition);
  await tasks.put("b", { due: 5 });
  await tasks.put("b", { n: 9 });
  await expectPages();
  expect(await tasks.indexes.verify("byDue")).toMatchObject({ ok: true, entries: 3, notIndexed: 7 });
  await tasks.indexes.create("successor", definition);
  await tasks.indexes.drop("byDue");
  await expectPages();
  expect(await tasks.indexes.verify("successor")).toMatchObject({ ok: true, entries: 7, notIndexed: 7 });
});

longTest("a directory from before the cluster's number of replicas stores that of the settings", async () => {
  using directory = temporaryDirectory();
  const { path } = directory;
  await new Bun.Archive(await Bun.file(join(import.meta.dir, "directory-2613755.tar.gz")).bytes()).extract(path);
  const stored = () => decodeIdentity(readFileSync(join(path, "node.meta")), path).members.replicationFactor;
  expect(stored()).toBeUndefined();
  await using _server = await serve({ path, ...LONG_OPEN_TIMEOUTS });
  await until(() => stored() === 3);
});

test("a log without limits is replayed with the longest value of its time, whatever the setting is now", async () => {
  using directory = temporaryDirectory();
  const [path, killed] = ["data", "killed"].map((name) => join(directory.path, name));
  await using first = await serve({ path, valueBytesMax: 2 ** 20, ...LONG_OPEN_TIMEOUTS });
  await first.ask("SETRANGE", "k", "199999", "v");
  cpSync(path, killed, { recursive: true, filter: (file) => !basename(file).startsWith("LOCK") });
  await using second = await serve({ path: killed, valueBytesMax: 2 ** 16, ...LONG_OPEN_TIMEOUTS });
  expect(await second.ask("STRLEN", "k")).toBe("200000");
});
