/** Adding to a ledger, and reading and following it, over the network and inside the process. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { AppendOnlyError, CancelledError, connect, InvalidArgumentError } from "../../src/client.ts";
import { open } from "../../src/embedded.ts";
import { base64, hash } from "../proofs/model.ts";
import { until } from "../server/http/served.ts";
import { lyingProxy } from "./lying-proxy.ts";
import { longTest } from "../scale.ts";

let node, proxy, client;
let bucketCount = 0;

beforeAll(async () => {
  // A wait that is not woken by its record then outlasts the test.
  node = await open({ path: ":memory:", shards: 2, requestTimeoutMs: 60_000 });
  proxy = await lyingProxy((await node.serve({ client: "127.0.0.1:0" })).client);
  client = await connect({ nodes: [proxy.address] });
});
afterAll(async () => {
  await client.close();
  proxy[Symbol.dispose]();
  await node.close();
});

async function newLedger(db, count: number, batch = 2) {
  const name = `l${bucketCount++}`;
  await db.buckets.create(name, { integrity: "ledger", batch });
  const bucket = db.bucket(name);
  await Promise.all(Array.from({ length: count }, (_, n) => bucket.add(`k${n}`, { n })));
  return bucket;
}

const numbers = async (items) => (await Array.fromAsync(items)).map(({ number }) => number);
const waitCount = () => proxy.requests.filter((type) => type === "ledgerWait").length;

describe.each([
  ["client", () => client],
  ["embedded", () => node],
])("%s", (_, database) => {
  test("records and blocks are read by number", async () => {
    const bucket = await newLedger(database(), 4);
    const { ledger } = bucket;
    expect(await bucket.add("last", [1])).toBe(4);
    await expect(bucket.add("last", [2])).rejects.toBeInstanceOf(AppendOnlyError);
    expect(await Array.fromAsync(ledger.records({ from: 4 }))).toEqual([
      {
        number: 4,
        time: expect.any(Date),
        key: "last",
        keyBytes: new TextEncoder().encode("last"),
        value: [1],
        valueHash: base64(hash("[1]")),
      },
    ]);
    expect(await numbers(ledger.records({ from: 1, limit: 2 }))).toEqual([1, 2]);
    expect(await numbers(ledger.records({ from: 9 }))).toEqual([]);
    const blocks = await Array.fromAsync(ledger.blocks());
    expect(blocks).toMatchObject([{ number: 0 }, { number: 1, first: 2, count: 2, previous: blocks[0].hash }]);
    expect([await ledger.block(1), await ledger.block(2)]).toEqual([blocks[1], undefined]);
    const [origin, , root] = (await bucket.root()).note.split("\n");
    const info = { records: 5, blocks: 2, batch: 2, root, lastBlockHash: blocks[1].hash, origins: [origin] };
    expect(await ledger.info()).toEqual(info);
    expect(await database().buckets.list()).toContainEqual(
      expect.objectContaining({ name: bucket.name, integrity: "ledger", batch: 2 }),
    );
    for (const call of [() => ledger.block(-1), () => ledger.records({ from: 0.5 }).next()])
      await expect(call()).rejects.toBeInstanceOf(InvalidArgumentError);
    await expect(database().bucket("0").ledger.info()).rejects.toThrow("INTEGRITY ledger");
  });

  test("a transaction adds a record together with other writes", async () => {
    const bucket = await newLedger(database(), 1);
    const add = () =>
      database().transaction(async (tx) => {
        await tx.bucket("0").increment(bucket.name);
        return tx.bucket(bucket).add("t", 1);
      });
    expect(await add()).toBeUndefined();
    await expect(add()).rejects.toBeInstanceOf(AppendOnlyError);
    expect([await database().bucket("0").get(bucket.name), await numbers(bucket.ledger.records())]).toEqual([
      1,
      [0, 1],
    ]);
  });

  test("a ledger is dropped only with force", async () => {
    const { buckets } = database();
    const { name } = await newLedger(database(), 1);
    await expect(buckets.drop(name)).rejects.toBeInstanceOf(AppendOnlyError);
    await buckets.drop(name, { force: true });
    expect((await buckets.list()).map((bucket) => bucket.name)).not.toContain(name);
  });

  test("followers get new records and blocks until their signal ends them", async () => {
    const bucket = await newLedger(database(), 1);
    const stop = new AbortController();
    const [records, blocks] = ["records", "blocks"].map((of) =>
      bucket.ledger[of]({ follow: true, signal: stop.signal }),
    );
    expect((await records.next()).value.key).toBe("k0");
    const next = Promise.all([records.next(), blocks.next()]);
    await Bun.sleep(30);
    await bucket.add("new", 1);
    expect((await next).map(({ value }) => value.number)).toEqual([1, 0]);
    const ends = Promise.allSettled([records.next(), blocks.next()]);
    await Bun.sleep(30);
    stop.abort();
    for (const { reason } of await ends) expect(reason).toBeInstanceOf(CancelledError);
  });
});

longTest("a walk crosses pages of many records and of long ones", async () => {
  const bucket = await newLedger(node, 2100, 1);
  for (const key of ["x", "y", "z"]) await bucket.add(key, key.repeat(700_000));
  const { ledger } = client.bucket(bucket.name);
  const all = Array.from({ length: 2103 }, (_, n) => n);
  expect([await numbers(ledger.records()), await numbers(ledger.blocks())]).toEqual([all, all]);
});

test("an add whose answer is lost is executed once, and returns its number", async () => {
  const bucket = await newLedger(client, 1);
  let isLost = false;
  proxy.reply = (reply) => {
    if (isLost || reply.type !== "integer") return reply;
    isLost = true;
    return null;
  };
  expect([await bucket.add("once", 1), isLost, (await bucket.ledger.info()).records]).toEqual([1, true, 2]);
});

test("a follower sends nothing while it waits, survives a lost connection, and ends with its database", async () => {
  const bucket = await newLedger(node, 0);
  const db = await connect({ nodes: [proxy.address] });
  const waits = waitCount();
  const followed = Array.fromAsync(db.bucket(bucket.name).ledger.records({ follow: true }));
  await until(() => waitCount() > waits);
  const sent = proxy.requests.length;
  for (let i = 0; i < 20; i++) await Promise.all([node.bucket("0").put(`k${i}`, i), Bun.sleep(5)]);
  expect(proxy.requests.slice(sent).filter((type) => type.startsWith("ledger"))).toEqual([]);
  proxy.cut();
  await until(() => waitCount() > waits + 1);
  await bucket.add("after", 1);
  await until(() => waitCount() > waits + 2);
  await db.close();
  expect(await followed).toMatchObject([{ key: "after" }]);
});
