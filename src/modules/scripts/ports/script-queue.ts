/**
 * A script queue holds jobs, and has one batch under way. The jobs of one caller take effect in their order. There are
 * three ways to serve a job:
 *
 *   together  this node leads the only shard of the job's bucket, and all its jobs share a queue (job-queue.ts)
 *   away      another node leads that shard, and the jobs are sent to its queue (remote-queue.ts)
 *   apart     jobs share a queue only if they have the same first key (job-queue.ts)
 *
 * In the first two ways one job could hold up the whole bucket. So as soon as a job is slow, fails or waits for a lock,
 * the queue *scatters*: it gives its jobs back, and the bucket's jobs run apart for a while. Main thread only.
 */
import { gather, type Waiting } from "../../../core/waiting.ts";
import { errorResult, OK, type Result } from "../../../record/result.ts";
import { type Caller, isJoined, type Job, type JoinedJob } from "../../../server/command-api/scripting.ts";
import type { JobGathering } from "./job-gathering.ts";
import type { ScriptScheduler } from "./scheduler.ts";
import { ScriptRoutes } from "../node.ts";

export const BATCH_JOBS_MAX = 512;
/** A queue of a whole bucket scatters if a batch takes so many times `scriptStallMs`. */
const STUCK_STALLS = 4;
const SHARING_STUCK_STALLS = 40;
/**
 * It scatters at the latest after this share of `requestTimeoutMs`, before the nodes of its forwarded scripts give up.
 */
const STUCK_TIMEOUT_SHARE = 0.4;
/** A queue looks so often whether a failover has ended. */
const POLL_MS = 20;
/** The jobs that have been repeated after a failover, and the time until which that may happen. */
const deadlineOf = new WeakMap<Job, number>();
/** The result of a job that was not executed, because its caller is gone. */
export const ABANDONED = errorResult("CANCELLED", "the client has gone");

export type Way = "together" | "away" | "apart";

export interface QueueOwner {
  wayOf(job: Job): Way;
  finished(job: Job, result: Result): void;
  /** The jobs of this bucket run apart for a while. */
  scatter(bucket: string): void;
  /** A batch has changed a collection. The jobs of such a bucket mostly share their keys, as those of a queue do. */
  noteSharing(bucket: string): void;
  /** Whether that was so lately. Such jobs conflict when they run apart, so only a long delay scatters them. */
  isSharing(bucket: string): boolean;
  /** The queue takes no more jobs of other callers, and gives these back. */
  closed(queue: ScriptQueue, jobs: readonly Job[]): void;
}

/** Whether the job must share no batch. Its conditions, for example, would fail the other jobs. */
export function isAlone(job: Job): boolean {
  return isJoined(job) ? job.isAlone : job.conditions.length > 0;
}

/** Whether the job is a joined command of a client of this node. */
function isOwnCommand(job: Job): job is JoinedJob {
  return isJoined(job) && job.runDirectly !== undefined;
}

/** Whether these jobs need no batch, because they are a single joined command, or joined reads. */
export function areDirect(jobs: readonly Job[]): boolean {
  return jobs.every((job) => isOwnCommand(job) && (job.isReadOnly || jobs.length === 1));
}

/**
 * The first of the waiting jobs that may run together. The last one may exceed the bytes. A job that `isAlone` shares
 * no batch, but such a read may run directly beside other reads.
 */
export function nextJobs(waiting: readonly Job[], countMax: number, bytesMax: number): Job[] {
  const jobs: Job[] = [];
  let byteCount = 0;
  let isAnyAlone = false;
  let areReads = true;
  for (const job of waiting) {
    isAnyAlone ||= isAlone(job);
    areReads &&= isOwnCommand(job) && job.isReadOnly;
    if (isAnyAlone && !areReads && jobs.length > 0) break;
    byteCount += job.byteCount;
    if (jobs.push(job) === countMax || byteCount > bytesMax) break;
  }
  return jobs;
}

export abstract class ScriptQueue {
  readonly name: string;
  protected way: Way;
  protected jobs: Job[] = [];
  protected readonly scheduler: ScriptScheduler;
  protected readonly owner: QueueOwner;
  /** The callers of the jobs that the present attempt has finished. */
  readonly #served = new Set<Caller>();
  /** Null for a queue that runs apart from the start. */
  readonly #gathering: JobGathering | null;
  #attemptBeganMs = 0;

  constructor(name: string, way: Way, scheduler: ScriptScheduler, owner: QueueOwner, gathering: JobGathering | null) {
    this.#gathering = gathering;
    this.name = name;
    this.way = way;
    this.scheduler = scheduler;
    this.owner = owner;
  }

