/**
 * The memory of the values that operations on quorum buckets have under way (core/memory-pool.ts). A read needs room in
 * the account of its reader. Reads and writes also need room in an account of their level, whose window keeps a burst
 * from filling the links to the peers, which Raft shares. Main thread only.
 */
import type { MemoryAccount, ReadAccount } from "../../../core/memory-pool.ts";
import { type ErrorResult, errorResult, integerResult, type Result } from "../../../record/result.ts";
import type { Waiter } from "../../../cluster/api/request.ts";

export const CROWDED = errorResult("UNAVAILABLE", "other requests with large values have used up the time of this one");
const GONE = errorResult("UNAVAILABLE", "the client has gone; the read was not executed");

/** The values under way at one level. */
export interface LevelAccount {
  readonly account: MemoryAccount;
  /** The last operation with a long value has failed, so the wait of the next ones counts against their time. */
  hasFailed: boolean;
}

/** What the accounts need of an operation (operation-runner.ts). */
interface Operation {
  readonly isLate: boolean;
  renewDeadline(): void;
  start(): void;
  fail(failure: ErrorResult): void;
}

/** The reservations of one operation. */
export class ValueAccounts {
  readonly #operation: Operation;
  readonly #reader: MemoryAccount;
  readonly #level: LevelAccount;
  #readerBytes = 0;
  #levelBytes = 0;

  constructor(operation: Operation, reader: MemoryAccount, level: LevelAccount) {
    this.#operation = operation;
    this.#reader = reader;
    this.#level = level;
  }

  /** Reserves bytes for a read of unknown size, unless it has some. Returns the longest value that it may bring. */
  offer(): number {
    const reader = this.#reader;
    if (this.#readerBytes === 0) {
      const byteCount = reader.offer(0);
      if (this.takeForWrite(byteCount)) this.#readerBytes = byteCount;
      else reader.release(byteCount);
    }
    return Math.max(this.#readerBytes, reader.freeBytes);
  }

  /** Whether the operation has room to read so many bytes. */
  takeForRead(byteCount: number): boolean {
    if (byteCount <= Math.max(this.#readerBytes, this.#reader.freeBytes)) return true;
    if (!this.#reader.take(byteCount - this.#readerBytes)) return false;
    this.#readerBytes = byteCount;
    return this.takeForWrite(byteCount);
  }

  takeForWrite(byteCount: number): boolean {
    const { account } = this.#level;
    if (byteCount <= Math.max(this.#levelBytes, account.freeBytes)) return true;
    if (!account.take(byteCount - this.#levelBytes)) return false;
    this.#levelBytes = byteCount;
    return true;
  }

  /** Gives back all that it has, and starts the operation again when there is room. */
  waitToRead(byteCount: number): void {
    this.release();
    this.#reader.wait(byteCount, 0, (isReserved) => {
      if (!isReserved) return this.#operation.fail(GONE);
      this.#readerBytes = byteCount;
      if (!this.#level.hasFailed) this.#operation.renewDeadline();
      this.#waitAtLevel(byteCount);
    });
  }

  waitToWrite(byteCount: number): void {
    this.release();
    this.#waitAtLevel(byteCount);
  }

  /** Call it directly before a result of this size is used. */
  delivered(resultBytes: number): void {
    this.#reader.end(this.#readerBytes, resultBytes);
    this.#readerBytes = 0;
  }

  /** The operation has ended. */
  end(hasFailed: boolean): void {
    if (this.#levelBytes > 0) this.#level.hasFailed = hasFailed;
    this.release();
  }

  release(): void {
    if (this.#readerBytes > 0) this.#reader.release(this.#readerBytes);
    if (this.#levelBytes > 0) this.#level.account.release(this.#levelBytes);
    this.#readerBytes = 0;
    this.#levelBytes = 0;
  }

  #waitAtLevel(byteCount: number): void {
    const operation = this.#operation;
    this.#level.account.wait(byteCount, 0, () => {
      this.#levelBytes = byteCount;
      if (!this.#level.hasFailed) operation.renewDeadline();
      if (operation.isLate) operation.fail(CROWDED);
      else operation.start();
    });
  }
}

/**
 * A replica's read under the reservation of its coordinator. A longer version is not copied: the answer is its length.
 */
export class AskedAccount implements ReadAccount, Waiter {
  readonly freeBytes: number;
  readonly #waiter: Waiter;
  #neededBytes = 0;

  constructor(reservationBytes: number, waiter: Waiter) {
    this.freeBytes = reservationBytes;
    this.#waiter = waiter;
  }

  offer(): number {
    return 0;
  }

  take(): boolean {
    return false;
  }

  wait(byteCount: number, _sequence: number, done: (isReserved: boolean) => void): void {
    this.#neededBytes = byteCount;
    done(false);
  }

  end(): void {}

  release(): void {}

  resolve(tag: number, result: Result): void {
    this.#waiter.resolve(tag, this.#neededBytes === 0 ? result : integerResult(this.#neededBytes));
  }
}
