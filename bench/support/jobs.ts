/** The load of job queues: one process adds jobs and completes them, by default 50 at once each. */
import { Queue, Worker } from "bullmq";
import type { Database } from "../../src/client.ts";
import { processorMicros } from "./processes.ts";
import type { Server } from "./servers.ts";
import type { Turn } from "./turns.ts";

const AT_ONCE = 50;

export interface JobLoad {
  readonly atOnce?: number;
  /** The workers divide the jobs that run at once among them. */
  readonly workerCount?: number;
  /** For the typed queue: each job is added in a transaction with a key of the bucket `orders`. */
  readonly isInTransaction?: boolean;
}

/** BullMQ. */
export async function runJobs(
  { ports, pids }: Pick<Server, "ports" | "pids">,
  jobCount: number,
  { atOnce = AT_ONCE, workerCount = 1 }: JobLoad = {},
): Promise<Turn> {
  const connection = { host: "127.0.0.1", port: ports[0] };
  const name = `bench-${ports[0]}`;
  const queue = new Queue(name, { connection, defaultJobOptions: { removeOnComplete: true } });
  const concurrency = Math.ceil(atOnce / workerCount);
  const workers = Array.from(
    { length: workerCount },
    () => new Worker(name, async () => "done", { connection, concurrency }),
  );
  await Promise.all(workers.map((worker) => worker.waitUntilReady()));
  const completed = Promise.withResolvers<void>();
  let leftCount = jobCount;
  for (const worker of workers) worker.on("completed", () => --leftCount === 0 && completed.resolve());
  const turn = await timed(pids, jobCount, atOnce, (mail) => queue.add("mail", mail), completed.promise);
  await Promise.all([...workers, queue].map((one) => one.close()));
  return turn;
}

/** The queue of the typed client, with one worker at each database. The time ends when the last job is removed. */
export async function runTypedJobs(
  databases: readonly Database[],
  pids: readonly number[],
  jobCount: number,
  { atOnce = AT_ONCE, isInTransaction = false }: JobLoad = {},
): Promise<Turn> {
  const db = databases[0]!;
  const queue = db.queue<Mail>("mail");
  if (isInTransaction) await db.buckets.create("orders", { placement: "single", ifAbsent: true });
  const { delayed } = await queue.counts();
  const seen = new Set<number>();
  const started = Promise.withResolvers<void>();
  const handle = async ({ value }: { value: Mail }): Promise<void> => {
    if (seen.has(value.number)) started.reject(new Error("a job has run twice"));
    if (seen.add(value.number).size === jobCount) started.resolve();
  };
  const options = { concurrency: Math.ceil(atOnce / databases.length), onError: started.reject };
  const workers = databases.map((one) => one.queue<Mail>(queue.name).work(handle, options));
  const withOrder = (mail: Mail) =>
    db.transaction((tx) =>
      Promise.all([tx.bucket("orders").put(`${mail.number}`, mail.number), tx.queue(queue).add(mail)]),
    );
  const completed = started.promise.then(() => Promise.all(workers.map((worker) => worker.close())));
  const turn = await timed(pids, jobCount, atOnce, isInTransaction ? withOrder : (mail) => queue.add(mail), completed);
  if (!Bun.deepEquals(await queue.counts(), { waiting: 0, delayed, running: 0, failed: 0 }))
    throw new Error("jobs are left in the queue");
  return turn;
}

interface Mail {
  readonly to: string;
  readonly number: number;
}

async function timed(
  pids: readonly number[],
  jobCount: number,
  atOnce: number,
  add: (mail: Mail) => Promise<unknown>,
  completed: Promise<unknown>,
): Promise<Turn> {
  const [beganMs, micros] = [performance.now(), processorMicros(pids)];
  let addedCount = 0;
  const adder = async (): Promise<void> => {
    while (addedCount++ < jobCount) await add({ to: "ada@example.com", number: addedCount });
  };
  await Promise.all([completed, ...Array.from({ length: atOnce }, adder)]);
  return {
    rate: (1000 * jobCount) / (performance.now() - beganMs),
    micros: (processorMicros(pids) - micros) / jobCount,
  };
}
