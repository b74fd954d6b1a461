/** Live queries, embedded and through a port. live-faults.long.test.ts has a cluster with faults. */
import { describe, expect, onTestFinished, spyOn, test } from "bun:test";
import { cpSync } from "node:fs";
import { bytes, connect, is } from "../../src/client.ts";
import { KeyCalls } from "../../src/client/key-calls.ts";
import { WatchPages } from "../../src/client/watch-pages.ts";
import { utf8 } from "../../src/core/bytes/bytes.ts";
import { Random } from "../../src/core/random.ts";
import { open } from "../../src/embedded.ts";
import { serve } from "../cli/import/served-database.ts";
import { temporaryDirectory } from "../cli/run-main.ts";
import { longTest, scaled } from "../scale.ts";
import { newSeed } from "../seed.ts";
import { until } from "../until.ts";

const CHANGES = { changes: "1h" };
const keysOf = (page) => page?.entries.map(({ key }) => key).join();
const nextKeys = async (pages) => keysOf((await pages.next()).value);

/**
 * Holds back the regular refreshes, so that none can hide a missed change. With `isHasty`, the pauses between retries
 * pass at once.
 */
function controlTimers() {
  const real = setTimeout;
  const timers = { refreshes: [] as (() => void)[], isHasty: false };
  const spy = spyOn(globalThis, "setTimeout").mockImplementation((run, ms, ...rest) => {
    const isRefresh = ms >= 20_000 && ms <= 30_000;
    if (!(isRefresh || timers.isHasty) || !new Error().stack.includes("#schedule")) return real(run, ms, ...rest);
    if (isRefresh) timers.refreshes.push(run);
    return real(isRefresh ? () => undefined : run, 0);
  });
  onTestFinished(() => spy.mockRestore());
  return timers;
}

/** Reads in the background, and keeps all pages. */
function follow(query) {
  const seen = { pages: [], error: null };
  void (async () => {
    for await (const page of query.live()) seen.pages.push(page);
  })().catch((cause) => (seen.error = cause));
  const reaches = (keys: string) =>
    until(() => {
      if (seen.error !== null) throw seen.error;
      return keysOf(seen.pages.at(-1)) === keys;
    }, 1);
  return Object.assign(seen, { reaches });
}

