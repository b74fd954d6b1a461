/** Transactions over shards that arrive together share a commit, and each still behaves as if it had run alone. */
import { afterAll, beforeAll, expect, spyOn, test } from "bun:test";
import { Dispatcher } from "../../../src/cluster/routing/dispatcher.ts";
import { text } from "../../../src/core/bytes/bytes.ts";
import { open } from "../../../src/embedded.ts";
import { bytesIn, CommandType } from "../../../src/record/command-format.ts";
import { errorResult } from "../../../src/record/result.ts";
import { decodeLock, lockAnswerResult, WaitPolicy } from "../../../src/record/system/commit-format.ts";
import { RespPeer } from "../changes/resp-peer.ts";
import { longTest } from "../../scale.ts";

let db: Awaited<ReturnType<typeof open>>;
let port: number;

beforeAll(async () => {
  db = await open({ path: ":memory:", shards: 4, workers: 0, requestTimeoutMs: 60_000 });
  port = Number((await db.serve({ client: "127.0.0.1:0" })).client.split(":")[1]);
});
afterAll(() => db.close());

/** So many keys lie in several shards. */
const keysOf = (name: string): string[] => Array.from({ length: 12 }, (_, i) => `${name}:${i}`);
const mset = (name: string, value: string): string =>
  `MSET ${keysOf(name)
    .map((key) => `${key} ${value}`)
    .join(" ")}`;

async function peerIn(bucket: string, settings = {}): Promise<RespPeer> {
  await db.buckets.create(bucket, { placement: "spread", ...settings });
  const peer = new RespPeer(port);
  expect(await peer.ask(`USE ${bucket}`)).toBe("OK");
  await peer.ask(mset("first", "0"));
  return peer;
}

/** Sends the commands in one write. Returns the replies, and how many of the transactions were merged. */
async function together(peer: RespPeer, ...commands: string[]): Promise<{ replies: string[]; merged: number }> {
  const count = async (): Promise<number> => Number(/transactions_merged:(\d+)/.exec(await peer.ask("INFO all"))![1]);
  const before = await count();
  peer.send(...commands);
  const replies = (await peer.take(commands.length)).filter((reply) => reply !== "QUEUED");
  return { replies, merged: (await count()) - before };
}

/** The one value that all keys of an MSET have. */
async function commonValue(peer: RespPeer, name: string): Promise<string> {
  return [...new Set((await peer.ask(`MGET ${keysOf(name).join(" ")}`)).split(" "))].join();
}

/** `answer` returns the result that replaces a step of a commit. With `isSent` the step is executed all the same. */
function intercept(answer: (type: number, value: string) => unknown, isSent = false): Disposable {
  const { submit } = Dispatcher.prototype;
  return spyOn(Dispatcher.prototype, "submit").mockImplementation(function (this: Dispatcher, work, shard, origin) {
    const result = work.kind === "write" ? answer(work.type, text(bytesIn(work.value))) : null;
    if (result === null) return submit.call(this, work, shard, origin);
    if (isSent) submit.call(this, work, shard, { ...origin, waiter: { resolve: () => undefined } });
    origin.waiter.resolve(origin.tag, result);
  });
}

test("merged transactions have their own results and errors", async () => {
  using peer = await peerIn("results");
  await peer.ask("SET word text", "SET n 5");
  const { replies, merged } = await together(
    peer,
    ...["MULTI", mset("a", "1"), "INCR n", "EXEC"],
    ...["MULTI", mset("b", "2"), "INCR word", "GET b:0", "EXEC"],
    `MSETNX ${keysOf("first").join(" x ")} x`,
    `${mset("c", "3")} c:0 last`,
    mset("d", "4"),
  );
  expect(replies).toEqual(["OK", "OK 6", "OK", expect.stringMatching(/^OK ERR .* 2$/), "0", "OK", "OK"]);
  expect(merged).toBeGreaterThan(0);
  const values = [];
  for (const name of ["a", "b", "c", "d", "first"]) values.push(await commonValue(peer, name));
  expect(values).toEqual(["1", "2", "last,3", "4", "0"]);
});

test("merged puts keep their expiry, and end the watches of absent keys", async () => {
  using peer = await peerIn("puts");
  using watching = new RespPeer(port);
  await watching.ask("USE puts", "WATCH b:3");
  const expiring = ["MULTI", ...keysOf("a").map((key, i) => `SET ${key} 1${i % 2 === 0 ? "" : " EX 1000"}`), "EXEC"];
  expect((await together(peer, ...expiring, mset("b", "2"), mset("c", "3"))).merged).toBeGreaterThan(0);
  expect([await peer.ask("TTL a:0"), Number(await peer.ask("TTL a:1")) > 900]).toEqual(["-1", true]);
  await peer.ask("DEL b:3");
  expect(await watching.ask("MULTI", "SET b:3 mine", "EXEC")).toBe("nil");
});

