/** The index that NO_INDEX advises serves the query, and has the types of the stored values. */
import { expect, spyOn, test } from "bun:test";
import { connect, is, trusted } from "../../../src/client.ts";
import { caught } from "../../../src/core/errors.ts";
import { Random } from "../../../src/core/random.ts";
import { open } from "../../../src/embedded.ts";
import { Feature } from "../../../src/cluster/api/features.ts";
import { mayListMissing, parseDefinition } from "../../../src/indexing/definition.ts";
import { NodeIndexes } from "../../../src/modules/query/node.ts";
import { planQuery } from "../../../src/modules/query/plan/planner.ts";
import { serve } from "../../cli/import/served-database.ts";
import { unagreed } from "../../cluster/unagreed.ts";
import { scaled } from "../../scale.ts";
import { newSeed } from "../../seed.ts";
import { termsOf } from "./memory-runs.ts";

const OPERANDS = { s: ["a", "b", "c"], n: [1, 2, 3], b: [false, true], 7: [1, 2] };
const NAMES = Object.keys(OPERANDS);
const TYPES = { s: "string", n: "number", b: "boolean", 7: "number" };
/** Every field that could be of use to a generated query. */
const CANDIDATES = [
  ...NAMES.map((path) => ({ path, type: TYPES[path] })),
  { path: "s", type: "string", caseSensitive: false },
  { path: "s", type: "searchable" },
];

/** The arguments of the advised call; null without one. */
function advisedIn(message: string): [string, object] | null {
  const [, list] = /indexes\.create\((.*\})\)/.exec(message) ?? [];
  return list === undefined ? null : new Function(`return [${list}]`)();
}

const messageOf = (call: PromiseLike<unknown>) => Promise.resolve(call).then(String, ({ message }) => message);

function generatedQuery(random: Random) {
  const condition = (name: string) => {
    const operand = () => random.pick(OPERANDS[name]);
    const ofText = [{ search: "a" }, { eq: "A", caseSensitive: false }, { startsWith: "a" }, { contains: "a" }];
    const others = [{ exists: false }, { exists: true }, { ne: operand() }, { in: [1, "a"] }, { in: [] }];
    const usual = [operand(), operand(), { in: [operand(), operand()] }, { gte: operand() }];
    return { [name]: random.pick(random.pick([usual, usual, others, name === "s" ? ofText : usual])) };
  };
  const conditions = (count: number) => Array.from({ length: count }, () => condition(random.pick(NAMES)));
  const $and = [...conditions(random.below(4)), ...(random.chance(0.1) ? [{ $or: conditions(2) }] : [])];
  const sorted = [...new Set([random.pick(NAMES), random.pick(NAMES)])];
  const list = sorted.map((field) => ({ field, reverse: random.chance(0.5) }));
  return { where: { $and }, orderBy: random.pick([undefined, sorted[0], sorted[0], list]) };
}

/** All lists of up to three different candidates. */
function allIndexes() {
  const longer = (lists) =>
    lists.flatMap((list) => CANDIDATES.filter((one) => !list.includes(one)).map((one) => [...list, one]));
  const lists = [longer([[]]), longer(longer([[]])), longer(longer(longer([[]])))].flat();
  return lists.map((list) => {
    const index = parseDefinition("i", { fields: list.map((field, at) => ({ ...field, name: `f${at}` })) });
    return { ...index, number: 1, listsStrays: true, listsMissing: mayListMissing(index) || undefined };
  });
}

/** How many fields of the order the entries of the index give; −1 if the query is refused. */
function orderedCountWith(index, query, total): number {
  const planned = caught(() => planQuery([index], query, termsOf(total)));
  return planned instanceof Error ? -1 : planned.plans[0].orderedCount;
}

test("the advised index runs a generated query, and gives as much of its order as any index", async () => {
  const seed = newSeed();
  const random = new Random(seed);
  await using db = await open({ path: ":memory:", shards: 1, workers: 0 });
  const bucket = db.bucket("0");
  await bucket.put("k", { s: "a", n: 1, b: true, 7: 1 });
  const indexes = allIndexes();
  let advisedCount = 0;
  for (let left = scaled(1000); left > 0; left--) {
    const query = generatedQuery(random);
    const total = random.pick([undefined, undefined, undefined, { function: "count", by: random.pick([null, "n"]) }]);
    const run = async () => {
      const found = bucket.find({ ...query, where: trusted(query.where) });
      return await (total === undefined ? found : total.by === null ? found.count() : found.countBy(total.by));
    };
    const refusal = await run().then(
      () => null,
      (cause) => cause,
    );
    if (refusal === null) continue;
    const asked = `seed ${seed}: ${JSON.stringify({ query, total })}: ${refusal.message}`;
    expect(refusal.code, asked).toBe("NO_INDEX");
    // An index that ignores case is advised only for a condition that does.
    const fitting = indexes.filter(
      ({ fields }) => asked.includes("caseSensitive") || !fields.some(({ folds }) => folds),
    );
    const best = Math.max(...fitting.map((index) => orderedCountWith(index, query, total)));
    const advised = advisedIn(refusal.message);
    expect(advised !== null, asked).toBe(best >= 0);
    if (advised === null) continue;
    advisedCount += 1;
    const { warning } = await bucket.indexes.create(...advised);
    expect(warning, asked).toBeUndefined();
    await run();
    await bucket.indexes.drop(advised[0]);
    const index = { ...parseDefinition(...advised), number: 1, listsStrays: true, listsMissing: true };
    expect(orderedCountWith(index, query, total), asked).toBeGreaterThanOrEqual(best);
  }
  expect(advisedCount).toBeGreaterThan(scaled(1000) / 3);
});

