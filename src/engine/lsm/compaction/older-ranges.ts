/**
 * Where versions older than those of a job may exist: the key ranges and smallest stamps of all tables that are not its
 * inputs, as of its start. A tombstone is kept as long as one of them may contain an older version of its key. Plain
 * values, which another thread can use.
 *
 * The state at the start is sufficient. Later tables are either rewritten from present ones, or flushed from a memtable
 * whose versions are newer than those of the same keys in all tables. Any thread.
 */
import { compareBytes } from "../../../core/bytes/bytes.ts";
import { compareStamps, isAbove, type Stamp } from "../../../core/stamp.ts";
import { compareToTarget } from "../../sstable/block-cursor.ts";
import type { KeyRange } from "../../sstable/key-ranges.ts";
import type { Run } from "../layout.ts";
import type { Table } from "../../sstable/table.ts";

export interface OlderRange extends KeyRange {
  readonly minStamp: Stamp;
}

/** One list per run, in key order without overlaps. */
export type OlderRanges = readonly (readonly OlderRange[])[];

/**
 * The ranges of all tables outside `inputs` that may contain versions older than `maxStamp` between the two keys; null
 * means any key.
 */
export function olderRanges(
  runs: readonly Run[],
  inputs: ReadonlySet<Table>,
  maxStamp: Stamp,
  within: KeyRange | null,
): OlderRanges {
  const ranges: OlderRange[][] = [];
  for (const run of runs) {
    const older: OlderRange[] = [];
    for (const table of run) {
      const { smallest, largest, minStamp } = table.footer;
      if (inputs.has(table) || isAbove(minStamp, maxStamp)) continue;
      if (within === null || rangesOverlap(within, table.footer)) older.push({ smallest, largest, minStamp });
    }
    if (older.length > 0) ranges.push(older);
  }
  return ranges;
}

/** Whether one of the ranges may contain a version of the table key that is older than the stamp. */
export function mayHoldOlder(ranges: OlderRanges, tableKey: Uint8Array, high: number, low: number): boolean {
  for (const run of ranges) {
    const range = run[firstEndingAt(run, tableKey)];
    if (range === undefined) continue;
    const { smallest, minStamp } = range;
    if (compareToTarget(smallest, 0, smallest.length, tableKey, tableKey.length) > 0) continue;
    if (compareStamps(minStamp.high, minStamp.low, high, low) <= 0) return true;
  }
  return false;
}

export function rangesOverlap(a: KeyRange, b: KeyRange): boolean {
  return compareBytes(a.smallest, b.largest) <= 0 && compareBytes(b.smallest, a.largest) <= 0;
}

/** From the smallest to the largest key of the tables; null if there are none. */
export function rangeOf(tables: readonly Table[]): KeyRange | null {
  let smallest: Uint8Array | null = null;
  let largest: Uint8Array | null = null;
  for (const { footer } of tables) {
    if (smallest === null || compareBytes(footer.smallest, smallest) < 0) smallest = footer.smallest;
    if (largest === null || compareBytes(footer.largest, largest) > 0) largest = footer.largest;
  }
  return smallest === null || largest === null ? null : { smallest, largest };
}

/** Index of the first range in a run whose largest key is at or behind the key. */
function firstEndingAt(run: readonly OlderRange[], tableKey: Uint8Array): number {
  let low = 0;
  let high = run.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    const { largest } = run[middle]!;
    if (compareToTarget(largest, 0, largest.length, tableKey, tableKey.length) < 0) low = middle + 1;
    else high = middle;
  }
  return low;
}
