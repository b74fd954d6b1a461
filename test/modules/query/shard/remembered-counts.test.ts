/** Repeated counts of a database equal those of a model, and visit few entries. */
import { expect, mock, spyOn, test } from "bun:test";
import { is } from "../../../../src/client.ts";
import { text, utf8 } from "../../../../src/core/bytes/bytes.ts";
import { Random } from "../../../../src/core/random.ts";
import { parseDefinition } from "../../../../src/indexing/definition.ts";
import { EntryWriter } from "../../../../src/modules/query/shard/entry-writer.ts";
import { VersionKind } from "../../../../src/record/version.ts";
import { StretchWalk } from "../../../../src/shard/store/stretch-walk.ts";
import { Stretches } from "../../../../src/shard/store/stretches.ts";
import { VersionStore } from "../../../../src/shard/store/version-store.ts";
import { serve } from "../../../cli/import/served-database.ts";
import { scaled } from "../../../scale.ts";
import { newSeed } from "../../../seed.ts";
import { until } from "../../../until.ts";
import { limitVisits } from "../counted-steps.ts";

const COUNT = 3000;
const HOUR = { ttlMs: 3_600_000 };
const ANY = { where: { n: is({ gte: 0 }) } };

/** The values 0, 1 and 2 have a third of the documents each. Every second key has the prefix `a`. */
async function filled() {
  const server = await serve({ shards: 1 });
  const docs = server.database.bucket("docs");
  await server.database.buckets.create("docs");
  await docs.indexes.create("byN", { fields: { n: "number" } });
  const model = new Map(Array.from({ length: COUNT }, (_, i) => [`${"ab"[i % 2]}${i}`, { n: i % 3 }]));
  await docs.putMany([...model]);
  const memory = async () => Number(/mem_counts:(\d+)/.exec(String(await server.ask("INFO", "memory")))[1]);
  return { server, docs, model, memory, [Symbol.asyncDispose]: () => server[Symbol.asyncDispose]() };
}

async function visits(work: () => PromiseLike<unknown>): Promise<number> {
  using passed = spyOn(StretchWalk.prototype, "pass");
  await work();
  return passed.mock.calls.length;
}

test("count and countBy visit no entry when they are repeated", async () => {
  await using db = await filled();
  expect(await visits(() => db.docs.find(ANY).count())).toBe(COUNT);
  await db.docs.put("a0", { n: 2 });
  // Only the expiry of this entry changes.
  await db.docs.put("b1", { n: 1 }, HOUR);
  expect(await visits(async () => expect(await db.docs.find(ANY).count()).toBe(COUNT))).toBe(0);
  const groups = async () => expect([...(await db.docs.find({}).countBy("n")).values()]).toEqual([999, 1000, 1001]);
  expect(await visits(groups)).toBeLessThan(3 * 256);
  expect(await visits(groups)).toBe(0);
  expect(await db.docs.find({ ...ANY, prefix: "a" }).count()).toBe(COUNT / 2);
});

test("a repeated count of a bucket visits no key, and counts only the JSON values under its prefix", async () => {
  await using db = await filled();
  const counts = async () => [await db.docs.find({}).count(), await db.docs.find({ prefix: "a1" }).count()];
  expect(await counts()).toEqual([COUNT, 555]);
  await counts();
  await db.docs.put("a1x", 1);
  await db.docs.put("a0", 2);
  await db.docs.delete("b1");
  await db.docs.delete("b3");
  expect(await visits(async () => expect(await counts()).toEqual([COUNT - 1, 556]))).toBe(0);
  const raw = db.server.database.bucket("docs", { codec: { encode: utf8, decode: text } });
  await raw.put("a10", "no JSON");
  await raw.put("a1y", "{");
  expect(await counts()).toEqual([COUNT - 2, 555]);
});

test("one step of a count parses few of the long values that were written since the last count", async () => {
  await using db = await filled();
  await db.docs.find({}).count();
  for (let i = 0; i < 12; i += 2) await db.docs.put(`a${i}`, "x".repeat(600_000));
  using applied = spyOn(Stretches.prototype, "applyNotes");
  expect(await db.docs.find({}).count()).toBe(COUNT);
  expect(applied.mock.results.slice(0, 2).map(({ value }) => value)).toEqual([false, false]);
});

