/**
 * Leveled compaction (O'Neil et al., "The Log-Structured Merge-Tree", 1996, as in LevelDB) with targets like those of
 * RocksDB's `level_compaction_dynamic_level_bytes`. They are computed upwards from the largest level, each a tenth of
 * the one below, until one is at most `levelBytesBase`. That is the *base level*, into which level 0 is compacted;
 * levels between the two are skipped. So the last level holds at least nine tenths of the data, and superseded versions
 * above it take at most about a tenth of the space.
 *
 *   level 0     due by its number of runs (see also `unreadLevel0Tables`); compacted as a whole
 *   base …      due above its target; compacts the table with the least overlap for its size
 *   above base  data that is left there from before the base level moved is compacted when nothing else is due
 *
 * Tables without overlap at their destination are moved without being rewritten. Pure functions over a layout.
 */
import { at } from "../../../core/assert.ts";
import type { Claims } from "./compaction-claims.ts";
import type { Pick } from "./compaction-choice.ts";
import { bytesOf, isDisjoint, LAST_LEVEL, type Layout, overlapping, type Run, sortedByKey } from "../layout.ts";
import { rangeOf } from "./older-ranges.ts";
import type { Table } from "../../sstable/table.ts";
import type { TreeOptions } from "../../tree-options.ts";

const LEVEL_RATIO = 10;
/** Level 0 passes an empty base level if it has this part of the size of the next one. This also bounds the job. */
const PASSING_SHARE = 0.5;
/**
 * A table smaller than this part of the largest is rewritten instead of moved. Otherwise levels would collect small
 * tables.
 */
export const SMALL_TABLE_SHARE = 0.25;

export interface LevelTargets {
  /** The level into which level 0 is compacted. */
  readonly baseLevel: number;
  /** Target of each level in bytes; 0 above the base level. */
  readonly bytes: readonly number[];
}

/** `levelBytes`: the present size of each level. */
export function levelTargets(levelBytes: readonly number[], levelBytesBase: number): LevelTargets {
  const bytes = levelBytes.map(() => 0);
  let target = Math.max(levelBytesBase, ...levelBytes.slice(1));
  let level = LAST_LEVEL;
  bytes[level] = target;
  while (level > 1 && target > levelBytesBase) {
    level -= 1;
    target /= LEVEL_RATIO;
    bytes[level] = target;
  }
  return { baseLevel: level, bytes };
}

/**
 * The runs at which level 0 is due while the tables are only written. Each compaction of it rewrites much of the data
 * below, however few runs it takes, and runs cost nothing but space until they are read. So they gather until they are
 * as large as that data, within the limit of the options.
 */
export function unreadLevel0Tables(
  layout: Layout,
  { level0Tables, level0TablesMax = level0Tables }: TreeOptions,
): number {
  return 2 * at(layout.levelBytes, 0) < bytesOf(layout.tables) ? level0TablesMax : level0Tables;
}

export function pickLeveled(layout: Layout, options: TreeOptions, claims: Claims): Pick | null {
  const targets = levelTargets(layout.levelBytes, options.levelBytesBase);
  const due: { level: number; score: number }[] = [];
  for (let level = 0; level < LAST_LEVEL; level++) {
    const score = level === 0 ? level0Score(layout, options, claims) : levelScore(layout, level, targets, claims);
    if (score >= 1) due.push({ level, score });
  }
  due.sort((a, b) => b.score - a.score || a.level - b.level);
  for (const { level } of due) {
    const pick =
      level === 0 ? pickLevel0(layout, options, claims, targets) : pickFrom(layout, options, claims, targets, level);
    if (pick !== null) return pick;
  }
  return null;
}

/**
 * Bytes of level 0, once it is due, and of the tables that it overlaps; and for each level its excess over the target
 * with the part of the level below that this overlaps.
 */
export function leveledDebt(layout: Layout, options: TreeOptions): number {
  const { baseLevel, bytes } = levelTargets(layout.levelBytes, options.levelBytesBase);
  let debt = 0;
  if (at(layout.levels, 0).length >= options.level0Tables) {
    debt += at(layout.levelBytes, 0) + at(layout.levelBytes, baseLevel);
  }
  for (let level = 1; level < LAST_LEVEL; level++) {
    const excess = at(layout.levelBytes, level) - at(bytes, level);
    if (excess <= 0) continue;
    const below = at(layout.levelBytes, Math.max(level + 1, baseLevel));
    debt += excess * (1 + Math.min(LEVEL_RATIO, below / at(layout.levelBytes, level)));
  }
  return debt;
}

