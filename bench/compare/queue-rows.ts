/** The rows of the typed client's job queue, beside BullMQ on the peers. */
import type { Database } from "../../src/client.ts";
import { connect, open } from "../../src/embedded.ts";
import type { JobLoad } from "../support/jobs.ts";
import { scratchDirectory } from "../support/processes.ts";
import { type Server, startNodes } from "../support/servers.ts";
import { respPeers } from "./contestant.ts";
import { measureRates } from "./rates.ts";
import { type Plan, type Row, type Suite, scaled } from "./row.ts";

interface QueueRow extends Row, JobLoad {
  readonly isEmbedded?: true;
  /** The jobs that wait for tomorrow in the same queue. The peers have none. */
  readonly delayedCount?: number;
}

const JOBS_PER_SECOND = 6_000;
const TIMEOUT_MS = 60_000;
const DAY_MS = 86_400_000;
const ADDED_AT_ONCE = 1_000;

export const QUEUES: Suite<QueueRow> = {
  rows: [
    { name: "queue", work: "jobs of the typed queue, added and completed, 50 at once", unit: "/s", goal: 2.5 },
    {
      name: "queue-embedded",
      work: "jobs of the typed queue, embedded, beside BullMQ",
      unit: "/s",
      goal: 3,
      isEmbedded: true,
    },
    { name: "queue-workers", work: "the same on a server, with four workers", unit: "/s", goal: 2.5, workerCount: 4 },
    {
      name: "queue-transactions",
      work: "one worker, adds in transactions",
      unit: "/s",
      goal: 1,
      isInTransaction: true,
    },
    { name: "queue-backlog", work: "one worker, a million delayed jobs", unit: "/s", delayedCount: 1_000_000 },
  ],
  async *run(selected, plan) {
    const { runJobs, runTypedJobs } = await import("../support/jobs.ts");
    const jobCount = Math.ceil(JOBS_PER_SECOND * plan.seconds);
    for (const row of selected) {
      await using started = new AsyncDisposableStack();
      const [own, databases] = await startOwn(row, plan, started);
      if (row.delayedCount !== undefined) await addDelayed(databases[0]!, scaled(row.delayedCount, plan));
      const servers = [own];
      // Kvrocks announces itself as Redis 4, which BullMQ refuses.
      const peers = new Set([...plan.peers].filter((peer) => peer !== "kvrocks"));
      for (const start of respPeers({ ...plan, peers }, true)) servers.push(started.use(await start()));
      yield await measureRates(row, servers, plan, (server) =>
        server === own ? runTypedJobs(databases, own.pids, jobCount, row) : runJobs(server, jobCount, row),
      );
    }
  },
};

/** Returns the server, and a database for each worker. */
async function startOwn(row: QueueRow, plan: Plan, started: AsyncDisposableStack): Promise<[Server, Database[]]> {
  if (row.isEmbedded) {
    const directory = started.use(scratchDirectory());
    const db = started.use(await open({ path: directory.path, timeoutMs: TIMEOUT_MS }));
    return [{ name: "EnvelopeDB", protocol: "resp", ports: [], pids: [process.pid], [Symbol.dispose]() {} }, [db]];
  }
  const nodes = started.use(await startNodes({ flags: plan.nodeFlags }));
  const databases: Database[] = [];
  while (databases.length < (row.workerCount ?? 1))
    databases.push(started.use(await connect({ nodes: [`127.0.0.1:${nodes.ports[0]}`], timeoutMs: TIMEOUT_MS })));
  return [nodes, databases];
}

async function addDelayed(db: Database, count: number): Promise<void> {
  const queue = db.queue("mail");
  for (let added = 0; added < count; added += ADDED_AT_ONCE)
    await Promise.all(Array.from({ length: ADDED_AT_ONCE }, (_, i) => queue.add(i, { delayMs: DAY_MS + added })));
}