test("the count of a bucket follows every kind of write", async () => {
  const seed = newSeed();
  const random = new Random(seed);
  await using server = await serve({ shards: 1 });
  const bucket = server.database.bucket("0");
  await bucket.putMany(Array.from({ length: 600 }, (_, i) => [`k${i}`, i]));
  const key = (): string => `k${random.pick([1, 2, 3, 4, 40, 41, 700, 701])}`;
  // biome-ignore format: a list
  const commands = () => [
    ["SET", key(), random.pick(["1", "{}", "x"])], ["MSET", key(), "1", key(), "2"], ["DEL", key(), key()], ["GETDEL", key()],
    ["INCR", key()], ["APPEND", key(), random.pick(["1", " ".repeat(70_000)])], ["SETRANGE", key(), "0", random.pick(["7", "x"])],
    ["RENAME", key(), key()], ["COPY", key(), key(), "REPLACE"], ["PEXPIREAT", key(), random.pick(["1", "9999999999999"])],
    ["JSON.SET", key(), "$", "[1]"], ["SADD", key(), "a"], ["SREM", key(), "a"], ["SUNIONSTORE", key(), key()],
    ["EVAL", "return redis.call('SET', KEYS[1], '5')", "1", key()],
  ];
  for (let round = 0; round < scaled(800); round++) {
    const writes = Array.from({ length: random.between(1, 4) }, () => server.ask(...random.pick(commands())));
    await Promise.allSettled(writes);
    // A walk backwards uses no remembered count.
    expect(await bucket.find({}).count(), `seed ${seed}`).toBe(await bucket.find({ reverse: true }).count());
  }
});

test("counts agree with a model between writes, in steps of any size", async () => {
  const seed = newSeed();
  const random = new Random(seed);
  await using db = await filled();
  const { docs, model } = db;
  for (let round = 0; round < 16; round++) {
    const key = `a${600 * random.below(4)}`;
    const doc = { n: random.pick([0, 0, 1, 1, 2, 1.5, [0, 2], "1", null]) };
    model.set(key, doc);
    await (doc.n === null ? docs.delete(key) : docs.put(key, doc, random.chance(0.3) ? HOUR : {}));
    using _ = limitVisits(random.pick([2048, 2048, 100, 20]));
    const low = random.below(3);
    const values = [...model.values()]
      .map(({ n }) => [n].flat())
      .filter((all) => all.some((n) => typeof n === "number" && n >= low));
    const found = docs.find({ where: { n: is({ gte: low }) } });
    expect(await found.count(), `seed ${seed}`).toBe(values.length);
    const groups = [...Map.groupBy(values.flat(), (n) => n)].map(([n, all]) => [n, all.length]).sort();
    expect([...(await found.countBy("n"))].sort(), `seed ${seed}`).toEqual(groups);
  }
});

test("a write to an index that may have unmarked stale entries does not adjust its counts", () => {
  const hints = [true, undefined].map((marksStale) => {
    const definition = { ...parseDefinition("byN", { fields: { n: "number" } }), number: 1, marksStale };
    const write = mock(() => true);
    const context = { isPresentAt: () => false, nowMs: 5, store: { active: { warm() {} }, write } };
    const writer = new EntryWriter(context, { earlierVersions: () => new Map() }, () => undefined);
    writer.buckets.set(1, [{ definition, state: "ready" }]);
    const version = {
      bucket: 1,
      keyBytes: utf8("k"),
      kind: VersionKind.value,
      valueBytes: utf8('{"n":1}'),
      expiryMs: 0,
    };
    Array.from(writer.follow(1, [version], []));
    return write.mock.calls[0][1];
  });
  expect(hints).toMatchObject([{ wasVisible: false, atMs: 5 }, null]);
});

test("the memory of remembered counts is shown, and ends with their index", async () => {
  await using db = await filled();
  expect(await db.memory()).toBe(0);
  await db.docs.find(ANY).count();
  await until(async () => (await db.memory()) > 1000);
  await db.docs.indexes.drop("byN");
  await until(async () => (await db.memory()) === 0);
});

test("a sorted page looks for mistyped documents only until it knows that there are none, and finds a later one", async () => {
  await using db = await filled();
  const last = async () => (await db.docs.find({ orderBy: "n", reverse: true, limit: 1 })).entries[0].value;
  await last();
  using walks = spyOn(VersionStore.prototype, "rangeCursor");
  expect(await last()).toEqual({ n: 2 });
  expect(walks).toHaveBeenCalledTimes(1);
  await db.docs.put("c", { n: "text" });
  expect(await last()).toEqual({ n: "text" });
});
