/** Scripts on one node with four shards. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { Redis } from "ioredis";
import { open } from "../../../src/embedded.ts";
import { withShortestDoubles } from "../../process/differential/comparison.ts";
import { CASES, RECORDED_PATH, repliesOf } from "./cases.ts";

const ADD = "return redis.call('append', KEYS[1], ARGV[1])";
const ENDLESS = "redis.call('set', KEYS[1], 'spoiled') while true do end";

let db: Awaited<ReturnType<typeof open>>;
let client: Redis;
let other: Redis;

beforeAll(async () => {
  db = await open({ path: ":memory:", shards: 4 });
  client = new Redis((await db.serve({ client: "127.0.0.1:0", scriptTimeMs: 30_000 })).client);
  other = client.duplicate();
});

afterAll(async () => {
  client.disconnect();
  other.disconnect();
  await db.close();
});

async function setting(name: string, value: number): Promise<AsyncDisposable> {
  await client.config("SET", name, value);
  return { [Symbol.asyncDispose]: () => client.config("UNSET", name) };
}

async function repliesTo(commands): Promise<unknown[]> {
  return (await commands.exec()).map(([error, reply]) => error?.message ?? reply);
}

test("the language, the libraries and the conversions give the bytes that Redis gave", async () => {
  const named = (replies: string[][]) => Object.fromEntries(CASES.map((script, i) => [script, replies[i]]));
  expect(named(await repliesOf(client.options.port))).toEqual(
    named((await Bun.file(RECORDED_PATH).json()).map((replies) => replies.map(withShortestDoubles))),
  );
});

test("a pipeline keeps its order, also on undeclared keys", async () => {
  const pipeline = client.pipeline();
  for (let i = 0; i < 60; i++) {
    if (i % 5 === 0) pipeline.append("order", "x");
    else pipeline.eval("return redis.call('append', 'order', 'x')", 1, `lane:${i % 3}`);
  }
  expect(await repliesTo(pipeline)).toEqual(Array.from({ length: 60 }, (_, i) => i + 1));
});

test.each(["{one}", "several"])("pipelines that meet on many keys of %s shards lose no write", async (prefix) => {
  const keys = Array.from({ length: 20 }, (_, i) => `${prefix}:${i}`);
  const clients = keys.slice(0, 6).map(() => client.duplicate());
  await Promise.all(clients.map((one) => one.ping()));
  // Different first keys lead to different lanes.
  const scriptsFrom = (first: number) => keys.map((_, i) => ["eval", ADD, 1, keys[(first + i) % keys.length], "x"]);
  const replies = await Promise.all(clients.map((one, i) => repliesTo(one.pipeline(scriptsFrom(i)))));
  for (const one of clients) one.disconnect();
  expect(replies.flat().sort()).toEqual(clients.flatMap((_, i) => keys.map(() => i + 1)));
  expect(await client.mget(keys)).toEqual(keys.map(() => "xxxxxx"));
});

test("in MULTI a script sees the commands before it, and its error keeps its writes", async () => {
  const queued = client.multi().set("m", "a").eval(ADD, 1, "m", "b").rename("m", "n").evalsha("0".repeat(40), 0);
  const replies = await repliesTo(queued.eval("redis.call('append', 'n', 'c') error('late')", 0).get("n"));
  expect(replies).toEqual(["OK", 2, "OK", expect.stringMatching(/^NOSCRIPT/), expect.stringContaining("late"), "abc"]);
  await client.watch("n", "absent");
  expect(await repliesTo(client.multi().eval(ADD, 1, "n", "d"))).toEqual([4]);
  await client.watch("n");
  await other.set("n", "changed");
  expect(await client.multi().eval(ADD, 1, "m", "e").exec()).toBeNull();
  expect(await client.exists("m")).toBe(0);
});

test("a script lists and removes thousands of keys, and sees what was removed meanwhile", async () => {
  await client.eval(
    "for i = 1, #KEYS do redis.call('set', KEYS[i], i) end",
    1500,
    ...Array.from({ length: 1500 }, (_, i) => `many:${i}`),
  );
  const remove = "return redis.call('del', 'none', unpack(redis.call('keys', 'many:*')))";
  expect((await Promise.all([client.eval(remove, 1, "a"), other.eval(remove, 1, "b")])).sort()).toEqual([0, 1500]);
});

test("others pass an endless script, also on its key, and SCRIPT KILL ends it", async () => {
  const replies = repliesTo(other.pipeline().eval(ADD, 1, "hot", "a").eval(ENDLESS, 1, "hot").eval(ADD, 1, "hot", "c"));
  while ((await client.get("hot")) === null);
  expect(await client.eval(ADD, 1, "hot", "b")).toBe(2);
  while ((await client.script("KILL").catch(String)) !== "OK");
  expect(await replies).toEqual([1, expect.stringContaining("killed by user"), 3]);
  expect(await client.get("hot")).toBe("abc");
});

test.each([
  "while true do pcall(function() while true do end end) end",
  "local function again() return again() end again()",
  "string.find(('a'):rep(100), ('a*'):rep(20) .. 'b')",
  "string.find(('a'):rep(4e6), ('a'):rep(2e6) .. 'b', 1, true)",
  "table.insert({}, -1e15, 1)",
  "local t = {} for i = 1, 60 do t = {t, t} end return t",
  "local t = {} for i = 1, 60 do t = {t, t} end cjson.encode(t)",
  "while true do redis.call('get', 'k') end",
])("the time limit ends %s, and nothing is done", async (script) => {
  await using _ = await setting("scriptTimeMs", 20);
  expect(await client.eval(`redis.call('set', 'spoiled', 1) ${script}`, 0).catch(String)).toContain(
    "time limit of 20 ms",
  );
  expect(await client.exists("spoiled")).toBe(0);
});

test.each([
  "pcall(string.rep, 'x', 1e10)",
  "local s = 'x' while true do s = s .. s end",
  "for i = 1, 1e9 do ARGV[i] = {} end",
  "local f while true do local g = f f = function() return g end end",
  "local t = {} for i = 1, 1e3 do t[i] = coroutine.wrap(function() local s = ('x'):rep(1e5) coroutine.yield() end) t[i]() end",
  "local s = ('x'):rep(1e4) s:gsub('.', s)",
])("the memory limit ends %s, with its whole MULTI", async (script) => {
  await using _ = await setting("scriptMemoryBytes", 1 << 20);
  expect(await client.multi().set("spoiled", 1).eval(script, 0).exec().catch(String)).toContain("bytes of memory");
  expect(await client.exists("spoiled")).toBe(0);
});

test("garbage does not count as memory", async () => {
  await using _ = await setting("scriptMemoryBytes", 1 << 20);
  expect(await client.eval("local s = '' for i = 1, 20000 do s = s .. #{i} end return #s", 0)).toBe(20000);
});

test("scripts that are too large or too deep are refused", async () => {
  for (const script of [
    `return ${"(".repeat(9000)}`,
    `return 1${"+1".repeat(9000)}`,
    "f()".repeat(20_000),
    " ".repeat(2 << 20),
  ]) {
    expect(await client.eval(script, 0).catch(String)).toMatch(/syntax levels|tokens|too large/);
  }
  expect(await client.eval("for i = 1, 9 do redis.call('setrange', i, 9e6, 'x') end", 0).catch(String)).toContain(
    "writes more",
  );
});

test("a script sees no address, and leaves nothing to the next one", async () => {
  const script = "local before = cjson.encode(1/3) cjson.encode_number_precision(2) return {tostring({}), before}";
  for (const one of [client, other])
    expect(await one.eval(script, 0)).toEqual(["table: 0x000000000001", "0.33333333333333"]);
});

test("the quota of a bucket refuses only the scripts that exceed it", async () => {
  await client.call("BUCKET", "QUOTA", "3", "1000");
  const fill = "redis.call('select', 3) redis.call('set', ARGV[1], ('x'):rep(5000))";
  for (let i = 0; (await client.eval(fill, 0, i).catch(String)) === null; i++) await Bun.sleep(20);
  const pipeline = client.pipeline().eval(ADD, 1, "free", "a").eval(fill, 0, "more").eval(ADD, 1, "free", "b");
  expect(await repliesTo(pipeline)).toEqual([1, expect.stringMatching(/^QUOTA/), 2]);
});

test("every command of a script needs its rights", async () => {
  await client.call("ACL", "SETUSER", "ann", "on", ">a-long-password", "~ann:*", "+@read", "+@write");
  await other.auth("ann", "a-long-password");
  const call = (...words: string[]) => other.eval("return redis.call(unpack(ARGV))", 0, ...words).catch(String);
  expect(await call("set", "ann:1", "v")).toBe("OK");
  expect(await call("keys", "ann:*")).toEqual(["ann:1"]);
  for (const command of ["get bob", "mset ann:1 v bob v", "copy bob ann:2", "keys *", "dbsize", "publish bob v"]) {
    expect(await call(...command.split(" "))).toContain("ACL failure in script");
  }
  expect(await other.eval("return 1", 1, "bob").catch(String)).toContain("NOPERM");
  expect(
    await other.eval("return {redis.acl_check_cmd('get', 'ann:1'), redis.acl_check_cmd('get', 'bob')}", 0),
  ).toEqual([1, null]);
  expect(await other.eval_ro(ADD, 1, "ann:1", "x").catch(String)).toContain("read-only scripts");
});

test.each([
  [
    "change their values",
    (i: number, next: number) => [
      ["decr", i],
      ["incr", next],
    ],
  ],
  [
    "rename them",
    (i: number, next: number) => [
      ["renamenx", i, i + 8],
      ["renamenx", next + 8, next],
    ],
  ],
])("a script that lists keys gets through beside MULTIs over shards that %s", async (name, commandsOf) => {
  const prefix = `${name}:`;
  await client.mset(Array.from({ length: 8 }, (_, i) => [prefix + i, 10]).flat());
  const writers = Array.from({ length: 8 }, () => client.duplicate());
  let isOver = false;
  const load = writers.map(async (writer, i) => {
    const commands = commandsOf(i, (i + 1) % 8).map(([word, ...keys]) => [word, ...keys.map((key) => prefix + key)]);
    while (!isOver) {
      if (i % 4 === 0) await writer.mget(writers.map((_, key) => prefix + key));
      await writer.multi(commands).exec();
    }
    writer.disconnect();
  });
  const total = `local sum = 0
    for _, key in ipairs(redis.call('keys', ARGV[1] .. '*')) do sum = sum + redis.call('incrby', key, 0) end
    return {sum, redis.call('incr', 'runs of ' .. ARGV[1])}`;
  const replies = [];
  for (let run = 0; run < 4; run++) replies.push(await client.eval(total, 0, prefix).catch(String));
  isOver = true;
  await Promise.all(load);
  expect(replies).toEqual(replies.map((_, run) => [80, run + 1]));
});

test("SCAN returns pages above 50,000 keys, and all matches at once below", async () => {
  using scanner = Object.assign(client.duplicate({ db: 9 }), { [Symbol.dispose]: () => scanner.disconnect() });
  // On a busy machine, one MSET of all keys could outlast the lease of its locks.
  for (let first = 0; first < 51_000; first += 500)
    await scanner.mset(Array.from({ length: 500 }, (_, i) => [`s:${first + i}`, ""]).flat());
  const whole = `redis.call('del', 's:7') redis.call('set', 's:new', '')
    local cursor, seen, count, pages = '0', {}, 0, 0
    repeat
      local page = redis.call('scan', cursor, 'match', 's:*')
      for _, key in ipairs(page[2]) do if not seen[key] then seen[key], count = true, count + 1 end end
      cursor, pages = page[1], pages + 1
    until cursor == '0'
    return {count, pages > 1, seen['s:new'], not seen['s:7']}`;
  expect(await scanner.eval(whole, 0)).toEqual([51_000, 1, 1, 1]);
  const onePage = "local page = redis.call('scan', ARGV[1], 'match', ARGV[2]) return {page[1], #page[2]}";
  expect(await scanner.eval(onePage, 0, 0, "s:1*")).toEqual(["0", 11_111]);
  let [cursor, count] = ["0", 0];
  do {
    const page = await scanner.eval(onePage, 0, cursor, "*:5*");
    [cursor, count] = [page[0], count + page[1]];
  } while (cursor !== "0");
  expect(count).toBe(2111);
});
