/**
 * Decides when a thread asks for a collection of young objects. JavaScriptCore starts one by itself when as much has
 * been allocated as the heap is large, and it counts mapped files and shared memory as heap. With 1 GB of tables
 * mapped, 1.4 GB of small dead objects gathered between two collections, each of which took 2 to 4 ms. Collections
 * after a fixed amount of work take 0.1 to 0.4 ms, and the freed memory is still in the caches when it is used again.
 * Old objects add no cost. One per thread.
 */

/**
 * Each byte of commands or replies leaves 10 to 20 bytes of garbage. With half of this, deep pipelines take 4 to 8 %
 * more processor time, and a node 20 MB less memory.
 */
const WORK_BYTES = 4 * 1024 * 1024;
/** Bytes that are stored, flushed or compacted leave less. */
const STORED_SHARE = 1 / 2;
/** A long write to a socket is mostly values that were copied to a reused buffer, so only this part of it counts. */
export const LONG_WRITE_SHARE = 1 / 4;
/** A value of this length leaves only its own copies as garbage: two on its way in, and none on its way out. */
export const LONG_VALUE_BYTES_MIN = 2048;
const LONG_VALUE_SHARE = 1 / 4;

export class YoungGarbage {
  readonly #collect: () => void;
  #workBytes = 0;

  /** `collect` asks for a collection (env/threads/thread-garbage.ts). */
  constructor(collect: () => void) {
    this.#collect = collect;
  }

  /** Counts messages that were processed or made. True if a collection is due. */
  note(byteCount: number): boolean {
    this.#workBytes += byteCount;
    return this.#workBytes >= WORK_BYTES;
  }

  /** These bytes, which have been counted in full, were those of long values. */
  discount(byteCount: number): void {
    this.#workBytes = Math.max(0, this.#workBytes - byteCount * (1 - LONG_VALUE_SHARE));
  }

  /** Counts bytes that a shard or compactor has processed. */
  noteStored(byteCount: number): void {
    this.#workBytes += byteCount * STORED_SHARE;
  }

  /** Call this after waiting clients have been answered. */
  collectIfDue(): void {
    if (this.#workBytes < WORK_BYTES) return;
    this.#workBytes = 0;
    this.#collect();
  }

  /** A collection has been asked for in another way. */
  reset(): void {
    this.#workBytes = 0;
  }
}
