/**
 * A queue that runs its jobs on this node. The waiting jobs run as one batch, which has one commit:
 *
 *   fetch the keys ─▶ run the jobs ─▶ commit the writes, if no fetched version has changed ─▶ publish, answer
 *        ▲                                │ conflict
 *        └─────── lock the keys ◀─────────┘
 *
 * The commit merges the jobs into one transaction, unless something sees each write (job-series.ts). In the queue of a
 * whole bucket, the next batch runs during a merged commit (predecessor.ts).
 *
 * A job gets an error only from an attempt of its own, unless the outcome is unknown or its shard is unavailable:
 *
 *   a merged commit fails ─▶ its jobs are suspects, and run as a series ─▶ the culprit stops it, and runs alone
 *
 * The locks are those of interactive transactions. They only ensure progress, and the conditions alone ensure safety,
 * so the wait for locks is short. Transactions over several shards ignore these locks, so a further conflict leads to
 * locked-batch.ts. A job is repeated only if it certainly had no effect. Main thread only.
 */
import { releaseLater } from "../../../core/bytes/allocation.ts";
import { shownToWriter } from "../../../cluster/writes/schema-gate.ts";
import { type BucketRef, type Ordering, resultOf, waiterOf } from "../../../cluster/api/request.ts";
import { ownedResult } from "../../../cluster/commit/read-results.ts";
import type { KeyHold } from "../../../cluster/interactive/interactive.ts";
import type { WantedLock } from "../../../cluster/interactive/lock-set.ts";
import { retryOf } from "../../../core/errors.ts";
import type { MemoryAccount } from "../../../core/memory-pool.ts";
import type { Wait, Waiting } from "../../../core/waiting.ts";
import { CONFLICT } from "../../../keys/evaluation.ts";
import type { BucketKey } from "../../../keys/overlay.ts";
import { type ErrorResult, errorResult, OK, type Result } from "../../../record/result.ts";
import { filled } from "../../../record/receipt-format.ts";
import { outcomeOfSeries } from "../../../record/series-format.ts";
import type { Transaction } from "../../../record/transaction-format.ts";
import { distinctKeys, type Haste, type KeyView, MISREAD } from "./key-view.ts";
import { Batch, DELAYS_OTHERS, declaredKeys, NO_MEMORY } from "./batch.ts";
import { BATCH_JOBS_MAX, isAlone, isOwnCommand, needsNoBatch, ScriptQueue } from "./script-queue.ts";
import { firstKeyOf, firstLocked, keyQueueName, neededShards, paysOverShards, writes } from "./job-keys.ts";
import { hasSeries, JobSeries, seesEachWrite } from "./job-series.ts";
import { IN_PARTS } from "./listings.ts";
import { Predecessor } from "./predecessor.ts";
import { type BatchNote, type Caller, isJoined, type Job } from "../../../server/command-api/scripting.ts";
import { bucketWork, lockedWork } from "./locked-batch.ts";
import { ScriptRoutes } from "../node.ts";

const BATCH_BYTES = 1024 * 1024;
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
/** A shared queue waits for one of its jobs for at most so many times `scriptStallMs`. */
const PATIENCE_STALLS = 4;
/** A queue looks so often whether a failover has ended. */
const POLL_MS = 20;
const CONTENDED = errorResult(
  "UNAVAILABLE",
  `the keys of the script were changed during each of ${CONFLICTS_MAX} runs; nothing was done; ${IN_PARTS}`,
);
const MET_DAMAGE = errorResult(
  "UNKNOWN_OUTCOME",
  "a commit has met a damaged file on one replica; the write may or may not take effect",
);
/** The jobs that have been repeated after a failover, and the time until which that may happen. */
const deadlineOf = new WeakMap<Job, number>();

type Notes = readonly BatchNote[] | undefined;

