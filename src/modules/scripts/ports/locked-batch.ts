/**
 * Runs jobs under the locks of a two-phase commit, which no other transaction passes. This succeeds only if they are
 * quick and keep to the keys of their last run, or to its buckets if they list keys; otherwise it ends like a conflict.
 * Main thread only.
 */
import type { BucketWork, LockedWork } from "../../../cluster/commit/job.ts";
import { run, type Waiting } from "../../../core/waiting.ts";
import { CONFLICT } from "../../../keys/evaluation.ts";
import { nameOf } from "../../../keys/overlay.ts";
import type { Workspace } from "../../../keys/workspace.ts";
import { OK, type Result } from "../../../record/result.ts";
import type { Transaction } from "../../../record/transaction-format.ts";
import { type Batch, declaredKeys } from "./batch.ts";
import type { Job } from "../../../server/command-api/scripting.ts";

export function lockedWork(keys: LockedWork["keys"], jobs: readonly Job[], newBatch: () => Batch): LockedWork {
  const runJobs = (workspace: Workspace): Result => {
    const batch = newBatch();
    const { view, scheduler } = batch;
    view.adopt(workspace, keys);
    scheduler.extendSlice();
    for (const _wait of batch.run(jobs)) view.failure = CONFLICT;
    scheduler.endSlice();
    const writable = new Set(keys.filter(({ isExclusive }) => isExclusive).map(nameOf));
    if (view.failure !== null || view.workspace.writes().some((write) => !writable.has(nameOf(write)))) return CONFLICT;
    for (const operation of view.transaction([])?.operations ?? []) workspace.execute("", operation);
    return OK;
  };
  return { keys, run: runJobs };
}

/**
 * For jobs that list keys, because locks on single keys do not keep new keys out. The writers of the buckets wait for a
 * run for at most `waitMsMax`.
 */
export function bucketWork(
  buckets: ReadonlySet<string>,
  jobs: readonly Job[],
  newBatch: () => Batch,
  waitMsMax: number,
): BucketWork {
  function* runJobs(batch: Batch, done: (transaction: Transaction | null) => void): Waiting {
    const { view, scheduler } = batch;
    let isLate = false;
    const timer = scheduler.host.clock.after(waitMsMax, () => {
      isLate = true;
      view.failure ??= CONFLICT;
      done(null);
    });
    yield* view.fetch(declaredKeys(jobs));
    const failure = yield* batch.run(jobs);
    timer.cancel();
    if (!isLate) done(failure === null ? view.transaction(jobs[0]!.conditions) : null);
  }
  return { buckets, prepare: (done) => run(runJobs(newBatch(), done)) };
}
