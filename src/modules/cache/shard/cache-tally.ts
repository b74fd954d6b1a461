/**
 * The size of one cache in a shard, and a sample of its evictable keys. A walk counts the bucket once, a page at a
 * time. Each write behind that walk replaces the size of the old version by that of the new one. So overwrites and
 * deletions never make a cache seem fuller than it is, which would evict keys without need.
 *
 * Expiry is no write. Keys that expire are summed in *slots* of time, and a slot is subtracted when its time comes.
 * The slot follows from a version's stamp and expiry, and is due in the last 1/128 of the key's life. Shard thread.
 */
import { type CacheReport, SAMPLED_KEY_BYTES } from "../../../bridge/cache-read-format.ts";
import type { NewVersion } from "../../../engine/memtable/new-version.ts";
import type { ReadOf } from "../../../bridge/read-request-format.ts";
import { ByteWriter } from "../../../core/bytes/byte-writer.ts";
import { compareBytes, EMPTY_BYTES } from "../../../core/bytes/bytes.ts";
import { murmur3 } from "../../../core/bytes/murmur3.ts";
import { EnvelopeError } from "../../../core/errors.ts";
import { stampMilliseconds } from "../../../core/stamp.ts";
import { collectionBytes } from "../../../record/collections/head-format.ts";
import { isCollection, isVisible, VersionKind } from "../../../record/version.ts";
import type { VersionStore } from "../../../shard/store/version-store.ts";
import type { WriteObserver } from "../../../shard/store/write-observer.ts";

/** A page visits at most so many keys, removed ones included. That takes a few milliseconds. */
const VISITS_MAX = 16_384;
const PAGE_BYTES_MAX = 256 * 1024;
const SLOT_BITS = 7;
/** A larger sample is halved. One that was halved and has become too small needs a new count. */
const SAMPLE_KEYS = { min: 32, max: 512 };
/** The shares of the keys that count as expiring first. Smaller ones are more exact, and visit more keys. */
const NEAREST_SHARE = { ofSlots: 1 / 32, ofSample: 1 / 8 };

/** One for the thread. */
const PAGE = new ByteWriter();

type Amount = { byteCount: number; keyCount: number };
type Version = Pick<NewVersion, "stampHigh" | "stampLow" | "expiryMs">;
type Page = Pick<CacheReport, "sample" | "keys" | "next">;

export class CacheTally implements WriteObserver {
  /** Whether the bucket has to be counted again. */
  isSpoiled = false;
  readonly onlyExpiring: boolean;
  readonly #store: VersionStore;
  readonly #bucket: number;
  /** The keys from this one on are not counted yet; null after the count. */
  #uncounted: Uint8Array | null = EMPTY_BYTES;
  readonly #lasting: Amount = { byteCount: 0, keyCount: 0 };
  /** By the time at which they are due, which is after `#nowMs`. */
  readonly #slots = new Map<number, Amount>();
  #nowMs = 0;
  /** The evictable keys whose hashes have none of the bits of `#mask`, by those hashes. */
  readonly #sample = new Map<number, Version>();
  #mask = 0;
  /** The version that the present write replaces. Its size is negative if there is none. */
  readonly #old = { stampHigh: 0, stampLow: 0, expiryMs: 0, byteCount: -1 };

  constructor(store: VersionStore, bucket: number, onlyExpiring: boolean) {
    this.#store = store;
    this.#bucket = bucket;
    this.onlyExpiring = onlyExpiring;
    store.observe(bucket, this);
  }

  willWrite({ bucket, keyBytes, keyStart, keyEnd, keyHash }: NewVersion): void {
    const store = this.#store;
    const old = this.#old;
    old.byteCount = -1;
    try {
      if (!store.find(bucket, keyBytes, keyStart, keyEnd, keyHash) || store.kind === VersionKind.tombstone) return;
      old.byteCount = keyEnd - keyStart + valueBytesOf(store);
    } catch (cause) {
      // Damage on one replica must not make a write fail.
      if (!(cause instanceof EnvelopeError)) throw cause;
      this.isSpoiled = true;
    }
    old.stampHigh = store.stampHigh;
    old.stampLow = store.stampLow;
    old.expiryMs = store.expiryMs;
  }

