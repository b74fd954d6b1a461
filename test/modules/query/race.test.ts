/** A query finds its narrow index, whichever index is the oldest, and tells how many values it has read. */
import { afterEach, beforeEach, expect, spyOn, test } from "bun:test";
import { connect, is } from "../../../src/client.ts";
import { QuerySpans } from "../../../src/cluster/interactive/query-spans.ts";
import { EnvelopeError } from "../../../src/core/errors.ts";
import { open } from "../../../src/embedded.ts";
import { StepMatches } from "../../../src/modules/query/run/matches.ts";
import { ShardIndexes } from "../../../src/modules/query/shard/shard-indexes.ts";
import { serve } from "../../cli/import/served-database.ts";
import { longTest } from "../../scale.ts";
import { limitVisits } from "./counted-steps.ts";

const TICKET_COUNT = 1200;
/** The values that the first plan rejects before another one begins. */
const HEAD_START = 128;
const NARROW = { where: { status: "closed", agent: 7 }, orderBy: "at", reverse: true, limit: 4 };

let limit: Disposable;
// A step then reads 64 values.
beforeEach(() => {
  limit = limitVisits(128);
});
afterEach(() => limit[Symbol.dispose]());

/** Each agent has six tickets. */
async function desk(placement = "single") {
  const server = await serve({ shards: 2 });
  const client = await connect({ nodes: [server.address] });
  await server.database.buckets.create("tickets", { placement });
  const [embedded, remote] = [server.database.bucket("tickets"), client.bucket("tickets")];
  await embedded.indexes.create("byStatus", { fields: { status: "string", at: "number" } });
  for (const field of ["agent", "team"]) await embedded.indexes.create(field, { fields: { [field]: "number" } });
  const ticket = (n: number) => ({ status: "closed", agent: n % 200, team: 1, at: n, isRare: n % 300 === 0 });
  await embedded.putMany(Array.from({ length: TICKET_COUNT }, (_, n) => [`t${n}`, ticket(n)]));
  const close = () => client.close().then(() => server[Symbol.asyncDispose]());
  return { server, client, embedded, remote, [Symbol.asyncDispose]: close };
}

/** Also checks that the page has counted every value that a step has read. */
async function pageOf(bucket, query) {
  using reads = spyOn(StepMatches.prototype, "read");
  const page = await bucket.find(query);
  expect(page.examined).toBe(reads.mock.calls.length);
  return page;
}

async function findsNarrowIndex(placement: string): Promise<void> {
  await using db = await desk(placement);
  const first = await pageOf(db.remote, { ...NARROW, index: "byStatus" });
  const second = await pageOf(db.remote, { ...NARROW, index: "byStatus", after: first.cursor });
  expect(first.examined).toBeGreaterThan(900);
  const compare = async (bucket) => {
    for (const [options, wanted] of [
      [{}, first],
      [{ after: first.cursor }, second],
      [{ offset: 4 }, second],
    ]) {
      const page = await pageOf(bucket, { ...NARROW, ...options });
      expect([page.entries, page.cursor, page.index]).toEqual([wanted.entries, wanted.cursor, "agent"]);
      expect(page.examined).toBeLessThan(300);
    }
    const query = () => bucket.find({ ...NARROW, limit: undefined });
    for (const [work, wanted] of [
      [() => Array.fromAsync(query()), [...first.entries, ...second.entries]],
      [() => query().count(), 6],
      [async () => [...(await query().countBy("team"))], [[1, 6]]],
    ]) {
      using reads = spyOn(StepMatches.prototype, "read");
      expect(await work()).toEqual(wanted);
      expect(reads.mock.calls.length).toBeLessThan(300);
    }
  };
  for (const bucket of [db.remote, db.embedded]) await compare(bucket);
  await db.client.transaction((tx) => compare(tx.bucket("tickets")));
}

test("a competitor gives the same pages, and reads few values", () => findsNarrowIndex("single"));
longTest("a competitor does so in a spread bucket", () => findsNarrowIndex("spread"));

