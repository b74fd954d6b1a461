/**
 * The live tables and their places: an immutable set with a reference count for its users (the tree and cursors).
 * Each new state of the tree is a new layout. A job holds only its inputs. Tables that nothing holds close themselves.
 *
 *   level 0       runs that overlap each other, newest first: one per flush, or a merge of such runs
 *   level 1 …     at most one run each
 *
 * Stamps decide which version of a key is newest. After a merge for dead bytes, it may lie in any run. One thread.
 */
import { assert, at } from "../../core/assert.ts";
import { compareBytes } from "../../core/bytes/bytes.ts";
import type { FileNumber } from "../../core/ids.ts";
import { laterStamp, type Stamp, ZERO_STAMP } from "../../core/stamp.ts";
import { tableKeyBucket } from "../sstable/block-format.ts";
import type { TableRecord } from "../manifest-format.ts";
import type { KeyRange } from "../sstable/key-ranges.ts";
import { firstTableEndingAt, type Table } from "../sstable/table.ts";

/** Levels 0 to 6. */
const LEVEL_COUNT = 7;
export const LAST_LEVEL = LEVEL_COUNT - 1;

/** Tables in key order without overlaps. */
export type Run = readonly Table[];

/** The place of a table. Its own record may have an older one, because tables are moved. */
export interface TablePlace {
  readonly level: number;
  readonly run: number;
}

export class Layout {
  readonly tables: readonly Table[];
  readonly places: ReadonlyMap<Table, TablePlace>;
  /** The runs of each level; level 0 newest first. */
  readonly levels: readonly (readonly Run[])[];
  readonly levelBytes: readonly number[];
  /** All runs in the order of a look-up. */
  readonly runs: readonly Run[];
  /** The largest stamp in runs[i] and all later ones. */
  readonly maxStampFrom: readonly Stamp[];
  /** Tables whose keys all belong to one bucket, by bucket. */
  readonly tablesOfOneBucket: ReadonlyMap<number, readonly Table[]>;
  #references = 0;

  /** `records` contain the places; `open` contains all of these tables. */
  constructor(records: Iterable<TableRecord>, open: ReadonlyMap<FileNumber, Table>) {
    const tables: Table[] = [];
    const places = new Map<Table, TablePlace>();
    const runsOf: Map<number, Table[]>[] = Array.from({ length: LEVEL_COUNT }, () => new Map());
    for (const record of records) {
      const table = open.get(record.number);
      assert(table !== undefined && record.level < LEVEL_COUNT, "a live table is open and on a level");
      tables.push(table);
      places.set(table, { level: record.level, run: record.run });
      const runs = at(runsOf, record.level);
      const run = runs.get(record.run);
      if (run === undefined) runs.set(record.run, [table]);
      else run.push(table);
    }
    this.tables = tables;
    this.places = places;
    this.levels = runsOf.map(sortedRuns);
    this.levelBytes = this.levels.map((runs) => bytesOf(runs.flat()));
    this.runs = this.levels.flat();
    this.maxStampFrom = suffixMaxStamps(this.runs);
    this.tablesOfOneBucket = groupByOnlyBucket(tables);
  }

  placeOf(table: Table): TablePlace {
    const place = this.places.get(table);
    assert(place !== undefined, "the table is part of the layout");
    return place;
  }

  runOf(table: Table): Run {
    const { level, run } = this.placeOf(table);
    return at(this.levels, level).find((other) => this.placeOf(at(other, 0)).run === run)!;
  }

  retain(): void {
    if (this.#references === 0) for (const table of this.tables) table.retain();
    this.#references += 1;
  }

  release(): void {
    assert(this.#references > 0, "a layout is released as often as it was retained");
    this.#references -= 1;
    if (this.#references === 0) for (const table of this.tables) table.release();
  }
}

export function bytesOf(tables: readonly Table[]): number {
  let byteCount = 0;
  for (const table of tables) byteCount += table.record.fileBytes;
  return byteCount;
}

/** Whether tables, sorted by their smallest key, do not overlap. */
export function isDisjoint(sorted: readonly Table[]): boolean {
  for (let i = 1; i < sorted.length; i++) {
    if (compareBytes(at(sorted, i - 1).footer.largest, at(sorted, i).footer.smallest) >= 0) return false;
  }
  return true;
}

export function sortedByKey(tables: readonly Table[]): Table[] {
  return [...tables].sort((a, b) => compareBytes(a.footer.smallest, b.footer.smallest));
}

/** The tables of a run that overlap the range; they are adjacent. */
export function overlapping(run: Run, range: KeyRange): Run {
  const { smallest, largest } = range;
  const first = firstTableEndingAt(run, smallest, smallest.length);
  let end = first;
  while (end < run.length && compareBytes(at(run, end).footer.smallest, largest) <= 0) end++;
  return run.slice(first, end);
}

function sortedRuns(runs: ReadonlyMap<number, readonly Table[]>, level: number): Run[] {
  assert(level === 0 || runs.size <= 1, "a deep level is one run");
  const newestFirst = [...runs].sort(([a], [b]) => b - a);
  return newestFirst.map(([, tables]) => {
    const run = sortedByKey(tables);
    assert(isDisjoint(run), "the tables of a run do not overlap");
    return run;
  });
}

function suffixMaxStamps(runs: readonly Run[]): Stamp[] {
  const stamps: Stamp[] = [];
  let max = ZERO_STAMP;
  for (let i = runs.length - 1; i >= 0; i--) {
    for (const { footer } of at(runs, i)) max = laterStamp(max, footer.maxStamp);
    stamps[i] = max;
  }
  return stamps;
}

function groupByOnlyBucket(tables: readonly Table[]): Map<number, Table[]> {
  const groups = new Map<number, Table[]>();
  for (const table of tables) {
    const bucket = tableKeyBucket(table.footer.smallest, 0);
    if (bucket !== tableKeyBucket(table.footer.largest, 0)) continue;
    const group = groups.get(bucket);
    if (group === undefined) groups.set(bucket, [table]);
    else group.push(table);
  }
  return groups;
}
