/**
 * Lets the steps of a query read one state of a bucket, without a log entry. The asker carries the moment from step to
 * step. It can be read in two cases:
 *
 *   the bucket is unchanged since   the step reads the present, so most queries leave nothing in the shard
 *   a *hold* keeps its versions     the step reads as of the stamp. The asker releases the hold, or its lease ends
 *
 * Otherwise the step fails with HISTORY_GONE, and the query begins again (modules/query/ports/one-moment.ts).
 *
 * A two-phase commit may write below the stamp of a hold. That ends the hold if a step has read the bucket before. No
 * such write follows a step that arrives after the hold, because that step waits for the locks. Shard thread.
 */
import { EnvelopeError } from "../../core/errors.ts";
import { isAbove, type Stamp, stampOf } from "../../core/stamp.ts";
import type { NewVersion } from "../../engine/memtable/new-version.ts";
import type { Clock } from "../../env/clock.ts";
import type { ShardMoment } from "../../indexing/query-types.ts";
import type { ReadPoints, ReadState } from "./read-points.ts";

/** Each step restarts the lease. */
export const HOLD_LEASE_MS = 10_000;
/** A further query gets no hold. If a write then meets it, it shares a snapshot with others. */
const HOLDS_MAX = 1_024;

const GONE = new EnvelopeError("HISTORY_GONE", "the bucket has changed between two steps of the query");

interface MomentStore {
  readonly readPoints: ReadPoints;
  readonly lastStamp: Stamp;
  writeOpen(): void;
}

interface Hold {
  readonly bucket: number;
  readonly moment: ShardMoment;
  readonly state: ReadState;
  readonly isRead: boolean;
  untilMs: number;
}

export class QueryMoments {
  /** The commits with several parts in this shard that have written some of them, but not all. */
  readonly partlyWritten = new Set<string>();
  readonly #store: MomentStore;
  readonly #clock: Clock;
  /** The queried buckets that have had no write since a stamp. */
  readonly #unchanged = new Map<number, Stamp>();
  readonly #holds = new Map<number, Hold>();
  #lastHold = 0;
  /** Not below the stamp of any hold; null if there has been none. */
  #heldStamp: Stamp | null = null;
  /** A job may drop the keys that have expired by this time. */
  #droppedMs = 0;

  constructor(store: MomentStore, clock: Clock) {
    this.#store = store;
    this.#clock = clock;
  }

  present(bucket: number, nowMs: number): ShardMoment {
    this.#store.writeOpen();
    const stamp = this.#store.lastStamp;
    this.#unchanged.getOrInsert(bucket, stamp);
    return { stamp, nowMs, hold: 0 };
  }

  /** The moment of a step at `nowMs`. Throws HISTORY_GONE. */
  resume(bucket: number, given: ShardMoment | "present", nowMs: number): ShardMoment {
    if (given === "present") {
      if (this.partlyWritten.size > 0) throw GONE;
      return this.present(bucket, nowMs);
    }
    const hold = this.#holdOf(bucket, given);
    if (hold?.state.isKept() === true) {
      hold.untilMs = this.#clock.monotonicMs() + HOLD_LEASE_MS;
      return given;
    }
    // The time may come from a shard whose clock is ahead. No key must expire early.
    const present = this.present(bucket, Math.min(given.nowMs, nowMs));
    if (!this.isUnchanged(bucket, given) || given.nowMs < this.#droppedMs) throw GONE;
    return present;
  }

  isUnchanged(bucket: number, { stamp }: ShardMoment): boolean {
    const since = this.#unchanged.get(bucket);
    return since !== undefined && !isAbove(since, stamp);
  }

  /** Keeps the present state, with the expiries of `nowMs`. `isRead`: a step has read it. */
  hold(bucket: number, nowMs: number, isRead = true): ShardMoment {
    const present = this.present(bucket, nowMs);
    if (this.#holds.size >= HOLDS_MAX) this.endExpired();
    if (this.#holds.size >= HOLDS_MAX) return present;
    // The number is sent as a u32, and 0 means none.
    this.#lastHold = (this.#lastHold % 0xffff_ffff) + 1;
    const moment = { ...present, hold: this.#lastHold };
    const state = this.#store.readPoints.keepState(bucket, moment.stamp, nowMs);
    const untilMs = this.#clock.monotonicMs() + HOLD_LEASE_MS;
    this.#holds.set(moment.hold, { bucket, moment, state, isRead, untilMs });
    this.#heldStamp = moment.stamp;
    return moment;
  }

  release(bucket: number, moment: ShardMoment): void {
    const hold = this.#holdOf(bucket, moment);
    if (hold !== null) this.#end(hold);
  }

  endExpired(): void {
    if (this.#holds.size === 0) return;
    const nowMs = this.#clock.monotonicMs();
    for (const hold of this.#holds.values()) if (hold.untilMs <= nowMs) this.#end(hold);
  }

  noteWrite(version: NewVersion): void {
    if (this.#unchanged.size > 0) this.#unchanged.delete(version.bucket);
    if (this.#holds.size === 0 || isAbove(stampOf(version), this.#heldStamp!)) return;
    for (const hold of this.#holds.values())
      if (hold.isRead && hold.bucket === version.bucket && !isAbove(stampOf(version), hold.moment.stamp))
        this.#end(hold);
  }

  /** Versions have changed without a write. */
  noteChange(): void {
    this.#unchanged.clear();
  }

  noteDropped(expiredByMs: number): void {
    this.#droppedMs = Math.max(this.#droppedMs, expiredByMs);
  }

  /** The number alone may be that of a hold of an earlier leader. */
  #holdOf(bucket: number, { stamp, nowMs, hold: number }: ShardMoment): Hold | null {
    const hold = this.#holds.get(number);
    if (hold?.bucket !== bucket || hold.moment.nowMs !== nowMs) return null;
    return hold.moment.stamp.high === stamp.high && hold.moment.stamp.low === stamp.low ? hold : null;
  }

  #end({ moment, state }: Hold): void {
    this.#holds.delete(moment.hold);
    state.release();
  }
}
