/**
 * One queue at the node of its workers, which is the leader of its shard unless they cannot reach that one.
 *
 * Workers that ask for jobs share one scan, and each gets other jobs, so they do not compete. Idle workers share one
 * call to the leader, and as many of them are woken as jobs are due. A wake-up hands over no job: a worker that has
 * stalled or left delays the others only by WAKE_PAUSE_MS. Main thread only.
 */
import { CallType } from "../../../cluster/api/operation.ts";
import { type BucketRef, inOneLayout, resultOf } from "../../../cluster/api/request.ts";
import { FENCED } from "../../../cluster/catalog/fence-set.ts";
import type { ModuleHost } from "../../../cluster/node-module.ts";
import { bytesOfString } from "../../../core/bytes/bytes.ts";
import { blob, encodeWhole, record, u32 } from "../../../core/bytes/message-fields.ts";
import type { MemoryAccount } from "../../../core/memory-pool.ts";
import { awaited, catching, run, SharedRun, type Waiting } from "../../../core/waiting.ts";
import { entryKey, Stage, timedPlace } from "../../../record/job-format.ts";
import { type Done, errorResult, OK, orThrow, type Result } from "../../../record/result.ts";
import { type FoundJob, jobsIn, type KeySpan, type Page, pageOf, scanOf } from "./job-steps.ts";
import { type AwaitedJobs, DUE_COUNT_MAX, PASSED_MAX } from "./led-queue.ts";
import { isSuspect } from "./transitions.ts";

export const WAIT_CALLS = { any: CallType.awaitJobs, unsuspected: CallType.awaitUnsuspectedJobs } as const;
/** The body of these leader calls. The answer is the number of due jobs. */
export const JOB_WAIT = record({ bucket: u32, queue: blob, waitMs: u32 });

/** The time that woken workers have for taking their jobs before further ones are woken. */
const WAKE_PAUSE_MS = 5;
/** The most jobs that one scan deals out. */
const DEALT_MAX = 1024;

interface ScanOptions {
  readonly account?: MemoryAccount;
  /** The scan also sees the writes that the leader has only admitted. That costs the wait for a sync. */
  readonly awaitsWrites?: boolean;
}

interface TakeLimits {
  readonly count: number;
  /** The most bytes of their values, unless there is only one. */
  readonly bytesMax: number;
  /** If this returns true, the take gets the job. */
  admitsSuspect(job: FoundJob): boolean;
}

interface Demand extends TakeLimits {
  readonly jobs: FoundJob[];
  byteCount: number;
}

export class LocalQueue {
  readonly bucket: BucketRef;
  readonly name: string;
  readonly #host: ModuleHost;
  readonly #demands: Demand[] = [];
  readonly #dealing = new SharedRun(() => this.#deal());
  /** The keys of the entries that workers are taking. */
  readonly #claimed = new Set<string>();
  /** For the name of each take under way, the repetitions that wait for its end. */
  readonly #takes = new Map<string, (() => void)[]>();
  /** The idle workers, the oldest first. */
  readonly #waiters = { any: new Set<Done>(), unsuspected: new Set<Done>() };
  /** The kinds of jobs for which a call to the leader is under way. */
  readonly #calls = new Set<AwaitedJobs>();
  #isKnownToLeader = false;

  constructor(host: ModuleHost, bucket: BucketRef, name: string) {
    this.#host = host;
    this.bucket = bucket;
    this.name = name;
  }

  get isIdle(): boolean {
    return this.#calls.size === 0 && this.#takes.size === 0;
  }

  /** The leader may have changed. */
  tick(): void {
    this.#isKnownToLeader = false;
  }

