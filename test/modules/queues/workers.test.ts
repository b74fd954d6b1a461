/** How a worker closes, in which context its handlers run, and how it spreads and reports failures. */
import { afterAll, describe, expect, spyOn, test } from "bun:test";
import { join } from "node:path";
import { LeasedJob } from "../../../src/client/queues/lease.ts";
import { TypedQueue } from "../../../src/client/queues/typed-queue.ts";
import { connect, open, PermanentJobError, ShuttingDownError } from "../../../src/embedded.ts";
import { temporaryDirectory } from "../../cli/run-main.ts";
import { longTest } from "../../scale.ts";
import { until } from "../../until.ts";
import { tenantsSeen } from "./tenant-contexts.ts";

const db = await open({ path: ":memory:" });
const { client } = await db.serve({ client: "127.0.0.1:0" });
afterAll(() => db.close());

const NONE = { waiting: 0, delayed: 0, running: 0, failed: 0 };
const HOUR_MS = 3_600_000;
const NEVER = new Promise(() => {});

const reaches = (queue, counts) => until(async () => Bun.deepEquals(await queue.counts(), { ...NONE, ...counts }), 2);
const aborted = ({ signal }) => new Promise((resolve) => signal.addEventListener("abort", resolve));
const finish = (database, queue, job) => database.transaction((tx) => tx.queue(queue).finish(job));

/** Adds one job for each handler, with its name as the id, and resolves when all of them run. */
async function running(queue, handlers) {
  const ids = Object.keys(handlers);
  for (const id of ids) await queue.add(null, { id });
  const jobs = {};
  const errors = [];
  const worker = queue.work(
    (job) => {
      jobs[job.id] = job;
      return handlers[job.id](job);
    },
    { concurrency: ids.length, onError: (error) => errors.push(error) },
  );
  await until(() => ids.every((id) => id in jobs), 1);
  return { worker, jobs, errors };
}

async function statesOf(queue, ids) {
  const jobs = await Promise.all(ids.map((id) => queue.get(id)));
  return jobs.map((job) => (job === undefined ? "gone" : `${job.state} ${job.attempt}`));
}

/** The handlers that end when their signal aborts, and the states in which they must leave their jobs. */
const obedient = (database, queue) => ({
  returns: aborted,
  throws: (job) => aborted(job).then(() => job.signal.throwIfAborted()),
  "throws for good": (job) => aborted(job).then(() => Promise.reject(new PermanentJobError("aborted"))),
  "finishes before": (job) => Promise.all([aborted(job), finish(database, queue, job)]),
  "finishes after": (job) => aborted(job).then(() => finish(database, queue, job)),
});
const OBEDIENT_IDS = Object.keys(obedient(null, null));
const OBEDIENT_STATES = ["waiting 0", "waiting 0", "waiting 0", "gone", "gone"];

describe("closing", () => {
  test("after the timeout, a handler that ends gives back its job and its attempt, unless it has finished", async () => {
    const queue = db.queue("deployed", { attempts: 1 });
    const { worker, jobs, errors } = await running(queue, obedient(db, queue));
    await worker.close({ timeoutMs: 0 });
    await reaches(queue, { waiting: 3 });
    expect([await statesOf(queue, OBEDIENT_IDS), errors]).toEqual([OBEDIENT_STATES, []]);
    expect(jobs.returns.signal.reason).toBeInstanceOf(ShuttingDownError);
  });

  test("a handler that ends before the timeout has its usual outcome", async () => {
    const queue = db.queue("in time", { attempts: 1 });
    const { promise, resolve } = Promise.withResolvers();
    const { worker, jobs } = await running(queue, { done: () => promise, fails: () => promise.then(JSON.parse) });
    const closed = worker.close({ timeoutMs: HOUR_MS });
    resolve();
    await closed;
    expect([await statesOf(queue, ["done", "fails"]), jobs.done.signal.aborted]).toEqual([["gone", "failed 1"], false]);
  });

  test("the earliest timeout of several closes holds, and ends all of them", async () => {
    const queue = db.queue("closed thrice");
    const { worker } = await running(queue, { a: aborted });
    await Promise.all([worker.close(), worker.close({ timeoutMs: HOUR_MS }), worker.close({ timeoutMs: 1.5 })]);
    await reaches(queue, { waiting: 1 });
  });

  test("as a callback, close ignores its argument, and an invalid timeout closes nothing", async () => {
    const queue = db.queue("callback");
    const { promise, resolve } = Promise.withResolvers();
    const { worker, jobs } = await running(queue, { a: () => promise });
    for (const timeoutMs of [-1, "5", Number.NaN, Infinity])
      await expect(worker.close({ timeoutMs })).rejects.toThrow("timeoutMs");
    resolve();
    await queue.add(null, { id: "a second" });
    await until(() => jobs["a second"], 1);
    const event = new Event("abort");
    await Promise.all(["SIGTERM", 0, null, event, [1], new Error()].map(worker.close.bind(worker)));
    await expect(Promise.try(() => worker.close({ graceMs: 1 }))).rejects.toThrow("no option 'graceMs'");
  });

  longTest("a handler that ignores its signal keeps its lease, and may still end its job later", async () => {
    const queue = db.queue("stubborn", { leaseMs: HOUR_MS });
    const { promise, resolve } = Promise.withResolvers();
    const late = { returns: () => promise, finishes: (job) => promise.then(() => finish(db, queue, job)) };
    const { worker, errors } = await running(queue, { hangs: () => NEVER, ...late });
    await worker.close({ timeoutMs: 0 });
    expect(await queue.counts()).toEqual({ ...NONE, running: 3 });
    resolve();
    await reaches(queue, { waiting: 1, running: 1 });
    expect(await statesOf(queue, ["hangs", "returns", "finishes"])).toEqual(["running 1", "waiting 0", "gone"]);
    expect(errors).toEqual([]);
  });

  longTest("a close with a timeout ends although the database does not answer", async () => {
    const queue = db.queue("unanswered");
    const { worker } = await running(queue, { a: aborted });
    const { promise, reject } = Promise.withResolvers();
    using _ = spyOn(TypedQueue.callsOf(queue), "inBucket").mockReturnValue(promise);
    await worker.close({ timeoutMs: 0 });
    reject(new Error("no answer"));
  });

  longTest("closing a client gives back the jobs of the handlers that obey, which may still use it", async () => {
    const closing = await connect({ nodes: [client], timeoutMs: 1000 });
    const queue = closing.queue("client", { attempts: 1 });
    const { errors } = await running(queue, { ...obedient(closing, queue), hangs: () => NEVER });
    await closing.close();
    expect(await statesOf(db.queue("client"), [...OBEDIENT_IDS, "hangs"])).toEqual([...OBEDIENT_STATES, "running 1"]);
    expect(errors).toEqual([]);
  });

  longTest("closing an embedded database stores the jobs that were given back", async () => {
    using directory = temporaryDirectory();
    const closing = await open({ path: directory.path, timeoutMs: 1000 });
    const queue = closing.queue("mail", { attempts: 1 });
    await running(queue, obedient(closing, queue));
    await closing.close();
    await using opened = await open({ path: directory.path });
    expect(await statesOf(opened.queue("mail"), OBEDIENT_IDS)).toEqual(OBEDIENT_STATES);
  });
});

