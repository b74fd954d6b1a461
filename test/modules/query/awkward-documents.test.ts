/**
 * Pages, loops and totals of a real database equal those of a plain model, wherever awkward documents are stored. That
 * also holds between writes and expiries, in transactions, and for a user who may read only some keys.
 */
import { expect, spyOn, test } from "bun:test";
import { connect, trusted } from "../../../src/client.ts";
import { bytes } from "../../../src/client/codec.ts";
import { Random } from "../../../src/core/random.ts";
import { serve } from "../../cli/import/served-database.ts";
import { temporaryDirectory } from "../../cli/run-main.ts";
import { movableTime } from "../../held-time.ts";
import { atFullScale, longTest, scaled } from "../../scale.ts";
import { newSeed } from "../../seed.ts";
import { KINDS, modelGroups, modelHits, modelTotal, parsed, textCondition, WIDE_QUERIES } from "./awkward-documents.ts";
import { limitVisits, shortenStretches } from "./counted-steps.ts";

const COLLECTIONS = [
  ["HSET", "s", "a"],
  ["RPUSH", '{"s":"a"}'],
  ["SADD", "1"],
  ["ZADD", "1", "{}"],
];
/** Longer than a test may take, so a key expires only when the test moves the clock. */
const TTL_MS = 600_000;
const GUEST = { user: "guest", password: "a long password" };

/** The stored values, as bytes and parsed, with the keys that expire when the clock moves. */
type Model = Map<string, { value: Uint8Array; document: unknown; isBrief?: boolean }>;

