/** What the commit after a query waits for and reads: its span locks, its other locks, and the walk over its spans. */
import { expect, spyOn, test } from "bun:test";
import { connect, is } from "../../../src/client.ts";
import { Attempt } from "../../../src/cluster/commit/attempt.ts";
import { LockSet } from "../../../src/cluster/interactive/lock-set.ts";
import { open } from "../../../src/embedded.ts";
import * as entryFormat from "../../../src/indexing/entry-format.ts";
import { ShardIndexes } from "../../../src/modules/query/shard/shard-indexes.ts";
import { VersionWalk } from "../../../src/shard/past/version-walk.ts";
import { GapWalk, KeyGaps } from "../../../src/shard/store/key-gaps.ts";
import { LONG_CONNECT_TIMEOUTS, LONG_OPEN_TIMEOUTS } from "../../long-timeouts.ts";
import { longTest } from "../../scale.ts";
import { until } from "../../until.ts";
import { watchCommits } from "./commit-ways.ts";
import { textClient } from "./text-client.ts";

const ROOT = "AUTH root a-long-password";

async function openProjects(shards = 1) {
  const db = await open({ path: ":memory:", shards, workers: 0, logLevel: "error", ...LONG_OPEN_TIMEOUTS });
  await db.buckets.create("projects");
  await db.bucket("projects").indexes.create("byOwner", { fields: { owner: "string" } });
  return db;
}

/** Connects a user for each list of grants. */
async function tenants(host, ...grants: string[]) {
  const { client: address } = await host.serve({ client: "127.0.0.1:0" });
  using admin = textClient(address);
  const lines = grants.flatMap((grant, at) => [
    `ROLE ADD role${at} ${grant}`,
    `USER ADD user${at} PASSWORD a-long-password ROLES role${at}`,
  ]);
  for (const line of ["ACL SETUSER root on >a-long-password ~* +@all", ROOT, ...lines])
    expect(await admin(line)).toBe("OK");
  const login = { nodes: [address], password: "a-long-password", ...LONG_CONNECT_TIMEOUTS };
  const stack = new AsyncDisposableStack();
  const users = await Promise.all(
    grants.map(async (_, at) => stack.use(await connect({ ...login, user: `user${at}` }))),
  );
  return Object.assign(stack, { users, address });
}

/** Adds a project that has the number of the matches before it, and returns the attempts. */
function addCounted(db, where: object, key: string, owner = "ann", options = {}): Promise<number> {
  return db.transaction(async (tx) => {
    const projects = tx.bucket("projects");
    await projects.put(key, { owner, number: await projects.find({ where, ...options }).count() });
    return tx.attempt;
  });
}

/** Returns when the second attempt of a transaction holds the span locks of its query, until `end` is called. */
async function holdSpanLocks(db, where: object, key: string, intrude: () => Promise<unknown>) {
  const [begun, mayEnd] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const ended = db.transaction(async (tx) => {
    if (tx.attempt > 1) {
      begun.resolve();
      return await mayEnd.promise;
    }
    await tx.bucket("projects").find({ where }).count();
    await tx.outside(intrude);
    await tx.bucket("projects").put(key, {});
  });
  await Promise.race([begun.promise, ended]);
  return {
    end(): Promise<void> {
      mayEnd.resolve();
      return ended;
    },
  };
}

async function untilOneWaits(address: string, login?: string): Promise<void> {
  using observer = textClient(address);
  if (login !== undefined) await observer(login);
  await until(async () => (await observer.locks()).some(({ state }) => state === "waiting"));
}

test.each([
  ["in", is({ in: ["ann", "cy"] }), is({ in: ["bob", "dan"] }), is({ in: ["bob", "cy"] })],
  ["startsWith", is({ startsWith: "an" }), is({ startsWith: "ao" }), is({ startsWith: "a" })],
])("commits with %s wait for each other only if their ranges overlap", async (_, held, apart, overlapping) => {
  await using db = await openProjects();
  const { client: address } = await db.serve({ client: "127.0.0.1:0" });
  const holder = await holdSpanLocks(db, { owner: held }, "held", () =>
    db.bucket("projects").put("x", { owner: "ann" }),
  );
  expect(await addCounted(db, { owner: apart }, "apart", "zoe")).toBe(1);
  const waiting = addCounted(db, { owner: overlapping }, "overlapping");
  await untilOneWaits(address);
  await holder.end();
  await waiting;
});

