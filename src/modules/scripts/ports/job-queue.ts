/**
 * A queue that runs its jobs on this node. The waiting jobs run as one batch and commit as one transaction:
 *
 *   fetch the keys ─▶ run the jobs ─▶ commit the writes, if no fetched version has changed ─▶ publish, answer
 *        ▲                                │ conflict
 *        └─────── lock the keys ◀─────────┘
 *
 * In the queue of a whole bucket, the next batch runs during the commit (predecessor.ts).
 *
 * The locks are those of interactive transactions. They only ensure progress, and the conditions alone ensure safety,
 * so the wait for locks is short. Transactions over several shards ignore these locks, so a further conflict leads to
 * locked-batch.ts. A batch is repeated only if it certainly had no effect. Main thread only.
 */
import { releaseLater } from "../../../core/bytes/allocation.ts";
import { shownToWriter } from "../../../cluster/writes/schema-gate.ts";
import { type Ordering, resultOf, waiterOf } from "../../../cluster/api/request.ts";
import { ownedResult } from "../../../cluster/commit/read-results.ts";
import type { KeyHold } from "../../../cluster/interactive/interactive.ts";
import type { WantedLock } from "../../../cluster/interactive/lock-set.ts";
import type { ErrorCode } from "../../../core/errors.ts";
import type { MemoryAccount } from "../../../core/memory-pool.ts";
import type { Wait, Waiting } from "../../../core/waiting.ts";
import { CONFLICT } from "../../../keys/evaluation.ts";
import type { BucketKey } from "../../../keys/overlay.ts";
import { errorResult, OK, type Result } from "../../../record/result.ts";
import { filled } from "../../../record/receipt-format.ts";
import type { Transaction } from "../../../record/transaction-format.ts";
import { distinctKeys, type Haste, type KeyView, MISREAD, OVERLAP } from "./key-view.ts";
import { Batch, declaredKeys, NO_MEMORY } from "./batch.ts";
import { areDirect, BATCH_JOBS_MAX, isAlone, nextJobs, ScriptQueue } from "./script-queue.ts";
import { IN_PARTS } from "./listings.ts";
import { Predecessor } from "./predecessor.ts";
import { type BatchNote, type Caller, isJoined, type Job } from "../../../server/command-api/scripting.ts";
import { bucketWork, lockedWork } from "./locked-batch.ts";
import { ScriptRoutes } from "../node.ts";

const BATCH_BYTES = 1024 * 1024;
/** A batch that was made smaller grows slowly, because the chance of a conflict grows with its keys. */
const BATCH_GROWTH = 1.25;
/** Each run finds the keys whose names the last one could not know. Then every key is read before it is used. */
const MISREADS_MAX = 4;
/** A turn lingers for a few polls of the sockets. */
const TURN_WAITS_MAX = 6;
/** The most bytes of replies that are logged with one commit. Forwarded scripts with more run on their own nodes. */
const NOTE_BYTES_MAX = 1024 * 1024;
/** A run and its commit keep about this much for each key. With many keys, those objects outlive young collections. */
const KEY_OBJECT_BYTES = 1024;
const MANY_KEYS = 16_384;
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
  `the keys of the script were changed during each of ${CONFLICTS_MAX} runs; nothing was done; ${IN_PARTS}`,
);

type Notes = readonly BatchNote[] | undefined;

export class JobQueue extends ScriptQueue {
  /** Keeps the values and pages that the present batch has fetched. */
  readonly #account: MemoryAccount = this.scheduler.host.coordinator.memory.open("request");
  readonly #ordering: Ordering = this.scheduler.host.coordinator.clients.newOrdering(this.#account);
  #batchSize = BATCH_JOBS_MAX;
  /** The number of conflicts of the first job. */
  #conflictCount = 0;
  #chanceCount = 0;
  #waryCount = 0;
  /** The heavy batches in a row. A single one may be a pause of the process. */
  #heavyCount = 0;
  #usedKeys: readonly WantedLock[] = [];
  /** The runs of the first job that took a key for absent which exists, and these keys. */
  #misreadCount = 0;
  #coldKeys: readonly BucketKey[] = [];
  #hold: KeyHold | null = null;
  /** Whether the first job has lacked memory. */
  #needsOverdraft = false;
  /** The runs of the present attempt. */
  readonly #batches: Batch[] = [];
  /** The batch that has run during the last commit. */
  #ahead: { readonly jobs: Job[]; readonly batch: Batch } | null = null;

