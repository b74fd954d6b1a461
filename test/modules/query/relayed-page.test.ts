/** The main thread passes a page of one shard on. It parses nothing, repeats no failure, and keeps no memory. */
import { expect, spyOn, test } from "bun:test";
import { connect } from "../../../src/client.ts";
import { EnvelopeError } from "../../../src/core/errors.ts";
import { MemoryAccount } from "../../../src/core/memory-pool.ts";
import { NodeIndexes } from "../../../src/modules/query/node.ts";
import { ShardIndexes } from "../../../src/modules/query/shard/shard-indexes.ts";
import { serve } from "../../cli/import/served-database.ts";
import { until } from "../../until.ts";
import { counted } from "./counted-steps.ts";

const QUERY = { where: { user: 1 } };

async function shop() {
  const server = await serve({ shards: 2 });
  const client = await connect({ nodes: [server.address] });
  const fill = async () => {
    await server.database.buckets.create("orders", { placement: "single" });
    await server.database.bucket("orders").indexes.create("byUser", { fields: { user: "number" } });
    await server.database.bucket("orders").putMany([1, 2, 3].map((n) => [`k${n}`, { user: 1, text: "x".repeat(999) }]));
  };
  await fill();
  const close = () => client.close().then(() => server[Symbol.asyncDispose]());
  return { server, fill, orders: client.bucket("orders"), [Symbol.asyncDispose]: close };
}

/** Holds the answer to the next page back until `release`. */
function holdAnswer() {
  const { submit } = NodeIndexes.prototype;
  const held = Promise.withResolvers();
  const spy = spyOn(NodeIndexes.prototype, "submit").mockImplementation(function (read, done) {
    spy.mockRestore();
    submit.call(this, read, (answer) => held.resolve({ ...read, release: () => done(answer) }));
  });
  return held.promise;
}

test("only the shard parses the options of a page", async () => {
  await using db = await shop();
  using parses = spyOn(JSON, "parse");
  expect((await db.orders.find(QUERY)).entries).toHaveLength(3);
  expect(parses.mock.calls.filter(([text]) => text.includes('"where"'))).toHaveLength(1);
});

test("a query that fails in its shard runs once", async () => {
  await using db = await shop();
  const missing = await counted(() => db.orders.find({ where: { other: 1 } }).catch(({ message }) => message));
  expect([missing.value, missing.requests]).toEqual([
    expect.stringContaining('in the bucket "orders", no'),
    ["find", "types"],
  ]);
  using steps = spyOn(ShardIndexes.prototype, "query").mockImplementation(() => {
    throw new EnvelopeError("TOO_LARGE", "planted");
  });
  await expect(db.orders.find(QUERY).then()).rejects.toMatchObject({ code: "TOO_LARGE" });
  expect(steps).toHaveBeenCalledTimes(1);
});

test("a cancelled page frees its memory before the shard's answer is passed on", async () => {
  await using db = await shop();
  const aborter = new AbortController();
  const holding = holdAnswer();
  const page = db.orders.find({ ...QUERY, signal: aborter.signal }).catch(() => "cancelled");
  const { account, release } = await holding;
  expect(account.heldBytes).toBeGreaterThan(3000);
  aborter.abort();
  expect(await page).toBe("cancelled");
  await until(() => account.isClosed && account.heldBytes === 0);
  release();
  expect((await db.orders.find(QUERY)).entries).toHaveLength(3);
});

test("a page that has to wait for memory is passed on afterwards", async () => {
  await using db = await shop();
  using _full = spyOn(MemoryAccount.prototype, "tryKeep").mockReturnValue(false);
  using waits = spyOn(MemoryAccount.prototype, "wait");
  const { value, requests } = await counted(() => db.orders.find(QUERY));
  expect([value.entries.length, requests, waits.mock.calls.length]).toEqual([3, ["find"], 1]);
});

test.each([
  ["moved", ({ server }, shard) => server.database.buckets.move("orders", { shard: 1 - shard })],
  ["created anew", ({ server, fill }) => server.database.buckets.drop("orders").then(fill)],
])("the page of a bucket that was %s meanwhile is read again", async (_, change) => {
  await using db = await shop();
  const holding = holdAnswer();
  const page = db.orders.find(QUERY).then();
  const { shard, release } = await holding;
  await change(db, shard);
  await db.server.database.bucket("orders").delete("k1");
  release();
  expect((await page).entries).toHaveLength(2);
});
