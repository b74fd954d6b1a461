/** Commands that libraries for Redis rely on: MONITOR, listings in MULTI, reports in scripts, and updates of JSON. */
import { afterAll, expect, test } from "bun:test";
import { open } from "../../../src/embedded.ts";
import { RespPeer } from "../../cluster/changes/resp-peer.ts";
import { until } from "../../until.ts";
import { longTest } from "../../scale.ts";

async function started() {
  const db = await open({ path: ":memory:", shards: 2, logLevel: "silent" });
  const port = Number((await db.serve({ client: "127.0.0.1:0" })).client.split(":")[1]);
  return { port, [Symbol.asyncDispose]: () => db.close() };
}

const node = await started();
const peer = new RespPeer(node.port);
const script = (call: string) => peer.ask(`EVAL return(redis.pcall(${call})) 0`);

afterAll(async () => {
  peer.socket.destroy();
  await node[Symbol.asyncDispose]();
});

test("MONITOR shows commands in their order, without secrets and with bounded lines", async () => {
  using monitor = new RespPeer(node.port);
  expect(await monitor.ask("MONITOR")).toBe("OK");
  await peer.ask(
    'SET a "\n\\é',
    "AUTH ann secret",
    "HELLO 2 AUTH ann secret",
    "CONFIG SET nothing secret",
    "MULTI",
    "GET a",
    "EXEC",
  );
  await peer.ask(`SET a ${"x".repeat(300)}`, `DEL ${"a ".repeat(69)}a`);
  const lines = await monitor.take(9);
  expect(lines[0]).toMatch(/^\d{10}\.\d{6} \[0 127\.0\.0\.1:\d+\] /);
  expect(lines.map((line) => line.slice(line.indexOf("] ") + 2))).toEqual([
    String.raw`"SET" "a" "\"\n\\\xc3\xa9"`,
    '"AUTH" "(redacted)"',
    '"HELLO" "(redacted)"',
    '"CONFIG" "SET" "(redacted)"',
    '"MULTI"',
    '"GET" "a"',
    '"EXEC"',
    `"SET" "a" "${"x".repeat(256)}... (44 more bytes)"`,
    `"DEL" ${'"a" '.repeat(63)}"... (7 more arguments)"`,
  ]);
  await monitor.ask("RESET");
  expect(await peer.ask("INFO clients")).toContain("monitoring_clients:0");
});

test("MONITOR shows the number of a bucket that has one, and the arguments of ECHO and PING", async () => {
  await using own = await started();
  using client = new RespPeer(own.port);
  using monitor = new RespPeer(own.port);
  await client.ask("BUCKET CREATE shop", "BUCKET CREATE plain", "BUCKET NUMBER shop 3", "SELECT 3");
  await monitor.ask("MONITOR");
  await client.ask("ECHO mark", "USE plain", "PING mark");
  expect((await monitor.take(3)).map((line) => line.replace(/^\S+ (\S+) \S+\]/, "$1]"))).toEqual([
    '[3] "ECHO" "mark"',
    '[3] "USE" "plain"',
    '[plain] "PING" "mark"',
  ]);
});

test("a monitor needs the right cluster, and sees only buckets that it may read", async () => {
  await using own = await started();
  using admin = new RespPeer(own.port);
  using monitor = new RespPeer(own.port);
  await admin.ask("USER ADD root PASSWORD long-enough GRANT * * read,write,admin,cluster", "AUTH root long-enough");
  await admin.ask("USER ADD ann PASSWORD long-enough GRANT * * read");
  expect(await monitor.ask("AUTH ann long-enough", "MONITOR")).toStartWith("NOPERM");
  expect(await admin.ask("USER SET ann GRANT * * cluster GRANT 1 * read GRANT 2 open* read")).toBe("OK");
  expect(await monitor.ask("MONITOR")).toBe("OK");
  await admin.ask("SET hidden 1", "SELECT 2", "SET hidden 2", "SELECT 1", "SET shown 3");
  expect(await monitor.next()).toEndWith('"SET" "shown" "3"');
});

longTest.each([
  ["its user loses the right", "USER SET ann GRANT * * read", []],
  ["it logs in as a user without the right", "PING", ["AUTH bob long-enough"]],
])("a monitor gets an error and is closed when %s", async (_, ofAdmin, ofMonitor) => {
  await using own = await started();
  using admin = new RespPeer(own.port);
  using monitor = new RespPeer(own.port);
  await admin.ask("USER ADD root PASSWORD long-enough GRANT * * read,write,admin,cluster", "AUTH root long-enough");
  await admin.ask("USER ADD ann PASSWORD long-enough GRANT * * cluster", "USER ADD bob PASSWORD long-enough");
  expect(await monitor.ask("AUTH ann long-enough", "MONITOR")).toBe("OK");
  await admin.ask(ofAdmin);
  for (const command of ofMonitor) expect(await monitor.ask(command)).toBe("OK");
  expect(await admin.ask("INFO clients")).toContain("monitoring_clients:0");
  expect(await monitor.next()).toMatch(/^NOPERM User \w+ has no permissions to run the 'monitor' command/);
  await until(() => monitor.socket.readableEnded);
});

longTest("a monitor that does not read is closed", async () => {
  await using own = await started();
  using client = new RespPeer(own.port);
  using monitor = new RespPeer(own.port);
  expect(await client.ask("CONFIG SET outputBytesMax 1048576")).toBe("OK");
  await monitor.ask("MONITOR");
  monitor.socket.pause();
  const long = `EXISTS ${`${"\x01".repeat(256)} `.repeat(60)}a`;
  await until(async () => (await client.ask(...Array(20).fill(long), "INFO")).includes("monitoring_clients:0"), 0);
  expect(await client.ask("INFO stats")).toContain("slow_readers_closed:1");
  expect(await client.ask("INFO stats")).toContain("client_output_buffer_limit_disconnections:1");
});

