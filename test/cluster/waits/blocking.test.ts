/** Blocking commands over RESP, on a node with three shards. The database 0 lies in one shard, `wide` in all. */
import { afterAll, afterEach, beforeEach, describe, expect, test } from "bun:test";
import { once } from "node:events";
import { open } from "../../../src/embedded.ts";
import { holdTime } from "../../held-time.ts";
import { longTest } from "../../scale.ts";
import { RespPeer, until } from "../changes/resp-peer.ts";
import { countProposals } from "../proposal-count.ts";

const db = await open({ path: ":memory:", shards: 3 });
await db.buckets.create("wide");
await db.buckets.create("narrow", { placement: "single" });
const port = Number((await db.serve({ client: "127.0.0.1:0" })).client.split(":")[1]);
const writer = new RespPeer(port);
const peers: RespPeer[] = [];
let bucket: string;

const blockedCount = async (): Promise<number> =>
  Number(/blocked_clients:(\d+)/.exec(await writer.ask("INFO clients"))[1]);

/** A new connection that is blocked in the first of these commands. */
async function blocked(...commands: string[]): Promise<RespPeer & { id: string }> {
  const peer = new RespPeer(port);
  peers.push(peer);
  const id = await peer.ask(`USE ${bucket}`, "CLIENT ID");
  peer.send(...commands);
  await until(async () => /flags=P?b/.test(await writer.ask(`CLIENT LIST ID ${id}`)));
  return Object.assign(peer, { id });
}

async function use(name: string): Promise<void> {
  bucket = name;
  await writer.ask(`USE ${name}`);
}

beforeEach(() => use("narrow"));

afterEach(async () => {
  for (const peer of peers.splice(0)) peer.socket.destroy();
  await until(async () => (await blockedCount()) === 0);
  await writer.ask("FLUSHDB");
});

afterAll(async () => {
  writer.socket.destroy();
  await db.close();
});

describe.each(["wide", "narrow"])("in the bucket %s", (name) => {
  beforeEach(() => use(name));

  test("each command is served by a later write, and at once if there is an element", async () => {
    for (const [command, write, reply] of [
      ["BLPOP a b c 0", "RPUSH c 1 2", "c 1"],
      ["BRPOP a b c a 0", "RPUSH a 1 2", "a 2"],
      ["BLMOVE a b LEFT RIGHT 0", "RPUSH a 1 2", "1"],
      ["BRPOPLPUSH a c 0", "RPUSH a 1 2", "2"],
      ["BLMPOP 0 2 a b RIGHT COUNT 2", "RPUSH b 1 2 3", "b 3 2"],
      ["BZPOPMIN a b 0", "ZADD b 1 x 2 y", "b x 1"],
      ["BZPOPMAX a 0", "ZADD a 1 x 2 y", "a y 2"],
      ["BZMPOP 0 2 a c MIN", "ZADD c 1 x 2 y", "c x 1"],
      ["XREAD BLOCK 0 STREAMS a b 0 0", "XADD b 1-1 f v", "b 1-1 f v"],
    ]) {
      const waiter = await blocked(command, "PING");
      await writer.ask(write);
      expect([command, ...(await waiter.take(2))]).toEqual([command, reply, "PONG"]);
      expect([command, await waiter.ask("DEL a b c", write, command)]).toEqual([command, reply]);
      await writer.ask("DEL a b c");
    }
  });

  test("waiters are served in their order, and an element goes to one", async () => {
    const waiters = [];
    for (let i = 0; i < 5; i++) waiters.push(await blocked(`BLPOP other${i} q 0`));
    await writer.ask("RPUSH q 0 1 2");
    await until(async () => (await blockedCount()) === 2);
    await writer.ask("RPUSH q 3 4 5");
    expect(await Promise.all(waiters.map((waiter) => waiter.next()))).toEqual([0, 1, 2, 3, 4].map((i) => `q ${i}`));
    expect(await writer.ask("LRANGE q 0 -1")).toBe("5");
  });

  test("another type, DEL and FLUSHDB do not end a wait; RENAME serves it", async () => {
    const [list, sorted] = [await blocked("BLPOP k 0"), await blocked("BZPOPMIN k 0")];
    for (const command of ["SET k 1", "DEL k", "FLUSHDB", "ZADD k 1 x"]) await writer.ask(command);
    expect(await sorted.next()).toBe("k x 1");
    await writer.ask("MULTI", "RPUSH k lost", "DEL k", "EXEC");
    await writer.ask("RPUSH from 1", "RENAME from k");
    expect(await list.next()).toBe("k 1");
  });
});