describe("the asynchronous context", () => {
  test("each handler starts in the context of the call of work", async () => {
    expect(await tenantsSeen(db, "bun")).toEqual({ "in a context": ["of work"], "in none": [null] });
  });

  longTest("the same holds on Node", async () => {
    using directory = temporaryDirectory();
    const [entry, bundle] = ["main.ts", "main.mjs"].map((name) => join(directory.path, name));
    await Bun.write(
      entry,
      `import { connect } from ${JSON.stringify(join(import.meta.dir, "../../../src/client.ts"))};
      import { tenantsSeen } from ${JSON.stringify(join(import.meta.dir, "tenant-contexts.ts"))};
      const db = await connect({ nodes: [process.argv[2]] });
      console.log(JSON.stringify(await tenantsSeen(db, "node")));
      await db.close();`,
    );
    await Bun.$`${process.execPath} build ${entry} --target node --outfile ${bundle}`.quiet();
    expect(await Bun.$`node ${bundle} ${client}`.json()).toEqual({ "in a context": ["of work"], "in none": [null] });
  });
});

describe("failures", () => {
  test("without onError, each worker warns of its first job that fails for good", async () => {
    using warnings = spyOn(process, "emitWarning").mockImplementation(() => undefined);
    const queue = db.queue("warned", { attempts: 2, backoffMs: 0 });
    const handler = async (job) => {
      if (job.value === "finished") await finish(db, queue, job);
      if (job.value !== "recovers" || job.attempt === 1) throw new RangeError(job.value);
    };
    let failed = 0;
    for (const options of [{}, {}, { onError: () => undefined }]) {
      await using _worker = queue.work(handler, options);
      await queue.add("recovers");
      await db.queue(queue.name, { attempts: 1 }).add("finished");
      await reaches(queue, { failed });
      for (const _ of [1, 2]) await queue.add("broken");
      failed += 2;
      await reaches(queue, { failed });
    }
    const warning = [expect.stringMatching(/queue 'warned' has failed for good.*RangeError: broken/)];
    expect(warnings.mock.calls).toEqual([warning, warning]);
  });

  test("a worker also warns of a last attempt that outlasts its lease, but not of a removed job", async () => {
    using warnings = spyOn(process, "emitWarning").mockImplementation(() => undefined);
    const queue = db.queue("outlasted", { attempts: 1, leaseMs: HOUR_MS });
    for (const id of ["removed", "outlasts"]) await queue.add(null, { id });
    await using _worker = queue.work(async (job) => {
      await queue.remove(job.id);
      if (job.id === "outlasts") LeasedJob.leaseOf(job).renewedAt -= HOUR_MS;
    });
    expect(await until(() => warnings.mock.calls[0], 2)).toEqual([expect.stringMatching(/"outlasts" .* for good/)]);
  });

  test.each([
    [100_000, 25_000],
    [HOUR_MS, 60_000],
  ])("a backoff of %d ms gets up to %d ms more, at random", async (backoffMs, extraMsMax) => {
    const queue = db.queue(`spread ${backoffMs}`, { backoffMs });
    await Promise.all(Array.from({ length: 200 }, () => queue.add(null)));
    using requests = spyOn(TypedQueue.callsOf(queue), "request");
    await using _worker = queue.work(() => Promise.reject(new Error("outage")), { concurrency: 200 });
    await reaches(queue, { delayed: 200 });
    const extras = requests.mock.calls.flatMap(([{ reports = [] }]) => reports.map((one) => one.delayMs - backoffMs));
    const quarters = new Set(extras.map((extraMs) => Math.floor((4 * extraMs) / (extraMsMax + 1))));
    expect([...quarters].sort()).toEqual([0, 1, 2, 3]);
  });
});
