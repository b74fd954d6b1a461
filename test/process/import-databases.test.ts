/** Imports from real databases. Each test is skipped without its program, or without `bun install` in bench/engine. */
import { afterAll, beforeAll, expect, setDefaultTimeout, test } from "bun:test";
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { connect, createServer } from "node:net";
import { join } from "node:path";
import { temporaryDirectory } from "../cli/run-main.ts";
import { contents, plain, respClient, serve, type Served } from "../transfer/served-database.ts";
import { freePorts } from "./free-ports.ts";
import { MAIN } from "./test-cluster.ts";

setDefaultTimeout(60_000);

const ENGINES = join(import.meta.dir, "../../bench/engine");
const hasEngines = existsSync(join(ENGINES, "node_modules/lmdb"));
const directory = temporaryDirectory();
const CHECKPOINT = ["--checkpoint", join(directory.path, "checkpoint")];
const PAIRS = [
  ["\0", ""],
  ...Array.from({ length: 3000 }, (_, i) => [`k${1000 + i}`, `${i}`.repeat(20)]),
  ["\xff\xfe", "\0\xff"],
];
const BYTES = PAIRS.map((pair) => pair.map((text) => Buffer.from(text, "latin1")));
const EXPECTED = PAIRS.map((pair) => pair.join("="));
let server: Served;

beforeAll(async () => {
  server = await serve({ shards: 2 });
});

afterAll(async () => {
  await server[Symbol.asyncDispose]();
  directory[Symbol.dispose]();
});

async function whenUp<Result>(attempt: () => Promise<Result>): Promise<Result> {
  for (let left = 1000; ; left--) {
    try {
      return await attempt();
    } catch (cause) {
      if (left === 0) throw cause;
      await Bun.sleep(25);
    }
  }
}

/** Passes `budget` bytes from a port, and then cuts every connection. */
async function limitedLink(port: number, budget: number) {
  const listener = createServer((near) => {
    const far = connect(port, "127.0.0.1");
    near
      .on("error", () => {})
      .on("close", () => far.destroy())
      .pipe(far);
    far
      .on("error", () => {})
      .on("data", (chunk) => {
        link.budget -= chunk.length;
        if (link.budget < 0) near.destroy();
        else near.write(chunk);
      });
  });
  await new Promise<void>((resolve) => listener.listen(0, "127.0.0.1", resolve));
  const link = { budget, host: `127.0.0.1:${listener.address().port}`, [Symbol.dispose]: () => listener.close() };
  return link;
}

test.skipIf(Bun.which("redis-server") === null)(
  "Redis: login, expiry, other types, resuming, and the way back",
  async () => {
    const [port] = await freePorts(1);
    const flags = ["--bind", "127.0.0.1", "--port", `${port}`, "--save", "", "--requirepass", "se@cret"];
    await using _redis = Bun.spawn(["redis-server", ...flags], { cwd: directory.path, stdout: "ignore" });
    const redis = await whenUp(() => respClient(`127.0.0.1:${port}`));
    await redis.command("AUTH", "se@cret");
    await redis.command("SELECT", "2");
    await redis.command("MSET", ...BYTES.flat());
    await redis.command("PEXPIREAT", "k1000", "4102444800123");
    await redis.command("HSET", "a\x1bhash", "a", "1");
    using link = await limitedLink(port, 280_000);
    const refused = await server.cli("import", `redis://:wrong-one@${link.host}`);
    expect(refused.err).toContain("ENVELOPEDB_SOURCE_PASSWORD");
    expect(refused.err).not.toContain("wrong-one");
    expect((await server.cli("import", `redis://:se%40cret@${link.host}`, ...CHECKPOINT)).err).toContain(
      "database 2 has 3003",
    );

    const command = ["import", `redis://:se%40cret@${link.host}/2`, "--bucket", "redis", ...CHECKPOINT];
    expect(await server.cli(...command)).toMatchObject({ code: 1, err: expect.stringContaining("--resume") });
    link.budget = 280_000;
    const resumed = await server.cli(...command, "--resume");
    expect(resumed.err).toMatch(/resuming after \d{3,} keys/);
    expect(resumed).toMatchObject({
      code: 1,
      out: '3002 keys imported, 1 failed\n  key "a\\x1bhash": a hash; only strings can be imported\n',
    });
    expect(await contents(server.database, "redis")).toEqual(EXPECTED.with(1, `${EXPECTED[1]}@4102444800123`));

    const file = join(directory.path, "back.resp");
    await server.cli("export", file, "--bucket", "redis");
    await Bun.$`redis-cli -h 127.0.0.1 -p ${port} -a se@cret -n 3 --pipe < ${file}`.quiet();
    await redis.command("SELECT", "3");
    expect([await redis.command("DBSIZE"), await redis.command("PEXPIRETIME", "k1000")].map(plain)).toEqual([
      "3002",
      "4102444800123",
    ]);
    redis.close();
  },
);

