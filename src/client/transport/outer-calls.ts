/**
 * Guards the calls that a transaction's function makes through `db` instead of `tx`. A write would survive a rollback
 * and be repeated, so it is refused. A read is noted, because the commit cannot check it. The asynchronous context
 * tells the function from other code. It has no effect once the function has ended, because a timer may outlive it.
 *
 * Another client may use another database, so its calls are never refused. The attempt only learns of them.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import type { BinaryRequest } from "../../wire/binary-request-format.ts";
import { InvalidArgumentError } from "../errors.ts";

type RequestType = BinaryRequest["type"];

/** `KeyCalls` guards these itself, because an embedded database executes some of them without a request. */
const ON_KEYS: ReadonlySet<RequestType> = new Set(["operation", "batch"]);
/** These writes are idempotent, and therefore sent like reads. */
const REPEATABLE_WRITES: ReadonlySet<RequestType> = new Set(["createIndex", "clearJobs"]);
/** These read the settings of a bucket, which no commit changes. */
const OF_SETTINGS: ReadonlySet<RequestType> = new Set([
  "checkQueues",
  "setBucket",
  "listIndexes",
  "listSchemas",
  "explain",
]);
/** These read a fixed moment of the past, which no later commit can make untrue. */
const OF_PAST: ReadonlySet<RequestType> = new Set(["readAt", "countAt"]);

/** One run of a transaction's function. */
export interface Guard {
  readonly owner: OuterCalls;
  /** The guard around this one, which belongs to another client. */
  readonly outer: Guard | undefined;
  /** The buckets that the function has read through the `db` of its own client. */
  readonly buckets: Set<string>;
  /** Called before each call of any client that may see committed data. */
  readonly onCall: () => void;
}

interface Guards {
  readonly context: AsyncLocalStorage<Guard | undefined>;
  /** The `buckets` of the guards in force. They identify a guard, because `outside` may copy it. */
  readonly running: Set<Set<string>>;
}

/** All clients share these, also those of another copy of the package, because they may use the same database. */
const GUARDS = Symbol.for("envelopedb.guards");
const shared = globalThis as { [GUARDS]?: Guards };
shared[GUARDS] ??= { context: new AsyncLocalStorage(), running: new Set() };
const { context, running } = shared[GUARDS];

export class OuterCalls {
  /** The guard is in force until `end`. */
  begin(onCall: () => void): Guard {
    const guard = { owner: this, outer: innermost(), buckets: new Set<string>(), onCall };
    running.add(guard.buckets);
    return guard;
  }

  /** Guards `work` and all code that it starts. */
  guard<Result>(guard: Guard, work: () => Result): Result {
    return context.run(guard, work);
  }

  end(guard: Guard): void {
    // Before Node 24, an enabled storage slows down all promises of the process.
    if (running.delete(guard.buckets) && running.size === 0 && !("Bun" in globalThis)) context.disable();
  }

  /** Exempts `work` and all code that it starts from the guard of this client. */
  outside<Result>(work: () => Result): Result {
    return this.isGuarded ? context.run(this.#withoutOwn(innermost()), work) : work();
  }

  get isGuarded(): boolean {
    return this.#own !== undefined;
  }

  /** Call this before a call that may see committed data, unless it passes one of the methods below. */
  noteCall(): void {
    for (let guard = innermost(); guard !== undefined; guard = runningFrom(guard.outer)) guard.onCall();
  }

  noteRead(bucket: string): void {
    if (running.size === 0) return;
    this.noteCall();
    this.#own?.buckets.add(bucket);
  }

  refuseWrite(): void {
    if (running.size === 0) return;
    if (this.isGuarded) throw outerWriteError();
    this.noteCall();
  }

  /** Whether `check` has anything to do. */
  get isInFunction(): boolean {
    return innermost() !== undefined;
  }

  check(request: BinaryRequest, isRead: boolean): void {
    const { type } = request;
    if (ON_KEYS.has(type) || (isRead && OF_SETTINGS.has(type))) return;
    if (!isRead || REPEATABLE_WRITES.has(type)) this.refuseWrite();
    // The writes of `tx.queue` have their own conditions, so a read of a queue cannot make them undo another write.
    else if ("bucket" in request && !("queue" in request) && !OF_PAST.has(type)) this.noteRead(request.bucket);
    else this.noteCall();
  }

  get #own(): Guard | undefined {
    let guard = innermost();
    while (guard !== undefined && guard.owner !== this) guard = runningFrom(guard.outer);
    return guard;
  }

  #withoutOwn(guard: Guard | undefined): Guard | undefined {
    if (guard === undefined || guard.owner === this) return guard?.outer;
    return { ...guard, outer: this.#withoutOwn(runningFrom(guard.outer)) };
  }
}

function innermost(): Guard | undefined {
  return running.size === 0 ? undefined : runningFrom(context.getStore());
}

/** Skips the guards that have ended. */
function runningFrom(first: Guard | undefined): Guard | undefined {
  let guard = first;
  while (guard !== undefined && !running.has(guard.buckets)) guard = guard.outer;
  return guard;
}

export function outerWriteError(): InvalidArgumentError {
  return new InvalidArgumentError(
    "a transaction's function cannot write through db, because each attempt would repeat the write and no rollback would undo it; use tx.bucket(…) or tx.queue(…), make the call after the transaction, or wrap it in tx.outside(() => …)",
  );
}
