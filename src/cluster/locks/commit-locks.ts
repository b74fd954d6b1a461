/**
 * The locks and decisions of one shard, as main knows them. Every replica mirrors the applied records, so a new leader
 * has them before it accepts anything. The leader adds what it has proposed, and the holds of read-only transactions,
 * which are never logged. Main thread only.
 */
import type { SystemChange } from "../../bridge/shard-protocol.ts";
import { assert } from "../../core/assert.ts";
import { byteString } from "../../core/bytes/bytes.ts";
import { slabCopy } from "../../core/bytes/slab-bytes.ts";
import {
  commitKey,
  compactLock,
  decodeLock,
  isLock,
  type Lock,
  sequenceOf,
} from "../../record/system/commit-format.ts";
import { type Claim, ClaimTable, compactClaim, lockClaim } from "./claims.ts";

/** A lock with more keys is kept as bytes, because one command may lock a million. */
const DECODED_KEYS_MAX = 64;

/** The notes of recovery.ts about a record. */
export interface Aging {
  /** The tick from which its age counts; null until a leader has seen it. */
  seenMs: number | null;
  isRecovering: boolean;
}

export interface HeldLock extends Aging {
  readonly claim: Claim;
  readonly lock: Lock;
  readonly writtenBuckets: readonly number[];
  state: "hold" | "proposed" | "applied";
  /** The lock's last command is proposed. Later commands follow it in the log, but reads still have to wait. */
  isEnding: boolean;
  /** Its transaction does not take effect before this time. 0 for a lock of an earlier leader. */
  sinceMs: number;
}

export interface KeptDecision extends Aging {
  readonly record: Uint8Array;
}

export class CommitLocks {
  readonly held = new ClaimTable<HeldLock>();
  /** By the key of the record, like `#locks`. */
  readonly decisions = new Map<string, KeptDecision>();
  readonly #locks = new Map<string, HeldLock>();

  find(key: Uint8Array, sequence: number): HeldLock | null {
    const held = this.#locks.get(byteString(key));
    return held?.lock.sequence === sequence ? held : null;
  }

  /** `whole` is the claim of the lock in `value`. Their bytes must not change. */
  add(key: Uint8Array, value: Uint8Array, state: HeldLock["state"], whole = lockClaim(decodeLock(value))): HeldLock {
    const decoded = whole.lock!;
    const name = byteString(key);
    const keys = whole.sample === undefined ? decoded.keys : [whole.sample];
    const writtenBuckets: number[] = [];
    for (const { bucket, isExclusive } of keys)
      if (isExclusive && !writtenBuckets.includes(bucket)) writtenBuckets.push(bucket);
    const isLong = keys.length > DECODED_KEYS_MAX;
    const lock = isLong ? compactLock(decoded, value) : decoded;
    const claim = isLong ? compactClaim(whole, lock) : whole;
    const held = { claim, lock, writtenBuckets, state, isEnding: false, sinceMs: 0, seenMs: null, isRecovering: false };
    this.#remove(name);
    this.#locks.set(name, held);
    this.held.add(held);
    return held;
  }

  release({ lock, state }: HeldLock): void {
    assert(state === "hold", "a logged lock ends only through the log");
    this.#remove(byteString(commitKey(lock.stream, lock.part)));
  }

  /** Takes an applied change of a record. `isOld`: it was found at a start, so its coordinator is probably gone. */
  learn({ key, value }: SystemChange, isOld: boolean): void {
    const name = byteString(key);
    const known = this.#locks.get(name);
    const seenMs = isOld ? Number.NEGATIVE_INFINITY : null;
    this.decisions.delete(name);
    if (value !== null && isLock(value)) {
      if (known?.lock.sequence === sequenceOf(value) && known.state === "proposed") known.state = "applied";
      else if (known?.lock.sequence !== sequenceOf(value)) this.add(key, slabCopy(value), "applied").seenMs = seenMs;
      return;
    }
    // The stream's next lock may be taken before the removal of its last decision is applied.
    if (known?.state === "applied") this.#remove(name);
    if (value !== null) this.decisions.set(name, { record: slabCopy(value), seenMs, isRecovering: false });
  }

  /** Forgets everything except the applied records. */
  forgetProposed(): void {
    for (const [name, held] of this.#locks) {
      held.isEnding = false;
      if (held.state !== "applied") this.#remove(name);
    }
  }

  clear(): void {
    for (const name of this.#locks.keys()) this.#remove(name);
    this.decisions.clear();
  }

  #remove(name: string): void {
    const held = this.#locks.get(name);
    if (held === undefined) return;
    this.#locks.delete(name);
    this.held.remove(held);
  }
}