test("a write is answered after the waiters that it woke, and theirs", async () => {
  const waiters = [await blocked("BLMOVE a b LEFT LEFT 0"), await blocked("BLMOVE b c LEFT LEFT 0")];
  // The answer is held for 50 ms at most.
  using _ = holdTime();
  await writer.ask("RPUSH a x");
  expect(await writer.ask("MULTI", "LLEN a", "LLEN b", "LLEN c", "EXEC")).toBe("0 0 1");
  for (const waiter of waiters) expect(await waiter.next()).toBe("x");
});

test("waiters that feed each other, or themselves, end", async () => {
  const waiters = [
    await blocked("BRPOPLPUSH a b 0"),
    await blocked("BRPOPLPUSH b a 0"),
    await blocked("BRPOPLPUSH a a 0"),
  ];
  await writer.ask("RPUSH a x");
  for (const waiter of waiters) expect(await waiter.next()).toBe("x");
  expect(await writer.ask("LRANGE a 0 -1")).toBe("x");
});

test("an error of the first waiter passes the element on", async () => {
  await writer.ask("SET text 1");
  const [first, second] = [await blocked("BRPOPLPUSH a text 0"), await blocked("BLPOP a 0")];
  await writer.ask("RPUSH a x");
  expect([await first.next(), await second.next()]).toEqual([expect.stringMatching(/^WRONGTYPE/), "a x"]);
});

test("timeouts, bad arguments and transactions answer without a write", async () => {
  await writer.ask("SET text 1", "XGROUP CREATE s g $ MKSTREAM", "XGROUP CREATECONSUMER s g c");
  using proposals = countProposals();
  const commands = [
    ["BLPOP a b 0.001", "nil"],
    ["BLMOVE a b LEFT LEFT 0.01", "nil"],
    ["XREAD BLOCK 10 STREAMS s $", "nil"],
    ["XREADGROUP GROUP g c BLOCK 10 STREAMS s >", "nil"],
    ["BLMPOP 0 1 a UP", "ERR syntax error"],
    ["XREAD BLOCK 0 STREAMS s x", "ERR Invalid stream ID specified as stream command argument"],
    [`BLPOP${" a".repeat(1025)} 0`, "ERR a command waits for at most 1024 keys"],
  ];
  for (const [command, reply] of commands) expect(await writer.ask(command)).toBe(reply);
  expect(proposals.count).toBe(0);
  expect(await writer.ask("BLPOP a -1")).toBe("ERR timeout is negative");
  expect(await writer.ask("BLPOP a text 0")).toStartWith("WRONGTYPE");
  expect(await writer.ask("XREADGROUP GROUP none c BLOCK 0 STREAMS s >")).toStartWith("NOGROUP No such key");
  expect(await writer.ask("XREADGROUP GROUP g c BLOCK 0 STREAMS s 0")).toBe("s ");
  expect(await writer.ask("RPUSH a x", "BLPOP a 0.000001")).toBe("a x");
  expect(await writer.ask("MULTI", "BLPOP a 0", "XREAD BLOCK 0 STREAMS s $", "EXEC")).toBe("nil nil");
  expect(await writer.ask("EVAL return(redis.call('blmpop',0,1,'a','left')) 0")).toBe("nil");
  expect(await writer.ask("BEGIN", "BLPOP a 0")).toBe("nil");
  await writer.ask("COMMIT");
});

test("a waiter that has left pops nothing, nor do the commands behind it", async () => {
  await writer.ask("RPUSH b kept");
  const [closed, ended, killed] = [
    await blocked("BLPOP a 0"),
    await blocked("BLPOP a 0", "LPOP b"),
    await blocked("BLPOP a 0"),
  ];
  for (let i = 0; i < 3; i++) {
    closed.send("LPOP b");
    await writer.ask("PING");
  }
  closed.socket.destroy();
  ended.socket.end();
  await writer.ask(`CLIENT KILL ID ${killed.id}`);
  await until(async () => (await blockedCount()) === 0);
  await writer.ask("RPUSH a x");
  expect(await writer.ask("MULTI", "LPOP a", "LPOP b", "EXEC")).toBe("x kept");
});

