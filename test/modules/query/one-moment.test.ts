/** A transaction runs before the first steps that a query sends to a shard. The answer must be that of one state. */
import { describe, expect, spyOn, test } from "bun:test";
import { connect, is } from "../../../src/client.ts";
import { NodeMoments } from "../../../src/cluster/moments/node-moments.ts";
import { caught, EnvelopeError } from "../../../src/core/errors.ts";
import { StoreRows } from "../../../src/modules/query/shard/store-rows.ts";
import { NodeIndexes } from "../../../src/modules/query/node.ts";
import { CommandType } from "../../../src/record/command-format.ts";
import { errorResult } from "../../../src/record/result.ts";
import { CommandContext } from "../../../src/shard/command-context.ts";
import { HOLD_LEASE_MS } from "../../../src/shard/store/query-moments.ts";
import { keepingRule } from "../../../src/shard/store/keeping-rule.ts";
import { VersionStore } from "../../../src/shard/store/version-store.ts";
import { serve } from "../../cli/import/served-database.ts";
import { movableTime } from "../../held-time.ts";
import { longTest } from "../../scale.ts";
import { until } from "../../until.ts";
import { counted, limitVisits, shortenStretches } from "./counted-steps.ts";

const COUNT = 120;
const keyOf = (n: number): string => `k${String(n).padStart(3, "0")}`;
const accountOf = (balance: number) => ({ balance, parity: balance % 2, text: balance % 2 ? "odd one" : "even one" });

async function bank(placement: string, options: object = {}) {
  using added = spyOn(NodeIndexes.prototype, "addShard");
  const server = await serve({ shards: 4, ...options });
  const groups = added.mock.calls.map(([group]) => group);
  const { database } = server;
  const client = await connect({ nodes: [server.address] });
  await database.buckets.create("bank", { placement });
  await database.buckets.create("log");
  const stores = new Set();
  const { writeOpen } = VersionStore.prototype;
  const spy = spyOn(VersionStore.prototype, "writeOpen").mockImplementation(function () {
    stores.add(this);
    return writeOpen.call(this);
  });
  const keptCount = (): number =>
    sumOf([...stores].map((one) => one.readPoints.keptStamps().length + one.pins.momentCount));
  const accounts = database.bucket("bank");
  await accounts.indexes.create("byBalance", { fields: { balance: "number" } });
  await accounts.indexes.create("byParity", { fields: { parity: "number" } });
  await accounts.indexes.create("byText", { fields: { text: "searchable" } });
  const state = new Map(Array.from({ length: COUNT }, (_, n) => [keyOf(n), 1000 + n]));
  await accounts.putMany([...state].map(([key, balance]) => [key, accountOf(balance)]));
  const states = [new Map(state)];
  /** Moves an account to the other end of the keys, and money between two others. It also locks another bucket. */
  async function transfer(): Promise<void> {
    const turn = states.length;
    const keys = [...state.keys()];
    const [moved, from, to] = [keys[0], keys[1 + (turn % 7)], keys[COUNT - 1 - (turn % 5)]];
    const added = `${turn % 2 ? "z" : "a"}${turn}`;
    state
      .set(added, state.get(moved))
      .set(from, state.get(from) - 301)
      .set(to, state.get(to) + 301)
      .delete(moved);
    states.push(new Map(state));
    await database.transaction(async (tx) => {
      await tx.bucket("bank").delete(moved);
      for (const key of [added, from, to]) await tx.bucket("bank").put(key, accountOf(state.get(key)));
      await tx.bucket("log").put(`log${turn}`, turn);
    });
  }
  const figure = async (name: string): Promise<number> => {
    const lines = (await (await fetch(`http://${server.http.replace("http://", "")}/metrics`)).text()).split("\n");
    const values = lines.filter((line) => new RegExp(`^\\w+?_${name}[ {]`).test(line));
    expect(values).not.toBeEmpty();
    return values.reduce((sum, line) => sum + Number(line.split(" ").at(-1)), 0);
  };
  const close = async () => {
    spy.mockRestore();
    await client.close();
    await server[Symbol.asyncDispose]();
  };
  const buckets = { embedded: accounts, client: client.bucket("bank") };
  const parts = { database, client, buckets, states, groups, stores };
  return { ...parts, transfer, figure, keptCount, [Symbol.asyncDispose]: close };
}

