/** Indexes follow every kind of write on a node with four shards, and unique ones refuse every kind of duplicate. */
import { afterAll, beforeAll, expect, spyOn, test } from "bun:test";
import { decodeIdentity } from "../../src/cluster/members/identity-format.ts";
import { DuplicateError, is, open } from "../../src/embedded.ts";
import { runMain, temporaryDirectory } from "../cli/run-main.ts";
import { RespPeer } from "../cluster/changes/resp-peer.ts";
import { tamper } from "../process/compare/tampering.ts";
import { figure, type Served, serve, until } from "./http/served.ts";
import { longTest } from "../scale.ts";

const REFUSAL = 'DUPLICATE another key has the same mail in the unique index "by"; nothing was done';

let served: Served;
let resp: RespPeer;

beforeAll(async () => {
  served = await serve();
  resp = new RespPeer(Number(served.client.split(":")[1]));
});
afterAll(async () => {
  resp[Symbol.dispose]();
  await served.database.close();
});

async function indexed(name: string, unique = false) {
  await served.database.buckets.create(name, { placement: unique ? "single" : "spread" });
  const bucket = served.database.bucket(name);
  await bucket.indexes.create("by", { fields: { mail: "string" }, unique });
  await resp.ask(`USE ${name}`);
  return bucket;
}

async function keysWith(bucket, mail): Promise<string> {
  return (await bucket.find({ where: { mail } })).entries.map(({ key }) => key).join(" ");
}

const json = (mail: string) => JSON.stringify({ mail });

test("entries follow commands that compute, move, copy and expire values", async () => {
  const bucket = await indexed("commands");
  await resp.ask(`MSET a ${json("x")} b ${json("x")} c ${json("x")} d ${json("x")} e {"mail":`, 'APPEND e "x"}');
  await resp.ask("RENAME a f", "COPY b g", "SETRANGE c 9 y", "DEL d", "EXPIRE b 1000", "PEXPIRE g 1");
  await Bun.sleep(5);
  expect([await keysWith(bucket, "x"), await keysWith(bucket, "y")]).toEqual(["b e f", "c"]);
  expect(await bucket.indexes.verify("by")).toMatchObject({ ok: true, entries: 4 });
  await resp.ask("FLUSHDB", `SET h ${json("x")}`);
  expect(await keysWith(bucket, "x")).toBe("h");
});

longTest("a value with very many elements is found in its place, and a unique index refuses it", async () => {
  const bucket = await indexed("wide");
  const mail = Array.from({ length: 300 }, (_, n) => `m${n}`);
  await bucket.putMany(Object.entries({ a: { mail: "m0" }, wide: { mail }, z: { mail: "n" } }));
  expect(await keysWith(bucket, is({ gte: "m" }))).toBe("a wide z");
  expect(await keysWith(bucket, "m299")).toBe("wide");
  expect((await (await indexed("narrow", true)).put("wide", { mail }).catch((error) => error)).code).toBe("TOO_LARGE");
});

test("no command, transaction or script makes a duplicate, and a swap is none", async () => {
  const bucket = await indexed("users", true);
  await resp.ask(`MSET a ${json("x")} b ${json("y")} none {} other {}`);
  const script = "redis.call('set',KEYS[1],ARGV[1])";
  const refused = [`SET c ${json("x")}`, "COPY a c", "SETRANGE b 9 x", `MSET c ${json("z")} d ${json("z")}`];
  for (const line of [...refused, `EVAL ${script} 1 c ${json("x")}`]) expect(await resp.ask(line)).toBe(REFUSAL);
  expect(await resp.ask("MULTI", "DEL b", `SET c ${json("x")}`, "EXEC")).toBe(REFUSAL);
  resp.send(...["z", "x", "w"].map((mail) => `EVAL ${script} 1 key-${mail} ${json(mail)}`));
  expect(await resp.take(3)).toEqual(["nil", REFUSAL, "nil"]);
  expect(await resp.ask(`MSET a ${json("y")} b ${json("x")}`)).toBe("OK");
  expect(await resp.ask("RENAME a renamed")).toBe("OK");
  await resp.ask("PEXPIRE b 1");
  await Bun.sleep(5);
  await bucket.put("heir", { mail: "x" });
  expect(await keysWith(bucket, is({ gte: "" }))).toBe("key-w heir renamed key-z");
});

longTest("of transactions over two buckets and plain puts, one gets a unique value", async () => {
  const users = await indexed("racing", true);
  for (let round = 0; round < 10; round++) {
    const value = { mail: `m${round}` };
    const transact = (n: number) =>
      served.database.transaction(async (t) => {
        await t.bucket("racing").put(`${round}/${n}`, value);
        await t.bucket("0").put(`${round}/${n}`, 1);
      });
    const put = (n: number) => Bun.sleep(round % 4).then(() => users.put(`${round}/${n}`, value));
    const outcomes = await Promise.allSettled([0, 1, 2, 3, 4, 5].map((n) => (n < 4 ? transact(n) : put(n))));
    expect(outcomes.filter(({ reason }) => reason instanceof DuplicateError)).toHaveLength(5);
    expect(await served.database.bucket("0").count({ prefix: `${round}/` })).toBeLessThan(2);
  }
  expect(await users.indexes.verify("by")).toMatchObject({ ok: true, entries: 10 });
});

