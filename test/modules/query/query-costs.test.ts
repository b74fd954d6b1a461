/** Counts the requests, steps and look-ups of queries, and the memory that they leave behind. */
import { heapStats } from "bun:jsc";
import { afterEach, beforeEach, expect, spyOn, test } from "bun:test";
import { connect, is } from "../../../src/client.ts";
import { Values } from "../../../src/client/values.ts";
import { PageBuffer } from "../../../src/core/bytes/page-buffer.ts";
import { ShardIndexes } from "../../../src/modules/query/shard/shard-indexes.ts";
import { StoreRows } from "../../../src/modules/query/shard/store-rows.ts";
import { Exchange } from "../../../src/server/http/exchange.ts";
import { TurnShares } from "../../../src/server/port/turn-shares.ts";
import { setWaitingCheck } from "../../../src/shard/store/step-timer.ts";
import { serve } from "../../cli/import/served-database.ts";
import { temporaryDirectory } from "../../cli/run-main.ts";
import { longTest } from "../../scale.ts";
import { counted, limitVisits } from "./counted-steps.ts";

const MIB = 1024 * 1024;
const INDEX = { fields: { user: "number", at: "number" } };
const PAGE = { where: { user: 1 }, orderBy: "at", reverse: true, limit: 20 };

const CONTENDED = Object.getOwnPropertyDescriptor(TurnShares.prototype, "isContended");

// A port shortens steps for some time after another connection was active, which would make the counts vary.
beforeEach(() => void Object.defineProperty(TurnShares.prototype, "isContended", { get: () => false }));
afterEach(() => {
  Object.defineProperty(TurnShares.prototype, "isContended", CONTENDED);
  setWaitingCheck(() => false);
});

const orders = (count: number, shift = 0) =>
  Array.from({ length: count }, (_, n) => [`k${10_000 + n}`, { user: n % 2, at: n + shift, isRare: n % 700 === 699 }]);

async function shop(orderCount: number, options: object = {}, placement = "single") {
  const server = await serve({ shards: 2, ...options });
  const client = await connect({ nodes: [server.address] });
  await server.database.buckets.create("orders", { placement });
  const [embedded, remote] = [server.database.bucket("orders"), client.bucket("orders")];
  await embedded.indexes.create("byUser", INDEX);
  await embedded.putMany(orders(orderCount));
  const close = () => client.close().then(() => server[Symbol.asyncDispose]());
  return { server, embedded, remote, [Symbol.asyncDispose]: close };
}

test("a page of several steps takes none twice, and needs one request for each that is left", async () => {
  await using db = await shop(3000);
  const query = { where: { user: 1, isRare: true } };
  const [remote, embedded] = [await counted(() => db.remote.find(query)), await counted(() => db.embedded.find(query))];
  for (const { value, steps } of [remote, embedded]) {
    expect(value.entries).toHaveLength(4);
    expect([steps.length, new Set(steps).size]).toEqual([2, 2]);
  }
  expect([remote.requests, embedded.requests]).toEqual([["find", "step"], ["step"]]);
});

longTest("an embedded page of a spread bucket continues from the first step of each shard", async () => {
  await using db = await shop(6000, {}, "spread");
  const query = { where: { user: 1, isRare: true } };
  const [remote, embedded] = [await counted(() => db.remote.find(query)), await counted(() => db.embedded.find(query))];
  expect(embedded.steps).toEqual(remote.steps);
  expect([remote.requests.length, embedded.requests.length]).toEqual([4, 2]);
});

const deleteNewest = ({ embedded }) =>
  Promise.all(
    orders(400)
      .slice(-100)
      .map(([key]) => embedded.delete(key)),
  );

