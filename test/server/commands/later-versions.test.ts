/**
 * The changes of commands in Redis 7.2 and 7.4. A row has the commands that show a change and the last reply, which is
 * that of Valkey 9.1 where it agrees with the documentation of Redis 7.4. A row that differs also has the reason.
 */
import { afterAll, expect, test } from "bun:test";
import { open } from "../../../src/embedded.ts";
import { RespPeer, until } from "../../cluster/changes/resp-peer.ts";
import { longTest } from "../../scale.ts";

type Row = readonly [change: string, commands: string, reply: string | RegExp, whyDifferent?: string];

const call = (line: string): string => `EVAL return(redis.pcall(unpack(ARGV))) 0 ${line}`;
const words = (count: number): string => Array.from({ length: count }, (_, i) => `m${i}`).join(" ");
const GROUP = "XADD s 1-1 f v; XGROUP CREATE s g $";
const TWO = "XADD s 1-1 a 1; XADD s 2-1 b 2";
const ROOT = "AUTH root long-enough";
const LIMITED = "AUTH limited long-enough";
const FIELD = "HSET h f v; HPEXPIREAT h 9000000000000 FIELDS 1 f";
const NO_INTEGER = "ERR value is not an integer or out of range";

// biome-ignore format: a table
const IN_7_2: readonly Row[] = [
  ["ZRANK has WITHSCORE", "ZADD z 1 a 2 b; ZRANK z b WITHSCORE", "1 2"],
  ["ZREVRANK has WITHSCORE", "ZADD z 1 a 2 b; ZREVRANK z b WITHSCORE", "0 2"],
  ["CLIENT SETINFO", "CLIENT SETINFO LIB-NAME x; CLIENT SETINFO LIB-VER 1; CLIENT INFO", / lib-name=x lib-ver=1 /],
  ["CLIENT SETINFO refuses other attributes", "CLIENT SETINFO x 1", "ERR Unrecognized option 'x'"],
  ["CLIENT SETINFO refuses spaces", "CLIENT SETINFO LIB-NAME a\tb", /^ERR LIB-NAME cannot contain spaces/],
  ["a score has its shortest form", "ZADD z 19.99 a; ZSCORE z a", "19.99"],
  ["so has a number of a script", "EVAL redis.call('set','k',19.99) 0; GET k", "19.99"],
  ["WAITAOF", "WAITAOF 1 0 0", "1 0"],
  ["WAITAOF has one local copy at most", "WAITAOF 2 0 -1", "ERR value is out of range, value must between 0 and 1"],
  ["COMMAND GETKEYS takes a command without arguments", "COMMAND GETKEYS PING", "ERR The command has no key arguments"],
  ["COMMAND GETKEYS takes a container alone", "COMMAND GETKEYS OBJECT", "ERR The command has no key arguments"],
  ["INFO counts refused commands", `${LIMITED}; FLUSHALL; ${ROOT}; INFO stats`, /acl_access_denied_cmd:[1-9]/],
  ["INFO counts refused keys", `${LIMITED}; GET b; ${ROOT}; INFO stats`, /acl_access_denied_key:[1-9]/],
  ["WAIT and WAITAOF answer at once in MULTI", "MULTI; WAIT 1 0; WAITAOF 1 1 0; EXEC", "0 1 0"],
  ["WAIT answers at once in a script", call("WAIT 1 0"), "0"],
  ["CLIENT NO-TOUCH", "CLIENT NO-EVICT ON; CLIENT NO-TOUCH ON; CLIENT INFO", / flags=eT /],
  ["RESET ends NO-TOUCH", "CLIENT NO-TOUCH ON; RESET; CLIENT INFO", / flags=N /],
  ["CLUSTER MYSHARDID", "CLUSTER MYSHARDID", "ERR This instance has cluster support disabled"],
  ["ACL LOG has ids and times", `${LIMITED}; GET b; ${ROOT}; ACL LOG 1`,
    /entry-id \d+ timestamp-created \d+ timestamp-last-updated \d+/],
  ["a refused command names its user", `${LIMITED}; FLUSHALL`,
    "NOPERM User limited has no permissions to run the 'flushall' command"],
  ["a refused key", `${LIMITED}; GET b`, "NOPERM No permissions to access a key"],
  ["a refusal in a script", `${LIMITED}; ${call("GET b")}`, "ERR ACL failure in script: No permissions to access a key"],
  ["a refused HELLO changes nothing", "HELLO 2 SETNAME x unknown; CLIENT GETNAME", "nil"],
  ["an empty XREADGROUP creates its consumer", `${GROUP}; XREADGROUP GROUP g c STREAMS s >; XINFO CONSUMERS s g`,
    /^name c pending 0 idle \d+ inactive -1$/],
  ["an empty XCLAIM creates its consumer", `${GROUP}; XCLAIM s g c 0 1-1; XINFO GROUPS s`, /consumers 1 /],
  ["an empty XAUTOCLAIM creates its consumer", `${GROUP}; XAUTOCLAIM s g c 0 0; XINFO GROUPS s`, /consumers 1 /],
  ["XINFO STREAM has active-time", `${GROUP}; XGROUP CREATECONSUMER s g c; XINFO STREAM s FULL`,
    /name c seen-time \d+ active-time -1 pel-count 0/],
  ["XREADGROUP names itself in an error", "XREADGROUP GROUP g c STREAMS a b >",
    "ERR Unbalanced 'xreadgroup' list of streams: for each stream key an ID or '>' must be specified."],
  ["BLPOP in a script takes an element", `RPUSH l a; ${call("BLPOP l 0")}`, "l a"],
  ...["BLPOP l 0", "BRPOP l 0", "BLMOVE l m LEFT LEFT 0", "BRPOPLPUSH l m 0", "BZPOPMIN z 0", "BZPOPMAX z 0",
    "XREAD BLOCK 0 STREAMS s $", "XREADGROUP GROUP g c BLOCK 0 STREAMS s >",
  ].flatMap((line): Row[] => [
    [`${line} in a script answers at once`, `${GROUP}; ${call(line)}`, "nil"],
    [`${line} in MULTI answers at once`, `${GROUP}; MULTI; ${line}; EXEC`, "nil"],
  ]),
  ["a short list is a listpack", "RPUSH l a; OBJECT ENCODING l", "listpack"],
  ["a long list is a quicklist", `RPUSH l ${"x".repeat(9000)} a; OBJECT ENCODING l`, "quicklist"],
  ["a small set is a listpack", `SADD e ${words(128)}; OBJECT ENCODING e`, "listpack"],
  ["a larger set is a hash table", `SADD e ${words(129)}; OBJECT ENCODING e`, "hashtable"],
  ["the settings of such sets", "CONFIG GET set-max-listpack-entries", "set-max-listpack-entries 128"],
  ["LPOS refuses the lowest rank", "LPOS l a RANK -9223372036854775808",
    "ERR value is out of range, value must between -9223372036854775807 and 9223372036854775807"],
  ["time stands still in a script", "EVAL return(redis.call('time')[2]==redis.call('time')[2]) 0", "1"],
  ["a script sees the version", "EVAL return{redis.REDIS_VERSION,redis.REDIS_VERSION_NUM} 0", "7.4.0 459776"],
  ["PUBLISH answers before its own message", "HELLO 3; SUBSCRIBE c; PUBLISH c m", "1"],
  ["XSETID refuses an id below that of a deleted entry", "XADD s 2-1 f v; XDEL s 2-1; XSETID s 1-1",
    "ERR The ID specified in XSETID is smaller than current max_deleted_entry_id"],
  ["a timeout beyond 64 bits is out of range", "BLPOP l 1e17", "ERR timeout is negative",
    "Replicas store the result of a logged command for its session, so the text stays that of older members."],
  ["tracking follows the keys that a script reads", `HELLO 3; CLIENT TRACKING ON; ${call("GET k")}; INFO stats`,
    /tracking_total_keys:0/,
    "A script may run on another node, so its declared keys are tracked."],
  ["ACL GETUSER keeps redundant rules, and shows sanitize-payload", `${ROOT}; ACL GETUSER limited`, /^flags on passwords/,
    "Users have rights on buckets and prefixes, from which the rules are derived."],
];

