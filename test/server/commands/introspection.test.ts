/** What client libraries and monitoring read of a server: they look for Redis's fields by name. */
import { afterAll, beforeAll, expect, spyOn, test } from "bun:test";
import { createClient } from "redis";
import { OperationSeries } from "../../../src/server/monitor/operation-series.ts";
import { command, exchange, RawClient, startPort } from "../started-port.ts";

const CLIENT_FIELDS =
  "id addr laddr fd name age idle flags db sub psub ssub multi watch qbuf qbuf-free argv-mem multi-mem rbs rbp obl oll omem tot-mem events cmd user redir resp";
const INFO_FIELDS =
  "tcp_port uptime_in_days used_memory_human used_memory_peak_human maxmemory_policy rdb_changes_since_last_save rdb_bgsave_in_progress aof_rewrite_in_progress master_repl_offset used_cpu_user used_cpu_sys";

let server;
beforeAll(() => {
  server = startPort({ debugCommands: true });
});
afterAll(() => server.stop());

const ask = (...words) => exchange(server.port, command(...words));
const listed = (text) => text.split("\r\n").filter((line) => line !== "" && !/^[*$]/.test(line));

test("CLIENT INFO has every field of Redis 7, in its order", async () => {
  const [line] = listed(await ask("CLIENT", "INFO"));
  const fields = [...line.matchAll(/(\S+?)=(\S*)/g)];
  expect(fields.map(([, name]) => name).join(" ")).toStartWith(CLIENT_FIELDS);
  const values = Object.fromEntries(fields.map(([, name, value]) => [name, value]));
  expect(values).toMatchObject({ cmd: "client|info", multi: "-1", flags: "N", resp: "2", sub: "0" });
  expect(Number(values.qbuf)).toBeGreaterThanOrEqual(command("CLIENT", "INFO").length);
});

test("CLIENT LIST shows who is in a transaction, and since when nothing has come", async () => {
  const own = startPort();
  using now = spyOn(own.clientPort.clock, "monotonicMs").mockReturnValue(1_000);
  const client = await RawClient.open(own.port);
  await client.send("CLIENT SETNAME busy\r\nMULTI\r\nPING\r\nPING\r\n").until("+QUEUED\r\n+QUEUED\r\n");
  const line = async () => /^.* name=busy .*$/m.exec(await exchange(own.port, command("CLIENT", "LIST")))[0];
  expect(await line()).toMatch(/ idle=0 flags=x .* multi=2 /);
  now.mockReturnValue(2_100);
  expect(await line()).toMatch(/ idle=1 /);
  client.close();
  own.stop();
});

test("the client redis finds a number wherever it looks for one", async () => {
  const client = createClient({ url: `redis://127.0.0.1:${server.port}` });
  await client.connect();
  const info = await client.clientInfo();
  await client.close();
  expect(Object.entries(info).filter(([, value]) => value === undefined || Number.isNaN(value))).toEqual([]);
});

test("INFO has what dashboards and job queues look for", async () => {
  const text = await ask("INFO");
  const fields = new Map([...text.matchAll(/^(\w+):(.*)\r$/gm)].map(([, name, value]) => [name, value]));
  expect(INFO_FIELDS.split(" ").filter((name) => !fields.has(name))).toEqual([]);
  expect(fields.get("tcp_port")).toBe(String(server.port));
  expect(fields.get("used_memory_human")).toMatch(/^\d+\.\d\d[MG]$/);
  expect(Number(fields.get("used_cpu_user"))).toBeGreaterThan(0);
  expect(await ask("INFO", "cpu")).not.toContain("used_memory");
});

test("every error reply is counted, by its first word, whoever finds the error", async () => {
  await ask("SET", "word", "abc");
  const errors = Buffer.concat([
    command("CONFIG", "RESETSTAT"),
    command("INCR", "word"),
    command("NOSUCH"),
    command("MSETNX", "word", "1"),
    command("DEBUG", "ERROR", "BUSY for now"),
    ...[command("MULTI"), command("INCR", "word"), command("EXEC")],
  ]);
  expect(await exchange(server.port, errors)).toContain("-BUSY for now\r\n");
  const text = await ask("INFO");
  expect(text).toContain("total_error_replies:4\r\n");
  expect(text).toContain("# Errorstats\r\nerrorstat_ERR:count=3\r\nerrorstat_BUSY:count=1\r\n");
  await ask("CONFIG", "RESETSTAT");
  expect(await ask("INFO")).toContain("total_error_replies:0\r\n");
});