longTest.each([
  ["on their prefixes", ["a", "b"].map((name) => `GRANT projects ${name}/* read,write`)],
  ["to read all", ["a", "b"].map((name) => `GRANT projects * read GRANT projects ${name}/* read,write`)],
])("tenants with rights %s get span locks, and none waits for another's", async (_, grants) => {
  await using host = await openProjects();
  await using served = await tenants(host, ...grants);
  const [a, b] = served.users;
  const where = { owner: "ann" };
  const attempts = await Promise.all(Array.from({ length: 30 }, (_, at) => addCounted(a, where, `a/${at}`)));
  expect(Math.max(...attempts)).toBeLessThanOrEqual(4);
  const holder = await holdSpanLocks(a, where, "a/held", () => a.bucket("projects").put("a/x", where));
  expect(await addCounted(b, where, "b/1")).toBe(1);
  const waiting = addCounted(a, where, "a/next");
  await untilOneWaits(served.address, ROOT);
  await holder.end();
  await waiting;
});

longTest("two phases count no keys, and a tenant's commit does not fail for another's writes", async () => {
  await using host = await openProjects(4);
  await host.bucket("projects").putMany(Array.from({ length: 100 }, (_, at) => [`b/${at}`, { owner: "ann" }]));
  await using served = await tenants(host, "GRANT projects a/* read,write");
  using commits = watchCommits();
  using walks = spyOn(VersionWalk.prototype, "nextKey");
  const attempts = await served.users[0].transaction(async (tx) => {
    expect(
      await tx
        .bucket("projects")
        .find({ where: { owner: "ann" } })
        .count(),
    ).toBe(0);
    await host.bucket("projects").put("b/new", { owner: "ann" });
    await host.bucket("projects").delete("b/1");
    await tx.bucket("projects").put("a/1", { owner: "ann" });
    return tx.attempt;
  });
  expect([attempts, commits.ways.includes("lock")]).toEqual([1, true]);
  await addCounted(host, { owner: "bob" }, "c/1");
  expect(walks).not.toHaveBeenCalled();
});

test("a span with many dead entries takes two phases, although the leader knows their gap", async () => {
  await using db = await openProjects();
  const projects = db.bucket("projects");
  const keys = Array.from({ length: 3000 }, (_, at) => `p${at}`);
  await projects.putMany(keys.map((key) => [key, { owner: "ann" }]));
  await projects.deleteMany(keys);
  expect(await projects.find({ where: { owner: "ann" } }).count()).toBe(0);
  using commits = watchCommits();
  await addCounted(db, { owner: "ann" }, "a");
  await addCounted(db, { owner: "bob" }, "b");
  expect(commits.ways).toEqual(["lock", "sections"]);
});

test.each([
  [100, "sections"],
  [1000, "lock"],
])("a span with %d seeks and no entry takes %s", async (count, way) => {
  await using db = await openProjects();
  using commits = watchCommits();
  await addCounted(db, { owner: is({ in: Array.from({ length: count }, (_, at) => `o${at}`) }) }, "a");
  expect(commits.ways).toEqual([way]);
});

longTest("a span beyond one step notices a newcomer at its end", async () => {
  await using db = await openProjects();
  await db.bucket("projects").putMany(Array.from({ length: 2500 }, (_, at) => [`p${at}`, { owner: "ann" }]));
  const count = await db.transaction(async (tx) => {
    const { length } = await Array.fromAsync(tx.bucket("projects").find({ where: { owner: "ann" } }));
    if (tx.attempt === 1) await tx.outside(() => db.bucket("projects").put("z", { owner: "ann" }));
    await tx.bucket("projects").put("count", length);
    return length;
  });
  expect(count).toBe(2501);
});

test("a commit computes no entries of an unchanged document, however many lie in its span", async () => {
  await using db = await openProjects();
  const projects = db.bucket("projects");
  await projects.indexes.create("byText", { fields: { text: "searchable" } });
  await projects.put("long", { text: Array.from({ length: 200 }, (_, at) => `word${at}`).join(" ") });
  using computed = spyOn(entryFormat, "entriesOf");
  using commits = watchCommits();
  await addCounted(db, { text: is({ search: "word" }) }, "a");
  expect(computed.mock.calls.filter(([, { key }]) => key === "long")).toEqual([]);
  expect(commits.ways).toEqual(["sections"]);
});

test("a transaction that plain inserts starve says so at its deadline", async () => {
  await using db = await openProjects();
  const starving = (timeoutMs: number) =>
    db.transaction(
      async (tx) => {
        await tx
          .bucket("projects")
          .find({ where: { owner: "ann" } })
          .count();
        await tx.outside(() => db.bucket("projects").put(crypto.randomUUID(), { owner: "ann" }));
        await tx.bucket("projects").put("count", 1);
        attempts = tx.attempt;
      },
      { timeoutMs },
    );
  let [attempts, failure] = [0, new Error()];
  // A slow machine needs a longer time for the attempts that show the starvation.
  for (let timeoutMs = 100; attempts < 5; timeoutMs *= 2) failure = await starving(timeoutMs).catch((cause) => cause);
  expect(failure).toMatchObject({ name: "DeadlineExceededError", retry: "safe" });
  expect(failure.message).toContain("make them in transactions with the same query");
});

