/**
 * Runs the jobs of one queue. One request at a time reports the jobs that have ended, and takes one for each free slot.
 * After a take without jobs, the worker waits at the database instead of asking again. One timer renews all leases.
 *
 * Invariant: the signal of a job aborts before the database may give it to another worker, unless the handlers block
 * the event loop. The database checks the lease itself when a job is finished.
 */
import { setImmediate as nextTurn } from "node:timers/promises";
import { JOBS_MAX, type JobReport } from "../../wire/queue-format.ts";
import { DeadlineExceededError, InvalidArgumentError, PermanentJobError } from "../errors.ts";
import { checkOptions, warnOnce } from "../known-options.ts";
import { onAbort } from "../transport/call-deadline.ts";
import { Lease, LeasedJob } from "./lease.ts";
import { type QueueCalls, wholeNumber } from "./queue-calls.ts";
import type { Job, JobWorker, WorkOptions } from "./queue-types.ts";
import { type Exchanged, WorkerLink } from "./worker-link.ts";

const CONCURRENCY_MAX = 10_000;
const BACKOFF_MS_MAX = 3_600_000;
/** The pause after a failed request doubles between these. */
const PAUSE_MS = { first: 50, max: 2_000 };
/** A lease is renewed when a third of it has passed, together with all those of which a sixth has passed. */
const RENEWAL = { due: 1 / 3, early: 1 / 6 };

export class QueueWorker<T> implements JobWorker {
  readonly #calls: QueueCalls<T>;
  readonly #handler: (job: Job<T>) => unknown;
  readonly #concurrency: number;
  readonly #onError: WorkOptions<T>["onError"];
  readonly #link: WorkerLink<T>;
  readonly #closing = new AbortController();
  readonly #unlisten: () => void;
  /** The jobs that take a slot. */
  readonly #running = new Map<Lease, LeasedJob<T>>();
  /** The outcomes that the database has not confirmed. */
  readonly #outcomes: (readonly [JobReport, Lease, LeasedJob<T> | null])[] = [];
  #mayBeDue = true;
  #isWaiting = false;
  /** Whether the last jobs came too late to be started. */
  #wasLate = false;
  /** The period of work that is under way, and the function that continues it. */
  #shift: Promise<void> | null = null;
  #resume: (() => void) | null = null;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #timerAt = Infinity;
  #failureCount = 0;

  constructor(calls: QueueCalls<T>, handler: (job: Job<T>) => unknown, options: WorkOptions<T>) {
    checkOptions("queue.work", options);
    const { onError } = options;
    if (typeof handler !== "function") throw new InvalidArgumentError("the handler of a worker is a function");
    if (onError !== undefined && typeof onError !== "function") throw new InvalidArgumentError("onError is a function");
    if (calls.caller.isClosing) throw calls.caller.closedError();
    this.#calls = calls;
    this.#handler = handler;
    this.#concurrency = wholeNumber("concurrency", options.concurrency, 1, CONCURRENCY_MAX) ?? 1;
    this.#onError = onError;
    this.#link = new WorkerLink(calls, (error) => this.#tell(error));
    this.#unlisten = onAbort(calls.caller.closing, () => void this.close());
    this.#pump();
  }

  async close(): Promise<void> {
    this.#unlisten();
    this.#closing.abort();
    this.#resume?.();
    await this.#shift;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  [Symbol.dispose](): void {
    void this.close();
  }