longTest.each([
  ["nothing unusual", {}, 1, () => null],
  ["a stray document", {}, 2, ({ embedded }) => embedded.put("stray", { user: 1, at: "late" })],
  ["deleted entries", {}, 1, deleteNewest],
  ["updated documents", {}, 1, ({ embedded }) => embedded.putMany(orders(400, 1000))],
  ["zstd", { compression: "zstd" }, 1, () => null],
  ["encryption", { encryptionKey: "ab".repeat(32) }, 1, () => null],
])("a page needs one request, and none if embedded, with %s", async (_, options, stepCount, change) => {
  using directory = temporaryDirectory();
  await using db = await shop(400, { path: directory.path, ...options });
  await db.server.ask("FLUSH");
  await change(db);
  for (const _place of ["memtable", "tables"]) {
    for (const bucket of [db.remote, db.embedded]) {
      const { value, requests, steps, lookUpCount } = await counted(() => bucket.find(PAGE));
      expect(value.entries).toHaveLength(20);
      expect(requests).toEqual(bucket === db.remote ? ["find"] : []);
      expect([steps.length, lookUpCount]).toEqual([stepCount, 20 + stepCount]);
    }
    await db.server.ask("FLUSH");
  }
});

test("a repeated page finds the stray and wide documents that are written later", async () => {
  await using db = await shop(100);
  const newest = async () => (await db.remote.find(PAGE)).entries[0].key;
  const wide = Array.from({ length: 300 }, (_, n) => 1000 + n);
  for (const at of ["late", wide, "later"]) {
    await db.embedded.put("unusual", { user: 1, at });
    expect(await newest()).toBe("unusual");
    await db.embedded.delete("unusual");
    expect([await newest(), await newest()]).toEqual(["k10099", "k10099"]);
  }
});

test("a page over HTTP counts each of its bytes once", async () => {
  await using db = await shop(200);
  using exchanges = spyOn(Exchange.prototype, "checkLength");
  const request = { method: "POST", headers: { "content-type": "application/json" }, body: '{"limit":200}' };
  const text = await (await fetch(`http://${db.server.http}/v1/buckets/orders/find`, request)).text();
  expect(JSON.parse(text).entries).toHaveLength(200);
  expect(exchanges.mock.contexts[0].resultBytes).toBeWithin(text.length / 4, text.length);
});

test("a scan decodes a page of JSON at once, and otherwise fails only at the entry that is no JSON", async () => {
  await using db = await shop(30);
  await db.embedded.put("k10003é", "ü\0", { expiresAt: new Date(4e12) });
  await db.server.ask("USE", "orders");
  const scanned = async (bucket) => {
    const entries = [];
    const failure = await (async () => {
      for await (const entry of bucket.scan()) entries.push(entry);
    })().catch(({ code }) => code);
    return { entries, failure, page: await bucket.scanPage({ limit: 10 }) };
  };
  const decodedAlone = async () => {
    using decode = spyOn(Values.prototype, "decode");
    await scanned(db.remote);
    return decode.mock.calls.length;
  };
  expect(await decodedAlone()).toBe(0);
  for (const [command, count, failure] of [
    ["PING", 31],
    ["HSET k10020h a 1", 32],
    ["SET k10010x 1\x002", 12, "NOT_JSON"],
    ["SET k10010x [1", 12, "NOT_JSON"],
  ]) {
    await db.server.ask(...command.split(" "));
    const remote = await scanned(db.remote);
    expect([remote.entries.length, remote.failure]).toEqual([count, failure]);
    expect(remote).toEqual(await scanned(db.embedded));
  }
});

test("a query of one step stays one step while other requests wait", async () => {
  await using db = await shop(600);
  setWaitingCheck(() => true);
  for (const bucket of [db.remote, db.embedded]) {
    for (const where of [{ user: 1 }, { user: 1, isRare: false }, { isRare: false }]) {
      const query = () => bucket.find({ where, scan: true, limit: 1000, keysOnly: true });
      for (const work of [query, () => query().count(), () => query().countBy("isRare")])
        expect((await counted(work)).steps).toHaveLength(1);
    }
  }
});

