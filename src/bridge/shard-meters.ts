/**
 * The figures of a shard in shared memory. The shard writes them as it works, and main reads them without a request, so
 * a shard that hangs in a sync can still be observed.
 *
 *   STORAGE_FIGURES │ tables of each level │ bytes of each level │ write times │ sync times        all f64
 *
 * There are no locks and no Atomics: 64-bit processors store an aligned f64 whole, and no decision depends on these
 * numbers. Two of them may be from different moments.
 */
import { HISTOGRAM_NUMBERS, Histogram } from "../core/reports/histogram.ts";
import { type ShardFigures, STORAGE_FIGURES, type StorageFigure } from "../core/reports/node-figures.ts";

const LEVELS = 7;
export const METERS_BYTES = 8 * (STORAGE_FIGURES.length + 2 * LEVELS + 2 * HISTOGRAM_NUMBERS);

function byFigure(numberAt: (place: number) => number): Readonly<Record<StorageFigure, number>> {
  const entries = STORAGE_FIGURES.map((name, place) => [name, numberAt(place)]);
  return Object.fromEntries(entries) as Record<StorageFigure, number>;
}

/** The place of each figure in `ShardMeters.storage`. */
export const PLACE = byFigure((place) => place);

export class ShardMeters {
  readonly storage: Float64Array;
  readonly levelTables: Float64Array;
  readonly levelBytes: Float64Array;
  readonly writeTimes: Histogram;
  readonly syncTimes: Histogram;

  constructor(memory: SharedArrayBuffer) {
    let used = 0;
    const take = (count: number): Float64Array => {
      used += count;
      return new Float64Array(memory, 8 * (used - count), count);
    };
    this.storage = take(STORAGE_FIGURES.length);
    this.levelTables = take(LEVELS);
    this.levelBytes = take(LEVELS);
    this.writeTimes = new Histogram(take(HISTOGRAM_NUMBERS));
    this.syncTimes = new Histogram(take(HISTOGRAM_NUMBERS));
  }

  read(): Pick<ShardFigures, "storage" | "levels" | "writeTimes" | "syncTimes"> {
    return {
      storage: byFigure((place) => this.storage[place]!),
      levels: Array.from(this.levelTables, (tables, level) => ({ tables, bytes: this.levelBytes[level]! })),
      writeTimes: this.writeTimes.read(),
      syncTimes: this.syncTimes.read(),
    };
  }
}
