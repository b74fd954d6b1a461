/** Orders and previous pages of a real database, through its ports. */
import { describe, expect, test } from "bun:test";
import { connect, is } from "../../../src/client.ts";
import { Random } from "../../../src/core/random.ts";
import { grpcClient } from "../../process/ports/grpc-client.ts";
import { longTest, firstIfQuick, scaled } from "../../scale.ts";
import { newSeed } from "../../seed.ts";
import { serve } from "../../server/http/served.ts";
import { walkPages } from "./ordered-walks.ts";

const keysOf = ({ entries }) => entries.map(({ key }) => String(key)).join("");
const BY_DUE = { orderBy: "due" };

/** By their due dates, the keys are "abc", and then "xy" without one. */
async function tickets(shards: number) {
  const served = await serve({}, { shards, workers: 0 });
  const client = await connect({ nodes: [served.client] });
  const bucket = client.bucket("0");
  await bucket.indexes.create("byDue", { fields: { due: "number" } });
  await bucket.putMany(Object.entries({ x: {}, c: { due: 3 }, a: { due: 1 }, y: { due: null }, b: { due: 2 } }));
  const close = () => client.close().then(() => served.database.close());
  return { ...served, client, bucket, [Symbol.asyncDispose]: close };
}

describe.each(firstIfQuick([4, 1]))("with %d shards", (shards) => {
  longTest("pages in both directions equal a model while the rows change", async () => {
    await using served = await tickets(shards);
    const random = new Random(newSeed());
    for (const database of [served.database, served.client]) await walkPages(database, "spread", random, scaled(100));
  });

  test.each([false, true])("the way back from an empty page leaves out no row (reverse: %p)", async (reverse) => {
    await using served = await tickets(shards);
    const { bucket } = served;
    const query = { ...BY_DUE, reverse, limit: 2 };
    const first = await bucket.find(query);
    const second = await bucket.find({ ...query, after: first.cursor });
    await bucket.delete(reverse ? "x" : "y");
    const empty = await bucket.find({ ...query, after: second.cursor });
    expect([empty.entries, empty.cursor]).toEqual([[], null]);
    expect(keysOf(await bucket.find({ ...query, before: empty.previous }))).toBe(keysOf(second));
    await bucket.find({ ...query }).delete();
    const gone = await bucket.find({ ...query, before: second.previous });
    expect([gone.entries, gone.previous]).toEqual([[], null]);
    expect(keysOf(await bucket.find({ ...query, after: gone.cursor }))).toBe(keysOf(second));
  });
});

test("a count ignores the order, and a deletion spares the rows without its field unless it asks for them", async () => {
  await using served = await tickets(1);
  const { bucket } = served;
  expect(await bucket.find(BY_DUE).count()).toBe(5);
  expect([...(await bucket.find(BY_DUE).countBy("other"))]).toEqual([]);
  expect(await bucket.find({ ...BY_DUE, includeMissing: false }).count()).toBe(3);
  expect(await bucket.find({ orderBy: ["due", "other"] }).delete()).toBe(0);
  expect(await bucket.find(BY_DUE).delete()).toBe(3);
  expect(await bucket.find({ ...BY_DUE, includeMissing: true }).delete()).toBe(2);
});

test("a deletion with a list and a limit stays within the entries of the loop", async () => {
  await using served = await tickets(1);
  const rows = Object.entries({ p: { rank: 1 }, q: { rank: 2, due: 1 }, r: { rank: 3, due: 1 } });
  const remove = (bucket) => bucket.find({ orderBy: ["rank", "due"], limit: 2, scan: true }).delete();
  const bucket = served.client.bucket("1");
  for (const run of [() => remove(bucket), () => served.client.transaction((tx) => remove(tx.bucket("1")))]) {
    await bucket.putMany(rows);
    expect([await run(), keysOf(await bucket.find({}))]).toEqual([1, "pr"]);
  }
});

test("a transaction that reaches the rows without a field makes conditions only of those", async () => {
  await using served = await tickets(1);
  const { bucket, client } = served;
  const { cursor } = await bucket.find({ ...BY_DUE, limit: 3 });
  const attemptsWith = (intrude) =>
    client.transaction(async (tx) => {
      await tx.bucket("0").find({ ...BY_DUE, after: cursor });
      if (tx.attempt === 1) await tx.outside(intrude);
      await tx.bucket("1").put("note", 1);
      return tx.attempt;
    });
  expect(await attemptsWith(() => bucket.delete("a"))).toBe(1);
  expect(await attemptsWith(() => bucket.delete("x"))).toBe(2);
  expect(await attemptsWith(() => bucket.put("b", {}))).toBe(2);
});

test("the list of the rows without a field does not walk the index of that field", async () => {
  await using served = await tickets(1);
  const query = { where: { due: is({ exists: false }) }, ...BY_DUE, limit: 1 };
  const first = await served.bucket.find({ ...query, limit: 2 });
  expect([keysOf(first), first.examined]).toEqual(["xy", 2]);
  const second = await served.bucket.find({ ...query, offset: 1 });
  expect(keysOf(await served.bucket.find({ ...query, before: second.previous }))).toBe("x");
});

test("live takes a signal as the other calls of a query do", async () => {
  await using served = await tickets(1);
  await served.client.buckets.alter("0", { changes: "1h" });
  const pages = served.bucket.find(BY_DUE).live({ signal: AbortSignal.abort() });
  expect(await pages.next().catch(({ code }) => code)).toBe("CANCELLED");
});

test("REST and gRPC have the same orders and previous pages", async () => {
  await using served = await tickets(1);
  const grpc = grpcClient(served.address);
  using _ = { [Symbol.dispose]: () => grpc.close() };
  const listed = [{ field: "due", reverse: true }];
  const ports = [
    [async (query) => (await served.ask("POST /v1/buckets/0/find", query)).json, { orderBy: listed }],
    [(query) => grpc.call("Find", { bucket: "0", ...query }), { orderFields: listed }],
  ];
  for (const [find, order] of ports) {
    expect(keysOf(await find(BY_DUE))).toBe("abcxy");
    expect(keysOf(await find({ ...BY_DUE, includeMissing: false }))).toBe("abc");
    const first = await find({ ...order, limit: 3 });
    const second = await find({ ...order, after: first.cursor });
    expect([keysOf(first), keysOf(second), !first.previous]).toEqual(["cba", "yx", true]);
    expect(keysOf(await find({ ...order, before: second.previous, limit: 2 }))).toBe("ba");
  }
});
