/**
 * Iterates over the visible keys of one bucket in both directions, at one moment: the newest version of each key not
 * above the moment's stamp, unless it is a tombstone or had expired by then.
 *
 * The shard continues to work meanwhile. Between two moves new versions may arrive and memtables may become tables. The
 * iterator detects this (VersionStore.isAsOf) and begins anew at its current key. The result is the same, because its
 * snapshot keeps everything it needs. So it holds the tables that it reads (their layout), and nothing that a writer
 * waits for. `dispose` releases them.
 *
 * `key` is a view of the iterator's own memory, valid until its next move. `value` is a view into a table or memtable,
 * valid until the next move or until the shard does other work, whichever is first. A step forward allocates nothing.
 * Shard thread.
 */
import { assert } from "../../core/assert.ts";
import { compareBytes, EMPTY_BYTES } from "../../core/bytes/bytes.ts";
import { compareStamps, isAbove, type Stamp } from "../../core/stamp.ts";
import { isVisible, keyTypeOf, leapAtTimes, type TwoWayCursor, VersionKind } from "../../record/version.ts";
import { GapWalk } from "../store/key-gaps.ts";
import { type KeyRange, NEIGHBOURS_MAX } from "../store/key-range.ts";
import type { ReadPoint } from "../store/read-points.ts";
import type { StoreState, VersionStore } from "../store/version-store.ts";
import type { CollectionType } from "../../core/key-types.ts";
import { successorOf } from "../../core/key-bounds.ts";
import { keyExpiryOf } from "../../record/collections/field-expiry-format.ts";

export class ShardIterator implements Disposable {
  /** Whether it is at a key. */
  valid = false;
  kind: number = VersionKind.value;
  /** Only at a collection. Its head is never shown, so the value is empty. */
  keyType: CollectionType | undefined;
  expiryMs = 0;
  stampHigh = 0;
  stampLow = 0;
  /**
   * A move has passed the permitted number of keys without a visible one, and stopped between two keys; `resume`
   * continues.
   */
  isPaused = false;
  readonly #store: VersionStore;
  readonly #range: KeyRange;
  readonly #at: ReadPoint;
  readonly #ended: () => void;
  #cursor: TwoWayCursor & Disposable;
  readonly #gaps: GapWalk;
  /** Null if the next move needs a new cursor, whatever the state of the store. */
  #state: StoreState | null;
  #isForward = true;
  #isDisposed = false;
  /** The current key, or the last one passed. */
  #key: Uint8Array = EMPTY_BYTES;
  /**
   * On the way back the cursor is already further, and this is the value it has left; null: the value is under the
   * cursor.
   */
  #value: Uint8Array | null = null;

  /** Asked after each key that a move passes. True pauses the move early. */
  mustPause: (() => boolean) | null = null;
  readonly #passedMax: number;

  /** `ended` is called once, at the disposal. `passedMax`: keys that one move may pass. */
  constructor(
    store: VersionStore,
    range: KeyRange,
    at: ReadPoint,
    ended: () => void,
    passedMax = Number.POSITIVE_INFINITY,
  ) {
    this.#passedMax = passedMax;
    this.#store = store;
    this.#range = range;
    this.#at = at;
    this.#ended = ended;
    this.#gaps = new GapWalk(store, range.bucket, at);
    store.undecided.checkBucket(range.bucket);
    this.#cursor = store.cursor(range);
    this.#state = store.state();
  }

  /** For a merge, a paused iterator takes part with the last key that it has passed. */
  get hasKey(): boolean {
    return this.valid || this.isPaused;
  }

  get key(): Uint8Array {
    return this.#key;
  }

