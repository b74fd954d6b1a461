/**
 * The keys that this node's clients may have cached. A key leaves the table with its invalidation: after a write, at
 * its expiry, or as the oldest one when the table is full. Main thread only.
 */
import type { Coordinator } from "../../cluster/coordinator.ts";
import { bytesOfString, byteString } from "../../core/bytes/bytes.ts";
import { type Deadline, DeadlineHeap, NOT_IN_HEAP } from "../../core/deadline-heap.ts";
import type { Clock, Timer } from "../../env/clock.ts";
import { rangeOf } from "../../record/command-format.ts";
import type { Result } from "../../record/result.ts";
import type { Tracker } from "./tracker.ts";

/** Memory of the table, of a key besides its name, and of each client that tracks it. */
const BYTES_MAX = 64 * 1024 * 1024;
const KEY_BYTES = 256;
const ITEM_BYTES = 64;
const EXPIRY_LOOK_MS = 20;
const EXPIRED_AT_ONCE_MAX = 4096;

interface TrackedKey extends Deadline {
  readonly name: string;
  readonly trackers: Set<Tracker>;
  isExpiryKnown: boolean;
}

/** Names of buckets contain no slash. */
export function trackedName(bucket: string, key: Uint8Array): string {
  return `${bucket}/${byteString(key)}`;
}

function keyOfName(name: string): Uint8Array {
  return bytesOfString(name.slice(name.indexOf("/") + 1));
}

export class TrackedKeys {
  /** Pairs of a key and a client. */
  itemCount = 0;
  readonly #coordinator: Coordinator;
  readonly #clock: Clock;
  /** By name, oldest first. */
  readonly #keys = new Map<string, TrackedKey>();
  readonly #expiries = new DeadlineHeap<TrackedKey>();
  #keyBytes = 0;
  #countMax = Number.POSITIVE_INFINITY;
  #timer: Timer | null = null;

  constructor(coordinator: Coordinator, clock: Clock) {
    this.#coordinator = coordinator;
    this.#clock = clock;
  }

  get count(): number {
    return this.#keys.size;
  }

  /** 0: only the memory is limited. */
  limit(countMax: number): void {
    this.#countMax = countMax === 0 ? Number.POSITIVE_INFINITY : countMax;
    this.evict();
  }

  /** Call it before the key is read, and `evict` once the read has its place among the replies. */
  add(tracker: Tracker, key: Uint8Array): void {
    const { bucket, ordering } = tracker.client.session;
    const name = trackedName(bucket.name, key);
    if (tracker.names.has(name)) return;
    const entry = this.#keys.get(name) ?? this.#newEntry(name);
    entry.trackers.add(tracker);
    tracker.names.add(entry.name);
    this.itemCount += 1;
    if (entry.isExpiryKnown) return;
    // A later change of the expiry is a write, which invalidates the key anyway.
    const waiter = { resolve: (_: number, result: Result) => this.#learnExpiry(entry, result) };
    this.#coordinator.keysOf(bucket).read(ordering, bucket, rangeOf(key), true, waiter, 0);
  }

  evict(): void {
    if (!this.#isAbove(this.#countMax, BYTES_MAX)) return;
    // Finding the oldest key passes the deleted ones, so more than one is evicted at a time.
    for (const name of this.#keys.keys()) {
      if (!this.#isAbove(Math.ceil(this.#countMax * 0.99), BYTES_MAX * 0.99)) return;
      this.invalidate(name, false);
    }
  }

  /** `isWrite`: clients with NOLOOP may have caused it. */
  invalidate(name: string, isWrite: boolean): void {
    const entry = this.#keys.get(name);
    if (entry === undefined) return;
    const keys = [keyOfName(name)];
    for (const tracker of entry.trackers) {
      const isOwn = isWrite && tracker.takeOwnWrite(name);
      this.delete(tracker, name);
      if (!isOwn) tracker.invalidate(keys);
    }
  }

  /** Removes a key without an invalidation. Returns false if the client did not track it. */
  delete(tracker: Tracker, name: string): boolean {
    const entry = this.#keys.get(name);
    if (entry === undefined || !entry.trackers.delete(tracker)) return false;
    tracker.names.delete(name);
    tracker.ownWrites.delete(name);
    this.itemCount -= 1;
    if (entry.trackers.size > 0) return true;
    this.#keys.delete(name);
    this.#expiries.delete(entry);
    this.#keyBytes -= KEY_BYTES + name.length;
    return true;
  }

  #isAbove(count: number, byteCount: number): boolean {
    return this.#keys.size > count || this.#keyBytes + this.itemCount * ITEM_BYTES > byteCount;
  }

  #newEntry(name: string): TrackedKey {
    const entry = { name, trackers: new Set<Tracker>(), isExpiryKnown: false, dueMs: 0, place: NOT_IN_HEAP };
    this.#keys.set(name, entry);
    this.#keyBytes += KEY_BYTES + name.length;
    return entry;
  }

  /**
   * Several clients may have asked, at different times; the earliest expiry counts. After an error the key is due at
   * once.
   */
  #learnExpiry(entry: TrackedKey, result: Result): void {
    entry.isExpiryKnown = true;
    const dueMs = result.kind === "version" ? result.expiryMs : result.kind === "nil" ? 0 : 1;
    const isEarlier = dueMs !== 0 && (entry.dueMs === 0 || dueMs < entry.dueMs);
    if (!isEarlier || entry.trackers.size === 0) return;
    this.#expiries.delete(entry);
    entry.dueMs = dueMs;
    this.#expiries.add(entry);
    this.#timer ??= this.#clock.after(EXPIRY_LOOK_MS, this.#expire);
  }

  readonly #expire = (): void => {
    const nowMs = this.#coordinator.wallMs();
    for (let count = 0; count < EXPIRED_AT_ONCE_MAX; count++) {
      const { first } = this.#expiries;
      if (first === undefined || first.dueMs > nowMs) break;
      this.invalidate(first.name, false);
    }
    this.#timer = this.#expiries.first === undefined ? null : this.#clock.after(EXPIRY_LOOK_MS, this.#expire);
  };
}
