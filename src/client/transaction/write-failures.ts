/**
 * The failed writes of one attempt. The function may catch such an error and continue. If nothing handles it, the other
 * writes must not commit.
 *
 * The promise of a write knows whether it has got a rejection handler. But the error may pass on to a promise of the
 * program, such as that of an async helper or of `Promise.all`. Only the runtime knows whether that one is handled, so
 * after a failure the attempt listens to its reports.
 */
import type { EnvelopeError } from "../../core/errors.ts";
import { InvalidArgumentError } from "../errors.ts";

/** Saved before a test framework replaces it. The frameworks mark their fakes, which may never call back. */
const SET_IMMEDIATE = Object.hasOwn(globalThis.setImmediate ?? {}, "clock") ? undefined : globalThis.setImmediate;
const NOTHING = (): void => undefined;

/** The attempts that have a failed write, and whose functions have not ended. */
const listening = new Set<WriteFailures>();
let isListening = false;

export class WriteFailures {
  /** The error of each promise that has rejected. */
  #causes: Map<WatchedWrite<unknown>, unknown> | null = null;
  /** Those of the errors that the runtime has reported as unhandled, by their promises. */
  #reported: Map<unknown, unknown> | null = null;
  #isOver = false;

  get hasAny(): boolean {
    return this.#causes !== null;
  }

  get unhandled(): EnvelopeError | null {
    if (this.#causes === null) return null;
    const unseen = [...this.#causes].filter(([write]) => !write.isHandled).map(([, cause]) => cause);
    const causes = [...unseen, ...(this.#reported?.values() ?? [])];
    if (causes.length === 0) return null;
    const [cause] = causes;
    const why = cause instanceof Error ? `: ${cause.message}` : "";
    const message = `a write through tx has failed, and an await or a catch is missing, so nothing was done${why}`;
    return new InvalidArgumentError(message, undefined, cause);
  }

  /** Returns a promise that settles like `result`. `source` is the promise whose error `result` passes on. */
  watched<Result>(result: Promise<Result>, source: WatchedWrite<unknown> | null = null): Promise<Result> {
    const write: WatchedWrite<Result> = new WatchedWrite(this, source, (resolve, reject) => {
      result.then(resolve, (cause: unknown) => {
        if (!this.#isOver) this.#note(write, cause);
        reject(cause);
      });
    });
    return write;
  }

  /** The function has ended. Later errors are left to the runtime. */
  end(): void {
    this.#isOver = true;
    if (this.hasAny && listening.delete(this) && listening.size === 0) WriteFailures.#listen(false);
  }

  #note(write: WatchedWrite<unknown>, cause: unknown): void {
    listening.add(this);
    WriteFailures.#listen(true);
    this.#reported ??= new Map();
    this.#causes ??= new Map();
    this.#causes.set(write, cause);
    // The transaction reports the error, so it need not end the process too.
    Promise.prototype.then.call(write, undefined, NOTHING);
  }

  static #listen(isOn: boolean): void {
    const events: NodeJS.EventEmitter | undefined = globalThis.process;
    if (typeof events?.listenerCount !== "function" || isOn === isListening) return;
    isListening = isOn;
    // This listener comes first, so that it still counts one that the program has added with `once`.
    events[isOn ? "prependListener" : "off"]("unhandledRejection", WriteFailures.#onUnhandled);
    events[isOn ? "on" : "off"]("rejectionHandled", WriteFailures.#onHandled);
  }

  static #onUnhandled(cause: unknown, promise: unknown): void {
    const owners = [...listening].filter((one) => [...one.#causes!.values()].includes(cause));
    for (const owner of owners) owner.#reported!.set(promise, cause);
    if (owners.length > 0 || process.listenerCount("unhandledRejection") > 1) return;
    // Without this listener, the error of other code would have ended the process. So it is raised again, but
    // only after the other reports of this turn, because the process may survive it.
    void rejectionsReported().then(() => {
      WriteFailures.#listen(false);
      throw cause;
    });
  }

  static #onHandled(promise: unknown): void {
    for (const one of listening) one.#reported!.delete(promise);
  }
}

/** A runtime reports unhandled rejections before the next turn of its event loop. */
export function rejectionsReported(): Promise<void> {
  return new Promise((resolve) => (SET_IMMEDIATE === undefined ? resolve() : SET_IMMEDIATE(resolve)));
}

/** The promise of a write, or one that passes its error on. `await` calls `then`, because this is a subclass. */
class WatchedWrite<Result> extends Promise<Result> {
  static override readonly [Symbol.species] = Promise;
  readonly #failures: WriteFailures;
  readonly #source: WatchedWrite<unknown> | null;
  #isHandled = false;

  constructor(
    failures: WriteFailures,
    source: WatchedWrite<unknown> | null,
    start: (resolve: (result: Result) => void, reject: (cause: unknown) => void) => void,
  ) {
    super(start);
    this.#failures = failures;
    this.#source = source;
  }

  get isHandled(): boolean {
    return this.#isHandled;
  }

  // biome-ignore lint/suspicious/noThenProperty: it is a promise
  override then<A = Result, B = never>(
    fulfilled?: ((result: Result) => A | PromiseLike<A>) | null,
    rejected?: ((cause: unknown) => B | PromiseLike<B>) | null,
  ): Promise<A | B> {
    const next = super.then(fulfilled, rejected);
    if (typeof rejected !== "function") return this.#failures.watched(next, this);
    for (let write: WatchedWrite<unknown> | null = this; write !== null; write = write.#source) write.#isHandled = true;
    return next;
  }

  override finally(run?: (() => void) | null): Promise<Result> {
    return this.#failures.watched(super.then().finally(run), this);
  }
}