/** Runs `act` before each read of a shard, one at a time. */
function beforeReads(act: (query) => unknown): Disposable {
  const { submit } = NodeIndexes.prototype;
  let last = Promise.resolve();
  return spyOn(NodeIndexes.prototype, "submit").mockImplementation(function (read, done) {
    last = last.then(() => act(read.query)).then(() => submit.call(this, read, done));
  });
}

const sumOf = (numbers): number => [...numbers].reduce((sum, one) => sum + one, 0);
const rowsOf = ({ entries }) => entries.map(({ key, value }) => [key, value.balance]);
const byKey = (rows) => [...rows].sort(([a], [b]) => (a < b ? -1 : 1));
const odd = (state) => [...state].filter(([, balance]) => balance % 2 === 1);
const ALL = { limit: 1000 };

/** Each query, and its answer in a state. */
const QUERIES = {
  sum: [(bucket) => bucket.find({}).sum("balance"), (state) => sumOf(state.values())],
  "count of keys": [(bucket) => bucket.find({}).count(), (state) => state.size],
  "count of entries": [
    (bucket) => bucket.find({ where: { balance: is({ gte: -1e6 }) } }).count(),
    (state) => state.size,
  ],
  "count of groups": [
    async (bucket) => sumOf((await bucket.find({}).countBy("parity")).values()),
    (state) => state.size,
  ],
  "page of keys": [async (bucket) => rowsOf(await bucket.find(ALL)), byKey],
  "ordered page": [async (bucket) => byKey(rowsOf(await bucket.find({ orderBy: "balance", ...ALL }))), byKey],
  race: [
    async (bucket) => byKey(rowsOf(await bucket.find({ where: { parity: 1, balance: is({ gte: 0 }) }, ...ALL }))),
    (state) => byKey(odd(state).filter(([, balance]) => balance >= 0)),
  ],
  "ranked page": [
    async (bucket) =>
      byKey(rowsOf(await bucket.find({ where: { $search: "odd one" }, orderBy: "$relevance", ...ALL }))),
    (state) => byKey([...state].filter(([, balance]) => balance % 2 !== 0)),
  ],
};