describe.each(["embedded", "connected"])("%s", (way) => {
  async function start(settings: object = CHANGES) {
    const server = await serve({ shards: 2, workers: 0 });
    const db = way === "embedded" ? server.database : await connect({ nodes: [server.address] });
    onTestFinished(async () => {
      await db.close();
      await server[Symbol.asyncDispose]();
    });
    await db.buckets.create("b", settings);
    return { server, db, bucket: db.bucket("b"), timers: controlTimers() };
  }

  test("it yields the current page, and then only pages that differ, if only in their cursors", async () => {
    const { bucket } = await start();
    await bucket.put("b", { n: 1 });
    const pages = bucket.find({ limit: 1 }).live();
    const first = (await pages.next()).value;
    expect(first).toMatchObject({ entries: [{ key: "b", value: { n: 1 } }], cursor: null });
    first.entries.pop();
    using runs = spyOn(KeyCalls.prototype, "query");
    const next = pages.next();
    await bucket.put("b", { n: 1 });
    await until(() => runs.mock.results[0]?.value, 1);
    await bucket.put("c", { n: 2 });
    const { value: second } = await next;
    expect([keysOf(second), typeof second.cursor]).toEqual(["b", "string"]);
    await bucket.expire("b", 3_600_000);
    expect((await pages.next()).value.entries[0].expiresAt).toBeInstanceOf(Date);

    const { previous: before } = await bucket.find({ after: second.cursor });
    const earlier = bucket.find({ limit: 1, before }).live();
    expect((await earlier.next()).value).toMatchObject({ entries: [{ key: "b" }], previous: null });
    await bucket.put("a", { n: 0 });
    const { value: third } = await earlier.next();
    expect([keysOf(third), typeof third.previous]).toEqual(["b", "string"]);
  });

  test("a ranked search follows the texts", async () => {
    const { bucket } = await start();
    await bucket.indexes.create("text", { fields: { title: "searchable" } });
    await bucket.put("a", { title: "a jam in the tray" });
    const pages = bucket.find({ where: { $search: "jam" }, orderBy: "$relevance" }).live();
    expect(await nextKeys(pages)).toBe("a");
    await bucket.put("b", { title: "jam" });
    expect(await nextKeys(pages)).toBe("b,a");
  });

  test("leaving, the signal and close end a pending call, and the watch ends with its last query", async () => {
    const { db, bucket } = await start();
    using begun = spyOn(WatchPages.prototype, "begin");
    const abortion = new AbortController();
    const [left, aborted] = [{}, { signal: abortion.signal }].map((options) => bucket.find(options).live());
    const closed = bucket.find({ prefix: "other" }).live();
    await Promise.all([left, aborted, closed].map((pages) => pages.next()));
    const pending = [left, aborted, closed].map((pages) => pages.next().catch((cause) => cause));
    const areEnded = () => begun.mock.contexts.map(({ isEnded }) => isEnded);
    await left.return();
    expect([await pending[0], areEnded()]).toEqual([{ done: true, value: undefined }, [false, false]]);
    abortion.abort("why");
    expect(areEnded()).toEqual([true, false]);
    expect(await pending[1]).toMatchObject({ code: "CANCELLED", cause: "why" });
    await expect(bucket.find({ signal: abortion.signal }).live().next()).rejects.toMatchObject({ code: "CANCELLED" });
    const early = bucket.find({ prefix: "early" }).live();
    expect(await Promise.all([early.next(), early.return()])).toMatchObject([{ done: true }, { done: true }]);
    expect(areEnded()).toEqual([true, false]);
    await db.close();
    expect((await pending[2]).done).toBe(true);
    await expect(bucket.find({}).live().next()).rejects.toMatchObject({ code: "SHUTTING_DOWN" });
  });

  test("it is refused without changes and in a transaction, and throws lasting errors", async () => {
    const { db, bucket, timers } = await start({});
    const remedy = 'call db.buckets.alter(name, { changes: "1h" })';
    await expect(bucket.find({}).live().next()).rejects.toThrow(remedy);
    await db.buckets.alter("b", CHANGES);
    await expect(db.transaction((tx) => tx.bucket("b").find({}).live().next())).rejects.toThrow(/no live queries/);
    await expect(
      bucket
        .find({ where: { n: 1 } })
        .live()
        .next(),
    ).rejects.toMatchObject({ code: "NO_INDEX" });
    const pages = bucket.find({}).live();
    await pages.next();
    timers.isHasty = true;
    await db.buckets.drop("b", { force: true });
    await expect(pages.next()).rejects.toMatchObject({ code: "NO_BUCKET" });
  });

  longTest("queries share a watch, unrelated writes and slow readers cause no run, and few run at a time", async () => {
    const { bucket } = await start();
    using begun = spyOn(WatchPages.prototype, "begin");
    const { query } = KeyCalls.prototype;
    let [openCount, openCountMax] = [0, 0];
    using runs = spyOn(KeyCalls.prototype, "query").mockImplementation(function (...args) {
      openCountMax = Math.max(openCountMax, ++openCount);
      return query.apply(this, args).finally(() => openCount--);
    });
    const owners = Array.from({ length: 40 }, (_, owner) => owner);
    const readers = owners.map((owner) => follow(bucket.find({ where: { state: "open", owner }, scan: true })));
    const slow = bucket.find({}).live();
    await Promise.all([slow.next(), ...readers.map(({ reaches }) => reaches(""))]);
    await bucket.put("x", { state: "closed", owner: 1 });
    await bucket.put("x", { state: "open", owner: -1 });
    await bucket.put("x", { state: "open", owner: 7 });
    await readers[7].reaches("x");
    expect(runs).toHaveBeenCalledTimes(owners.length + 2);
    openCountMax = 0;
    await bucket.put("y", { state: "open", owner: owners });
    await Promise.all(readers.map(({ reaches }, owner) => reaches(owner === 7 ? "x,y" : "y")));
    expect([await nextKeys(slow), begun.mock.calls.length, openCountMax]).toEqual(["x,y", 1, 8]);
  });

  longTest("changes without an event arrive when a row expires, and with the regular refresh", async () => {
    const { db, bucket, timers } = await start({});
    await bucket.indexes.create("byN", { fields: { n: "number" } });
    await bucket.put("a", { n: 1 }, { ttlMs: 200 });
    await db.buckets.alter("b", CHANGES);
    await follow(bucket.find({})).reaches("");
    await bucket.putMany([
      ["b", { n: 2 }],
      ["c", { n: 1 }],
    ]);
    const reader = follow(bucket.find({ where: { n: is({ gt: 0 }) }, scan: true }));
    await reader.reaches("c,b");
    await bucket.indexes.drop("byN");
    for (const refresh of timers.refreshes.splice(0)) refresh();
    await reader.reaches("b,c");
  });

  longTest("it goes on after the bucket is moved, emptied, restored, or dropped and created", async () => {
    const { server, db, bucket } = await start({ ...CHANGES, placement: "single" });
    using backups = temporaryDirectory();
    await bucket.indexes.create("byN", { fields: { n: "number" } });
    await bucket.put("saved", { n: 1 });
    expect((await server.cli("backup", backups.path)).code).toBe(0);
    const reader = follow(bucket.find({ where: { n: 1 } }));
    await reader.reaches("saved");
    await db.buckets.move("b", "spread", { forgetPast: true });
    await bucket.put("then", { n: 1 });
    await reader.reaches("saved,then");
    await db.buckets.empty("b");
    await reader.reaches("");
    expect(await server.cli("restore", backups.path, "--replace")).toMatchObject({ code: 0 });
    await reader.reaches("saved");
    await db.buckets.drop("b", { force: true });
    await db.buckets.create("b", CHANGES);
    await bucket.indexes.create("byN", { fields: { n: "number" } });
    await bucket.put("new", { n: 1 });
    await reader.reaches("new");
  });

  longTest("no change is missed, whatever form its value or the condition has", async () => {
    const { db, bucket } = await start();
    await bucket.indexes.create("tags", { fields: { a: { type: "string", caseSensitive: false, separator: "," } } });
    const deep = `${"[".repeat(100)}{"a":1}${"]".repeat(100)}`;
    const cases = [
      [{ where: { a: 1 } }, '{"a":1.0}', '{"a":[2,10e-1]}', '[{"a":1}]', '{"a":2,"\\u0061":1}', deep],
      [{ where: { a: 0 } }, '{"a":-0.0}'],
      [{ where: { a: 2n ** 63n + 1n } }, '{"a":9223372036854775809}'],
      [{ where: { a: new Date(0) } }, JSON.stringify({ a: new Date(0) })],
      [{ where: { "a.b": { eq: true } } }, '{"a":[{"b":false},[{"b":[true]}]]}'],
      [{ where: { "a[1]": 1, '["x.y"]': 2, "$.c": 3 } }, '{"a":[0,1],"x.y":2,"c":3}'],
      [{ where: { $and: [{ a: is({ in: ["é", 5] }) }, { b: "x" }] } }, '{"a":"\\u00e9","b":"x"}', '{"a":5,"b":["x"]}'],
      [{ where: { $or: [{ a: 1 }, { b: 1 }], $not: { c: 1 } } }, '{"b":1}'],
      [{ where: { a: is({ eq: "ab", caseSensitive: false }) } }, '{"a":"AB"}'],
      [{ where: { a: "\ufffd" } }, '{"a":"\\ud800"}'],
      [{ where: { a: "x" }, index: "tags" }, '{"a":"Y, X"}'],
    ];
    const stored = db.bucket("b", { codec: bytes, keys: "tuple" });
    const ways = [(key) => stored.put(key, utf8("{no JSON")), (key) => stored.delete(key)];
    await Promise.all(
      cases.map(async ([options, ...values], at) => {
        const pages = stored.find({ ...options, prefix: [at], scan: true }).live();
        const count = async () => (await pages.next()).value.entries.length;
        expect(await count()).toBe(0);
        for (const [i, value] of values.entries()) {
          await stored.put([at, i], utf8(value));
          expect([value, await stored.find({ ...options, prefix: [at], scan: true }).count()]).toEqual([value, 1]);
          expect(await count()).toBe(1);
          await ways[(at + i) % 2]([at, i]);
          expect(await count()).toBe(0);
        }
      }),
    );
  });

  longTest("generated writes leave each query with the page of a model", async () => {
    const seed = newSeed();
    console.log(`seed ${seed}`);
    const random = new Random(seed);
    const { db, bucket } = await start();
    await bucket.indexes.create("byTeam", { fields: { team: "number", rank: "number" } });
    const model = new Map();
    const teams = [0, 1, 2, 3];
    const readers = teams.map((team) => follow(bucket.find({ where: { team }, orderBy: "rank", limit: 3 })));
    const write = (target) => {
      const key = `k${random.below(16)}`;
      if (random.chance(0.3)) return model.delete(key) && target.delete(key);
      const team = random.chance(0.2) ? [random.pick(teams), random.pick(teams)] : random.pick(teams);
      model.set(key, { team, rank: random.fraction() });
      return target.put(key, model.get(key));
    };
    for (let round = 0; round < scaled(200); round++) {
      if (random.chance(0.05)) await db.buckets.empty("b").then(() => model.clear());
      for (let i = random.below(4); i >= 0; i--) await write(bucket);
      for (const team of teams) {
        const rows = [...model].filter(([, value]) => [value.team].flat().includes(team));
        const sorted = rows.sort(([, a], [, b]) => a.rank - b.rank).slice(0, 3);
        const shown = () => readers[team].pages.at(-1)?.entries.map(({ key, value }) => [key, value]);
        await until(() => Bun.deepEquals(shown(), sorted), 1);
      }
    }
  });
});

