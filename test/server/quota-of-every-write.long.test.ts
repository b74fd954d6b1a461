/** Every write of the command table tries to grow a bucket beyond its byte quota. */
import { afterAll, expect, test } from "bun:test";
import { encodeRequest } from "../../src/cli/resp/request.ts";
import { open } from "../../src/embedded.ts";
import { COLLECTION_COMMANDS, isWrite, nameOf } from "../../src/keys/collections/commands.ts";
import { NAMED_ROWS } from "../../src/keys/command-table.ts";
import { PORT_MODULES } from "../../src/node/port-modules.ts";
import { Crc64 } from "../../src/record/rdb/rdb-input.ts";
import { commandTable } from "../../src/server/commands.ts";
import { RespPeer } from "../cluster/changes/resp-peer.ts";
import { sampleArguments } from "./sample-arguments.ts";

const ROOM_BYTES = 40_000;
const ROUNDS = 60;
const each = (count, make) => Array.from({ length: count }, (_, i) => make(i));
const words = (count, make) => each(count, make).join(" ");
const all = (names, rest) => names.split(" ").map((name) => `${name} ${rest}`);
const STOCK = [
  ...[
    "set text 1",
    'set json {"a":1,"list":[],"text":"","long":[1,2,3]}',
    "pfadd sketch a",
    `mset ${words(ROUNDS, (i) => `n${i} 1e4000`)}`,
  ],
  ...[`hset hash ${words(ROUNDS, (i) => `${i} 1e4000`)}`, `rpush list ${words(ROUNDS, String)}`],
  ...[`sadd set ${words(200, String)}`, `geoadd zset ${words(ROUNDS, (i) => `1 1 ${i}`)}`],
  ...[
    "xadd stream 1 a b",
    "xadd stream 2 a b",
    "xgroup create stream g 0",
    "xreadgroup group g c count 1 streams stream >",
  ],
];

/** `%` stands for the number of the round, and LONG for a long word that differs in each round. */
const GROWING = [
  ...all("set getset setnx append incrby decrby mset msetnx lpush rpush sadd pfadd", "LONG 1"),
  ...all("setex psetex setrange setbit hset hmset hsetnx hincrby zincrby", "LONG 5000 1"),
  ...all("incr decr", "LONG"),
  ...all("rename renamenx copy", "n% LONG"),
  ...all("lpushx rpushx rpoplpush", "list LONG"),
  ...all("sinterstore sunionstore sdiffstore", "LONG set"),
  ...all("zunionstore zinterstore zdiffstore", "k% 1 set"),
  ...[
    "bitfield k% set u8 20000 1",
    "msetex 1 LONG 1 ex 900",
    "bitop not LONG text",
    "json.set LONG $ 1",
    "json.arrappend json $.list QUOTED",
    "json.arrinsert json $.list 0 QUOTED",
    "json.strappend json $.text QUOTED",
    "json.merge json $.n% QUOTED",
    "json.mset LONG $ 1 json $.a 2",
    "incrbyfloat n% 0",
    "hincrbyfloat hash % 0",
    "hsetex hash ex 900 fields 1 LONG 1",
  ],
  ...["lmove list LONG left left", "blmove list LONG left left 1", "brpoplpush list LONG 1", "lset list % LONG"],
  ...["linsert list before 1 LONG", "smove set LONG %", `zadd k% ${words(99, (i) => `1 ${i}`)}`, "geoadd LONG 1 1 a"],
  ...[
    "zrangestore k% zset 0 -1",
    "geosearchstore k% zset frommember 1 byradius 1 m",
    "georadius zset 1 1 9 m store k%",
  ],
  ...["georadiusbymember zset 1 1 m store k%", "pfmerge LONG sketch", `sort list ${words(20, () => "get #")} store k%`],
  ...[
    "restore k% 0 COMPRESSED",
    "xadd LONG * a b",
    "xgroup create stream LONG 0",
    "xgroup createconsumer stream g LONG",
  ],
  ...["xreadgroup group g LONG streams stream 0", "xclaim stream g LONG 0 1", "xautoclaim stream g LONG 0 0"],
];
const FREE = [
  ...all("getdel getex del unlink persist", "text"),
  ...all("expire pexpire expireat pexpireat", "text 9000000000000"),
  ...all("json.del json.forget", "json $.a"),
  ...["json.arrpop json $.long", "json.arrtrim json $.long 0 0", "json.clear json $.long"],
  ...all("lpop rpop blpop brpop", "list 1"),
  ...all("zrem zpopmin zpopmax bzpopmin bzpopmax", "zset 1"),
  ...all("zremrangebyrank zremrangebyscore", "zset 0 1"),
  ...[
    "hdel hash 1",
    "hgetdel hash fields 1 2",
    "hpersist hash fields 1 3",
    "lmpop 1 list left",
    "blmpop 1 1 list left",
    "lrem list 1 9",
    "ltrim list 0 9",
    "srem set 1",
    "spop set",
  ],
  ...["zmpop 1 zset min", "bzmpop 1 1 zset min", "zremrangebylex zset - +", "move n1 0"],
  ...["xreadgroup group g new streams stream >", "xclaim stream g other 0 1", "xautoclaim stream g third 0 0"],
  ...["xack stream g 1", "xgroup setid stream g 0", "xgroup delconsumer stream g c", "xgroup destroy stream g"],
  ...["xdel stream 1", "xtrim stream maxlen 0"],
];
/** These store the name of a field twice more. */
const EXPIRING = [
  ...all("hexpire hpexpire hexpireat hpexpireat", "long 9000000000000 fields 1 LONG"),
  "hgetex long ex 900 fields 1 LONG",
];
/** These need a ledger or a backup, or store a fixed amount. */
const OTHERS = [
  "add",
  "restorerecord",
  "restorecollection",
  "xsetid",
  "json.numincrby",
  "json.nummultby",
  "json.toggle",
];

