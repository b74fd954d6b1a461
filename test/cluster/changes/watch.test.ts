/** `bucket.watch` on a node of three shards, inside the process and over a socket. */
import { afterAll, describe, expect, test } from "bun:test";
import { connect } from "../../../src/client.ts";
import { open } from "../../../src/embedded.ts";
import { longTest } from "../../scale.ts";

const inside = await open({ path: ":memory:", shards: 3 });
const served = await inside.serve({ client: "127.0.0.1:0", requestsInflightMax: 16 });
const outside = await connect({ nodes: [served.client] });
let bucketCount = 0;

afterAll(async () => {
  await outside.close();
  await inside.close();
});

async function newBucket(db, name = `b${++bucketCount}`) {
  await db.buckets.create(name, { changes: true });
  return db.bucket(name);
}

async function take(watch, count: number) {
  const events = [];
  while (events.length < count) events.push((await watch.next()).value);
  return events;
}

const brief = ({ type, key, value, previous }) => `${type} ${key} ${previous}→${value}`;
const failureOf = (watch) => watch.next().catch(({ code, message }) => `${code} ${message}`);

describe.each([
  ["embedded", inside],
  ["client", outside],
])("%s", (_, db) => {
  test("a key's watch reports what commands have done, and nothing else", async () => {
    const bucket = await newBucket(db);
    await bucket.put("k", 1);
    const watch = bucket.watch("k", { previous: true });
    const version = await bucket.put("k", 2);
    await bucket.put("k2", 0);
    await bucket.put("k", 9, { ifAbsent: true }).catch(() => undefined);
    await bucket.increment("k", 3);
    await bucket.delete("k");
    await bucket.delete("k");
    await bucket.put("k", 7, { ttlMs: 1 });
    const events = await take(watch, 5);
    const changes = ["put k 1→2", "put k 2→5", "delete k 5→undefined", "put k undefined→7", "expire k 7→undefined"];
    expect(events.map(brief)).toEqual(changes);
    expect(events[0].version).toBe(version);
    expect(events[3].expiresAt).toBeInstanceOf(Date);
    const waiting = watch.next();
    watch.close();
    expect((await waiting).done).toBe(true);
  });

  longTest("each token resumes after its event, also inside a transaction over shards", async () => {
    const bucket = await newBucket(db);
    const watch = bucket.watch({ prefix: "p" });
    await watch.ready;
    const batch = bucket.batch().put("other", 0);
    for (let i = 0; i < 9; i++) batch.put(`p${i}`, i === 4 ? "x".repeat(100_000) : i);
    await batch.commit({ atomic: true });
    const events = await take(watch, 9);
    watch.close();
    expect(new Set(events.map(({ version }) => version)).size).toBe(1);
    expect(events.find(({ key }) => key === "p4").value).toHaveLength(100_000);
    for (const [i, { token }] of events.entries()) {
      const resumed = bucket.watch({ prefix: "p" }, { since: token });
      expect((await take(resumed, 8 - i)).map(brief).sort()).toEqual(
        events
          .slice(i + 1)
          .map(brief)
          .sort(),
      );
      resumed.close();
    }
  });

  longTest("a reader that runs out of credits misses nothing, and watches do not block other calls", async () => {
    const bucket = await newBucket(db);
    const watches = Array.from({ length: 20 }, () => bucket.watch("n"));
    await Promise.all(watches.map(({ ready }) => ready));
    const counted = [];
    while (counted.length < 80) counted.push(await bucket.increment("n"));
    for (const watch of watches) {
      expect((await take(watch, 80)).map(({ value }) => value)).toEqual(counted);
      watch.close();
    }
  });
});

test("bad tokens are refused with their reason", async () => {
  await using host = await open({ path: ":memory:", shards: 3 });
  await using outside = await connect({ nodes: [(await host.serve({ client: "127.0.0.1:0" })).client] });
  const bucket = await newBucket(outside);
  // The first bucket of another database gets the same id.
  await using twin = await open({ path: ":memory:", shards: 3 });
  const foreign = await (await newBucket(twin, bucket.name)).watch("k").ready;
  const ofOtherBucket = await (await newBucket(outside)).watch("k").ready;
  const own = await bucket.watch("k").ready;
  for (const [since, reason] of [
    ["", "not the token"],
    [`${own}!`, "not the token"],
    [own.replace(".", "-0."), "another cluster"],
    [foreign, "another cluster"],
    [ofOtherBucket, "another cluster or bucket"],
    [own.replace("0.", "1."), "from the future"],
  ]) {
    expect(await failureOf(bucket.watch("k", { since }))).toMatch(new RegExp(`^INVALID_ARGUMENT .*${reason}`));
  }
  await outside.buckets.alter(bucket.name, { changes: false });
  expect(await failureOf(bucket.watch("k"))).toContain("`changes` is off");
  await outside.buckets.alter(bucket.name, { changes: true });
  expect(await failureOf(bucket.watch("k", { since: own }))).toContain("switched off");
  expect(await failureOf(outside.bucket("absent").watch("k"))).toStartWith("NO_BUCKET");
  expect(() => bucket.watch({ key: "k" })).toThrow();
});

test("emptying a bucket ends its watches and tokens, and new ones work", async () => {
  const bucket = await newBucket(outside);
  const watch = bucket.watch("k");
  const since = await watch.ready;
  await outside.buckets.empty(bucket.name);
  expect(await failureOf(watch)).toStartWith("HISTORY_GONE");
  expect(await failureOf(bucket.watch("k", { since }))).toStartWith("HISTORY_GONE");
  const again = bucket.watch("k");
  await again.ready;
  await bucket.put("k", 1);
  expect((await take(again, 1)).map(brief)).toEqual(["put k undefined→1"]);
});

test("a signal ends the loop with an error, and closing the database without one", async () => {
  const db = await open({ path: ":memory:" });
  const bucket = await newBucket(db, "b");
  const abort = new AbortController();
  const [aborted, closed] = [bucket.watch("k", { signal: abort.signal }), bucket.watch("k")];
  const ends = Promise.all([failureOf(aborted), closed.next()]);
  await closed.ready;
  abort.abort();
  await db.close();
  expect(await ends).toEqual(["CANCELLED the watch was aborted", { done: true, value: undefined }]);
});