/** The jobs that a commit has not applied. */
interface Unapplied {
  readonly batch: Batch;
  readonly jobs: readonly Job[];
  /** Whether the first of them is the reason. */
  readonly isFirstToBlame: boolean;
  readonly hasWrites: boolean;
}

export class JobQueue extends ScriptQueue {
  /** Keeps the values and pages that the present batch has fetched. */
  readonly #account: MemoryAccount = this.scheduler.host.coordinator.memory.open("request");
  readonly #ordering: Ordering = this.scheduler.host.coordinator.clients.newOrdering(this.#account);
  readonly #routes: ScriptRoutes = this.scheduler.host.coordinator.partOf(ScriptRoutes);
  /** After a batch that has ended early, the next ones would probably too. Each finished batch doubles this again. */
  #batchSize = BATCH_JOBS_MAX;
  /** The number of conflicts of the first job. */
  #conflictCount = 0;
  #chanceCount = 0;
  #waryCount = 0;
  #usedKeys: readonly WantedLock[] = [];
  /** The runs of the first job that took a key for absent which exists, and these keys. */
  #misreadCount = 0;
  #coldKeys: readonly BucketKey[] = [];
  #hold: KeyHold | null = null;
  /** Whether the first job has lacked memory. */
  #needsOverdraft = false;
  #hasOneCaller = false;
  /** Whether the present attempt may have an effect. */
  #isCommitting = false;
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

