/** The promises of `salvage` one by one. The campaign beside this file tries random damage. */
import { expect, test } from "bun:test";
import { cpSync, existsSync, mkdirSync, readFileSync, renameSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { open, salvage } from "../../../src/embedded.ts";
import { pinoLog } from "../../../src/env/pino-log.ts";
import { realEnvironment } from "../../../src/env/real-environment.ts";
import { settingsFrom } from "../../../src/node/config.ts";
import { startNode } from "../../../src/node/start-node.ts";
import { bytes, connect } from "../../../src/client.ts";
import { cli, contents, plain, respClient, serve } from "../../cli/import/served-database.ts";
import { fingerprint } from "../../cli/shard-directory.ts";
import { freePorts } from "../../process/free-ports.ts";
import { until } from "../../until.ts";
import { directories, faultsIn, filesIn, findingsIn, flipAt } from "./damage-case.ts";
import { KEY, PASSWORD, SMALL } from "./sample-database.ts";

function keysOfKind(report: string, kind: string): string[] {
  return findingsIn(report).flatMap((finding) => (finding.kind === kind ? [finding.key] : []));
}

const SILENT = { debug() {}, info() {}, warn() {}, error() {} };

/** Each value fills a block, so that damage hits only the chosen keys. */
const padded = (text: string): string => text.padEnd(5000, ".");

async function start(given: object, log = pinoLog("error", {})) {
  const settings = { client: "127.0.0.1:0", http: "127.0.0.1:0", peer: "127.0.0.1:0", workers: 0, compactors: 0 };
  const node = await startNode(settingsFrom({ ...SMALL, ...settings, ...given }, "test", 1), realEnvironment(log));
  return { address: node.clientAddress, [Symbol.asyncDispose]: () => node.stop() };
}

test("an older value does not surface, and doubts follow the log", async () => {
  using paths = directories();
  const { live, from, to } = paths;
  await using server = await serve({ path: live });
  const script = "return redis.call('SET', KEYS[2], redis.call('GET', KEYS[1]) .. '!')";
  const lines = [
    [
      "MSET",
      "a",
      padded("a"),
      "m1",
      "old",
      "m2",
      "old",
      "m3",
      "1",
      "m4",
      "old",
      "m5",
      "old",
      "m6",
      "old",
      "z",
      "sound",
    ],
    ["FLUSH"],
    ["MSET", "a", padded("a2"), "m1", "HIT", "m3", "5", "m4", "new", "m5", "new", "m6", "new"],
    ["DEL", "m2"],
    ["FLUSH"],
    ["INCR", "m3"],
    ["COPY", "m1", "copied"],
    ["APPEND", "copied", "+"],
    ["RENAME", "m4", "renamed"],
    ["SET", "m2", "again", "NX"],
    ["EVAL", script, "2", "m1", "scripted"],
    ["SET", "m5", "rewritten"],
    ["DEL", "m6"],
    ["COPY", "z", "z2"],
  ];
  for (const line of lines) expect(await server.ask(...line)).not.toStartWith("-");
  cpSync(live, from, { recursive: true });
  flipAt(from, ".sst", "HIT");
  const before = fingerprint(from);
  const { code, out } = await cli("salvage", from, to);
  expect([code, out]).toEqual([1, expect.stringContaining("doubtful keys, left out (--keep-doubtful keeps them): 7")]);
  const doubtful = ["copied", "m1", "m2", "m3", "m4", "renamed", "scripted"];
  expect(keysOfKind(`${to}.report.jsonl`, "doubtful")).toEqual(doubtful);
  await using database = await open({ path: to });
  expect(await contents(database, "0")).toEqual([`a=${padded("a2")}`, "m5=rewritten", "z=sound", "z2=sound"]);
  const kept = await salvage(from, `${to}2`, { keepDoubtful: true });
  expect(keysOfKind(kept.report, "doubtful")).toEqual(doubtful);
  await using other = await open({ path: `${to}2` });
  expect(await contents(other, "0")).toEqual(expect.arrayContaining(["m1=old", "m3=2", "copied=old+", "renamed=old"]));
  expect(fingerprint(from)).toEqual(before);
});

test("a command that the node has refused for a quarantine is not executed unnoticed", async () => {
  using paths = directories();
  const { live, from, to } = paths;
  {
    await using server = await serve({ path: live, ...SMALL });
    await server.ask("MSET", "count", "1", "damaged", padded("HIT"));
    await server.ask("FLUSH");
  }
  flipAt(live, ".sst", "HIT");
  await using server = await serve({ path: live, ...SMALL, log: SILENT });
  expect(await server.ask("GET", "damaged")).toStartWith("-IOERR");
  const isRefused = (await server.ask("INCR", "count")) !== "2";
  cpSync(live, from, { recursive: true });
  const { report } = await salvage(from, to);
  await using database = await open({ path: to, ...SMALL });
  const count = await database.bucket("0").get("count");
  expect(keysOfKind(report, "doubtful").includes("count") || count === (isRefused ? 1 : 2)).toBe(true);
});

test.each([
  ["one block", ["lost"], ["lost"]],
  ["two blocks, between which keys fail too", ["lost", "other"], ["lost", "middle"]],
  ["a value file", ["lost"], ["lost", "middle"]],
])("only commands that needed the damage make keys doubtful: %s", async (damage, hits, refused) => {
  using paths = directories();
  const { live, from, to } = paths;
  const isTable = damage.includes("block");
  const options = { ...SMALL, separateValueBytes: isTable ? 2 ** 20 : 2048, log: SILENT };
  {
    await using server = await serve({ path: live, ...options });
    const members = server.database.bucket("1");
    await members.indexes.create("byEmail", { fields: { email: "string" }, unique: true });
    await members.put("ann", { email: "ann" });
    await server.ask("MSET", "count", "1", "edge", "".padEnd(isTable ? 5000 : 1));
    for (const key of ["lost", "middle", "other"]) await server.ask("SET", key, padded(`HIT ${key}`));
    for (let i = 0; i < (isTable ? 0 : 4); i++) await server.ask("SET", "filler", "".padEnd(60_000));
    await server.ask("RPUSH", "list", "a");
    await server.ask("FLUSH");
  }
  for (const key of hits) flipAt(live, isTable ? ".sst" : ".evp", `HIT ${key}`);
  {
    await using server = await serve({ path: live, ...options });
    for (const key of hits) expect(await server.ask("GET", key)).toStartWith("-IOERR");
    await server.ask("FLUSH");
    const members = server.database.bucket("1");
    await members.put("bob", { email: "bob" });
    await expect(members.put("ann", { email: "bob" })).rejects.toThrow("nothing was done");
    expect([await server.ask("INCR", "count"), await server.ask("RPUSH", "list", "b")]).toEqual(["2", "2"]);
    for (const key of refused) expect(await server.ask("APPEND", key, "!")).toStartWith("-IOERR");
    cpSync(live, from, { recursive: true });
  }
  expect(keysOfKind((await salvage(from, to)).report, "doubtful")).toEqual(refused);
  await using server = await serve({ path: to, ...options });
  expect([await server.ask("GET", "count"), await server.ask("LLEN", "list")]).toEqual(["2", "2"]);
  expect(await contents(server.database, "1")).toEqual(['ann={"email":"ann"}', 'bob={"email":"bob"}']);
});

test("a put that a unique index has refused for its type stays refused", async () => {
  using paths = directories();
  const { live, from, to } = paths;
  await using server = await serve({ path: live });
  await server.database.bucket("0").indexes.create("byEmail", { fields: { email: "string" }, unique: true });
  expect(await server.ask("SET", "ann", '{"email":"ann"}')).toBe("OK");
  expect(await server.ask("SET", "ann", '{"email":9}')).toStartWith("-");
  cpSync(live, from, { recursive: true });
  await salvage(from, to);
  await using salvaged = await open({ path: to });
  expect(await salvaged.bucket("0").get("ann")).toEqual({ email: "ann" });
});

test("a put that was refused because the holder of its unique value is lost is doubtful", async () => {
  using paths = directories();
  const { live, from, to } = paths;
  {
    await using server = await serve({ path: live });
    const members = server.database.bucket("0");
    await members.indexes.create("byEmail", { fields: { email: "string" }, unique: true });
    for (const email of ["ann", "bob", "eve"]) await members.put(email, { email, note: padded(`HIT ${email}`) });
    await server.ask("FLUSH");
  }
  flipAt(live, ".sst", "HIT bob");
  await using server = await serve({ path: live, log: SILENT });
  expect(await server.ask("GET", "bob")).toStartWith("-IOERR");
  await server.ask("FLUSH");
  expect(await server.ask("SET", "new", '{"email":"new"}')).toBe("OK");
  expect(await server.ask("SET", "twin", '{"email":"bob"}')).toStartWith("-");
  cpSync(live, from, { recursive: true });
  expect(keysOfKind((await salvage(from, to)).report, "doubtful")).toEqual(["twin"]);
});

test.each([
  ["the header of a table", 260],
  ["another value in their file", 2],
  ["another value in their file", 260],
])("acknowledged commands that a start has refused for %s are executed or reported: %i", async (damage, count) => {
  using paths = directories();
  const { live, from, to } = paths;
  const isTable = damage.includes("table");
  const keys = Array.from({ length: count }, (_, at) => `key ${1000 + at}`);
  const value = (start: string): string => start.padEnd(isTable ? 10 : 300, ".");
  const options = { ...SMALL, memtableBytes: 4 << 20, segmentBytes: 1 << 20, separateValueBytes: 256, log: SILENT };
  {
    await using server = await serve({ path: live, ...options });
    // The records of the shard get a table of their own. The node writes those of its members soon after its start.
    const newestTable = () =>
      readFileSync(
        join(
          live,
          filesIn(live).findLast((name) => name.endsWith(".sst")),
        ),
      );
    do {
      await server.ask("FLUSH");
      await Promise.all(["HIT", ...keys].map((key) => server.ask("SET", key.toLowerCase(), value(key))));
      for (let i = 0; i < (isTable ? 0 : 20); i++) await server.ask("SET", "filler", "".padEnd(60_000));
      await server.ask("FLUSH");
    } while (isTable && newestTable().includes("member"));
    // The values leave the log in the background. A start would refuse damage in the log itself.
    if (!isTable) await until(() => !existsSync(join(live, "shard-0000/00000001.evp")));
    await Bun.sleep(2);
    await Promise.all(["hit", ...keys].map((key) => server.ask("APPEND", key, "!")));
    cpSync(live, from, { recursive: true });
  }
  flipAt(from, isTable ? ".sst" : ".evp", isTable ? "EDB.sst" : "HIT.");
  const doubtfulIn = async (path: string): Promise<string[]> =>
    keysOfKind((await salvage(path, `${path}.new`)).report, "doubtful").filter((key) => key !== "hit");
  {
    await using server = await serve({ path: from, ...options });
    cpSync(from, to, { recursive: true });
    await Bun.sleep(2);
    await server.ask("SET", keys.pop(), "again");
    await server.ask("FLUSH");
  }
  if (count === 2) expect(await doubtfulIn(to)).toEqual([]);
  expect(await doubtfulIn(from)).toEqual(keys);
});

test.each(["none", "zstd"])("the blocks after zeros over the start of a table are found: %s", async (compression) => {
  using paths = directories();
  const { from, to } = paths;
  const entries = Array.from({ length: 2000 }, (_, at) => [`key ${1000 + at}`, `${Bun.hash(String(at))}`.repeat(3)]);
  {
    await using server = await serve({ path: from, compression });
    await server.database.bucket("0").putMany(entries);
    await server.ask("FLUSH");
  }
  const path = join(
    from,
    filesIn(from).find((name) => name.endsWith(".sst")),
  );
  writeFileSync(path, readFileSync(path).fill(0, 0, 8192));
  const { keyCount, report } = await salvage(from, to);
  expect(keyCount).toBeWithin(1700, 2000);
  const ranges = findingsIn(report).filter(({ kind, to }) => kind === "range" && to !== null);
  expect(ranges).toMatchObject([{ to: `key ${3000 - keyCount}` }]);
});

test("a shard's generation is found without its pointer, and a missing shard is named", async () => {
  using paths = directories();
  const { from, to } = paths;
  {
    await using server = await serve({ path: from, ...SMALL, shards: 2 });
    await server.ask("MSET", ..."a1b2c3d4e5f6");
    await server.ask("FLUSH");
  }
  const shard = join(from, "shard-0000");
  const names = filesIn(shard).filter((name) => /^\d/.test(name));
  mkdirSync(join(shard, "generation-00000001"));
  for (const name of names) renameSync(join(shard, name), join(shard, "generation-00000001", name));
  rmSync(join(from, "shard-0001"), { recursive: true });
  const { keyCount, report } = await salvage(from, to);
  expect(keyCount).toBeWithin(1, 6);
  expect(findingsIn(report).filter(({ kind }) => kind === "shard")).toMatchObject([{ shard: 1, time: null }]);
  expect(faultsIn(to)).toEqual([]);
});

test("a ledger ends at its last sound record, and a collection without a page is left out", async () => {
  using paths = directories();
  const { from, to } = paths;
  {
    await using server = await serve({ path: from });
    await server.database.buckets.create("ledger", { integrity: "ledger", batch: 2 });
    for (const key of "abcde") await server.database.bucket("ledger").add(key, padded(`value ${key}`));
    await server.ask("RPUSH", "list", ...[..."abcdef"].map((letter) => padded(`element ${letter}`)));
    await server.ask("FLUSH");
  }
  for (const text of ["value d", "element c"]) flipAt(from, ".sst", text);
  for (const [keepDoubtful, keys] of [
    [false, "abc"],
    [true, "abce"],
  ] as const) {
    const { report } = await salvage(from, to + keys, { keepDoubtful });
    expect(findingsIn(report).find(({ kind }) => kind === "ledger")).toMatchObject({ soundRecords: 3 });
    expect([keysOfKind(report, "doubtful"), keysOfKind(report, "collection")]).toEqual([["e"], ["list"]]);
    expect(faultsIn(to + keys)).toEqual([]);
    await using database = await open({ path: to + keys });
    const ledger = database.bucket("ledger");
    expect((await Array.fromAsync(ledger.ledger.records(), ({ key }) => key)).join("")).toBe(keys);
    expect(await ledger.add("next", 1)).toBe(keys.length);
  }
});

test("a database that has lost its users and a bucket's record requires a login, and keeps the keys", async () => {
  using paths = directories();
  const { from, to } = paths;
  const entries = Array.from({ length: 50 }, (_, at) => [`key ${at}`, padded("")]);
  {
    await using server = await serve({ path: from, ...SMALL, shards: 3, separateValueBytes: 2 ** 20 });
    await server.database.buckets.create("named");
    await server.database.buckets.empty("named");
    await server.ask("USER", "ADD", "root", "PASSWORD", PASSWORD, "ROLES", "admin,cluster");
    await server.ask("AUTH", "root", PASSWORD);
    await server.database.bucket("named").putMany(entries);
    await server.ask("FLUSH");
  }
  flipAt(from, ".sst", "argon2");
  const { findings } = await salvage(from, to);
  expect(findings).toMatchObject({ users: 2, bucket: 1 });
  {
    const advice: string[] = [];
    await using node = await start({ data: to }, { ...SILENT, error: (_, { next }) => advice.push(next) });
    using client = await respClient(node.address);
    expect(plain(await client.command("GET", "key"))).toStartWith("-");
    expect(plain(await client.command("AUTH", "root", PASSWORD))).toMatch(/^-TRYAGAIN .*--initial-user/);
    const login = connect({ nodes: [node.address], user: "root", password: PASSWORD, timeoutMs: 500 });
    await expect(login).rejects.toThrow("--initial-user");
    expect(advice).toEqual([expect.stringContaining("--initial-user")]);
  }
  writeFileSync(`${to}.password`, PASSWORD);
  await using node = await start({ data: to, initialUser: "admin", initialPasswordFile: `${to}.password` });
  await using database = await connect({ nodes: [node.address], user: "admin", password: PASSWORD });
  expect(await database.bucket("salvaged-65").getMany(entries.map(([key]) => key))).not.toContain(undefined);
});

test("a grown database with a quorum bucket loses nothing with its node.meta, manifests and table ends", async () => {
  using paths = directories();
  const { from, to } = paths;
  const entries = Array.from({ length: 300 }, (_, at) => [`key ${at}`, "v".repeat(100)]);
  const names = ["0", "1", "spread", "quorum"];
  {
    await using server = await serve({ path: from, compression: "zstd" });
    await server.database.buckets.create("spread");
    await server.database.buckets.create("quorum", { consistency: "quorum" });
    await server.database.grow(2);
    for (const name of names) await server.database.bucket(name).putMany(entries);
    await server.ask("FLUSH");
  }
  for (const name of filesIn(from)) if (/(node\.meta|shard-0001.*manifest)$/.test(name)) rmSync(join(from, name));
  flipAt(join(from, "shard-0000"), ".sst", "EDB.sst");
  flipAt(join(from, "shard-0001"), ".sst", "EDB.end");
  expect(await cli("salvage", from, to)).toMatchObject({ code: 0, out: expect.stringContaining("nothing was lost") });
  expect(faultsIn(to)).toEqual([]);
  await using database = await open({ path: to });
  for (const name of names)
    expect(await database.bucket(name).getMany(entries.map(([key]) => key))).not.toContain(undefined);
  await database.grow(3);
});

test("the member of a cluster becomes a single node", async () => {
  using paths = directories();
  const { from, to } = paths;
  const ports = await freePorts(2);
  const peers = ports.map((port, at) => ({ name: `m${at}`, address: `127.0.0.1:${port}` }));
  {
    const starting = peers.map(({ name, address }) => start({ id: name, data: from + name, peer: address, peers }));
    await using stack = new AsyncDisposableStack();
    const nodes = (await Promise.all(starting)).map((node) => stack.use(node));
    await using database = await connect({ nodes: nodes.map(({ address }) => address), timeoutMs: 60_000 });
    await database.buckets.create("quorum", { consistency: "quorum" });
    await database.bucket("quorum").put("key", 1, { level: "all" });
    await database.bucket("0").put("key", 2);
  }
  const { report } = await salvage(`${from}m1`, to);
  expect(findingsIn(report)).toEqual([{ kind: "note", what: expect.stringContaining("single node m1") }]);
  await using node = await start({ id: "m1", data: to });
  await using database = await connect({ nodes: [node.address] });
  expect([await database.bucket("quorum").get("key"), await database.bucket("0").increment("key")]).toEqual([1, 3]);
});

test.each(["2613755", "102c98d", "63f224b5", "f2535a4", "ada229a1"])(
  "a directory of %s is salvaged",
  async (commit) => {
    using paths = directories();
    const { from, to } = paths;
    const archive = Bun.file(join(import.meta.dir, `../../embedded/directory-${commit}.tar.gz`));
    await new Bun.Archive(await archive.bytes()).extract(from);
    expect(await salvage(from, to)).toMatchObject({ isComplete: true });
    expect(faultsIn(to)).toEqual([]);
    const everything = async (path: string) => {
      await using database = await open({ path, logLevel: "error" });
      const buckets = await database.buckets.list();
      const entriesOf = ({ name }) => Array.fromAsync(database.bucket(name, { codec: bytes }).scan({ versions: true }));
      return [buckets, await Promise.all(buckets.map(entriesOf))];
    };
    expect(await everything(to)).toEqual(await everything(from));
  },
);

test("bad arguments are refused before anything is written", async () => {
  using paths = directories();
  const { path, from, to } = paths;
  const options = { encryptionKey: KEY };
  {
    await using _database = await open({ path: from, ...options });
    await expect(salvage(from, to, options)).rejects.toMatchObject({ code: "DIRECTORY_IN_USE" });
  }
  const before = fingerprint(path);
  symlinkSync(from, `${from}.link`);
  const refusals = [
    [from, to, {}, "no encryption key"],
    [from, to, { encryptionKey: "8".repeat(64) }, "another key"],
    [from, from, options, "must lie outside"],
    [from, `${from}.link/new`, options, "must lie outside"],
    [from, to, { ...options, report: `${from}/report` }, "must lie outside"],
    [from, path, options, "the report must lie outside|not an empty directory"],
    [`${from}/shard-0000`, to, options, "not a data directory"],
    [`${from}.absent`, to, options, "no directory"],
    [from, to, { ...options, keepDoubtfull: true }, "no option"],
  ];
  for (const [old, fresh, given, message] of refusals)
    await expect(salvage(old, fresh, given)).rejects.toThrow(new RegExp(message));
  rmSync(`${from}.link`);
  expect([fingerprint(path), existsSync(to)]).toEqual([before, false]);
  expect(await cli("salvage", from, to)).toMatchObject({ code: 2, err: expect.stringContaining("-key-file") });
  writeFileSync(`${from}.key`, KEY, { mode: 0o600 });
  flipAt(from, "keys.meta", "EVPE");
  mkdirSync(to);
  expect(await cli("salvage", from, to, "--encryption-key-file", `${from}.key`)).toMatchObject({ code: 0 });
  await expect(open({ path: to })).rejects.toThrow("no encryption key");
});

test("an interrupted salvage leaves nothing that opens as a database", async () => {
  using paths = directories();
  const { live, from, to } = paths;
  {
    await using database = await open({ path: from });
    await database.bucket("0").put("key", 1);
  }
  const onProgress = () => {
    cpSync(to, live, { recursive: true });
    throw new Error("stopped");
  };
  await expect(salvage(from, to, { onProgress })).rejects.toThrow("stopped");
  const refusal = { code: "MISSING_FILE", message: expect.stringMatching(/interrupted salvage; remove it[^`]*$/) };
  await expect(open({ path: live })).rejects.toMatchObject(refusal);
  await expect(start({ data: live })).rejects.toMatchObject(refusal);
  await expect(salvage(live, `${to}2`)).rejects.toThrow("interrupted salvage");
  expect(await salvage(from, to)).toMatchObject({ isComplete: true, keyCount: 1 });
});

/** The keys are written in a scattered order, so a block of a new table spans many keys of the older ones. */
test("one flipped bit costs under 1,000 keys, and the heap does not grow with the keys", async () => {
  using paths = directories();
  const { from, to } = paths;
  const keyCount = 24_000;
  const batchCount = 2_000;
  {
    await using server = await serve({ path: from });
    for (let first = 0; first < keyCount; first += batchCount) {
      const numbers = Array.from({ length: batchCount }, (_, at) => ((first + at) * 7919) % keyCount);
      const last = first + batchCount === keyCount;
      if (last) await server.ask("FLUSH");
      const entries = numbers.map((number, at) => [`key:${number}`, (last && at === 9 ? "HIT" : "").padEnd(100, "v")]);
      await server.database.bucket("0").putMany(entries);
    }
    await server.ask("FLUSH");
  }
  flipAt(from, ".sst", "HIT");
  const program = `
    const { salvage } = await import(${JSON.stringify(join(import.meta.dir, "../../../src/embedded.ts"))});
    const heaps = [];
    const onProgress = (count) => {
      if (count % 4096 > 1) return;
      Bun.gc(true);
      heaps.push(process.memoryUsage().heapUsed - process.memoryUsage().external);
    };
    const { keyCount } = await salvage(process.argv[1], process.argv[2], { onProgress });
    console.log(JSON.stringify({ keyCount, heaps }));`;
  const found = await new Response(Bun.spawn([process.execPath, "-e", program, from, to]).stdout).json();
  expect(keyCount - found.keyCount).toBeWithin(1, 1000);
  expect(Math.max(...found.heaps) - found.heaps[0]).toBeLessThan(2 * 2 ** 20);
});
