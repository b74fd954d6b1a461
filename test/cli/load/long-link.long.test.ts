/** On a long link an import has more keys under way, and its promises about their order still hold. */
import { expect, spyOn, test } from "bun:test";
import { KeyLink } from "../../../src/cli/load/key-link.ts";
import { Rounds } from "../../../src/cli/load/rounds.ts";
import { RespClient } from "../../../src/cli/resp/resp-client.ts";
import { KeyCalls } from "../../../src/client/key-calls.ts";
import { parseTargets } from "../../../src/client/target.ts";
import { utf8 } from "../../../src/core/bytes/bytes.ts";
import { EnvelopeError } from "../../../src/core/errors.ts";
import { plain, serve } from "../import/served-database.ts";

const TIMES = { connectTimeoutMs: 60_000, replyTimeoutMs: 60_000, giveUpAfterMs: 120_000 };
const put = (key, value) => ({ key: utf8(key), value: utf8(value), expiryMs: 0 });
const linkTo = ({ address }, bucket = null, login = null) =>
  new KeyLink({ targets: parseTargets(address, login), bucket, ...TIMES, onRetry: () => {}, mayReorder: true });

/** The keys of the rounds that take these times. */
async function roundSizes(windowMax, times) {
  let nowMs = 0;
  using _clock = spyOn(performance, "now").mockImplementation(() => nowMs);
  const sizes = [];
  const rounds = new Rounds(windowMax, async (round) => {
    await new Promise(setImmediate);
    nowMs += times[sizes.push(round.length) - 1] ?? 0;
    return round.map(() => null);
  });
  const write = put("k", "v");
  while (sizes.length < times.length) {
    if (!rounds.hasRoom) await rounds.room();
    rounds.push(write, () => undefined);
  }
  await rounds.drained();
  return sizes.slice(0, times.length);
}

test("rounds grow when a failover lengthens the way, and shrink on a full or a short link", async () => {
  const times = [1, 1, 100, 100, 100, 100, 100, 100, 100, 3_000, 1_500, 1, 1];
  expect(await roundSizes(undefined, times)).toEqual([
    128, 128, 128, 256, 512, 1024, 2048, 4096, 4096, 4096, 2048, 2048, 1024,
  ]);
  expect(new Set(await roundSizes(256, times))).toEqual(new Set([128]));
});

/** Writes 1,024 records, and returns the most batches that were under way. Each batch lets later ones overtake it. */
async function batchesAtOnce(link, keyOf, padding = "") {
  await link.write([put("k", "{}")]);
  const { batch } = KeyCalls.prototype;
  const waiting = [];
  let most = 0;
  using _batch = spyOn(KeyCalls.prototype, "batch").mockImplementation(async function (...args) {
    await new Promise((go) => {
      most = Math.max(most, waiting.push(go));
      setImmediate(() => waiting.pop()());
    });
    return batch.apply(this, args);
  });
  const writes = Array.from({ length: 1024 }, (_, i) => put(keyOf(i), `{"n":${i}}${padding}`));
  expect(new Set(await link.write(writes))).toEqual(new Set([null]));
  return most;
}

test("batches overlap up to 1 MiB, unless they share a key", async () => {
  await using server = await serve({ shards: 1 });
  await using link = linkTo(server);
  expect(await batchesAtOnce(link, (i) => `k${i}`)).toBe(4);
  expect(await batchesAtOnce(link, (i) => `k${i}`, " ".repeat(1_500))).toBe(2);
  expect(await batchesAtOnce(link, (i) => (i % 512 === 0 ? "twice" : `k${i}`))).toBe(2);
  expect(await server.ask("GET", "twice")).toBe('{"n":512}');
});

test.each([
  ["a ledger", (database) => database.buckets.create("b", { integrity: "ledger" })],
  ["a quota", (database) => database.buckets.create("b", { quotaKeys: 5_000 })],
  [
    "a unique index",
    async (database) => {
      await database.buckets.create("b");
      await database.bucket("b").indexes.create("n", { fields: { n: "number" }, unique: true });
    },
  ],
])("batches keep their order in a bucket with %s", async (_, create) => {
  await using server = await serve({ shards: 1 });
  await create(server.database);
  await using link = linkTo(server, "b");
  expect(await batchesAtOnce(link, (i) => `k${i}`)).toBe(1);
});

test.each(["allkeys", "~k*"])("a user who may only write %s keeps the order under a unique index", async (keys) => {
  await using server = await serve({ shards: 1 });
  await server.database.bucket("0").indexes.create("n", { fields: { n: "number" }, unique: true });
  await server.ask("ACL", "SETUSER", "w", "on", ">long-enough", keys, "+@write");
  await using link = linkTo(server, null, { user: "w", password: "long-enough" });
  expect(await batchesAtOnce(link, (i) => `k${i}`)).toBe(1);
});

test.each([
  ["are divided among connections", Number.POSITIVE_INFINITY, 3],
  ["use the first connection if others are refused", 1, 1],
])("many reads %s", async (_, connectionsMax, expected) => {
  await using server = await serve({ shards: 1 });
  await using link = linkTo(server);
  await link.read([["PING"]]);
  const { connection } = RespClient.prototype;
  const used = new Set();
  using _connection = spyOn(RespClient.prototype, "connection").mockImplementation(async function () {
    if (this.target === null && connectionsMax === 1) throw new EnvelopeError("UNAVAILABLE", "too many connections");
    used.add(this);
    return connection.call(this);
  });
  const words = Array.from({ length: 3_000 }, (_, i) => `${i}`);
  expect((await link.read(words.map((word) => ["ECHO", word]))).map(plain)).toEqual(words);
  expect(used.size).toBe(expected);
});
