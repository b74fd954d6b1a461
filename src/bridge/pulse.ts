/**
 * Lets main tell a worker that hangs in its disk from one that is idle, busy or starved. A hung thread cannot report
 * anything, and a page fault can stop it at any read of a table. So main looks for signs that it does not hang.
 *
 *   progress i32 │ thread i32        in shared memory; only the worker writes
 *
 * `progress` changes with each step of work (core/progress.ts). `thread` is the system's number of the worker, or 0.
 */
import { reportProgressTo, type ThreadActivity } from "../core/progress.ts";
import { isAsleep } from "./ring-buffer.ts";

const PROGRESS = 0;
const THREAD = 1;
const PULSE_BYTES = 8;
/** All shards of a worker ask at every tick, and share a sample for this time. */
const SAMPLE_MS = 90;

/** The worker's side. */
export function startPulse(memory: SharedArrayBuffer, thread: number): void {
  const words = new Int32Array(memory);
  Atomics.store(words, THREAD, thread);
  reportProgressTo(words.subarray(PROGRESS));
}

/** Main's side. */
export class Pulse {
  readonly memory = new SharedArrayBuffer(PULSE_BYTES);
  readonly #words = new Int32Array(this.memory);
  readonly #requests: SharedArrayBuffer;
  readonly #activityOf: ((thread: number) => ThreadActivity | null) | undefined;
  #sampledMs = Number.NEGATIVE_INFINITY;
  #progress = 0;
  #waitCount = 0;
  #isBlocked = false;

  /** `requests` is the ring on which the worker sleeps when it has no work. */
  constructor(requests: SharedArrayBuffer, activityOf?: (thread: number) => ThreadActivity | null) {
    this.#requests = requests;
    this.#activityOf = activityOf;
  }

  /** Whether the worker has work, and has been in one and the same wait between the last two samples. */
  isBlocked(nowMs: number): boolean {
    if (nowMs - this.#sampledMs < SAMPLE_MS) return this.#isBlocked;
    this.#sampledMs = nowMs;
    const before = this.#progress;
    this.#progress = Atomics.load(this.#words, PROGRESS);
    this.#isBlocked = this.#progress === before && !isAsleep(this.#requests) && !this.#sampleActivity();
    return this.#isBlocked;
  }

  /** True if the operating system shows that the thread does not hang. */
  #sampleActivity(): boolean {
    const activity = this.#activityOf?.(Atomics.load(this.#words, THREAD)) ?? null;
    if (activity === null) return false;
    const before = this.#waitCount;
    this.#waitCount = activity.waitCount;
    return activity.isRunnable || activity.waitCount !== before;
  }
}
