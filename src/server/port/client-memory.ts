/**
 * Limits the memory of all clients together, and decides which of them are closed.
 *
 *   requests  Incomplete and waiting requests, commands queued since MULTI, and subscriptions.
 *             Clients wait for room long before this limit (arrivals.ts). But some memory does not end by waiting, such
 *             as that of a client that sends without reading. Beyond `bytesMax`, the connections that hold most are
 *             closed until the rest fits.
 *   replies   They count in the node's pool (core/memory-pool.ts), where reads wait for room. While it is full, the
 *             connections that have stopped reading are closed.
 *
 * Main thread only.
 */
import { releaseLater } from "../../core/bytes/allocation.ts";
import type { ErrorCode } from "../../core/errors.ts";
import type { MemoryAccount, MemoryPool } from "../../core/memory-pool.ts";
import type { Clock } from "../../env/clock.ts";

/** A longer reply is counted at once, and not at the end of the turn. */
export const LONG_REPLY_BYTES = 64 * 1024;
/** A client that has neither read nor sent for this time has stopped reading. */
export const STOPPED_MS = 3000;

export interface MemoryHolder {
  /** The memory that it holds outside the pool. */
  readonly requestBytes: number;
  /** Those bytes at the last count. */
  countedBytes: number;
  readonly account: MemoryAccount;
  /** Tells its account the memory of its replies. */
  settle(): void;
  /** Whether replies have waited for the client since this time, on the monotonic clock. */
  isStillSince(sinceMs: number): boolean;
  /** With a code, the client gets the reason as an error if it can. */
  abort(reason: string, code?: ErrorCode): void;
}

export class ClientMemory {
  /** Number of closed connections. */
  cutOffCount = 0;
  bytesMax: number;
  readonly pool: MemoryPool;
  /** Connections of the HTTP port. */
  readonly others = new Set<MemoryHolder>();
  /** The replies that several connections share. */
  readonly #shared: MemoryAccount;
  /** The requests of all holders at their last counts. */
  #requestBytes = 0;
  readonly #holders: () => Iterable<MemoryHolder>;
  readonly #clock: Clock;
  #isRelieving = false;

  constructor(bytesMax: number, pool: MemoryPool, holders: () => Iterable<MemoryHolder>, clock: Clock) {
    this.bytesMax = bytesMax;
    this.pool = pool;
    this.#shared = pool.open("connection");
    this.#holders = holders;
    this.#clock = clock;
    pool.onShortage = (dueMs) => this.#closeStopped(dueMs - STOPPED_MS);
  }

  get requestBytes(): number {
    return this.#requestBytes;
  }

  /** The memory of requests and replies. */
  get bytes(): number {
    return this.#requestBytes + this.pool.heldBytes;
  }

  /** Call it whenever the memory of a holder has changed and its work is done. */
  count(holder: MemoryHolder): void {
    const { requestBytes } = holder;
    this.#requestBytes += requestBytes - holder.countedBytes;
    holder.countedBytes = requestBytes;
    holder.settle();
    if (this.#requestBytes <= this.bytesMax || this.#isRelieving) return;
    this.#isRelieving = true;
    this.#clock.soon(() => {
      this.#isRelieving = false;
      this.#relieve();
    });
  }

  /** Counts replies of no single holder; a negative number gives them back. */
  addShared(byteCount: number): void {
    this.#shared.settle(this.#shared.outputBytes + byteCount, 0);
  }

  /** The same for one value, which counts as a transfer of its own size. */
  addSharedValue(valueBytes: number, byteCount: number): void {
    this.pool.bySize.count(valueBytes, byteCount);
    this.addShared(byteCount);
  }

  forget(holder: MemoryHolder): void {
    this.#requestBytes -= holder.countedBytes;
    holder.countedBytes = 0;
    holder.account.close();
  }

  #relieve(): void {
    if (this.#requestBytes <= this.bytesMax) return;
    for (const holder of [...this.#holders(), ...this.others].sort((a, b) => b.countedBytes - a.countedBytes)) {
      if (this.#requestBytes <= this.bytesMax) return;
      this.#close(holder, `clients hold ${this.#requestBytes} bytes, the limit is ${this.bytesMax}, and this one most`);
    }
  }

  #closeStopped(sinceMs: number): void {
    const stopped = [...this.#holders(), ...this.others].filter((holder) => holder.isStillSince(sinceMs));
    for (const holder of stopped)
      this.#close(holder, `the memory for replies is used up, and this client has read none for ${STOPPED_MS} ms`);
    // Clients that came together with these have probably stopped too, and each would hold up the queue as long.
    if (stopped.length > 0) this.pool.reverseQueue();
  }

  #close(holder: MemoryHolder, reason: string): void {
    this.cutOffCount += 1;
    releaseLater(holder.countedBytes + holder.account.heldBytes, this.#clock);
    holder.abort(reason, "TOO_LARGE");
  }
}
