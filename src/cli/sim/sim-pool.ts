/**
 * The threads of a campaign. Each executes one run at a time, independently of the others, so the result of a seed does
 * not depend on their number. A run that does not end counts as a failure of its seed, and its thread is replaced.
 */
import { Worker } from "node:worker_threads";
import { threadFile } from "../../env/threads/thread-file.ts";
import type { RunOrder, RunReport } from "../../sim/run.ts";

export interface PoolOptions {
  readonly threadCount: number;
  /** The next run, or null if there is none. */
  readonly next: () => RunOrder | null;
  readonly report: (report: RunReport) => void;
  /** A run has timed out, or its thread has ended. */
  readonly lost: (order: RunOrder, why: string) => void;
  /** Limit of real time for a run, including its reduction. */
  readonly runMsMax: (order: RunOrder) => number;
}

/** Resolves when every run has been reported or lost. */
export async function runPool(options: PoolOptions): Promise<void> {
  const code = await threadFile("sim");
  await Promise.all(Array.from({ length: options.threadCount }, () => runThread(code, options)));
}

async function runThread(code: URL, { next, report, lost, runMsMax }: PoolOptions): Promise<void> {
  let worker: Worker | null = null;
  for (let order = next(); order !== null; order = next()) {
    worker ??= new Worker(code);
    const answer = await ask(worker, order, runMsMax(order));
    if (typeof answer !== "string") {
      report(answer);
      continue;
    }
    lost(order, answer);
    await worker.terminate();
    worker = null;
  }
  await worker?.terminate();
}

/** The report, or the reason why there is none. */
function ask(worker: Worker, order: RunOrder, msMax: number): Promise<RunReport | string> {
  return new Promise((resolve) => {
    const finish = (answer: RunReport | string): void => {
      clearTimeout(timer);
      worker.removeAllListeners();
      resolve(answer);
    };
    const timer = setTimeout(() => finish(`did not end within ${msMax / 1000} s`), msMax);
    worker.on("message", (report: RunReport) => finish(report));
    worker.on("error", (error: unknown) => finish(`ended its thread: ${String(error)}`));
    worker.on("exit", (code: number) => finish(`ended its thread with exit code ${code}`));
    worker.postMessage(order);
  });
}