test("DBSIZE, KEYS and SCAN in MULTI see the commands before them", async () => {
  await peer.ask("FLUSHDB", "SET old 1");
  const commands = ["DBSIZE", "SET new 1", "DBSIZE", "DEL old", "KEYS *", "SCAN 0 MATCH n*", "SCAN x"];
  expect(await peer.ask("MULTI", ...commands, "EXEC")).toBe("1 OK 2 1 new 0 new ERR invalid cursor");
});

test("scripts describe keys and report on the node", async () => {
  using listener = new RespPeer(node.port);
  await listener.ask("SUBSCRIBE news");
  await peer.ask("HSET hash a 1", "SET text 12");
  for (const command of [
    "MEMORY USAGE hash",
    "MEMORY USAGE none",
    "OBJECT ENCODING hash",
    "OBJECT ENCODING text",
    "OBJECT REFCOUNT text",
    "PUBSUB NUMSUB news",
    "PUBSUB CHANNELS",
    "INFO cluster",
  ])
    expect(await script(`'${command.replaceAll(" ", "','")}'`)).toBe(await peer.ask(command));
  expect(await script("'INFO'")).toMatch(/run_id:[0-9a-f]{40}.*# Keyspace/s);
  expect(await script("'MEMORY','STATS'")).toContain("not allowed from script");
  expect(await script("'OBJECT','ENCODING'")).toContain("Wrong number of args");
});

test("a script that speaks RESP3 gets INFO as a verbatim string", async () => {
  const body = "redis.setresp(3);v=redis.call('INFO','cluster').verbatim_string;return{v.format,v.string}";
  expect(await peer.ask(`EVAL local\tv;${body} 0`)).toBe(`txt ${await peer.ask("INFO cluster")}`);
});

test("a short MAXLEN ~ is exact, and a long one removes whole groups", async () => {
  const add = (key: string, length: number) => Array(250).fill(`XADD ${key} MAXLEN ~ ${length} * a b`);
  expect(await peer.ask(...add("short", 20), "XLEN short")).toBe("20");
  expect(await peer.ask(...add("long", 120), "XLEN long")).toBe("150");
});

// biome-ignore format: a table
test.each([
  ["JSON.NUMINCRBY d $..n 2", "[9007199254740995,3.5,null]", '{"n":9007199254740995,"a":[{"n":3.5},[]],"b":{"n":"x"}}'],
  ["JSON.NUMINCRBY d a[0].n 0.5", "2.0", '{"n":9007199254740993,"a":[{"n":2.0},[]],"b":{"n":"x"}}'],
  ["JSON.NUMINCRBY d $.none 1", "[]", null],
  ["JSON.NUMINCRBY d b 1", "ERR Path 'b' does not exist or does not contains a number", null],
  ["JSON.NUMINCRBY d $.n 1e999", "ERR result is not a number", null],
  ["JSON.NUMINCRBY d $.n 0x1", "ERR the increment is no JSON number", null],
  ["JSON.NUMINCRBY none $ 1", "ERR could not perform this operation on a key that doesn't exist", null],
  ['JSON.ARRAPPEND d a 1 "x"', "4", '{"n":9007199254740993,"a":[{"n":1.5},[],1,"x"],"b":{"n":"x"}}'],
  ["JSON.ARRAPPEND d $.a[1,1] [1,2]", "1 1", '{"n":9007199254740993,"a":[{"n":1.5},[[1,2]]],"b":{"n":"x"}}'],
  ["JSON.ARRAPPEND d $..* 7", expect.any(String), '{"n":9007199254740993,"a":[{"n":1.5},[7],7],"b":{"n":"x"}}'],
  ["JSON.ARRAPPEND d a 1,2", expect.stringContaining("ERR the new value is"), null],
])("%s", async (command, reply, after) => {
  const before = '{"n":9007199254740993,"a":[{"n":1.5},[]],"b":{"n":"x"}}';
  expect(await peer.ask(`SET d ${before} EX 900`, command)).toEqual(reply);
  expect([await peer.ask("GET d"), await peer.ask("PERSIST d")]).toEqual([after ?? before, "1"]);
});

test("a scan for the type of RedisJSON finds documents, which stay strings", async () => {
  await peer.ask("FLUSHDB", 'JSON.SET doc $ {"a":1}', "SET index:hash 12ab", "HSET hash a 1");
  const found = [];
  let cursor = "0";
  do {
    const [next, ...keys] = (await peer.ask(`SCAN ${cursor} TYPE ReJSON-RL`)).trim().split(" ");
    found.push(...keys);
    cursor = next;
  } while (cursor !== "0");
  expect([found, await script("'SCAN',0,'TYPE','ReJSON-RL'"), await peer.ask("TYPE doc")]).toEqual([
    ["doc"],
    "0 doc",
    "string",
  ]);
});

test("words in single quotes must all be in their field", async () => {
  await peer.ask("FT.CREATE songs ON HASH PREFIX 1 song SCHEMA title TEXT artist TEXT");
  await peer.ask("HSET song1 title red,old,shoe artist blue", "HSET song2 title red artist shoe");
  expect(await peer.ask("FT.SEARCH songs (@title:'shoe,re*') NOCONTENT")).toBe("1 song1");
  expect(await peer.ask("FT.SEARCH songs @title:'red")).toContain("Syntax error");
});

test("the version and the modules show the features that libraries ask for", async () => {
  expect(await peer.ask("INFO server")).toContain("redis_version:7.4.0");
  expect(await peer.ask("MODULE LIST")).toMatch(/name\W+search\W+ver\W+21000.*name\W+ReJSON/);
});
