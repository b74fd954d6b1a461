/** Job queues on real nodes: a worker and the leader are killed, and a single server restarts under its worker. */
import { afterEach, expect, test } from "bun:test";
import { join } from "node:path";
import { connect } from "../../src/client.ts";
import { until } from "../until.ts";
import { TestCluster } from "./test-cluster.ts";

const NONE = { waiting: 0, delayed: 0, running: 0, failed: 0 };
/** Only the killed worker has a short lease, so no other job needs a second attempt on a slow machine. */
const SHORT_LEASE_MS = 3000;
const JOB_COUNT = 60;
let cluster: TestCluster;

afterEach(() => cluster.stop());

const isEmpty = (queue) => until(async () => Bun.deepEquals(await queue.counts(), NONE));

test("every job has its effect once, although a worker and the leader are killed", async () => {
  cluster = await TestCluster.start({ nodes: 3, shards: 1 });
  await using db = await connect({ nodes: cluster.targets.split(","), timeoutMs: 60_000 });
  const mail = db.queue<number>("mail");
  const ids = [await mail.add(0)];
  const command = [process.execPath, join(import.meta.dir, "job-worker.ts"), cluster.targets, `${SHORT_LEASE_MS}`];
  await using doomed = Bun.spawn(command, { stdout: "pipe" });
  const { value: line } = await doomed.stdout.getReader().read();
  expect(new TextDecoder().decode(line).trim()).toBe(ids[0]);

  const attempts = new Map<string, number>();
  await using _worker = mail.work(
    (job) =>
      db.transaction(async (tx) => {
        attempts.set(job.id, job.attempt);
        await tx.bucket("0").increment(`sent ${job.value}`);
        await tx.queue(mail).finish(job);
      }),
    { concurrency: 4, onError: () => undefined },
  );
  const addInTransaction = (value: number) =>
    db.transaction(async (tx) => {
      await tx.bucket("0").increment(`ordered ${value}`);
      return tx.queue(mail).add(value);
    });
  const leader = await cluster.leader();
  let killed: Promise<unknown> | undefined;
  for (let value = 1; value < JOB_COUNT; value++) {
    const adding = value % 2 === 0 ? mail.add(value) : addInTransaction(value);
    if (value === JOB_COUNT / 2) {
      doomed.kill("SIGKILL");
      killed = cluster.kill(leader);
    }
    ids.push(await adding);
  }
  await killed;
  await isEmpty(mail);

  const counters = (name: string) => Promise.all(ids.map((_, value) => db.bucket("0").get(`${name} ${value}`)));
  expect(await counters("sent")).toEqual(ids.map(() => 1));
  expect(await counters("ordered")).toEqual(ids.map((_, value) => (value % 2 === 0 ? undefined : 1)));
  expect([...attempts.keys()].sort()).toEqual(ids.toSorted());
  expect(attempts.get(ids[0])).toBe(2);
});

// With a free slot the worker has a request open when the server dies. Without one, it sends the next in the outage.
test.each([1, 3])(
  "a worker with %d slots reports a restart, keeps its job, and runs the others",
  async (concurrency) => {
    cluster = await TestCluster.start({ nodes: 1, shards: 1 });
    await using db = await connect({ nodes: [cluster.targets], timeoutMs: 60_000 });
    const mail = db.queue<string>("mail", { leaseMs: 120_000 });
    const killed = Promise.withResolvers<void>();
    const runs: string[] = [];
    const errors = [];
    await using _worker = mail.work(
      ({ value, attempt }) => {
        runs.push(`${value} ${attempt}`);
        return killed.promise;
      },
      { concurrency, onError: (error) => errors.push(error.code) },
    );
    await mail.add("running");
    await until(() => runs.length === 1);
    await mail.add("delayed", { delayMs: 1000 });
    await cluster.kill(0);
    await until(() => mail.counts({ timeoutMs: 1 }).catch(({ message }) => message.includes("no node can be reached")));
    killed.resolve();
    await cluster.restart(0);
    await isEmpty(mail);
    await mail.add("later");
    await isEmpty(mail);
    expect(runs).toEqual(["running 1", "delayed 1", "later 1"]);
    expect(errors).toContain("UNAVAILABLE");
  },
);
