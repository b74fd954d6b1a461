/** The load of BullMQ: one process adds jobs and completes them, by default 50 at once each. */
import { Queue, Worker } from "bullmq";
import { processorMicros } from "./processes.ts";
import type { Server } from "./servers.ts";

const AT_ONCE = 50;

export async function runJobs({ ports, pids }: Pick<Server, "ports" | "pids">, jobCount: number, atOnce = AT_ONCE) {
  const connection = { host: "127.0.0.1", port: ports[0] };
  const name = `bench-${ports[0]}`;
  const queue = new Queue(name, { connection, defaultJobOptions: { removeOnComplete: true } });
  const worker = new Worker(name, async () => "done", { connection, concurrency: atOnce });
  await worker.waitUntilReady();
  const [beganMs, micros] = [performance.now(), processorMicros(pids)];
  const completed = Promise.withResolvers<void>();
  let [addedCount, completedCount] = [0, 0];
  worker.on("completed", () => ++completedCount === jobCount && completed.resolve());
  const add = async (): Promise<void> => {
    while (addedCount++ < jobCount) await queue.add("mail", { to: "ada@example.com", number: addedCount });
  };
  await Promise.all([completed.promise, ...Array.from({ length: atOnce }, add)]);
  const figures = {
    rate: (1000 * jobCount) / (performance.now() - beganMs),
    micros: (processorMicros(pids) - micros) / jobCount,
  };
  await Promise.all([worker.close(), queue.close()]);
  return figures;
}
