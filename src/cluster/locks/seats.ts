/**
 * Fixes the order of writes that have not arrived yet. A leader that asks several waiters to pop (cluster/waits)
 * reserves a row of seats, one for the next write of the key by each waiter's connection. The lock gate parks such a
 * write until its seat is the first of the row. So pops from different nodes enter the log in the waiters' order.
 *
 * A seat leaves its row when its write leaves the gate, or when it is cancelled before a write has come. Main thread
 * only.
 */
import type { Claim } from "./claims.ts";

export interface Seat<Occupant> {
  /** Identifies the connection. */
  readonly source: number;
  /** The hash of the key, as in a claim. */
  readonly hash: number;
  previous: Seat<Occupant> | null;
  next: Seat<Occupant> | null;
  occupant: Occupant | null;
  /** The index of the log entry that has taken its write; infinite until then. */
  loggedIndex: number;
}

export class Seats<Occupant> {
  /** The seats without a write, by their source, in the order of their reservation. */
  readonly #empty = new Map<number, Set<Seat<Occupant>>>();

  get isAnyEmpty(): boolean {
    return this.#empty.size > 0;
  }

  reserveRow(sources: readonly number[], hash: number): Seat<Occupant>[] {
    const row: Seat<Occupant>[] = [];
    for (const source of sources) {
      const previous = row.at(-1) ?? null;
      const seat = { source, hash: hash | 0, previous, next: null, occupant: null, loggedIndex: Infinity };
      if (previous !== null) previous.next = seat;
      this.#empty.getOrInsertComputed(source, () => new Set()).add(seat);
      row.push(seat);
    }
    return row;
  }

  /** The seat that is reserved for an operation. Reads and the steps of a two-phase commit have none. */
  find(source: number, { hashes, areExclusive, lock }: Claim): Seat<Occupant> | null {
    const seats = this.#empty.get(source);
    if (seats === undefined || lock !== null || !areExclusive.includes(true)) return null;
    return seats.values().find(({ hash }) => hashes.includes(hash)) ?? null;
  }

  occupy(seat: Seat<Occupant>, occupant: Occupant): void {
    this.#removeEmpty(seat);
    seat.occupant = occupant;
  }

  /**
   * If a write has come, it keeps its place among the other writes, but no longer waits for the empty seats before it.
   * Returns whether a seat has left the row.
   */
  cancel(seat: Seat<Occupant>): boolean {
    const cancelled = [seat];
    if (seat.occupant !== null)
      for (let earlier = seat.previous; earlier !== null; earlier = earlier.previous) cancelled.push(earlier);
    const empty = cancelled.filter((one) => this.#removeEmpty(one));
    for (const one of empty) this.vacate(one);
    return empty.length > 0;
  }

  vacate(seat: Seat<Occupant>): void {
    const { previous, next } = seat;
    if (previous !== null) previous.next = next;
    if (next !== null) next.previous = previous;
    seat.previous = seat.next = seat.occupant = null;
  }

  #removeEmpty(seat: Seat<Occupant>): boolean {
    const seats = this.#empty.get(seat.source);
    if (seats?.delete(seat) !== true) return false;
    if (seats.size === 0) this.#empty.delete(seat.source);
    return true;
  }
}
