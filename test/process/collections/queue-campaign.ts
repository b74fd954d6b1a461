/**
 * BullMQ on a real cluster while the leader of its queue is killed. The clients know the nodes as Sentinels, so they
 * find another one by themselves.
 */
import { Queue, Worker } from "bullmq";
import type { TestCluster } from "../test-cluster.ts";

export interface CampaignShape {
  readonly jobCount: number;
  readonly killCount: number;
  /** How many jobs are added, and how many are processed, at once. */
  readonly concurrency: number;
  /**
   * After this time BullMQ runs a job again whose worker has not heard that it took it. Without it, all options of
   * BullMQ have their defaults.
   */
  readonly stalledMs?: number;
}

export interface CampaignOutcome {
  readonly answeredCount: number;
  /** The adds that failed or had an unknown outcome. They were not repeated. */
  readonly unansweredCount: number;
  /** The jobs whose add was answered, and that are not among the completed ones. */
  readonly missing: readonly string[];
  /** BullMQ promises that a job runs at least once. */
  readonly repeatedCount: number;
  readonly errors: ReadonlyMap<string, number>;
}

const POLL_MS = 50;

export async function runCampaign(cluster: TestCluster, shape: CampaignShape): Promise<CampaignOutcome> {
  const { jobCount, killCount, concurrency, stalledMs } = shape;
  const sentinels = cluster.clientPorts.map((port) => ({ host: "127.0.0.1", port }));
  const through = (first: number) => ({
    name: "mymaster",
    sentinels: [...sentinels.slice(first), ...sentinels.slice(0, first)],
  });
  const errors = new Map<string, number>();
  const note = ({ message }: Error): null => {
    const cause = message.replace(/\d+/g, "N").slice(0, 100);
    errors.set(cause, (errors.get(cause) ?? 0) + 1);
    return null;
  };
  const runs = new Map<string, number>();
  const work = async ({ id }): Promise<void> => void runs.set(id, (runs.get(id) ?? 0) + 1);
  const timing =
    stalledMs === undefined
      ? {}
      : { lockDuration: stalledMs, stalledInterval: stalledMs, maxStalledCount: 10, runRetryDelay: 100 };
  const workers = cluster.nodes.map((node) =>
    new Worker("jobs", work, { connection: through(node), concurrency: Math.ceil(concurrency / 3), ...timing }).on(
      "error",
      note,
    ),
  );
  const queue = new Queue("jobs", { connection: through(0) }).on("error", note);
  const answered: string[] = [];
  let [addCount, killedCount] = [0, 0];
  const produce = async (): Promise<void> => {
    // Jobs are added until the last kill is over, however fast the cluster is.
    while (answered.length < jobCount || killedCount < killCount) {
      const job = await queue.add("job", { number: ++addCount }).catch(note);
      if (job === null) await Bun.sleep(POLL_MS);
      else answered.push(job.id);
    }
  };
  const kill = async (): Promise<void> => {
    for (; killedCount < killCount; killedCount++) {
      while (answered.length < (jobCount * (killedCount + 1)) / (killCount + 1)) await Bun.sleep(1);
      const leader = await cluster.leader(killedCount % cluster.shardCount);
      await cluster.kill(leader);
      await cluster.leader(killedCount % cluster.shardCount);
      await cluster.restart(leader);
    }
  };
  await Promise.all([kill(), ...Array.from({ length: concurrency }, produce)]);
  const unfinished = () => queue.getJobCountByTypes("waiting", "active", "delayed").catch(note);
  while ((await unfinished()) !== 0) await Bun.sleep(POLL_MS);
  const completed = new Set(await queue.getRanges(["completed"], 0, -1));
  for (const { failedReason } of await queue.getFailed()) note(new Error(`a job has failed: ${failedReason}`));
  await Promise.all([queue.close(), ...workers.map((worker) => worker.close())]);
  return {
    answeredCount: answered.length,
    unansweredCount: addCount - answered.length,
    missing: answered.filter((id) => !completed.has(id) || !runs.has(id)),
    repeatedCount: [...runs.values()].filter((count) => count > 1).length,
    errors,
  };
}