test("commandstats counts the calls of each command in all buckets, until a reset", async () => {
  const calls = async () => (await ask("INFO", "commandstats")).match(/cmdstat_[gs]et:calls=\d+/g)?.sort();
  await ask("GET", "counted");
  await ask("CONFIG", "RESETSTAT");
  expect(await calls()).toBeUndefined();
  const lines = ["SET counted 1", "GET counted", "GET counted", "SELECT 1", "GET counted"];
  await exchange(server.port, Buffer.concat(lines.map((line) => command(...line.split(" ")))));
  expect(await calls()).toEqual(["cmdstat_get:calls=3", "cmdstat_set:calls=1"]);
  expect(await ask("INFO", "all")).toMatch(/cmdstat_get:calls=3,usec=\d+,usec_per_call=\d+\.\d\d\r\n/);
  expect(await ask("INFO")).not.toContain("cmdstat");
});

test("the calls in a dropped bucket stay counted", () => {
  let exists = true;
  const series = new OperationSeries(() => exists);
  series.of("resp", "get", "read", "gone").times.add(2, 3);
  exists = false;
  for (let i = 0; i < 2; i++) expect(series.calls().get("get")).toEqual([3, 6]);
});

test("what CONFIG GET tells can be written back", async () => {
  const client = createClient({ url: `redis://127.0.0.1:${server.port}` });
  await client.connect();
  const settings = Object.entries(await client.configGet("*"));
  await client.close();
  expect(settings.length).toBeGreaterThan(50);
  const sets = settings.map(([name, value]) => command("CONFIG", "SET", name, value));
  expect(await exchange(server.port, Buffer.concat(sets))).toBe("+OK\r\n".repeat(sets.length));
  expect(await ask("CONFIG", "SET", "proto-max-bulk-len", "1048576")).toContain("can't set immutable config");
  expect(await ask("CONFIG", "GET", "port")).toBe(
    `*2\r\n$4\r\nport\r\n$${`${server.port}`.length}\r\n${server.port}\r\n`,
  );
  expect(await ask("CONFIG", "GET", "bind")).toEndWith("\r\n$9\r\n127.0.0.1\r\n");
});

test("COMMAND LIST names subcommands, with every filter", async () => {
  expect(listed(await ask("COMMAND", "LIST"))).toEqual(
    expect.arrayContaining(["getex", "client|kill", "memory|usage"]),
  );
  expect(listed(await ask("COMMAND", "LIST", "FILTERBY", "PATTERN", "config|*t"))).toEqual([
    "config|get",
    "config|set",
    "config|unset",
    "config|resetstat",
  ]);
  const dangerous = listed(await ask("COMMAND", "LIST", "FILTERBY", "ACLCAT", "dangerous"));
  expect(dangerous).toContain("slowlog|get");
  expect(dangerous).not.toContain("client|id");
});

test.each([
  ["double", "$5\r\n3.141\r\n", ",3.141\r\n"],
  ["map", "*6\r\n:0\r\n:0\r\n:1\r\n:1\r\n:2\r\n:0\r\n", "%3\r\n:0\r\n#f\r\n:1\r\n#t\r\n:2\r\n#f\r\n"],
  ["null", "$-1\r\n", "_\r\n"],
  ["Verbatim", "$25\r\nThis is a verbatim\nstring\r\n", "=29\r\ntxt:This is a verbatim\nstring\r\n"],
  ["constructor", "-ERR Wrong protocol type name.", "-ERR Wrong protocol type name."],
])("DEBUG PROTOCOL %s lets a client try its parser", async (type, resp2, resp3) => {
  expect(await ask("DEBUG", "PROTOCOL", type)).toStartWith(resp2);
  const text = await exchange(server.port, Buffer.concat([command("HELLO", "3"), command("DEBUG", "PROTOCOL", type)]));
  expect(text).toContain(`\r\n${resp3}`);
});

test.each(["9223372036854775807", "9007199254740993"])("a key may expire in the far future: %s", async (time) => {
  await ask("SET", "far", "v");
  expect(await ask("PEXPIREAT", "far", time)).toBe(":1\r\n");
  expect(await ask("PEXPIRETIME", "far")).toBe(":9007199254740991\r\n");
  expect(await ask("SET", "far", "v", "PXAT", time)).toBe("+OK\r\n");
  expect(await ask("GET", "far")).toBe("$1\r\nv\r\n");
  expect(await ask("PEXPIRE", "far", "9223372036854775807")).toContain("invalid expire time");
});