// biome-ignore format: a table
const IN_7_4: readonly Row[] = [
  ["XREAD + returns the last entry, whatever the count", `${TWO}; XREAD COUNT 5 STREAMS s none + +`, "s 2-1 b 2"],
  ["XREAD + with BLOCK answers at once", `${TWO}; XREAD BLOCK 0 STREAMS s +`, "s 2-1 b 2"],
  ["XREAD + in a script", `${TWO}; ${call("XREAD STREAMS s +")}`, "s 2-1 b 2"],
  ["XREAD + of an empty stream", "XADD s 1-1 a 1; XDEL s 1-1; XREAD STREAMS s +", "nil"],
  ["XREAD + after the last entry was deleted", `${TWO}; XDEL s 2-1; XREAD STREAMS s +`, "s 1-1 a 1",
    "The documentation promises the last entry, but Valkey returns nothing."],
  ["XREADGROUP refuses +", `${GROUP}; XREADGROUP GROUP g c STREAMS s +`, /^ERR The \+ ID is meaningless/],
  ["HSCAN has NOVALUES", "HSET h f v; HSCAN h 0 NOVALUES", "0 f"],
  ["only HSCAN has NOVALUES", "SADD e a; SSCAN e 0 NOVALUES", "ERR syntax error",
    "A transaction logs its reads with their errors, so the text stays that of older members."],
  ["HEXPIRE and HTTL", "HSET h f v; HEXPIRE h 100000 FIELDS 1 f; HTTL h FIELDS 2 f g", /^\d+ -2$/],
  ["HPEXPIRE and HPTTL", "HSET h f v; HPEXPIRE h 9000000 FIELDS 1 f; HPTTL h FIELDS 1 f", /^\d{7}$/],
  ["HEXPIREAT and HEXPIRETIME", "HSET h f v; HEXPIREAT h 9000000000 FIELDS 1 f; HEXPIRETIME h FIELDS 1 f", "9000000000"],
  ["HPEXPIREAT and HPEXPIRETIME", `${FIELD}; HPEXPIRETIME h FIELDS 1 f`, "9000000000000"],
  ["HPERSIST", `${FIELD}; HPERSIST h FIELDS 1 f`, "1"],
  ["a small hash with expiries", `${FIELD}; OBJECT ENCODING h`, "listpackex", "Valkey has no such encoding."],
  ["CLIENT KILL has MAXAGE", "CLIENT KILL MAXAGE 100000", "0"],
  ["MAXAGE is positive", "CLIENT KILL MAXAGE 0", "ERR maxage should be greater than 0"],
  ["CLIENT LIST counts watched keys", "WATCH a b; CLIENT INFO", / multi=-1 watch=2 /],
  ["INFO counts watching clients", "WATCH a b; INFO clients", /watching_clients:[1-9]/],
  ["INFO counts subscribers", "HELLO 3; SUBSCRIBE c; INFO clients", /pubsub_clients:[1-9]/],
  ["INFO counts clients that did not read", "INFO stats", /client_output_buffer_limit_disconnections:0/],
  ["BITCOUNT checks its range without a key", "BITCOUNT none a b", NO_INTEGER],
  ["BITCOUNT checks its range before the type", "RPUSH l a; BITCOUNT l a b", NO_INTEGER],
  ["BITCOUNT checks the unit of an empty range", "SET k v; BITCOUNT k -1 -2 x", "ERR syntax error"],
  ["BITPOS checks its range without a key", "BITPOS none 0 a", NO_INTEGER],
  ["BITPOS checks its unit without a key", "BITPOS none 1 0 1 x", "ERR syntax error"],
  ["Lua has os.clock", "EVAL return(os.clock()<=os.clock()) 0", "1"],
  ["Lua has nothing else of os", "EVAL return{type(os.exit),type(os.time)} 0", "nil nil"],
  ["redis.acl_check_cmd answers", `${LIMITED}; EVAL return{redis.acl_check_cmd('get','a'),redis.acl_check_cmd('get','b')} 0`,
    "1 nil"],
  ["redis.acl_check_cmd checks the arity", "EVAL return(redis.acl_check_cmd('get')) 0", /^ERR Wrong number of args/],
  ["SCAN refuses a cursor that is no number", "SCAN x", "ERR invalid cursor"],
  ["SCAN refuses a negative cursor", "SCAN -1", /^\d+ /, "Earlier releases accept it, as Redis 7.0 does."],
];

