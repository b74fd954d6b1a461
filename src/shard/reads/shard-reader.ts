/**
 * Lets the simulator and tests look into a shard, without requests and replies. The reads see everything applied now,
 * or a moment of the past that is still kept. Between two calls the shard may do anything; results are copies. Shard
 * thread.
 */
import { MAX_STAMP, type Stamp, stampMilliseconds } from "../../core/stamp.ts";
import type { Clock } from "../../env/clock.ts";
import { isVisible } from "../../record/version.ts";
import type { KeyRange } from "../store/key-range.ts";
import { ShardIterator } from "./shard-iterator.ts";
import type { ReadPoint, HeldReadPoint } from "../store/read-points.ts";
import type { VersionStore } from "../store/version-store.ts";

export interface ReadValue {
  readonly value: Uint8Array;
  /** Milliseconds since 1970, 0: never. */
  readonly expiryMs: number;
}

export class ShardReader {
  #store: VersionStore;
  readonly #clock: Clock;

  constructor(store: VersionStore, clock: Clock) {
    this.#store = store;
    this.#clock = clock;
  }

  /** The shard's data have been replaced, so earlier snapshots and iterators are invalid. */
  continueOn(store: VersionStore): void {
    this.#store = store;
  }

  /** A snapshot of the present, for later reads. Throws OVERLOADED if there are too many. */
  snapshot(): HeldReadPoint {
    return this.#store.holdReadPoint();
  }

  /** The stamp of the last applied version. */
  get lastStamp(): Stamp {
    return this.#store.lastStamp;
  }

  /** The moment of a stamp, with expiry as of then. Throws HISTORY_GONE if it is not kept any more. */
  asOf(stamp: Stamp): ReadPoint {
    const point = { stamp, nowMs: stampMilliseconds(stamp.high, stamp.low) };
    this.#check(point);
    return point;
  }

  /** One key at a moment (null: now), or null. Throws HISTORY_GONE, and CORRUPTION if damaged. */
  get(bucket: number, key: Uint8Array, at: ReadPoint | null): ReadValue | null {
    const store = this.#store;
    const { stamp, nowMs } = this.#check(at);
    if (!store.findAsOf(bucket, key, stamp)) return null;
    if (!isVisible(store.kind, store.expiryMs, nowMs)) return null;
    return { value: store.valueBytes.slice(store.valueStart, store.valueEnd), expiryMs: store.expiryMs };
  }

  /**
   * An iterator over a range, which the caller positions and disposes. With null it takes its own snapshot of the
   * present. Throws OVERLOADED, HISTORY_GONE, INVALID_ARGUMENT.
   */
  iterate(range: KeyRange, at: ReadPoint | null): ShardIterator {
    if (at !== null) return new ShardIterator(this.#store, range, this.#check(at), () => undefined);
    const snapshot = this.#store.holdReadPoint();
    return new ShardIterator(this.#store, range, snapshot, () => snapshot.release());
  }

  #check(at: ReadPoint | null): ReadPoint {
    if (at === null) return { stamp: MAX_STAMP, nowMs: this.#clock.wallMs() };
    this.#store.readPoints.check(at.stamp, this.#store.lastStamp);
    return at;
  }
}
