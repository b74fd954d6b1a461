/** Sums, minima, maxima and averages are exact, however the rows are divided among shards and steps. */
import { expect, test } from "bun:test";
import { connect } from "../../../src/client.ts";
import { bytes } from "../../../src/client/codec.ts";
import { Random } from "../../../src/core/random.ts";
import { DecimalSum } from "../../../src/modules/query/totals/decimal-sum.ts";
import { serve } from "../../cli/import/served-database.ts";
import { longTest, scaled } from "../../scale.ts";
import { newSeed } from "../../seed.ts";
import { counted, limitVisits } from "./counted-steps.ts";
import { compareAggregate, INDEXES, nearestDouble, randomRow, store } from "./sum-model.ts";

async function served(shards = 4) {
  const server = await serve({ shards });
  const client = await connect({ nodes: [server.address] });
  await server.database.buckets.create("rows");
  const raw = server.database.bucket("rows", { codec: bytes });
  return {
    ...server,
    client,
    rows: client.bucket("rows"),
    /** Stores JSON as it is written, in the keys 0, 1 and so on. */
    put: (...texts: string[]) => raw.putMany(texts.map((text, at) => [`${at}`, new TextEncoder().encode(text)])),
    async [Symbol.asyncDispose]() {
      await client.close();
      await server[Symbol.asyncDispose]();
    },
  };
}

const outcome = (call: Promise<unknown>) => call.catch(({ code }) => code);

async function compareAll(shards: number, wildness: number, rowCount: number, queryCount: number): Promise<void> {
  const seed = newSeed() + 10 * shards + wildness;
  const random = new Random(seed);
  await using db = await served(shards);
  for (const [name, index] of Object.entries(INDEXES)) await db.rows.indexes.create(name, index);
  const newRows = (count: number) =>
    new Map(Array.from({ length: count }, () => [`k${random.below(rowCount)}`, randomRow(random, wildness)]));
  const rows = newRows(rowCount);
  await store(db.database, rows);
  for (let left = queryCount; left > 0; left--) {
    using _limit = limitVisits(random.pick([30, 200, 2048]));
    const database = left % 2 ? db.client : db.database;
    await compareAggregate(database.bucket("rows"), rows, random, `seed ${seed}`);
    if (left % 4 > 1) continue;
    const [written, deleted] = [newRows(3), `k${random.below(rowCount)}`];
    for (const [key, row] of written) rows.set(key, row);
    rows.delete(deleted);
    await database.transaction(async (tx) => {
      await store(tx, written);
      await tx.bucket("rows").delete(deleted);
      await compareAggregate(tx.bucket("rows"), rows, random, `seed ${seed}, in a transaction`);
    });
  }
}

test("aggregates of a few rows equal the model", () => compareAll(2, 6, 20, 2));

longTest.each([
  [1, 2],
  [4, 3],
  [4, 5],
  [1, 6],
])("aggregates in %d shards equal the model, with %d notations of numbers", (shards, wildness) =>
  compareAll(shards, wildness, 120, scaled(50)),
);

test("an average is rounded once, also at and beside a tie between two doubles", () => {
  const seed = newSeed();
  const random = new Random(seed);
  for (let left = scaled(2000); left > 0; left--) {
    const [count, twos, places] = [random.between(1, 1000), random.between(1, 300), random.between(300, 400)];
    const tie = ((1n << 53n) + 2n * BigInt(random.u32()) + 1n) * ((10n ** BigInt(places)) >> BigInt(twos));
    const units = BigInt(random.pick([1, -1])) * (tie * BigInt(count) + BigInt(random.between(-1, 1)));
    const sum = new DecimalSum();
    sum.addText(`${units}e-${places}`);
    expect(sum.dividedBy(count), `seed ${seed}`).toBe(nearestDouble(units, BigInt(count) * 10n ** BigInt(places)));
  }
});

test("decimals add up as they are written, and a group without a value has a result", async () => {
  await using db = await served();
  await db.put('{"g":"a","n":0.1}', '{"g":"a","n":0.2}', '{"g":"b","n":{}}', '{"n":[1e300,-1e300]}', "no JSON");
  const all = db.rows.find({});
  expect(await all.sum("n")).toBe(0.3);
  const results = await Promise.all(["sum", "average", "min", "max"].map((name) => all[name]("n", { by: "g" })));
  expect(results.map(Object.fromEntries)).toEqual([
    { a: 0.3, b: 0 },
    { a: 0.15, b: null },
    { a: 0.1, b: null },
    { a: 0.2, b: null },
  ]);
});

