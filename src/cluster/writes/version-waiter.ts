/**
 * Adds to the result of a write the version that it has created. A version is the stamp of the command, which the leader sets
 * when it accepts the command. Main thread only.
 */
import type { Stamp } from "../../core/stamp.ts";
import type { Result } from "../../record/result.ts";
import type { Waiter } from "../api/request.ts";

/** Passes every result except errors on as `written`. */
export class VersionWaiter implements Waiter {
  readonly #waiter: Waiter;
  readonly #stamp: Stamp;

  constructor(waiter: Waiter, { high, low }: Stamp) {
    this.#stamp = { high, low };
    this.#waiter = waiter;
  }

  /** A result that is already `written` has the stamp of an earlier command, which this one has repeated. */
  resolve(tag: number, result: Result): void {
    if (result.kind === "error" || result.kind === "written") return this.#waiter.resolve(tag, result);
    const { high, low } = this.#stamp;
    this.#waiter.resolve(tag, { kind: "written", stampHigh: high, stampLow: low, result });
  }
}
