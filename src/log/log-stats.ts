/** Statistics of a log. */
import type { Histogram } from "../core/reports/histogram.ts";
import type { Clock } from "../env/clock.ts";

/** Where a log counts how long its writes and syncs take. */
export interface LogTimes {
  readonly clock: Clock;
  readonly writes: Histogram;
  readonly syncs: Histogram;
}

export interface LogStats {
  readonly segmentCount: number;
  /** Length of all segment files. */
  readonly segmentBytes: number;
  /** Syncs begun and groups written since the log was opened. */
  readonly syncCount: number;
  readonly groupCount: number;
  /** Bytes of all groups written, padding included. */
  readonly writtenBytes: number;
}
