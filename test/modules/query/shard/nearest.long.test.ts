/** Searches of an embedded database are compared with the distances to all documents of a model. */
import { expect, spyOn, test } from "bun:test";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { scratchDirectory } from "../../../../bench/support/processes.ts";
import { NodeIndexes } from "../../../../src/modules/query/node.ts";
import { NodeCoordinator } from "../../../../src/cluster/node-coordinator.ts";
import { text } from "../../../../src/core/bytes/bytes.ts";
import { Random } from "../../../../src/core/random.ts";
import { runCatching } from "../../../../src/core/waiting.ts";
import { open } from "../../../../src/embedded.ts";
import { ANYBODY } from "../../../../src/server/access/principal.ts";
import { createIndex, dropIndex, listIndexes } from "../../../../src/modules/query/ports/indexes.ts";
import { nearest } from "../../../../src/modules/query/ports/nearest.ts";
import { newSeed } from "../../../seed.ts";
import { randomVector } from "../vectors/samples.ts";
import { atFullScale } from "../../../scale.ts";

const seed = newSeed();
const DIMENSIONS = 9;

async function until(condition: () => unknown): Promise<void> {
  while (!(await condition())) await Bun.sleep(5);
}

async function opened(options = {}, model = new Map()) {
  using keysOf = spyOn(NodeCoordinator.prototype, "keysOf");
  const warnings: string[] = [];
  const note = (message: string) => void warnings.push(message);
  const log = { debug() {}, info() {}, warn: note, error: note };
  const scratch = scratchDirectory();
  const path = options.workers > 0 ? scratch.path : ":memory:";
  const database = await open({
    path,
    durability: "os",
    log,
    ...(options.workers > 0 && { logLevel: "error" }),
    ...options,
  });
  const bucket = database.bucket("0");
  await bucket.delete("absent");
  const random = new Random(seed + model.size);
  const record = (_, next) => next({ begin() {}, end() {} });
  const [coordinator] = keysOf.mock.contexts;
  const account = coordinator.memory.open("passing");
  const actor = { coordinator, principal: ANYBODY, pace: null, record, outcomeOf: String };
  const call = (work, ...given) =>
    new Promise((done) => runCatching(work({ actor, account, bucket: "0", isAbandoned: () => false }, ...given), done));
  const vector = () => [...randomVector(random, DIMENSIONS)];
  const search = (query) => call(nearest, { field: "v", vector: vector(), ...query });
  const put = (key, document, terms = {}) => {
    model.set(key, document);
    return bucket.put(key, document, terms);
  };
  return {
    ...{ database, bucket, model, warnings, actor, call, vector, search, put },
    [Symbol.asyncDispose]: () => database.close().then(() => scratch[Symbol.dispose]()),
    fill: (count, terms = {}) =>
      Promise.all(
        Array.from({ length: count }, (_, n) => put(`${n % 50}:${n}`, { v: vector(), n, rest: n % 100 }, terms)),
      ),
    async create(terms = {}, more = {}) {
      await call(createIndex, "near", {
        fields: { v: { type: "vector", dimensions: DIMENSIONS, metric: "l2", m: 8, ...terms }, ...more },
      });
      await until(async () => (await call(listIndexes)).every(({ state }) => state === "ready"));
    },
    /** The share of the true nearest that are found. Every hit must be right, and none may be lacking. */
    async recall(query = {}, passes = (_document, _key) => true) {
      let found = 0;
      let wanted = 0;
      for (let i = 0; i < 6; i++) {
        const point = vector();
        const distanceOf = ({ v }) => v.reduce((sum, x, at) => sum + (x - point[at]) ** 2, 0);
        const passing = [...model].filter(([key, document]) => passes(document, key));
        const truth = passing
          .map(([key, document]) => [key, distanceOf(document)])
          .sort((a, b) => a[1] - b[1])
          .slice(0, query.k ?? 10);
        const { hits } = await search({ vector: point, ...query });
        expect(new Set(hits.map(({ key }) => text(key))).size).toBe(truth.length);
        for (const [at, { key, value, distance }] of hits.entries()) {
          const document = model.get(text(key));
          expect([text(value), passes(document, text(key))]).toEqual([JSON.stringify(document), true]);
          expect(distance).toBeCloseTo(distanceOf(document), 9);
          expect(distance).toBeGreaterThanOrEqual(hits[at - 1]?.distance ?? 0);
          found += Number(truth.some(([one]) => one === text(key)));
        }
        wanted += truth.length;
      }
      return wanted === 0 ? 1 : found / wanted;
    },
    /** The kinds of the reads that a search sends to the shards. */
    async readsOf(query = {}) {
      using read = spyOn(NodeIndexes.prototype, "read");
      await search(query);
      return read.mock.calls.map(([, , { kind }]) => kind);
    },
    async untilGraphs() {
      await until(async () => !(await this.readsOf()).includes("walk"));
    },
  };
}