  /** The callers of a key's queue share only the jobs on that key. Other keys may lie in a shard that is down. */
  protected override belongsHere(job: Job): boolean {
    return this.way !== "byKey" || this.#hasOneCaller || keyQueueName(job) === this.name;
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
    this.#isCommitting = false;
    if (ahead !== null) this.#batches.push(ahead.batch);
    if (this.#waryCount > 0 && this.#usedKeys.length > 0) yield this.#lock(false);
    const isValid = ahead?.jobs.every((job, place) => job === this.jobs[place]) === true;
    // Chosen before the first read, because a job must not see a version from before its arrival.
    const jobs = isValid ? ahead.jobs : this.#takeJobs();
    if (jobs.length > 0) yield* this.#watched(jobs, isValid ? this.#conclude(jobs, ahead.batch) : this.#runBatch(jobs));
    this.#unlock();
    const keyCount = this.#batches.reduce((sum, { view }) => sum + view.keyCount, 0);
    if (keyCount > MANY_KEYS) releaseLater(keyCount * KEY_OBJECT_BYTES, this.scheduler.host.clock);
    this.#batches.length = 0;
    this.#dropFetched();
  }

  #takeJobs(): Job[] {
    const { caller } = this.jobs[0]!;
    this.#hasOneCaller = this.way === "byKey" && this.jobs.every((job) => job.caller === caller);
    const jobs = this.takeBatch(this.#batchSize, BATCH_BYTES);
    if (jobs.length <= 1) return jobs;
    const first = jobs[0]!;
    const bucket = this.#bucketOf(first);
    const isSuspect = jobs.some(({ blame }) => blame === "suspect");
    if (isSuspect && !hasSeries(this.scheduler.host, bucket))
      return isOwnCommand(first) ? this.sendDirectly([first]) : [first];
    if (bucket.shard !== null || (paysOverShards(jobs) && jobs.every(({ blame }) => blame === undefined))) return jobs;
    if (isOwnCommand(first)) return this.sendDirectly([first]);
    const end = jobs.findIndex(isJoined);
    return end < 0 ? jobs : jobs.slice(0, end);
  }

  /** Does the work on a batch, and lets other callers pass if it waits for something that they do not need. */
  *#watched(jobs: Job[], work: Waiting): Waiting {
    const { clock } = this.scheduler.host;
    const check = (): void => {
      if (this.way === "together" && !this.#routes.isHeldBack(this.#bucketOf(jobs[0]!), this.#ordering))
        timer = clock.after(this.#patienceMs, check);
      else if (this.#mayDelayOthers(jobs)) this.#giveWay(jobs);
    };
    let timer = this.#mayDelayOthers(jobs) ? clock.after(this.#patienceMs, check) : null;
    yield* work;
    timer?.cancel();
  }

  /** Whether callers could come to this queue that need none of the keys of these jobs. */
  #mayDelayOthers(jobs: readonly Job[]): boolean {
    if (this.way !== "byKey") return this.way === "together";
    return jobs.some((job) => firstKeyOf(job) === undefined || keyQueueName(job) !== this.name);
  }

  /** A batch of several callers is given up, unless it may have an effect. */
  #giveWay(jobs: readonly Job[]): void {
    const { caller } = jobs[0]!;
    if (!this.#isCommitting && jobs.some((job) => job.caller !== caller)) {
      for (const { view } of this.#batches) view.failure ??= DELAYS_OTHERS;
      this.expel(jobs);
    } else if (jobs.every((job) => job.caller === caller)) this.owner.expelled(caller, this.way);
    this.way = "own";
    this.release(jobs);
  }

  /** Lets other callers pass a slow job. It keeps its locks only if it has run to its end before. */
  #isolate(jobs: Job[]): void {
    jobs.length = 1;
    if (this.#conflictCount === 0) this.#unlock();
    this.owner.expelled(jobs[0]!.caller, this.way);
    this.way = "own";
    this.release(jobs);
  }

  /** Only the batch that has run ahead still has its values. */
  #dropFetched(): void {
    const { keptBytes } = this.#account;
    if (keptBytes > 0) this.#account.keep(Math.min(0, (this.#ahead?.batch.view.byteCount ?? 0) - keptBytes));
  }

  *#runBatch(jobs: Job[]): Waiting {
    const haste = this.#misreadCount < MISREADS_MAX ? "guesses" : "peeks";
    const newBatch = (): Batch => this.#newBatch(haste, this.#seriesFor(jobs), () => this.#isolate(jobs));
    let batch = newBatch();
    this.#batches.push(batch);
    const known = this.#conflictCount > 0 ? [...this.#usedKeys, ...this.#coldKeys] : this.#coldKeys;
    yield* batch.view.fetch(known.length > 0 ? distinctKeys([...known, ...declaredKeys(jobs)]) : declaredKeys(jobs));
    const { failure } = batch.view;
    // Any job may have caused the failure, so each fetches its own keys.
    if (failure !== null && jobs.length + known.length > 1 && !isUnavailable(failure) && failure !== DELAYS_OTHERS) {
      batch = newBatch();
      this.#batches.push(batch);
    }
    yield* batch.run(jobs);
    yield* this.#conclude(jobs, batch);
  }