  add(job: Job): void {
    this.jobs.push(job);
    this.#gathering?.wake();
  }

  *run(): Waiting {
    const { clock } = this.scheduler.host;
    // A job that is being repeated stays, because its queue counts its conflicts.
    do {
      if (!this.hasBatch) yield* this.#gather();
      this.#served.clear();
      this.#dropAbandoned();
      this.#attemptBeganMs = clock.monotonicMs();
      if (this.jobs.length > 0) yield* this.attempt();
      if (this.way !== "apart") this.#rotate();
    } while (this.jobs.length > 0 && (this.#served.size === 0 || this.owner.wayOf(this.jobs[0]!) === this.way));
    this.owner.closed(this, this.jobs.splice(0));
  }

  /** Whether the next batch has run already. */
  protected get hasBatch(): boolean {
    return false;
  }

  /** Runs the first jobs. It need not finish any. */
  protected abstract attempt(): Waiting;

  /** Gives the first jobs to the coordinator. They must be `areDirect`. */
  protected *runDirectly(jobs: readonly Job[]): Waiting {
    yield (resume) => gather(jobs.length, (place, done) => (jobs[place] as JoinedJob).runDirectly!(done), resume);
    this.finish(jobs.map(() => OK));
  }

  /** Ends the first jobs with these results. `before` is called with the place of each. */
  protected finish(results: readonly Result[], before?: (place: number) => void): void {
    const jobs = this.jobs.splice(0, results.length);
    this.#gathering?.finished(jobs, this.jobs.length, this.#attemptBeganMs);
    for (let i = 0; i < jobs.length; i++) {
      before?.(i);
      this.#served.add(jobs[i]!.caller);
      this.owner.finished(jobs[i]!, results[i]!);
    }
  }

  /** Whether a job that has certainly had no effect may run again instead of failing. */
  protected mayRepeat(job: Job): boolean {
    const { clock, coordinator } = this.scheduler.host;
    const deadlineMs = this.#attemptBeganMs + coordinator.partOf(ScriptRoutes).requestTimeoutMs;
    return clock.monotonicMs() < deadlineOf.getOrInsert(job, deadlineMs);
  }

  protected *pause(): Waiting {
    yield (resume) => this.scheduler.host.clock.after(POLL_MS, resume);
  }

  /** Gives back all jobs but those of the callers in a batch that is under way. */
  protected release(batched: readonly Job[]): void {
    const kept = new Set(batched.map(({ caller }) => caller));
    const others = this.jobs.filter(({ caller }) => !kept.has(caller));
    this.jobs = this.jobs.filter(({ caller }) => kept.has(caller));
    this.way = "apart";
    this.owner.closed(this, others);
  }

  protected scatter(bucket: string, batched: readonly Job[] = []): void {
    if (this.way !== "apart") this.owner.scatter(bucket);
    this.release(batched);
  }

  protected stuckMs(bucket: string): number {
    const stalls = this.owner.isSharing(bucket) ? SHARING_STUCK_STALLS : STUCK_STALLS;
    const { settings, coordinator } = this.scheduler.host;
    return Math.min(
      stalls * settings.scriptStallMs,
      STUCK_TIMEOUT_SHARE * coordinator.partOf(ScriptRoutes).requestTimeoutMs,
    );
  }

  /** Does the work on a batch, and lets other callers pass if it takes long. */
  protected *watched(batched: readonly Job[], work: Waiting): Waiting {
    const { clock } = this.scheduler.host;
    const scatter = (): void => this.scatter(batched[0]!.bucket, batched);
    const timer = this.way === "apart" ? null : clock.after(this.stuckMs(batched[0]!.bucket), scatter);
    yield* work;
    timer?.cancel();
  }

  /** The requests of this turn join the batch, and perhaps those of the next turns. */
  *#gather(): Waiting {
    yield this.scheduler.nextSlice(false);
    while (this.jobs.length < BATCH_JOBS_MAX && this.#gathering?.waits(this.jobs.length) === true) {
      yield this.#gathering.change;
      yield this.scheduler.nextSlice(false);
    }
  }

  #dropAbandoned(): void {
    const gone = this.jobs.filter(({ caller }) => caller.isGone);
    if (gone.length === 0) return;
    this.jobs = this.jobs.filter(({ caller }) => !caller.isGone);
    for (const job of gone) this.owner.finished(job, ABANDONED);
  }

  /** Callers take turns, so that a long pipeline delays the others by one batch only. */
  #rotate(): void {
    const waiting = this.jobs.filter(({ caller }) => !this.#served.has(caller));
    if (waiting.length < this.jobs.length)
      this.jobs = waiting.concat(this.jobs.filter(({ caller }) => this.#served.has(caller)));
  }
}
