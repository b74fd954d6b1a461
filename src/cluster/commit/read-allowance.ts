/**
 * The memory for the values that the attempts of one transaction read (core/memory-pool.ts). An attempt must not wait
 * for memory while it holds locks. So one that finds no room ends, and the next begins when there is room for twice as
 * much. Main thread only.
 */
import type { MemoryAccount } from "../../core/memory-pool.ts";
import type { Waiting } from "../../core/waiting.ts";

export class ReadAllowance {
  readonly #connection: MemoryAccount;
  /** Null at first, because most transactions read too little to need an account of their own. */
  #account: MemoryAccount | null = null;
  /** The bytes for which the last attempt has found no room. */
  #missedBytes = 0;

  constructor(connection: MemoryAccount) {
    this.#connection = connection;
  }

  get isShort(): boolean {
    return this.#missedBytes > 0;
  }

  /** Whether the attempt may have so many bytes in all. If not, it must end. */
  covers(byteCount: number): boolean {
    if (byteCount <= Math.max(this.#connection.freeBytes, this.#account?.keptBytes ?? 0)) return true;
    this.#account ??= this.#connection.openRequest();
    if (this.#account.tryKeep(byteCount - this.#account.keptBytes)) return true;
    this.#missedBytes = Math.max(this.#missedBytes, byteCount);
    return false;
  }

  /** Waits for more room. Call it between two attempts if `isShort` is true. */
  *grow(): Waiting {
    const account = this.#account!;
    const byteCount = 2 * this.#missedBytes;
    this.#missedBytes = 0;
    account.keep(-account.keptBytes);
    yield* account.keepInTurn(byteCount);
  }

  close(): void {
    this.#account?.close();
  }
}
