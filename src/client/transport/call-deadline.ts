/**
 * The timeout and the abort signal of one call: one timer and one listener for everything that the call waits for.
 */

// Registers one listener at a signal for all calls that it can abort, because runtimes warn of many listeners as a
// leak.

interface Listeners {
  readonly runs: Set<() => void>;
  readonly heard: () => void;
}

const known = new WeakMap<AbortSignal, Listeners>();

/** Runs `run` once when the signal is aborted. Returns the function that removes it. */
export function onAbort(signal: AbortSignal, run: () => void): () => void {
  const listeners = known.get(signal) ?? listenTo(signal);
  listeners.runs.add(run);
  return () => {
    if (!listeners.runs.delete(run) || listeners.runs.size > 0) return;
    signal.removeEventListener("abort", listeners.heard);
    known.delete(signal);
  };
}

function listenTo(signal: AbortSignal): Listeners {
  const runs = new Set<() => void>();
  const heard = (): void => {
    for (const run of [...runs]) run();
  };
  const listeners = { runs, heard };
  signal.addEventListener("abort", heard);
  known.set(signal, listeners);
  return listeners;
}

/** A timer that fires this late shows that the thread was paused. */
const PAUSE_MS_MIN = 100;
const GRACE_MS_MAX = 1_000;

const NOTHING = (): void => undefined;

export type DeadlineEnd = "timeout" | "abort";

export class CallDeadline {
  /** Why the call must end, or null. */
  over: DeadlineEnd | null = null;
  readonly signal: AbortSignal | null;
  readonly timeoutMs: number;
  /** Sent with every attempt of the call. */
  readonly traceparent: string | undefined;
  /** The nodes that the call may use. Its error names their outage. */
  readonly nodes: { readonly outage: string | null } | undefined;
  readonly #endsAt: number;
  #timer: ReturnType<typeof setTimeout>;
  readonly #unlisten: () => void;
  /** Runs once, at the timeout or abort. */
  onEnd: (() => void) | null = null;

  constructor(timeoutMs: number, signal: AbortSignal | null, traceparent?: string, nodes?: CallDeadline["nodes"]) {
    this.nodes = nodes;
    this.traceparent = traceparent;
    this.signal = signal;
    this.timeoutMs = timeoutMs;
    this.#endsAt = performance.now() + timeoutMs;
    this.#timer = setTimeout(() => this.#timeOut(), timeoutMs);
    this.#unlisten = signal === null ? NOTHING : onAbort(signal, () => this.#end("abort"));
    if (signal?.aborted === true) this.#end("abort");
  }

  /** The remaining time; at least 1. */
  get remainingMs(): number {
    return Math.max(1, Math.ceil(this.#endsAt - performance.now()));
  }

  /** The value that `start` passes to `finish`; null after the timeout or an abort. */
  until<T>(start: (finish: (value: T) => void) => void): Promise<T | null> {
    if (this.over !== null) return Promise.resolve(null);
    return new Promise((resolve) => {
      this.onEnd = () => resolve(null);
      start((value) => {
        this.onEnd = null;
        resolve(value);
      });
    });
  }

  /** The value of a promise; null after the timeout or an abort. */
  race<T>(promise: Promise<T>): Promise<T | null> {
    if (this.over !== null) return Promise.race([promise, null]);
    return new Promise((resolve, reject) => {
      this.onEnd = () => resolve(null);
      promise.then(resolve, reject);
    });
  }

  async sleep(ms: number): Promise<void> {
    let timer: ReturnType<typeof setTimeout> | undefined;
    await this.until<true>((finish) => {
      timer = setTimeout(() => finish(true), ms);
    });
    clearTimeout(timer);
  }

  /** Call this at the end of the call. */
  release(): void {
    clearTimeout(this.#timer);
    this.#unlisten();
  }

  /** After a pause, timers run before the replies that have arrived meanwhile. So the call is extended once. */
  #timeOut(): void {
    const lateMs = performance.now() - this.#endsAt;
    if (lateMs < PAUSE_MS_MIN) this.#end("timeout");
    else this.#timer = setTimeout(() => this.#end("timeout"), Math.min(lateMs, GRACE_MS_MAX));
  }

  #end(why: DeadlineEnd): void {
    if (this.over !== null) return;
    this.over = why;
    const run = this.onEnd;
    this.onEnd = null;
    run?.();
  }
}
