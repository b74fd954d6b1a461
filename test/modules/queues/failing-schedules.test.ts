/** The failed jobs of schedules in a bucket with a quota. */
import { expect, test } from "bun:test";
import { PermanentJobError } from "../../../src/client/errors.ts";
import { longTest } from "../../scale.ts";
import { QUIET, simulated, sleep } from "./simulated-queue.ts";

const EVERY_MS = 100;
const failedIds = (queue) => Array.fromAsync(queue.list("failed"), ({ id }) => id);

/** Starts a worker that fails every job, and returns the ids of those jobs. */
function failAll(queue, message = "no") {
  const ids = [];
  const fail = ({ id }) => {
    ids.push(id);
    throw new PermanentJobError(message);
  };
  return { ids, worker: queue.work(fail, QUIET) };
}

async function untilFailed({ ids }, count: number): Promise<void> {
  for (let left = 2 * count; ids.length < count && left > 0; left--) await sleep(EVERY_MS);
  expect(ids.length).toBeGreaterThanOrEqual(count);
}

longTest.each([
  ["keys", { quotaKeys: 300 }, null, "no"],
  ["bytes, filled by values", { quotaBytes: 100_000 }, "v".repeat(1000), "no"],
  ["bytes, filled by errors", { quotaBytes: 100_000 }, null, "e".repeat(1000)],
])("a failing schedule stops neither itself nor its neighbours under a quota of %s", (_, quota, value, message) =>
  simulated(async ({ db }) => {
    await db.buckets.create("queues", { queues: true, ...quota });
    const queue = db.queue("reports");
    await queue.schedule("sweep", value, { everyMs: EVERY_MS });
    const failing = failAll(queue, message);
    await untilFailed(failing, 35);
    expect((await failedIds(queue)).slice(0, 30)).toEqual(failing.ids.slice(0, 30));
    let mostFailed = 0;
    for (let count = 40; count <= 130; count += 5) {
      await untilFailed(failing, count);
      mostFailed = Math.max(mostFailed, (await queue.counts()).failed);
    }
    expect(mostFailed).toBeLessThanOrEqual(52);
    await failing.worker.close();
    expect((await failedIds(queue)).slice(-20)).toEqual(failing.ids.slice(-20));
    await db.queue("mail").add("passes");
  }),
);

longTest.each([{ quotaKeys: 150 }, { quotaBytes: 9_000 }])(
  "a quota %j that is full already gets room, and only the jobs of schedules are removed",
  (quota) =>
    simulated(async ({ db, setClocks }) => {
      const queue = db.queue("reports");
      const own = ["sweep@version 1", "sweep@x@2020-01-01T00:00:00.000Z", "other@2020-01-01T00:00:00.000Z"];
      for (const id of own) await queue.add(0, { id });
      setClocks("2031-03-10T12:00:00Z");
      await queue.schedule("sweep", null, { everyMs: EVERY_MS });
      const failing = failAll(queue);
      await untilFailed(failing, 50);
      // The last jobs are not those with the highest ids.
      setClocks("2031-03-10T11:00:00Z");
      await untilFailed(failing, 60);
      // No further time of the schedule comes, and no further job fails.
      await queue.schedule("sweep", null, { cron: "0 3 * * *" });
      await sleep(500);
      expect(await failedIds(queue)).toEqual(failing.ids);
      await db.buckets.alter("queues", quota);
      await sleep(1000);
      expect(await failedIds(queue)).toEqual([...own, ...failing.ids.slice(-20)]);
      await db.queue("mail").add("passes");
    }, "a follower"),
);

test("the jobs of a schedule that have not failed are neither removed nor counted among the last ones", () =>
  simulated(async ({ db }) => {
    const queue = db.queue("reports");
    const idAt = (year: number): string => `sweep@${year}-01-01T00:00:00.000Z`;
    await queue.schedule("sweep", null, { cron: "0 3 1 1 *" });
    await Promise.all(Array.from({ length: 22 }, (_, i) => queue.add(0, { id: idAt(1990 + i) })));
    const failing = failAll(queue);
    await untilFailed(failing, 22);
    await failing.worker.close();
    await queue.add(0, { id: idAt(1980) });
    await queue.add(0, { id: idAt(2020), delayMs: 60_000 });
    await db.buckets.alter("queues", { quotaKeys: 80 });
    await sleep(1000);
    expect(await queue.counts()).toMatchObject({ waiting: 1, delayed: 1, failed: 20 });
  }));

longTest("the jobs of other queues count towards the half, but only while they exist", () =>
  simulated(async ({ db }) => {
    await db.buckets.create("queues", { queues: true, quotaKeys: 600 });
    const [queue, mail] = [db.queue("reports"), db.queue("mail")];
    const fill = () => Promise.all(Array.from({ length: 110 }, (_, i) => mail.add(i)));
    await fill();
    await mail.clear();
    await queue.schedule("sweep", null, { everyMs: EVERY_MS });
    const failing = failAll(queue);
    await untilFailed(failing, 30);
    await failing.worker.close();
    await sleep(500);
    expect(await failedIds(queue)).toEqual(failing.ids);
    await fill();
    await sleep(500);
    expect(await failedIds(queue)).toEqual(failing.ids.slice(-20));
  }),
);
