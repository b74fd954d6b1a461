/** Functions on one node. The texts of errors and the payload are those of Valkey 9.1. */
import { afterAll, beforeEach, expect, test } from "bun:test";
import { createClient } from "redis";
import { plain, respClient, serve as serveWithCli } from "../../cli/import/served-database.ts";
import { temporaryDirectory } from "../../cli/run-main.ts";
import { serve } from "../../server/http/served.ts";
import { command, exchange } from "../../server/started-port.ts";
import { longTest } from "../../scale.ts";
import { until } from "../../until.ts";

const served = await serve();
const server = { port: Number(served.client.split(":").at(-1)) };
afterAll(() => served.database.close());
beforeEach(() => ask("FUNCTION", "FLUSH"));

const R = "redis.register_function";
const ask = (...words) => exchange(server.port, command(...words));
const library = (code, name = "l") => `#!lua name=${name}\n${code}`;
const returning = (value, name = "l", called = "f") =>
  library(`${R}('${called}', function() return ${value} end)`, name);
const load = (source) => ask("FUNCTION", "LOAD", "REPLACE", source);

async function connect(RESP = 2) {
  const client = await createClient({ url: `redis://127.0.0.1:${server.port}`, RESP }).connect();
  return { client, [Symbol.dispose]: () => client.destroy() };
}

test.each([
  ["return 1", "Missing library metadata"],
  ["#!lua", "Invalid library metadata"],
  ["#!lua\n", "Library name was not given"],
  ["#!lua name=a b\n", "Invalid metadata value given: b"],
  ["#!js name=a\n", "Engine 'js' not found"],
  ["#!lua name=a-b\n", "Library names can only contain letters"],
  [library("x="), "Error compiling function: user_function:2: unexpected symbol near '<eof>'"],
  [library(""), "No functions registered"],
  [library("x=1"), "Error registering functions: ERR user_function:2: Attempt to modify a readonly table"],
  [library("redis.call('ping')"), "ERR user_function:2: Script attempted to access nonexistent global variable 'call'"],
  [library("local a = math.random()"), "nonexistent global variable 'math'"],
  [library("while true do end"), "Error registering functions: ERR FUNCTION LOAD timeout"],
  [library("local s = 'x' while true do s = s .. s end"), "bytes of memory"],
  [library(`${R}()`), "wrong number of arguments to server.register_function"],
  [library(`${R}('a', 2)`), "second argument to server.register_function must be a function"],
  [library(`${R}('a-', function() end)`), "Function names can only contain letters"],
  [library(`${R}('a', function() end) ${R}('A', function() end)`), "Function already exists in the library"],
  [library(`${R}{function_name='a'}`), "must get a callback argument"],
  [library(`${R}{flags={'x'}}`), "unknown flag given"],
  [library(`${R}{x=1}`), "unknown argument given to server.register_function"],
  [library(`for i = 1, 5000 do ${R}('f' .. i, function() end) end`), "more than 4096 functions"],
  [library(`local next = ('ab'):gmatch('.') ${R}('f', function() return next() end)`), "cannot keep an iterator"],
  [returning(2, "other", "F"), "Function F already exists"],
])("a bad library changes nothing: %j", async (source, error) => {
  await load(returning(1));
  expect(await load(source)).toContain(error);
  expect(await ask("FCALL", "f", "0")).toBe(":1\r\n");
});

test("the code of all libraries has a limit, and a long library is stored", async () => {
  const padding = `\n--${"x".repeat(600_000)}`;
  expect(await load(returning(1) + padding)).toBe("$1\r\nl\r\n");
  expect(await load(returning(2, "m", "g") + padding)).toContain("the limit is 1048576");
  expect(await ask("FCALL", "f", "0")).toBe(":1\r\n");
});

test("calls have keys, arguments, helpers and flags, and no KEYS", async () => {
  await load(
    library(`local factors = {two = 2} local function times(n) return n * factors.two end
      ${R}('set', function(keys, args) return redis.call('incrby', keys[1], times(args[1])) end)
      ${R}{function_name='ro', callback=function(keys) return redis.call('del', keys[1]) end, flags={'no-writes'}}
      ${R}('global', function() return KEYS end)`),
  );
  expect(await ask("FCALL", "SET", "1", "n", "4")).toBe(":8\r\n");
  expect(await ask("FCALL", "ro", "1", "n")).toStartWith("-ERR Write commands are not allowed from read-only scripts");
  expect(await ask("FCALL_RO", "set", "0")).toContain("Can not execute a script with write flag using *_ro command.");
  expect(await ask("FCALL", "global", "0")).toContain("variable 'KEYS' script: global, on @user_function:5.");
  expect(await ask("FCALL", "none", "0")).toBe("-ERR Function not found\r\n");
  expect(await ask("FCALL", "set", "x")).toBe("-ERR Bad number of keys provided\r\n");
  expect(await ask("COMMAND", "GETKEYS", "FCALL", "set", "1", "n", "4")).toBe("*1\r\n$1\r\nn\r\n");
});