test("CLIENT UNBLOCK ends a wait, and messages reach a blocked client", async () => {
  const waiter = await blocked("HELLO 3", "SUBSCRIBE news", "BLPOP a 0", "BLPOP a 0");
  await writer.ask("PUBLISH news 1");
  expect((await waiter.take(3))[2]).toBe("> message news 1");
  expect(await writer.ask(`CLIENT UNBLOCK ${waiter.id}`)).toBe("1");
  expect(await waiter.next()).toBe("nil");
  await until(async () => (await writer.ask(`CLIENT UNBLOCK ${waiter.id} ERROR`)) === "1");
  expect(await waiter.next()).toBe("UNBLOCKED client unblocked via CLIENT UNBLOCK");
  expect(await writer.ask(`CLIENT UNBLOCK ${waiter.id}`)).toBe("0");
});

test("all readers of a stream get a new entry, and one consumer of each group", async () => {
  await writer.ask("XADD s 1-1 f old", "XGROUP CREATE s g $", "XGROUP CREATE s h $");
  const consumer = (group: string) => blocked(`XREADGROUP GROUP ${group} c BLOCK 0 STREAMS s >`);
  const [ahead, ...readers] = [
    await blocked("XREAD BLOCK 0 STREAMS s 2-1"),
    await blocked("XREAD BLOCK 0 STREAMS none s $ $"),
  ];
  readers.push(await blocked("XREAD BLOCK 0 STREAMS s $"), await consumer("g"), await consumer("h"));
  const second = await consumer("g");
  await writer.ask("XADD s 2-1 f new");
  for (const reader of readers) expect(await reader.next()).toBe("s 2-1 f new");
  await writer.ask("XADD s 3-1 f last");
  expect([await ahead.next(), await second.next()]).toEqual(["s 3-1 f last", "s 3-1 f last"]);
});

test.each(["DEL s", "SET s 1", "FLUSHDB", "PEXPIRE s 30", "XGROUP DESTROY s g"])(
  "%s ends the wait of consumers",
  async (command) => {
    await writer.ask("XGROUP CREATE s g $ MKSTREAM");
    const read = "XREADGROUP GROUP g c BLOCK 0 STREAMS s >";
    const consumers = [await blocked(read), await blocked(read)];
    await writer.ask(command);
    for (const consumer of consumers)
      expect(await consumer.next()).toStartWith(command.startsWith("SET") ? "WRONGTYPE" : "NOGROUP No such key");
  },
);

test("SWAPDB serves a waiter, and dropping its bucket ends it", async () => {
  const swapped = await blocked("SELECT 1", "BLPOP k 0");
  await writer.ask("SELECT 2", "RPUSH k x", "SWAPDB 1 2", `USE ${bucket}`);
  expect(await swapped.take(2)).toEqual(["OK", "k x"]);
  const dropped = await blocked("USE brief", "DEL k", "BLPOP k 0");
  await db.buckets.drop("brief");
  expect((await dropped.take(3))[2]).toStartWith("ERR");
});

longTest("a revoked right ends a wait, other users cannot end it, and a stopping node closes it", async () => {
  await using own = await open({ path: ":memory:" });
  const ownPort = Number((await own.serve({ client: "127.0.0.1:0" })).client.split(":")[1]);
  using root = new RespPeer(ownPort);
  using ann = new RespPeer(ownPort);
  await root.ask("USER ADD root PASSWORD root-password ROLES admin,cluster", "AUTH root root-password");
  const tokenOf = async (user: string) => /ey\S+/.exec(await root.ask(`TOKEN ISSUE ${user} 600`))[0];
  await root.ask("USER ADD ann PASSWORD anns-password GRANT 0 eu:* read,write");
  await ann.ask(`AUTH token ${await tokenOf("ann")}`);
  expect(await ann.ask("BLPOP eu:a us:a 0")).toStartWith("NOPERM");
  ann.send("BLPOP eu:a 0");
  await until(async () => (await root.ask("CLIENT LIST")).includes("flags=b"));
  await root.ask("USER SET ann NOGRANTS", "RPUSH eu:a x");
  expect(await ann.next()).toStartWith("NOPERM");
  expect(await root.ask("LLEN eu:a")).toBe("1");

  const id = await root.ask("CLIENT ID");
  using observer = new RespPeer(ownPort);
  await observer.ask(`AUTH token ${await tokenOf("root")}`);
  root.send("BLPOP a 0");
  await until(async () => (await observer.ask("CLIENT LIST")).includes("flags=b"));
  expect(await ann.ask(`CLIENT UNBLOCK ${id}`)).toBe("0");
  const { bytesRead } = root.socket;
  await Promise.all([own.close(), once(root.socket, "close")]);
  expect(root.socket.bytesRead).toBe(bytesRead);
});
