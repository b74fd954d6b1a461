/** Pub/sub, keyspace notifications and tracking on a node of three shards. */
import { afterAll, afterEach, expect, test } from "bun:test";
import { createClient } from "redis";
import { open } from "../../../src/embedded.ts";
import { RespPeer, until } from "./resp-peer.ts";
import { longTest } from "../../scale.ts";
import { holdTime } from "../../held-time.ts";

const db = await open({ path: ":memory:", shards: 3 });
const served = await db.serve({ client: "127.0.0.1:0" });
const port = Number(served.client.split(":")[1]);
const writer = new RespPeer(port);
const peers: RespPeer[] = [];

async function peer(...commands: string[]): Promise<RespPeer> {
  peers.unshift(new RespPeer(port));
  await peers[0].ask(...commands);
  return peers[0];
}

const tracking = (options = "") => peer("HELLO 3", `CLIENT TRACKING ON ${options}`.trim());

afterEach(async () => {
  for (const one of peers.splice(0)) one.socket.destroy();
  await until(async () => /connected_clients:1\r/.test(await writer.ask("INFO clients")));
  expect(await writer.ask("INFO")).not.toMatch(/(pubsub|tracking)\w+:[^0]/);
});

afterAll(async () => {
  writer.socket.destroy();
  await db.close();
});

test("channels, patterns and sharded channels get their own messages", async () => {
  const old = await peer("SUBSCRIBE news", "PSUBSCRIBE n*s", "SSUBSCRIBE news");
  const modern = await peer("HELLO 3", "SELECT 5", "SUBSCRIBE news");
  writer.send("PUBLISH news 1", "PUBLISH nope 2", "SPUBLISH news 3", "PUBSUB NUMSUB news", "PUBSUB CHANNELS n*");
  expect(await writer.take(5)).toEqual(["3", "0", "1", "news 2", "news"]);
  expect(await old.take(3)).toEqual(["message news 1", "pmessage n*s news 1", "smessage news 3"]);
  expect(await modern.next()).toBe("> message news 1");
  expect(await modern.ask("GET k")).toBe("nil");
  expect(await old.ask("GET k")).toStartWith("ERR Can't execute 'get'");
  expect(await old.ask("PING")).toBe("pong ");
  expect(await old.ask("UNSUBSCRIBE")).toBe("unsubscribe news 1");
  expect(await old.ask(`PSUBSCRIBE ${"*".repeat(513)}`)).toContain("too large");
  expect(await old.ask(`PSUBSCRIBE${` *${"a".repeat(500)}`.repeat(17)}`)).toContain("after their first wildcards");
  expect(await old.ask("RESET", "PUBSUB NUMPAT")).toBe("0");
});

test("PUBLISH follows earlier writes, and inside MULTI is sent only by a commit", async () => {
  const listener = await peer("HELLO 3", "CLIENT TRACKING ON BCAST PREFIX first", "SUBSCRIBE c");
  expect(await writer.ask("WATCH a", "SET a 0", "MULTI", "PUBLISH c conflict", "EXEC")).toBe("nil");
  await writer.ask("MULTI", "PUBLISH c discarded", "DISCARD");
  expect(await writer.ask("MULTI", "PUBLISH c committed", "MSET a 1 b 1 c 1", "EXEC")).toBe("1 OK");
  await writer.ask("INCR first", "PUBLISH c second");
  expect(await listener.take(3)).toEqual(["> message c committed", "> invalidate first", "> message c second"]);
});

longTest("a subscriber that does not read is disconnected", async () => {
  (await peer("SUBSCRIBE flood")).socket.pause();
  const message = `PUBLISH flood ${"x".repeat(1 << 20)}`;
  let count = 0;
  while (count < 200 && (await writer.ask(message)) === "1") count += 1;
  expect(count).toBeLessThan(200);
});

test("keyspace notifications name each event, also over shards, and report expiry", async () => {
  await writer.ask("CONFIG SET notify-keyspace-events EAn");
  const listener = await peer("PSUBSCRIBE __key*");
  for (const [command, ...events] of [
    ["SET e 1 EX 100", "expire e", "new e", "set e"],
    ["SET e 2 NX"],
    ["SET e 2 KEEPTTL", "set e"],
    ["INCR e", "incrby e"],
    ["PERSIST e", "persist e"],
    ["RENAME e f", "new f", "rename_from e", "rename_to f"],
    ["RENAME f g", "new g", "rename_from f", "rename_to g"],
    ["RENAME g {g}", "new {g}", "rename_from g", "rename_to {g}"],
    ["DEL {g} e", "del {g}"],
    ["SET e 1 PX 1", "expire e", "expired e", "new e", "set e"],
  ]) {
    await writer.ask(command);
    const expected = events.map((event) => `pmessage __key* __keyevent@0__:${event}`);
    expect((await listener.take(events.length)).sort()).toEqual(expected);
  }
  await writer.ask("CONFIG SET notify-keyspace-events Kg");
  await peer("USE named", "SET k 1", "DEL k");
  expect(await listener.next()).toBe("pmessage __key* __keyspace@named__:k del");
  expect(await writer.ask("CONFIG SET notify-keyspace-events Q")).toStartWith("ERR");
  expect(await writer.ask("CONFIG SET notify-keyspace-events ")).toBe("OK");
});

