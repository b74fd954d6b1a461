/** A command on large collections has the same effect alone, in MULTI, in a script and after BEGIN, over four shards. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { Redis } from "ioredis";
import { WrongTypeError } from "../../../src/client.ts";
import { Random } from "../../../src/core/random.ts";
import { serve } from "../../server/http/served.ts";
import { SCALE } from "../../scale.ts";

const SEED = 32;
const ROUNDS = SCALE === "full" ? 50 : 20;
const SCRIPT = `local replies = {}
  for i, words in ipairs(cjson.decode(ARGV[1])) do replies[i] = redis.call(unpack(words)) end
  return replies`;
const WAYS = {
  alone: (redis, commands) => Promise.all(commands.map((words) => redis.call(...words))),
  async multi(redis, commands) {
    return (await WAYS.alone(redis, [["MULTI"], ...commands, ["EXEC"]])).at(-1);
  },
  script: (redis, commands) => redis.call("EVAL", SCRIPT, 0, JSON.stringify(commands)),
  async begin(redis, commands) {
    return (await WAYS.alone(redis, [["BEGIN"], ...commands, ["COMMIT"]])).slice(1, -1);
  },
};

let served;
const clients = [];
beforeAll(async () => {
  served = await serve({}, { valueBytesMax: 1024 * 1024 });
});
afterAll(async () => {
  for (const client of clients) client.disconnect();
  await served.database.close();
});

async function clientIn(bucket, placement) {
  const redis = new Redis(served.client, { enableReadyCheck: false });
  clients.push(redis);
  if (placement !== undefined) await redis.call("BUCKET", "CREATE", bucket, "PLACEMENT", placement);
  await redis.call("USE", bucket);
  return redis;
}

function commandOf(random) {
  const key = (type) => `${type}${random.below(3)}`;
  const member = () => `member-${random.below(2000)}`.padEnd(40, ".");
  const members = (count) => Array.from({ length: count }, member);
  return random
    .pick([
      () => ["RPUSH", key("l"), ...members(400)],
      () => ["LPOP", key("l"), random.below(60)],
      () => ["LMOVE", key("l"), key("l"), "RIGHT", "LEFT"],
      () => ["LRANGE", key("l"), random.below(900), 1000],
      () => ["LTRIM", key("l"), random.below(300), -1 - random.below(300)],
      () => ["COPY", key("l"), "l3", "REPLACE"],
      () => ["LINDEX", "l3", random.below(300)],
      () => ["HSET", key("h"), ...members(400)],
      () => ["HDEL", key("h"), ...members(100)],
      () => ["HMGET", key("h"), ...members(20)],
      () => ["EXPIRE", key("h"), 1000],
      () => ["TYPE", key("h")],
      () => ["SADD", key("s"), ...members(300)],
      () => ["SINTERCARD", 2, key("s"), key("s")],
      () => ["SDIFFSTORE", key("s"), key("s"), key("s")],
      () => ["SMOVE", key("s"), key("s"), member()],
      () => ["DEL", key(random.pick(["l", "h", "s"]))],
    ])()
    .map(String);
}

test.each(["spread", "single"])(`all ways agree in a %s bucket, seed ${SEED}`, async (placement) => {
  const random = new Random(SEED);
  const names = Object.keys(WAYS);
  const all = await Promise.all(names.map((name) => clientIn(`${placement}-${name}`, placement)));
  for (let round = 0; round < ROUNDS; round++) {
    const commands = Array.from({ length: 4 }, () => commandOf(random));
    if (round % 10 === 9) commands.push(["LPUSH", "l0", "x"], ["RENAME", "l0", `l${1 + random.below(3)}`]);
    // Pages in tables have to be read from the shard.
    if (round % 7 === 6) await all[0].call("FLUSH");
    const [expected, ...others] = await Promise.all(names.map((name, i) => WAYS[name](all[i], commands)));
    for (const replies of others) expect(replies).toEqual(expected);
  }
});

test("concurrent scripts and plain commands move every element of a long list once", async () => {
  const all = [
    await clientIn("moves", "single"),
    await clientIn("moves"),
    await clientIn("moves"),
    await clientIn("moves"),
  ];
  const elements = Array.from({ length: 400 }, (_, i) => `element-${i}`.padEnd(150, "."));
  await all[0].rpush("from", ...elements);
  const move = "return redis.call('RPUSH', 'to', redis.call('LPOP', 'from'))";
  const moveAll = async (redis, i) => {
    for (let left = 100; left > 0; left--)
      await (i === 0 ? redis.lmove("from", "to", "LEFT", "RIGHT") : redis.eval(move, 0));
  };
  await Promise.all(all.map(moveAll));
  expect(await all[0].lrange("to", 0, -1)).toEqual(elements);
  expect(await all[0].exists("from")).toBe(0);
});

test("a collection is no string in any port, and keeps its type and expiry when it moves", async () => {
  const redis = await clientIn("0");
  await redis.rpush("list", ...Array.from({ length: 900 }, (_, i) => `element-${i}`));
  await redis.expire("list", 1000);
  for (const words of ["GET list", "STRLEN list", "APPEND list x", "INCR list", "SET list x GET", "HGET list x"])
    await expect(redis.call(...words.split(" "))).rejects.toThrow("WRONGTYPE Operation against");
  await expect(served.database.bucket("0").get("list")).rejects.toBeInstanceOf(WrongTypeError);
  expect((await served.ask("GET /v1/buckets/0/keys/list")).outcome).toBe("409 WRONGTYPE");
  expect(await redis.move("list", 1)).toBe(1);
  await redis.select(1);
  expect([await redis.type("list"), await redis.lindex("list", 700)]).toEqual(["list", "element-700"]);
  expect(await redis.ttl("list")).toBeGreaterThan(900);
  expect([await redis.set("list", "text"), await redis.type("list")]).toEqual(["OK", "string"]);
});

test("a command beyond the limits changes nothing, while a longer list is trimmed and renamed", async () => {
  const redis = await clientIn("limits", "single");
  const elements = new Array(500).fill("x".repeat(1000));
  for (let i = 0; i < 10; i++) await redis.rpush("long", ...elements);
  await expect(redis.lrange("long", 0, -1)).rejects.toThrow("reads more than");
  await expect(redis.copy("long", "copy")).rejects.toThrow("writes more than");
  expect(await redis.exists("copy")).toBe(0);
  await redis.rename("long", "renamed");
  await redis.ltrim("renamed", 2500, 2502);
  expect(await redis.lrange("renamed", 0, -1)).toEqual(elements.slice(0, 3));
});