describe.each(["single", "spread"])("a %s bucket", (placement) => {
  longTest.each(["embedded", "client"])("every answer shows one state, and keeps nothing: %s", async (way) => {
    await using db = await bank(placement);
    using _short = shortenStretches(8);
    for (const [name, [ask, answerIn]] of Object.entries(QUERIES)) {
      // A repeated count meets remembered stretches. Steps of four visits take them one by one.
      for (const visitsMax of name.startsWith("count") ? [16, 4] : [16]) {
        const first = db.states.length - 1;
        using _visits = limitVisits(visitsMax);
        using _writes = beforeReads(({ kind }) => kind !== "moment" && db.states.length - first < 10 && db.transfer());
        const answer = await ask(db.buckets[way]);
        expect(db.states.slice(first).map(answerIn), name).toContainEqual(answer);
      }
    }
    const snapshotCount = await db.figure("query_snapshots_total");
    expect(snapshotCount > 0).toBe(placement === "spread" && way === "client");
    await until(() => db.keptCount() === 0);
  });

  test("without writes, a query neither begins again nor takes a snapshot", async () => {
    await using db = await bank(placement);
    using _visits = limitVisits(16);
    for (const [ask, answerIn] of Object.values(QUERIES))
      expect(await ask(db.buckets.client)).toEqual(answerIn(db.states[0]));
    expect([await db.figure("query_restarts_total"), await db.figure("query_snapshots_total")]).toEqual([0, 0]);
  });

  test("keys that expire during a query are all there", async () => {
    await using db = await bank(placement);
    const time = movableTime();
    await db.database.transaction(async (tx) => {
      for (let n = 0; n < COUNT; n += 10) await tx.bucket("bank").put(keyOf(n), accountOf(0), { ttlMs: 600_000 });
    });
    await db.buckets.client.find({}).count();
    using _visits = limitVisits(8);
    let stepCount = 0;
    using _expiry = beforeReads(({ kind }) => kind === "step" && ++stepCount === 6 && time.pass(600_001));
    expect((await db.buckets.client.find(ALL)).entries).toHaveLength(COUNT);
    expect((await db.buckets.client.find(ALL)).entries).toHaveLength(0.9 * COUNT);
  });

  test("a query whose bucket is emptied begins again", async () => {
    await using db = await bank(placement);
    using _visits = limitVisits(4);
    let stepCount = 0;
    using _acts = beforeReads(({ kind }) => {
      if (kind === "step" && ++stepCount <= 12)
        return stepCount < 12 ? db.transfer() : db.database.buckets.empty("bank");
    });
    expect(await db.buckets.client.find({}).sum("balance")).toBe(0);
  });

  test("a repeated count stays remembered beside a writer", async () => {
    await using db = await bank(placement);
    using _short = shortenStretches(4);
    using _writes = beforeReads(() => db.buckets.embedded.put(keyOf(7), accountOf(7)));
    await db.buckets.client.find({}).count();
    using visits = spyOn(StoreRows.prototype, "isStepOver");
    expect(await db.buckets.client.find({}).count()).toBe(COUNT);
    expect(visits.mock.calls.length).toBeLessThan(COUNT / 4);
  });

  longTest.each(["embedded", "client"])("the queries of a snapshot show its moment: %s", async (way) => {
    await using db = await bank(placement);
    await db.transfer();
    await using snapshot = await (way === "client" ? db.client : db.database).snapshot();
    const past = snapshot.bucket("bank");
    const state = db.states.at(-1);
    using _visits = limitVisits(16);
    const changes = [
      db.transfer,
      () => db.buckets.embedded.indexes.drop("byBalance"),
      () => db.database.buckets.empty("bank"),
      () => db.database.buckets.drop("bank"),
    ];
    for (const change of changes) {
      await change();
      for (const [name, [ask, answerIn]] of Object.entries(QUERIES))
        expect(await ask(past), name).toEqual(answerIn(state));
    }
    expect(await Array.fromAsync(past.find({}), ({ key }) => key)).toEqual([...state.keys()].sort());
    const query = past.find({});
    expect(await query.totals({ all: { count: true } })).toEqual({ all: COUNT });
    expect(() => query.live()).toThrow("a query of a snapshot has no live()");
    await expect(query.delete()).rejects.toThrow("nothing was changed");
    await expect(past.find({ where: { other: 1 } }).count()).rejects.toMatchObject({ code: "NO_INDEX" });
    await expect(snapshot.bucket("none").find({}).count()).rejects.toMatchObject({ code: "NO_BUCKET" });
    await snapshot.close();
    await expect(query.count()).rejects.toMatchObject({ code: "HISTORY_GONE" });
  });

  test("a cancelled query releases its moment", async () => {
    await using db = await bank(placement);
    using _visits = limitVisits(4);
    const aborter = new AbortController();
    let stepCount = 0;
    using _acts = beforeReads(async ({ kind }) => {
      if (kind === "step" && ++stepCount === 12) {
        expect(db.keptCount()).toBeGreaterThan(0);
        aborter.abort();
        await db.client.bucket("log").get("after the cancellation");
      }
      if (stepCount < 12) await db.transfer();
    });
    await expect(db.buckets.client.find({ signal: aborter.signal }).sum("balance")).rejects.toMatchObject({
      code: "CANCELLED",
    });
    await until(() => stepCount >= 12 && db.keptCount() === 0);
  });
});

