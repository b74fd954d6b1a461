/** Pages, loops and counts of a real database equal those of a plain model, wherever awkward documents are stored. */
import { expect, spyOn, test } from "bun:test";
import { connect, trusted } from "../../../src/client.ts";
import { bytes } from "../../../src/client/codec.ts";
import { Random } from "../../../src/core/random.ts";
import { serve } from "../../cli/import/served-database.ts";
import { temporaryDirectory } from "../../cli/run-main.ts";
import { longTest, scaled } from "../../scale.ts";
import { newSeed } from "../../seed.ts";
import {
  awkwardDocument,
  awkwardQuery,
  INDEXES,
  modelGroups,
  modelHits,
  parsed,
  textCondition,
} from "./awkward-documents.ts";
import { limitVisits } from "./counted-steps.ts";

const COLLECTIONS = [
  ["HSET", "s", "a"],
  ["RPUSH", '{"s":"a"}'],
  ["SADD", "1"],
  ["ZADD", "1", "{}"],
];

/** Replaces, deletes and expires some keys, in the database and in the model. */
async function change(server, random: Random, stored: Map<string, Uint8Array>, keyCount: number): Promise<void> {
  const commands = [];
  for (let left = keyCount; left > 0; left--) {
    const key = `k${random.below(keyCount)}`;
    const value = awkwardDocument(random);
    const [name, ...rest] = random.pick(COLLECTIONS);
    const fate = random.pick(["stays", "stays", "stays", "stays", "lasts", "lasts", "expires", "goes", "collects"]);
    commands.push([
      "SET",
      key,
      value,
      ...(fate === "lasts" ? ["EX", "100000"] : fate === "expires" ? ["PX", "1"] : []),
    ]);
    if (fate === "goes" || fate === "collects") commands.push(["DEL", key]);
    if (fate === "collects") commands.push([name, key, ...rest]);
    if (fate === "stays" || fate === "lasts") stored.set(key, value);
    else stored.delete(key);
  }
  const replies = await Promise.all(commands.map((command) => server.ask(...command)));
  expect(replies.filter((reply) => reply.startsWith("-"))).toEqual([]);
  await Bun.sleep(3);
}

async function paged(bucket, query, limit: number) {
  const entries = [];
  for (let after = null, left = 1000; left > 0; left--) {
    const page = await bucket.find({ ...query, limit, after });
    entries.push(...page.entries);
    if (page.cursor === null) break;
    expect(page.entries).toHaveLength(limit);
    after = page.cursor;
  }
  return entries;
}

async function compareQuery(database, random: Random, stored, documents, label: string): Promise<void> {
  const query = awkwardQuery(random);
  if (random.chance(0.4)) query.where.$and = [textCondition(random)];
  query.where = trusted(query.where);
  const message = `${label}: ${Bun.inspect(query, { depth: 5, compact: true })}`;
  const wanted = modelHits(documents, query);
  // Without `orderBy`, the index chooses the order.
  const inOrder = (entries) =>
    query.orderBy ? entries : entries.toSorted((a, b) => (a.key < b.key !== query.reverse ? -1 : 1));
  const pairs = (entries) => inOrder(entries).map(({ key, value }) => [key, value]);
  const raw = database.bucket("docs", { codec: bytes });
  expect(pairs(await paged(raw, query, random.pick([3, 20, 500]))), message).toEqual(
    wanted.map((key) => [key, stored.get(key)]),
  );
  expect(pairs(await Array.fromAsync(database.bucket("docs").find(query))), message).toEqual(
    wanted.map((key) => [key, JSON.parse(Buffer.from(stored.get(key)).toString())]),
  );
  const keys = inOrder(await paged(raw, { ...query, keysOnly: true }, 50)).map(({ key }) => key);
  expect(keys, message).toEqual(wanted);
  const offset = random.below(wanted.length + 2);
  const all = await Array.fromAsync(raw.find(query));
  expect((await raw.find({ ...query, offset, limit: 5 })).entries, message).toEqual(all.slice(offset, offset + 5));
  expect(await Array.fromAsync(raw.find({ ...query, offset })), message).toEqual(all.slice(offset));
  expect(await raw.find(query).count(), message).toBe(wanted.length);
  const field = random.pick(["s", "s", "b", "o.s"]);
  const groups = [...(await raw.find(query).countBy(field))].filter(([value]) => /str|bool/.test(typeof value));
  const matches = wanted.map((key) => documents.get(key));
  expect(new Map(groups), `${message} by ${field}`).toEqual(modelGroups(matches, field));
}

async function compareAll(placement: string, hasIndexes: boolean, keyCount: number, queryCount: number) {
  const seed = newSeed() + keyCount + 2 * placement.length + Number(hasIndexes);
  const random = new Random(seed);
  using directory = temporaryDirectory();
  using _warnings = spyOn(process, "emitWarning").mockReturnValue();
  await using server = await serve({ path: directory.path, shards: 3, compression: random.pick(["none", "zstd"]) });
  await using client = await connect({ nodes: [server.address] });
  await server.database.buckets.create("docs", { placement });
  await server.ask("USE", "docs");
  const stored = new Map();
  // Some indexes are built on stored values, and the others only follow writes.
  const unbuilt = hasIndexes ? Object.entries(INDEXES) : [];
  const build = async (count) => {
    for (const [name, index] of unbuilt.splice(0, count)) await client.bucket("docs").indexes.create(name, index);
  };
  await build(2);
  for (const commands of [[], ["FLUSH"], [], ["FLUSH", "MERGE"]]) {
    await change(server, random, stored, keyCount);
    await build(2);
    for (const command of commands) expect(await server.ask(command)).toBe("OK");
    const documents = new Map([...stored].map(([key, value]) => [key, parsed(value)]));
    for (let left = queryCount; left > 0; left--) {
      using _limit = limitVisits(random.pick([12, 100, 2048]));
      await compareQuery(left % 2 ? client : server.database, random, stored, documents, `seed ${seed}`);
    }
  }
}

test("queries of a few awkward documents equal the model", () => compareAll("single", true, 30, 2));

longTest.each([
  ["single", true],
  ["single", false],
  ["spread", true],
  ["spread", false],
])("queries in a %s bucket equal the model (indexes: %p)", (placement, hasIndexes) =>
  compareAll(placement, hasIndexes, 300, scaled(hasIndexes ? 150 : 50)),
);
