/**
 * BullMQ on one node and on three, beside Valkey with `appendfsync always`. One process adds jobs and completes them, 50
 * at once each. The figures are medians of alternating rounds.
 *
 *   bun bench/features/job-queue.ts [--rounds 7] [--jobs 3000] [--nodes 1,3]
 */
import { parseArgs } from "node:util";
import { Queue, Worker } from "bullmq";
import { processorMicros } from "../support/processes.ts";
import { type Server, startNodes, startRedis } from "../support/servers.ts";
import { printTable } from "../support/table.ts";
import { medians, takeTurns } from "../support/turns.ts";

const AT_ONCE = 50;
const WARM_UP_TURNS = 2;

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

if (import.meta.main) {
  const text = (value: string) => ({ type: "string", default: value }) as const;
  const { values } = parseArgs({ options: { rounds: text("7"), jobs: text("3000"), nodes: text("1,3") } });
  using valkey = await startRedis(Bun.which("valkey-server") ? "valkey-server" : "redis-server", true);
  const print = printTable("nodes", "jobs/s", "processor, µs", `${valkey.name}, jobs/s`, "ratio");
  const turn = (server: Server) => runJobs(server, Number(values.jobs));
  for (const nodes of values.nodes.split(",").map(Number)) {
    using own = await startNodes({ nodes });
    await takeTurns([own, valkey], WARM_UP_TURNS, turn);
    const [ours, theirs] = (await takeTurns([own, valkey], Number(values.rounds), turn)).map(medians);
    print(nodes, ours.rate, ours.micros, theirs.rate, ours.rate / theirs.rate);
  }
}