  get #isClosing(): boolean {
    return this.#closing.signal.aborted;
  }

  /** A period of work is an open call, so that closing the database waits for it, for at most `timeoutMs`. */
  #pump(): void {
    if (this.#shift !== null) this.#resume?.();
    else if (!this.#isClosing) this.#shift = this.#calls.caller.openCalls.run({}, () => this.#work(), "call");
  }

  async #work(): Promise<void> {
    this.#calls.caller.openCalls.onAbandoned(() => this.#abandon());
    for (;;) {
      // Handlers that end in the same turn share a request.
      await nextTurn();
      const freeCount = Math.min(JOBS_MAX, this.#concurrency - this.#running.size);
      // A take in the same request would overtake the jobs that return.
      const isReturning = this.#outcomes.some(([{ outcome }]) => outcome === "returned");
      const count = isReturning || (this.#isClosing && !this.#link.mayHoldMore) ? 0 : freeCount;
      if (this.#outcomes.length > 0 || (count > 0 && this.#mayBeDue)) await this.#exchange(count);
      else {
        if (count > 0 && !this.#isWaiting) void this.#wait();
        if (this.#running.size === 0) break;
        await new Promise<void>((resolve) => {
          this.#resume = resolve;
        });
      }
    }
    clearTimeout(this.#timer);
    this.#timerAt = Infinity;
    this.#shift = null;
  }

  async #exchange(count: number): Promise<void> {
    const outcomes = this.#outcomes.slice(0, JOBS_MAX);
    let exchanged: Exchanged;
    this.#mayBeDue &&= count === 0;
    try {
      exchanged = await this.#link.exchange(
        outcomes.map(([report]) => report),
        count,
      );
    } catch (cause) {
      // A closing worker gives up, and its jobs run again after their leases.
      if (this.#isClosing) this.#outcomes.length = 0;
      this.#mayBeDue = !this.#isClosing;
      return this.#pauseAfter(cause);
    }
    const { jobs, flags, token, askedAt, isRepeated } = exchanged;
    const isInDoubt = isRepeated || this.#failureCount > 0;
    this.#failureCount = 0;
    this.#outcomes.splice(0, outcomes.length);
    for (const [at, [, lease, job]] of outcomes.entries())
      if (!flags[at] && !isInDoubt && job !== null) this.#tell(lease.lostError(), job);
    this.#mayBeDue ||= jobs.length > 0;
    // After a slow answer, as in a failover, little may be left of the leases. Taking the jobs again renews them.
    this.#wasLate = !this.#wasLate && jobs.length > 0 && performance.now() - askedAt > this.#calls.leaseMs / 2;
    if (this.#wasLate) return this.#link.takeAgain(token);
    // No lease is renewed while handlers block the event loop, so after a while the remaining jobs return.
    const lastStartAt = performance.now() + RENEWAL.early * this.#calls.leaseMs;
    for (const [at, taken] of jobs.entries()) {
      const lease = new Lease(this.#calls, taken, token, askedAt);
      if (this.#isClosing || (at > 0 && lease.startedAt > lastStartAt))
        this.#outcomes.push([lease.report("returned"), lease, null]);
      else void this.#run(lease);
    }
  }

  async #wait(): Promise<void> {
    this.#isWaiting = true;
    await this.#link
      .awaitJobs(this.#closing.signal)
      .catch((cause: unknown) => (this.#isClosing ? undefined : this.#pauseAfter(cause)));
    this.#isWaiting = false;
    if (this.#isClosing) return;
    this.#mayBeDue = true;
    this.#pump();
  }

  async #pauseAfter(cause: unknown): Promise<void> {
    this.#tell(cause);
    const timeoutMs = Math.min(PAUSE_MS.max, PAUSE_MS.first * 2 ** this.#failureCount++);
    const pause = this.#calls.caller.deadline({ timeoutMs, signal: this.#closing.signal });
    await pause.sleep(timeoutMs);
    pause.release();
  }

  // ── one job ──

  async #run(lease: Lease): Promise<void> {
    const job = new LeasedJob<T>(lease);
    const { id, value } = lease.taken;
    let isDecoded = false;
    this.#running.set(lease, job);
    this.#arm(this.#nextEventOf(lease));
    try {
      if (value === null) throw new InvalidArgumentError("the value of the job has been deleted");
      const decoded = this.#calls.values.decode(value, id);
      job.value = decoded instanceof Promise ? await decoded : decoded;
      isDecoded = true;
      if (performance.now() >= lease.renewedAt + this.#calls.leaseMs) this.#lose(lease, job);
      if (lease.state === "held") await this.#handler(job);
      this.#end(lease, job, lease.report("done"));
    } catch (cause) {
      if (this.#running.has(lease)) this.#fail(lease, job, asError(cause), !isDecoded);
    }
  }

  #fail(lease: Lease, job: LeasedJob<T>, error: Error, isPermanent: boolean): void {
    const { attempt, attempts } = lease.taken;
    const { backoffMs } = this.#calls;
    const isLast = isPermanent || error instanceof PermanentJobError || attempt >= attempts;
    const delayMs = Math.min(backoffMs * 2 ** Math.min(attempt - 1, 32), Math.max(backoffMs, BACKOFF_MS_MAX));
    const wasLost = lease.state === "ended";
    this.#end(lease, job, lease.report(isLast ? "failed" : "repeated", error, delayMs));
    if (!wasLost) this.#tell(error, job);
  }

  #end(lease: Lease, job: LeasedJob<T>, report: JobReport): void {
    if (!this.#running.delete(lease)) return;
    if (lease.state === "held") this.#outcomes.push([report, lease, lease.finishers.length > 0 ? null : job]);
    lease.state = "ended";
    this.#resume?.();
  }

  /** The handler keeps its slot until it returns. */
  #lose(lease: Lease, job: LeasedJob<T>): void {
    if (lease.state !== "held") return;
    const error = lease.lostError();
    lease.abort(error);
    this.#tell(error, job);
  }

  #abandon(): void {
    for (const lease of this.#running.keys()) lease.abort(this.#calls.caller.closedError());
    this.#running.clear();
    this.#resume?.();
  }

  // ── leases and time limits ──

  #nextEventOf({ state, startedAt, renewedAt, isRenewing }: Lease): number {
    const { leaseMs, timeLimitMs } = this.#calls;
    const ofLease = state === "held" ? renewedAt + (isRenewing ? 1 : RENEWAL.due) * leaseMs : Infinity;
    return Math.min(ofLease, startedAt + timeLimitMs);
  }

  #arm(at: number): void {
    if (at >= this.#timerAt) return;
    clearTimeout(this.#timer);
    this.#timerAt = at;
    this.#timer = setTimeout(() => this.#tick(), Math.max(0, at - performance.now()));
  }

  #tick(): void {
    const { leaseMs, timeLimitMs } = this.#calls;
    const now = performance.now();
    const renewed: Lease[] = [];
    this.#timerAt = Infinity;
    for (const [lease, job] of this.#running) {
      if (now >= lease.startedAt + timeLimitMs) {
        // The slot is free at once, because the handler may never return.
        const error = new DeadlineExceededError(`the job has run for longer than timeLimitMs, ${timeLimitMs} ms`);
        this.#fail(lease, job, error, false);
        lease.abort(error);
      } else if (now >= lease.renewedAt + leaseMs) this.#lose(lease, job);
      else if (lease.state === "held" && !lease.isRenewing && now >= lease.renewedAt + RENEWAL.early * leaseMs)
        renewed.push(lease);
    }
    for (let start = 0; start < renewed.length; start += JOBS_MAX)
      void this.#renew(renewed.slice(start, start + JOBS_MAX));
    for (const lease of this.#running.keys()) this.#arm(this.#nextEventOf(lease));
  }

  async #renew(leases: readonly Lease[]): Promise<void> {
    for (const lease of leases) lease.isRenewing = true;
    try {
      const { flags, askedAt } = await this.#link.exchange(
        leases.map((lease) => lease.report("running")),
        0,
      );
      for (const [at, lease] of leases.entries()) {
        const job = this.#running.get(lease);
        if (flags[at]) lease.renewedAt = askedAt;
        else if (job !== undefined && lease.finishers.length === 0) this.#lose(lease, job);
      }
    } catch (cause) {
      this.#tell(cause);
    }
    const earliest = performance.now() + Math.min(PAUSE_MS.max, RENEWAL.early * this.#calls.leaseMs);
    for (const lease of leases) {
      lease.isRenewing = false;
      if (this.#running.has(lease)) this.#arm(Math.max(earliest, this.#nextEventOf(lease)));
    }
  }

  /** An error of the callback must not end the worker. */
  #tell(cause: unknown, job?: Job<T>): void {
    const warn = (thrown: unknown): void => {
      const message = `EnvelopeDB: a worker of the queue '${this.#calls.name}' continues after ${asError(thrown)}`;
      warnOnce(message, message);
    };
    const onError = this.#onError ?? (job === undefined ? warn : undefined);
    if (onError !== undefined) (async () => onError(asError(cause), job))().catch(warn);
  }
}

/** A handler may throw anything, even a value that cannot be read. The result has a name and a message. */
function asError(thrown: unknown): Error {
  if (typeof thrown !== "object" || thrown === null) return new Error(String(thrown), { cause: thrown });
  try {
    const { name, message } = thrown as { readonly name?: unknown; readonly message?: unknown };
    if (typeof message !== "string") return new Error("an object without a message", { cause: thrown });
    return thrown instanceof Error && typeof name === "string" ? thrown : new Error(message, { cause: thrown });
  } catch (cause) {
    return new Error("an object that cannot be read", { cause });
  }
}