test("moves, copies to other databases, and expiries within a transaction have their own events too", async () => {
  await writer.ask("SET m 1", "CONFIG SET notify-keyspace-events EA");
  const listener = await peer("PSUBSCRIBE __key*");
  const multi = (...commands: string[]): string[] => ["MULTI", ...commands, "EXEC"];
  for (const [commands, ...events] of [
    [["COPY m c DB 1"], "1 copy_to c", "1 set c"],
    [["MOVE m 1"], "0 del m", "0 move_from m", "1 move_to m", "1 set m"],
    [multi("INCR n", "PEXPIRE n 90000"), "0 expire n", "0 incrby n"],
    [multi("INCR n", "INCR n"), "0 incrby n"],
    [multi("PEXPIRE n 80000", "INCR n"), "0 expire n", "0 incrby n"],
    [multi("PEXPIRE n 70000", "PEXPIRE n 60000"), "0 expire n"],
    [multi("INCR n", "PERSIST n"), "0 incrby n", "0 persist n"],
    [multi("INCR n", "PEXPIRE n 90000", "SET o 1", "SET p 1"), "0 expire n", "0 incrby n", "0 set o", "0 set p"],
    [["DEL n"], "0 del n"],
  ]) {
    await writer.ask(...commands);
    const heard = (await listener.take(events.length)).map((message) => message.replace(/.*@(\d)__:/, "$1 "));
    expect(heard.sort()).toEqual(events);
  }
  await writer.ask("CONFIG SET notify-keyspace-events ");
});

test("a key that was read is invalidated once: by a write, its expiry, a full table or FLUSHDB", async () => {
  const client = await tracking();
  await client.ask("MGET a b");
  for (const command of ["SET unread 1", "SET a 1", "SET a 2", "SET b 1"]) await writer.ask(command);
  expect(await client.take(2)).toEqual(["> invalidate a", "> invalidate b"]);
  {
    using _ = holdTime();
    await writer.ask("SET brief 1 PX 20");
    expect(await client.ask("GET brief")).toBe("1");
  }
  expect(await client.next()).toBe("> invalidate brief");
  await client.ask("CLIENT TRACKING OFF", "CLIENT TRACKING ON");
  await client.ask("GET a", "GET b");
  await writer.ask("CONFIG SET tracking-table-max-keys 1");
  expect(await client.next()).toBe("> invalidate a");
  await writer.ask("CONFIG SET tracking-table-max-keys 0", "FLUSHDB");
  expect(await client.next()).toBe("> invalidate nil");
  expect(await client.ask("PING")).toBe("PONG");
});

test("every key of a pipeline of equal commands is tracked", async () => {
  const client = await tracking();
  await client.ask("GET first", "GET second");
  await writer.ask("SET second 1");
  await writer.ask("SET first 1");
  expect((await client.take(2)).sort()).toEqual(["> invalidate first", "> invalidate second"]);
});

test("a client's own write is reported directly after its reply", async () => {
  const client = await tracking();
  client.send("GET own", "SET own 1", "PING");
  expect(await client.take(4)).toEqual(["nil", "OK", "> invalidate own", "PONG"]);
});

test("OPTIN tracks the next transaction only, and NOLOOP hides no write of another client", async () => {
  const client = await tracking("OPTIN NOLOOP");
  await writer.ask("SET b 0");
  await client.ask("CLIENT CACHING YES", "MULTI", "GET a", "GET b", "EXEC", "GET c", "SET a 1", "SET b 1 NX");
  for (const command of ["SET c 2", "SET b 2"]) await writer.ask(command);
  expect(await client.next()).toBe("> invalidate b");
});

test("broadcasts reach a RESP2 subscriber by REDIRECT", async () => {
  const target = await peer("PING");
  const id = await target.ask("CLIENT ID");
  await target.ask("SUBSCRIBE __redis__:invalidate");
  const client = await tracking(`BCAST PREFIX u: REDIRECT ${id}`);
  await writer.ask("SET v:1 1", "SET u:1 1");
  expect(await target.next()).toBe("message __redis__:invalidate u:1");
  await writer.ask(`CLIENT KILL ID ${id}`, "SET u:1 2");
  expect(await client.next()).toBe(`> tracking-redir-broken ${id}`);
});

test("the cache of node-redis serves repeated reads and follows writes", async () => {
  const client = await createClient({ url: `redis://${served.client}`, RESP: 3, clientSideCache: {} }).connect();
  await writer.ask("SET cached 1");
  expect([await client.get("cached"), await client.get("cached")]).toEqual(["1", "1"]);
  expect(client.clientSideCache.stats().hitCount).toBe(1);
  await client.set("cached", "2");
  expect(await client.get("cached")).toBe("2");
  await writer.ask("SET cached 3");
  await until(async () => (await client.get("cached")) === "3");
  client.destroy();
});
