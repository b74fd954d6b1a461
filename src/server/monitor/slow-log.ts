/** The newest operations that took longer than a threshold. Main thread only. */
import type { SlowOperation } from "../../core/node-figures.ts";

/** When everything is slow, describing every operation would make it slower still. */
const ENTRIES_PER_SECOND_MAX = 1000;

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

  /** A negative threshold switches the log off. With 0 it keeps every operation. */
  configure(thresholdMicros: number, entriesMax: number): void {
    this.thresholdMs = thresholdMicros < 0 ? Number.POSITIVE_INFINITY : thresholdMicros / 1000;
    this.#entriesMax = entriesMax;
    this.#entries.splice(0, this.#entries.length - entriesMax);
  }

  get length(): number {
    return this.#entries.length;
  }

  /** Counts slow operations. `describe` is called only if they are kept. */
  add(count: number, nowMs: number, describe: () => Omit<SlowOperation, "id">): void {
    this.slowCount += count;
    if (nowMs >= this.#secondEndsMs) {
      this.#secondEndsMs = nowMs + 1000;
      this.#countInSecond = 0;
    }
    if (this.thresholdMs > 0 && ++this.#countInSecond > ENTRIES_PER_SECOND_MAX) return;
    this.#entries.push({ id: this.#nextId++, ...describe() });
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
