/** DUMP and RESTORE exchange every encoding of every type with a real Redis or Valkey, in both directions. */
import { expect, test } from "bun:test";
import { Redis } from "ioredis";
import { serve } from "../../server/http/served.ts";
import { freePorts } from "../free-ports.ts";

const many = (count, ...words) => Array.from({ length: count }, (_, i) => words.map((word) => word(i))).flat();
const number = (i) => (i % 2 === 0 ? 1 : -1) * 7 ** (i % 19);
const text = (i) => `${i}`.padEnd(i % 50 === 49 ? 5000 : 1, "ab");
const VALUES = {
  string: [["SET", "compressible ".repeat(50)]],
  integer: [["SET", -70_000]],
  list: [["RPUSH", ...many(300, number, text)]],
  intset: [["SADD", ...many(19, number)]],
  set: [["SADD", ...many(600, text)]],
  smallSet: [["SADD", "a", 1]],
  smallHash: [["HSET", ...many(19, number, text)]],
  hash: [["HSET", ...many(600, text, number)]],
  smallZset: [["ZADD", "-inf", "a", 0.5, "b", 3, 4]],
  zset: [["ZADD", ...many(600, (i) => i / 4, text)]],
  stream: [
    ...many(250, (i) => [["XADD", `${1 + (i >> 1)}-${i % 2}`, i % 7 === 0 ? "other" : "field", text(i)]]).flat(),
    ["XDEL", "3-0"],
    ["XGROUP CREATE", "g", 0],
    ["XGROUP CREATE", "idle", "$"],
    ["XREADGROUP GROUP g ada COUNT 3 STREAMS", ">"],
  ],
};

async function contentOf(redis, key) {
  const type = await redis.type(key);
  if (type === "set") return (await redis.smembers(key)).sort();
  if (type !== "stream") {
    const read = { string: ["get"], list: ["lrange", 0, -1], hash: ["hgetall"], zset: ["zrange", 0, -1, "WITHSCORES"] };
    return redis[read[type][0]](key, ...read[type].slice(1));
  }
  const pending = (await redis.xpending(key, "g", "-", "+", 9)).map((entry) => entry.toSpliced(2, 1));
  const groups = (await redis.xinfo("GROUPS", key)).map((group) => group.slice(0, 10));
  return [await redis.xrange(key, "-", "+"), pending, groups];
}

const SERVERS = ["redis-server", "valkey-server"].filter((program) => Bun.which(program) !== null);

test.each(SERVERS)("%s", async (program) => {
  const [port] = await freePorts(1);
  const flags = ["--port", `${port}`, "--bind", "127.0.0.1", "--save", "", "--sanitize-dump-payload", "yes"];
  await using _server = Bun.spawn([program, ...flags], { stdout: "ignore" });
  const served = await serve();
  const [theirs, ours] = [new Redis(port, "127.0.0.1").on("error", () => {}), new Redis(served.client)];
  try {
    for (const [key, commands] of Object.entries(VALUES)) {
      await Promise.all(commands.map(([name, ...args]) => theirs.call(...name.split(" "), key, ...args)));
      await ours.restore(key, 100_000, await theirs.dumpBuffer(key));
      await theirs.restore(`${key} again`, 0, await ours.dumpBuffer(key));
      const expected = await contentOf(theirs, key);
      expect([await contentOf(ours, key), await contentOf(theirs, `${key} again`)], key).toEqual([expected, expected]);
      expect(await ours.ttl(key)).toBeGreaterThan(90);
    }
    const payload = await theirs.dumpBuffer("list");
    await expect(ours.restore("hash", 0, payload)).rejects.toThrow("BUSYKEY");
    await expect(ours.restore("hash", 0, payload.subarray(1), "REPLACE")).rejects.toThrow("checksum");
    await ours.restore("list", 0, payload, "APPEND");
    expect([await ours.hlen("hash"), await ours.llen("list")]).toEqual([600, 1200]);
  } finally {
    for (const client of [theirs, ours]) client.disconnect();
    await served.database.close();
  }
});