  override *run(): Waiting {
    yield* super.run();
    this.#ahead = null;
    this.#account.close();
  }

  protected override get hasBatch(): boolean {
    return this.#ahead !== null;
  }

  protected *attempt(): Waiting {
    if (!this.#needsOverdraft) return yield* this.#attempt();
    yield* this.scheduler.takeOverdraft();
    if (this.jobs[0]!.caller.isGone) this.#needsOverdraft = false;
    else yield* this.#attempt();
    this.scheduler.returnOverdraft();
  }

  *#attempt(): Waiting {
    const ahead = this.#ahead;
    this.#ahead = null;
    if (ahead !== null) this.#batches.push(ahead.batch);
    if (this.#waryCount > 0 && this.#usedKeys.length > 0) yield this.#lock(false);
    const isValid = ahead?.jobs.every((job, place) => job === this.jobs[place]) === true;
    // Chosen before the first read, because a job must not see a version from before its arrival.
    const jobs = isValid ? ahead.jobs : this.#nextJobs(this.jobs);
    yield* this.watched(jobs, isValid ? this.#conclude(jobs, ahead.batch) : this.#runBatch(jobs));
    this.#unlock();
    const keyCount = this.#batches.reduce((sum, { view }) => sum + view.keyCount, 0);
    if (keyCount > MANY_KEYS) releaseLater(keyCount * KEY_OBJECT_BYTES, this.scheduler.host.clock);
    this.#batches.length = 0;
    this.#dropFetched();
  }

  /** Only the batch that has run ahead still has its values. */
  #dropFetched(): void {
    const { keptBytes } = this.#account;
    if (keptBytes > 0) this.#account.keep(Math.min(0, (this.#ahead?.batch.view.byteCount ?? 0) - keptBytes));
  }

  *#runBatch(jobs: Job[]): Waiting {
    if (areDirect(jobs)) return yield* this.runDirectly(jobs);
    const haste = this.#misreadCount < MISREADS_MAX ? "guesses" : "peeks";
    const batch = this.#newBatch(haste, () => this.#isolate(jobs));
    const known = this.#conflictCount > 0 ? [...this.#usedKeys, ...this.#coldKeys] : this.#coldKeys;
    yield* batch.view.fetch(known.length > 0 ? distinctKeys([...known, ...declaredKeys(jobs)]) : declaredKeys(jobs));
    yield* batch.run(jobs);
    yield* this.#conclude(jobs, batch);
  }