test("a number with too distant digits is refused, and so is a result that no double holds", async () => {
  await using db = await served();
  const sumOf = async (...numbers: string[]) => {
    await db.put(`{"n":[${numbers}]}`);
    return outcome(db.rows.find({}).sum("n"));
  };
  expect(await sumOf("9e399", "1e-400", "2", "-9e399", `1.${"0".repeat(1000)}`)).toBe(3);
  for (const number of ["1e400", "1e-401", "1e99999", `1e-${"9".repeat(400)}`, `0.${"1".repeat(500_000)}`])
    expect(await sumOf(number, `-${number}`)).toBe("TOO_LARGE");
  expect(await sumOf("1.5e308", "1.5e308")).toBe("TOO_LARGE");
  expect(await db.rows.find({}).average("n")).toBe(1.5e308);
  await db.put('{"n":-1e309}');
  expect(await outcome(db.rows.find({}).average("n"))).toBe("TOO_LARGE");
});

longTest("arrays beyond the length that a document lists are added whole", async () => {
  await using db = await served();
  const items = Array.from({ length: 30_000 }, (_, at) => ({ n: [at, "x", [1]], o: [[{ n: 0.01 }, 1, 2, 3]] }));
  await db.put(JSON.stringify({ items }));
  const all = db.rows.find({});
  const results = [await all.sum("items.n"), await all.sum("items.o[0].n"), await all.min("items.n")];
  expect(results).toEqual([15_000 * 29_999, 300, 0]);
});

longTest.each([1, 4])("the groups and the compared values are bounded in %d shards", async (shards) => {
  await using db = await served(shards);
  await db.put(...Array.from({ length: 10_001 }, (_, n) => JSON.stringify({ n, m: n % 10_000 })));
  const { value, steps } = await counted(() => db.rows.find({}).sum("n", { by: "m" }));
  expect([value.size, value.get(0), value.get(9_999)]).toEqual([10_000, 10_000, 9_999]);
  expect(steps.length).toBeGreaterThan(8);
  expect(await outcome(db.rows.find({}).sum("n", { by: "n" }))).toBe("TOO_LARGE");
  // The long values count although none of them is a minimum, because some step may meet only those.
  const texts = ["a", "z".repeat(400_000)];
  await db.put(...[0, 1, 2].flatMap((m) => texts.map((text) => JSON.stringify({ m, text }))));
  expect(await db.rows.find({}).max("text")).toBe(texts[1]);
  expect(await outcome(db.rows.find({}).min("text", { by: "m" }))).toBe("TOO_LARGE");
});

test("a query that names an index reads its fields, also those of hashes", async () => {
  await using db = await served();
  await db.ask("USE", "rows");
  await db.ask(..."FT.CREATE hashes ON HASH SCHEMA price NUMERIC tags TAG".split(" "));
  await db.ask(..."HSET a price 0.1 tags X,y weight 10".split(" "));
  await db.ask(..."HSET b price +.2 tags x weight 9".split(" "));
  await db.ask(..."HSET c price none tags z".split(" "));
  await db.rows.indexes.create("values", { fields: { cost: { type: "number", path: "$.a.b" } } });
  await db.put('{"a":{"b":[2,"x"]}}');
  const hashes = db.rows.find({ index: "hashes" });
  expect(Object.fromEntries(await hashes.sum("price", { by: "tags" }))).toEqual({ x: 0.3, y: 0.1, z: 0 });
  expect([await hashes.max("price"), await hashes.sum("weight"), await hashes.max("weight")]).toEqual([0.2, 19, "9"]);
  expect(await db.rows.find({ index: "values" }).max("cost")).toBe(2);
});

test.each([1, 4])("a transaction runs again if a writer changes what it has added, in %d shards", async (shards) => {
  await using db = await served(shards);
  await db.rows.indexes.create("byOwner", { fields: { owner: "string" } });
  const runBeside = (key: string, row: object) =>
    db.client.transaction(async (tx) => {
      const rows = tx.bucket("rows");
      const sum = await rows.find({ where: { owner: "ann" } }).sum("n");
      if (tx.attempt === 1) await tx.outside(() => db.rows.put(key, row));
      await rows.put("total", { sum });
      return [tx.attempt, sum];
    });
  await db.rows.put("a", { owner: "ann", n: 1 });
  // The added field is in no index, so this write changes no entry.
  expect(await runBeside("a", { owner: "ann", n: 2 })).toEqual([2, 2]);
  expect(await runBeside("b", { owner: "ann", n: 3 })).toEqual([2, 5]);
  expect(await runBeside("c", { owner: "bob", n: 4 })).toEqual([1, 5]);
});
