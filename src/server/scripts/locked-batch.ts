/**
 * Runs jobs under the locks of a two-phase commit, which no other transaction passes. This succeeds only if they are
 * quick and keep to the keys of their last run, or to its buckets if they list keys; otherwise it ends like a conflict.
 * Main thread only.
 */
import type { BucketWork, LockedWork } from "../../cluster/commit/job.ts";
import { run, type Waiting } from "../../core/waiting.ts";
import { CONFLICT } from "../../keys/evaluation.ts";
import { nameOf } from "../../keys/overlay.ts";
import type { Workspace } from "../../keys/workspace.ts";
import { OK, type Result } from "../../record/result.ts";
import type { Transaction } from "../../record/transaction-format.ts";
import { type Batch, declaredKeys } from "./batch.ts";
import type { Job } from "../command/scripting.ts";

export class LockedBatch implements LockedWork {
  readonly keys: LockedWork["keys"];
  /** Of the last run. */
  batch: Batch | null = null;
  readonly #jobs: readonly Job[];
  readonly #newBatch: () => Batch;

  constructor(keys: LockedWork["keys"], jobs: readonly Job[], newBatch: () => Batch) {
    this.keys = keys;
    this.#jobs = jobs;
    this.#newBatch = newBatch;
  }

  run(workspace: Workspace): Result {
    this.batch = this.#newBatch();
    const { view, scheduler } = this.batch;
    view.adopt(workspace, this.keys);
    scheduler.extendSlice();
    for (const _wait of this.batch.run(this.#jobs)) view.failure = CONFLICT;
    scheduler.endSlice();
    const writable = new Set(this.keys.filter(({ isExclusive }) => isExclusive).map(nameOf));
    if (view.failure !== null || view.workspace.writes().some((write) => !writable.has(nameOf(write)))) return CONFLICT;
    for (const operation of view.transaction([])?.operations ?? []) workspace.execute("", operation);
    return OK;
  }
}

/** For jobs that list keys, where locks on single keys do not keep new ones out. */
export class LockedBuckets implements BucketWork {
  readonly buckets: ReadonlySet<string>;
  /** Of the last run. */
  batch: Batch | null = null;
  readonly #jobs: readonly Job[];
  readonly #newBatch: () => Batch;
  readonly #patienceMs: number;

  /** `patienceMs`: how long the writers of the buckets wait for a run. */
  constructor(buckets: ReadonlySet<string>, jobs: readonly Job[], newBatch: () => Batch, patienceMs: number) {
    this.buckets = buckets;
    this.#jobs = jobs;
    this.#newBatch = newBatch;
    this.#patienceMs = patienceMs;
  }

  prepare(done: (transaction: Transaction | null) => void): void {
    this.batch = this.#newBatch();
    run(this.#run(this.batch, done));
  }

  *#run(batch: Batch, done: (transaction: Transaction | null) => void): Waiting {
    const { view, scheduler } = batch;
    let isLate = false;
    const timer = scheduler.host.clock.after(this.#patienceMs, () => {
      isLate = true;
      view.failure ??= CONFLICT;
      done(null);
    });
    yield* view.fetch(declaredKeys(this.#jobs));
    const failure = yield* batch.run(this.#jobs);
    timer.cancel();
    if (!isLate) done(failure === null ? view.transaction(this.#jobs[0]!.conditions) : null);
  }
}
