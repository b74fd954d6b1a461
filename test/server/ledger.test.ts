/** The rule of a ledger holds for every way to write, on a node with four shards. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { connect, type Database } from "../../src/client.ts";
import { RespPeer } from "../cluster/changes/resp-peer.ts";
import { type Served, serve } from "./http/served.ts";
import { longTest } from "../scale.ts";

const RULE = "APPENDONLY a key of a ledger can be added once, and is never changed, deleted or given an expiry";

let served: Served;
let resp: RespPeer;
let client: Database;

beforeAll(async () => {
  served = await serve();
  resp = new RespPeer(Number(served.client.split(":")[1]));
  client = await connect({ nodes: [served.client] });
});
afterAll(async () => {
  resp[Symbol.dispose]();
  await client.close();
  await served.database.close();
});

async function ledger(name: string, options = ""): Promise<void> {
  expect(await resp.ask(`BUCKET CREATE ${name} INTEGRITY ledger ${options}`.trim())).toBe("OK");
  await resp.ask(`USE ${name}`);
}

/** The keys and values in the order of their records. */
async function records(): Promise<string> {
  const words = (await resp.ask("LEDGER RECORDS 0 1000")).split(" ");
  return words.filter((_, at) => at % 5 === 2 || at % 5 === 3).join(" ");
}

test("every command that adds a key gives it the next record", async () => {
  await ledger("adds", "BATCH 2");
  resp.send("ADD a 1", "SET b 2", "SET c 3 NX", "SET c 4 NX", "MSET d 4 e 5", "COPY a f", "ADD g 7");
  expect(await resp.take(7)).toEqual(["0", "OK", "OK", "nil", "OK", "1", "6"]);
  expect(await resp.ask("MULTI", "SET h 8", "ADD i 9", "EXEC")).toBe("OK OK");
  expect(await resp.ask("EVAL redis.call('set','j',10) 0")).toBe("nil");
  await served.database.bucket("adds").put("k", 11);
  await client.bucket("adds").put("l", 12);
  expect(await records()).toBe("a 1 b 2 c 3 d 4 e 5 f 1 g 7 h 8 i 9 j 10 k 11 l 12");
  expect(await resp.ask("LEDGER INFO")).toStartWith("records 12 blocks 6 batch 2");
});

test.each(["in memory", "in a table"])("no command changes a key that is %s", async (place) => {
  await ledger(place.replaceAll(" ", "-"));
  await resp.ask("SET a 1", place === "in memory" ? "PING" : "FLUSH");
  const scripts = ["redis.call('set','n',1);redis.call('set','a',2)", "redis.call('del','a')"];
  // biome-ignore format: a list
  for (const command of [
    "SET a 1", "ADD a 2", "SET a 2 XX", "GETSET a 2", "DEL a", "DEL absent", "UNLINK a", "GETDEL a", "APPEND a 1",
    "INCR a", "SETRANGE a 0 2", "SETBIT a 0 1", "EXPIRE a 9", "GETEX a EX 9", "SET n 1 EX 9", "SETEX n 9 1", "RENAME a n",
    "SET a 2 IFEQ 1", "DELIFEQ a 1", "MSETEX 2 n 1 a 2", "MSETEX 1 n 1 EX 9",
    "MSET n 1 a 2", "DEL n a", "MOVE a 1", "BITOP NOT a a", "FLUSHDB", ...scripts.map((script) => `EVAL ${script} 0`),
  ])
    expect(`${command}: ${await resp.ask(command)}`).toStartWith(`${command}: ${RULE}`);
  for (const second of ["SET a 2", "ADD a 2", "ADD n 2", "DEL a", "EXPIRE n 9"])
    expect(`${second}: ${await resp.ask("MULTI", "SET n 1", second, "EXEC")}`).toContain(RULE);
  expect(await resp.ask("FLUSHALL")).toBe("OK");
  expect([await records(), await resp.ask("KEYS *"), await resp.ask("TTL a")]).toEqual(["a 1", "a", "-1"]);
});

