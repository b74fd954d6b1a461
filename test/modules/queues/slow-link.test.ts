/** The size of a take follows the link. The tests advance the monotonic clock instead of waiting. */
import { expect, spyOn, test } from "bun:test";
import { TypedQueue } from "../../../src/client/queues/typed-queue.ts";
import { WorkerLink } from "../../../src/client/queues/worker-link.ts";
import { bytes, open } from "../../../src/embedded.ts";

const LEASE_MS = 80_000_000;
/** Their alphabetical order is the reverse of their adds. */
const IDS = Array.from({ length: 40 }, (_, i) => `${99 - i}`);

/** A worker's link to 40 jobs of 100 KB. Each job of a reply takes `jobMs`, and Infinity loses the reply. */
async function linkTo(db) {
  const queue = db.queue("mail", { codec: bytes, leaseMs: LEASE_MS });
  for (const id of IDS) await queue.add(new Uint8Array(100_000), { id });
  const calls = TypedQueue.callsOf(queue);
  const link = new WorkerLink(calls, () => undefined);
  const inBucket = calls.inBucket.bind(calls);
  const take = async (jobMs) => {
    using stack = new DisposableStack();
    stack.use(spyOn(calls, "inBucket")).mockImplementation(async (...args) => {
      const reply = await inBucket(...args);
      if (jobMs === Infinity) throw new Error("timed out");
      const arrivedAt = performance.now() + jobMs * reply.jobs.length;
      stack.use(spyOn(performance, "now")).mockReturnValue(arrivedAt);
      return reply;
    });
    return (await link.exchange([], 50)).jobs.map(({ attempt }) => attempt);
  };
  return { queue, take };
}

test("a worker takes only as many large jobs as its link has carried in a part of the lease", async () => {
  await using db = await open({ path: ":memory:", timeoutMs: LEASE_MS });
  const { take } = await linkTo(db);
  const counts = [];
  for (const jobMs of [LEASE_MS / 4, LEASE_MS / 6, 0, LEASE_MS / 4, 0]) counts.push((await take(jobMs)).length);
  expect(counts).toEqual([1, 1, 2, 10, 1]);
});

test("after a timeout a take shrinks, and its other jobs keep their places and attempts", async () => {
  await using db = await open({ path: ":memory:", timeoutMs: LEASE_MS });
  const { queue, take } = await linkTo(db);
  await take(0);
  expect(await take(Infinity).catch(String)).toContain("timed out");
  expect((await queue.counts()).running).toBe(11);
  expect(await take(0)).toEqual([1]);
  const waiting = await Array.fromAsync(queue.list("waiting"), ({ id, attempt, error }) => [id, attempt, error]);
  expect(waiting).toEqual(IDS.slice(2).map((id) => [id, 0, undefined]));
  expect(await queue.get(IDS[1])).toMatchObject({ state: "running", error: undefined });
});
