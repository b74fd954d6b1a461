/** The bytes that one read has reserved, which end with its result (core/memory-pool.ts). Main thread only. */
import type { ReadRequest } from "../../bridge/shard-protocol.ts";
import { noteAllocated } from "../../core/bytes/allocation.ts";
import type { ReadAccount } from "../../core/memory-pool.ts";
import { type Result, ValueInPlace } from "../../record/result.ts";
import { resultBytes } from "../../record/result-bytes.ts";
import type { Waiter } from "../api/request.ts";

/** The usual limit of a page whose request names none. */
const PAGE_BYTES = 512 * 1024;

/** The reader for which a read is made. */
export interface ChargedRead {
  readonly account: ReadAccount;
  /** The place of the read among those of its account. */
  readonly sequence: number;
}

export class Reservation implements Waiter, ChargedRead {
  readonly account: ReadAccount;
  readonly sequence: number;
  reservedBytes: number;
  readonly #waiter: Waiter;

  constructor({ account, sequence }: ChargedRead, reservedBytes: number, waiter: Waiter) {
    this.account = account;
    this.sequence = sequence;
    this.reservedBytes = reservedBytes;
    this.#waiter = waiter;
  }

  /** The longest result that the read may bring. */
  get reservationBytes(): number {
    return Math.max(this.reservedBytes, this.account.freeBytes);
  }

  resolve(tag: number, result: Result): void {
    endReservation(this.account, this.reservedBytes, result);
    this.reservedBytes = 0;
    this.#waiter.resolve(tag, result);
  }

  /** Gives the bytes back, because they have not been enough or the read will be repeated. */
  release(): void {
    this.account.release(this.reservedBytes);
    this.reservedBytes = 0;
  }
}

/** Call it directly before the result is delivered. */
export function endReservation(account: ReadAccount, reservedBytes: number, result: Result): void {
  const byteCount = resultBytes(result);
  // A value in place goes straight into a buffer that is used again.
  if (!(result instanceof ValueInPlace)) noteAllocated(byteCount);
  account.end(reservedBytes, byteCount);
}

/** The bytes to offer a read of many keys. A page ends with the entry that exceeds its limit. 0 for a single key. */
export function pageBytesOf(read: ReadRequest): number {
  if (read.type === "get" || read.type === "stamped" || read.type === "before") return 0;
  if (read.type === "past" && (read.query.kind === "get" || read.query.kind === "call")) return 0;
  return 2 * Math.max(PAGE_BYTES, "bytesMax" in read ? read.bytesMax : 0);
}
