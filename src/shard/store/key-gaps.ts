/**
 * What scans have learned about dead keys. A *gap* is a range without a visible key, which a later scan passes with one
 * seek. So the poll of a queue does not walk over all finished jobs, even while a history keeps their tombstones. Keys
 * that are skipped one by one all the same are sampled for maintenance/reclaimer.ts, which has them removed.
 *
 * Invariant: no key of a gap is visible at the gap's read point or at any later one. A write of a value splits the gap
 * around its key, and a repair ends all gaps. They are in memory only, and change no result. Shard thread.
 */
import { compareBytes, EMPTY_BYTES, equalBytes } from "../../core/bytes/bytes.ts";
import { successorOf } from "../../core/key-bounds.ts";
import { isAbove, laterStamp, stampOf } from "../../core/stamp.ts";
import { isVisible, type VersionCursor } from "../../record/version.ts";
import { NEIGHBOURS_MAX } from "./key-range.ts";
import type { ReadPoint } from "./read-points.ts";

const GAPS_MAX = 1024;
/** The limit for the keys of all gaps together. */
const GAP_BYTES_MAX = 1024 * 1024;
/** So many new gaps are not joined yet, because open transactions could not use a gap with a later read point. */
const YOUNG_MAX = 16;
/** A walk looks for a gap at its first dead key, and then after every so many. */
const KEYS_PER_LOOK = 4;
const KEYS_PER_SAMPLE = 1021;
const SAMPLES_MAX = 32;

/** The keys from `low` on and below `high`. */
interface Gap extends ReadPoint {
  readonly low: Uint8Array;
  readonly high: Uint8Array;
  /** Roughly the dead keys in it. It is halved at each flush, and grows with each use. */
  worth: number;
}

interface SkippedKey {
  readonly bucket: number;
  readonly key: Uint8Array;
  /** The skipped keys for which it stands. */
  readonly keyCount: number;
}

export class KeyGaps {
  count = 0;
  /** The dead keys that reads have passed one by one since the start. */
  skippedCount = 0;
  #byteCount = 0;
  /** The gaps of each bucket in key order, without overlaps. */
  readonly #buckets = new Map<number, Gap[]>();
  readonly #young: { readonly bucket: number; readonly low: Uint8Array }[] = [];
  readonly #samples: Omit<SkippedKey, "keyCount">[] = [];
  #sampleCount = 0;

  get hasSkipped(): boolean {
    return this.#sampleCount > 0;
  }

  noteSkipped(bucket: number, at: { readonly key: Uint8Array }): void {
    if (++this.skippedCount % KEYS_PER_SAMPLE !== 0) return;
    this.#samples[this.#sampleCount++ % SAMPLES_MAX] = { bucket, key: at.key.slice() };
  }

  takeSkipped(): readonly SkippedKey[] {
    const keyCount = (this.#sampleCount * KEYS_PER_SAMPLE) / this.#samples.length;
    this.#sampleCount = 0;
    return this.#samples.splice(0).map((sample) => ({ ...sample, keyCount }));
  }

  /** The far end of the adjoining gaps that begin with the one around the key; null if the reader can use none. */
  endOf(bucket: number, key: Uint8Array, at: ReadPoint, isForward: boolean): Uint8Array | null {
    const gaps = this.#buckets.get(bucket);
    if (gaps === undefined) return null;
    let end: Uint8Array | null = null;
    for (let i = firstEndingAfter(gaps, key); i >= 0 && i < gaps.length; i += isForward ? 1 : -1) {
      const gap = gaps[i]!;
      const adjoins: boolean =
        end === null ? compareBytes(gap.low, key) <= 0 : equalBytes(end, isForward ? gap.low : gap.high);
      if (!adjoins || isAbove(gap.stamp, at.stamp) || gap.nowMs > at.nowMs) break;
      gap.worth += 1;
      end = isForward ? gap.high : gap.low;
    }
    return end;
  }

  /** Adds the parts of the range that are in no gap yet. */
  add(bucket: number, found: Gap): void {
    const gaps = this.#buckets.getOrInsert(bucket, []);
    let { low } = found;
    for (let i = firstEndingAfter(gaps, low); compareBytes(low, found.high) < 0; low = gaps[i++]!.high) {
      const next = gaps[i]?.low ?? found.high;
      if (compareBytes(next, low) <= 0) continue;
      this.#splice(gaps, i, 0, [{ ...found, low, high: compareBytes(next, found.high) < 0 ? next : found.high }]);
      this.#young.push({ bucket, low });
    }
    while (this.#young.length > YOUNG_MAX) this.#joinOldest();
    this.#keepLimits();
  }

  /** A value has been written. */
  split(bucket: number, keyBytes: Uint8Array, keyStart: number, keyEnd: number): void {
    const gaps = this.#buckets.get(bucket);
    if (gaps === undefined) return;
    const place = firstEndingAfter(gaps, keyBytes, keyStart, keyEnd);
    const gap = gaps[place];
    if (gap === undefined || isAboveKey(gap.low, keyBytes, keyStart, keyEnd)) return;
    const key = keyBytes.subarray(keyStart, keyEnd);
    const worth = gap.worth / 2;
    const parts = [
      { ...gap, worth, high: new Uint8Array(key) },
      { ...gap, worth, low: successorOf(key) },
    ];
    this.#splice(
      gaps,
      place,
      1,
      parts.filter(({ low, high }) => compareBytes(low, high) < 0),
    );
    this.#keepLimits();
  }

  /** Forgets the gaps that are short or seldom used, because each write to their bucket has to search them. */
  fade(): void {
    for (const [bucket, gaps] of this.#buckets) {
      for (const gap of gaps) gap.worth /= 2;
      this.#splice(
        gaps,
        0,
        gaps.length,
        gaps.filter(({ worth }) => worth >= NEIGHBOURS_MAX),
      );
      if (gaps.length === 0) this.#buckets.delete(bucket);
    }
  }

