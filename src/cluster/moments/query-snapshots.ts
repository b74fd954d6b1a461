/**
 * The snapshots of this node's queries. Queries that ask while one is being taken share the next, which ends with the
 * last of them. No limit of snapshots counts them. Main thread only.
 */
import { EnvelopeError } from "../../core/errors.ts";
import type { Stamp } from "../../core/stamp.ts";
import { catching, runCatching, SharedRun, type Waiting } from "../../core/waiting.ts";
import type { Clock } from "../../env/clock.ts";
import type { Moment, Moments } from "./moments.ts";

/** The snapshots of a dead node end after this time. */
const LEASE_MS = 30_000;
const RENEW_MS = LEASE_MS / 3;
const SNAPSHOTS_MAX = 1_024;

/** One query's share of a snapshot. */
export interface QuerySnapshot {
  /** Call it for each step, because it renews the lease. */
  use(): Stamp;
  leave(): void;
}

export class QuerySnapshots {
  /** Statistics: the snapshots since the start. */
  takenCount = 0;
  readonly #clock: Clock;
  #taking: SharedRun<QuerySnapshot | null> | null = null;
  /** The queries that wait for the next snapshot. */
  #waitingCount = 0;
  #heldCount = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** A moment between the call and the answer. Null if a disk is full, or this node has too many. */
  join(moments: Moments): Waiting<QuerySnapshot | null> {
    this.#taking ??= new SharedRun(() => this.#take(moments));
    this.#waitingCount += 1;
    return this.#taking.join();
  }

  *#take(moments: Moments): Waiting<QuerySnapshot | null> {
    const queryCount = this.#waitingCount;
    this.#waitingCount = 0;
    if (this.#heldCount >= SNAPSHOTS_MAX) return null;
    const moment = yield* catching(moments.take({ leaseMs: LEASE_MS, isOfQuery: true }), "DISKFULL");
    return moment instanceof EnvelopeError ? null : this.#share(moments, moment, queryCount);
  }

  #share(moments: Moments, moment: Moment, queryCount: number): QuerySnapshot {
    this.takenCount += 1;
    this.#heldCount += 1;
    let renewedMs = this.#clock.monotonicMs();
    return {
      use: () => {
        if (this.#clock.monotonicMs() - renewedMs < RENEW_MS) return moment.stamp;
        renewedMs = this.#clock.monotonicMs();
        // If this fails, a later step finds the snapshot gone.
        runCatching(moments.renew(moment, LEASE_MS), () => undefined);
        return moment.stamp;
      },
      leave: () => {
        if (--queryCount > 0) return;
        this.#heldCount -= 1;
        moments.releaseSoon(moment);
      },
    };
  }
}