/** A string of 5,281 bytes in LZF: one literal, and twenty references that repeat it 264 times. */
function compressed() {
  const payload = Buffer.from(`00c33e54a10078${"e0ff00".repeat(20)}0a00${"00".repeat(8)}`, "hex");
  payload.writeBigUInt64LE(new Crc64().add(payload.subarray(0, -8)).value, payload.length - 8);
  return payload;
}

const db = await open({ path: ":memory:", logLevel: "silent", shards: 2 });
const peer = new RespPeer(Number((await db.serve({ client: "127.0.0.1:0" })).client.split(":")[1]));
afterAll(async () => {
  peer.socket.destroy();
  await db.close();
});

let bucketCount = 0;
const size = async () => Number(/ bytes (\d+)/.exec(await peer.ask(`BUCKET INFO b${bucketCount}`))[1]);

async function stock(quotaBytes, placement = "single", more = []) {
  const name = `b${++bucketCount}`;
  await peer.ask(`BUCKET CREATE ${name} PLACEMENT ${placement}`, `USE ${name}`, ...STOCK, ...more);
  await peer.ask(`BUCKET QUOTA ${name} ${quotaBytes}`);
}

function repeat(line, count) {
  const word = (one, i) =>
    ({ LONG: String(i).padEnd(2000, "x"), QUOTED: `"${"x".repeat(2000)}"`, COMPRESSED: compressed() })[one] ??
    one.replace("%", i);
  peer.socket.write(Buffer.concat(each(count, (i) => encodeRequest(line.split(" ").map((one) => word(one, i))))));
  return peer.take(count);
}

const WITHOUT_CASE = [
  ...commandTable(PORT_MODULES).entries.flatMap((entry) => (entry.isWrite && entry.isOnKeys ? entry.name : [])),
  ...COLLECTION_COMMANDS.filter(isWrite).map((row) => nameOf(row).replace("|", " ")),
].filter((name) => ![...GROWING, ...FREE, ...EXPIRING, ...OTHERS].some((line) => `${line} `.startsWith(`${name} `)));