test("a commit in one step waits for a two-phase commit that has locked a newcomer", async () => {
  await using db = await openProjects();
  const { client: address } = await db.serve({ client: "127.0.0.1:0" });
  const { decide } = Attempt.prototype;
  const locked = Promise.withResolvers<() => void>();
  using _ = spyOn(Attempt.prototype, "decide").mockImplementationOnce(function* (this: Attempt, ...args) {
    yield (resume) => locked.resolve(resume);
    return yield* decide.apply(this, args);
  });
  // The scan makes it take two phases.
  const intrude = () =>
    db.transaction(async (tx) => {
      await tx.bucket("projects").put("new", { owner: "ann", number: await tx.bucket("0").count({ prefix: "x" }) });
    });
  let intruding: Promise<unknown> | undefined;
  // The newcomer is locked after the commit has listed its span, which would wait for that lock too.
  const { take } = LockSet.prototype;
  using _taking = spyOn(LockSet.prototype, "take").mockImplementationOnce(function* (this: LockSet, ...args) {
    intruding = Promise.resolve().then(intrude);
    yield (resume) => void locked.promise.then(() => resume());
    return yield* take.apply(this, args);
  });
  const counting = db.transaction(async (tx) => {
    const count = await tx
      .bucket("projects")
      .find({ where: { owner: "ann" } })
      .count();
    await tx.bucket("0").put("count", count);
    return count;
  });
  const resume = await locked.promise;
  await Promise.race([untilOneWaits(address), counting]).finally(resume);
  await intruding;
  expect(await counting).toBe(1);
});

test("queries compute the entries of an own write once, and again when it is replaced", async () => {
  await using db = await openProjects();
  using computed = spyOn(entryFormat, "entriesOf");
  await db.transaction(async (tx) => {
    const projects = tx.bucket("projects");
    const count = (owner: string) => projects.find({ where: { owner } }).count();
    for (let at = 0; at < 20; at++) {
      await projects.put(`p${at}`, { owner: "ann" });
      expect(await count("ann")).toBe(at + 1);
    }
    expect(computed).toHaveBeenCalledTimes(20);
    await projects.setPath("p0", "owner", "bob");
    await projects.delete("p1");
    expect([await count("ann"), await count("bob")]).toEqual([18, 1]);
    expect(computed).toHaveBeenCalledTimes(22);
  });
});

test("applying a commit passes no dead entry of a table that is older than the moment", async () => {
  await using db = await openProjects();
  const projects = db.bucket("projects");
  const keys = Array.from({ length: 500 }, (_, at) => `p${at}`);
  await projects.putMany(keys.map((key) => [key, { owner: "ann" }]));
  // The snapshot keeps the dead entries in the tables, as a follower has them that has not compacted yet.
  await using _snapshot = await db.snapshot();
  await projects.deleteMany(keys);
  await db.compact();
  using passed = spyOn(GapWalk.prototype, "pass");
  const { holdsSpan } = ShardIndexes.prototype;
  const passedCounts: number[] = [];
  using _ = spyOn(ShardIndexes.prototype, "holdsSpan").mockImplementation(function (this: ShardIndexes, ...args) {
    // A follower has not walked the range before, so it knows no gap.
    using _gaps = spyOn(KeyGaps.prototype, "endOf").mockReturnValue(null);
    passed.mockClear();
    const holds = holdsSpan.apply(this, args);
    passedCounts.push(passed.mock.calls.length);
    return holds;
  });
  await addCounted(db, { owner: "ann" }, "a");
  expect(passedCounts).toEqual([0]);
});

test("a walk that leaves out old tables hides none of their entries from later queries", async () => {
  await using db = await openProjects();
  const projects = db.bucket("projects");
  const keys = Array.from({ length: 200 }, (_, at) => `p${at}`);
  await projects.put("p50x", { owner: "ann" });
  await db.compact();
  await projects.putMany(keys.map((key) => [key, { owner: "ann" }]));
  await projects.deleteMany(keys);
  const { holdsSpan } = ShardIndexes.prototype;
  using _ = spyOn(ShardIndexes.prototype, "holdsSpan").mockImplementation(function (this: ShardIndexes, ...args) {
    using _gaps = spyOn(KeyGaps.prototype, "endOf").mockReturnValue(null);
    return holdsSpan.apply(this, args);
  });
  expect(await addCounted(db, { owner: "ann" }, "a")).toBe(1);
  expect(await projects.find({ where: { owner: "ann" } }).count()).toBe(2);
});
