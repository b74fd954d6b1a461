/**
 * A job queue. Workers wait in BLMOVE, and complete a job with a script that counts it in a hash. Each accepted job
 * must be completed exactly once, and a refused one never. A job that was handed out twice is counted twice.
 */
import { Resp } from "../ports.ts";
import type { Outcome, Run, Step, Workload } from "../run.ts";

const COMPLETE = `
  if redis.call('lrem', KEYS[1], 1, ARGV[1]) == 0 then return 0 end
  return redis.call('hincrby', KEYS[2], ARGV[1], 1)`;
/** The producer waits for the workers and checks the jobs after so many. */
const ROUND_JOBS = 10;
const WORKING = ["working:1", "working:2"];

export function jobs(run: Run): Workload {
  const producer = new Resp(run, "plain");
  /** The fates of this round's jobs, and the unknown jobs of earlier rounds that have not shown up. */
  const open = new Map<string, Outcome<unknown>["fate"]>();
  let jobCount = 0;

  const worker = (list: string): Step => {
    const resp = new Resp(run, "plain");
    return async () => {
      const outcome = await run.attempt("a worker", async () => {
        // A move whose reply was lost has left its job in the worker's list.
        const job =
          (await resp.ask("LINDEX", list, "0")) ?? (await resp.ask("BLMOVE", "queue", list, "LEFT", "RIGHT", "1"));
        if (job !== null) await resp.ask("EVAL", COMPLETE, "2", list, "completed", job as string);
      });
      return outcome.fate === "done";
    };
  };
  const workers = WORKING.map(worker);

  const checkRound = async (): Promise<void> => {
    let completed: string[] = [];
    const isDrained = async (): Promise<boolean> => {
      if (run.isStopping) await Promise.all(workers.map((work) => work()));
      const lengths = ["queue", ...WORKING].map((list) => ["LLEN", list]);
      const [counts, ...rest] = await run.insist("the queue", () =>
        producer.multi(["HGETALL", "completed"], ...lengths),
      );
      completed = counts as string[];
      return rest.every((length) => length === "0");
    };
    await run.until(() => "the workers did not empty the queue", isDrained);
    const names = completed.filter((_, i) => i % 2 === 0);
    for (const [i, job] of names.entries()) {
      const [count, fate] = [completed[2 * i + 1], open.get(job) ?? "completed earlier"];
      run.check(count === "1" && ["done", "unknown"].includes(fate), `${job} (${fate}) was completed ${count} times`);
      open.delete(job);
    }
    for (const [job, fate] of open) {
      run.check(fate !== "done", `${job} was accepted, but is neither queued nor completed`);
      if (fate !== "unknown" || Number(job.slice(4)) < jobCount - 100 * ROUND_JOBS) open.delete(job);
    }
    if (names.length > 0) await run.insist("the queue", () => producer.ask("HDEL", "completed", ...names));
  };

  const produce: Step = async () => {
    const job = `job:${++jobCount}`;
    const { fate } = await run.attempt("the producer", () => producer.ask("RPUSH", "queue", job));
    open.set(job, fate);
    if (jobCount % ROUND_JOBS === 0) await checkRound();
    return fate === "done";
  };
  return {
    clients: { "jobs/producer": produce, "jobs/worker-1": workers[0]!, "jobs/worker-2": workers[1]! },
    finish: checkRound,
  };
}
