/** Quorum buckets through every port of one node. test/process/ports/quorum-levels.test.ts has several nodes. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { settingsOf } from "../../src/client/settings.ts";
import { openSocketChannel } from "../../src/client/transport/open-socket.ts";
import { RetryingCaller } from "../../src/client/transport/retrying-caller.ts";
import { connect, type Database } from "../../src/client.ts";
import { COMMANDS_ON_KEYS } from "../../src/server/commands.ts";
import { temporaryDirectory } from "../cli/run-main.ts";
import { RespPeer } from "../cluster/changes/resp-peer.ts";
import { basic, linesOf, requester, type Served, serve, until } from "./http/served.ts";

const REFUSED = "needs one order of writes, which a quorum bucket does not have; use ";
const UNKNOWN_LEVEL = 'unknown level "two"; a level is one, quorum, local_quorum or all';

let served: Served;
let client: Database;

const peerOf = ({ client }: Served) => new RespPeer(Number(client.split(":")[1]));
const grpc = (method: string, message: object) => served.ask(`POST /envelopedb.v1.Database/${method}`, message);
const keysOf = async (entries: AsyncIterable<{ key: string }>) =>
  (await Array.fromAsync(entries)).map(({ key }) => key);
const failureOf = (call: () => unknown) => Promise.try(call).then(() => "no error", String);

beforeAll(async () => {
  served = await serve({}, { logLevel: "silent" });
  await served.database.buckets.create("q", { consistency: "quorum" });
  using resp = peerOf(served);
  await resp.ask("BUCKET NUMBER q 3", "SET r 1", "USE q", "SET k 1");
  client = await connect({ nodes: [served.client] });
});
afterAll(async () => {
  await client.close();
  await served.database.close();
});

async function expectUnchanged(): Promise<void> {
  for (const [name, key] of [
    ["q", "k"],
    ["0", "r"],
  ]) {
    const entries = await Array.fromAsync(client.bucket(name).scan());
    expect(entries.map(({ key, value, expiresAt }) => [key, value, expiresAt])).toEqual([[key, 1, null]]);
  }
}

/** The commands of a new connection in the quorum bucket, and the name in the refusal. */
// biome-ignore format: a table
const RESP_REFUSALS = [
  ...["GETDEL k", "GETSET k 2", "SETNX n 2", "ADD n 2", "APPEND k 2", "SETRANGE k 0 2", "SETBIT k 0 1", "INCR k", "DECR k",
    "INCRBY k 2", "DECRBY k 2", "INCRBYFLOAT k 2", "BITFIELD k SET u8 0 1", "BITOP NOT n k", "RENAME k n", "RENAMENX k n",
    "COPY k n", "MOVE k 0", "MSETNX a 1 b 2", "WATCH k", "SWAPDB 0 3", "GETEX k EX 5", "EVAL return(1) 0",
    "EVAL_RO return(1) 0", "EVALSHA abc 0", "PROVE k", "ROOT", "LEDGER INFO", "EXPIRE k 5 NX"]
    .map((command) => [command, command.split(" ")[0]]),
  ...COMMANDS_ON_KEYS.filter(({ isWrite, collection }) => isWrite && collection !== undefined)
    .map(({ name, arity }) => [name + " 1".repeat(Math.abs(arity) - 1), name.toUpperCase()]),
  ["XGROUP CREATE n g 0 MKSTREAM", "XGROUP"],
  ["JSON.SET k $.a 2", "JSON.SET"], ["JSON.DEL k $.a", "JSON.DEL"], ["JSON.FORGET k $.a", "JSON.FORGET"],
  ["JSON.NUMINCRBY k $.a 2", "JSON.NUMINCRBY"], ["JSON.ARRAPPEND k $.a 2", "JSON.ARRAPPEND"],
  ...["MERGE k $ 1", "CLEAR k", "TOGGLE k $", "NUMMULTBY k $ 2", "STRAPPEND k 1", "ARRINSERT k $ 0 1", "ARRPOP k", "ARRTRIM k $ 0 0"]
    .map((command) => [`JSON.${command}`, `JSON.${command.split(" ")[0]}`]),
  ["JSON.MSET k $ 1 n $ 2", "JSON.MSET"],
  ["SET k 2 IFEQ 1", "IFEQ"], ["DELIFEQ k 1", "DELIFEQ"],
  ["SET n 2 NX", "NX"], ["SET k 2 GET", "GET"], ["SET k 2 KEEPTTL", "KEEPTTL"],
  ["MULTI; SET k 2; EXEC", "MULTI"], ["MULTI; MSET k 2 n 2; EXEC", "MULTI"], ["BEGIN; SET k 2; COMMIT", "BEGIN"],
  ["SELECT 0; MULTI; SET r 2; USE q; SET k 2; EXEC", "MULTI"], ["SELECT 0; BEGIN; SET r 2; SELECT 3; SET k 2; COMMIT", "BEGIN"],
  ["SELECT 0; COPY r n DB 3", "COPY"], ["SELECT 0; MOVE r 3", "MOVE"], ["SUNION k n", "collections"],
  ["SELECT 0; EVAL redis.call('select',3);redis.call('set','k',2) 0", "script"],
  ["VERSIONS k", "history"], ["READ AT TIME -1s GET k", "history"], ["READ AT TIME -1s SCAN 0", "history"],
  ["HELLO 3; CLIENT TRACKING ON", "TRACKING"], ["SELECT 0; HELLO 3; CLIENT TRACKING ON; USE q; GET k", "TRACKING"],
  ["SUBSCRIBE __keyevent@3__:set", "notification"], ["SELECT 0; PSUBSCRIBE __keyspace@q__:*", "notification"],
  ["PSUBSCRIBE __keyspace@*__:*", "notification"],
];

