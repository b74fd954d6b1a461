/** Keyspace notifications and tracking for collections, in a bucket over three shards. */
import { afterAll, expect, test } from "bun:test";
import { open } from "../../../src/embedded.ts";
import { RespPeer } from "./resp-peer.ts";

const db = await open({ path: ":memory:", shards: 3 });
await db.buckets.create("wide");
const port = Number((await db.serve({ client: "127.0.0.1:0" })).client.split(":")[1]);
const writer = new RespPeer(port);
await writer.ask("USE wide");

afterAll(async () => {
  writer.socket.destroy();
  await db.close();
});

/** Commands, the class of their first event, and the events of the key `k` as redis-server 7.0 reports them. */
// biome-ignore format: a table
const EVENTS = [
  ["HSET k f 1; HINCRBY k f 1; HINCRBYFLOAT k f 1; HSETNX k f 1; HDEL k f", "h", "hset hincrby hincrbyfloat hdel del"],
  ["RPUSH k 1 2 3 4; LPUSH k 0; LINSERT k AFTER 0 x; LSET k 1 y; LREM k 0 y", "l", "rpush lpush linsert lset lrem"],
  ["LTRIM k 0 2; LPOP k; BRPOP k 0; LMOVE k a LEFT LEFT; SORT a STORE k", "l", "ltrim lpop rpop lpop del sortstore"],
  ["DEL k; SADD k 1 2; SREM k 1; SMOVE k b 2; SUNIONSTORE k b c; SPOP k", "s", "del sadd srem srem del sunionstore spop del"],
  ["ZADD k 1 a 2 b 3 c; ZINCRBY k 1 a; ZPOPMAX k; ZREM k a; ZREMRANGEBYRANK k 0 -1", "z", "zadd zincr zpopmax zrem zremrangebyrank del"],
  ["XADD k MAXLEN 0 1 f v; XGROUP CREATE k g 0; XADD k 2 f v; XREADGROUP GROUP g c STREAMS k >; XACK k g 2; XDEL k 2", "t",
    "xadd xtrim xgroup-create xadd xgroup-createconsumer xdel"],
  ["DEL k; MULTI; RPUSH k 1; RPUSH k 2; EXPIRE k 900; SET c 1; EXEC; PERSIST k", "l", "del rpush rpush expire persist"],
  ["EVAL redis.call('lpop',KEYS[1])redis.call('lpush',KEYS[1],0) 1 k; RENAME k d; DEL a b c d", "l", "lpop lpush rename_from"],
];

test.each(["A", "l", "hszt"])("the classes %s get their events, in order", async (classes) => {
  using listener = new RespPeer(port);
  await listener.ask("SUBSCRIBE __keyspace@wide__:k");
  await writer.ask(`CONFIG SET notify-keyspace-events K$${classes}`);
  // Each new setting takes a moment to reach the shards. Tracking answers when everything before it has.
  await writer.ask("CLIENT TRACKING ON", "CLIENT TRACKING OFF");
  for (const [commands, letter, all] of EVENTS) {
    await writer.ask(...commands.split("; "));
    const isWanted = (event: string) =>
      classes === "A" || (classes.includes(letter) && !/^(del|exp|pers|rena)/.test(event));
    const events = all.split(" ").filter(isWanted);
    expect((await listener.take(events.length)).map((line) => line.split(" ")[2])).toEqual(events);
  }
  await writer.ask("SET k 1", "DEL k");
  expect(await listener.next()).toEndWith(" set");
});

test("a collection that was read is invalidated once by each kind of write", async () => {
  using client = new RespPeer(port);
  await client.ask("HELLO 3", "USE wide", "CLIENT TRACKING ON");
  await writer.ask(
    "RPUSH l 1",
    "XGROUP CREATE s g 0 MKSTREAM",
    "XADD s 1 f v",
    "XREADGROUP GROUP g c STREAMS s >",
    "XLEN s",
  );
  for (const [read, write, key] of [
    ["HGETALL h", "HSET h f 1", "h"],
    ["LRANGE l 0 -1", "LPOP l", "l"],
    ["ZUNION 2 y z", "ZADD z 1 a", "z"],
    ["XREAD COUNT 1 STREAMS t 0", "XADD t 1 f v", "t"],
    ["XPENDING s g", "XACK s g 1", "s"],
  ]) {
    await client.ask(read);
    await writer.ask(write);
    expect(await client.next()).toBe(`> invalidate ${key}`);
  }
  await client.ask("CLIENT TRACKING OFF", "CLIENT TRACKING ON BCAST NOLOOP PREFIX b", "RPUSH b 1");
  await writer.ask("LPOP b");
  expect([await client.next(), await client.ask("PING")]).toEqual(["> invalidate b", "PONG"]);
});
