/**
 * Limits the memory of all clients together: incomplete and waiting requests, commands queued since MULTI, and unread
 * replies. Each connection has its own limits; this one is for thousands of connections that respect them. Beyond it,
 * the connections that hold most are closed until the rest fits. Main thread only.
 */
import { noteAllocated } from "../../core/bytes/allocation.ts";
import type { Clock } from "../../env/clock.ts";

/** A longer reply is counted before it is copied, and refused while the memory is over its limit. */
export const LONG_REPLY_BYTES = 64 * 1024;

export interface MemoryHolder {
  /** Bytes held now. */
  readonly heldBytes: number;
  /** The holder's part of the memory that it shares with others. `add` counts that memory. */
  readonly sharedBytes?: number;
  /** Bytes at the last count. */
  countedBytes: number;
  abort(reason: string): void;
}

export class ClientMemory {
  /** Bytes of all holders at their last counts. */
  bytes = 0;
  /** Number of closed connections. */
  cutOffCount = 0;
  bytesMax: number;
  /** Connections of the HTTP port. */
  readonly others = new Set<MemoryHolder>();
  readonly #holders: () => Iterable<MemoryHolder>;
  readonly #clock: Clock;
  #isRelieving = false;

  constructor(bytesMax: number, holders: () => Iterable<MemoryHolder>, clock: Clock) {
    this.bytesMax = bytesMax;
    this.#holders = holders;
    this.#clock = clock;
  }

  get isOver(): boolean {
    return this.bytes > this.bytesMax;
  }

  /** Call it whenever the memory of a holder has changed and its work is done. */
  count(holder: MemoryHolder): void {
    this.reserve(holder, holder.heldBytes - holder.countedBytes);
  }

  /** Counts bytes that a holder is about to take, until its next count. */
  reserve(holder: MemoryHolder, byteCount: number): void {
    holder.countedBytes += byteCount;
    this.add(byteCount);
  }

  /** Counts bytes of no single holder; a negative number gives them back. */
  add(byteCount: number): void {
    this.bytes += byteCount;
    if (this.bytes <= this.bytesMax || this.#isRelieving) return;
    this.#isRelieving = true;
    this.#clock.soon(() => {
      this.#isRelieving = false;
      this.#relieve();
    });
  }

  forget(holder: MemoryHolder): void {
    this.bytes -= holder.countedBytes;
    holder.countedBytes = 0;
  }

  #relieve(): void {
    if (this.bytes <= this.bytesMax) return;
    const largestFirst = [...this.#holders(), ...this.others]
      .map((holder) => ({ holder, byteCount: holder.countedBytes + (holder.sharedBytes ?? 0) }))
      .sort((a, b) => b.byteCount - a.byteCount);
    for (const { holder } of largestFirst) {
      if (this.bytes <= this.bytesMax) return;
      this.cutOffCount += 1;
      const before = this.bytes;
      holder.abort(`clients hold ${this.bytes} bytes, the limit is ${this.bytesMax}, and this one most`);
      noteAllocated(before - this.bytes);
    }
  }
}
