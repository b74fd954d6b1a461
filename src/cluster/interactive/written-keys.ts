/**
 * The keys that a transaction has written in one bucket, in order. A page of a scan costs a search, not a sort.
 * Main thread only.
 */
import { compareBytes } from "../../core/bytes/bytes.ts";

export class WrittenKeys {
  readonly #sorted: Uint8Array[] = [];
  /** Most transactions never scan, so new keys are sorted in only when one does. */
  readonly #added: Uint8Array[] = [];

  /** Each key is added once. Its bytes must not change. */
  add(key: Uint8Array): void {
    this.#added.push(key);
  }

  /** Those from `low` on and below `high`; null: no bound. */
  *between(low: Uint8Array, high: Uint8Array | null, isReverse: boolean): Generator<Uint8Array, undefined> {
    this.#sortIn();
    const keys = this.#sorted;
    const first = this.#countBelow(low, keys.length);
    const end = high === null ? keys.length : this.#countBelow(high, keys.length);
    for (let i = 0; i < end - first; i++) yield keys[isReverse ? end - 1 - i : first + i]!;
  }

  /** Merges from the end, so each old key moves at most once. */
  #sortIn(): void {
    const keys = this.#sorted;
    const added = this.#added.sort(compareBytes);
    let end = keys.length;
    for (const key of added) keys.push(key);
    for (let key = added.pop(); key !== undefined; key = added.pop()) {
      const place = this.#countBelow(key, end);
      keys.copyWithin(place + added.length + 1, place, end);
      keys[place + added.length] = key;
      end = place;
    }
  }

  #countBelow(key: Uint8Array, end: number): number {
    let low = 0;
    for (let high = end; low < high; ) {
      const middle = (low + high) >>> 1;
      if (compareBytes(this.#sorted[middle]!, key) < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
