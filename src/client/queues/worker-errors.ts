/** Passes the errors of one worker to its `onError`. Without that callback, the serious ones become warnings. */
import { warn, warnOnce } from "../known-options.ts";
import { inOwnContext, type Lease } from "./lease.ts";
import type { QueueCalls } from "./queue-calls.ts";
import type { Job, WorkOptions } from "./queue-types.ts";

export class WorkerErrors<T> {
  readonly #calls: QueueCalls<T>;
  readonly #onError: WorkOptions<T>["onError"];
  #hasWarnedOfJob = false;

  constructor(calls: QueueCalls<T>, onError: WorkOptions<T>["onError"]) {
    this.#calls = calls;
    this.#onError = onError;
  }

  /** An error of the database, after which the worker continues. */
  tell(cause: unknown): void {
    if (this.#onError === undefined) this.#warn(cause);
    else this.#call(asError(cause));
  }

  /** `isFinal`: the job stays as failed. */
  tellOfJob(error: Error, job: Job<T>, isFinal: boolean): void {
    if (this.#onError !== undefined) this.#call(error, job);
    else if (isFinal && !this.#hasWarnedOfJob) {
      this.#hasWarnedOfJob = true;
      const subject = `the job ${JSON.stringify(job.id)} of the queue '${this.#calls.name}'`;
      const advice = "This worker warns only once; pass onError to hear of every error";
      warn(`EnvelopeDB: ${subject} has failed for good, with ${error.name}: ${error.message}. ${advice}`);
    }
  }

  /** The database fails a job whose last lease runs out. A lease that is lost earlier was ended by a removal. */
  tellOfLoss(error: Error, { taken, renewedAt }: Lease, job: Job<T>): void {
    const hasRunOut = performance.now() >= renewedAt + this.#calls.leaseMs;
    this.tellOfJob(error, job, hasRunOut && taken.attempt >= taken.attempts);
  }

  /** An error of the callback must not end the worker. */
  #call(error: Error, job?: Job<T>): void {
    const onError = this.#onError;
    inOwnContext(async () => onError?.(error, job)).catch((thrown: unknown) => this.#warn(thrown));
  }

  #warn(thrown: unknown): void {
    const message = `EnvelopeDB: a worker of the queue '${this.#calls.name}' continues after ${asError(thrown)}`;
    warnOnce(message, message);
  }
}

/** A handler may throw anything, even a value that cannot be read. The result has a name and a message. */
export function asError(thrown: unknown): Error {
  if (typeof thrown !== "object" || thrown === null) return new Error(String(thrown), { cause: thrown });
  try {
    const { name, message } = thrown as { readonly name?: unknown; readonly message?: unknown };
    if (typeof message !== "string") return new Error("an object without a message", { cause: thrown });
    return thrown instanceof Error && typeof name === "string" ? thrown : new Error(message, { cause: thrown });
  } catch (cause) {
    return new Error("an object that cannot be read", { cause });
  }
}