test.each(RESP_REFUSALS)("RESP refuses %s, and does nothing", async (commands, name) => {
  using resp = peerOf(served);
  const all = ["USE q", ...commands.split("; ")];
  resp.send(...all);
  const refusal = (await resp.take(all.length)).find((reply) => reply.includes(REFUSED));
  expect(refusal?.split(REFUSED)[0]).toContain(name);
  await expectUnchanged();
});

test("the table has every write on keys that a quorum bucket does not execute", () => {
  const tried = new Set(RESP_REFUSALS.map(([, name]) => name.toLowerCase()));
  const others = COMMANDS_ON_KEYS.filter(({ isWrite, name }) => isWrite && !tried.has(name)).map(({ name }) => name);
  expect(others.sort().join(" ")).toBe("del expireat mset msetex persist pexpire pexpireat psetex set setex unlink");
});

// biome-ignore format: a table
const CALL_REFUSALS: [string, (db: Database) => unknown][] = [
  ["condition", (db) => db.bucket("q").put("n", 2, { ifAbsent: true })],
  ["condition", (db) => db.bucket("q").put("k", 2, { ifVersion: 1n })],
  ["condition", (db) => db.bucket("q").delete("k", { ifValue: 1 })],
  ["condition", (db) => db.bucket("q").update("k", () => 2)],
  ["old value", (db) => db.bucket("q").swap("k", 2)],
  ["GETDEL", (db) => db.bucket("q").take("k")],
  ["counter", (db) => db.bucket("q").increment("k")],
  ["APPEND", (db) => db.bucket("q").append("k", "2")],
  ["SETRANGE", (db) => db.bucket("q").call("setrange", "k", [0, "2"])],
  ["HSET", (db) => db.bucket("q").asHash("n").set("a", 1)],
  ["LPOP", (db) => db.bucket("q").call("lpop", "n")],
  ["ADD", (db) => db.bucket("q").add("n", 2)],
  ["atomic batch", (db) => db.bucket("q").batch().put("k", 2).put("n", 2).commit({ atomic: true })],
  ["transaction", (db) => db.transaction((tx) => tx.bucket("q").get("k"))],
  ["transaction", (db) => db.transaction((tx) => tx.lock(["k"], { bucket: "q" }))],
  ["transaction", (db) => db.transaction((tx) => keysOf(tx.bucket("q").scan()))],
  ["transaction", (db) => db.transaction((tx) => Promise.all([tx.bucket("0").put("r", 2), tx.bucket("q").put("k", 2)]))],
  ["watch", (db) => db.bucket("q").watch("k").ready],
  ["history", (db) => db.bucket("q").versions("k").next()],
  ["history", (db) => db.bucket("q").at(Date.now()).get("k")],
  ["history", (db) => db.bucket("q").changes(Date.now() - 10).next()],
  ["proof", (db) => db.bucket("q").prove("k")],
  ...[(past) => past.get("k"), (past) => past.count(), (past) => keysOf(past.scan())].map((read) => ["snapshot", async (db) => {
    await using snapshot = await db.snapshot();
    await read(snapshot.bucket("q"));
  }]),
];

test.each(CALL_REFUSALS)("the libraries refuse call %#, which needs a %s, and do nothing", async (name, call) => {
  for (const db of [client, served.database])
    expect(await failureOf(() => call(db))).toMatch(new RegExp(`${name}.* ${REFUSED}`));
  await expectUnchanged();
});

