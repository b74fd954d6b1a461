/**
 * Walks over the keys of a range in either direction, and within each key from the newest version to the oldest. It
 * lives for one step of the shard. Its methods throw CORRUPTION. Shard thread.
 */
import { compareBytes, EMPTY_BYTES, equalBytes } from "../../core/bytes/bytes.ts";
import { EnvelopeError } from "../../core/errors.ts";
import { compareStamps, type Stamp } from "../../core/stamp.ts";
import { leapAtTimes, type TwoWayCursor } from "../../record/version.ts";
import { isCutMark } from "../../engine/sstable/retention.ts";
import { GapWalk } from "../store/key-gaps.ts";
import type { ReadPoint } from "../store/read-points.ts";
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
  readonly #gaps: GapWalk | null;
  #hasBegun = false;
  /** The far end of the gap that the current key lies in, if one is known. */
  #gapEnd: Uint8Array | null = null;

  /** With `visibleAt`, the walk may leave out keys that are invisible at that moment. */
  constructor(store: VersionStore, range: KeyRange, isReverse: boolean, visibleAt: ReadPoint | null = null) {
    store.undecided.checkBucket(range.bucket);
    this.#range = range;
    this.#isReverse = isReverse;
    this.cursor = store.cursor(range);
    this.#gaps = visibleAt && new GapWalk(store, range.bucket, visibleAt);
    this.#gaps?.begin(isReverse ? range.high : range.low, !isReverse);
  }

  /** Moves to the newest version of the next key; false at the end of the range. */
  nextKey(): boolean {
    const { cursor } = this;
    const { bucket, low, high } = this.#range;
    if (this.#isReverse) {
      const before = this.#gapEnd ?? (this.#hasBegun ? this.key : high);
      cursor.seekBefore(before === null ? bucket + 1 : bucket, before ?? EMPTY_BYTES);
    } else if (this.#hasBegun && this.#gapEnd === null) this.#passKey();
    else this.#seek(this.#gapEnd ?? low);
    this.#hasBegun = true;
    if (!cursor.valid || cursor.bucket !== bucket) return false;
    const { key } = cursor;
    if (this.#isReverse ? compareBytes(key, low) < 0 : high !== null && compareBytes(key, high) >= 0) return false;
    this.key = key.slice();
    this.isOnKey = true;
    if (this.#isReverse) this.#seek(this.key);
    this.#gapEnd = this.#gaps?.pass(this.key, this.#gaps.isDead(cursor)) ?? null;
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
    this.#gaps?.end();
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
