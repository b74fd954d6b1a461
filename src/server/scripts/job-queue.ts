/**
 * A queue of jobs that take effect in their order, also called a lane. The waiting jobs run as one batch and commit as
 * one transaction:
 *
 *   fetch the keys ─▶ run the jobs ─▶ commit the writes, if no fetched version has changed ─▶ publish, answer
 *        ▲                                │ conflict
 *        └─────── lock the keys ◀─────────┘
 *
 * The locks are those of interactive transactions. They only ensure progress, and the conditions alone ensure safety,
 * so the wait for locks is short. Transactions over several shards ignore these locks, so a further conflict leads to
 * locked-batch.ts. A batch is repeated only if it certainly had no effect. Main thread only.
 */
import type { Ordering, Waiter } from "../../cluster/api/request.ts";
import type { KeyHold } from "../../cluster/interactive/interactive.ts";
import type { WantedLock } from "../../cluster/interactive/lock-set.ts";
import type { ErrorCode } from "../../core/errors.ts";
import { type Wait, type Waiting, awaited } from "../../core/waiting.ts";
import { errorResult, type Result } from "../../record/result.ts";
import type { Transaction } from "../../record/transaction-format.ts";
import { Batch, declaredKeys } from "./batch.ts";
import { distinctKeys, type KeyView } from "./key-view.ts";
import type { ScriptScheduler } from "./scheduler.ts";
import type { Job } from "../command/scripting.ts";
import { bucketWork, lockedWork } from "./locked-batch.ts";

const BATCH_JOBS_MAX = 512;
const BATCH_BYTES = 1024 * 1024;
const LOCKS_MAX = 4096;
const CONFLICTS_MAX = 16;
/**
 * Jobs on different keys conflict by chance, and locks would slow the whole shard. They are first repeated so often
 * without.
 */
const CHANCE_CONFLICTS_MAX = 2;
/** After a conflict so many batches lock their keys at once. */
const WARY_BATCHES = 8;
/** Refusals that one job may have caused for its whole batch. */
const OF_ONE_JOB: readonly ErrorCode[] = [
  "TOO_LARGE",
  "QUOTA_EXCEEDED",
  "SCHEMA_VIOLATION",
  "NO_BUCKET",
  "CROSS_SHARD",
  "DISKFULL",
  "DUPLICATE",
];
const CONTENDED = errorResult(
  "UNAVAILABLE",
  `the keys of the script were changed during each of ${CONFLICTS_MAX} runs; nothing was done`,
);
const ABANDONED = errorResult("CANCELLED", "the client has gone");

export interface LaneOwner {
  finished(job: Job, result: Result): void;
  /** The lane takes no more jobs of other callers, and gives these back. */
  closed(lane: JobQueue, jobs: readonly Job[]): void;
}

export class JobQueue {
  readonly name: string;
  #jobs: Job[] = [];
  readonly #scheduler: ScriptScheduler;
  readonly #owner: LaneOwner;
  readonly #ordering: Ordering;
  #batchSize = BATCH_JOBS_MAX;
  /** The number of conflicts of the first job. */
  #conflictCount = 0;
  #chanceCount = 0;
  #waryCount = 0;
  #usedKeys: readonly WantedLock[] = [];
  #hold: KeyHold | null = null;
  /** The runs of the present attempt. */
  readonly #batches: Batch[] = [];

  constructor(name: string, scheduler: ScriptScheduler, owner: LaneOwner) {
    this.name = name;
    this.#scheduler = scheduler;
    this.#owner = owner;
    this.#ordering = scheduler.host.coordinator.clients.newOrdering();
  }

  add(job: Job): void {
    this.#jobs.push(job);
  }

