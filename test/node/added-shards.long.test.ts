/** Backups, pins, sessions and recovery of a database that gets more shards. */
import { expect, spyOn, test } from "bun:test";
import { join } from "node:path";
import { Identity } from "../../src/cluster/members/identity.ts";
import { EnvelopeError } from "../../src/core/errors.ts";
import { CommandType } from "../../src/record/command-format.ts";
import { encodeShardsChange } from "../../src/record/system/added-shards-format.ts";
import { cli, contents, serve } from "../cli/import/served-database.ts";
import { temporaryDirectory } from "../cli/run-main.ts";
import { until } from "../until.ts";
import { outcome, serveGrowing } from "./growing-database.ts";

const pairs = (count: number, value: string) => Array.from({ length: count }, (_, i) => [`key${i}`, value]).flat();
const ELEMENTS = Array.from({ length: 300 }, (_, i) => `${i}`.padEnd(100));

test("backups of a grown database show the count at birth, and restore every key, page and record", async () => {
  using directory = temporaryDirectory();
  await using server = await serveGrowing({ shards: 2 });
  const { database, ask } = server;
  await ask("MSET", ...pairs(50, "old"));
  await server.grow(5);
  await database.buckets.create("trail", { integrity: "ledger" });
  await Promise.all(Array.from({ length: 1100 }, (_, i) => database.bucket("trail").add(`t${i}`, i)));
  await ask("BUCKET", "CREATE", "wide");
  await ask("USE", "wide");
  await ask("MSET", ...pairs(600, "v".repeat(2000)));
  for (let list = 0; list < 10; list++) await ask("RPUSH", `list${list}`, ...ELEMENTS);
  expect((await ask("BACKUP", "TOPOLOGY"))[0]).toBe("2");
  const [byTool, embedded] = [join(directory.path, "tool"), join(directory.path, "embedded")];
  expect(await server.cli("backup", byTool)).toMatchObject({ code: 0 });
  expect((await database.backup(embedded)).keys).toBe(50 + 1100 + 610);
  const { root } = await database.bucket("trail").ledger.info();
  for (const location of [byTool, embedded]) {
    await using copy = await serveGrowing({ shards: 1 });
    expect(await copy.cli("restore", location)).toMatchObject({ code: 0 });
    expect(copy.node.catalog.ref("wide")).toMatchObject({ shard: 0, width: 1 });
    expect(await contents(copy.database, "0")).toEqual(await contents(database, "0"));
    expect((await copy.database.bucket("trail").ledger.info()).root).toBe(root);
    await copy.ask("USE", "wide");
    expect(await copy.ask("DBSIZE")).toBe("610");
    for (let list = 0; list < 10; list++) expect(await copy.ask("LRANGE", `list${list}`, "0", "-1")).toEqual(ELEMENTS);
  }
});

test("the archive notes the gap of a growth, and then logs the new shards", async () => {
  using directory = temporaryDirectory();
  await using server = await serveGrowing({ shards: 2 });
  const archive = async () => {
    const { code, out, err } = await server.cli("backup", "archive", directory.path);
    expect(code).toBe(0);
    return out + err;
  };
  await archive();
  const pin = await server.ask("BACKUP", "PIN", "60000", "KEEPLATER");
  await server.grow(4);
  expect(await server.ask("BACKUP", "RENEW", pin, "60000")).toStartWith("-NOPIN");
  await server.ask("BUCKET", "CREATE", "wide");
  await server.ask("USE", "wide");
  await server.ask("MSET", ...pairs(40, "first"));
  expect(await archive()).toContain("the archive has a gap");
  await server.ask("MSET", ...pairs(30, "second"));
  expect(await archive()).not.toContain("gap");
  await using copy = await serve();
  expect(await copy.cli("restore", directory.path, "--to-time", "latest")).toMatchObject({ code: 0 });
  expect(await contents(copy.database, "wide")).toEqual(await contents(server.database, "wide"));
});