test("a snapshot has no live queries, and a history no queries at all", async () => {
  await using db = await open(":memory:");
  await using snapshot = await db.snapshot();
  expect(() => snapshot.bucket("0").find({}).live()).toThrow("has no live()");
  expect("find" in db.bucket("0").at(Date.now())).toBe(false);
});

longTest("it goes on after its server has restarted on an older copy of the data", async () => {
  using directory = temporaryDirectory();
  const [path, copy] = ["live", "copy"].map((name) => `${directory.path}/${name}`);
  let server = await open({ path, shards: 1 });
  onTestFinished(() => server.close());
  await server.buckets.create("b", CHANGES);
  await server.bucket("b").put("old", 1);
  await server.close();
  cpSync(path, copy, { recursive: true });
  server = await open({ path });
  const { client } = await server.serve({ client: "127.0.0.1:0" });
  await using db = await connect({ nodes: [client] });
  controlTimers();
  const reader = follow(db.bucket("b").find({}));
  await reader.reaches("old");
  await server.bucket("b").put("lost", 1);
  await reader.reaches("lost,old");
  await server.close();
  server = await open({ path: copy });
  await server.serve({ client });
  await reader.reaches("old");
});

longTest("a program that has left its loop ends by itself", async () => {
  const program = `
    const db = await (await import(${JSON.stringify(`${import.meta.dir}/../../src/embedded.ts`)})).open(":memory:");
    await db.buckets.create("b", { changes: "1h" });
    const [set, clear, timers] = [setTimeout, clearTimeout, new Set()];
    globalThis.setTimeout = (run, ms) => { const timer = set(run, ms); if (ms > 20000) timers.add(timer); return timer; };
    globalThis.clearTimeout = (timer) => { timers.delete(timer); clear(timer); };
    for await (const page of db.bucket("b").find({}).live()) break;
    console.log(timers.size);`;
  const child = Bun.spawn([process.execPath, "-e", program], { stdout: "pipe" });
  onTestFinished(() => child.kill());
  expect([await child.stdout.text(), await child.exited]).toEqual(["0\n", 0]);
});
