/** Pages and totals that an embedded database reads without a request: beside writes, and with unchecked values. */
import { expect, spyOn, test } from "bun:test";
import { Router } from "../../src/cluster/router.ts";
import { Random } from "../../src/core/random.ts";
import { bytes, is, open } from "../../src/embedded.ts";
import { EmbeddedChannel } from "../../src/embedded/embedded-channel.ts";
import { JsonDocument } from "../../src/indexing/json-document.ts";
import { NodeCore } from "../../src/node/node-core.ts";
import { awkwardDocument } from "../modules/query/awkward-documents.ts";
import { counted, limitVisits } from "../modules/query/counted-steps.ts";
import { scaled } from "../scale.ts";
import { newSeed } from "../seed.ts";

const QUERY = { where: { n: is({ gte: 0 }) } };
const seed = newSeed();

async function numbers(options: object = {}) {
  const db = await open({ path: ":memory:", ...options });
  const bucket = db.bucket("0");
  await bucket.indexes.create("byN", { fields: { n: "number" } });
  return { db, bucket, [Symbol.asyncDispose]: () => db.close() };
}

const keysOf = ({ entries }): string[] => entries.map(({ key }) => key);

/** Until it is disposed, writes get no answer. */
const loseWrites = () => spyOn(Router.prototype, "write").mockImplementation(() => undefined);

test("a page waits for the earlier writes, and then needs no request", async () => {
  await using made = await numbers();
  const { bucket } = made;
  using sent = spyOn(EmbeddedChannel.prototype, "send");
  const writes = [bucket.put("a", { n: 1 }), bucket.put("b", { n: 2 }, { ifAbsent: true })];
  expect(keysOf(await bucket.find(QUERY))).toEqual(["a", "b"]);
  writes.push(bucket.delete("a"));
  expect(keysOf({ entries: await Array.fromAsync(bucket.find(QUERY)) })).toEqual(["b"]);
  await Promise.all(writes);
  expect(sent.mock.calls.filter(([{ type }]) => type === "find")).toEqual([]);
});

test.each([1, 3])("counts and other totals need no request, with %d shards", async (shards) => {
  await using made = await numbers({ shards });
  const { bucket } = made;
  await bucket.putMany(Array.from({ length: 9 }, (_, n) => [`k${n}`, { n: n % 2 }]));
  using sent = spyOn(EmbeddedChannel.prototype, "send");
  const found = bucket.find(QUERY);
  expect([await bucket.find({}).count(), await found.count(), await found.sum("n")]).toEqual([9, 9, 4]);
  expect([...(await found.countBy("n")).values()]).toEqual([5, 4]);
  expect([...(await found.max("n", { by: "n" })).values()]).toEqual([0, 1]);
  expect(sent).not.toHaveBeenCalled();
});

test("a total sees the earlier writes, and a request reports its errors", async () => {
  await using made = await numbers();
  const { bucket } = made;
  const write = bucket.put("a", { n: 1 });
  expect(await bucket.find(QUERY).count()).toBe(1);
  await write;
  await expect(bucket.find({ where: { m: 1 } }).count()).rejects.toThrow('in the bucket "0"');
});

test("a request continues a long total, and repeats none of its steps", async () => {
  await using made = await numbers({ shards: 1 });
  const { bucket } = made;
  await bucket.putMany(Array.from({ length: 200 }, (_, n) => [`k${n}`, { n, m: 1 }]));
  using _ = limitVisits(40);
  using parsed = spyOn(JsonDocument.prototype, "parse");
  using sent = spyOn(EmbeddedChannel.prototype, "send");
  expect(await bucket.find(QUERY).sum("m")).toBe(200);
  expect(sent).toHaveBeenCalledTimes(1);
  expect(parsed).toHaveBeenCalledTimes(200);
});

test("a loop of totals lets timers run", async () => {
  await using made = await numbers();
  let hasRun = false;
  await made.bucket.find(QUERY).count();
  setTimeout(() => {
    hasRun = true;
  });
  for (let calls = 0; !hasRun && calls < 1e6; calls++) await made.bucket.find(QUERY).count();
  expect(hasRun).toBe(true);
});

test("`close` lets a waiting page finish, also one of several steps, and refuses a later one", async () => {
  const { db, bucket } = await numbers();
  await bucket.putMany(Array.from({ length: 50 }, (_, n) => [`k${n}`, { n }]));
  using _ = limitVisits(40);
  const write = bucket.put("first", { n: 0 });
  const pages = [2, 100].map((limit) => bucket.find({ ...QUERY, limit }).then(({ entries }) => entries.length));
  const closed = db.close();
  while (!bucket.calls.caller.isClosing) await null;
  await expect(bucket.find(QUERY).then()).rejects.toMatchObject({ code: "SHUTTING_DOWN" });
  expect(await Promise.all(pages)).toEqual([2, 51]);
  await Promise.all([write, closed]);
});

