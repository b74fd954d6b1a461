/** The expiry of hash fields in a whole database: the key's own expiry, searches, events, rights and copies. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { serve } from "../../cli/import/served-database.ts";
import { temporaryDirectory } from "../../cli/run-main.ts";
import { RespPeer } from "../../cluster/changes/resp-peer.ts";
import { longTest } from "../../scale.ts";
import { until } from "../../until.ts";

const FAR_MS = "4000000000000";

async function started(options: object = {}) {
  const served = await serve(options);
  return Object.assign(served, {
    run: (line: string) => served.ask(...line.split(" ")),
    connect: () => new RespPeer(Number(served.address.split(":")[1])),
  });
}

test("the key has its own expiry, and goes with its last field", async () => {
  await using served = await started();
  const { run, ask } = served;
  await run(`HSETEX h PXAT ${FAR_MS} FIELDS 2 a 1 b 2`);
  const ttlInScript = () => ask("EVAL", "return redis.call('TTL', KEYS[1])", "1", "h");
  expect([await run("TTL h"), await ttlInScript(), await run("PERSIST h")]).toEqual(["-1", "-1", "0"]);
  expect(await run("PEXPIREAT h 5000000000000 NX")).toBe("1");
  await run("COPY h copy");
  await run("RENAME copy moved");
  expect([await run("PEXPIRETIME moved"), await run("HPEXPIRETIME moved FIELDS 1 a")]).toEqual([
    "5000000000000",
    [FAR_MS],
  ]);
  await run("SET moved text KEEPTTL");
  expect(await run("PEXPIRETIME moved")).toBe("5000000000000");
  await ask(
    "EVAL",
    "redis.call('PERSIST', KEYS[1]) redis.call('HPEXPIRE', KEYS[1], 20, 'FIELDS', 2, 'a', 'b')",
    "1",
    "h",
  );
  await until(async () => (await run("EXISTS h")) === "0");
  expect([await run("TYPE h"), await run("KEYS *")]).toEqual(["none", ["moved"]]);
});

longTest("a search misses an expired field, and the collector frees its space", async () => {
  await using served = await started();
  const { run, ask } = served;
  await run("FT.CREATE colors ON HASH SCHEMA color NUMERIC");
  await run(`HSET h color 7 name ${"n".repeat(1000)} kept 1`);
  await until(async () => String(await run("FT.INFO colors")).includes("percent_indexed,1"));
  const found = () => ask("FT.SEARCH", "colors", "@color:[1 9]", "NOCONTENT");
  expect(await found()).toEqual(["1", "h"]);
  // The same version writes the entry and the expiry, so a query might trust the entry.
  await run(`HSETEX h PX 5 FIELDS 2 color 8 name ${"n".repeat(1000)}`);
  await until(async () => (await run("HLEN h")) === "1");
  expect([await found(), await ask("FT.SEARCH", "colors", "*")]).toEqual([["0"], ["1", "h", ["kept", "1"]]]);
  await until(async () => Number(await run("MEMORY USAGE h")) < 200);
  expect([await found(), await run("OBJECT ENCODING h")]).toEqual([["0"], "listpack"]);
});

longTest.each(["jsonl", "resp"])("an export as %s keeps the expiries of fields", async (format) => {
  await using served = await started();
  using folder = temporaryDirectory();
  const { run, cli } = served;
  const path = join(folder.path, `all.${format}`);
  await run(`HSETEX all PXAT ${FAR_MS} FIELDS 1 a 1`);
  const fields = Array.from({ length: 3000 }, (_, i) => `f${i} ${i}`).join(" ");
  await run(`HSET some ${fields}`);
  await run(`HPEXPIREAT some ${FAR_MS} FIELDS 2 f7 f2999`);
  expect((await cli("export", path)).code).toBe(0);
  await run("FLUSHDB");
  expect(await cli("import", path, "--verify")).toMatchObject({ code: 0 });
  expect(await run("HPEXPIRETIME some FIELDS 3 f7 f8 f2999")).toEqual([FAR_MS, "-1", FAR_MS]);
  expect([await run("TTL all"), await run("HPEXPIRETIME all FIELDS 1 a")]).toEqual(["-1", [FAR_MS]]);
});

test.each(["Eh", "Ex"])("with the events %s, a hash that goes with its last field reports hexpired", async (flags) => {
  await using served = await started({ shards: 1 });
  using writer = served.connect();
  using listener = served.connect();
  await listener.ask("SUBSCRIBE __keyevent@0__:hexpired");
  await writer.ask(`CONFIG SET notify-keyspace-events ${flags}`);
  const heard = new Set<string>();
  listener.socket.on("data", (bytes) => {
    for (const [key] of String(bytes).matchAll(/key-\w+/g)) heard.add(key);
  });
  await until(
    async () => (await writer.ask("HSET key-ready a 1", "HEXPIRE key-ready 0 FIELDS 1 a")) === "2" && heard.size > 0,
  );
  await writer.ask(`HSETEX key-whole PXAT ${FAR_MS} FIELDS 1 a 1`, "PEXPIRE key-whole 5");
  await writer.ask("HSETEX key-fields PX 10 FIELDS 2 a 1 b 2");
  await until(() => heard.has("key-fields"));
  expect([...heard]).toEqual(["key-ready", "key-fields"]);
});

longTest(
  "a user needs the right to write for each change of an expiry, and the right to read for each value",
  async () => {
    await using served = await started();
    using user = served.connect();
    await user.ask("USER ADD root PASSWORD long-enough GRANT * * read,write,admin,cluster", "AUTH root long-enough");
    await user.ask("USER ADD ann PASSWORD long-enough GRANT 0 r* read GRANT 0 w* write GRANT 0 b* read,write");
    expect(await user.ask("AUTH ann long-enough")).toBe("OK");
    const allowedKeys = async (line: string) => {
      let keys = "";
      for (const key of "rwbn") if (!(await user.ask(line.replace("#", key))).startsWith("NOPERM")) keys += key;
      return keys;
    };
    const expected = {
      "HTTL # FIELDS 1 a": "rb",
      "HPEXPIRETIME # FIELDS 1 a": "rb",
      "HEXPIRE # 9 FIELDS 1 a": "wb",
      "HPERSIST # FIELDS 1 a": "wb",
      "HSETEX # EX 9 FIELDS 1 a 1": "wb",
      "HGETEX # FIELDS 1 a": "b",
      "HGETDEL # FIELDS 1 a": "b",
      "JSON.NUMINCRBY # $ 1": "b",
      "JSON.ARRAPPEND # $ 1": "b",
      "JSON.ARRPOP #": "b",
      "JSON.MERGE # $ 1": "b",
      "JSON.MSET b $ 1 # $ 1": "b",
      "JSON.TYPE #": "rb",
      "JSON.OBJKEYS #": "rb",
    };
    for (const [line, keys] of Object.entries(expected)) expect(await allowedKeys(line), line).toBe(keys);
    for (const line of ["DBSIZE", "KEYS *"]) expect(await user.ask("MULTI", line, "EXEC")).toStartWith("EXECABORT");
    for (const words of ["'MEMORY','USAGE','w'", "'OBJECT','ENCODING','w'"])
      expect(await user.ask(`EVAL return(redis.pcall(${words})) 0`)).toContain("ACL failure in script");
  },
);

longTest("a restore and a move keep the expiries, and the collector removes expired fields afterwards", async () => {
  await using served = await started({ shards: 2, logLevel: "silent" });
  using folder = temporaryDirectory();
  const { run, cli } = served;
  await run(`HSETEX all PXAT ${FAR_MS} FIELDS 1 a 1`);
  await run(`HSET some ${Array.from({ length: 600 }, (_, i) => `f${i} ${i}`).join(" ")} long ${"x".repeat(50_000)}`);
  await run(`HPEXPIREAT some ${FAR_MS} FIELDS 2 f7 long`);
  await run("PEXPIREAT some 5000000000000");
  await run('JSON.SET doc $ {"n":1,"list":[]}');
  await run("JSON.NUMINCRBY doc $.n 1");
  await run("JSON.ARRAPPEND doc $.list 3");
  const reads = [
    "HPEXPIRETIME some FIELDS 2 f7 f8",
    "PEXPIRETIME some",
    "HPEXPIRETIME all FIELDS 1 a",
    "TTL all",
    "GET doc",
  ];
  const expected = [[FAR_MS, "-1"], "5000000000000", [FAR_MS], "-1", '{"n":2,"list":[3]}'];
  expect(await cli("backup", folder.path)).toMatchObject({ code: 0 });
  expect(await cli("restore", folder.path, "--bucket", "0", "--as", "copy")).toMatchObject({ code: 0 });
  expect(await run("USE copy")).toBe("OK");
  for (const step of ["PING", "BUCKET MOVE copy SHARD 0", "BUCKET MOVE copy SHARD 1"]) {
    expect(await run(step)).toMatch(/^(PONG|OK)$/);
    expect(await Promise.all(reads.map(run))).toEqual(expected);
  }
  await run("HPEXPIRE some 5 FIELDS 1 long");
  await until(async () => Number(await run("MEMORY USAGE some")) < 50_000);
  expect(await run("HLEN some")).toBe("600");
});
