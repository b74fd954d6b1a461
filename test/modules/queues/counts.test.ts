/** The counts of a queue, which a shard keeps as it applies, against the jobs that are stored. */
import { expect, test } from "bun:test";
import { Random } from "../../../src/core/random.ts";
import { open } from "../../../src/embedded.ts";
import { temporaryDirectory } from "../../cli/run-main.ts";
import { holdTime, movableTime } from "../../held-time.ts";
import { longTest, scaled } from "../../scale.ts";
import { newSeed } from "../../seed.ts";
import { until } from "../../until.ts";

const STEP_MS = 1_000_000;
const STATES = ["waiting", "delayed", "running", "failed"];

async function listed(queue) {
  const counts = {};
  for (const state of STATES) counts[state] = (await Array.fromAsync(queue.list(state))).length;
  return counts;
}

const seed = newSeed();

test(`counts equal the lists after random adds, removals and passing time (seed ${seed})`, async () => {
  const time = movableTime();
  const random = new Random(seed);
  await using db = await open({ path: ":memory:", logLevel: "silent" });
  const queues = ["a", "ab"].map((name) => db.queue(name));
  for (let step = 0; step < scaled(1000); step++) {
    const queue = queues[random.below(2)];
    const id = `${random.below(30)}`;
    const choice = random.below(10);
    // No job becomes due between a count and its lists, because the test is far shorter than half a step.
    if (choice < 3) await queue.add(0, { id, delayMs: (random.below(4) + 0.5) * STEP_MS });
    else if (choice < 5) await queue.add(0, choice === 3 ? { id } : { id, at: random.below(1000) });
    else if (choice < 7) await queue.remove(id);
    else if (choice < 8) time.pass(STEP_MS);
    else expect(await queue.counts()).toEqual(await listed(queue));
  }
});

longTest("a count of several pages includes the writes during it, and the jobs that become due at once", async () => {
  const time = movableTime();
  using directory = temporaryDirectory();
  await using db = await open({ path: directory.path, logLevel: "silent", timeoutMs: 120_000 });
  const queue = db.queue("q");
  const add = (count, options) => Promise.all(Array.from({ length: count }, () => queue.add(0, options)));
  for (let i = 0; i < 20; i++) await add(1000, { delayMs: STEP_MS });
  const first = queue.counts();
  for (let i = 0; i < 10; i++) await Promise.all([add(10, {}), add(10, { delayMs: 3 * STEP_MS })]);
  await first;
  expect(await queue.counts()).toMatchObject({ waiting: 100, delayed: 20_100 });
  time.pass(2 * STEP_MS);
  expect(await queue.counts()).toMatchObject({ waiting: 20_100, delayed: 100 });
});

longTest(
  "after a restart, a job whose lease has ended counts as running while its worker may still report it",
  async () => {
    const time = movableTime();
    using directory = temporaryDirectory();
    const first = await open({ path: directory.path, logLevel: "silent" });
    const closed = Promise.withResolvers();
    await first.queue("q", { attempts: 1 }).add(0);
    first.queue("q").work(() => first.close().then(closed.resolve), { onError: () => undefined });
    await closed.promise;
    time.pass(STEP_MS);
    await using db = await open({ path: directory.path, logLevel: "silent" });
    const queue = db.queue("q");
    const held = holdTime();
    for (let i = 0; i < 5; i++) expect((await queue.add(i).then(() => queue.counts())).running).toBe(1);
    held.release();
    await until(async () => (await queue.counts()).failed === 1);
  },
);
