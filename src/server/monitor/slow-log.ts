/** The newest operations that took longer than a threshold. Main thread only. */
import type { SlowOperation } from "../../core/reports/node-figures.ts";

/** When everything is slow, describing every operation would make it slower still. */
const ENTRIES_PER_SECOND_MAX = 128;

export class SlowLog {
  /** Infinite: nothing is slow. */
  thresholdMs = Number.POSITIVE_INFINITY;
  /** All slow operations, also those that were not kept. */
  slowCount = 0;
  #entriesMax = 0;
  /** The oldest first. */
  #entries: SlowOperation[] = [];
  #nextId = 0;
  #secondEndsMs = 0;
  #countInSecond = 0;
  /** The longest duration among the entries of this second. */
  #longestMs = 0;

  /** A negative threshold switches the log off. With 0 it keeps every operation. */
  configure(thresholdMicros: number, entriesMax: number): void {
    this.thresholdMs = thresholdMicros < 0 ? Number.POSITIVE_INFINITY : thresholdMicros / 1000;
    this.#entriesMax = entriesMax;
    this.#entries.splice(0, this.#entries.length - entriesMax);
  }

  get length(): number {
    return this.#entries.length;
  }

  /** Counts operations that took `ms`, if they are slow. */
  counts(count: number, ms: number): boolean {
    if (ms < this.thresholdMs) return false;
    this.slowCount += count;
    return true;
  }

  /** As `counts`. True if they should get an entry; an outlier does even beyond the limit. */
  admits(count: number, ms: number, nowMs: number): boolean {
    if (!this.counts(count, ms)) return false;
    if (nowMs >= this.#secondEndsMs) {
      this.#secondEndsMs = nowMs + 1000;
      this.#countInSecond = 0;
      this.#longestMs = 0;
    }
    const hasRoom = this.thresholdMs === 0 || ++this.#countInSecond <= ENTRIES_PER_SECOND_MAX;
    if (!hasRoom && ms < 2 * this.#longestMs) return false;
    this.#longestMs = Math.max(this.#longestMs, ms);
    return true;
  }

  add(operation: Omit<SlowOperation, "id">): void {
    this.#entries.push({ id: this.#nextId++, ...operation });
    if (this.#entries.length > this.#entriesMax) this.#entries.shift();
  }

  /** The newest first. */
  newest(count: number): readonly SlowOperation[] {
    return this.#entries.slice(Math.max(0, this.#entries.length - count)).reverse();
  }

  reset(): void {
    this.#entries = [];
  }
}
