/**
 * Linearizable reads without a log entry (Raft §8; etcd-io/raft `read_only.go`). The leader notes its commit index,
 * then confirms by a round of messages that a quorum still follows it, and only then allows the read. The reads of one
 * turn share a round. Rounds are numbered from 1 within a term; appends and heartbeats carry the number. An answer to
 * round n answers all earlier rounds.
 *
 * A lease also relies on rounds: a member that answers one has heard the leader after it was sent.
 */
import type { LogIndex } from "../core/ids.ts";
import type { Outbox } from "./outbox.ts";

interface Round {
  readonly number: number;
  readonly index: LogIndex;
  readonly sentMs: number;
  readonly contexts: readonly number[];
}

export class ReadRounds {
  #gathering: number[] = [];
  readonly #open: Round[] = [];
  /** The newest round, which every message carries. */
  number = 1;

  get waiting(): boolean {
    return this.#open.length > 0;
  }

  /** Whether reads wait for a round, begun or not. */
  get hasReaders(): boolean {
    return this.#gathering.length > 0 || this.#open.some(({ contexts }) => contexts.length > 0);
  }

  /** When the newest round was sent, if it is in progress and reads wait for the next one; otherwise null. */
  get blockingMs(): number | null {
    return this.#gathering.length === 0 ? null : (this.#open.at(-1)?.sentMs ?? null);
  }

  add(context: number): void {
    this.#gathering.push(context);
  }

  /**
   * Starts a round for the waiting reads. False if there are none, or if the last round is still in progress: under
   * load the next round then serves all reads that have arrived meanwhile. `again`: do not wait for the last round.
   * `always`: start a round even without reads. `nowMs`: a time before any message of the round is sent.
   */
  begin(commitIndex: LogIndex, nowMs: number, again: boolean, always: boolean): boolean {
    if ((this.#gathering.length === 0 && !always) || (this.waiting && !again)) return false;
    this.number += 1;
    this.#open.push({ number: this.number, index: commitIndex, sentMs: nowMs, contexts: this.#gathering });
    this.#gathering = [];
    return true;
  }

  /**
   * A quorum has answered this round. Returns when the newest round that this confirms was sent, −∞ if it confirms
   * none.
   */
  confirm(round: number, outbox: Outbox): number {
    let confirmed = 0;
    let newestMs = Number.NEGATIVE_INFINITY;
    for (const { number, index, sentMs, contexts } of this.#open) {
      if (number > round) break;
      for (const context of contexts) outbox.confirmRead(context, index);
      newestMs = sentMs;
      confirmed += 1;
    }
    if (confirmed > 0) this.#open.splice(0, confirmed);
    return newestMs;
  }

  /** Fails all waiting reads at the end of the leadership. */
  fail(outbox: Outbox): void {
    for (const { contexts } of this.#open) for (const context of contexts) outbox.failRead(context);
    for (const context of this.#gathering) outbox.failRead(context);
    this.#open.length = 0;
    this.#gathering = [];
  }
}