  *run(): Waiting {
    do {
      // The requests of this turn join the batch.
      yield this.#scheduler.nextSlice(false);
      while (this.#jobs[0]?.caller.isGone === true) this.#finish([ABANDONED]);
      if (this.#jobs.length > 0) yield* this.#attempt();
      this.#unlock();
      for (const { view } of this.#batches.splice(0)) view.release();
    } while (this.#jobs.length > 0);
    this.#owner.closed(this, []);
  }

  *#attempt(): Waiting {
    if (this.#waryCount > 0 && this.#usedKeys.length > 0) yield this.#lock(false);
    // Chosen before the first read, because a job must not see a version from before its arrival.
    const jobs = this.#nextJobs();
    const batch = this.#newBatch(() => this.#isolate(jobs));
    const declared = declaredKeys(jobs);
    yield* batch.view.fetch(this.#conflictCount > 0 ? distinctKeys([...this.#usedKeys, ...declared]) : declared);
    const failure = yield* batch.run(jobs);
    const { results, view } = batch;
    if (failure !== null) {
      if (results.length > 0) this.#batchSize = results.length;
      else this.#fail(failure, hasCode(failure, "UNAVAILABLE", ...OF_ONE_JOB) ? jobs.length : 1);
      return;
    }
    const transaction = view.transaction(jobs[0]!.conditions);
    if (this.#hold !== null && transaction !== null) yield this.#lock(true);
    const refusal = transaction === null ? null : yield* this.#commit(transaction);
    if (refusal === null) this.#committed(batch);
    else if (hasCode(refusal, "CONFLICT")) yield* this.#conflicted(batch);
    else this.#fail(refusal, results.length);
  }

  /** `last`: the view of the run that had a conflict. */
  *#attemptLocked(jobs: readonly Job[], last: KeyView): Waiting {
    const newBatch = (): Batch => this.#newBatch(() => undefined);
    const work = last.hasListed
      ? bucketWork(last.usedBuckets(), jobs, newBatch, this.#patienceMs)
      : lockedWork(this.#usedKeys, jobs, newBatch);
    const refusal = yield* refusalOf((waiter) =>
      this.#scheduler.host.coordinator.transactLocked(this.#ordering, work, waiter, 0),
    );
    if (refusal === null) this.#committed(this.#batches.at(-1)!);
    else if (!hasCode(refusal, "CONFLICT", ...OF_ONE_JOB)) this.#fail(refusal, jobs.length);
  }

  #newBatch(onSlow: () => void): Batch {
    const batch = new Batch(this.#scheduler, this.#ordering, onSlow);
    this.#batches.push(batch);
    return batch;
  }

  #committed({ effects, results }: Batch): void {
    for (const effect of effects) effect();
    this.#finish(results);
  }

  /** A job with conditions is alone, because they must not fail others. */
  #nextJobs(): Job[] {
    const jobs: Job[] = [];
    let byteCount = 0;
    for (const job of this.#jobs) {
      if (job.conditions.length > 0) return jobs.length === 0 ? [job] : jobs;
      byteCount += job.byteCount;
      if (jobs.push(job) === this.#batchSize || byteCount > BATCH_BYTES) break;
    }
    return jobs;
  }

  #commit(transaction: Transaction): Waiting<Result | null> {
    const { coordinator } = this.#scheduler.host;
    const bucket = coordinator.buckets.ref(this.#jobs[0]!.bucket);
    return refusalOf((waiter) => coordinator.keysOf(bucket).transact(this.#ordering, bucket, transaction, waiter, 0));
  }

  *#conflicted({ view, results }: Batch): Waiting {
    const { conditions } = this.#jobs[0]!;
    const unmet = conditions.length === 0 ? null : yield* this.#commit({ conditions, operations: [] });
    if (unmet !== null) return this.#finish([unmet]);
    this.#usedKeys = view.usedKeys();
    const isByChance = this.#waryCount <= 0 && results.length > 1 && this.#usedKeys.length >= results.length;
    if (isByChance && ++this.#chanceCount <= CHANCE_CONFLICTS_MAX) return;
    this.#waryCount = WARY_BATCHES;
    // Further jobs could bring keys that are not locked. After many conflicts, a smaller batch finds the job that
    // causes them.
    if (++this.#conflictCount > 1)
      this.#batchSize = this.#conflictCount > 3 ? Math.ceil(results.length / 2) : results.length;
    if (this.#conflictCount === CONFLICTS_MAX) this.#finish([CONTENDED]);
    else if (this.#conflictCount > 1 && (view.hasListed || (conditions.length === 0 && this.#usedKeys.length > 0))) {
      // The locks of the lane would only delay others further.
      if (view.hasListed) this.#unlock();
      yield* this.#attemptLocked(this.#jobs.slice(0, results.length), view);
    }
  }

  #fail(error: Result, jobCount: number): void {
    if (jobCount > 1 && hasCode(error, ...OF_ONE_JOB)) this.#batchSize = jobCount >>> 1;
    else this.#finish(new Array<Result>(jobCount).fill(error));
  }

  #finish(results: readonly Result[]): void {
    this.#conflictCount = 0;
    this.#chanceCount = 0;
    this.#waryCount -= 1;
    this.#batchSize = Math.min(BATCH_JOBS_MAX, 2 * this.#batchSize);
    const jobs = this.#jobs.splice(0, results.length);
    for (let i = 0; i < jobs.length; i++) this.#owner.finished(jobs[i]!, results[i]!);
  }

  /** Lets other callers pass a slow job. It keeps its locks only if it has run to its end before. */
  #isolate(batched: Job[]): void {
    const { caller } = this.#jobs[0]!;
    const others = this.#jobs.filter((job) => job.caller !== caller);
    this.#jobs = this.#jobs.filter((job) => job.caller === caller);
    batched.length = 1;
    if (this.#conflictCount === 0) this.#unlock();
    this.#owner.closed(this, others);
  }

  /** With each conflict the queue waits longer, and delays others longer. */
  get #patienceMs(): number {
    return this.#scheduler.host.settings.scriptStallMs * Math.max(1, this.#conflictCount);
  }

  #lock(isCommitting: boolean): Wait {
    const { coordinator, clock } = this.#scheduler.host;
    const patienceMs = this.#patienceMs;
    const hold = this.#hold ?? coordinator.interactive.hold(this.#usedKeys.slice(0, LOCKS_MAX), patienceMs);
    this.#hold = hold;
    return (resume) => {
      const end = (isHeld: boolean): void => {
        if (this.#hold !== hold) return;
        timer.cancel();
        if (!isHeld) this.#unlock();
        resume();
      };
      const timer = clock.after(patienceMs, () => end(false));
      hold.take(isCommitting, end);
    };
  }

  #unlock(): void {
    const hold = this.#hold;
    this.#hold = null;
    hold?.release();
  }
}

function hasCode(result: Result, ...codes: ErrorCode[]): boolean {
  return result.kind === "error" && codes.includes(result.code);
}

/** The error of a request, or null. */
function* refusalOf(request: (waiter: Waiter) => void): Waiting<Result | null> {
  return yield* awaited((done) => request({ resolve: (_, result) => done(result.kind === "error" ? result : null) }));
}
