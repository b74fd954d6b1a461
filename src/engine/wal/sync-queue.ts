/**
 * Syncs in progress. They may end in any order but are reported in the order of the writes, because a group is durable
 * only when everything before it is too, and earlier groups may be in another file. The first failure fails all syncs
 * that wait or come later. The shard's thread only.
 */
import type { EnvelopeError } from "../../core/errors.ts";
import type { LogIndex, LogPosition, Term } from "../../core/ids.ts";
import type { Segment } from "./segments/segment.ts";

export type SyncedCallback = (failure: EnvelopeError | null, lastIndex: LogIndex, lastTerm: Term) => void;

/** A written group, and the callback for when it is durable. */
export interface PendingSync {
  readonly segment: Segment;
  /** Position after the group. */
  readonly endPosition: LogPosition;
  readonly lastIndex: LogIndex;
  readonly lastTerm: Term;
  readonly synced: SyncedCallback;
  /** True: report when the group is durable. False: it is written, and that is all its report means. */
  readonly isSync: boolean;
  /** When its sync began, if the log is timed. */
  writtenMs: number;
  done: boolean;
}

export class SyncQueue {
  readonly #waiting: PendingSync[] = [];
  readonly #delivered: (pending: PendingSync) => void;

  /** `delivered` is called for each sync just before its callback. */
  constructor(delivered: (pending: PendingSync) => void) {
    this.#delivered = delivered;
  }

  get length(): number {
    return this.#waiting.length;
  }

  add(pending: PendingSync): void {
    this.#waiting.push(pending);
  }

  /** Whether a write into this segment still waits for its sync. */
  holds(segment: Segment): boolean {
    return this.#waiting.some((pending) => pending.segment === segment);
  }

  /** This sync has succeeded. */
  complete(pending: PendingSync): void {
    pending.done = true;
    for (let first = this.#waiting[0]; first?.done; first = this.#waiting[0]) {
      this.#waiting.shift();
      this.#delivered(first);
      first.synced(null, first.lastIndex, first.lastTerm);
    }
  }

  /** Reports the failure to all waiting syncs. */
  fail(failure: EnvelopeError): void {
    for (const pending of this.#waiting.splice(0)) pending.synced(failure, pending.lastIndex, pending.lastTerm);
  }
}
