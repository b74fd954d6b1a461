/**
 * Walks over the keys of a range in either direction, and within each key from the newest version to the oldest. It
 * lives for one step of the shard. Its methods throw CORRUPTION. Shard thread.
 */
import { compareBytes, EMPTY_BYTES, equalBytes } from "../../core/bytes/bytes.ts";
import { EnvelopeError } from "../../core/errors.ts";
import { compareStamps, type Stamp } from "../../core/stamp.ts";
import { leapAtTimes, type TwoWayCursor } from "../../record/version.ts";
import { isCutMark } from "../../storage/table/retention.ts";
import { type KeyRange, NEIGHBOURS_MAX } from "../store/key-range.ts";
import type { VersionStore } from "../store/version-store.ts";
import { successorOf } from "../../core/key-bounds.ts";

export class VersionWalk implements Disposable {
  readonly cursor: TwoWayCursor & Disposable;
  /** A copy of the current key. */
  key: Uint8Array = EMPTY_BYTES;
  /** Moves of the cursor so far; a seek counts as several. */
  cost = 0;
  /** Whether the cursor is at a version of the current key. */
  isOnKey = false;
  readonly #range: KeyRange;
  readonly #isReverse: boolean;
  #hasBegun = false;

  constructor(store: VersionStore, range: KeyRange, isReverse: boolean) {
    store.undecided.checkBucket(range.bucket);
    this.#range = range;
    this.#isReverse = isReverse;
    this.cursor = store.cursor(range);
  }

  /** Moves to the newest version of the next key; false at the end of the range. */
  nextKey(): boolean {
    const { cursor } = this;
    const { bucket, low, high } = this.#range;
    if (this.#isReverse) {
      const before = this.#hasBegun ? this.key : high;
      cursor.seekBefore(before === null ? bucket + 1 : bucket, before ?? EMPTY_BYTES);
    } else if (this.#hasBegun) this.#passKey();
    else this.#seek(low);
    this.#hasBegun = true;
    if (!cursor.valid || cursor.bucket !== bucket) return false;
    const { key } = cursor;
    if (this.#isReverse ? compareBytes(key, low) < 0 : high !== null && compareBytes(key, high) >= 0) return false;
    this.key = key.slice();
    this.isOnKey = true;
    if (this.#isReverse) this.#seek(this.key);
    return true;
  }

  /**
   * Moves on to the key's newest version that is not above the stamp; false if there is none. Throws HISTORY_GONE if
   * versions on the way have been cut off, which never happens to those of a pinned moment.
   */
  descendTo(stamp: Stamp, isPinned: boolean): boolean {
    const { cursor } = this;
    for (let stepCount = 0; this.isOnKey; this.next()) {
      leapAtTimes(cursor, stamp, stepCount++);
      if (!isPinned && isCutMark(cursor)) {
        throw new EnvelopeError("HISTORY_GONE", "a key has had more versions since then than its history keeps");
      }
      if (compareStamps(cursor.stampHigh, cursor.stampLow, stamp.high, stamp.low) <= 0) return true;
    }
    return false;
  }

  [Symbol.dispose](): void {
    this.cursor[Symbol.dispose]();
  }

  #passKey(): void {
    for (let passed = 0; this.isOnKey; passed++) {
      if (passed === NEIGHBOURS_MAX) return this.#seek(successorOf(this.key));
      this.next();
    }
  }

  /** Moves to the next older version, or past the key. */
  next(): void {
    const { cursor } = this;
    this.cost += 1;
    cursor.next();
    this.isOnKey = cursor.valid && cursor.bucket === this.#range.bucket && equalBytes(cursor.key, this.key);
  }

  #seek(key: Uint8Array): void {
    this.cost += NEIGHBOURS_MAX;
    this.cursor.seek(this.#range.bucket, key);
  }
}