longTest("stored duplicates fail a build, which can begin again", async () => {
  await served.database.buckets.create("late", { placement: "single" });
  const bucket = served.database.bucket("late");
  const create = () => bucket.indexes.create("by", { fields: { mail: "string" }, unique: true });
  await bucket.putMany(Array.from({ length: 3000 }, (_, n) => [`k${n}`, { mail: `m${n % 2999}` }]));
  expect((await create().catch((error) => error)).message).toEndWith("k2999 and k0");
  await bucket.put("more", { mail: "m1" });
  await Promise.all([bucket.delete("more"), bucket.delete("k0")]);
  expect(await create()).toMatchObject({ state: "ready", keysRead: 2999 });
  await until(async () => (await figure(served, "index_builds_unfinished")) === 0);
});

longTest("verify compares the tables of a stopped database, which keep no entry of a dropped index", async () => {
  using directory = temporaryDirectory();
  {
    await using database = await open({ path: directory.path, compression: "none" });
    const bucket = database.bucket("0");
    await bucket.putMany(Object.entries({ a: { mail: "first", gone: "dropped" }, b: { mail: "second", n: 7 } }));
    await bucket.indexes.create("gone", { fields: { gone: "string" } });
    await bucket.indexes.create("by", { fields: { mail: "string" } });
    await bucket.indexes.drop("gone");
    const ports = await database.serve({ client: "127.0.0.1:0" });
    await until(async () => (await figure(ports, "index_builds_unfinished")) === 0);
    // A new node logs its number of replicas after a second. That entry must not follow the flush.
    const identity = `${directory.path}/node.meta`;
    await until(async () => decodeIdentity(await Bun.file(identity).bytes(), identity).members.replicationFactor);
    using peer = new RespPeer(Number(ports.client.split(":")[1]));
    expect(await peer.ask("FLUSH", "MERGE")).toBe("OK");
  }
  expect(await runMain(["verify", directory.path])).toMatchObject({
    code: 0,
    out: expect.stringContaining("2 entries match"),
  });
  expect(() => tamper(directory.path, "0dropped")).toThrow("no file");
  tamper(directory.path, '"second","n"', 1);
  expect(await runMain(["verify", directory.path])).toMatchObject({
    code: 1,
    out: expect.stringContaining("1 are stale"),
  });
});

longTest("a search and another condition, or an order, use the index that finds the page first", async () => {
  await using db = await open({ path: ":memory:" });
  const recipes = db.bucket("0");
  await recipes.indexes.create("byKind", { fields: { kind: "string" } });
  await recipes.indexes.create("byRank", { fields: { rank: "number" } });
  await recipes.indexes.create("byTitle", { fields: { title: "words" } });
  const recipe = (rank) => ({ rank, kind: rank < 2990 ? "common" : "rare", title: `soup ${rank}` });
  await recipes.putMany(Array.from({ length: 3000 }, (_, rank) => [`k${1000 + rank}`, recipe(rank)]));
  const pagesOf = async (query) => {
    const first = await recipes.find({ ...query, limit: 2 });
    const second = await recipes.find({ ...query, limit: 2, after: first.cursor });
    return [first, second].map(({ index, entries }) => `${index} ${entries.map(({ value }) => value.rank)}`);
  };
  const rareWord = { where: { kind: "common", title: is({ search: "298" }) } };
  expect(await pagesOf({ ...rareWord, orderBy: "rank" })).toEqual(["byTitle 298,2980", "byTitle 2981,2982"]);
  expect(await recipes.find(rareWord).count()).toBe(11);
  const rareKind = { where: { kind: is({ gte: "r" }), title: is({ search: "s" }) } };
  expect(await pagesOf({ ...rareKind, orderBy: "rank" })).toEqual(["byKind 2990,2991", "byKind 2992,2993"]);
  const commonWord = { where: { title: is({ search: "s ".repeat(300) }) }, orderBy: "rank", reverse: true };
  expect(await pagesOf(commonWord)).toEqual(["byRank 2999,2998", "byRank 2997,2996"]);
  expect(await recipes.find({ where: { kind: "common", title: is({ search: "2989" }) } })).toMatchObject({
    index: "byTitle",
    entries: [{ key: "k3989" }],
  });
  await recipes.indexes.drop("byTitle");
  await expect(Promise.resolve(recipes.find(commonWord))).rejects.toThrow("as a field of the type words");
});