longTest("a transaction over buckets adds its record together with its other writes, or does nothing", async () => {
  await ledger("trail");
  const pay = (id: string, amount: number) =>
    client.transaction(async (transaction) => {
      for (const key of ["x", "y", "z"]) await transaction.bucket("0").put(key, amount);
      await transaction.bucket("trail").put(id, amount);
    });
  const outcomes = await Promise.allSettled([1, 2, 3, 4].map((amount) => pay("same", amount)));
  const paid = outcomes.findIndex(({ status }) => status === "fulfilled") + 1;
  expect(outcomes.flatMap((one) => one.reason?.code ?? [])).toEqual(new Array(3).fill("APPEND_ONLY"));
  expect([await records(), await client.bucket("0").get("z")]).toEqual([`same ${paid}`, paid]);
  expect(await resp.ask("MULTI", "SET next 1", "USE 0", "SET z 9", "USE trail", "SET same 9", "EXEC")).toContain(RULE);
  expect([await records(), await client.bucket("0").get("z")]).toEqual([`same ${paid}`, paid]);
});

longTest("an MSET of many portions with one duplicate adds nothing", async () => {
  await ledger("bulk");
  const pairs = Array.from({ length: 5000 }, (_, i) => `k${i} v`).join(" ");
  expect(await resp.ask("SET k4321 v", `MSET ${pairs}`)).toStartWith(RULE);
  expect(await resp.ask("DBSIZE")).toBe("1");
  expect(await resp.ask(`MSET ${pairs.replace("k4321", "other")}`, "LEDGER INFO")).toStartWith("records 5001 ");
});

test("watches, history and quotas work on a ledger", async () => {
  await ledger("rest", "CHANGES 1h HISTORY 1h KEYS 2");
  const watcher = client.bucket("rest").watch({ prefix: "" });
  await watcher.ready;
  // Writes wait only briefly for the first count of the bucket, which ends before this read of the shard does.
  expect([await resp.ask("ADD a 1"), await resp.ask("DBSIZE")]).toEqual(["0", "1"]);
  resp.send("ADD a 2", "ADD b 2", "ADD c 3");
  expect((await resp.take(3)).map((reply) => reply.split(" ")[0])).toEqual(["APPENDONLY", "1", "QUOTA"]);
  expect([(await watcher.next()).value.key, (await watcher.next()).value.key]).toEqual(["a", "b"]);
  watcher.close();
  expect(await Array.fromAsync(client.bucket("rest").versions("a"))).toHaveLength(1);
});

test("a script cannot hide a change behind a caught error, and SWAPDB moves no record", async () => {
  await ledger("scripted");
  expect(await resp.ask("ADD a 1", "EVAL return(redis.call('add','b',2)) 0")).toBe("OK");
  for (const call of ["'add','a',2", "'set','a',2", "'del','b'"])
    expect(await resp.ask(`EVAL redis.call('set','n',1);redis.pcall(${call}) 0`)).toContain(RULE);
  expect(await resp.ask("BUCKET NUMBER scripted 7", "SWAPDB 7 8")).toContain(RULE);
  expect(await records()).toBe("a 1 b 2");
});

test("a restored record is taken only at its number, and may be repeated", async () => {
  await ledger("restored");
  const saved = (number: number) => `${"\0".repeat(7)}${String.fromCharCode(number)}${"\0".repeat(7)}\x05v`;
  resp.send(...[`b ${saved(1)}`, `a ${saved(0)}`, `a ${saved(0)}`, "b short"].map((words) => `RESTORERECORD ${words}`));
  expect((await resp.take(4)).map((reply) => reply.split(" ")[0])).toEqual(["CONFLICT", "OK", "OK", "ERR"]);
  expect(await resp.ask("LEDGER RECORDS 0 9")).toMatch(/^0 5 a v \S+$/);
});

test("only FORCE drops a ledger, and contradictory settings create none", async () => {
  await ledger("kept");
  expect(await resp.ask("SET a 1", "BUCKET DROP kept")).toContain("FORCE");
  expect(await resp.ask("GET a")).toBe("1");
  expect(await resp.ask("BUCKET DROP kept force", "BUCKET CREATE kept", "SET a 2", "SET a 3", "GET a")).toBe("3");
  expect(await resp.ask("ADD b 1")).toContain("no ledger");
  for (const options of ["BATCH 5", "INTEGRITY ledger DURABILITY os", "INTEGRITY state PLACEMENT spread"])
    expect(await resp.ask(`BUCKET CREATE never ${options}`)).toStartWith("ERR ");
});
