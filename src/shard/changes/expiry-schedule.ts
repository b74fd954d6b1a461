/**
 * Reports the expiry of keys to listeners. Expiry writes nothing, so the leader keeps the keys that expire next in
 * memory. It learns them from writes and from a walk over the shard. If there are too many, it keeps those before a
 * *horizon*, and walks again when that time has come. A key that a compaction drops before the walk reaches it is not
 * reported. Shard thread.
 */
import type { NewVersion } from "../../engine/memtable/new-version.ts";
import { bytesOfString, byteString, EMPTY_BYTES, equalBytes } from "../../core/bytes/bytes.ts";
import { isUserBucket } from "../../core/companions.ts";
import { type Deadline, DeadlineHeap, NOT_IN_HEAP } from "../../core/deadline-heap.ts";
import { compareStamps, type Stamp } from "../../core/stamp.ts";
import { hashTimesIn } from "../../record/collections/field-expiry-format.ts";
import { CommandType } from "../../record/command-format.ts";
import { VersionKind } from "../../record/version.ts";
import type { VersionStore } from "../store/version-store.ts";

const BYTES_MAX = 16 * 1024 * 1024;
/** Memory of an entry besides its key. */
const ENTRY_BYTES = 160;
const STEP_KEYS_MAX = 2048;
/** Beyond so many postponed reports, the oldest is dropped. */
const POSTPONED_MAX = 4096;

/** Returns false to get the expiry again in the next step, unless the key is written before. */
type Expired = (bucket: number, key: Uint8Array, dueMs: number, isOfFields: boolean) => boolean;

interface Entry extends Deadline {
  readonly bucket: number;
  /** The bucket, a colon and the key. */
  readonly name: string;
  /** The key is a hash that goes because its last field expires. */
  readonly isOfFields: boolean;
}

interface Walk {
  /** Earlier expiries have been reported, or are not wanted. */
  readonly fromMs: number;
  /** Later versions are known from their writes. */
  readonly stamp: Stamp;
  bucket: number;
  key: Uint8Array;
}

export class ExpirySchedule {
  readonly #store: VersionStore;
  readonly #expired: Expired;
  readonly #bytesMax: number;
  readonly #entries = new Map<string, Entry>();
  readonly #postponed = new Map<string, Entry>();
  readonly #heap = new DeadlineHeap<Entry>();
  #byteCount = 0;
  #horizonMs = Number.POSITIVE_INFINITY;
  #walk: Walk | null = null;

  constructor(store: VersionStore, nowMs: number, expired: Expired, bytesMax = BYTES_MAX) {
    this.#store = store;
    this.#expired = expired;
    this.#bytesMax = bytesMax;
    this.#beginWalk(nowMs);
  }