test("REST and gRPC refuse what needs one order", async () => {
  const put = { type: "put", value: "2" };
  const operations = [
    { ...put, bucket: "0", key: "r" },
    { ...put, bucket: "q", key: "k" },
  ];
  const answers = [
    await served.ask("PUT /v1/buckets/q/keys/k", "2", { "if-match": "*" }),
    await served.ask("POST /v1/buckets/q/keys/k/increment", {}),
    await served.ask("POST /v1/buckets/q/batch", { operations: [operations[1]], atomic: true }),
    await served.ask("POST /v1/transactions", { operations }),
    await served.ask("POST /v1/transactions", { operations: operations.toReversed() }),
    await grpc("Transact", { bucket: "q", operations: [{ delete: { key: btoa("k") } }] }),
    await grpc("History", { bucket: "q", key: btoa("k") }),
  ];
  for (const { status, text } of answers) expect([status, text]).toEqual([400, expect.stringContaining(REFUSED)]);
  await expectUnchanged();
});

test("synchronous reads are refused, because they would read the Raft shards", () => {
  const bucket = served.database.bucket("q");
  expect(() => bucket.getSync("k")).toThrow("getSync or scanSync needs one order");
  expect(() => [...bucket.scanSync()]).toThrow("getSync or scanSync needs one order");
});

test.each(["client", "embedded"])("the %s library reads, writes and scans", async (name) => {
  const db = name === "client" ? client : served.database;
  await db.buckets.create(name, { consistency: "quorum" });
  const bucket = db.bucket(name, name === "client" ? { level: "one" } : {});
  const keys = Array.from({ length: 600 }, (_, i) => `k${1000 + i}`);
  await bucket.putMany(
    keys.map((key) => [key, { key }]),
    { level: "all" },
  );
  await bucket.batch().put("x", [1], { ttlMs: 60_000 }).put("y", 2).delete("y").commit({ level: "local_quorum" });
  expect([await bucket.get("x"), await bucket.getMany(["y", "x"]), await bucket.path("k1007", "key")]).toEqual([
    [1],
    [undefined, [1]],
    "k1007",
  ]);
  expect([
    await bucket.persist("x"),
    await bucket.ttl("x"),
    await bucket.expire("x", new Date(1000)),
    await bucket.has("x"),
  ]).toEqual([true, null, true, false]);
  expect(await keysOf(bucket.scan())).toEqual(keys);
  expect(await keysOf(bucket.scan({ prefix: "k100", reverse: true, limit: 2 }))).toEqual(["k1009", "k1008"]);
  expect(await keysOf(bucket.scan({ start: "k1100", end: "k1102", level: "all" }))).toEqual(["k1100", "k1101"]);
  const parts = await Promise.all(Array.from({ length: 64 }, (_, partition) => keysOf(bucket.scan({ partition }))));
  expect(parts.flat().sort()).toEqual(keys);
  const rest = await served.ask(`GET /v1/buckets/${name}/keys?partition=7&level=one`);
  expect(linesOf(rest).map(({ key }) => key)).toEqual(parts[7]);
  using resp = peerOf(served);
  expect(await resp.ask(`USE ${name}`, "SCAN 0 PARTITION 7 COUNT 1000")).toBe(`0 ${parts[7].join(" ")}`);
  expect(await resp.ask("JGET k1001 key")).toBe("k1001");
});

test("every port has the same errors for an unknown level, an invalid partition, and a Raft bucket", async () => {
  using resp = peerOf(served);
  const rest = async (line: string, body?: unknown) => (await served.ask(line, body)).json?.error?.message;
  const errors = async (bucket: string, level: string) => [
    ...(await Promise.all(
      [client, served.database].flatMap((db) => [
        failureOf(() => db.bucket(bucket).put("k", 2, { level })),
        failureOf(() => db.bucket(bucket, { level }).delete("r")),
        failureOf(() => db.bucket(bucket).batch().put("a", 1).put("b", 1).commit({ level, atomic: true })),
      ]),
    )),
    await rest(`PUT /v1/buckets/${bucket}/keys/k?level=${level}`, "2"),
    await rest(`PUT /v1/buckets/${bucket}/keys/r/ttl?level=${level}`, { ttlMs: 5 }),
  ];
  for (const error of [
    ...(await errors("q", "two")),
    await resp.ask("WRITE LEVEL two"),
    await rest("GET /v1/buckets/q/keys?level=two"),
  ])
    expect(error).toEndWith(UNKNOWN_LEVEL);
  for (const error of [...(await errors("0", "all")), await resp.ask("WRITE LEVEL all", "MSET a 1 b 1")])
    expect(error).toContain("cannot promise the level ALL");
  for (const [bucket, partition, message] of [
    ["q", 64, "from 0 to 63"],
    ["q", -1, "from 0 to 63"],
    ["0", 5, "only a quorum bucket has partitions"],
  ]) {
    for (const db of [client, served.database])
      expect(await failureOf(() => keysOf(db.bucket(bucket).scan({ partition })))).toContain(message);
    expect(await rest(`GET /v1/buckets/${bucket}/keys?partition=${partition}`)).toContain(message);
    expect(await resp.ask(`USE ${bucket}`, `SCAN 0 PARTITION ${partition}`)).toContain(message);
  }
  await expectUnchanged();
});

