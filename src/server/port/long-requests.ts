/**
 * Lets long requests arrive in turn while the requests of all clients take more than their share of the planned memory.
 * A request frees its memory only when it is complete, so one connection is always read on. The others are not read,
 * and their clients wait. Main thread only.
 */
import type { Clock } from "../../env/clock.ts";

/** A connection that holds less is always read. */
export const LONG_REQUEST_BYTES = 64 * 1024;
/** If the connections that are read bring fewer bytes in this time, a further one is read. */
const WATCH_MS = 250;
const PROGRESS_BYTES_MIN = 256 * 1024;

export interface LongSender {
  /** Its socket may be read again. */
  readOn(): void;
}

export class LongRequests {
  bytesMax = Number.POSITIVE_INFINITY;
  readonly #clock: Pick<Clock, "after">;
  readonly #heldBytes: () => number;
  readonly #isCongested: () => boolean;
  /** These are read until their present request is complete. */
  readonly #admitted = new Set<LongSender>();
  /** In the order of arrival. */
  readonly #waiting = new Set<LongSender>();
  #progressBytes = 0;
  #isWatching = false;

  constructor(clock: Pick<Clock, "after">, heldBytes: () => number, isCongested: () => boolean) {
    this.#clock = clock;
    this.#heldBytes = heldBytes;
    this.#isCongested = isCongested;
  }

  /** Further bytes of a long request have arrived. False if the socket must not be read until `readOn`. */
  admits(sender: LongSender, byteCount: number): boolean {
    if (this.#heldBytes() <= this.bytesMax) return true;
    if (this.#admitted.size === 0) this.#admitted.add(sender);
    if (this.#admitted.has(sender)) {
      this.#progressBytes += byteCount;
      return true;
    }
    this.#waiting.add(sender);
    if (!this.#isWatching) this.#watch();
    return false;
  }

  /** A request of the sender is complete, or its connection has ended. */
  ended(sender: LongSender): void {
    if (this.#admitted.size + this.#waiting.size === 0) return;
    this.#admitted.delete(sender);
    // A paused socket may still deliver what it has decrypted, and that may complete the request.
    if (this.#waiting.delete(sender)) sender.readOn();
    if (this.#admitted.size === 0) this.#admitNext();
  }

  #admitNext(): void {
    const [next] = this.#waiting;
    if (next === undefined) return;
    this.#waiting.delete(next);
    this.#admitted.add(next);
    next.readOn();
  }

  /** A slow client must not hold up the others. While the node is congested, the clients are not to blame. */
  #watch(): void {
    this.#isWatching = true;
    this.#progressBytes = 0;
    this.#clock.after(WATCH_MS, () => {
      this.#isWatching = false;
      if (this.#heldBytes() <= this.bytesMax) {
        for (const sender of this.#waiting) sender.readOn();
        this.#waiting.clear();
      } else if (this.#progressBytes < PROGRESS_BYTES_MIN && !this.#isCongested()) this.#admitNext();
      if (this.#waiting.size > 0) this.#watch();
    });
  }
}
