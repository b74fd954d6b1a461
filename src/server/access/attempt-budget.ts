/**
 * Limits failed attempts for each key: some at once, then one per interval. A key is stored with the time at which its budget is
 * full again, so it expires by itself. The table is bounded: the key with the oldest failure is removed first. Main thread only.
 */
import { RecentMap } from "./recent-map.ts";
const KEYS_MAX = 4_096;

export class AttemptBudget {
  readonly #atOnce: number;
  readonly #refillMs: number;
  readonly #fullAtMs = new RecentMap<number>(KEYS_MAX);

  /** `atOnce` failures, and another one every `refillMs`. */
  constructor(atOnce: number, refillMs: number) {
    this.#atOnce = atOnce;
    this.#refillMs = refillMs;
  }

  /** Milliseconds until the key may fail again; 0: now. */
  waitMs(key: string, nowMs: number): number {
    const missingMs = (this.#fullAtMs.get(key) ?? nowMs) - nowMs;
    return Math.max(0, missingMs - (this.#atOnce - 1) * this.#refillMs);
  }

  spend(key: string, nowMs: number): void {
    const fullAtMs = Math.max(nowMs, this.#fullAtMs.get(key) ?? nowMs) + this.#refillMs;
    this.#fullAtMs.set(key, fullAtMs);
  }

  forget(isMeant: (key: string) => boolean): void {
    for (const key of [...this.#fullAtMs.keys()]) if (isMeant(key)) this.#fullAtMs.delete(key);
  }
}