async function start() {
  const db = await open({ path: ":memory:", shards: 2 });
  const port = Number((await db.serve({ client: "127.0.0.1:0" })).client.split(":")[1]);
  const admin = new RespPeer(port);
  afterAll(async () => {
    admin.socket.destroy();
    await db.close();
  });
  return { port, admin };
}

// A login is slow, so only the rows about users get the node that has some.
const [{ port, admin }, secured] = [await start(), await start()];
await secured.admin.ask("USER ADD root PASSWORD long-enough GRANT * * read,write,admin,cluster", ROOT);
await secured.admin.ask("USER ADD limited PASSWORD long-enough GRANT 0 a* read,write");

async function connected(hasUsers = false): Promise<RespPeer> {
  const peer = new RespPeer(hasUsers ? secured.port : port);
  if (!hasUsers) await peer.ask("FLUSHDB");
  return peer;
}

for (const [version, rows] of Object.entries({ "7.2": IN_7_2, "7.4": IN_7_4 }))
  for (const [change, commands, expected, whyDifferent] of rows)
    test(`${version}: ${change}${whyDifferent === undefined ? "" : ` (differs: ${whyDifferent})`}`, async () => {
      using peer = await connected(commands.includes("AUTH"));
      let reply = "";
      for (const command of commands.split("; ")) reply = await peer.ask(command);
      if (typeof expected === "string") expect(reply).toBe(expected);
      else expect(reply).toMatch(expected);
    });