test("the hold of an asker that is gone ends with its lease", async () => {
  await using db = await bank("single");
  const time = movableTime();
  using _visits = limitVisits(4);
  using _lost = spyOn(NodeIndexes.prototype, "release").mockImplementation(() => {});
  await db.buckets.client.find({}).sum("balance");
  expect(db.keptCount()).toBe(1);
  time.pass(HOLD_LEASE_MS);
  for (const store of db.stores) keepingRule(store, 0, new Set());
  expect(db.keptCount()).toBe(0);
});

test("the shards of a cluster tell their moments first", async () => {
  await using db = await bank("spread");
  using _cluster = spyOn(NodeIndexes.prototype, "logEnds").mockReturnValue(null);
  await db.buckets.client.find({}).count();
  const { requests } = await counted(() => db.buckets.client.find(ALL));
  expect(requests).toEqual([...Array(4).fill("moment"), ...Array(4).fill("step")]);
  using _writes = beforeReads(db.transfer);
  const rows = rowsOf(await db.buckets.client.find(ALL));
  expect(db.states.map(byKey)).toContainEqual(rows);
});

test("no limit of snapshots counts those of queries", async () => {
  await using db = await bank("spread", { snapshotsMax: 1 });
  const taken = [];
  using _acts = beforeReads(async (query) => {
    if (query.step?.past === undefined) return db.buckets.embedded.put(keyOf(0), accountOf(0));
    if (taken.length === 0) taken.push([...db.stores].every(({ pins }) => pins.hasRoomFor(1)));
  });
  expect([await db.buckets.client.find({}).count(), taken]).toEqual([COUNT, [true]]);
});

test("concurrent queries share their snapshots", async () => {
  await using db = await bank("spread");
  using locked = spyOn(NodeIndexes.prototype, "isLocked").mockReturnValue(true);
  const gate = Promise.withResolvers();
  const { take } = NodeMoments.prototype;
  using takes = spyOn(NodeMoments.prototype, "take").mockImplementation(function* (options) {
    yield (resume) => void gate.promise.then(resume);
    return yield* take.call(this, options);
  });
  const counts = Promise.all(Array.from({ length: 50 }, () => db.buckets.client.find({}).count()));
  await until(() => locked.mock.calls.length === 50);
  gate.resolve();
  expect([new Set(await counts), takes.mock.calls.length]).toEqual([new Set([COUNT]), 2]);
  await until(() => db.keptCount() === 0);
});

test("a query that can take no snapshot tries the present again", async () => {
  await using db = await bank("spread");
  using takes = spyOn(NodeMoments.prototype, "take").mockImplementation(function* () {
    yield (resume) => resume();
    throw new EnvelopeError("DISKFULL", "planted");
  });
  using _visits = limitVisits(4);
  using _writes = beforeReads(() => takes.mock.calls.length === 0 && db.transfer());
  expect(await db.buckets.client.find({}).sum("balance")).toBe(sumOf(db.states[0].values()));
  expect(takes).toHaveBeenCalledTimes(1);
});

/** Before each step, adds 1 to each account that can be written, one after the other. Returns all sums so far. */
function deposits(db) {
  const balances = new Map(db.states[0]);
  const sums = [sumOf(balances.values())];
  const spy = beforeReads(async ({ kind }) => {
    for (const key of kind === "step" ? [...balances.keys()].slice(0, 6) : []) {
      const refusal = await db.buckets.embedded.put(key, accountOf(balances.get(key) + 1)).catch((cause) => cause);
      if (refusal?.code === "DISKFULL") continue;
      balances.set(key, balances.get(key) + 1);
      sums.push(sums.at(-1) + 1);
    }
  });
  return { sums, [Symbol.dispose]: () => spy.mockRestore() };
}

