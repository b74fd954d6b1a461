/**
 * Results of reads that have to wait for a read round. Hundreds of clients may read the same long value at once, so
 * equal long values share one copy. Main thread only.
 */
import type { Result, StampedResult, VersionResult } from "../../record/result.ts";

export const LONG_VALUE_BYTES = 64 * 1024;
/** A value is compared with this many of the newest copies. */
const COMPARED_MAX = 16;

export type ValueResult = VersionResult | StampedResult;

export function hasValue(result: Result): result is ValueResult {
  return result.kind === "version" || result.kind === "stamped";
}

export function hasLongValue(result: Result): result is ValueResult {
  return hasValue(result) && result.valueBytes > LONG_VALUE_BYTES && result.value.length > 0;
}

export class LongResults {
  readonly #copies: Uint8Array[] = [];

  /** The result with a value that stays valid. Other results may have the same bytes, so they must not be changed. */
  keep(result: ValueResult): ValueResult {
    const { valueBytes, expiryMs } = result;
    const value = this.copyOf(result.value);
    return result.kind === "stamped" ? { ...result, value } : { kind: "version", valueBytes, expiryMs, value };
  }

  copyOf(bytes: Uint8Array): Uint8Array {
    if (bytes.length <= LONG_VALUE_BYTES) return bytes.slice();
    const known = this.#copies.find((copy) => copy.length === bytes.length && Buffer.compare(copy, bytes) === 0);
    if (known !== undefined) return known;
    const copy = new Uint8Array(bytes);
    if (this.#copies.unshift(copy) > COMPARED_MAX) this.#copies.pop();
    return copy;
  }

  /** Later results share nothing with earlier ones, whose copies can then be collected. */
  clear(): void {
    if (this.#copies.length > 0) this.#copies.length = 0;
  }
}