/** Replaces and deletes some keys, in the database and in the model. */
async function change(server, random: Random, model: Model, writes: readonly [string, Uint8Array][]): Promise<void> {
  const commands = [];
  for (const [key, value] of writes) {
    const [name, ...rest] = random.pick(COLLECTIONS);
    const fate = random.pick(["stays", "stays", "stays", "stays", "lasts", "expires", "expires", "goes", "collects"]);
    commands.push(["SET", key, value, ...({ lasts: ["EX", "10000000"], expires: ["PX", `${TTL_MS}`] }[fate] ?? [])]);
    model.set(key, { value, document: parsed(value), isBrief: fate === "expires" });
    if (fate === "goes" || fate === "collects") {
      commands.push(["DEL", key]);
      model.delete(key);
    }
    if (fate === "collects") commands.push([name, key, ...rest]);
  }
  const replies = await Promise.all(commands.map((command) => server.ask(...command)));
  expect(replies.filter((reply) => reply.startsWith("-"))).toEqual([]);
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

function hitsOf(model: Model, query): string[] {
  return modelHits(new Map([...model].map(([key, { document }]) => [key, document])), query);
}

async function comparePages(database, random: Random, model: Model, query, message: string): Promise<void> {
  const wanted = hitsOf(model, query);
  // Without `orderBy`, the index chooses the order.
  const inOrder = (entries) =>
    query.orderBy ? entries : entries.toSorted((a, b) => (a.key < b.key !== query.reverse ? -1 : 1));
  const pairs = (entries) => inOrder(entries).map(({ key, value }) => [key, value]);
  const raw = database.bucket("docs", { codec: bytes });
  const keys = inOrder(await paged(raw, { ...query, keysOnly: true }, 50)).map(({ key }) => key);
  expect(keys, message).toEqual(wanted);
  expect(pairs(await paged(raw, query, random.pick([3, 20, 500]))), message).toEqual(
    wanted.map((key) => [key, model.get(key).value]),
  );
  expect(pairs(await Array.fromAsync(database.bucket("docs").find(query))), message).toEqual(
    wanted.map((key) => [key, JSON.parse(Buffer.from(model.get(key).value).toString())]),
  );
  const offset = random.below(wanted.length + 2);
  const all = await Array.fromAsync(raw.find(query));
  expect((await raw.find({ ...query, offset, limit: 5 })).entries, message).toEqual(all.slice(offset, offset + 5));
  expect(await Array.fromAsync(raw.find({ ...query, offset })), message).toEqual(all.slice(offset));
  const [start, end] = [random.below(all.length || 1), random.below(all.length || 1)];
  const cursorAt = async (limit: number) => (limit === 0 ? null : (await raw.find({ ...query, limit })).cursor);
  const until = await cursorAt(end);
  const ended = { ...query, until };
  const within = until === null ? all : all.slice(0, end);
  const label = `${message}, from ${start} until ${end}`;
  expect(await paged(raw, ended, random.pick([3, 20, 500])), label).toEqual(within);
  expect(await Array.fromAsync(raw.find({ ...ended, offset: start })), label).toEqual(within.slice(start));
  if (until === null) return;
  const between = await raw.find({ ...ended, after: await cursorAt(start) });
  expect([between.entries, between.cursor], label).toEqual([within.slice(start), null]);
  // `delete` asks in this way.
  const shown = new Set(within.map(({ key }) => key));
  for await (const { key } of raw.find({ ...ended, includeMissing: false })) expect(shown.has(key), label).toBe(true);
}

async function compareCount(database, _: Random, model: Model, query, message: string): Promise<void> {
  const found = database.bucket("docs").find({ ...query, where: trusted(query.where) });
  expect(await found.count(), message).toBe(hitsOf(model, query).length);
}

/** Each count is asked twice, because the second one takes what the first has remembered. */
async function compareTotals(database, random: Random, model: Model, query, message: string): Promise<void> {
  const found = database.bucket("docs").find(query);
  const matches = hitsOf(model, query).map((key) => model.get(key).document);
  const by = random.pick(["s", "s", "b", "b", "o.s"]);
  for (const time of ["first", "second"]) {
    expect(await found.count(), `${message}, ${time} count`).toBe(matches.length);
    const groups = [...(await found.countBy(by))].filter(([value]) => /str|bool/.test(typeof value));
    expect(new Map(groups), `${message}, ${time} count by ${by}`).toEqual(modelGroups(matches, by));
  }
  for (const name of ["sum", "min", "max"]) {
    const field = random.pick(name === "sum" ? ["n"] : ["n", "s"]);
    const wanted = modelTotal(matches, name, field);
    // Such a sum fails, which would end a transaction.
    if (name === "sum" && !Number.isFinite(wanted)) continue;
    const result = await found[name](field);
    expect(/number|bigint/.test(typeof result) ? Number(result) + 0 : result, `${message}, ${name} of ${field}`).toBe(
      wanted,
    );
  }
}

async function compareAll(kind: string, placement: string, hasIndexes: boolean, keyCount: number, queryCount: number) {
  const seed = newSeed();
  const random = new Random(seed + keyCount + 2 * (kind + placement).length + Number(hasIndexes));
  const generate = KINDS[kind];
  const time = movableTime();
  using directory = temporaryDirectory();
  using _warnings = spyOn(process, "emitWarning").mockReturnValue();
  using _stretches = shortenStretches(random.pick([2, 4, 8]));
  await using server = await serve({ path: directory.path, shards: 3, compression: random.pick(["none", "zstd"]) });
  await using client = await connect({ nodes: [server.address] });
  await server.database.buckets.create("docs", { placement });
  await server.ask("USE", "docs");
  await server.ask("ACL", "SETUSER", GUEST.user, "on", `>${GUEST.password}`, "~k1*", "~k25*", "+@all");
  await using guest = await connect({ nodes: [server.address], ...GUEST });
  const model: Model = new Map();
  let turn = 0;
  const writesOf = (length: number) =>
    Array.from({ length }, () => [`k${random.below(keyCount)}`, generate.document(random)]);
  const compare = (check, database, seen: Model, query) =>
    check(
      database,
      random,
      seen,
      query,
      `seed ${seed}, turn ${turn}: ${Bun.inspect(query, { depth: 5, compact: true })}`,
    );
  const compareBoth = async (database, seen: Model, query) => {
    for (const check of [comparePages, compareTotals]) await compare(check, database, seen, query);
  };
  const readers = [
    (query) => compareBoth(server.database, model, query),
    (query) => compareBoth(client, model, query),
    (query) => compareBoth(guest, new Map([...model].filter(([key]) => /^k(1|25)/.test(key))), query),
    (query) => {
      const writes = writesOf(random.below(4)).map(([key, value]) => [key, random.chance(0.7) ? value : null]);
      for (const [key, value] of writes)
        if (value === null) model.delete(key);
        else model.set(key, { value, document: parsed(value) });
      return random.pick([server.database, client]).transaction(async (tx) => {
        const own = tx.bucket("docs", { codec: bytes });
        for (const [key, value] of writes) await (value === null ? own.delete(key) : own.put(key, value));
        await compareBoth(tx, model, query);
      });
    },
  ];
  // Some indexes are built on stored values, and the others only follow writes.
  const unbuilt = hasIndexes ? Object.entries(generate.indexes(random)) : [];
  const build = async (count) => {
    for (const [name, index] of unbuilt.splice(0, count)) await client.bucket("docs").indexes.create(name, index);
  };
  await build(2);
  for (const commands of [[], ["FLUSH"], [], ["FLUSH", "MERGE"]]) {
    await change(server, random, model, writesOf(keyCount));
    await build(2);
    for (const command of commands) expect(await server.ask(command)).toBe("OK");
    for (let left = queryCount; left > 0; left--) {
      using _limit = limitVisits(random.pick([12, 100, 2048]));
      const query = generate.query(random);
      if (random.chance(kind === "awkward" ? 0.4 : 0.1)) query.where.$and = [textCondition(random)];
      query.where = trusted(query.where);
      await readers[turn++ % readers.length](query);
      // The remembered counts have to follow these changes.
      if (random.chance(0.7)) await change(server, random, model, writesOf(4));
      else {
        time.pass(TTL_MS + 1000);
        for (const [key, { isBrief }] of model) if (isBrief) model.delete(key);
      }
      await compare(compareTotals, server.database, model, query);
      for (const wide of WIDE_QUERIES) await compare(compareCount, server.database, model, wide);
    }
  }
}

test("queries of a few awkward documents equal the model", () => compareAll("awkward", "single", true, 30, 1));

longTest.each([
  ["awkward", "single", true],
  ["awkward", "single", false],
  ["awkward", "spread", true],
  ["mixed", "single", true],
  ["uniform", "spread", true],
  ...atFullScale(["awkward", "spread", false], ["mixed", "spread", true], ["uniform", "single", true]),
])("queries of %s documents in a %s bucket equal the model (indexes: %p)", (kind, placement, hasIndexes) =>
  compareAll(kind, placement, hasIndexes, 300, scaled(hasIndexes ? 40 : 15)),
);