  get value(): Uint8Array {
    return this.keyType === undefined ? (this.#value ?? this.#cursor.value) : EMPTY_BYTES;
  }

  /** The stored bytes of a collection. */
  get head(): Uint8Array {
    return this.#value ?? this.#cursor.value;
  }

  /** The expiry of the key itself, as clients see it. */
  get keyExpiryMs(): number {
    return this.keyType === undefined ? this.expiryMs : keyExpiryOf(this, () => this.head);
  }

  copyValue(): Uint8Array {
    if (this.keyType !== undefined) return EMPTY_BYTES;
    return this.#value?.slice() ?? this.#cursor.copyValue?.() ?? this.value.slice();
  }

  /** Moves to the first key of the range. */
  first(): void {
    this.#refresh();
    this.#isForward = true;
    this.#cursor.seek(this.#range.bucket, this.#range.low);
    this.#findVisibleForward(this.#range.low);
  }

  /** Moves to the last key of the range. */
  last(): void {
    this.#refresh();
    this.#isForward = false;
    const { bucket, high } = this.#range;
    if (high === null) this.#cursor.seekBefore(bucket + 1, EMPTY_BYTES);
    else this.#cursor.seekBefore(bucket, high);
    this.#findVisibleBack(high);
  }

  /** Moves to the first key of the range at or after the given one. */
  seek(key: Uint8Array): void {
    this.#refresh();
    this.#isForward = true;
    this.#cursor.seek(this.#range.bucket, compareBytes(key, this.#range.low) > 0 ? key : this.#range.low);
    this.#findVisibleForward();
  }

  /** Moves to the next key, and after the last one to no key. */
  next(): void {
    assert(this.valid, "an iterator moves on from a key");
    if (this.#refresh() || !this.#isForward) this.#cursor.seek(this.#range.bucket, this.#key);
    else this.#cursor.next();
    this.#isForward = true;
    this.#passKey();
    this.#findVisibleForward();
  }

  /** Moves to the preceding key, and before the first one to no key. */
  previous(): void {
    assert(this.valid, "an iterator moves on from a key");
    if (this.#refresh() || this.#isForward) this.#cursor.seekBefore(this.#range.bucket, this.#key);
    this.#isForward = false;
    this.#findVisibleBack();
  }

  /** Makes the next move verify its blocks again. The kernel may read a mapped page anew while the iterator rests. */
  rest(): void {
    this.#state = null;
  }

  /** Continues a paused move. */
  resume(): void {
    assert(this.isPaused, "only a paused move is resumed");
    const isNew = this.#refresh();
    if (this.#isForward) {
      const from = successorOf(this.#key);
      if (isNew) this.#cursor.seek(this.#range.bucket, from);
      this.#findVisibleForward(from);
    } else {
      if (isNew) this.#cursor.seekBefore(this.#range.bucket, this.#key);
      this.#findVisibleBack(this.#key.slice());
    }
  }

  [Symbol.dispose](): void {
    if (this.#isDisposed) return;
    this.#isDisposed = true;
    this.valid = false;
    this.#cursor[Symbol.dispose]();
    this.#ended();
  }

  /** True if the store has changed: there is a new cursor without a position. Throws HISTORY_GONE. */
  #refresh(): boolean {
    assert(!this.#isDisposed, "an iterator is moved until it is disposed");
    if (this.#state !== null && this.#store.isAsOf(this.#state)) return false;
    this.#store.readPoints.check(this.#at.stamp, this.#store.lastStamp);
    this.#cursor[Symbol.dispose]();
    this.#store.undecided.checkBucket(this.#range.bucket);
    this.#cursor = this.#store.cursor(this.#range);
    this.#state = this.#store.state();
    return true;
  }

  /**
   * Moves from the first version of a key that has not been examined to the first visible key. `from` is the bound
   * at which the walk begins, if that is known.
   */
  #findVisibleForward(from: Uint8Array | null = null): void {
    const cursor = this.#cursor;
    const { stamp, nowMs } = this.#at;
    const { bucket, high } = this.#range;
    this.#value = null;
    this.valid = false;
    this.isPaused = false;
    this.#gaps.begin(from, true);
    let passedCount = 0;
    while (cursor.valid && cursor.bucket === bucket && (high === null || compareBytes(cursor.key, high) < 0)) {
      this.#keepKey(cursor.key);
      const hasLater = compareStamps(cursor.stampHigh, cursor.stampLow, stamp.high, stamp.low) > 0;
      if ((!hasLater || this.#toMoment(stamp)) && isVisible(cursor.kind, cursor.expiryMs, nowMs)) {
        this.#takeVersion();
        this.valid = true;
        break;
      }
      const gapEnd = this.#gaps.pass(this.#key, !hasLater);
      if (gapEnd === null) this.#passKey();
      else cursor.seek(bucket, gapEnd);
      this.isPaused = ++passedCount >= this.#passedMax || this.mustPause?.() === true;
      if (this.isPaused) break;
    }
    this.#gaps.end();
  }

  /** Moves to the newest version of the current key that is not above the stamp; false if there is none. */
  #toMoment(stamp: Stamp): boolean {
    const cursor = this.#cursor;
    for (let stepCount = 0; compareStamps(cursor.stampHigh, cursor.stampLow, stamp.high, stamp.low) > 0; stepCount++) {
      leapAtTimes(cursor, stamp, stepCount);
      cursor.next();
      if (!this.#isOnKey()) return false;
    }
    return true;
  }

  /** Moves to the first version of the key after the current one, where the cursor may already be. */
  #passKey(): void {
    const cursor = this.#cursor;
    for (let i = 0; i < NEIGHBOURS_MAX; i++) {
      if (!this.#isOnKey()) return;
      cursor.next();
    }
    if (!this.#isOnKey()) return;
    cursor.seek(this.#range.bucket, successorOf(this.#key));
  }

  /** Moves from the oldest version of a key that has not been examined back to the last visible key. */
  #findVisibleBack(from: Uint8Array | null = null): void {
    const cursor = this.#cursor;
    const { stamp, nowMs } = this.#at;
    const { bucket, low } = this.#range;
    this.valid = false;
    this.isPaused = false;
    this.#gaps.begin(from, false);
    let passedCount = 0;
    while (cursor.valid && cursor.bucket === bucket && compareBytes(cursor.key, low) >= 0) {
      this.#keepKey(cursor.key);
      let isSeen = false;
      let mayHaveLater = false;
      // Each further version is newer than the one before, so the last one not above the stamp is the result.
      for (let count = 0; this.#isOnKey(); cursor.previous()) {
        count += 1;
        if (count > NEIGHBOURS_MAX) {
          isSeen = this.#takeFromNewest();
          mayHaveLater = isAbove(this.#store.lastStamp, stamp);
          break;
        }
        mayHaveLater = compareStamps(cursor.stampHigh, cursor.stampLow, stamp.high, stamp.low) > 0;
        if (mayHaveLater) continue;
        isSeen = isVisible(cursor.kind, cursor.expiryMs, nowMs);
        if (!isSeen) continue;
        this.#takeVersion();
        this.#value = cursor.value;
      }
      this.valid = isSeen;
      if (isSeen) break;
      const gapEnd = this.#gaps.pass(this.#key, !mayHaveLater);
      if (gapEnd !== null) cursor.seekBefore(bucket, gapEnd);
      this.isPaused = ++passedCount >= this.#passedMax || this.mustPause?.() === true;
      if (this.isPaused) break;
    }
    this.#gaps.end();
  }

  /**
   * For a key with many versions, where each step back is a search. Returns whether it is visible, and moves before it.
   */
  #takeFromNewest(): boolean {
    const cursor = this.#cursor;
    const { stamp, nowMs } = this.#at;
    cursor.seek(this.#range.bucket, this.#key);
    const isSeen = this.#toMoment(stamp) && isVisible(cursor.kind, cursor.expiryMs, nowMs);
    if (isSeen) {
      this.#takeVersion();
      this.#value = cursor.value.slice();
    }
    cursor.seekBefore(this.#range.bucket, this.#key);
    return isSeen;
  }

  #takeVersion(): void {
    const cursor = this.#cursor;
    this.kind = cursor.kind;
    this.keyType = keyTypeOf(cursor.kind);
    this.expiryMs = cursor.expiryMs;
    this.stampHigh = cursor.stampHigh;
    this.stampLow = cursor.stampLow;
  }

  #isOnKey(): boolean {
    const cursor = this.#cursor;
    if (!cursor.valid || cursor.bucket !== this.#range.bucket) return false;
    const key = cursor.key;
    const kept = this.#key;
    // Compares from the end, where neighbours differ.
    let i = key.length;
    if (i !== kept.length) return false;
    while (i > 0 && key[i - 1] === kept[i - 1]) i--;
    return i === 0;
  }

  #keepKey(key: Uint8Array): void {
    if (this.#key.length !== key.length) this.#key = new Uint8Array(key.length);
    const kept = this.#key;
    for (let i = 0; i < key.length; i++) kept[i] = key[i]!;
  }
}