  written(version: NewVersion): void {
    if (this.#uncounted !== null && compareBytes(version.key(), this.#uncounted) >= 0) return;
    const { keyHash, keyStart, keyEnd, kind } = version;
    if (this.#old.byteCount >= 0) this.#change(this.#old, -this.#old.byteCount, -1);
    if ((keyHash & this.#mask) === 0) this.#sample.delete(keyHash >>> 0);
    if (kind !== VersionKind.tombstone) this.#add(version, keyHash, keyEnd - keyStart + valueBytesOf(version));
  }

  /** Continues the count if it has not ended. Throws CORRUPTION. */
  report(read: ReadOf<"cache">, nowMs: number): CacheReport {
    const { from, keysMax } = read;
    this.#nowMs = Math.max(this.#nowMs, nowMs);
    if (this.#uncounted !== null) this.#count(this.#uncounted);
    const size = { ...this.#lasting };
    for (const [dueMs, { byteCount, keyCount }] of this.#slots) {
      if (dueMs <= this.#nowMs) this.#slots.delete(dueMs);
      else {
        size.byteCount += byteCount;
        size.keyCount += keyCount;
      }
    }
    const isCounted = this.#uncounted === null;
    const pinned = this.onlyExpiring ? this.#lasting : { byteCount: 0, keyCount: 0 };
    const none = { sample: EMPTY_BYTES, keys: EMPTY_BYTES, next: from };
    return { isCounted, size, pinned, ...(isCounted && keysMax > 0 ? this.#page(read) : none) };
  }

  #count(from: Uint8Array): void {
    // Damage ends the page in its middle.
    this.isSpoiled = true;
    using cursor = this.#store.cursor();
    const found = cursor.newestKeys(this.#bucket, EMPTY_BYTES, from);
    const timer = this.#store.beginStep();
    for (let left = VISITS_MAX; found.valid && left > 0 && !timer.isOver(); left--, found.next()) {
      if (!isVisible(found.kind, found.expiryMs, this.#nowMs)) continue;
      this.#add(found, murmur3(found.key, 0, found.keyBytes, this.#bucket), found.keyBytes + found.valueBytes);
    }
    this.#uncounted = found.valid ? found.key.slice() : null;
    this.isSpoiled = false;
  }

  #page({ from, keysMax, onlyNearest }: ReadOf<"cache">): Page {
    const sample = this.#encodeSample();
    const isNearest = onlyNearest ? this.#nearestTest() : null;
    using cursor = this.#store.cursor();
    const found = cursor.newestKeys(this.#bucket, EMPTY_BYTES, from);
    const timer = this.#store.beginStep();
    const keys = PAGE;
    keys.reset(2 * PAGE_BYTES_MAX);
    let keyCount = 0;
    for (let left = VISITS_MAX; found.valid && left > 0 && !timer.isOver(); left--, found.next()) {
      if (keyCount === keysMax || keys.length >= PAGE_BYTES_MAX) break;
      if (!isVisible(found.kind, found.expiryMs, this.#nowMs) || !this.#isEvictable(found)) continue;
      if (isNearest !== null && !isNearest(found)) continue;
      keyCount += 1;
      keys.blob(found.key);
      keys.u32(found.stampHigh);
      keys.u32(found.stampLow);
      keys.u32(found.valueBytes);
    }
    const next = found.valid ? found.key.slice() : null;
    return { sample, keys: keys.written(), next };
  }

  /**
   * Returns the test for the keys that expire first. The slots know all keys, but only roughly when they expire. The
   * sample has exact times, so it divides a slot that holds many keys. It must have no expired keys.
   */
  #nearestTest(): (version: Version) => boolean {
    const lastDueMs = this.#lastNearSlot();
    const sampled = this.#sample.values().filter((version) => slotOf(version) <= lastDueMs);
    const expiries = Float64Array.from(sampled, ({ expiryMs }) => expiryMs).sort();
    const lastExpiryMs = expiries[Math.floor(NEAREST_SHARE.ofSample * this.#sample.size)] ?? Infinity;
    return (version) => version.expiryMs <= lastExpiryMs && slotOf(version) <= lastDueMs;
  }

  /** The time of the slot up to which the slots hold their share of the bytes or of the keys. */
  #lastNearSlot(): number {
    const wanted = { byteCount: 0, keyCount: 0 };
    for (const { byteCount, keyCount } of this.#slots.values()) {
      wanted.byteCount += NEAREST_SHARE.ofSlots * byteCount;
      wanted.keyCount += NEAREST_SHARE.ofSlots * keyCount;
    }
    for (const dueMs of Float64Array.from(this.#slots.keys()).sort()) {
      const { byteCount, keyCount } = this.#slots.get(dueMs)!;
      wanted.byteCount -= byteCount;
      wanted.keyCount -= keyCount;
      if (wanted.byteCount < 0 || wanted.keyCount < 0) return dueMs;
    }
    return Infinity;
  }

  #encodeSample(): Uint8Array {
    const sample = new ByteWriter(SAMPLE_KEYS.max * SAMPLED_KEY_BYTES);
    for (const [hash, { stampHigh, stampLow, expiryMs }] of this.#sample) {
      if (!isVisible(VersionKind.value, expiryMs, this.#nowMs)) this.#sample.delete(hash);
      else {
        sample.u32(hash);
        sample.u32(stampHigh);
        sample.u32(stampLow);
      }
    }
    this.isSpoiled ||= this.#mask !== 0 && this.#sample.size < SAMPLE_KEYS.min;
    return sample.written();
  }

  #add(version: Version, hash: number, byteCount: number): void {
    this.#change(version, byteCount, 1);
    if ((hash & this.#mask) !== 0 || !this.#isEvictable(version)) return;
    const { stampHigh, stampLow, expiryMs } = version;
    this.#sample.set(hash >>> 0, { stampHigh, stampLow, expiryMs });
    if (this.#sample.size <= SAMPLE_KEYS.max) return;
    this.#mask = 2 * this.#mask + 1;
    for (const other of this.#sample.keys()) if ((other & this.#mask) !== 0) this.#sample.delete(other);
  }

  #change(version: Version, byteCount: number, keyCount: number): void {
    let amount = this.#lasting;
    if (version.expiryMs !== 0) {
      const dueMs = slotOf(version);
      if (dueMs <= this.#nowMs) return;
      amount = this.#slots.get(dueMs) ?? this.#slots.getOrInsert(dueMs, { byteCount: 0, keyCount: 0 });
    }
    amount.byteCount += byteCount;
    amount.keyCount += keyCount;
  }

  #isEvictable({ expiryMs }: Version): boolean {
    return expiryMs !== 0 || !this.onlyExpiring;
  }
}

/** Lives of similar length share at most 256 slots. */
function slotOf({ stampHigh, stampLow, expiryMs }: Version): number {
  const lifeMs = Math.max(1, expiryMs - stampMilliseconds(stampHigh, stampLow));
  const widthMs = 2 ** Math.max(0, Math.floor(Math.log2(lifeMs)) - SLOT_BITS);
  return Math.floor(expiryMs / widthMs) * widthMs;
}

/** A collection counts as a whole. The bytes of a string are not read, because they may lie in another file. */
function valueBytesOf(version: Pick<NewVersion, "kind" | "valueBytes" | "valueStart" | "valueEnd">): number {
  const { kind, valueStart, valueEnd } = version;
  return isCollection(kind) ? collectionBytes(version.valueBytes, valueStart) : valueEnd - valueStart;
}
