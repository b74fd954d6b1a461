/**
 * The unanswered requests to one peer, in the order of sending. Their ids are consecutive, so a request is found in a
 * circular array without hashing, and needs no object of its own. Main thread only.
 */
import { assert } from "../../../core/assert.ts";
import type { Result } from "../../../record/result.ts";
import type { Waiter } from "../../../cluster/api/request.ts";

/** Further requests to the peer are not sent, and writes for it become hints. */
const OPEN_BYTES_MAX = 64 * 1024 * 1024;
/** A power of two. Each takes 22 bytes, also while it is not used. */
const OPEN_COUNT_MAX = 32 * 1024;
const IDS_END = 2 ** 30;

export class OpenAsks {
  /** These are indexed by the id modulo OPEN_COUNT_MAX. The waiter is null once the request is answered. */
  readonly #waiters = new Array<Waiter | null>(OPEN_COUNT_MAX).fill(null);
  readonly #tags = new Uint16Array(OPEN_COUNT_MAX);
  readonly #byteCounts = new Uint32Array(OPEN_COUNT_MAX);
  readonly #sentMs = new Float64Array(OPEN_COUNT_MAX);
  /** The id of the oldest unanswered request, and the number of ids from there on. */
  #firstId = 0;
  #count = 0;
  #byteCount = 0;

  get isFull(): boolean {
    return this.#count === OPEN_COUNT_MAX || this.#byteCount >= OPEN_BYTES_MAX;
  }

  /** The time at which the oldest request was sent; infinite if there is none. */
  get oldestMs(): number {
    return this.#count === 0 ? Number.POSITIVE_INFINITY : this.#sentMs[this.#firstId % OPEN_COUNT_MAX]!;
  }

  /** Returns the id of the request. The tag is a u16. */
  add(waiter: Waiter, tag: number, byteCount: number, nowMs: number): number {
    assert(this.#count < OPEN_COUNT_MAX, "a request never takes the slot of an unanswered one");
    const id = (this.#firstId + this.#count++) % IDS_END;
    const slot = id % OPEN_COUNT_MAX;
    this.#waiters[slot] = waiter;
    this.#tags[slot] = tag;
    this.#byteCounts[slot] = byteCount;
    this.#sentMs[slot] = nowMs;
    this.#byteCount += byteCount;
    return id;
  }

  /** An answer that is late or repeated finds no request. */
  end(id: number, result: Result): void {
    const slot = id % OPEN_COUNT_MAX;
    const waiter = this.#waiters[slot]!;
    if (((id - this.#firstId) & (IDS_END - 1)) >= this.#count || waiter === null) return;
    this.#waiters[slot] = null;
    this.#byteCount -= this.#byteCounts[slot]!;
    for (; this.#count > 0 && this.#waiters[this.#firstId % OPEN_COUNT_MAX] === null; this.#count--)
      this.#firstId = (this.#firstId + 1) % IDS_END;
    waiter.resolve(this.#tags[slot]!, result);
  }

  /** Ends the requests that were sent at or before a time. Requests that their waiters make now stay open. */
  expire(sentMs: number, result: Result): void {
    const firstId = this.#firstId;
    for (let i = 0, count = this.#count; i < count && this.oldestMs <= sentMs; i++)
      this.end((firstId + i) % IDS_END, result);
  }
}
