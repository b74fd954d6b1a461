/**
 * Finds the table of a run that may contain a key. Numbers made from the tables' first and last keys are in one array,
 * so that a look-up does not touch the tables or their keys before it has found the table. Created with the run's
 * layout; one thread.
 */
import { at } from "../../core/assert.ts";
import { compareToTarget } from "../sstable/block-cursor.ts";
import { sharedBytes, tableKeyBucket } from "../sstable/block-format.ts";
import { firstHeadFrom, headOf } from "../sstable/key-head.ts";
import type { TableFooter } from "../sstable/table-format.ts";
import { firstTableEndingAt, type Table } from "../sstable/table.ts";

export class RunSearch {
  readonly #run: readonly Table[];
  /** The common prefix of nearly all keys in the run, which heads leave out. */
  readonly #common: Uint8Array;
  /** For each table, the heads of its smallest and largest key. */
  readonly #starts: Float64Array;
  readonly #ends: Float64Array;

  /** `run` has at least one table. */
  constructor(run: readonly Table[]) {
    this.#run = run;
    // The first and the last table often hold a few keys of the shard's own buckets, which would leave no common
    // prefix.
    const [low, high] = [at(run, 0).footer, at(run, run.length - 1).footer];
    const first = run.length > 2 && spansBuckets(low) ? low.largest : low.smallest;
    const last = run.length > 2 && spansBuckets(high) ? high.smallest : high.largest;
    this.#common = first.slice(0, sharedBytes(first, first.length, last, last.length));
    this.#starts = Float64Array.from(run, ({ footer: { smallest } }) => this.#headOf(smallest, smallest.length));
    this.#ends = Float64Array.from(run, ({ footer: { largest } }) => this.#headOf(largest, largest.length));
  }

  /** The table whose range contains the target, or null. */
  tableFor(target: Uint8Array, targetBytes: number): Table | null {
    const ends = this.#ends;
    const head = this.#headOf(target, targetBytes);
    let low = firstHeadFrom(ends, head);
    // In a run with several buckets, most tables may have the same head.
    if (low < ends.length && ends[low] === head) low = firstTableEndingAt(this.#run, target, targetBytes);
    if (low === ends.length) return null;
    const table = this.#run[low]!;
    if (head > this.#starts[low]!) return table;
    const { smallest } = table.footer;
    return compareToTarget(smallest, 0, smallest.length, target, targetBytes) <= 0 ? table : null;
  }

  /** A key without the common prefix sorts before or after all that have it. */
  #headOf(key: Uint8Array, keyBytes: number): number {
    const common = this.#common;
    for (let i = 0; i < common.length; i++) {
      if (i === keyBytes || key[i]! < common[i]!) return Number.NEGATIVE_INFINITY;
      if (key[i]! > common[i]!) return Number.POSITIVE_INFINITY;
    }
    return headOf(key, common.length, keyBytes);
  }
}

function spansBuckets({ smallest, largest }: TableFooter): boolean {
  return tableKeyBucket(smallest, 0) !== tableKeyBucket(largest, 0);
}
