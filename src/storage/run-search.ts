/**
 * Finds the table of a run that may contain a key. Numbers made from the tables' first and last keys are in one array, so that a
 * look-up does not touch the tables or their keys before it has found the table. Created with the run's layout; one thread.
 */
import { at } from "../core/assert.ts";
import { compareToTarget } from "./block-cursor.ts";
import { sharedBytes } from "./block-format.ts";
import { firstHeadFrom, headOf } from "./key-head.ts";
import { firstTableEndingAt, type Table } from "./table.ts";

export class RunSearch {
  readonly #run: readonly Table[];
  /** The common prefix of all keys in the run, which heads leave out. */
  readonly #common: Uint8Array;
  /** For each table, the heads of its smallest and largest key. */
  readonly #starts: Float64Array;
  readonly #ends: Float64Array;

  /** `run` has at least one table. */
  constructor(run: readonly Table[]) {
    this.#run = run;
    const first = at(run, 0).footer.smallest;
    const last = at(run, run.length - 1).footer.largest;
    this.#common = first.slice(0, sharedBytes(first, first.length, last, last.length));
    const common = this.#common.length;
    this.#starts = Float64Array.from(run, ({ footer: { smallest } }) => headOf(smallest, common, smallest.length));
    this.#ends = Float64Array.from(run, ({ footer: { largest } }) => headOf(largest, common, largest.length));
  }

  /** The table whose range contains the target, or null. */
  tableFor(target: Uint8Array, targetBytes: number): Table | null {
    const common = this.#common;
    if (targetBytes < common.length) return null;
    for (let i = 0; i < common.length; i++) if (target[i] !== common[i]) return null;
    const ends = this.#ends;
    const head = headOf(target, common.length, targetBytes);
    let low = firstHeadFrom(ends, head);
    // In a run with several buckets, most tables may have the same head.
    if (low < ends.length && ends[low] === head) low = firstTableEndingAt(this.#run, target, targetBytes);
    if (low === ends.length) return null;
    const table = this.#run[low]!;
    if (head > this.#starts[low]!) return table;
    const { smallest } = table.footer;
    return compareToTarget(smallest, 0, smallest.length, target, targetBytes) <= 0 ? table : null;
  }
}
