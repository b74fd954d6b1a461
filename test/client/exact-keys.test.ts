/** A key comes back as it was written, and a tuple prefix matches whole parts. */
import { afterAll, describe, expect, test } from "bun:test";
import { connect, is, text } from "../../src/client.ts";
import { serve } from "../cli/import/served-database.ts";

const server = await serve({ logLevel: "silent", shards: 2 });
const client = await connect({ nodes: [server.address] });
afterAll(async () => {
  await client.close();
  await server[Symbol.asyncDispose]();
});

const MARKED = "\ufeffa";
const keysOf = (entries) => Array.fromAsync(entries, ({ key }) => key);

describe.each([
  ["connect", client],
  ["open", server.database],
])("%s", (form, db) => {
  test("a leading U+FEFF stays", async () => {
    await db.buckets.create(`marks-${form}`);
    const bucket = db.bucket(`marks-${form}`);
    await bucket.put(MARKED, MARKED);
    for (const entries of [bucket.scan(), bucket.scan({ keysOnly: true }), bucket.find({})])
      expect(await keysOf(entries)).toEqual([MARKED]);
    const texts = db.bucket(bucket.name, { codec: text });
    await texts.asHash("hash").setMany({ [MARKED]: MARKED, a: "a" });
    expect(Object.fromEntries(await texts.asHash("hash").getAll())).toEqual({ [MARKED]: MARKED, a: "a" });
    await bucket.asSet("set").add(MARKED);
    await bucket.asSortedSet("sorted").set(MARKED, 1);
    expect([await bucket.asSet("set").pop(), (await bucket.asSortedSet("sorted").popMin()).member]).toEqual([
      MARKED,
      MARKED,
    ]);
    const queue = db.queue(form);
    await queue.add(0, { id: MARKED });
    expect((await queue.get(MARKED)).id).toBe(MARKED);
    const { promise, resolve } = Promise.withResolvers();
    await using _ = queue.work(({ id }) => resolve(id));
    expect(await promise).toBe(MARKED);
  });

  test.each(["spread", "single"])("a tuple prefix does not match a longer text in a %s bucket", async (placement) => {
    await db.buckets.create(`${placement}-${form}`, { placement, changes: "1h", history: "1h" });
    const bucket = db.bucket(`${placement}-${form}`, { keys: "tuple" });
    await bucket.indexes.create("byN", { fields: { n: "number" } });
    await bucket.indexes.create("byV", { fields: { v: { type: "vector", dimensions: 1, metric: "l2" } } });
    const prefix = ["acme"];
    const own = [["acme"], ["acme", MARKED]];
    const foreign = [["acme\0evil", 1], ["acme\0"]];
    const watch = bucket.watch({ prefix });
    await watch.ready;
    for (const [at, key] of [...foreign, ...own].entries()) await bucket.put(key, { n: 1, v: [at] });
    expect(own).toContainEqual((await watch.next().finally(() => watch.close())).value.key);
    const expectOwn = async (source) => {
      expect([await keysOf(source.scan({ prefix })), await source.count({ prefix })]).toEqual([own, 2]);
      for (const more of [
        {},
        { where: { n: 1 } },
        { orderBy: "n" },
        { where: { "v[0]": is({ gte: 0 }) }, scan: true },
      ]) {
        const query = source.find({ prefix, ...more });
        expect([await keysOf(query), await query.count(), [...(await query.countBy("n"))]]).toEqual([own, 2, [[1, 2]]]);
      }
    };
    await expectOwn(bucket);
    await db.transaction(async (tx) => {
      await tx.bucket(bucket).put(foreign[0], { n: 1, v: [0] });
      await expectOwn(tx.bucket(bucket));
    });
    expect(await keysOf(await bucket.nearest("v", [0], { prefix, k: 2 }))).toEqual(own);
    for (const filter of [{}, { where: { n: 1 } }])
      expect(await bucket.migrate(() => undefined, { prefix, ...filter })).toMatchObject({ scanned: 2 });
    expect([await bucket.find({ prefix }).delete(), await bucket.clear({ prefix }), await bucket.count()]).toEqual([
      2, 0, 2,
    ]);
  });
});