test("writes of one key keep their order, and each has its own version and event", async () => {
  using peer = await peerIn("events", { changes: "1h" });
  const watcher = db.bucket("events").watch("a:0");
  await watcher.ready;
  const { merged } = await together(peer, ...["1", "2", "3"].flatMap((value) => [mset("a", value), mset("b", value)]));
  expect(merged).toBeGreaterThan(0);
  const events = [];
  for await (const event of watcher) if (events.push(event) === 3) break;
  expect(events.map(({ value }) => value)).toEqual([1, 2, 3]);
  expect(new Set(events.map(({ version }) => version)).size).toBe(3);
});

test("a value that the schema refuses fails only its own transaction", async () => {
  using peer = await peerIn("schema");
  await db.bucket("schema").schemas.add({ type: "integer" });
  const { replies, merged } = await together(peer, mset("a", "1"), `${mset("b", "2")} b:x true`, mset("c", "3"));
  expect(replies).toEqual(["OK", expect.stringContaining("schema"), "OK"]);
  expect(merged).toBeGreaterThan(0);
  expect([await commonValue(peer, "a"), await commonValue(peer, "b"), await commonValue(peer, "c")]).toEqual([
    "1",
    "nil",
    "3",
  ]);
});

test("a lock that a shard refuses fails only the transaction that needs it", async () => {
  using peer = await peerIn("refused");
  const full = errorResult("DISKFULL", "no room");
  using _ = intercept((type, value) => (type === CommandType.lockPart && value.includes("bad:3") ? full : null));
  const { replies } = await together(peer, mset("a", "1"), mset("bad", "2"), mset("c", "3"));
  expect(replies).toEqual(["OK", expect.stringContaining("no room"), "OK"]);
  expect([await commonValue(peer, "a"), await commonValue(peer, "bad"), await commonValue(peer, "c")]).toEqual([
    "1",
    "nil",
    "3",
  ]);
});

longTest("an unknown outcome is unknown for all members, and none runs again", async () => {
  using peer = await peerIn("unknown");
  const lost = errorResult("UNKNOWN_OUTCOME", "lost");
  const increments = (name: string): string[] => ["MULTI", ...keysOf(name).map((key) => `INCR ${key}`), "EXEC"];
  {
    using _ = intercept(
      (type) => (type === CommandType.decideCommit || type === CommandType.resolveCommit ? lost : null),
      true,
    );
    const { replies } = await together(peer, ...increments("a"), ...increments("b"));
    expect(replies).toEqual(["OK", expect.stringMatching(/^UNKNOWN/), "OK", expect.stringMatching(/^UNKNOWN/)]);
  }
  expect([await commonValue(peer, "a"), await commonValue(peer, "b")]).toEqual(["1", "1"]);
});

test("a quota admits the transactions that fit", async () => {
  using peer = await peerIn("quota", { quotaKeys: 200 });
  const { replies } = await together(peer, ...Array.from({ length: 40 }, (_, i) => mset(`q${i}`, "1")));
  expect(Number(await peer.ask("DBSIZE"))).toBeLessThanOrEqual(250);
  expect(replies.slice(0, 8)).toEqual(Array(8).fill("OK"));
  expect(replies.at(-1)).toContain("quota");
});

test("an attempt that has only learned an epoch is repeated with all locks at once", async () => {
  using peer = await peerIn("epochs");
  const { submit } = Dispatcher.prototype;
  const policies: number[] = [];
  using _ = spyOn(Dispatcher.prototype, "submit").mockImplementation(function (this: Dispatcher, work, shard, origin) {
    const lock = work.type === CommandType.lockPart ? decodeLock(bytesIn(work.value)) : null;
    if (lock?.part !== 0 || policies.push(lock.waitPolicy) > 1) return submit.call(this, work, shard, origin);
    origin.waiter.resolve(origin.tag, lockAnswerResult({ stamp: { high: 1, low: 1 }, epoch: 77, found: [] }));
  });
  expect(await peer.ask(mset("a", "1"))).toBe("OK");
  expect(policies).toEqual([WaitPolicy.impatient, WaitPolicy.impatient, WaitPolicy.impatient]);
});