test("an index with an alias or without case changes only the queries that name it", async () => {
  await served.database.buckets.create("aliases");
  const bucket = served.database.bucket("aliases");
  await bucket.put("ann", { mail: "Ann@x", other: "b" });
  await bucket.indexes.create("loose", { fields: { mail: { type: "string", caseSensitive: false } } });
  await bucket.indexes.create("alias", { fields: { mail: { type: "string", path: "other" } } });
  const count = (mail: string, options) => bucket.find({ where: { mail }, ...options }).count();
  expect([await count("Ann@x", { scan: true }), await count("ann@x", { scan: true })]).toEqual([1, 0]);
  expect([await count("ANN@x", { index: "loose" }), await count("b", { index: "alias" })]).toEqual([1, 1]);
  expect([await count("Ann@x", {}), await count("ann@x", {})]).toEqual([1, 0]);
});

longTest("the event loop runs during a long query, and a query cannot test one value without end", async () => {
  const bucket = await indexed("long");
  await bucket.putMany(Array.from({ length: 12_000 }, (_, n) => [`k${n}`, { n }]));
  let hasRun = false;
  const counted = bucket.find({ where: { n: is({ gte: 0 }) }, scan: true }).count();
  setImmediate(() => (hasRun = true));
  expect([await counted, hasRun]).toEqual([12_000, true]);
  await bucket.put("wide", { n: Array.from({ length: 50_000 }, (_, n) => n) });
  const where = { $and: Array.from({ length: 201 }, (_, n) => ({ n: is({ gte: n }) })) };
  await expect(bucket.find({ where, prefix: "wide", scan: true }).count()).rejects.toThrow("10000000 elements");
});

longTest("an index warns the client and the command line while most values have another type", async () => {
  await served.database.buckets.create("imported");
  const bucket = served.database.bucket("imported");
  const rows = (textCount: number) =>
    Array.from({ length: 10 }, (_, n) => [`k${n}`, { n: n < textCount ? `${n}` : n }]);
  await bucket.putMany([...rows(6), ["other", {}]]);
  using emitted = spyOn(process, "emitWarning").mockImplementation(() => undefined);
  const finding = 'the field "n" has the type number, but 6 of 10 sampled values have a string there';
  expect((await bucket.indexes.create("by", { fields: { n: "number" } })).warning).toStartWith(finding);
  expect(emitted.mock.calls).toEqual([[expect.stringContaining(finding)]]);
  const command = "FT.CREATE ft ON JSON SCHEMA $.n AS n NUMERIC";
  expect(await runMain(["cli", "--target", served.client, "--bucket", "imported", "-c", command])).toMatchObject({
    code: 0,
    out: "OK\n",
    err: expect.stringContaining(finding),
  });
  await bucket.putMany(rows(5));
  expect((await bucket.indexes.list()).map(({ warning }) => warning)).toEqual([undefined, undefined]);
});

test("a migration keeps the digits of long numbers, and new calls refuse what they would ignore", async () => {
  const bucket = await indexed("digits");
  await resp.ask('SET a {"id":9007199254740993,"text":"9007199254740992","z":2}');
  await bucket.migrate((old) => ({ ...old, z: 3 }));
  expect(await resp.ask("GET a")).toBe('{"id":9007199254740993,"text":"9007199254740992","z":3}');
  await resp.ask("SET a [9007199254740993,9007199254740992]");
  await expect(bucket.migrate((old) => [...old, 1])).rejects.toThrow('to one number (key "a")');
  await expect(bucket.count({ where: { z: 3 } })).rejects.toThrow("count has no option 'where'");
  await expect(bucket.setPath("a", "", 5)).rejects.toThrow("invalid path");
});

test("an exact value is found through an index that ignores case, and other indexes keep their queries", async () => {
  await using db = await open({ path: ":memory:" });
  const members = db.bucket("0");
  const mail = { type: "string", caseSensitive: false };
  await members.indexes.create("byMail", { fields: { mail } });
  await members.putMany(["Änn@x", "änn@x", "Bob@x"].map((mail, at) => [`k${at}`, { mail, team: "a", rank: -at }]));
  const found = async (where) => {
    const { index, entries } = await members.find({ where });
    return `${index} ${entries.map(({ key }) => key)}`;
  };
  expect([await found({ mail: { eq: "Änn@x" } }), await found({ mail: "bob@x" })]).toEqual(["byMail k0", "byMail "]);
  expect(await members.find({ where: { mail: is({ in: ["änn@x", "Bob@x"] }) } }).count()).toBe(2);
  await expect(found({ mail: is({ startsWith: "B" }) })).rejects.toThrow("name it in the option index");
  await members.indexes.create("byTeam", { fields: { team: "string", rank: "number" } });
  expect(await found({ mail: is({ in: ["Änn@x", "änn@x"] }), team: is({ gte: "a" }) })).toBe("byTeam k1,k0");
});