/** Due from 1 on. Input of running jobs does not count. */
function level0Score(layout: Layout, options: TreeOptions, claims: Claims): number {
  return freeRuns(layout, claims).length / options.level0Tables;
}

/** Above 1 if the level exceeds its target. */
function levelScore(layout: Layout, level: number, targets: LevelTargets, claims: Claims): number {
  let byteCount = 0;
  for (const table of layout.levels[level]?.[0] ?? []) if (!claims.has(table)) byteCount += table.record.fileBytes;
  if (byteCount === 0) return 0;
  if (level < targets.baseLevel) return 1;
  const share = byteCount / at(targets.bytes, level);
  return share > 1 ? share : 0;
}

function pickLevel0(layout: Layout, options: TreeOptions, claims: Claims, targets: LevelTargets): Pick | null {
  const runs = freeRuns(layout, claims);
  if (runs.length === 0) return null;
  const level = levelBelow(layout, 0, targets);
  // So much data would have to leave an empty base level again at once.
  const passes =
    options.level0TablesMax !== undefined &&
    level < LAST_LEVEL &&
    claims.count === 0 &&
    at(layout.levelBytes, level) === 0 &&
    at(layout.levelBytes, 0) >= at(targets.bytes, level + 1) * PASSING_SHARE;
  return pickDown(layout, options, claims, runs, passes ? level + 1 : level);
}

/** The table of a level with the least compaction cost for its size. */
function pickFrom(
  layout: Layout,
  options: TreeOptions,
  claims: Claims,
  targets: LevelTargets,
  level: number,
): Pick | null {
  const outputLevel = levelBelow(layout, level, targets);
  const below = layout.levels[outputLevel]?.[0] ?? [];
  let best: Table | null = null;
  let leastCost = Number.POSITIVE_INFINITY;
  for (const table of layout.levels[level]?.[0] ?? []) {
    const cost = bytesOf(overlapping(below, table.footer)) / table.record.fileBytes;
    if (cost >= leastCost || pickDown(layout, options, claims, [[table]], outputLevel) === null) continue;
    best = table;
    leastCost = cost;
  }
  return best === null ? null : pickDown(layout, options, claims, [[best]], outputLevel);
}

/** These runs and the tables that they overlap on the output level; null if a running job conflicts. */
function pickDown(
  layout: Layout,
  options: TreeOptions,
  claims: Claims,
  runs: readonly Run[],
  outputLevel: number,
): Pick | null {
  const tables = runs.flat();
  const range = rangeOf(tables);
  if (range === null) return null;
  // One output table may span from the first key to the last, so all tables between them are included.
  const below = overlapping(layout.levels[outputLevel]?.[0] ?? [], range);
  if (claims.hasAny(tables) || claims.hasAny(below) || claims.writesInto(outputLevel, range)) return null;
  const output = { level: outputLevel, run: 0 };
  const isMet = tables.some((table) => overlapping(below, table.footer).length > 0);
  if (!isMet && isMovable(tables, options)) return { kind: "move", tables, output };
  return { kind: "rewrite", inputs: below.length > 0 ? [...runs, below] : runs, output };
}

/** The next used level: the base level, or one above it that still has data. */
function levelBelow(layout: Layout, level: number, targets: LevelTargets): number {
  let below = level + 1;
  while (below < targets.baseLevel && at(layout.levels, below).length === 0) below++;
  return below;
}

function freeRuns(layout: Layout, claims: Claims): Run[] {
  return at(layout.levels, 0).filter((run) => !claims.hasAny(run));
}

/** Moving dead versions loses nothing, because dead-bytes.ts finds them on every level. */
function isMovable(tables: readonly Table[], options: TreeOptions): boolean {
  if (bytesOf(tables) < tables.length * options.tableBytesMax * SMALL_TABLE_SHARE) return false;
  return isDisjoint(sortedByKey(tables));
}
