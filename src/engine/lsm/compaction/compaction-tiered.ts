/**
 * Size-tiered compaction (RocksDB's "universal"): merges runs of similar size, so that each byte is rewritten once when
 * the tree doubles, instead of ten times per level. For buckets with many more writes than reads. The runs are those of
 * level 0 and the deeper levels in the order of a look-up, from newest to oldest. A merge takes adjacent runs and
 * replaces the oldest of them; a merge that includes the oldest run of all writes to the last level.
 *
 *   space       when all runs above the oldest have twice its size, everything is merged into one run
 *   similarity  the newest run with at least half the size of the next is merged with it, and with later ones that are
 *               at most twice as large as the merge so far
 *   count       if none are similar, the newest ones are merged
 *
 * A merge is due from twice `level0Tables` runs on, so there are rarely more. Pure functions over a layout.
 */
import { assert, at } from "../../../core/assert.ts";
import type { Claims } from "./compaction-claims.ts";
import type { Pick } from "./compaction-choice.ts";
import { bytesOf, LAST_LEVEL, type Layout, type Run } from "../layout.ts";
import type { Table } from "../../sstable/table.ts";
import type { TreeOptions } from "../../tree-options.ts";

/** Limit of the bytes above the oldest run, relative to that run. */
const SPACE_AMPLIFICATION_MAX = 2;
/** A run is similar to those before it if it is at most this much larger than their sum. */
const SIMILARITY = 2;
/** Relative to `level0Tables`. With half as many runs each byte would be rewritten much more often. */
export const RUNS_FACTOR = 2;

export function pickTiered(layout: Layout, options: TreeOptions, claims: Claims): Pick | null {
  const { runs } = layout;
  const free = newestFree(layout, claims);
  if (free.length < runs.length) {
    // A merge of all runs has to wait for running merges, unless one of them is such a merge.
    const isOldestTaken = claims.hasAny(runs.at(-1) ?? []);
    if (!isOldestTaken && isTooMuch(runs)) return null;
  }
  const merged = dueRuns(free, free.length === runs.length, options);
  return merged.length < 2 ? null : mergeOf(merged, layout);
}

/** Merges as many of the newest runs of level 0 as are similar and fit. It serves both styles. */
export function pickNewest(layout: Layout, claims: Claims, fits: (tables: readonly Table[]) => boolean): Pick | null {
  const runs = newestFree(layout, claims).slice(0, at(layout.levels, 0).length);
  let end = runs.length === 0 ? 0 : similarEnd(runs.map(bytesOf), 0);
  while (end > 1 && !fits(runs.slice(0, end).flat())) end--;
  return end < 2 ? null : mergeOf(runs.slice(0, end), layout);
}

/** Bytes that the next merge would rewrite. */
export function tieredDebt(layout: Layout, options: TreeOptions): number {
  const merged = dueRuns(layout.runs, true, options);
  return merged.length < 2 ? 0 : bytesOf(merged.flat());
}

/** The runs to be merged, from the newest free ones. Runs in a running merge count as one. */
function dueRuns(free: readonly Run[], areAll: boolean, options: TreeOptions): readonly Run[] {
  const excess = free.length + (areAll ? 0 : 1) - options.level0Tables * RUNS_FACTOR;
  if (excess < 0) return [];
  if (areAll && isTooMuch(free)) return free;
  const sizes = free.map(bytesOf);
  for (let first = 0; first < free.length - 1; first++) {
    const end = similarEnd(sizes, first);
    if (end > first + 1) return free.slice(first, end);
  }
  return free.slice(0, excess + 2);
}

/** Whether the runs above the oldest exceed their limit. */
function isTooMuch(runs: readonly Run[]): boolean {
  const oldest = bytesOf(runs.at(-1) ?? []);
  return bytesOf(runs.flat()) - oldest >= oldest * SPACE_AMPLIFICATION_MAX;
}

/** Index after the last run that is similar to those from `first` on. */
function similarEnd(sizes: readonly number[], first: number): number {
  let together = at(sizes, first);
  let end = first + 1;
  for (; end < sizes.length && at(sizes, end) <= together * SIMILARITY; end++) together += at(sizes, end);
  return end;
}

/** The newest runs that no running job reads. */
function newestFree(layout: Layout, claims: Claims): readonly Run[] {
  const taken = layout.runs.findIndex((run) => claims.hasAny(run));
  return taken < 0 ? layout.runs : layout.runs.slice(0, taken);
}

function mergeOf(runs: readonly Run[], layout: Layout): Pick {
  const oldest = runs[runs.length - 1]?.[0];
  assert(oldest !== undefined, "a run has a table");
  const isOldestOfAll = layout.runs[layout.runs.length - 1]?.[0] === oldest;
  const output = isOldestOfAll ? { level: LAST_LEVEL, run: 0 } : layout.placeOf(oldest);
  return { kind: "rewrite", inputs: runs, output };
}