  /** Makes the leader watch the leases of this queue, even if no worker ever waits. */
  tellLeader(): void {
    if (!this.#isKnownToLeader) this.#call("any", 0, () => undefined);
    this.#isKnownToLeader = true;
  }

  *scan(span: KeySpan, entriesMax: number, { account, awaitsWrites }: ScanOptions = {}): Waiting<Page> {
    const { bucket } = this;
    const { dispatcher } = this.#host;
    const scan = scanOf(span, entriesMax);
    return yield* inOneLayout(bucket, function* () {
      const work = { kind: "read", read: { type: "scan", bucket: bucket.id, asOf: null, ...scan } } as const;
      const origin = { bucket, ordering: awaitsWrites === true ? null : dispatcher.loneOrdering(account), account };
      return orThrow(
        yield* resultOf(
          (waiter, tag) => dispatcher.submit(work, bucket.shard ?? 0, { ...origin, waiter, tag }),
          pageOf,
        ),
      );
    });
  }

  /** Runs a take when no other one of its name is under way, so that a repetition sees the jobs of the first. */
  *inTurn<Value>(name: string, take: Waiting<Value>): Waiting<Value> {
    while (this.#takes.has(name)) yield (resume) => this.#takes.get(name)!.push(resume);
    const repetitions: (() => void)[] = [];
    this.#takes.set(name, repetitions);
    try {
      return yield* take;
    } finally {
      this.#takes.delete(name);
      for (const resume of repetitions) resume();
    }
  }

  /** Runs `take` on the next due jobs, which no other worker of this node gets meanwhile. Use it `inTurn`. */
  *withDueJobs<Value>(limits: TakeLimits, take: (jobs: readonly FoundJob[]) => Waiting<Value>): Waiting<Value> {
    const demand: Demand = { ...limits, jobs: [], byteCount: 0 };
    this.#demands.push(demand);
    try {
      yield* this.#dealing.join();
      return yield* take(demand.jobs);
    } finally {
      for (const { key } of demand.jobs) this.#claimed.delete(key);
    }
  }

  /** `done` gets ok when a job may be due, or an error. Returns the function that ends the wait without an answer. */
  wait(done: Done, jobs: AwaitedJobs = "any"): () => void {
    this.#waiters[jobs].add(done);
    if (!this.#calls.has(jobs)) run(this.#wakeWaiters(jobs));
    return () => this.#waiters[jobs].delete(done);
  }

  *#deal(): Waiting {
    const { node } = this.#host;
    const demands = this.#demands.splice(0);
    // The scan may still see jobs whose claims end while it runs.
    const claimed = new Set(this.#claimed);
    const wantedCount = demands.reduce((sum, { count }) => sum + count, 0);
    const prefix = entryKey(this.name, Stage.waiting);
    const before = entryKey(this.name, timedPlace(Stage.waiting, Math.floor(node.time.wallMs()) + 1));
    for (let after: string | null = null, passedCount = 0; passedCount < PASSED_MAX; ) {
      const pageCount = claimed.size + Math.min(wantedCount, DEALT_MAX) + passedCount;
      const page: Page = yield* this.scan({ prefix, after, before }, pageCount);
      const passedBefore = passedCount;
      for (const job of jobsIn({ ...page, rows: page.rows.filter(([key]) => !claimed.has(key)) })) {
        if (offer(job, demands)) this.#claimed.add(job.key);
        else passedCount += 1;
      }
      if (demands.length === 0 || !page.isCut || passedCount === passedBefore) return;
      after = page.rows.at(-1)![0];
    }
  }

  *#wakeWaiters(jobs: AwaitedJobs): Waiting {
    const { node, dispatcher } = this.#host;
    const waiters = this.#waiters[jobs];
    const wake = (count: number, result: Result): void => {
      for (const done of [...waiters].slice(0, count)) if (waiters.delete(done)) done(result);
    };
    this.#calls.add(jobs);
    while (waiters.size > 0) {
      const { id } = this.bucket;
      const result = yield* awaited<Result>((done) => this.#call(jobs, node.settings.requestTimeoutMs >>> 1, done));
      const dueCount = result.kind === "integer" ? Number(result.value) : 0;
      if (result.kind === "error" && result.code === "FENCED") {
        // The bucket was emptied, moved or dropped.
        const failure = yield* catching(dispatcher.buckets.lookUp(this.bucket.name));
        wake(Infinity, failure === undefined ? OK : errorResult(failure.code, failure.message));
      } else if (result.kind === "error") wake(Infinity, result);
      else wake(dueCount === DUE_COUNT_MAX || id !== this.bucket.id ? Infinity : dueCount, OK);
      if (waiters.size > 0) yield (resume) => node.time.after(WAKE_PAUSE_MS, resume);
    }
    this.#calls.delete(jobs);
  }

  #call(jobs: AwaitedJobs, waitMs: number, done: Done): void {
    const { id, shard } = this.bucket;
    if (id === 0) return done(FENCED);
    const body = encodeWhole(JOB_WAIT, { bucket: id, queue: bytesOfString(this.name), waitMs });
    this.#host.dispatcher.call(shard ?? 0, WAIT_CALLS[jobs], body, done);
  }
}

/**
 * Gives the job to the first demand that accepts it, and removes the demands that are complete. A suspect comes alone,
 * because jobs that start together can block the event loop together.
 */
function offer(job: FoundJob, demands: Demand[]): boolean {
  const { valueBytes } = job.entry;
  const comesAlone = isSuspect(job.entry);
  for (let at = 0; at < demands.length; ) {
    const demand = demands[at]!;
    if (demand.jobs.length > 0 && demand.byteCount + valueBytes > demand.bytesMax) demands.splice(at, 1);
    else if (comesAlone && (demand.jobs.length > 0 || !demand.admitsSuspect(job))) at += 1;
    else {
      demand.byteCount += valueBytes;
      if (demand.jobs.push(job) === demand.count || comesAlone) demands.splice(at, 1);
      return true;
    }
  }
  return false;
}