test("a restore into more shards keeps the unique index of a spread bucket", async () => {
  using directory = temporaryDirectory();
  await using source = await serveGrowing({ shards: 1 });
  await source.database.buckets.create("users");
  await source.database.buckets.create("one", { placement: "single" });
  await source.database.bucket("one").indexes.create("mail", { fields: { mail: "string" }, unique: true });
  const { buckets } = source.node.coordinator;
  const names = ["users", "0"];
  for (const name of names) {
    await outcome(buckets.alter(name, { indexes: buckets.ref("one").indexes }));
    await source.database.bucket(name).put("a", { mail: "x" });
  }
  await source.database.backup(directory.path);
  await using copy = await serve({ shards: 3 });
  expect(await copy.cli("restore", directory.path)).toMatchObject({ code: 0 });
  for (const name of names)
    await expect(copy.database.bucket(name).put("b", { mail: "x" })).rejects.toMatchObject({ code: "DUPLICATE" });
});

test("pins, sessions, histories and indexes from before a growth keep working", async () => {
  await using server = await serveGrowing({ shards: 2 });
  const { database, ask } = server;
  const { moments, clients, interactive } = server.node.coordinator;
  const bucket = database.bucket("0");
  await bucket.indexes.create("n", { fields: { n: "number" } });
  await ask("BUCKET", "ALTER", "0", "HISTORY", "1h");
  await bucket.putMany(Array.from({ length: 20 }, (_, n) => [`k${n}`, { n }] as const));
  const moment = await outcome(moments.take({ leaseMs: 60_000 }));
  const pin = await ask("BACKUP", "PIN", "60000");
  const session = await outcome(clients.openSession("", 60_000));
  await server.grow(4);
  const answer = (start) => new Promise((resolve) => start(resolve));
  const count = (view) =>
    answer((done) =>
      view.count(
        { name: "0" },
        { prefix: new Uint8Array(0), lower: null, upper: null },
        { resolve: (_, result) => done(result) },
        0,
      ),
    );
  await outcome(moments.renew(moment, 60_000));
  for (const view of [moments.at(moment.stamp), moments.history(moment.stamp)])
    expect(await count(view)).toEqual({ kind: "integer", value: 20n });
  expect(await ask("BACKUP", "PROBE", pin, "-", "1")).toBe("\x01\x01");
  expect((await bucket.find({ orderBy: "n" })).entries).toHaveLength(20);
  expect(await answer((done) => interactive.settle({ session, sequence: 1 }, done))).toEqual({
    kind: "integer",
    value: 0n,
  });
  await outcome(clients.closeSession(session));
  await database.buckets.create("wide");
  await Promise.all(Array.from({ length: 20 }, (_, n) => database.bucket("wide").increment(`k${n}`)));
  expect(await ask("CONFIG", "GET", "shards")).toEqual(["shards", "4"]);
});

test("too little memory or disk space is refused, and nothing is logged", async () => {
  using directory = temporaryDirectory();
  await using server = await serveGrowing({ path: directory.path, shards: 1, memoryBytes: 512 * 2 ** 20 });
  const { membership, environment, members } = server.node;
  await expect(outcome(membership.shards.add(1000))).rejects.toThrow("has too little memory for 1000 shards");
  using _full = spyOn(environment.disk, "freeBytes").mockReturnValue(1000);
  await expect(outcome(membership.shards.add(2))).rejects.toThrow("has too little disk space for 2 shards");
  expect(members.shardCount).toBe(1);
});

test("a recovery takes over the shards that its node had not opened", async () => {
  using directory = temporaryDirectory();
  const { path } = directory;
  let name = "";
  {
    using _refusing = spyOn(Identity.prototype, "saveAddedShards").mockImplementation(() => {
      throw new EnvelopeError("DISKFULL", "the disk is full");
    });
    await using server = await serveGrowing({ path, shards: 1 });
    const { members, coordinator, membership, identity } = server.node;
    name = identity.nodeName;
    await until(() => members.catalogList.replicationFactor);
    const change = encodeShardsChange({ version: members.version, count: 2, voters: [[7]] });
    coordinator.dispatcher.command(0, CommandType.changeShards, new Uint8Array(0), change, () => {});
    await until(() => membership.shards.obstacle()?.includes("cannot record the new shards: the disk is full"));
  }
  expect(await cli("cluster", "recover", name, path)).toMatchObject({ code: 0 });
  await using recovered = await serveGrowing({ path });
  await until(() => recovered.node.coordinator.status.shardCount === 2);
});
