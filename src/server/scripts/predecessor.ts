/**
 * The writes of a batch whose commit is under way, as the next batch sees them. That batch runs meanwhile, and commits
 * only after this one has. All versions of a commit get its stamp, which then completes the conditions of the next
 * batch. Main thread only.
 */
import type { Overlay } from "../../keys/overlay.ts";
import type { Result, StampedResult, WrittenResult } from "../../record/result.ts";
import type { Condition } from "../../record/transaction-format.ts";

/** No stamp has this half. */
const UNSTAMPED = -1;

export class Predecessor {
  /** The result of the commit; null while it is under way. */
  outcome: Result | null = null;
  /** Whether the next batch has got one of the writes. */
  isRead = false;
  readonly #workspace: Overlay;

  constructor(workspace: Overlay) {
    this.#workspace = workspace;
  }

  /** The version that the commit gives a key. Null if it does not write the key. */
  find(bucket: string, key: Uint8Array, clock: { wallMs(): number }): StampedResult | "absent" | null {
    if (!this.#workspace.hasWritten(bucket, key)) return null;
    this.isRead = true;
    const entry = this.#workspace.entryOf(bucket, key, false);
    if (entry === null || (entry.expiryMs !== 0 && entry.expiryMs <= clock.wallMs())) return "absent";
    const { value, expiryMs } = entry;
    return { kind: "stamped", stampHigh: UNSTAMPED, stampLow: 0, valueBytes: value.length, expiryMs, value };
  }

  /** Call it only after the outcome `written`. */
  stamped(conditions: readonly Condition[]): readonly Condition[] {
    const { stampHigh: high, stampLow: low } = this.outcome as WrittenResult;
    return conditions.map((one) => (one.kind === "stamp" && one.high === UNSTAMPED ? { ...one, high, low } : one));
  }
}