test.each([{ shards: 3, workers: 0 }, ...atFullScale({ shards: 3, workers: 2 })])(
  `a search finds the nearest, also under filters: %j (seed ${seed})`,
  async (options) => {
    await using db = await opened(options);
    await db.fill(1000);
    await db.create();
    await db.fill(4000);
    await db.untilGraphs();
    expect(await db.recall()).toBeGreaterThan(0.9);
    expect(await db.recall({ k: 100 })).toBeGreaterThan(0.9);
    expect(await db.recall({ where: { rest: { lt: 50 } } }, ({ rest }) => rest < 50)).toBeGreaterThan(0.9);
    expect(await db.recall({ where: { rest: 7 } }, ({ rest }) => rest === 7)).toBeGreaterThan(0.9);
    expect(await db.recall({ where: { n: { lt: 3 } } }, ({ n }) => n < 3)).toBe(1);
    expect(await db.recall({ prefix: "17:" }, (_, key) => key.startsWith("17:"))).toBe(1);
  },
);

test("a flat index is exact, and an index on the filter's field saves the walk over all vectors", async () => {
  await using db = await opened();
  await db.create({ algorithm: "flat" }, { n: "number" });
  await db.fill(6000);
  await db.put("wide", { v: db.vector(), n: Array.from({ length: 300 }, (_, n) => n) });
  await db.put("twice", { v: db.vector(), n: [1, 2] });
  await db.untilGraphs();
  expect(await db.recall()).toBe(1);
  expect(await db.recall({ where: { rest: { lt: 20 } } }, ({ rest }) => rest < 20)).toBe(1);
  expect(await db.recall({ where: { n: { lt: 5 } } }, ({ n }) => Array.isArray(n) || n < 5)).toBe(1);
  expect(await db.readsOf({ where: { n: { lt: 5 } } })).toEqual(["graph", "walk"]);
});

test.each([...atFullScale(0), 1])("a search sees every acknowledged write, with %d workers", async (workers) => {
  await using db = await opened({ workers });
  await db.create();
  await db.fill(2000);
  await db.untilGraphs();
  for (let n = 0; n < 60; n++) {
    const [key, v] = [`0:${(n % 7) * 50}`, db.vector()];
    const first = async () => text((await db.search({ vector: v, k: 1, keysOnly: true })).hits[0].key);
    await db.put(key, { v });
    expect(await first()).toBe(key);
    await db.put(key, { v, other: n });
    expect(await first()).toBe(key);
    if (n % 3 === 0) continue;
    await (n % 3 === 1 ? db.bucket.delete(key) : db.put(key, { v: v.slice(1) }));
    expect(await first()).not.toBe(key);
  }
});

test("expired keys are not found, and the graph forgets them", async () => {
  await using db = await opened();
  await db.create();
  await db.fill(300, { ttlMs: 100 });
  db.model.clear();
  await db.fill(20);
  await Bun.sleep(110);
  expect(await db.recall()).toBe(1);
  await db.search({ k: 300 });
  expect(await db.readsOf()).toEqual(["graph"]);
});

