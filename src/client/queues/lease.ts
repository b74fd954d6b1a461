/** A worker's hold on one job, and the `Job` that its handler gets. */
import { AsyncResource } from "node:async_hooks";
import { EMPTY_BYTES, utf8 } from "../../core/bytes/bytes.ts";
import { JOB_ERROR_BYTES_MAX, type JobReport, type WireJob } from "../../wire/queue-format.ts";
import { LeaseLostError } from "../errors.ts";
import { keyText } from "../keys.ts";
import type { Job } from "./queue-types.ts";

const ENCODER = new TextEncoder();
const NO_FINISHERS: readonly object[] = [];

export class Lease {
  /** `finished`: a transaction has removed the job. `ended`: the worker has an outcome, or has lost the job. */
  state: "held" | "finished" | "ended" = "held";
  /** Times of the monotonic clock. The database counts the lease from a later moment, so it never ends it earlier. */
  renewedAt: number;
  readonly startedAt = performance.now();
  /** Whether a renewal is under way. */
  isRenewing = false;
  /** The open transactions that finish the job. Their commits may arrive before their answers. */
  finishers: readonly object[] = NO_FINISHERS;
  readonly queue: { readonly bucket: string; readonly name: string };
  readonly taken: WireJob;
  readonly token: Uint8Array;
  #abortion: AbortController | null = null;
  #reason: Error | null = null;

  constructor(queue: Lease["queue"], taken: WireJob, token: Uint8Array, askedAt: number) {
    this.queue = queue;
    this.taken = taken;
    this.token = token;
    this.renewedAt = askedAt;
  }

  /** It is made on demand, because many handlers never look at it. */
  get signal(): AbortSignal {
    this.#abortion ??= new AbortController();
    if (this.#reason !== null) this.#abortion.abort(this.#reason);
    return this.#abortion.signal;
  }

  abort(reason: Error): void {
    this.state = "ended";
    this.abortSignal(reason);
  }

  /** The lease stays as it is, so the handler may still finish the job. */
  abortSignal(reason: Error): void {
    this.#reason ??= reason;
    inOwnContext(() => this.#abortion?.abort(reason));
  }

  lostError(): LeaseLostError {
    return new LeaseLostError(`the worker no longer holds the job ${JSON.stringify(keyText(this.taken.id))}`);
  }

  report(outcome: JobReport["outcome"], error: Error | null = null, delayMs = 0): JobReport {
    const { id, attempt, attempts, place, value } = this.taken;
    return {
      outcome,
      id,
      token: this.token,
      attempt,
      attempts,
      valueBytes: value?.length ?? 0,
      place: outcome === "returned" || outcome === "running" ? place : EMPTY_BYTES,
      delayMs,
      error:
        error === null
          ? outcome === "returned"
            ? this.taken.error
            : EMPTY_BYTES
          : shortened(`${error.name}: ${error.message}`),
    };
  }
}

export class LeasedJob<T> implements Job<T> {
  readonly id: string;
  readonly attempt: number;
  /** The worker sets it before the handler runs. */
  value!: T;
  readonly #lease: Lease;

  constructor(lease: Lease) {
    this.id = keyText(lease.taken.id);
    this.attempt = lease.taken.attempt;
    this.#lease = lease;
  }

  get signal(): AbortSignal {
    return this.#lease.signal;
  }

  /** Null for anything that a handler has not got. */
  static leaseOf(job: unknown): Lease | null {
    return typeof job === "object" && job !== null && #lease in job ? job.#lease : null;
  }
}

/**
 * Runs code of the program in a copy of the present asynchronous context, so that its `enterWith` reaches no other job.
 * One `AsyncLocalStorage.snapshot()` would not do: before Node 24, `enterWith` changes the snapshot itself.
 */
export function inOwnContext<Result>(run: () => Result): Result {
  return new AsyncResource("EnvelopeDB.job").runInAsyncScope(run);
}

/** Cuts a text between two characters. */
function shortened(message: string): Uint8Array {
  const bytes = utf8(message.slice(0, JOB_ERROR_BYTES_MAX));
  if (bytes.length <= JOB_ERROR_BYTES_MAX) return bytes;
  const cut = new Uint8Array(JOB_ERROR_BYTES_MAX);
  return cut.subarray(0, ENCODER.encodeInto(message, cut).written);
}
