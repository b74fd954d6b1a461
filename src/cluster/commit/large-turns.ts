/**
 * Lets only a few large transactions of this node be open at once. Each one takes much processor time while it holds
 * its locks, so many together would outlast their leases, and all would begin again. Main thread only.
 */
import type { Waiting } from "../../core/waiting.ts";
import { TRANSACTION_KEYS_MAX } from "../../record/transaction-format.ts";

/** With so many keys and index entries in open transactions, further ones wait. */
const OPEN_KEYS_MAX = 32_768;
/** A single transaction holds up the others only from this size on, which it reaches only with index entries. */
const SINGLE_KEYS_MAX = 2 * TRANSACTION_KEYS_MAX;

export class LargeTurns {
  readonly #later: (work: () => void) => void;
  readonly #waiting: (() => void)[] = [];
  #openCount = 0;
  #openKeys = 0;

  constructor(later: (work: () => void) => void) {
    this.#later = later;
  }

  /** Runs `work` when its turn has come, in the order of arrival. */
  *inTurn<T>(keyCount: number, work: Waiting<T>): Waiting<T> {
    yield* this.#enter(keyCount);
    try {
      return yield* work;
    } finally {
      this.#leave(keyCount);
    }
  }

  /** Gives the turn away during `wait`, which may last until a client reads its replies. */
  *aside(keyCount: number, wait: Waiting): Waiting {
    this.#leave(keyCount);
    try {
      yield* wait;
    } finally {
      // `inTurn` leaves the turn after an error, too.
      yield* this.#enter(keyCount);
    }
  }

  *#enter(keyCount: number): Waiting {
    if (!this.#hasRoom || this.#waiting.length > 0) yield (resume) => this.#waiting.push(resume);
    this.#openCount += 1;
    this.#openKeys += keyCount;
  }

  #leave(keyCount: number): void {
    this.#openCount -= 1;
    this.#openKeys -= keyCount;
    if (this.#waiting.length > 0) this.#later(() => this.#admit());
  }

  get #hasRoom(): boolean {
    return this.#openKeys < (this.#openCount === 1 ? SINGLE_KEYS_MAX : OPEN_KEYS_MAX);
  }

  #admit(): void {
    while (this.#hasRoom && this.#waiting.length > 0) this.#waiting.shift()?.();
  }
}
