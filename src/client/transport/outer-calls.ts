/**
 * Guards the calls that a transaction's function makes through `db` instead of `tx`. A write would survive a rollback
 * and be repeated, so it is refused. A read is noted, because the commit cannot check it. The asynchronous context
 * tells the function from other code. It has no effect once the function has ended, because a timer may outlive it.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import type { BinaryRequest } from "../../wire/binary-request-format.ts";
import { InvalidArgumentError } from "../errors.ts";

type RequestType = BinaryRequest["type"];

/** `KeyCalls` guards these itself, because an embedded database executes some of them without a request. */
const ON_KEYS: ReadonlySet<RequestType> = new Set(["operation", "batch"]);
/** These writes are idempotent, and therefore sent like reads. */
const REPEATABLE_WRITES: ReadonlySet<RequestType> = new Set(["createIndex", "clearJobs"]);
/** These read the settings of a bucket or a fixed moment of its past, which no commit can make untrue. */
const STABLE_READS: ReadonlySet<RequestType> = new Set([
  "checkQueues",
  "setBucket",
  "listIndexes",
  "listSchemas",
  "readAt",
  "countAt",
]);

/** The buckets that one run of a function has read through `db`. */
export type OuterReads = Set<string>;

export class OuterCalls {
  readonly #context = new AsyncLocalStorage<OuterReads | undefined>();
  readonly #running = new Set<OuterReads>();

  /** Guards `work` and all code that it starts, until `end`. */
  guard<Result>(reads: OuterReads, work: () => Result): Result {
    this.#running.add(reads);
    return this.#context.run(reads, work);
  }

  end(reads: OuterReads): void {
    // Before Node 24, an enabled storage slows down all promises of the process.
    if (this.#running.delete(reads) && this.#running.size === 0 && !("Bun" in globalThis)) this.#context.disable();
  }

  /** Exempts `work` and all code that it starts. */
  outside<Result>(work: () => Result): Result {
    return this.isGuarded ? this.#context.run(undefined, work) : work();
  }

  get isGuarded(): boolean {
    return this.#running.size > 0 && this.#running.has(this.#context.getStore()!);
  }

  noteRead(bucket: string): void {
    if (this.isGuarded) this.#context.getStore()!.add(bucket);
  }

  refuseWrite(): void {
    if (this.isGuarded) throw outerWriteError();
  }

  check(request: BinaryRequest, isRead: boolean): void {
    if (ON_KEYS.has(request.type)) return;
    if (!isRead || REPEATABLE_WRITES.has(request.type)) this.refuseWrite();
    // The writes of `tx.queue` have their own conditions, so a read of a queue cannot make them undo another write.
    else if ("bucket" in request && !("queue" in request) && !STABLE_READS.has(request.type))
      this.noteRead(request.bucket);
  }
}

export function outerWriteError(): InvalidArgumentError {
  return new InvalidArgumentError(
    "a transaction's function cannot write through db, because each attempt would repeat the write and no rollback would undo it; use tx.bucket(…) or tx.queue(…), make the call after the transaction, or wrap it in tx.outside(() => …)",
  );
}
