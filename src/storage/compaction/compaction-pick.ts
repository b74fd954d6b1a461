/**
 * Selects the next compaction. In order of priority:
 *
 *   1  tables whose keys all belong to fenced buckets are removed without being read
 *   2  what the tree's style finds due: compaction-leveled.ts, compaction-tiered.ts
 *   3  tables with some versions of a fenced bucket, and those with only expired changes of a feed, are rewritten in
 *      place
 *   4  tables with many tombstones are compacted with the tables that these cover, if that is not too much for so few
 *      tombstones, or are rewritten in place if there is nothing left to cover
 *
 * Tables claimed by running compactions are left out.
 */
import type { Pick, PickState } from "./compaction-choice.ts";
import type { Claims } from "./compaction-claims.ts";
import { leveledDebt, pickLeveled, pickTombstonesLeveled } from "./compaction-leveled.ts";
import { RUNS_FACTOR, pickTiered, pickTombstonesTiered, tieredDebt } from "./compaction-tiered.ts";
import type { DropRule } from "./job.ts";
import { LAST_LEVEL, type Layout } from "../layout.ts";
import { olderRanges } from "./older-ranges.ts";
import type { Table } from "../table/table.ts";
import type { TreeOptions } from "../tree-options.ts";
import { EMPTY_BYTES } from "../../core/bytes/bytes.ts";
import { companionKindOf } from "../../core/companions.ts";
import { RunCursor } from "../cursors/run-cursor.ts";

const TOMBSTONE_SHARE_MAX = 0.5;
/** Least share of tombstones in a job's versions. With fewer, they wait for the next ordinary compaction. */
const TOMBSTONE_SHARE_WORTH = 0.1;
const NONE: ReadonlySet<Table> = new Set();

/** The most urgent compaction without a conflict with running jobs, or null. */
export function pickCompaction(state: PickState, rule: DropRule): Pick | null {
  const { layout, options, claims } = state;
  return (
    removeFenced(layout, rule, claims) ??
    (options.compaction === "leveled" ? pickLeveled(layout, options, claims) : pickTiered(layout, options, claims)) ??
    purgeFenced(state) ??
    purgeAged(state, rule) ??
    pickTombstones(state)
  );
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

/** Whether the pick rewrites one table on its own level. */
export function isInPlace(layout: Layout, pick: Extract<Pick, { kind: "rewrite" }>): boolean {
  const [table, ...others] = inputsOf(pick);
  return table !== undefined && others.length === 0 && layout.placeOf(table).level === pick.output.level;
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

function purgeAged(state: PickState, rule: DropRule): Pick | null {
  const table = agedFeedTable(state, rule.expireBeforeMs);
  return table === null ? null : rewriteInPlace(state.layout, table);
}

function pickTombstones(state: PickState): Pick | null {
  const { layout, options, claims } = state;
  for (const table of layout.tables) {
    if (!isRich(table) || claims.has(table) || state.rewritten.has(table.record.number)) continue;
    if (isCovering(layout, table)) {
      const met =
        options.compaction === "leveled"
          ? pickTombstonesLeveled(layout, options, claims, table)
          : pickTombstonesTiered(layout, claims, table);
      if (met !== null && isWorthIt(met)) return met;
    } else return rewriteInPlace(layout, table);
  }
  return null;
}

function isRich({ footer }: Table): boolean {
  return footer.tombstoneCount > footer.entryCount * TOMBSTONE_SHARE_MAX;
}

function isWorthIt(pick: Pick): boolean {
  let tombstones = 0;
  let entries = 0;
  for (const { footer } of inputsOf(pick)) {
    tombstones += footer.tombstoneCount;
    entries += footer.entryCount;
  }
  return tombstones >= entries * TOMBSTONE_SHARE_WORTH;
}

/** Whether versions older than the table's may exist elsewhere. */
function isCovering(layout: Layout, table: Table): boolean {
  const others = layout.runs.map((run) => run.filter((other) => other !== table));
  return olderRanges(others, NONE, table.footer.maxStamp, table.footer).length > 0;
}

function rewriteInPlace(layout: Layout, table: Table): Pick {
  return { kind: "rewrite", inputs: [[table]], output: layout.placeOf(table) };
}

// Finds tables that hold only expired changes of a feed. The keys of a feed ascend with time, so ordinary compactions
// may never reach such a table again. It reads one block of each table of a feed, once.

const LAST_EXPIRY = new WeakMap<Table, number>();

/** A free table whose last version has expired, or null. Throws CORRUPTION. */
function agedFeedTable({ layout, claims, rewritten }: PickState, expireBeforeMs: number): Table | null {
  for (const [bucket, tables] of layout.tablesOfOneBucket) {
    if (companionKindOf(bucket)?.expiresInOrder !== true) continue;
    for (const table of tables) {
      if (table.damage !== null || claims.has(table) || rewritten.has(table.record.number)) continue;
      const expiryMs = LAST_EXPIRY.get(table) ?? readLastExpiry(table, bucket);
      if (expiryMs !== 0 && expiryMs <= expireBeforeMs) return table;
    }
  }
  return null;
}

function readLastExpiry(table: Table, bucket: number): number {
  const cursor = new RunCursor([table]);
  cursor.seekBefore(bucket + 1, EMPTY_BYTES);
  LAST_EXPIRY.set(table, cursor.expiryMs);
  return cursor.expiryMs;
}
