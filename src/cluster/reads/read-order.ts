/**
 * Keeps the reads of a connection from going back in time. The shard of a single voter applies entries before main has
 * seen them committed. So a read that is sent there may see more than the memtables show now, and the connection's next
 * read must not be answered from these. It goes to the shard too, unless the first read is answered or those entries
 * are applied. With several voters the shard applies only committed entries, which every later read waits for anyway.
 * Main thread only.
 */
import type { PendingReads } from "./pending-reads.ts";

/** Answered reads are removed in bulk once there are this many. */
const SWEEP_COUNT_MIN = 1024;

interface SentRead {
  readonly requestId: number;
  /** The shard has applied no later entry when it answers. */
  readonly lastIndex: number;
}

export class ReadOrder {
  readonly #reads: Pick<PendingReads, "isAsked">;
  /** The last read of each connection that may see uncommitted entries. */
  readonly #sent = new Map<number, SentRead>();
  #highestIndex = 0;
  #sweepCount = SWEEP_COUNT_MIN;

  constructor(reads: Pick<PendingReads, "isAsked">) {
    this.#reads = reads;
  }

  /** The index that the memtables must show to the next read of this connection; at least `minIndex`. */
  indexFor(source: number, minIndex: number): number {
    if (minIndex >= this.#highestIndex) return minIndex;
    const sent = this.#sent.get(source);
    if (sent === undefined || sent.lastIndex <= minIndex) return minIndex;
    return this.#reads.isAsked(sent.requestId) ? sent.lastIndex : minIndex;
  }

  /** A read goes to the shard, which may apply entries up to `lastIndex` before it. */
  noteSent(source: number, requestId: number, lastIndex: number): void {
    this.#highestIndex = lastIndex;
    if (this.#sent.get(source)?.requestId === requestId) return;
    if (this.#sent.size >= this.#sweepCount) this.#sweep();
    this.#sent.set(source, { requestId, lastIndex });
  }

  #sweep(): void {
    for (const [source, { requestId }] of this.#sent) if (!this.#reads.isAsked(requestId)) this.#sent.delete(source);
    this.#sweepCount = SWEEP_COUNT_MIN + 2 * this.#sent.size;
  }
}
