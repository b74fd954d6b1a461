/**
 * Runs jobs under the locks of a two-phase commit, which no other transaction passes. This succeeds only if they are quick and keep
 * to the keys of their last run; otherwise it ends like a conflict. Main thread only.
 */
import type { LockedWork } from "../../cluster/commit/job.ts";
import { nameOf } from "../../cluster/interactive/host.ts";
import { CONFLICT } from "../../keys/evaluation.ts";
import type { Workspace } from "../../keys/workspace.ts";
import { OK, type Result } from "../../record/result.ts";
import type { Batch } from "./batch.ts";
import type { Job } from "./scripting.ts";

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