test("the level of one request does not reach the requests around it", async () => {
  await client.buckets.create("mixed");
  for (const db of [client, served.database]) {
    const bucket = db.bucket("mixed");
    // These follow a transaction over several shards, so they wait while the later ones arrive.
    const batch = Array.from("abcdefgh")
      .reduce((all, key) => all.put(key, 0), bucket.batch())
      .commit({ atomic: true });
    await Bun.sleep(0);
    const writes = [undefined, "all", "one", "all", undefined, "all"].map((level) => bucket.put("a", 1, { level }));
    const outcomes = await Promise.allSettled([batch, ...writes]);
    expect(outcomes.map(({ status }) => status[0]).join("")).toBe("ffrfrfr");
  }
});

test("a RESP connection shows its levels, and RESET clears them", async () => {
  using resp = peerOf(served);
  resp.send(
    "READ LEVEL ONE",
    "WRITE LEVEL all",
    "READ LEVEL",
    "WRITE LEVEL",
    "READ LEVEL default",
    "READ LEVEL",
    "RESET",
    "WRITE LEVEL",
    "SET r 1",
  );
  expect((await resp.take(9)).join(" ")).toBe("OK OK one all OK default RESET default OK");
});

test("rates, rights and the audit log apply as in other buckets, and a client learns only of its own buckets", async () => {
  using directory = temporaryDirectory();
  const own = await serve({ rateDelayMs: 0 }, { path: directory.path, shards: 1, logLevel: "silent" });
  await using db = own.database;
  using root = peerOf(own);
  await db.buckets.create("slow", { consistency: "quorum", rate: 1 });
  const answers = await Promise.all(Array.from({ length: 8 }, () => own.ask("PUT /v1/buckets/slow/keys/k", "1")));
  expect(new Set(answers.map(({ outcome }) => outcome))).toEqual(new Set(["200", "429 RATE_LIMITED"]));
  expect(answers.filter(({ status }) => status === 200).length).toBeWithin(1, 4);

  await root.ask("USER ADD root PASSWORD root-password ROLES admin,cluster", "AUTH root root-password");
  await root.ask("BUCKET CREATE q CONSISTENCY quorum", "USE q", "MSET a:1 1 b:1 2");
  expect(await root.ask("USER ADD ann PASSWORD ann-password GRANT q a:* read")).toBe("OK");
  const ann = requester(own.address, basic("ann", "ann-password"));
  const lines = ["GET keys/a:1?", "GET keys?prefix=a:&", "GET keys/b:1?", "GET keys?partition=1&", "DELETE keys/a:1?"];
  const statuses = [];
  for (const line of lines) statuses.push((await ann(`${line.replace(" ", " /v1/buckets/q/")}level=one`)).status);
  expect(statuses).toEqual([200, 200, 403, 403, 403]);
  const audit = () =>
    Array.from(new Bun.Glob("**/audit.log").scanSync({ cwd: directory.path, absolute: true }), (path) =>
      readFileSync(path, "utf8"),
    ).join("");
  await until(() => /"ann".*"q"/.test(audit()));
  expect(audit()).toMatch(/bucket.create q.*quorum/);

  const settings = settingsOf({ nodes: [own.client], user: "ann", password: "ann-password" });
  const caller = await RetryingCaller.connect(settings, (address, events) =>
    openSocketChannel(settings, address, events),
  );
  expect([caller.routes.isQuorum("q"), caller.routes.isQuorum("slow")]).toEqual([true, false]);
  await root.ask("USER SET ann GRANT slow * read");
  await until(() => caller.routes.isQuorum("slow"));
  await caller.close();
});

test("gRPC has levels and partitions", async () => {
  const put = { key: btoa("r"), value: btoa("2") };
  const refusals = [
    [await grpc("Put", { ...put, bucket: "0", level: "all" }), "cannot promise the level ALL"],
    [await grpc("Batch", { bucket: "0", operations: [{ put }], level: "all" }), "cannot promise the level ALL"],
    [await grpc("Get", { bucket: "q", key: btoa("k"), level: "two" }), "a level is one, quorum"],
  ];
  for (const [{ text }, message] of refusals) expect(text).toContain(message);
  expect((await grpc("Get", { bucket: "q", key: btoa("k"), level: "ONE" })).json.value).toBe(btoa("1"));
  const message = Buffer.from(JSON.stringify({ bucket: "q", partition: 64 }));
  const framed = Buffer.concat([Uint8Array.of(0, 0, 0, 0, message.length), message]);
  const scan = await served.ask("POST /envelopedb.v1.Database/Scan", framed, {
    "content-type": "application/connect+json",
  });
  expect(scan.text).toContain("from 0 to 63");
});