  /** A batch keeps its memory while it waits for locks and for its commit. */
  *#conclude(jobs: readonly Job[], batch: Batch): Waiting {
    const user = jobs[0]!.caller.login.principal.name;
    const { heldBytes } = batch;
    this.scheduler.hold(user, heldBytes);
    yield* this.#commitOrRepeat(jobs, batch);
    this.scheduler.hold(user, -heldBytes);
  }

  /** Commits a batch that has run, or prepares its repetition. */
  *#commitOrRepeat(jobs: readonly Job[], batch: Batch): Waiting {
    const { bucket, conditions } = jobs[0]!;
    const { failure } = batch.view;
    const { results, view } = batch;
    if (failure === MISREAD) return this.#misread(batch);
    // The next batch would probably end as early, so it need not fetch the keys of more jobs.
    if (failure === OVERLAP || batch.isClosed) this.#batchSize = results.length;
    if (failure === OVERLAP) return;
    if (failure !== null && (yield* this.#repeats(failure, jobs))) return;
    if (failure !== null) return this.#spoiled(failure, jobs, results.length);
    if (this.way === "together" && (view.hasListed || this.#meetsLock(bucket, view))) return this.scatter(bucket);
    const transaction = view.transaction(conditions);
    const notes = this.#notesForForwarded(transaction, jobs, results);
    if (!this.owner.isSharing(bucket) && view.workspace.hasChangedCollection) this.owner.noteSharing(bucket);
    if (this.#hold !== null && transaction !== null) yield this.#lock(true);
    if (jobs.some(({ caller }) => caller.forwarded?.isGone)) return;
    const isCalm = this.way === "together" && this.#hold === null && this.#conflictCount + this.#chanceCount === 0;
    const refusal =
      isCalm && transaction !== null && writes(transaction)
        ? yield* this.#commitAndRunAhead(batch, jobs, transaction, notes)
        : yield* this.#commitAlone(batch, transaction, notes);
    if (refusal === null) for (const note of notes ?? []) note.committed();
    this.#heavyCount = batch.isHeavy && !this.owner.isSharing(bucket) ? this.#heavyCount + 1 : 0;
    if (refusal === null) return this.#heavyCount > 1 && this.way === "together" ? this.scatter(bucket) : undefined;
    if (hasCode(refusal, "CONFLICT")) yield* this.#conflicted(batch);
    else if (!(yield* this.#repeats(refusal, jobs))) {
      const { principal } = jobs[0]!.caller.login;
      const mayRead = () => view.workspace.writtenNames().every((one) => principal.mayRead(one.bucket, one.key));
      this.#fail(shownToWriter(refusal, mayRead), results.length);
    }
  }

  /**
   * Whether the jobs run again after this error, as during a failover. Forwarded scripts do so through their own nodes.
   */
  *#repeats(error: Result, jobs: readonly Job[]): Waiting<boolean> {
    if (!hasCode(error, "UNAVAILABLE", "FENCED")) return false;
    for (const { caller } of jobs) caller.forwarded?.dismiss();
    if (!jobs.every((job) => job.caller.isGone || this.mayRepeat(job))) return false;
    yield* this.pause();
    return true;
  }

  /** If the commit cannot have their notes, the forwarded scripts that rely on them are dismissed. */
  #notesForForwarded(transaction: Transaction | null, jobs: readonly Job[], results: readonly Result[]): Notes {
    const calls = new Set(jobs.slice(0, results.length).flatMap(({ noteOf }) => noteOf ?? []));
    if (calls.size === 0 || transaction === null || !writes(transaction)) return undefined;
    const { coordinator } = this.scheduler.host;
    const scripts = coordinator.partOf(ScriptRoutes);
    const byJob = new Map(results.map((result, place) => [jobs[place]!, result]));
    const notes = Array.from(calls, (noteOf) => noteOf(byJob));
    const byteCount = notes.reduce((sum, { answer }) => sum + answer.length, 0);
    if (byteCount > NOTE_BYTES_MAX || !scripts.isOneCommand(coordinator.buckets.ref(jobs[0]!.bucket), transaction))
      dismissNoted(jobs);
    return notes;
  }

  /** Returns the error, or null after it has finished the jobs. */
  *#commitAlone(batch: Batch, transaction: Transaction | null, notes: Notes): Waiting<Result | null> {
    const outcome = transaction === null ? yield* batch.view.confirm() : yield* this.#commit(transaction, notes);
    if (outcome?.kind === "error") return outcome;
    this.#committed(batch, outcome ?? OK);
    return null;
  }

  /** Like `#commitAlone`. While the shard works, this thread runs the jobs of other callers. */
  *#commitAndRunAhead(
    batch: Batch,
    jobs: readonly Job[],
    transaction: Transaction,
    notes: Notes,
  ): Waiting<Result | null> {
    const { coordinator } = this.scheduler.host;
    const bucket = coordinator.buckets.ref(jobs[0]!.bucket);
    const commit = new Predecessor(batch.view.workspace);
    const callers = new Set(jobs.slice(0, batch.results.length).map(({ caller }) => caller));
    let resume = (): void => undefined;
    const waiter = waiterOf((result) => {
      commit.outcome = result;
      if (result.kind !== "error") this.#committed(batch, result);
      resume();
    });
    coordinator
      .keysOf(bucket)
      .transact(this.#ordering, bucket, transaction, waiter, 0, { once: undefined, isVersioned: true, notes });
    // The commit must have left for the shard first.
    for (let left = TURN_WAITS_MAX; left > 0 && commit.outcome === null && coordinator.clients.isTurnAhead; left--)
      yield this.scheduler.nextSlice(false);
    if (commit.outcome === null) yield* this.#runAhead(commit, callers);
    if (commit.outcome === null) yield (given) => (resume = given);
    const outcome = commit.outcome as Result;
    if (outcome.kind !== "written") this.#ahead = null;
    return outcome.kind === "error" ? outcome : null;
  }

  /** The other callers come first after the commit, so their jobs are the next batch. */
  *#runAhead(commit: Predecessor, busy: ReadonlySet<Caller>): Waiting {
    const jobs = this.#nextJobs(this.jobs.filter(({ caller }) => !busy.has(caller)));
    if (areDirect(jobs) || isAlone(jobs[0]!)) return;
    const batch: Batch = new Batch(this.scheduler, this.#ordering, "guesses", () => (batch.view.failure = CONFLICT));
    batch.view.predecessor = commit;
    this.#ahead = { jobs, batch };
    yield* batch.view.fetch(declaredKeys(jobs));
    const failure = yield* batch.run(jobs);
    // The writes that it has seen may have caused the failure.
    if (failure !== null && failure !== MISREAD) this.#ahead = null;
  }

  #meetsLock(bucket: string, view: KeyView): boolean {
    const { coordinator } = this.scheduler.host;
    const keys = (): Uint8Array[] => [...view.usedKeys(), ...view.passed.writtenKeys].map(({ key }) => key);
    const ms = this.stuckMs(bucket);
    return this.#hold === null && coordinator.partOf(ScriptRoutes).isDelayed(coordinator.buckets.ref(bucket), keys, ms);
  }

  /** Further jobs could bring further cold keys, so the same ones run again. */
  #misread({ view, results }: Batch): void {
    this.#misreadCount += 1;
    this.#coldKeys = [...this.#coldKeys, ...view.coldKeys];
    this.#batchSize = Math.min(this.#batchSize, results.length + 1);
  }

  /** The job at this place has spoiled the view. */
  #spoiled(failure: Result, jobs: readonly Job[], place: number): void {
    const { bucket, caller } = jobs[place]!;
    // The keys that are fetched before the first job runs belong to all jobs, and any of them may have failed.
    if (jobs.length > 1) this.#coldKeys = [];
    const mayBeOfOther = jobs.length > 1 && hasCode(failure, "CORRUPTION");
    if (caller.forwarded !== undefined) caller.forwarded.dismiss();
    else if (this.way === "together") this.scatter(bucket);
    else if (place > 0 || mayBeOfOther || isJoined(jobs[0]!)) this.#batchSize = Math.max(1, place);
    else if (failure === NO_MEMORY) this.#needsOverdraft = true;
    else this.#fail(failure, hasCode(failure, "UNAVAILABLE", ...OF_ONE_JOB) ? jobs.length : 1);
  }

  /** `last`: the view of the run that had a conflict. */
  *#attemptLocked(jobs: readonly Job[], last: KeyView): Waiting {
    if (dismissNoted(jobs)) return;
    const newBatch = (): Batch => this.#newBatch("none", () => undefined);
    const work = last.hasListed
      ? bucketWork(last.usedBuckets(), jobs, newBatch, this.#waitMsMax)
      : lockedWork(this.#usedKeys, jobs, newBatch);
    const outcome = yield* resultOf((waiter) =>
      this.scheduler.host.coordinator.transactLocked(this.#ordering, work, waiter, 0),
    );
    if (outcome.kind !== "error") this.#committed(this.#batches.at(-1)!, outcome);
    else if (!hasCode(outcome, "CONFLICT", ...OF_ONE_JOB) && !(yield* this.#repeats(outcome, jobs)))
      this.#fail(outcome, jobs.length);
  }

  #newBatch(haste: Haste, onSlow: () => void): Batch {
    const batch = new Batch(this.scheduler, this.#ordering, haste, onSlow);
    batch.mayOverdraw = this.#needsOverdraft;
    this.#batches.push(batch);
    return batch;
  }

  /** An answer may release messages of its connection, so each job's effects come directly before its answer. */
  #committed({ effects, effectEnds, results }: Batch, outcome: Result): void {
    let next = 0;
    this.finish(filled(results, outcome), (place) => {
      while (next < effectEnds[place]!) effects[next++]!();
    });
  }

  #nextJobs(waiting: readonly Job[]): Job[] {
    return nextJobs(waiting, this.#batchSize, BATCH_BYTES);
  }

  #commit(transaction: Transaction, notes?: Notes): Waiting<Result> {
    const { coordinator } = this.scheduler.host;
    const bucket = coordinator.buckets.ref(this.jobs[0]!.bucket);
    const options = notes && { once: undefined, isVersioned: false, notes };
    return resultOf(
      (waiter) => coordinator.keysOf(bucket).transact(this.#ordering, bucket, transaction, waiter, 0, options),
      ownedResult,
    );
  }

  *#conflicted({ view, results }: Batch): Waiting {
    const { conditions } = this.jobs[0]!;
    const unmet = conditions.length === 0 ? null : yield* this.#commit({ conditions, operations: [] });
    if (unmet?.kind === "error") return this.finish([unmet]);
    this.#usedKeys = view.usedKeys();
    const isByChance = this.#waryCount <= 0 && results.length > 1 && this.#usedKeys.length >= results.length;
    if (isByChance && this.way === "together") this.#batchSize = Math.ceil(results.length / 2);
    if (isByChance && ++this.#chanceCount <= CHANCE_CONFLICTS_MAX) return;
    this.#waryCount = WARY_BATCHES;
    // Further jobs could bring keys that are not locked. After many conflicts, a smaller batch finds the job that
    // causes them.
    if (++this.#conflictCount > 1)
      this.#batchSize = this.#conflictCount > 3 ? Math.ceil(results.length / 2) : results.length;
    if (this.#conflictCount === CONFLICTS_MAX) this.finish([CONTENDED]);
    else if (this.#conflictCount > 1 && (view.hasListed || (conditions.length === 0 && this.#usedKeys.length > 0))) {
      // The locks of the queue would only delay others further.
      if (view.hasListed) this.#unlock();
      yield* this.#attemptLocked(this.jobs.slice(0, results.length), view);
    }
  }

  #fail(error: Result, jobCount: number): void {
    // A joined command gets its own refusal only when it has run directly.
    const isFinal = jobCount === 1 && !isJoined(this.jobs[0]!);
    if (isFinal || !this.#mayBeOfOneJob(error)) this.finish(new Array<Result>(jobCount).fill(error));
    else if (this.way === "together") this.scatter(this.jobs[0]!.bucket);
    else if (this.jobs[0]!.caller.forwarded !== undefined) this.jobs[0]!.caller.forwarded.dismiss();
    else this.#batchSize = Math.max(1, jobCount >>> 1);
  }

  /** A commit that has met damage is repeated in parts only if no other replica can have executed it. */
  #mayBeOfOneJob(error: Result): boolean {
    if (!hasCode(error, "CORRUPTION")) return hasCode(error, ...OF_ONE_JOB);
    const { coordinator } = this.scheduler.host;
    return coordinator.partOf(ScriptRoutes).hasOnlyReplica(coordinator.buckets.ref(this.jobs[0]!.bucket));
  }

  protected override finish(results: readonly Result[], before?: (place: number) => void): void {
    this.#conflictCount = 0;
    this.#chanceCount = 0;
    this.#misreadCount = 0;
    this.#needsOverdraft = false;
    this.#coldKeys = [];
    this.#waryCount -= 1;
    this.#batchSize = Math.min(BATCH_JOBS_MAX, Math.ceil(BATCH_GROWTH * this.#batchSize));
    super.finish(results, before);
  }

  /** Lets other callers pass a slow job. It keeps its locks only if it has run to its end before. */
  #isolate(batched: Job[]): void {
    batched.length = 1;
    if (this.#conflictCount === 0) this.#unlock();
    this.scatter(batched[0]!.bucket, batched);
  }

  /** With each conflict the queue waits longer, and delays others longer. */
  get #waitMsMax(): number {
    return this.scheduler.host.settings.scriptStallMs * Math.max(1, this.#conflictCount);
  }

  #lock(isCommitting: boolean): Wait {
    const { coordinator, clock } = this.scheduler.host;
    const waitMsMax = this.#waitMsMax;
    const hold = this.#hold ?? coordinator.interactive.hold(this.#usedKeys.slice(0, LOCKS_MAX), waitMsMax);
    this.#hold = hold;
    return (resume) => {
      const end = (isHeld: boolean): void => {
        if (this.#hold !== hold) return;
        timer.cancel();
        if (!isHeld) this.#unlock();
        resume();
      };
      const timer = clock.after(waitMsMax, () => end(false));
      hold.take(isCommitting, end);
    };
  }

  #unlock(): void {
    const hold = this.#hold;
    this.#hold = null;
    hold?.release();
  }
}

/** Returns the forwarded scripts whose commits need notes. False if there are none. */
function dismissNoted(jobs: readonly Job[]): boolean {
  const noted = jobs.filter(({ noteOf }) => noteOf !== undefined);
  for (const { caller } of noted) caller.forwarded?.dismiss();
  return noted.length > 0;
}

function hasCode(result: Result, ...codes: ErrorCode[]): boolean {
  return result.kind === "error" && codes.includes(result.code);
}

function writes(transaction: Transaction | null): boolean {
  return transaction?.operations.some(({ kind }) => kind === "write") === true;
}
