/**
 * Reserves memory for the reads of HTTP clients before they begin. The length of a value is known only when it has been
 * read, and by then a shard, a peer and this node have copied it. So each read reserves what it may bring, and further
 * ones wait in order. Main thread only.
 */
import type { Clock } from "../../../env/clock.ts";

const RESERVED_BYTES_MAX = 128 * 1024 * 1024;
/** A read that takes longer waits for a leader or a lock, and must not hold up the reads of other shards. */
const LAPSE_MS = 1000;
/** Copies of a value on its way from a shard in another thread to a route, as measured for a scan. */
const COPY_COUNT = 8;
/** For this time after a long reply, further long ones are expected. */
const WARY_MS = 10_000;

interface Waiter {
  readonly leastBytes: number;
  readonly begin: (byteCount: number) => void;
}

export class ReadRoom {
  readonly #clock: Clock;
  readonly #waiting = new Set<Waiter>();
  #reservedBytes = 0;
  #longestBytes = 0;
  #longestUntilMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The longest recent reply; 0 if all were short. */
  get expectedBytes(): number {
    if (this.#longestBytes > 0 && this.#clock.monotonicMs() > this.#longestUntilMs) this.#longestBytes = 0;
    return this.#longestBytes;
  }

  noteLongReply(byteCount: number): void {
    if (byteCount < this.expectedBytes) return;
    this.#longestBytes = byteCount;
    this.#longestUntilMs = this.#clock.monotonicMs() + WARY_MS;
  }

  /**
   * Calls `read` in a later event, when there is room for `leastBytes` and for a reply as long as the recent ones. The
   * returned function ends the wait or the reservation.
   */
  reserve(leastBytes: number, read: () => void): () => void {
    let end = (): void => {
      if (this.#waiting.delete(waiter)) this.#admit();
    };
    const begin = (byteCount: number): void => {
      let isOver = false;
      const timer = this.#clock.after(LAPSE_MS, () => end());
      end = () => {
        if (isOver) return;
        isOver = true;
        timer.cancel();
        this.#reservedBytes -= byteCount;
        this.#admit();
      };
      this.#clock.soon(read);
    };
    const waiter = { leastBytes, begin };
    this.#waiting.add(waiter);
    this.#admit();
    return () => end();
  }

  /** One read may exceed the limit. */
  #admit(): void {
    for (const waiter of this.#waiting) {
      const byteCount = Math.max(waiter.leastBytes, COPY_COUNT * this.expectedBytes);
      if (this.#reservedBytes > 0 && this.#reservedBytes + byteCount > RESERVED_BYTES_MAX) return;
      this.#waiting.delete(waiter);
      this.#reservedBytes += byteCount;
      waiter.begin(byteCount);
    }
  }
}