test("7.4: XREAD + waits on an empty stream, and then misses no entry", async () => {
  using peer = await connected();
  peer.send("XREAD BLOCK 0 STREAMS s +");
  await until(async () => (await admin.ask("INFO clients")).includes("blocked_clients:1"));
  await admin.ask("MULTI", ...TWO.split("; "), "EXEC");
  expect(await peer.next()).toBe("s 1-1 a 1 2-1 b 2");
});

async function figures(peer: RespPeer, ...names: string[]): Promise<number[]> {
  const info = await peer.ask("INFO clients stats");
  return names.map((name) => Number(new RegExp(`${name}:(\\d+)`).exec(info)?.[1]));
}

test("7.2: INFO counts refused commands and keys apart", async () => {
  using peer = await connected(true);
  const denials = () => figures(secured.admin, "acl_access_denied_cmd", "acl_access_denied_key");
  const [commands, keys] = await denials();
  await peer.ask(LIMITED, "FLUSHALL", "GET b", "GET c");
  expect(await denials()).toEqual([commands + 1, keys + 2]);
});

test("7.4: INFO counts a subscriber or watching client once, until it stops or leaves", async () => {
  const counts = async () => (await figures(admin, "pubsub_clients", "watching_clients")).join();
  await until(async () => (await counts()) === "0,0");
  using peer = await connected();
  const steps = [
    ["HELLO 3; WATCH a; WATCH b", "0,1"],
    ["SUBSCRIBE a; PSUBSCRIBE b", "1,1"],
    ["UNSUBSCRIBE a; MULTI; EXEC", "1,0"],
    ["WATCH a; UNWATCH; UNWATCH; PUNSUBSCRIBE b", "0,0"],
    ["WATCH a; SSUBSCRIBE a", "1,1"],
  ];
  for (const [commands, expected] of steps) {
    await peer.ask(...commands.split("; "));
    expect(await counts(), commands).toBe(expected);
  }
  peer.socket.destroy();
  await until(async () => (await counts()) === "0,0");
});

longTest("7.4: MAXAGE chooses the connections that have reached that age", async () => {
  using peer = await connected();
  const id = await peer.ask("CLIENT ID");
  await until(async () => (await admin.ask(`CLIENT KILL ID ${id} MAXAGE 1`)) === "1");
  await until(() => peer.socket.readableEnded);
});
