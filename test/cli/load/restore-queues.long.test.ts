/** A restore under running workers, and the settings that a restore must know. */
import { expect, spyOn, test } from "bun:test";
import { encode } from "@msgpack/msgpack";
import { RestorePoint } from "../../../src/cli/backup/restore-point.ts";
import { Rounds } from "../../../src/cli/load/rounds.ts";
import { ClusterLink } from "../../../src/cli/resp/cluster-link.ts";
import { EnvelopeError } from "../../../src/core/errors.ts";
import { isTimerKey } from "../../../src/record/schedule-format.ts";
import { bucketOfRow } from "../../../src/tools/backup/saved-buckets.ts";
import { until } from "../../until.ts";
import { contents, serve } from "../import/served-database.ts";
import { temporaryDirectory } from "../run-main.ts";

const NONE = { waiting: 0, delayed: 0, running: 0, failed: 0 };
const USERS = Array.from({ length: 50 }, (_, i) => `user ${i}`);
/** One name sorts before that of the bucket `queues`, and one after it. */
const BALANCES = ["accounts", "users"];

/** A database with a job for each user, which credits the user in both buckets of balances. */
async function start() {
  const stack = new AsyncDisposableStack();
  const { path } = stack.use(temporaryDirectory());
  const served = stack.use(await serve({ logLevel: "silent", shards: 2 }));
  const db = served.database;
  const queue = db.queue<string>("credits", { backoffMs: 0, attempts: 1000 });
  for (const name of BALANCES) {
    await db.buckets.create(name);
    await Promise.all(USERS.map((user) => db.bucket(name).put(user, 0)));
  }
  const addJobs = (users = USERS) => Promise.all(users.map((user) => queue.add(user)));
  const credit = (job) =>
    db.transaction(async (tx) => {
      for (const name of BALANCES) await tx.bucket(name).increment(job.value);
      await tx.queue(queue).finish(job);
    });
  const drained = () => until(async () => Bun.deepEquals(await queue.counts(), NONE), 2);
  const balances = async () => {
    await drained();
    return new Set(await Promise.all(BALANCES.flatMap((name) => USERS.map((user) => db.bucket(name).get(user)))));
  };
  const run = async (...args) => expect(await served.cli(...args)).toMatchObject({ code: 0 });
  const restore = (...flags) => served.cli("restore", path, ...flags);
  return Object.assign(stack, { db, ask: served.ask, path, queue, addJobs, credit, drained, balances, run, restore });
}

/** Runs `act` whenever the restore has read all saved writes of a bucket once more, and may still be sending them. */
function afterEachWalk(act) {
  const { writes } = RestorePoint.prototype;
  return spyOn(RestorePoint.prototype, "writes").mockImplementation(async function* (space) {
    yield* writes.call(this, space);
    await act();
  });
}

const WAYS = [
  ["a whole restore", []],
  ["a restore of chosen buckets", ["queues", ...BALANCES].flatMap((name) => ["--bucket", name])],
  ["a restore to a moment", ["--to-time", "latest"]],
];

async function save(one, flags) {
  await one.addJobs(USERS.slice(0, 25));
  const isArchived = flags.includes("--to-time");
  if (isArchived) await one.run("backup", "archive", one.path);
  await one.addJobs(USERS.slice(25));
  await one.run("backup", ...(isArchived ? ["archive"] : []), one.path);
}

test.each(WAYS)("%s under a worker has the effect of each job once", async (_, flags) => {
  await using one = await start();
  await save(one, flags);
  await using _worker = one.queue.work(one.credit, { concurrency: 10, onError: () => undefined });
  await one.drained();
  // The worker is faster than the restore.
  using _walks = afterEachWalk(one.drained);
  expect(await one.restore("--replace", ...flags)).toMatchObject({ code: 0 });
  expect(await one.balances()).toEqual(new Set([1]));
});

test.each(WAYS)("in %s, the jobs of a backlog do not credit the restored buckets", async (_, flags) => {
  await using one = await start();
  await save(one, flags);
  await one.db.bucket("accounts").put("not saved", 0);
  const accountsRestored = Promise.withResolvers();
  const handler = (job) => accountsRestored.promise.then(() => one.credit(job));
  await using _worker = one.queue.work(handler, { concurrency: 10, onError: () => undefined });
  using _walks = afterEachWalk(async () => {
    if ((await one.db.buckets.count("accounts")) !== USERS.length) return;
    accountsRestored.resolve();
    await one.drained();
  });
  expect(await one.restore("--replace", ...flags).finally(accountsRestored.resolve)).toMatchObject({ code: 0 });
  expect(await one.balances()).toEqual(new Set([1]));
});

