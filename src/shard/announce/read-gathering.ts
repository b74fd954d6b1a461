/**
 * Lets a worker take further requests while the disk serves the first reads of its shards. A thread that waits for a
 * page announces nothing, so a request that arrives just after the start of a turn would wait for two reads in a row.
 *
 * The worker gathers as long as new requests start reads from the device, but at most as long as the last such turn
 * was blocked. Shard thread.
 */
import type { Clock } from "../../env/clock.ts";

/** The worker waits for the next request for this share of the blocked time. */
const PAUSE_SHARE = 1 / 4;
/** A shorter sleep takes longer than asked, and a disk that fast needs none. */
const PAUSE_MS_MIN = 0.1;
/** One stall of the disk must not delay the next turn. */
const BLOCKED_MS_MAX = 8;

export class ReadGathering {
  readonly #clock: Clock;
  readonly #awaitRequest: (timeoutMs: number) => void;
  #blockedMs = 0;
  /** The end of the present gathering; null if the next turn has started no read. */
  #deadlineMs: number | null = null;
  #idleMsBefore = 0;

  constructor(clock: Clock, awaitRequest: (timeoutMs: number) => void) {
    this.#clock = clock;
    this.#awaitRequest = awaitRequest;
  }

  /** New requests have started reads. True if the worker should look for more before it begins the turn. */
  gather(): boolean {
    const nowMs = this.#clock.monotonicMs();
    this.#deadlineMs ??= nowMs + this.#blockedMs;
    const pauseMs = Math.min(PAUSE_SHARE * this.#blockedMs, this.#deadlineMs - nowMs);
    if (pauseMs >= PAUSE_MS_MIN) this.#awaitRequest(pauseMs);
    this.#idleMsBefore = this.#idleMs();
    return pauseMs > 0;
  }

  endTurn(): void {
    if (this.#deadlineMs === null) return;
    this.#deadlineMs = null;
    this.#blockedMs = Math.min(BLOCKED_MS_MAX, this.#idleMs() - this.#idleMsBefore);
  }

  /** A clock that runs only while this thread does not. */
  #idleMs(): number {
    return this.#clock.monotonicMs() - this.#clock.threadMs();
  }
}