test.each([1, 4])("in %d shards, the advice has the stored types, and reads few values", async (shards) => {
  await using db = await open({ path: ":memory:", shards, workers: 0 });
  await db.buckets.create("goods", { placement: shards === 1 ? "single" : "spread" });
  const goods = db.bucket("goods");
  await goods.putMany(
    Array.from({ length: 50 }, (_, at) => [`k${at}`, { price: at, at: at % 9 ? at : "soon", isNew: [true] }]),
  );
  const fieldsFor = async (call) => advisedIn(await messageOf(call))[1].fields;
  const range = goods.find({ where: { price: is({ gte: 5 }) }, orderBy: "at" });
  expect(await fieldsFor(range)).toEqual({ price: "number" });
  expect(await messageOf(range)).toContain("a second index on $.at alone");
  const equal = goods.find({ where: { price: 5 }, orderBy: ["at", "isNew"] });
  for (const call of [() => equal, () => equal.explain()])
    expect(Object.entries(await fieldsFor(call())).join(" ")).toBe("price,number at,number isNew,boolean");
  expect(await messageOf(equal)).not.toContain("or with");
  expect(await fieldsFor(goods.find({}).countBy("isNew"))).toEqual({ isNew: "boolean" });
  expect(await fieldsFor(goods.find({ where: { at: is({ exists: false }) } }))).toEqual({ at: "number" });
  expect(await messageOf(goods.find({ orderBy: "other" }))).toContain('"number" or "boolean" if $.other has that type');
  expect(await messageOf(goods.find({ where: { price: "5" } }))).toContain("sampled values have a number in $.price");
  using reads = spyOn(NodeIndexes.prototype, "submit");
  await messageOf(goods.find({ orderBy: "at" }));
  const samples = reads.mock.calls.map(([{ query }]) => query).filter(({ kind }) => kind === "types");
  expect(samples.map(({ visitsMax }) => visitsMax)).toEqual(new Array(shards).fill(512 / shards));
});

test("a refusal says what a present index lacks, and advises another name", async () => {
  await using db = await open({ path: ":memory:", shards: 1, workers: 0 });
  const bucket = db.bucket("0");
  await bucket.indexes.create("byTenant", { fields: { tenant: "string", at: "number" } });
  await bucket.indexes.create("byZone", { fields: { zone: "number", tenant: "string", at: "number" } });
  for (const query of [{ orderBy: "at" }, { where: { at: is({ gt: 1 }) } }])
    expect(await messageOf(bucket.find(query))).toContain(
      '"byTenant" would serve the query if where gave a string for $.tenant.',
    );
  {
    using _ = unagreed(Feature.missingEntries);
    await bucket.indexes.create("by_n", { fields: { n: "number" } });
  }
  const missing = await messageOf(bucket.find({ where: { n: is({ exists: false }) } }));
  expect([missing, advisedIn(missing)[0]]).toEqual([expect.stringContaining('"by_n" is too old'), "by_n_2"]);
  const text = () => messageOf(bucket.find({ where: { n: "1" } }));
  await bucket.put("number", { n: 1 });
  expect([await text(), advisedIn(await text())]).toEqual([expect.stringContaining("Convert the value"), null]);
  await bucket.put("text", { n: "1" });
  expect(advisedIn(await text())).toEqual(["by_n_2", { fields: { n: "string" } }]);
});

test("a user learns types only from the keys that the user may read", async () => {
  await using server = await serve({ shards: 1 });
  await server.database
    .bucket("0")
    .putMany(Object.entries({ "t:1": { own: 1 }, u: { own: true, secret: 1 }, v: { own: true } }));
  await server.ask(..."USER ADD root PASSWORD secret-of-root ROLES admin,cluster".split(" "));
  await server.ask("AUTH", "root", "secret-of-root");
  await server.ask(..."USER ADD ann PASSWORD secret-of-ann GRANT 0 t:* read".split(" "));
  await using ann = await connect({ nodes: [server.address], user: "ann", password: "secret-of-ann" });
  const refusal = await messageOf(ann.bucket("0").find({ orderBy: ["own", "secret"] }));
  expect(advisedIn(refusal)[1].fields).toEqual({ own: "number", secret: "string" });
  expect(refusal).toStartWith('in the bucket "0", no index');
});