  clear(): void {
    this.#buckets.clear();
    this.count = this.#byteCount = 0;
  }

  #keepLimits(): void {
    while (this.count > GAPS_MAX || this.#byteCount > GAP_BYTES_MAX) this.fade();
  }

  /** Joins the oldest of the young gaps with the adjoining ones that are not newer. */
  #joinOldest(): void {
    const { bucket, low } = this.#young.shift()!;
    const gaps = this.#buckets.get(bucket) ?? [];
    const place = firstEndingAfter(gaps, low);
    const stamp = gaps[place]?.stamp;
    for (const first of [place, place - 1]) {
      const a = gaps[first];
      const b = gaps[first + 1];
      if (a === undefined || b === undefined || !equalBytes(a.high, b.low)) continue;
      if (stamp === undefined || isAbove(laterStamp(a.stamp, b.stamp), stamp)) continue;
      const nowMs = Math.max(a.nowMs, b.nowMs);
      this.#splice(gaps, first, 2, [{ stamp, nowMs, low: a.low, high: b.high, worth: a.worth + b.worth }]);
    }
  }

  #splice(gaps: Gap[], place: number, count: number, added: readonly Gap[]): void {
    this.count += added.length - count;
    for (const { low, high } of added) this.#byteCount += low.length + high.length;
    for (const { low, high } of gaps.splice(place, count, ...added)) this.#byteCount -= low.length + high.length;
  }
}

function firstEndingAfter(gaps: readonly Gap[], key: Uint8Array, start = 0, end = key.length): number {
  let low = 0;
  let high = gaps.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (isAboveKey(gaps[middle]!.high, key, start, end)) high = middle;
    else low = middle + 1;
  }
  return low;
}

/** It compares in place, because a view of each written key would cost more than the search. */
function isAboveKey(bound: Uint8Array, key: Uint8Array, start: number, end: number): boolean {
  const limit = Math.min(bound.length, end - start);
  for (let i = 0; i < limit; i++) if (bound[i] !== key[start + i]) return bound[i]! > key[start + i]!;
  return bound.length > end - start;
}

/** The part of a store that a walk uses. */
interface GappedStore {
  readonly gaps: KeyGaps;
  readonly lastStamp: ReadPoint["stamp"];
}

/**
 * Follows one walk over the dead keys of a bucket: it uses known gaps, and records new ones. A key is dead if its
 * newest version is not above the read point, and is invisible there. Call `end` before the store may change.
 */
export class GapWalk {
  /** The last dead key. */
  key: Uint8Array = EMPTY_BYTES;
  readonly #store: GappedStore;
  readonly #bucket: number;
  readonly #at: ReadPoint;
  readonly #seesAll: boolean;
  #isForward = true;
  /** The bound from which on the walk has met only dead keys; null if its last key was not dead. */
  #edge: Uint8Array | null = null;
  #deadCount = 0;
  #hasLeapt = false;

  /** A walk that leaves out tables may miss visible keys, so it records no gap. */
  constructor(store: GappedStore, bucket: number, at: ReadPoint, seesAll = true) {
    this.#seesAll = seesAll;
    this.#store = store;
    this.#bucket = bucket;
    this.#at = at;
  }

  /** Begins a move at this bound; null if it is unknown. The last move may have thrown before its `end`. */
  begin(edge: Uint8Array | null, isForward: boolean): void {
    this.#edge = edge;
    this.#isForward = isForward;
    this.#deadCount = 0;
    this.#hasLeapt = false;
  }

  isDead(newest: VersionCursor): boolean {
    const { stamp, nowMs } = this.#at;
    return !isAbove(stampOf(newest), stamp) && !isVisible(newest.kind, newest.expiryMs, nowMs);
  }

  /** Notes a key. Returns the bound at which the walk may continue, or null if it has to take the next key. */
  pass(key: Uint8Array, isDead: boolean): Uint8Array | null {
    if (!isDead) {
      this.end();
      return null;
    }
    const { gaps } = this.#store;
    if (this.key.length !== key.length) this.key = new Uint8Array(key.length);
    this.key.set(key);
    // The few keys behind a known gap cost too little to be worth a flush.
    if (!this.#hasLeapt) gaps.noteSkipped(this.#bucket, this);
    this.#edge ??= this.#isForward ? key.slice() : successorOf(key);
    if (this.#deadCount++ % KEYS_PER_LOOK !== 0 || gaps.count === 0) return null;
    const end = gaps.endOf(this.#bucket, key, this.#at, this.#isForward);
    this.#hasLeapt ||= end !== null;
    return end;
  }

  /** The walk pauses, or has met a key that is not dead. */
  end(): void {
    const edge = this.#edge;
    if (edge === null) return;
    if (this.#seesAll && this.#deadCount >= NEIGHBOURS_MAX) {
      const { gaps, lastStamp } = this.#store;
      const stamp = isAbove(this.#at.stamp, lastStamp) ? lastStamp : this.#at.stamp;
      const low = new Uint8Array(this.#isForward ? edge : this.key);
      const high = this.#isForward ? successorOf(this.key) : new Uint8Array(edge);
      gaps.add(this.#bucket, { stamp, nowMs: this.#at.nowMs, low, high, worth: this.#deadCount });
    }
    this.begin(null, this.#isForward);
  }
}
