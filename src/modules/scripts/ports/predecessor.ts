/**
 * The writes of a batch whose commit is under way, as the next batch sees them. That batch runs meanwhile, and commits
 * only after this one has. All versions of a commit get its stamp, which then completes the conditions of the next
 * batch. Main thread only.
 */
import type { Overlay } from "../../../keys/overlay.ts";
import type { Pages } from "../../../record/collections/page-format.ts";
import type { Result, StampedResult, WrittenResult } from "../../../record/result.ts";
import type { Condition } from "../../../record/transaction-format.ts";

/** No stamp has this half. */
const UNSTAMPED = -1;

export class Predecessor {
  /** The result of the commit; null while it is under way. */
  outcome: Result | null = null;
  /** Whether the next batch has got one of the writes. */
  isRead = false;
  readonly #workspace: Overlay;
  #pages: ReadonlyMap<string, Pages> | null = null;

  constructor(workspace: Overlay) {
    this.#workspace = workspace;
  }

  /** The version that the commit gives a key. Null if it does not write the key. */
  find(bucket: string, key: Uint8Array, clock: { wallMs(): number }): StampedResult | "absent" | null {
    if (!this.#workspace.hasWritten(bucket, key)) return null;
    this.isRead = true;
    const version = this.#workspace.writtenVersion(bucket, key);
    if (version === null || (version.expiryMs !== 0 && version.expiryMs <= clock.wallMs())) return "absent";
    return { ...version, stampHigh: UNSTAMPED, stampLow: 0 };
  }

  /** A page that the commit writes, or null. */
  page(id: string, number: number): Uint8Array | null {
    this.#pages ??= this.#workspace.changedPages();
    return this.#pages.get(id)?.get(number) ?? null;
  }

  /** Call it only after the outcome `written`. */
  stamped(conditions: readonly Condition[]): readonly Condition[] {
    const { stampHigh: high, stampLow: low } = this.outcome as WrittenResult;
    return conditions.map((one) => (one.kind === "stamp" && one.high === UNSTAMPED ? { ...one, high, low } : one));
  }
}
