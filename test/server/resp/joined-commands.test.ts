/** Commands that share the commits of scripts, and messages within pipelines, behave as they do alone. */
import { expect, onTestFinished, spyOn, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { LockGate } from "../../../src/cluster/locks/lock-gate.ts";
import { Proposer } from "../../../src/cluster/writes/proposer.ts";
import { text } from "../../../src/core/bytes/bytes.ts";
import { bytesIn, CommandType } from "../../../src/record/command-format.ts";
import { decodeTransaction } from "../../../src/record/transaction-format.ts";
import { RespConnection } from "../../../src/server/resp/resp-connection.ts";
import { holdTime } from "../../held-time.ts";
import { longTest } from "../../scale.ts";
import { flipAt } from "../../tools/salvage/damage-case.ts";
import { CALL, countedNode, times } from "./counted-node.ts";

const COUNT = `EVAL ${CALL} 1 n incr n`;

test("only the keys of scripts are conditions of the commit, so other writers cause no conflict", async () => {
  await using node = await countedNode();
  const { write } = Proposer.prototype;
  const conditions = new Set<string>();
  using _ = spyOn(Proposer.prototype, "write").mockImplementation(function (this: Proposer, ...args) {
    if (args[0].type === CommandType.transaction)
      for (const { key } of decodeTransaction(bytesIn(args[0].value)).conditions) conditions.add(text(key));
    return write.apply(this, args);
  });
  const { replies } = await node.pipeline([COUNT, "GET first", "INCR hits", "HSET h f v", "HGETALL h", "GET n"]);
  expect(replies).toEqual(["1", "1", "1", "1", "f v", "1"]);
  expect([...conditions]).toEqual(["n"]);
});

test("a script sees earlier writes to keys that it does not declare or that it lists, and no later ones", async () => {
  await using node = await countedNode();
  const get = `EVAL ${CALL} 0 get k`;
  const undeclared = await node.pipeline([COUNT, "GET k", "SET k a", get, "APPEND k b", get, "DEL k"]);
  expect(undeclared.replies).toEqual(["1", "nil", "OK", "a", "2", "ab", "1"]);
  const listed = await node.pipeline([COUNT, "SET k1 a", `EVAL ${CALL} 0 keys k*`, "SET k2 a"]);
  expect(listed.replies).toEqual(["2", "OK", "k1", "OK"]);
});

test("a joined read does not wait for the lock of an interactive transaction", async () => {
  await using node = await countedNode();
  const holder = node.connect();
  await holder.ask("BEGIN", "LOCK EXCLUSIVE first", "SET first 2");
  using parkings = spyOn(LockGate.prototype, "park");
  expect((await node.pipeline([COUNT, "GET first"])).replies).toEqual(["1", "1"]);
  expect(parkings.mock.calls.length).toBe(0);
});

test("messages leave in their order, and only after the writes before them", async () => {
  await using node = await countedNode();
  const [subscriber, holder, publisher] = [node.connect(), node.connect(), node.connect()];
  await subscriber.ask("SUBSCRIBE news");
  await holder.ask("BEGIN", "LOCK EXCLUSIVE k");
  const time = holdTime();
  publisher.send(
    ...["PING", "SET k 1", "PUBLISH news 1", "MULTI", "PUBLISH news 2", "EXEC", "SET later 1", COUNT],
    ...["PUBLISH news 3", `EVAL ${CALL} 0 publish news 4`, "MULTI", "INCR k", "PUBLISH news 5", "EXEC"],
  );
  await publisher.next();
  expect(await node.peer.ask("PUBLISH news 0", "GET later")).toBe("nil");
  time.release();
  await holder.ask("ROLLBACK");
  expect(await subscriber.take(6)).toEqual(times(6, (i) => [`message news ${i}`]));
});

test.each([
  [["SET k 1", "PUBLISH news 1", "SET later 1"]],
  [["SET k 1", "PUBLISH news 1", "MSET later 1 other 1"]],
  [["SET k 1", "PUBLISH news 1", "MULTI", "SET later 1", "EXEC"]],
  [["SET k 1", "PUBLISH news 1", "MULTI", "SET later 1", "PUBLISH other 1", "EXEC"]],
  [[COUNT, "PUBLISH news 1", `EVAL ${CALL} 0 set later 1`]],
])("a reset drops no message in front of a write that commits: %j", async (commands) => {
  await using node = await countedNode();
  const subscriber = node.connect();
  await subscriber.ask("SUBSCRIBE news");
  const reset = Promise.withResolvers<void>();
  // The reset arrives just before the first result.
  using spies = new DisposableStack();
  for (const name of ["resolve", "answer"] as const) {
    spies.use(spyOn(RespConnection.prototype, name)).mockImplementation(function (this: RespConnection, ...args) {
      spies.dispose();
      this.abort("reset");
      this[name](...args);
      reset.resolve();
    });
  }
  node.connect().send(...commands);
  await reset.promise;
  const hasWritten = (await node.peer.ask("INCR later")) === "2";
  await node.peer.ask("PUBLISH news end");
  expect(await subscriber.next()).toBe(hasWritten ? "message news 1" : "message news end");
});

test("a client that closes its side behind a PUBLISH has published", async () => {
  await using node = await countedNode();
  await node.peer.ask("SUBSCRIBE news");
  const publisher = node.connect();
  publisher.send("SET k 1", "PUBLISH news 1");
  publisher.socket.end();
  expect(await node.peer.next()).toBe("message news 1");
});

test.each([
  [["SET w 1", "DEL w"], "nil"],
  [["RPUSH w 1", "LPOP w"], "nil"],
  [["DEL w"], "OK"],
])("after %j beside a script on the watched absent key, EXEC answers %s", async (writes, reply) => {
  await using node = await countedNode();
  await node.peer.ask("WATCH w");
  await node.connect().ask(`EVAL ${CALL} 1 w exists w`, ...writes);
  expect(await node.peer.ask("MULTI", "SET k 1", "EXEC")).toBe(reply);
});

longTest("on a single node, a joined read that discovers damage fails alone", async () => {
  const path = mkdtempSync(join(tmpdir(), "edb-joined-"));
  onTestFinished(() => rmSync(path, { recursive: true }));
  const value = "Qx7Zk2Wm9Rb4";
  {
    await using node = await countedNode({}, { path });
    await node.peer.ask("FLUSH", `SET damaged ${value}`, "FLUSH");
  }
  flipAt(path, ".sst", value);
  await using node = await countedNode({}, { path });
  const { replies } = await node.pipeline([COUNT, "INCR k", "GET damaged", "INCR k", COUNT]);
  expect(replies).toEqual(["1", "1", expect.stringContaining("IOERR"), "2", "2"]);
});

test("a subscription does not get a message that its connection has published before", async () => {
  await using node = await countedNode();
  const { replies } = await node.pipeline(["SET k 1", "PUBLISH news early", "SUBSCRIBE news"]);
  expect(replies).toEqual(["OK", "0", "subscribe news 1"]);
});

test("commands that together exceed the limits of a transaction succeed", async () => {
  await using node = await countedNode({}, { valueBytesMax: 4096 });
  const value = "v".repeat(4096);
  const reads = [...times(6, () => ["GET a"]), "MGET a b a b a b"];
  const { replies } = await node.pipeline([COUNT, `SET a ${value}`, `SET b ${value}`, "APPEND a x", ...reads, COUNT]);
  const tooLong = await node.peer.ask("APPEND a x");
  const values = times(6, () => [value]);
  expect(replies).toEqual(["1", "OK", "OK", tooLong, ...values, values.join(" "), "2"]);
});

longTest("long replies behind a script wait for their reader instead of ending its connection", async () => {
  await using node = await countedNode({ outputBytesMax: 32 * 1024 * 1024 });
  await node.peer.ask(`SETRANGE long ${1024 * 1024} x`);
  const reader = node.connect();
  // After short replies the connection takes the whole pipeline at once.
  await reader.ask(...times(200, () => ["GET first"]));
  reader.socket.pause();
  reader.send(...times(60, () => [COUNT, "GET long"]));
  for (let i = 0; i < 100; i++) await node.peer.ask("INCR turns");
  expect(await node.figure("connected_clients")).toBe(2);
  reader.socket.resume();
  expect((await reader.take(120)).at(-2)).toBe("60");
});

test("a failing script does not fail the commands around it", async () => {
  await using node = await countedNode();
  const { replies } = await node.pipeline([COUNT, "INCR k", "EVAL string.rep('x',1e10) 0", "INCR k", "GET k"]);
  expect(replies).toEqual(["1", "1", expect.stringContaining("bytes of memory"), "2", "2"]);
});

test("joined reads count as hits and misses", async () => {
  await using node = await countedNode();
  await node.pipeline([COUNT, "HSET h f v", "HGET h other", "HGET absent f", "GET absent", "MGET first n"]);
  expect([await node.figure("keyspace_hits"), await node.figure("keyspace_misses")]).toEqual([3, 2]);
});

test("the commands of a cache share the syncs of scripts", async () => {
  await using node = await countedNode();
  await node.database.buckets.create("cache", { quotaKeys: 1000, evict: "lru" });
  await node.peer.ask("USE cache", "SET first 1");
  expect((await node.pipeline(times(20, (i) => [`SET k${i} 1`, COUNT]))).syncCount).toBeWithin(1, 9);
});

test("a history and notifications show every write between scripts", async () => {
  await using node = await countedNode();
  const writes = [COUNT, ...times(3, (i) => [`SET k value${i}`]), COUNT];
  await node.database.buckets.create("past", { history: "1h" });
  expect((await node.connect().ask("USE past", ...writes, "VERSIONS k")).match(/value\d/g)).toHaveLength(3);
  const subscriber = node.connect();
  await subscriber.ask("CONFIG SET notify-keyspace-events KA", "SUBSCRIBE __keyspace@0__:k");
  await node.peer.ask(...writes, "DEL k");
  expect((await subscriber.take(4)).map((line) => line.split(" ")[2])).toEqual(["set", "set", "set", "del"]);
});