  written(version: NewVersion, nowMs: number): void {
    const { bucket, expiryMs } = version;
    if (expiryMs === 0 && this.#entries.size + this.#postponed.size === 0) return;
    const name = nameOf(bucket, version.key());
    const known = this.#entries.get(name) ?? this.#postponed.get(name);
    if (known !== undefined && !this.#postponed.delete(name)) this.#remove(known);
    // An arriving row replaces a copy that may have been outdated before it expired.
    if (known !== undefined && known.dueMs <= nowMs && version.cause !== CommandType.arrive) this.#tell(known);
    if (expiryMs === 0) return;
    const { kind, valueBytes, valueStart, valueEnd } = version;
    // A deferred version of a collection comes without its head, and never changes the expiry.
    const isOfFields =
      valueEnd === valueStart
        ? kind === VersionKind.hash && known?.isOfFields === true
        : hashTimesIn(kind, valueBytes, valueStart, valueEnd)?.lastMs === expiryMs;
    this.#add({ bucket, name, isOfFields, dueMs: expiryMs, place: NOT_IN_HEAP });
  }

  /** One bounded step. True if more is to do now. Throws CORRUPTION, which ends the walk. */
  step(nowMs: number): boolean {
    for (const entry of this.#postponed.values()) if (this.#tell(entry)) this.#postponed.delete(entry.name);
    for (let count = 0; this.#heap.first !== undefined && this.#heap.first.dueMs <= nowMs; count++) {
      if (count === STEP_KEYS_MAX) return true;
      this.#report(this.#heap.first);
    }
    if (this.#walk === null && this.#horizonMs <= nowMs) this.#beginWalk(this.#horizonMs);
    const walk = this.#walk;
    this.#walk = null;
    if (walk !== null && this.#continueWalk(walk, nowMs)) this.#walk = walk;
    return this.#walk !== null;
  }

  #beginWalk(fromMs: number): void {
    this.#horizonMs = Number.POSITIVE_INFINITY;
    this.#walk = { fromMs, stamp: this.#store.lastStamp, bucket: 1, key: EMPTY_BYTES };
  }

  /** False at the end. */
  #continueWalk(walk: Walk, nowMs: number): boolean {
    const timer = this.#store.beginStep();
    using cursor = this.#store.cursor();
    cursor.seek(walk.bucket, walk.key);
    for (let count = 0; cursor.valid && isUserBucket(cursor.bucket); count++) {
      const { bucket, expiryMs, stampHigh, stampLow } = cursor;
      walk.bucket = bucket;
      walk.key = cursor.key.slice();
      if (count === STEP_KEYS_MAX || timer.isOver()) return true;
      const isWanted = expiryMs >= walk.fromMs && expiryMs < this.#horizonMs;
      if (isWanted && compareStamps(stampHigh, stampLow, walk.stamp.high, walk.stamp.low) <= 0) {
        const { kind } = cursor;
        const isOfFields = kind === VersionKind.hash && hashTimesIn(kind, cursor.value)?.lastMs === expiryMs;
        const entry = { bucket, name: nameOf(bucket, walk.key), isOfFields, dueMs: expiryMs, place: NOT_IN_HEAP };
        if (expiryMs <= nowMs) this.#tellOrPostpone(entry);
        else this.#add(entry);
      }
      while (cursor.valid && cursor.bucket === bucket && equalBytes(cursor.key, walk.key)) cursor.next();
    }
    return false;
  }

  #add(entry: Entry): void {
    const { name, dueMs } = entry;
    if (dueMs >= this.#horizonMs || this.#entries.has(name) || this.#postponed.has(name)) return;
    this.#entries.set(name, entry);
    this.#heap.add(entry);
    this.#byteCount += ENTRY_BYTES + name.length;
    if (this.#byteCount > this.#bytesMax) this.#dropLaterHalf();
  }

  #dropLaterHalf(): void {
    const times = Float64Array.from(this.#entries.values(), ({ dueMs }) => dueMs).sort();
    this.#horizonMs = times[times.length >> 1]!;
    for (const entry of this.#entries.values()) if (entry.dueMs >= this.#horizonMs) this.#remove(entry);
  }

  #report(entry: Entry): void {
    this.#remove(entry);
    this.#tellOrPostpone(entry);
  }

  #tellOrPostpone(entry: Entry): void {
    if (this.#tell(entry) || this.#entries.has(entry.name)) return;
    if (this.#postponed.size === POSTPONED_MAX) this.#postponed.delete(this.#postponed.keys().next().value!);
    this.#postponed.set(entry.name, entry);
  }

  #tell({ bucket, name, dueMs, isOfFields }: Entry): boolean {
    return this.#expired(bucket, bytesOfString(name.slice(name.indexOf(":") + 1)), dueMs, isOfFields) !== false;
  }

  #remove(entry: Entry): void {
    this.#entries.delete(entry.name);
    this.#heap.delete(entry);
    this.#byteCount -= ENTRY_BYTES + entry.name.length;
  }
}

function nameOf(bucket: number, key: Uint8Array): string {
  return `${bucket}:${byteString(key)}`;
}