test("a user finds only the keys that the user may read", async () => {
  await using db = await opened();
  await db.create();
  await db.fill(1000);
  await db.untilGraphs();
  db.actor.principal = { readablePrefixes: () => ["1"] };
  expect(await db.recall({}, (_, key) => key.startsWith("1"))).toBeGreaterThan(0.9);
  expect((await db.search({ prefix: "2" })).hits).toEqual([]);
});

test("an index at its memory limit says so, takes all writes, and stays exact", async () => {
  await using db = await opened({ vectorBytes: 200_000 });
  await db.create();
  await db.fill(3000);
  expect(await db.recall()).toBe(1);
  expect((await db.call(listIndexes))[0]).toMatchObject({
    state: "ready",
    error: expect.stringContaining("vectorBytes"),
  });
  expect(db.warnings).toEqual([expect.stringContaining("does not fit into vectorBytes")]);
  // A program that creates its indexes at each start must still start.
  const fields = { v: { type: "vector", dimensions: DIMENSIONS, metric: "l2", m: 8 } };
  expect(await db.bucket.indexes.create("near", { fields })).toMatchObject({ state: "ready" });
  // FLUSHDB returns the memory.
  await db.database.buckets.empty("0");
  db.model.clear();
  await db.fill(500);
  await until(async () => (await db.call(listIndexes))[0].state === "ready");
  await db.untilGraphs();
  expect(await db.recall()).toBe(1);
});

test.each([0, ...atFullScale(1)])(
  "a saved graph is corrected or rebuilt at a start, and removed by a drop, with %d workers",
  async (workers) => {
    using scratch = scratchDirectory();
    const options = { path: scratch.path, workers };
    const files = () => readdirSync(scratch.path, { recursive: true }).filter((name) => name.includes(".graph"));
    const model = new Map();
    const session = async (work) => {
      await using db = await opened(options, model);
      await work(db);
      await db.untilGraphs();
      expect(await db.recall()).toBeGreaterThan(0.9);
      return db.warnings;
    };
    await session((db) => db.create().then(() => db.fill(700)));
    const path = `${scratch.path}/${files()[0]}`;
    const early = readFileSync(path);
    await session((db) => db.fill(900));
    // A crash leaves the graph of an earlier time.
    writeFileSync(path, early);
    writeFileSync(`${path}.new`, "unfinished");
    expect(await session(() => undefined)).toEqual([]);
    writeFileSync(path, early.with(2000, early[2000] ^ 1));
    // A worker writes its own log.
    expect(await session(() => undefined)).toEqual(workers > 0 ? [] : [expect.stringContaining("could not be loaded")]);
    await using db = await opened(options, model);
    await db.call(dropIndex, "near");
    await until(() => files().length === 0);
    expect((await db.search({})).code).toBe("NO_INDEX");
  },
);

test("a wrong query is refused with its cause", async () => {
  await using db = await opened();
  await db.create();
  const refusals = [
    [{ vector: [1, 2] }, "has 2 numbers, and the index has 9"],
    [{ vector: db.vector().with(4, Number.NaN) }, "element 4"],
    [{ vector: db.vector().with(2, 1e39) }, "element 2"],
    [{ vector: db.vector().with(0, "1") }, "element 0"],
    [{ vector: undefined }, "list of numbers"],
    [{ k: 0 }, "k is a whole number"],
    [{ efSearch: 1e9 }, "efSearch is a whole number"],
    [{ field: "w" }, 'no index has a vector field "w"'],
    [{ limit: 3 }, 'no option "limit"'],
  ];
  for (const [query, message] of refusals) expect((await db.search(query)).message).toContain(message);
  for (let n = 0; n < 6; n++) await db.put(`big${n}`, { v: db.vector(), text: "x".repeat(900_000) });
  expect((await db.search({})).code).toBe("TOO_LARGE");
  expect((await db.search({ k: 4 })).hits).toHaveLength(4);
  expect((await db.search({ keysOnly: true })).hits).toHaveLength(6);
});