test.each([
  "n = n + 1",
  "t.inner.x = 1",
  "table.insert(t, 1)",
  "rawset(t, 1, 1)",
  "setmetatable(t, {})",
  "table.sort(t)",
  "table.remove(t, 1)",
])("a call cannot leave state in its library: %s", async (change) => {
  await load(library(`local n, t = 0, {2, 1, inner = {}} ${R}('f', function() ${change} return 1 end)`));
  expect(await ask("FCALL", "f", "0")).toContain("Attempt to modify a");
});

test("a payload of Valkey is restored by each policy", async () => {
  using connection = await connect();
  const { client } = connection;
  const payload = Buffer.from(
    "f5c34044406a1f23216c7561206e616d653d6c0a72656469732e72656769737465725f66756e630874696f6e282266222ce0000c0a292072657475726e202261e01e00052220656e64295000e8c27063db614590",
    "hex",
  );
  const names = async () => (await client.functionList()).map((one) => one.library_name).sort();
  await load(returning(1));
  await load(returning(2, "m", "g"));
  await expect(client.functionRestore(payload)).rejects.toThrow("Library l already exists");
  await expect(client.functionRestore(payload.subarray(1))).rejects.toThrow("version or checksum are wrong");
  await client.functionRestore(payload, { mode: "REPLACE" });
  expect([await client.fCall("f"), await names()]).toEqual(["a".repeat(40), ["l", "m"]]);
  await client.functionRestore(payload, { mode: "FLUSH" });
  expect(await names()).toEqual(["l"]);
});

test.each([2, 3])("node-redis loads, lists, calls and deletes in order, in RESP%d", async (version) => {
  using connection = await connect(version);
  const { client } = connection;
  const code = library(
    `${R}{function_name='f', callback=function() return 7 end, flags={'no-writes'}, description='d'}`,
  );
  const functions = [{ name: "f", description: "d", flags: ["no-writes"] }];
  expect(await Promise.all([client.functionLoad(code), client.functionListWithCode(), client.fCallRo("f")])).toEqual([
    "l",
    [{ library_name: "l", engine: "LUA", functions, library_code: code }],
    7,
  ]);
  await expect(client.functionLoad(code)).rejects.toThrow("Library 'l' already exists");
  const multi = client.multi().functionList().set("k", "v").fCall("f");
  expect(await multi.exec()).toEqual([[expect.any(Object)], "OK", 7]);
  expect((await client.functionStats()).engines.LUA).toEqual({ libraries_count: 1, functions_count: 1 });
  await client.functionDelete("l");
  await expect(client.functionDelete("l")).rejects.toThrow("Library not found");
  await expect(client.fCall("f")).rejects.toThrow("Function not found");
});

test("FLUSH deletes all libraries", async () => {
  await load(returning(1));
  expect([await ask("FUNCTION", "FLUSH", "ASYNC"), await ask("FUNCTION", "LIST")]).toEqual(["+OK\r\n", "*0\r\n"]);
});

test("MULTI takes FLUSH after its commit, and no other change", async () => {
  using place = temporaryDirectory();
  await using own = await serveWithCli({ shards: 1, path: place.path });
  const exec = async (...commands) => {
    for (const words of [["MULTI"], ...commands]) await own.ask(...words);
    return await own.ask("EXEC");
  };
  await own.ask("FUNCTION", "LOAD", returning(1));
  await own.ask("WATCH", "k");
  await own.ask("SET", "k", "v");
  await exec(["FUNCTION", "FLUSH"]);
  expect(await exec(["FUNCTION", "DELETE", "l"])).toEqual([
    expect.stringContaining("change libraries outside of MULTI"),
  ]);
  expect(await own.ask("FCALL", "f", "0")).toBe("1");
  expect(await exec(["FUNCTION", "FLUSH"], ["FUNCTION", "LIST"])).toEqual(["OK", []]);
  expect(await Bun.file(`${place.path}/audit.log`).text()).toContain("function|flush");
});