longTest("the later steps of a query yield to waiting requests, and give the same result", async () => {
  await using db = await shop(6000);
  for (const where of [{ user: 1, isRare: false }, { user: is({ gte: 0 }) }, { isRare: false }]) {
    const query = () => db.remote.find({ where, scan: true, limit: 10_000 });
    for (const work of [query, () => query().countBy("user"), () => query().countBy("isRare")]) {
      setWaitingCheck(() => false);
      const calm = await counted(work);
      setWaitingCheck(() => true);
      const busy = await counted(work);
      expect(busy.value).toEqual(calm.value);
      expect(busy.lookUpCount).toBeLessThan(1.25 * calm.lookUpCount + 1);
      if (calm.steps.length === 1) expect(busy.steps).toHaveLength(1);
      else expect(busy.steps.length).toBeWithin(4 * calm.steps.length, 6000 / 60);
    }
  }
});

longTest("a count that believes entries passes 512 of them before it yields", async () => {
  await using db = await shop(4096);
  // With stretches, the second count would leave out the entries that the first one has passed.
  using _stretches = spyOn(StoreRows.prototype, "withStretches").mockReturnThis();
  setWaitingCheck(() => true);
  const query = () => db.remote.find({ where: { user: is({ gte: 0 }) } });
  for (const work of [() => query().count(), async () => 2 * (await query().countBy("user")).get(1)]) {
    // A step that does not yield then passes 1,024 entries.
    using _ = limitVisits(256);
    const { value, steps } = await counted(work);
    expect(value).toBe(4096);
    expect(steps.length).toBeWithin(7, 10);
  }
});

longTest("a build takes shorter steps while requests wait, and finishes", async () => {
  await using db = await shop(8000);
  const stepsOfBuild = async (name: string) => {
    using answers = spyOn(ShardIndexes.prototype, "answer");
    await db.remote.indexes.create(name, { fields: { at: "number" }, prefix: name });
    const stepCount = answers.mock.calls.filter(([, { kind }]) => kind === "upkeep").length;
    expect(await db.remote.indexes.verify(name)).toMatchObject({ ok: true, entries: 8000 });
    return stepCount;
  };
  const calmCount = await stepsOfBuild("k");
  setWaitingCheck(() => true);
  expect(await stepsOfBuild("k1")).toBeWithin(4 * calmCount, 10 * calmCount);
});

longTest("queries with long prefixes leave no plans behind", async () => {
  await using db = await shop(10);
  const heapAfter = async (first: number, count: number) => {
    for (let n = first; n < first + count; n++) {
      const prefix = `${n}`.padEnd(60_000, "x");
      for (const bucket of [db.remote, db.embedded]) await bucket.find({ ...PAGE, prefix });
    }
    Bun.gc(true);
    return heapStats().heapSize;
  };
  const before = await heapAfter(0, 20);
  expect((await heapAfter(20, 300)) - before).toBeLessThan(8 * MIB);
});

longTest("the buffers of a thread keep no large value after its page", async () => {
  await using db = await shop(10);
  await db.embedded.put("large", { user: 1, at: 99, text: "x".repeat(15_000_000) });
  for (const bucket of [db.remote, db.embedded]) {
    for (const query of [PAGE, { ...PAGE, limit: 1 }, { prefix: "l" }, { where: { user: 1 }, orderBy: "text" }]) {
      using added = spyOn(PageBuffer.prototype, "addValue");
      expect((await bucket.find(query)).entries[0].value.text).toHaveLength(15_000_000);
      expect(Math.max(...added.mock.contexts.map(({ values }) => values.length))).toBeLessThanOrEqual(MIB);
    }
  }
});

test("an embedded getMany reports the error of its first bad key, as a request does", async () => {
  await using db = await shop(1);
  await db.server.ask("USE", "orders");
  await db.server.ask("SET", "text", "no JSON");
  await db.server.ask("HSET", "hash", "a", "1");
  for (const bucket of [db.remote, db.embedded]) {
    await expect(bucket.getMany(["k10000", "text", "hash"])).rejects.toMatchObject({ code: "NOT_JSON" });
    await expect(bucket.getMany(["k10000", "hash", "text"])).rejects.toMatchObject({ code: "WRONGTYPE" });
  }
});
