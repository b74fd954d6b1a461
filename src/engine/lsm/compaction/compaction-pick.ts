/**
 * Selects the next compaction. In order of priority:
 *
 *   1  tables whose keys all belong to fenced buckets are removed without being read
 *   2  what the tree's style finds due: compaction-leveled.ts, compaction-tiered.ts
 *   3  tables with some versions of a fenced bucket are rewritten in place
 *
 * Merges for dead bytes are chosen in dead-bytes.ts. Tables claimed by running compactions are left out.
 */
import type { Merge, Pick, PickState } from "./compaction-choice.ts";
import type { Claims } from "./compaction-claims.ts";
import { leveledDebt, pickLeveled } from "./compaction-leveled.ts";
import { RUNS_FACTOR, pickTiered, pickNewest, tieredDebt } from "./compaction-tiered.ts";
import type { DropRule } from "./job.ts";
import { bytesOf, LAST_LEVEL, type Layout, overlapping, sortedByKey } from "../layout.ts";
import { rangeOf } from "./older-ranges.ts";
import type { Table } from "../../sstable/table.ts";
import type { TreeOptions } from "../../tree-options.ts";

/** A merge keeps ordinary compactions from its tables, so it must stay short. */
const MERGED_TABLES_MAX = 48;
/** Rewriting a version takes as long as so many further bytes. */
const VERSION_WORK_BYTES = 256;

/** The most urgent compaction without a conflict with running jobs, or null. */
export function pickCompaction(state: PickState, rule: DropRule): Pick | null {
  const { layout, options, claims } = state;
  return (
    removeFenced(layout, rule, claims) ??
    (options.compaction === "leveled" ? pickLeveled(layout, options, claims) : pickTiered(layout, options, claims)) ??
    purgeFenced(state)
  );
}

/** The tables of a merge, and those of the target's run between them. None if one is gone, or they are too many. */
export function mergedTables(layout: Layout, { tables, target }: Merge): readonly Table[] {
  if (!tables.every((table) => layout.places.has(table))) return [];
  const all = new Set([...tables, ...overlapping(layout.runOf(target), rangeOf(tables)!)]);
  return all.size > MERGED_TABLES_MAX ? [] : [...all];
}

/** Null if the merge is outdated, or conflicts with a running job. No other merge may run. */
export function pickMerge({ layout, claims }: PickState, merge: Merge): Pick | null {
  const tables = mergedTables(layout, merge);
  if (tables.length === 0 || claims.hasAny(tables)) return null;
  const output = layout.placeOf(merge.target);
  if (claims.writesInto(output.level, rangeOf(tables)!)) return null;
  const runs = Map.groupBy(sortedByKey(tables), (table) => layout.runOf(table));
  return { kind: "rewrite", inputs: [...runs.values()], output };
}

/**
 * The pick, if it takes no more work than this. Otherwise a merge of the newest runs that does, so that runs do not
 * pile up in a large tree whose process never lives long.
 */
export function withinWork({ layout, claims }: PickState, pick: Pick | null, workBytesMax: number): Pick | null {
  const fits = (tables: readonly Table[]): boolean =>
    tables.reduce((sum, { footer }) => sum + footer.entryCount * VERSION_WORK_BYTES, bytesOf(tables)) <= workBytesMax;
  return pick?.kind !== "rewrite" || fits(inputsOf(pick)) ? pick : pickNewest(layout, claims, fits);
}

/** Compacts everything into one run on the last level. No other job may run. */
export function pickAll(layout: Layout): Pick {
  return { kind: "rewrite", inputs: layout.runs, output: { level: LAST_LEVEL, run: 0 } };
}

/** Estimate of the bytes that have to be rewritten until nothing is due. */
export function compactionDebt(layout: Layout, options: TreeOptions): number {
  return options.compaction === "leveled" ? leveledDebt(layout, options) : tieredDebt(layout, options);
}

/** Number of runs above the limit at which a compaction becomes due. */
export function excessRuns(layout: Layout, options: TreeOptions): number {
  const counted = options.compaction === "leveled" ? layout.levels[0] : layout.runs;
  const due = options.compaction === "leveled" ? options.level0Tables : options.level0Tables * RUNS_FACTOR;
  return Math.max(0, (counted?.length ?? 0) - due);
}

export function inputsOf(pick: Pick): Table[] {
  return pick.kind === "rewrite" ? pick.inputs.flat() : [...pick.tables];
}

function removeFenced(layout: Layout, rule: DropRule, claims: Claims): Pick | null {
  const gone: Table[] = [];
  for (const [bucket, tables] of layout.tablesOfOneBucket) {
    if (rule.fenced(bucket)) for (const table of tables) if (!claims.has(table)) gone.push(table);
  }
  return gone.length > 0 ? { kind: "remove", tables: gone } : null;
}

function purgeFenced({ layout, claims, impure }: PickState): Pick | null {
  for (const table of layout.tables) if (impure.has(table) && !claims.has(table)) return rewriteInPlace(layout, table);
  return null;
}

function rewriteInPlace(layout: Layout, table: Table): Pick {
  return { kind: "rewrite", inputs: [[table]], output: layout.placeOf(table) };
}