test.each([0, 2])("writers do not starve a query while the shard %d has no room", async (shard) => {
  await using db = await bank("spread");
  Object.defineProperty(db.groups[shard].port.state, "writable", { value: false });
  using written = deposits(db);
  expect(written.sums).toContain(await db.buckets.client.find({}).sum("balance"));
  await until(() => db.keptCount() === 0);
  await expect(db.database.snapshot()).rejects.toMatchObject({ code: "DISKFULL" });
});

test("a shard without the pin of a snapshot is read only while it is unchanged", async () => {
  await using db = await bank("spread");
  const { admission } = db.groups[2];
  const { write } = admission;
  let pinCount = 0;
  admission.write = (command, ...rest) =>
    command.type === CommandType.pinMoment && ++pinCount <= 3
      ? errorResult("DISKFULL", "planted")
      : write.call(admission, command, ...rest);
  using _writes = beforeReads(({ kind }) => kind === "step" && db.transfer());
  expect(await db.buckets.client.find({}).sum("balance")).toBe(sumOf(db.states[0].values()));
  expect(pinCount).toBe(4);
});

test("a query in a shard with too many holds takes a snapshot, although another shard has no room", async () => {
  await using db = await bank("single");
  const other = db.groups.toSorted((a, b) => a.appliedIndex - b.appliedIndex)[0];
  Object.defineProperty(other.port.state, "writable", { value: false });
  for (const { moments } of db.stores) for (let n = 0; n < 1024; n++) moments.hold(0, 0);
  using _visits = limitVisits(16);
  using written = deposits(db);
  expect(written.sums).toContain(await db.buckets.client.find({}).sum("balance"));
  expect(await db.figure("query_snapshots_total")).toBe(1);
});

test("a first step does not read the present while any commit has written only some of its parts", async () => {
  const PART_KEYS = 1024;
  await using db = await bank("single");
  await db.database.buckets.create("other", { placement: "spread" });
  using reads = spyOn(NodeIndexes.prototype, "submit");
  await db.buckets.client.find(ALL);
  const [{ shard }] = reads.mock.calls[0];
  const writtenCounts = new Map();
  const refusals = [];
  const { setAt } = CommandContext.prototype;
  using _parts = spyOn(CommandContext.prototype, "setAt").mockImplementation(function (stamp, key, ...rest) {
    const name = String.fromCharCode(key.bytes[key.start]);
    const count = writtenCounts.get(name) ?? 0;
    writtenCounts.set(name, count + 1);
    if (name !== "o" && count > 0 && count % PART_KEYS === 0)
      refusals.push(caught(() => this.store.moments.resume(key.bucket, "present", 0)).code);
    return setAt.call(this, stamp, key, ...rest);
  });
  const commit = (name: string) =>
    db.database.transaction(async (tx) => {
      for (let n = 0; n < 3 * PART_KEYS; n++) await tx.bucket("bank").put(`${name}${n}`, 0);
      for (let n = 0; n < 8; n++) await tx.bucket("other").put(`o${name}${n}`, 0);
    });
  // A whole commit runs between the first two parts of another one.
  const { admission } = db.groups[shard];
  const { write } = admission;
  let inner = null;
  admission.write = (command, ...rest) => {
    const isDue = inner === null && command.type === CommandType.finishPart && writtenCounts.get("x") === PART_KEYS;
    if (!isDue) return write.call(admission, command, ...rest);
    inner = Bun.sleep(0).then(async () => {
      await commit("y");
      admission.writeOwn(command, { resolve: (_, result) => rest[0].resolve(rest[1], result) });
    });
    return admission.nextIndex - 1;
  };
  await commit("x");
  await until(() => writtenCounts.get("x") === 3 * PART_KEYS);
  expect(refusals).toEqual(Array(4).fill("HISTORY_GONE"));
  await db.buckets.client.find(ALL);
  expect(await db.figure("query_restarts_total")).toBe(0);
});