  /** Null if the jobs may be merged, or have to be. */
  #seriesFor(jobs: readonly Job[]): JobSeries | null {
    const { host } = this.scheduler;
    const bucket = this.#bucketOf(jobs[0]!);
    if (jobs.length === 1 || !hasSeries(host, bucket)) return null;
    const isSuspect = jobs.some(({ blame }) => blame === "suspect");
    return isSuspect || seesEachWrite(host, bucket.name) ? new JobSeries(host, bucket, isSuspect) : null;
  }

  /** A batch keeps its memory while it waits for locks and for its commit. */
  *#conclude(jobs: readonly Job[], batch: Batch): Waiting {
    // The batch was given up.
    if (jobs[0] !== this.jobs[0]) return;
    const { failure } = batch.view;
    if (failure === MISREAD) return this.#misread(batch);
    if (failure !== null) return yield* this.#spoiled(failure, jobs, batch.results.length);
    const user = jobs[0]!.caller.login.principal.name;
    const { heldBytes } = batch;
    if (batch.view.series !== null && batch.results.length < jobs.length) this.#batchSize = batch.results.length;
    this.scheduler.hold(user, heldBytes);
    yield* this.#commitOrRepeat(jobs.slice(0, batch.results.length), batch);
    this.scheduler.hold(user, -heldBytes);
  }

  /** Commits a batch that has run these jobs, or prepares its repetition. */
  *#commitOrRepeat(jobs: readonly Job[], batch: Batch): Waiting {
    const transaction = batch.view.transaction(jobs[0]!.conditions, this.#hasteMs(jobs, batch));
    if (transaction !== null && this.#avoidsLock(jobs, transaction)) return;
    const hasWrites = transaction !== null && writes(transaction);
    const notes = hasWrites ? this.#notesOf(jobs, batch, transaction) : undefined;
    if (notes === null) return;
    this.#isCommitting = true;
    if (this.#hold !== null && transaction !== null) yield this.#lock(true);
    if (jobs.some(({ caller }) => caller.forwarded?.isGone)) return;
    const isCalm = this.way === "together" && this.#hold === null && this.#conflictCount + this.#chanceCount === 0;
    const outcome =
      isCalm && hasWrites && batch.view.series === null
        ? yield* this.#commitAndRunAhead(batch, jobs, transaction, notes)
        : yield* this.#commitAlone(batch, transaction, notes);
    const isSeries = transaction?.series !== undefined;
    const isWhole = outcome.kind !== "error" && !isSeries;
    const { appliedCount, failure } = isWhole ? { appliedCount: jobs.length, failure: null } : outcomeOfSeries(outcome);
    const rest = jobs.slice(appliedCount);
    if (rest.length === 0) for (const note of notes ?? []) note.committed();
    else if (failure === null) this.#blame(rest, true);
    else if (transaction?.hasteMs !== undefined && isUnavailable(failure))
      for (const job of rest) job.blame = "hindered";
    else yield* this.#failed(failure, { batch, jobs: rest, isFirstToBlame: isSeries || jobs.length === 1, hasWrites });
  }

  /** Joined commands, and jobs with their own versions, are in one commit over shards only to save syncs. */
  #hasteMs(jobs: readonly Job[], { view }: Batch): number | undefined {
    const isOptional = jobs.length > 1 && (view.series !== null || jobs.some(isJoined));
    const isFirstTry = jobs.every(({ blame }) => blame === undefined);
    return isOptional && isFirstTry && this.#bucketOf(jobs[0]!).shard === null ? this.#patienceMs : undefined;
  }

  /** Returns true if the commit must not be sent, because other callers would wait for the lock that it meets. */
  #avoidsLock(jobs: readonly Job[], transaction: Transaction): boolean {
    if (!this.#mayDelayOthers(jobs)) return false;
    const place = firstLocked(this.scheduler.host, jobs[0]!.bucket, transaction, this.#patienceMs);
    if (place === null) return false;
    const isKnown = transaction.series !== undefined || jobs.every(({ caller }) => caller === jobs[0]!.caller);
    if (isKnown) this.expel([jobs[place]!]);
    else this.#blame(jobs, false);
    return true;
  }

  /** The notes for the forwarded jobs of a commit that writes. Null if it cannot have them, and must not be sent. */
  #notesOf(jobs: readonly Job[], { results }: Batch, transaction: Transaction): Notes | null {
    const calls = new Set(jobs.flatMap(({ noteOf }) => noteOf ?? []));
    if (calls.size === 0) return undefined;
    if (!this.#routes.isOneCommand(this.#bucketOf(jobs[0]!), transaction)) {
      this.#blame(jobs, jobs.length === 1);
      return null;
    }
    const byJob = new Map(results.map((result, place) => [jobs[place]!, result]));
    const notes = Array.from(calls, (noteOf) => noteOf(byJob, transaction.series !== undefined));
    if (notes.reduce((sum, { answer }) => sum + answer.length, 0) <= NOTE_BYTES_MAX) return notes;
    for (const { caller } of jobs) caller.forwarded?.dismiss();
    return null;
  }

  /** Finishes the jobs that the commit has applied, and returns its result. */
  *#commitAlone(batch: Batch, transaction: Transaction | null, notes: Notes): Waiting<Result> {
    const outcome =
      (transaction === null ? yield* batch.view.confirm() : yield* this.#commit(transaction, notes)) ?? OK;
    if (outcome.kind === "error") return outcome;
    this.#committed(batch, outcome, transaction?.series && outcomeOfSeries(outcome).appliedCount);
    return outcome;
  }

  /** Like `#commitAlone`. While the shard works, this thread runs the jobs of other callers. */
  *#commitAndRunAhead(batch: Batch, jobs: readonly Job[], transaction: Transaction, notes: Notes): Waiting<Result> {
    const { coordinator } = this.scheduler.host;
    const bucket = this.#bucketOf(jobs[0]!);
    const commit = new Predecessor(batch.view.workspace);
    const callers = new Set(jobs.map(({ caller }) => caller));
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
    return outcome;
  }

  /** The other callers come first after the commit, so their jobs are the next batch. */
  *#runAhead(commit: Predecessor, busy: ReadonlySet<Caller>): Waiting {
    const waiting = this.jobs.filter(({ caller }) => !busy.has(caller));
    const jobs = this.nextJobs(waiting, this.#batchSize, BATCH_BYTES);
    if (needsNoBatch(jobs) || isAlone(jobs[0]!) || this.#seriesFor(jobs) !== null) return;
    const batch: Batch = this.#newBatch("guesses", null, () => (batch.view.failure = CONFLICT));
    batch.view.predecessor = commit;
    this.#ahead = { jobs, batch };
    yield* batch.view.fetch(declaredKeys(jobs));
    const failure = yield* batch.run(jobs);
    // The writes that it has seen may have caused the failure.
    if (failure !== null && failure !== MISREAD) this.#ahead = null;
  }

  /** Further jobs could bring further cold keys, so the same ones run again. */
  #misread({ view, results }: Batch): void {
    this.#misreadCount += 1;
    this.#coldKeys = [...this.#coldKeys, ...view.coldKeys];
    this.#batchSize = Math.min(this.#batchSize, results.length + 1);
  }

  /** The job at this place has spoiled the view. */
  *#spoiled(failure: Result, jobs: readonly Job[], place: number): Waiting {
    const job = jobs[place]!;
    if (isUnavailable(failure)) yield* this.#unavailable(failure, jobs);
    else if (this.way === "together" && failure === DELAYS_OTHERS) this.expel([job]);
    else if (this.way === "together" || jobs.length > 1 || isJoined(job) || job.caller.forwarded)
      this.#blame([job], true, place);
    else if (failure === NO_MEMORY) this.#needsOverdraft = true;
    // Here DELAYS_OTHERS is outdated: the queue now serves only this caller, so the job simply runs again.
    else if (failure !== DELAYS_OTHERS) this.#refuse(failure);
  }

  /** A commit has not applied these jobs, or it is not known whether it has. */
  *#failed(error: ErrorResult, unapplied: Unapplied): Waiting {
    const { batch, jobs, isFirstToBlame, hasWrites } = unapplied;
    const first = jobs[0]!;
    // Other replicas execute a command that one refuses for damage.
    const mayHaveRun = error.code === "CORRUPTION" && hasWrites && !this.#routes.hasOnlyReplica(this.#bucketOf(first));
    if (retryOf(error.code) === "unknown") this.finish(jobs.map(() => error));
    else if (mayHaveRun) this.finish(jobs.map(() => (batch.results.length === 1 ? error : MET_DAMAGE)));
    else if (error.code === "CONFLICT") yield* this.#conflicted(unapplied);
    else if (isUnavailable(error)) yield* this.#unavailable(error, jobs);
    else if (batch.results.length > 1 || isJoined(first)) this.#blame(jobs, isFirstToBlame);
    else {
      const { principal } = first.caller.login;
      const written = batch.view.usedKeys().filter(({ isExclusive }) => isExclusive);
      this.#refuse(shownToWriter(error, () => written.every((one) => principal.mayRead(one.bucket, one.key))));
    }
  }

  /** One of these jobs is a culprit: the first, or else any. `place` jobs of its batch have not been finished. */
  #blame(jobs: readonly Job[], isFirst: boolean, place = 0): void {
    if (!isFirst) {
      for (const job of jobs) if (job.blame !== "culprit") job.blame = "suspect";
      return;
    }
    jobs[0]!.blame = "culprit";
    // Other callers must not pay for a small batch.
    if (this.way === "own") this.#batchSize = Math.max(1, place);
    this.expel(jobs.slice(0, 1));
  }

  /** The first job has failed in an attempt of its own. */
  #refuse(error: Result): void {
    this.owner.expelled(this.jobs[0]!.caller, this.way);
    this.finish([error]);
  }

  /**
   * The jobs run again until their deadline, as during a failover. Forwarded ones do so through their own nodes. Then
   * the error goes to those that certainly need the shard that is down. If that is unknown, each caller or job finds
   * out alone.
   */
  *#unavailable(error: Result, jobs: readonly Job[]): Waiting {
    const { host } = this.scheduler;
    for (const job of jobs) {
      job.caller.forwarded?.postpone();
      deadlineOf.getOrInsert(job, this.attemptBeganMs + this.#routes.requestTimeoutMs);
    }
    const nowMs = host.clock.monotonicMs();
    const late = this.jobs.filter((job) => !job.caller.isGone && (deadlineOf.get(job) ?? Infinity) <= nowMs);
    if (late.length === 0) return void (yield (resume) => host.clock.after(POLL_MS, resume));
    const shards = new Set(jobs.flatMap((job) => [...neededShards(host, job)]));
    const isOwn = ({ caller }: Job): boolean => jobs.every((job) => job.caller === caller);
    const isOneShard = this.#bucketOf(jobs[0]!).shard !== null && !this.#batches.some(({ view }) => view.hasSelected);
    const failed = late.filter((job) => isOneShard || (isOwn(job) && neededShards(host, job).isSupersetOf(shards)));
    if (failed.length > 0) {
      this.putFirst(failed);
      this.finish(failed.map(() => error));
    } else if (isOwn(jobs[0]!)) for (const job of jobs) job.blame = "culprit";
    else this.expel(jobs);
  }

  *#conflicted({ batch, jobs, isFirstToBlame }: Unapplied): Waiting {
    const { view } = batch;
    const first = jobs[0]!;
    const { conditions } = first;
    const unmet = conditions.length === 0 ? null : yield* this.#commit({ conditions, operations: [] });
    if (unmet?.kind === "error") return this.finish([unmet]);
    this.#usedKeys = view.usedKeys();
    const isByChance = this.#waryCount <= 0 && jobs.length > 1 && this.#usedKeys.length >= jobs.length;
    // The next conflict then costs only the jobs behind it.
    if (isByChance && this.way === "together") this.#blame(jobs, false);
    if (isByChance && ++this.#chanceCount <= CHANCE_CONFLICTS_MAX) return;
    this.#waryCount = WARY_BATCHES;
    // Further jobs could bring keys that are not locked.
    if (++this.#conflictCount > 1) this.#batchSize = jobs.length;
    // From here on, its locks would delay others beyond their patience.
    const isAloneHere = batch.results.length === 1 && !isJoined(first) && this.way !== "together";
    if (this.#conflictCount >= PATIENCE_STALLS && !isAloneHere) this.#blame(jobs, isFirstToBlame);
    else if (this.#conflictCount >= CONFLICTS_MAX) this.finish([CONTENDED]);
    else if (this.#conflictCount > 1 && (view.hasListed || (conditions.length === 0 && this.#usedKeys.length > 0))) {
      // The locks of the queue would only delay others further.
      if (view.hasListed) this.#unlock();
      yield* this.#attemptLocked(jobs, view);
    }
  }

  /** `last`: the view of the run that had a conflict. The commit of a locked batch can have no notes. */
  *#attemptLocked(jobs: readonly Job[], last: KeyView): Waiting {
    const noted = jobs.filter(({ noteOf }) => noteOf !== undefined);
    for (const { caller } of noted) caller.forwarded?.postpone();
    if (noted.length > 0) return;
    const newBatch = (): Batch => {
      this.#batches.push(this.#newBatch("none", null, () => undefined));
      return this.#batches.at(-1)!;
    };
    const work = last.hasListed
      ? bucketWork(last.usedBuckets(), jobs, newBatch, this.#waitMsMax)
      : lockedWork(this.#usedKeys, jobs, newBatch);
    const outcome = yield* resultOf((waiter) =>
      this.scheduler.host.coordinator.transactLocked(this.#ordering, work, waiter, 0),
    );
    const batch = this.#batches.at(-1)!;
    if (outcome.kind !== "error") this.#committed(batch, outcome);
    else if (retryOf(outcome.code) === "unknown") this.finish(jobs.slice(0, batch.results.length).map(() => outcome));
    else if (isUnavailable(outcome)) yield* this.#unavailable(outcome, jobs);
  }

  #newBatch(haste: Haste, series: JobSeries | null, onSlow: () => void): Batch {
    const isOfBucket = this.way === "together";
    const batch = new Batch(this.scheduler, { ordering: this.#ordering, haste, series, isOfBucket, onSlow });
    batch.mayOverdraw = this.#needsOverdraft;
    return batch;
  }

  /** An answer may release messages of its connection, so each job's effects come directly before its answer. */
  #committed({ effects, effectEnds, results, view }: Batch, outcome: Result, appliedCount = results.length): void {
    let next = 0;
    if (appliedCount === results.length) this.#chanceCount = 0;
    const replies = filled(results.slice(0, appliedCount), outcome);
    // A refused command does not stop a series, but it would fail the next merged commit again.
    const refused = view.series?.isSuspect === true ? this.jobs.filter((_, place) => hasError(replies[place])) : [];
    this.finish(replies, (place) => {
      while (next < effectEnds[place]!) effects[next++]!();
    });
    if (refused.length > 0) this.expel(refused);
  }

  #commit(transaction: Transaction, notes?: Notes): Waiting<Result> {
    const bucket = this.#bucketOf(this.jobs[0]!);
    const keys = this.scheduler.host.coordinator.keysOf(bucket);
    const options = notes && { once: undefined, isVersioned: false, notes };
    return resultOf((waiter) => keys.transact(this.#ordering, bucket, transaction, waiter, 0, options), ownedResult);
  }

  protected override finish(results: readonly Result[], before?: (place: number) => void): void {
    this.#forgetAttempts();
    this.#waryCount -= 1;
    this.#batchSize = Math.min(BATCH_JOBS_MAX, 2 * this.#batchSize);
    super.finish(results, before);
  }

  protected override expel(jobs: readonly Job[]): void {
    this.#forgetAttempts();
    super.expel(jobs);
  }

  #forgetAttempts(): void {
    this.#conflictCount = 0;
    this.#misreadCount = 0;
    this.#needsOverdraft = false;
    this.#coldKeys = [];
  }

  #bucketOf({ bucket }: Job): BucketRef {
    return this.scheduler.host.coordinator.buckets.ref(bucket);
  }

  get #patienceMs(): number {
    return PATIENCE_STALLS * this.scheduler.host.settings.scriptStallMs;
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

function hasError(reply: Result | undefined): boolean {
  return reply?.kind === "results" && reply.results[0]?.kind === "error";
}

/** Whether the error says that a shard cannot be reached at present. */
function isUnavailable(result: Result): boolean {
  return result.kind === "error" && (result.code === "UNAVAILABLE" || result.code === "FENCED");
}