test("an embedded loop tries a competitor although each step of the best plan finds a match", async () => {
  await using db = await desk();
  using reads = spyOn(StepMatches.prototype, "read");
  const where = { status: "closed", agent: is({ in: [7, 57, 107, 157] }) };
  expect(await Array.fromAsync(db.embedded.find({ where, orderBy: "at" }))).toHaveLength(24);
  expect(reads.mock.calls.length).toBeLessThanOrEqual(HEAD_START + 24);
});

test("a page has no competitor if its first step fills it, or if it rejects no value", async () => {
  await using db = await desk();
  const where = { status: "closed", team: 1 };
  for (const bucket of [db.remote, db.embedded]) {
    const query = { where: { ...where, agent: is({ gte: 20 }) }, orderBy: "at", limit: 4 };
    expect((await pageOf(bucket, query)).examined).toBe(25);
    expect((await pageOf(bucket, { where, limit: 500 })).examined).toBeWithin(501, 565);
  }
});

test("each competitor that loses reads at most a quarter more values than the winner has rejected", async () => {
  await using db = await desk();
  const where = { status: "closed", team: 1, agent: is({ gte: 0 }), isRare: true };
  const { entries, examined, index } = await pageOf(db.remote, { where });
  expect([entries.length, index]).toEqual([4, "team"]);
  expect(examined).toBeWithin(2 * TICKET_COUNT, (1 + 2 * 1.25) * TICKET_COUNT);
});

test.each([
  ["is not ready", () => ({ unready: "building" })],
  [
    "meets damage",
    () => {
      throw new EnvelopeError("CORRUPTION", "damage");
    },
  ],
])("a query goes on without a competitor that %s", async (_, answer) => {
  await using db = await desk();
  const wanted = await db.remote.find({ ...NARROW, index: "byStatus" });
  limit[Symbol.dispose]();
  const { query } = ShardIndexes.prototype;
  limit = spyOn(ShardIndexes.prototype, "query").mockImplementation(function (bucket, step, nowMs) {
    return step.scan.sorted === null ? query.call(this, bucket, { ...step, visitsMax: 128 }, nowMs) : answer();
  });
  expect(await db.remote.find(NARROW)).toEqual(wanted);
});

test("a transaction whose query a competitor has answered runs again after a new match", async () => {
  await using db = await desk();
  const counts = [];
  await db.client.transaction(async (tx) => {
    const page = await tx.bucket("tickets").find({ ...NARROW, limit: 100 });
    expect(page.index).toBe("agent");
    if (counts.push(page.entries.length) === 1) await db.embedded.put("new", { status: "closed", agent: 7, at: 5 });
    await tx.bucket("tickets").put("sum", page.entries.length);
  });
  expect(counts).toEqual([6, 7]);
});

test("REST and gRPC tell the examined values", async () => {
  await using db = await desk();
  const post = async (path: string, body: object) => {
    const request = { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify(body) };
    return (await fetch(`http://${db.server.http}/${path}`, request)).json();
  };
  const where = { agent: 7 };
  expect(await post("v1/buckets/tickets/find", { where })).toMatchObject({ examined: 6 });
  const request = { bucket: "tickets", where: JSON.stringify(where) };
  expect(await post("envelopedb.v1.Database/Find", request)).toMatchObject({ examined: "6" });
});

test("a maximum in a transaction does not widen its span to the index of the order", async () => {
  await using db = await open({ path: ":memory:", shards: 1 });
  const bucket = db.bucket("0");
  await bucket.indexes.create("at", { fields: { at: "number" } });
  await bucket.putMany([
    ["own/1", { at: 2 }],
    ["other/1", { at: 1 }],
  ]);
  using spans = spyOn(QuerySpans.prototype, "add");
  expect(await db.transaction((tx) => tx.bucket("0").find({ prefix: "own/" }).max("at"))).toBe(2);
  expect(spans.mock.calls.map(([{ ranges }]) => ranges)).toEqual([[{ low: "own/", high: "own0" }]]);
});