test.skipIf(Bun.which("etcd") === null)("etcd: one revision also when resumed, leases, prefix and login", async () => {
  const ports = await freePorts(2);
  const [client, peer] = ports.map((port) => `http://127.0.0.1:${port}`);
  const flags = [
    ...["--listen-client-urls", client, "--advertise-client-urls", client, "--listen-peer-urls", peer],
    ...["--initial-advertise-peer-urls", peer, "--initial-cluster", `default=${peer}`, "--max-txn-ops", "4000"],
    ...["--heartbeat-interval", "10", "--election-timeout", "100", "--bcrypt-cost", "4"],
  ];
  await using _etcd = Bun.spawn(["etcd", ...flags], { cwd: directory.path, stderr: "ignore" });
  const call = async (path: string, body: object) => {
    const response = await fetch(`${client}/v3/${path}`, { method: "POST", body: JSON.stringify(body) });
    if (!response.ok) throw new Error(await response.text());
    return response.json();
  };
  const { ID } = await whenUp(() => call("lease/grant", { TTL: 600 }));
  await call("kv/txn", {
    success: BYTES.map(([key, value]) => ({ requestPut: { key: key.toBase64(), value: value.toBase64() } })),
  });
  using link = await limitedLink(ports[0], 300_000);
  const command = ["import", `etcd://${link.host}`, "--bucket", "etcd", ...CHECKPOINT];
  expect(await server.cli(...command)).toMatchObject({ code: 1 });
  await call("kv/put", { key: btoa("leased"), value: btoa("1"), lease: ID });
  link.budget = Number.POSITIVE_INFINITY;
  expect(await server.cli(...command, "--resume")).toMatchObject({ code: 0, out: "3002 keys imported, 0 failed\n" });
  expect(await contents(server.database, "etcd")).toEqual(EXPECTED);

  await call("auth/user/add", { name: "root", password: "secret" });
  await call("auth/role/add", { name: "root" });
  await call("auth/user/grant", { user: "root", role: "root" });
  await call("auth/enable", {});
  expect((await server.cli("import", client)).err).toContain("BAD_CREDENTIALS");
  const leased = await server.cli("import", `etcd://root:secret@${link.host}`, "--prefix", "lea", ...CHECKPOINT);
  expect(leased.out).toBe("1 keys imported, 0 failed\n");
  expect(Number(await server.ask("TTL", "leased"))).toBeWithin(500, 602);
});

async function importIn(cwd: string, ...args: string[]): Promise<string> {
  const words = [process.execPath, MAIN, "import", ...args, ...CHECKPOINT, "--target", server.address];
  return Bun.$`${words} 2>&1`.cwd(cwd).nothrow().text();
}

test.skipIf(!hasEngines)("LevelDB", async () => {
  const { ClassicLevel } = createRequire(`${ENGINES}/`)("classic-level");
  const path = join(directory.path, "level");
  const level = new ClassicLevel(path, { keyEncoding: "buffer", valueEncoding: "buffer" });
  await level.batch(BYTES.map(([key, value]) => ({ type: "put", key, value })));
  expect(await importIn(ENGINES, path)).toContain("stop the program that has it open");
  await level.close();
  expect(await importIn(ENGINES, path, "--bucket", "level")).toBe("3002 keys imported, 0 failed\n");
  expect(await contents(server.database, "level")).toEqual(EXPECTED);
});

test.skipIf(!hasEngines)("LMDB, with a named database", async () => {
  const path = join(directory.path, "lmdb");
  const binary = { encoding: "binary", keyEncoding: "binary" };
  const root = createRequire(`${ENGINES}/`)("lmdb").open({ path, ...binary });
  root.transactionSync(() => {
    for (const [key, value] of BYTES) root.putSync(key, value);
  });
  root.openDB({ name: "inner", ...binary }).putSync(Buffer.from("a"), Buffer.from("1"));
  await root.close();
  expect(await importIn(ENGINES, path, "--bucket", "lmdb")).toMatch(
    /3002 keys imported, 1 failed\n.*inner.*--source-database/,
  );
  expect(await contents(server.database, "lmdb")).toEqual(EXPECTED);
  await importIn(ENGINES, path, "--bucket", "inner", "--source-database", "inner");
  expect(await contents(server.database, "inner")).toEqual(["a=1"]);
});

test("a missing package, a foreign directory and a foreign server are explained", async () => {
  const path = join(directory.path, "foreign");
  mkdirSync(path);
  expect((await server.cli("import", path)).err).toContain("without CURRENT");
  writeFileSync(join(path, "CURRENT"), "");
  expect((await server.cli("import", path)).err).toContain("npm install classic-level");
  writeFileSync(join(path, "data.mdb"), "text");
  expect((await server.cli("import", path)).err).toContain("data.mdb is not a file of LMDB");
  expect((await server.cli("import", `etcd://${server.http}`)).err).toContain(
    "does not answer as the client port of etcd",
  );
});
