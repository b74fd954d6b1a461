/**
 * The joined commands of a batch that the shard executes itself. Their operations *pass* the view, and come first in
 * the commit:
 *
 *   conditions of the view │ passed operations, in their order │ writes of the view
 *
 * So their keys are neither fetched nor conditions, and their results are not in the log. The commit has the effect of
 * the jobs in their own order if no passed read follows a write of its key in the view, and if the view never uses the
 * key of a passed write. The second is a guess, which is checked after the run. In a series, each job's operations have
 * their own place. Main thread only.
 */
import { type BucketKey, keysOf } from "../../../keys/overlay.ts";
import { placeholder } from "../../../record/receipt-format.ts";
import type { Result } from "../../../record/result.ts";
import type { TransactionOperation } from "../../../record/transaction-format.ts";
import type { JoinedJob } from "../../../server/command-api/scripting.ts";

interface View {
  /** Whether the view has fetched or used the key. */
  knows(key: BucketKey): boolean;
  hasWritten(key: BucketKey): boolean;
  readonly listings: { readonly isUsed: boolean };
}

export class PassedJobs {
  readonly operations: TransactionOperation[] = [];
  readonly writtenKeys: BucketKey[] = [];
  readonly #view: View;
  readonly #mayGuess: boolean;

  constructor(view: View, mayGuess: boolean) {
    this.#view = view;
    this.#mayGuess = mayGuess;
  }

  /**
   * Returns the placeholder of the job's results, or null if the job must run over the view. `place` is that of its
   * first operation in the commit.
   */
  add({ bucket, steps }: JoinedJob, place: number = this.operations.length): Result | null {
    const written: BucketKey[] = [];
    for (const step of steps) {
      for (const key of keysOf(bucket, step)) {
        if (step.kind === "read" ? this.#view.hasWritten(key) : !this.#mayGuess || this.#view.knows(key)) return null;
        if (step.kind === "write") written.push(key);
      }
    }
    for (const key of written) this.writtenKeys.push(key);
    for (const step of steps) this.operations.push(step);
    return placeholder(place, steps.length);
  }

  /** The keys whose writes the view may have missed. */
  wrongGuesses(): readonly BucketKey[] {
    return this.writtenKeys.filter((key) => this.#view.listings.isUsed || this.#view.knows(key));
  }
}
