/**
 * Limits the memory of all clients together: incomplete and waiting requests, commands queued since MULTI, and unread replies.
 * Each connection has its own limits; this one is for thousands of connections that respect them. Beyond it, the connections that
 * hold most are closed until the rest fits. Main thread only.
 */
import type { Clock } from "../env/clock.ts";

export interface MemoryHolder {
  /** Bytes held now. */
  readonly heldBytes: number;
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

  /** Call it whenever the memory of a holder has changed and its work is done. */
  count(holder: MemoryHolder): void {
    const held = holder.heldBytes;
    this.bytes += held - holder.countedBytes;
    holder.countedBytes = held;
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
    const largestFirst = [...this.#holders(), ...this.others].sort((a, b) => b.countedBytes - a.countedBytes);
    for (const holder of largestFirst) {
      if (this.bytes <= this.bytesMax) return;
      this.cutOffCount += 1;
      holder.abort(`clients hold ${this.bytes} bytes, the limit is ${this.bytesMax}, and this one most`);
    }
  }
}