test("the listings of one transaction end at outputBytesMax", async () => {
  await using own = await serveWithCli({ shards: 1, valueBytesMax: 2 ** 19 });
  expect(await own.ask("CONFIG", "SET", "outputBytesMax", "1MiB")).toBe("OK");
  await own.ask("FUNCTION", "LOAD", `${returning(1)}\n--${"x".repeat(300_000)}`);
  await own.ask("MULTI");
  for (let i = 0; i < 8; i++) await own.ask("FUNCTION", "LIST", "WITHCODE");
  expect((await own.ask("EXEC")).map(Array.isArray)).toEqual([true, true, true, true, false, false, false, false]);
});

test("a change needs the right cluster and is audited, and a call has the rights of its user", async () => {
  using place = temporaryDirectory();
  await using own = await serveWithCli({ shards: 1, path: place.path });
  await own.ask("FUNCTION", "LOAD", library(`${R}('f', function(keys) return redis.call('incr', keys[1]) end)`));
  await own.ask(..."USER ADD root PASSWORD long-enough-1 ROLES admin,cluster".split(" "));
  await own.ask("AUTH", "root", "long-enough-1");
  expect(await own.ask(..."USER ADD guest PASSWORD long-enough-2 ROLES reader".split(" "))).toBe("OK");
  expect(await Bun.file(`${place.path}/audit.log`).text()).toMatch(/function\|load.*"library":"l"/);
  await own.ask("AUTH", "guest", "long-enough-2");
  for (const words of [["LOAD", returning(1)], ["DELETE", "l"], ["FLUSH"], ["RESTORE", "x"]])
    expect(await own.ask("FUNCTION", ...words)).toStartWith("-NOPERM");
  expect(await own.ask("FCALL", "f", "1", "n")).toMatch(/permission|can't/);
});

longTest("a user with any right may send a stored library again, and nothing else", async () => {
  using place = temporaryDirectory();
  await using own = await serveWithCli({ shards: 1, path: place.path });
  await own.ask("FUNCTION", "LOAD", returning(1));
  await own.ask(..."USER ADD root PASSWORD long-enough-1 ROLES admin,cluster".split(" "));
  await own.ask("AUTH", "root", "long-enough-1");
  await own.ask(..."USER ADD worker PASSWORD long-enough-2 GRANT 0 jobs:* write".split(" "));
  await own.ask(..."USER ADD nobody PASSWORD long-enough-3".split(" "));
  using worker = await respClient(own.address);
  const send = async (...words) => plain(await worker.command(...words));
  const again = (source) => send("function", "load", "replace", source);
  const denied = (user) => `-NOPERM User ${user} has no permissions to run the 'function|load' command`;
  await send("AUTH", "nobody", "long-enough-3");
  expect(await again(returning(1))).toBe(denied("nobody"));
  await send("AUTH", "worker", "long-enough-2");
  expect(await again(returning(1))).toBe("l");
  for (const other of [returning(2), `${returning(1)} `, returning(1, "new", "g"), ""])
    expect(await again(other)).toBe(denied("worker"));
  expect((await own.ask("ACL", "LOG"))[0]).toContain("worker");
  expect(await send("FUNCTION", "LOAD", returning(1))).toBe(denied("worker"));
  await send("MULTI");
  expect([await again(returning(2)), await send("EXEC")].join()).toContain(denied("worker"));
  // Whichever comes first, the worker does not bring the library back.
  const [raced] = await Promise.all([again(returning(1)), own.ask("FUNCTION", "DELETE", "l")]);
  expect(["l", denied("worker")]).toContain(raced);
  expect([await again(returning(1)), await own.ask("FUNCTION", "LIST")]).toEqual([denied("worker"), []]);
  const lines = (await Bun.file(`${place.path}/audit.log`).text()).trim().split("\n");
  expect(
    lines.map((line) => JSON.parse(line)).filter(({ event, user }) => event === "act" && user === "worker"),
  ).toEqual([]);
});

test("concurrent loads all take effect", async () => {
  await Promise.all([1, 2, 3, 4].map((n) => load(returning(n, `l${n}`, `f${n}`))));
  for (const n of [1, 2, 3, 4]) expect(await ask("FCALL", `f${n}`, "0")).toBe(`:${n}\r\n`);
});

test("STATS shows a slow function, and KILL stops it", async () => {
  await load(library(`${R}('spin', function() while true do end end)`));
  const spinning = ask("FCALL", "spin", "0");
  await until(async () => (await ask("FUNCTION", "STATS")).includes("spin"));
  expect(await ask("FUNCTION", "KILL")).toBe("+OK\r\n");
  expect(await spinning).toContain("killed by user");
});
