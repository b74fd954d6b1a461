/**
 * The leader's part in the steps of a two-phase commit, directly before it proposes them. Fences, quotas and watches
 * are checked when a lock is taken, because later steps must not fail. Main thread only.
 */
import { slabCopy } from "../../core/bytes/slab-bytes.ts";
import type { HybridClock } from "../../core/stamp.ts";
import { bytesIn, type Command, CommandType } from "../../record/command-format.ts";
import {
  decodeDecision,
  decodeFinish,
  decodeLock,
  type Finish,
  type Lock,
  type PartWrite,
  sequenceOf,
} from "../../record/system/commit-format.ts";
import type { Result } from "../../record/result.ts";
import type { Amount, BucketUsage } from "../writes/bucket-usage.ts";
import { FENCED } from "../catalog/fence-set.ts";
import type { GroupState } from "./group-state.ts";
import { WATCHED_CHANGED, type WatchedKeys } from "../writes/watched-keys.ts";
import type { HeldLock } from "../locks/commit-locks.ts";

export class StepAdmission {
  readonly #group: GroupState;
  readonly #clock: HybridClock;
  readonly #usage: BucketUsage;
  readonly #watched: WatchedKeys;

  constructor(group: GroupState, clock: HybridClock, usage: BucketUsage, watched: WatchedKeys) {
    this.#group = group;
    this.#clock = clock;
    this.#usage = usage;
    this.#watched = watched;
  }

  /** Whether a lock has to wait for the first count of a bucket with a quota. */
  awaitsCount({ value }: Command): boolean {
    return decodeLock(bytesIn(value)).keys.some(
      ({ bucket, addedBytes }) => addedBytes > 0 && this.#usage.awaitsCount(bucket),
    );
  }

  /** The growth that the transactions with locks may still cause in a bucket. */
  lockedGrowth(bucket: number): Amount {
    const growth = { byteCount: 0, keyCount: 0 };
    for (const { lock, writtenBuckets, isEnding } of this.#group.locks.current().held.owners) {
      if (isEnding || !writtenBuckets.includes(bucket)) continue;
      for (const locked of lock.keys.filter((one) => one.bucket === bucket && one.addedBytes > 0)) {
        growth.byteCount += locked.addedBytes;
        growth.keyCount += 1;
      }
    }
    return growth;
  }

  /** Returns the error that refuses the step. If it returns null, the caller proposes the step. */
  admit(step: Command): Result | null {
    const { locks } = this.#group;
    const key = bytesIn(step.key);
    const value = bytesIn(step.value);
    if (step.type === CommandType.lockPart) return this.#lock(key, slabCopy(value));
    const held = locks.current().find(key, sequenceOf(value));
    if (held === null) return null;
    if (step.type === CommandType.stagePart) this.#endWatches(held, decodeLock(value).staged);
    else if (step.type === CommandType.finishPart) this.#end(held, decodeFinish(value));
    else if (step.type === CommandType.decideCommit) {
      const { stamp, parts } = decodeDecision(value);
      this.#end(held, { stamp, writes: parts[0]?.writes ?? [] });
    }
    return null;
  }

  #lock(recordKey: Uint8Array, value: Uint8Array): Result | null {
    const lock = decodeLock(value);
    const { locks, term } = this.#group;
    if (isFenced(this.#group, lock)) return FENCED;
    for (const locked of lock.keys) {
      const { bucket, key, mark, addedBytes } = locked;
      const outdated = this.#group.schemas.lockRefusal(locked);
      if (outdated !== null) return outdated;
      if (mark !== null && !this.#watched.hasMark(term, bucket, key, mark)) return WATCHED_CHANGED;
      const full = addedBytes === 0 ? null : this.#usage.lockRefusal(bucket, key, addedBytes);
      if (full !== null) return full;
    }
    locks.current().add(recordKey, value, "proposed", lock).sinceMs = this.#group.newestStampMs;
    locks.any = true;
    return null;
  }

  #end(held: HeldLock, { stamp, writes }: Omit<Finish, "sequence">): void {
    // The next write of a key must be newer than the transaction.
    if (stamp !== null) this.#clock.observe(stamp.high, stamp.low);
    this.#endWatches(held, writes);
    held.isEnding = true;
    this.#group.locks.changed();
  }

  #endWatches({ lock }: HeldLock, writes: readonly PartWrite[]): void {
    if (!this.#watched.any) return;
    const { keys } = lock;
    for (const { position } of writes) {
      const locked = keys[position];
      if (locked !== undefined) this.#watched.forget(locked.bucket, locked.key, 0, locked.key.length);
    }
  }
}

export function isFenced({ fences }: GroupState, { keys, ranges }: Lock): boolean {
  return keys.some(({ bucket }) => fences.has(bucket)) || ranges.some(({ bucket }) => fences.has(bucket));
}
