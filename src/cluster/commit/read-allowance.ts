/**
 * The memory for the values that the attempts of one transaction read (core/memory-pool.ts). An attempt must not wait
 * for memory while it holds locks. So one that finds no room ends, and the next begins when there is room for twice as
 * much. Main thread only.
 */
import type { Grant } from "../../core/memory-pool.ts";
import type { Waiting } from "../../core/waiting.ts";

export class ReadAllowance {
  readonly #connection: Grant;
  /** Null at first, because most transactions read too little to need a grant of their own. */
  #grant: Grant | null = null;
  /** The bytes for which the last attempt has found no room. */
  #missedBytes = 0;

  constructor(connection: Grant) {
    this.#connection = connection;
  }

  get isShort(): boolean {
    return this.#missedBytes > 0;
  }

  /** Whether the attempt may have so many bytes in all. If not, it must end. */
  covers(byteCount: number): boolean {
    if (byteCount <= Math.max(this.#connection.freeBytes, this.#grant?.keptBytes ?? 0)) return true;
    this.#grant ??= this.#connection.openRequest();
    if (this.#grant.tryKeep(byteCount - this.#grant.keptBytes)) return true;
    this.#missedBytes = Math.max(this.#missedBytes, byteCount);
    return false;
  }

  /** Waits for more room. Call it between two attempts if `isShort` is true. */
  *grow(): Waiting {
    const grant = this.#grant!;
    const byteCount = 2 * this.#missedBytes;
    this.#missedBytes = 0;
    grant.keep(-grant.keptBytes);
    yield* grant.keepInTurn(byteCount);
  }

  close(): void {
    this.#grant?.close();
  }
}