test.each(WITHOUT_CASE)("%s has no case above, so one is derived from its row", async (name) => {
  expect(NAMED_ROWS.has(name), "only a row of the command table needs no case").toBe(true);
  const { call, growth } = NAMED_ROWS.get(name);
  await stock(growth === "none" ? 100 : ROOM_BYTES);
  const before = await size();
  for (const key of ["n%", "LONG"]) {
    const line = sampleArguments(call.syntax, () => key, "LONG");
    const refusal = growth === "none" ? /^(ERR|QUOTA)/ : /^ERR/;
    expect((await repeat(line, ROUNDS)).filter((reply) => refusal.test(reply))).toEqual([]);
  }
  expect(await size()).toBeLessThanOrEqual(growth === "none" ? before : 1.25 * ROOM_BYTES);
});

test.each(GROWING.map((line) => [line.slice(0, 40), line]))("%s stops at the quota", async (_, line) => {
  await stock(ROOM_BYTES);
  const replies = await repeat(line, ROUNDS);
  expect(await size()).toBeLessThan(1.25 * ROOM_BYTES);
  expect([replies[0].startsWith("QUOTA"), replies.some((reply) => reply.startsWith("QUOTA"))]).toEqual([false, true]);
});

test.each(EXPIRING)("%s stops at the quota", async (line) => {
  await stock(10 * ROOM_BYTES);
  await repeat("hset long LONG 1", 15);
  await peer.ask(`BUCKET QUOTA b${bucketCount} ${ROOM_BYTES}`);
  await repeat(line, 15);
  expect(await size()).toBeWithin(ROOM_BYTES - 5000, 1.25 * ROOM_BYTES);
});

test("pops, removals, trims and reads of groups work in a full bucket", async () => {
  const streams = each(6, (i) => `s${i}`);
  const groups = streams.flatMap((key) => [
    `xadd ${key} 1 a b`,
    `xgroup create ${key} g 0`,
    `xgroup createconsumer ${key} g c`,
  ]);
  await stock(100, "spread", groups);
  expect(await peer.ask("set a 1")).toStartWith("QUOTA");
  for (const line of [...FREE, `xreadgroup group g c streams ${streams.join(" ")} ${words(6, () => ">")}`])
    expect(`${line}: ${await peer.ask(line)}`).not.toMatch(/: (QUOTA|ERR|NOGROUP)/);
});

test("new consumers do not grow a full bucket without end", async () => {
  await stock(100);
  const before = await size();
  await repeat(`xreadgroup group g ${"c".repeat(200)}% streams stream 0`, 500);
  expect((await size()) - before).toBeWithin(1000, 20_000);
});

test.each(["single", "spread"])(
  "SMOVE adds no key to a full %s bucket, but works between its sets",
  async (placement) => {
    const sets = each(8, (i) => `s${i}`);
    await stock(
      0,
      placement,
      sets.map((key) => `sadd ${key} stays ${key === "s0" ? "moves" : key}`),
    );
    expect(await peer.ask(`BUCKET QUOTA b${bucketCount} KEYS 2`, "set a 1")).toStartWith("QUOTA");
    for (const [i, key] of sets.entries()) {
      expect(await peer.ask(`smove ${key} new${i} moves`)).toStartWith("QUOTA");
      expect(await peer.ask(`smove ${key} s${(i + 1) % 8} moves`)).toBe("1");
    }
    expect(await peer.ask("MULTI", "smove s0 s1 moves", "smove s1 s2 moves", "EXEC")).toBe("1 1");
    expect(await peer.ask("MULTI", "smove s2 new moves", "EXEC")).toContain("QUOTA");
    expect(await peer.ask("smembers s2")).toContain("moves");
  },
);

test.each(["single", "spread"])("SMOVE works between the sets of a %s bucket without free bytes", async (placement) => {
  await stock(100, placement, [...each(8, (i) => `sadd s${i} stays`), "sadd s0 moves"]);
  expect(await peer.ask("set a 1")).toStartWith("QUOTA");
  for (let i = 0; i < 8; i++) expect(await peer.ask(`smove s${i} s${(i + 1) % 8} moves`)).toBe("1");
});