test.each(WAYS)("%s brings back a schedule, whose timer follows all other keys", async (_, flags) => {
  await using one = await start();
  const ticks = one.db.queue("ticks");
  await ticks.schedule("often", "tick", { everyMs: 10 });
  await save(one, flags);
  await ticks.unschedule("often");
  await ticks.clear();
  const values = [];
  await using _worker = ticks.work(({ value }) => values.push(value), { onError: () => undefined });
  const steps = [];
  const { push, drained } = Rounds.prototype;
  using _pushes = spyOn(Rounds.prototype, "push").mockImplementation(function (write, done) {
    steps.push(isTimerKey(write.key) ? "timer" : "other");
    return push.call(this, write, done);
  });
  using _waits = spyOn(Rounds.prototype, "drained").mockImplementation(function () {
    steps.push("wait");
    return drained.call(this);
  });
  expect(await one.restore("--replace", ...flags)).toMatchObject({ code: 0 });
  expect(steps.join(" ")).toMatch(/^(other |wait )+wait (timer )+(wait ?)+$/);
  await until(() => values.length > 2, 2);
  expect(await ticks.schedules()).toMatchObject([{ name: "often", value: "tick", everyMs: 10 }]);
});

test("a job finds the restored libraries, numbers, and ids in other buckets for queues", async () => {
  await using one = await start();
  const { db, ask, queue } = one;
  const other = db.queue("other", { bucket: "zzz" });
  await other.add("saved", { id: "a" });
  await queue.add("");
  await ask("FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('seven', function() return 7 end)");
  await ask("BUCKET", "NUMBER", "users", "3");
  await one.run("backup", one.path);
  await queue.clear();
  await ask("FUNCTION", "FLUSH");
  await ask("BUCKET", "NUMBER", "0", "3");
  const seen = [];
  await using _worker = queue.work(async () => {
    await ask("SELECT", "3");
    seen.push(await ask("FCALL", "seven", "0"), await ask("DBSIZE"), await other.add("new", { id: "a" }));
  });
  using _walks = afterEachWalk(one.drained);
  expect(await one.restore("--replace")).toMatchObject({ code: 0 });
  await one.drained();
  expect(seen).toEqual(["7", "50", null]);
});

test("the jobs are restored although the libraries are refused", async () => {
  await using one = await start();
  const load = (name) =>
    one.ask("FUNCTION", "LOAD", `#!lua name=${name}\nredis.register_function('f', function() end)`);
  await one.addJobs();
  await load("saved");
  await one.run("backup", one.path);
  await one.ask("FUNCTION", "FLUSH");
  await load("present");
  expect(await one.restore("--replace")).toMatchObject({ code: 1, err: expect.stringContaining("All buckets are") });
  expect(await one.queue.counts()).toEqual({ ...NONE, waiting: USERS.length });
});

test("an empty bucket for queues gets no note, and its replacement is recognised after a lost reply", async () => {
  await using one = await start();
  await one.addJobs();
  await one.run("backup", one.path, "--bucket", "queues");
  await one.queue.clear();
  const { change } = ClusterLink.prototype;
  using _ = spyOn(ClusterLink.prototype, "change").mockImplementation(async function (bucket, words, hasArrived) {
    const reply = await change.call(this, bucket, words, hasArrived);
    if (words[1] === "REPLACE" && !(await hasArrived())) throw new EnvelopeError("UNKNOWN_OUTCOME", "no reply");
    return reply;
  });
  expect(await one.restore()).toMatchObject({ code: 0, out: expect.not.stringContaining("without keys") });
});

/** Expects that the restore of `users` is refused and changes no bucket, and that other buckets can be restored. */
async function expectRefusal(one, words) {
  await one.db.bucket("accounts").put("later", 1);
  const state = async () => [await one.db.buckets.list(), await contents(one.db, "accounts")];
  const before = await state();
  const { code, err } = await one.restore("--replace");
  expect([code, err, await state()]).toEqual([1, expect.stringMatching(words), before]);
  expect(await one.restore("--replace", "--bucket", "accounts")).toMatchObject({ code: 0 });
}

test.each([
  [{ colour: "red" }, /users has the setting colour, which this tool/],
  [{ integrity: "later" }, /users has the setting integrity later, which this tool/],
])("a backup of a later release with %j is refused before anything changes", async (settings, words) => {
  await using one = await start();
  await one.run("backup", one.path);
  const { catalog } = RestorePoint.prototype;
  using _ = spyOn(RestorePoint.prototype, "catalog").mockImplementation(async function () {
    return (await catalog.call(this)).map((row) => {
      const { name, profile, ...entry } = bucketOfRow(row) ?? {};
      return name === "users" ? { ...row, value: encode({ ...entry, profile: { ...profile, ...settings } }) } : row;
    });
  });
  await expectRefusal(one, words);
});