test("a waiting page has its own timeout, and counts as an open call", async () => {
  await using made = await numbers({ pendingMax: 2, waitingMax: 1 });
  const { bucket } = made;
  const { caller } = bucket.calls;
  using _ = loseWrites();
  const aborter = new AbortController();
  const write = bucket.put("a", { n: 1 }, { signal: aborter.signal }).catch(({ code }) => code);
  const { deadline } = caller;
  using _short = spyOn(caller, "deadline").mockImplementation(() => deadline.call(caller, { timeoutMs: 20 }));
  const pages = [1, 2, 3].map(() => bucket.find(QUERY).catch(({ code, retry }) => `${code} ${retry}`));
  expect(await Promise.all(pages)).toEqual(["DEADLINE_EXCEEDED safe", "DEADLINE_EXCEEDED safe", "OVERLOADED safe"]);
  aborter.abort();
  await write;
  expect(caller.admission.isIdle).toBe(true);
});

test("a waiting page gets the failure of the database at once", async () => {
  using listeners = spyOn(NodeCore.prototype, "onFailure");
  await using made = await numbers({ timeoutMs: 600_000 });
  using _ = loseWrites();
  const calls = [made.bucket.put("a", { n: 1 }, { timeoutMs: 50 }), made.bucket.find(QUERY).then()];
  listeners.mock.contexts[0].fail("CORRUPTION", "planted");
  const [, page] = await Promise.allSettled(calls);
  expect(page.reason.message).toContain("planted");
});

/** Neighbours among them are JSON together, or are JSON only for JSON.parse. */
const DECEPTIVE = [
  ...['{"a":"}', '{"}', '{"a":[{}', "{}]}", "{},{}", "[1", "2],3", "{}\0{}", "{\xff}", "{", "}", "", "{}"],
  ...[511, 512].map((depth) => `{"":${"[".repeat(depth)}${"]".repeat(depth)}}`),
].map((text) => Uint8Array.from(Buffer.from(text, "latin1")));

test(`a loop that leaves the check to the client finds the values of one that does not (seed ${seed})`, async () => {
  const random = new Random(seed);
  await using db = await open({ path: ":memory:" });
  const [bucket, raw] = [db.bucket("0"), db.bucket("0", { codec: bytes })];
  for (let round = 0; round < scaled(300); round++) {
    const prefix = `${round}:`;
    const first = random.below(DECEPTIVE.length);
    const valueAt = (at: number) => (round % 2 ? awkwardDocument(random) : DECEPTIVE[(first + at) % DECEPTIVE.length]);
    await raw.putMany(Array.from({ length: random.below(20) }, (_, at) => [`${prefix}${10 + at}`, valueAt(at)]));
    using _ = limitVisits(random.pick([8, 20, 2048]));
    const query = { prefix, reverse: random.chance(0.3), limit: random.pick([undefined, 1, 3]) };
    const stored = await Array.fromAsync(raw.find(query));
    const wanted = stored.map((entry) => ({ ...entry, value: JSON.parse(Buffer.from(entry.value).toString()) }));
    expect(await Array.fromAsync(bucket.find(query))).toEqual(wanted);
    expect((await bucket.find(query)).entries).toEqual(wanted);
  }
});

test("a loop parses each value once, and a page parses all its values in one call", async () => {
  await using db = await open({ path: ":memory:" });
  const bucket = db.bucket("0");
  await bucket.putMany(Array.from({ length: 30 }, (_, n) => [`k${n}`, { n }]));
  const costOf = async (work) => {
    using checks = spyOn(JsonDocument.prototype, "parse");
    using parses = spyOn(JSON, "parse");
    await work();
    return [checks.mock.calls.length, parses.mock.calls.filter(([text]) => text.includes('{"n":')).length];
  };
  expect(await costOf(() => Array.fromAsync(bucket.find({})))).toEqual([0, 30]);
  expect(await costOf(() => bucket.find({}))).toEqual([30, 1]);
});

test("an unchecked step that gives no page is taken again with the check", async () => {
  await using db = await open({ path: ":memory:" });
  await db.bucket("0", { codec: bytes }).put("a", Buffer.from("{no JSON}"));
  await db.bucket("0").put("b", "x".repeat(1_100_000));
  const { value, steps } = await counted(() => Array.fromAsync(db.bucket("0").find({})));
  expect(keysOf({ entries: value })).toEqual(["b"]);
  expect(steps[1]).toBe(steps[0]);
});
