/** Collects the results of several reads, whose tags are their positions, and copies their values. Main thread only. */
import { slabCopy } from "../../core/bytes/slab-bytes.ts";
import { type KeepingAccount, UNCHARGED } from "../../core/memory-pool.ts";
import { copyOf } from "../../record/command-format.ts";
import { errorResult, type Result, ValueInPlace } from "../../record/result.ts";
import type { Waiter } from "../api/request.ts";

/** Limit of the values that one command reads at one moment. */
export const BULK_READ_BYTES_MAX = 256 * 1024 * 1024;
export const TOO_MUCH_READ = errorResult(
  "TOO_LARGE",
  `the values take more than ${BULK_READ_BYTES_MAX} bytes together: ask for fewer keys at once`,
);

export class ReadResults implements Waiter {
  readonly #results: Result[];
  readonly #done: (results: readonly Result[]) => void;
  #missingCount: number;
  readonly #bytesMax: number;
  readonly #account: KeepingAccount;
  #byteCount = 0;

  /**
   * A value that comes after `bytesMax` is replaced by TOO_MUCH_READ. `account` keeps the values until all are there.
   */
  constructor(
    count: number,
    bytesMax: number,
    done: (results: readonly Result[]) => void,
    account: KeepingAccount = UNCHARGED,
  ) {
    this.#account = account;
    this.#results = new Array<Result>(count);
    this.#missingCount = count;
    this.#bytesMax = bytesMax;
    this.#done = done;
  }

  resolve(position: number, result: Result): void {
    const hasValue = result.kind === "version" || result.kind === "stamped";
    const owned = hasValue && this.#byteCount > this.#bytesMax ? TOO_MUCH_READ : ownedResult(result);
    this.#results[position] = owned;
    if (owned.kind === "version" || owned.kind === "stamped") {
      this.#byteCount += owned.value.length;
      this.#account.keep(owned.value.length);
    }
    this.#missingCount -= 1;
    if (this.#missingCount > 0) return;
    this.#account.keep(-this.#byteCount);
    this.#done(this.#results);
  }
}

/** Returns a copy of a result that stays valid after the call that has delivered it. */
export function ownedResult(result: Result): Result {
  if (result.kind === "results") return { kind: "results", results: result.results.map(ownedResult) };
  if (result.kind === "written")
    return result.result.kind === "results" ? { ...result, result: ownedResult(result.result) } : result;
  if (result.kind === "bytes") return { kind: "bytes", bytes: slabCopy(result.bytes) };
  if (result.kind === "stamped") return { ...result, value: slabCopy(result.value) };
  if (result.kind !== "version" || result.type !== undefined) return result;
  const value =
    result instanceof ValueInPlace
      ? copyOf({ bytes: result.source, start: result.start, end: result.end })
      : slabCopy(result.value);
  return { kind: "version", valueBytes: result.valueBytes, expiryMs: result.expiryMs, value };
}
