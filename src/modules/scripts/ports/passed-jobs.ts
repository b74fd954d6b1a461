/**
 * The joined commands of a batch that the shard executes itself. Their operations *pass* the view, and come first in
 * the commit:
 *
 *   conditions of the view │ passed operations, in their order │ writes of the view
 *
 * So their keys are neither fetched nor conditions, and their results are not in the log. The commit has the effect of
 * the jobs in their own order if no passed read follows a write of its key in the view, and if the view never uses the
 * key of a passed write. The second is a guess, which is checked after the run. A series has this layout in each of its
 * transactions.
 *
 * The shard executes them at a later time than that of the view, so the view could still find what a passed read has
 * seen expire. The conditions prevent that for stored keys, but neither for the view's own writes nor for the fields of
 * a hash. Main thread only.
 */
import type { WantedLock } from "../../../cluster/interactive/lock-set.ts";
import { type BucketKey, keysOf } from "../../../keys/overlay.ts";
import { placeholder } from "../../../record/receipt-format.ts";
import type { Result } from "../../../record/result.ts";
import type { TransactionOperation } from "../../../record/transaction-format.ts";
import type { JoinedJob } from "../../../server/command-api/scripting.ts";

interface View {
  /** Whether the view has fetched or used the key. */
  knows(key: BucketKey): boolean;
  hasWritten(key: BucketKey): boolean;
  hasExpiringFields(key: BucketKey): boolean;
  readonly listings: { readonly isUsed: boolean };
}

export class PassedJobs {
  /** The operations of the present transaction. */
  readonly operations: TransactionOperation[] = [];
  /** The keys of all passed operations. Those of writes are exclusive. */
  readonly keys: WantedLock[] = [];
  readonly #view: View;

  constructor(view: View) {
    this.#view = view;
  }

  /**
   * Returns the placeholder of the job's results, or null if the job must run over the view. `earlierCount` operations
   * come before the present transaction.
   */
  add({ bucket, steps }: JoinedJob, earlierCount: number): Result | null {
    const keys: WantedLock[] = [];
    for (const step of steps) {
      for (const { bucket: name, key } of keysOf(bucket, step)) {
        const one = { bucket: name, key, isExclusive: step.kind === "write" };
        if (this.#isInDoubt(one) || (!one.isExclusive && this.#view.hasWritten(one))) return null;
        keys.push(one);
      }
    }
    for (const one of keys) this.keys.push(one);
    for (const step of steps) this.operations.push(step);
    return placeholder(earlierCount + this.operations.length - steps.length, steps.length);
  }

  /** The keys of which the view may have missed a write or an expiry. */
  wrongGuesses(): readonly BucketKey[] {
    return this.keys.filter((one) => this.#isInDoubt(one) || (one.isExclusive && this.#view.listings.isUsed));
  }

  #isInDoubt(one: WantedLock): boolean {
    return one.isExclusive ? this.#view.knows(one) : this.#view.hasExpiringFields(one);
  }
}
