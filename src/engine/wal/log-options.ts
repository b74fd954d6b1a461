/** The options and statistics of a log. The defaults of the options are in the configuration only. */
import type { ShardId } from "../../core/ids.ts";
import type { Histogram } from "../../core/reports/histogram.ts";
import type { Clock } from "../../env/clock.ts";

/** The owner of the data. Every segment and hard state contains it; files of another owner are refused. */
export interface LogIdentity {
  readonly shard: ShardId;
  /** 16 bytes. */
  readonly clusterId: Uint8Array;
}

export interface LogOptions extends LogIdentity {
  /** Length of a segment file; a group that does not fit gets a segment of its own length. */
  readonly segmentBytes: number;
  /** Whether segments are written past the page cache, if the disk supports it. */
  readonly isDirect: boolean;
  /** The ids of segment files that are no part of the log (engine/lsm/obsolete-segments.ts). */
  readonly obsolete?: readonly number[];
  /** The entry with which the log must end, because it was closed there (engine/lsm/close-record.ts). */
  readonly closedIndex?: number | null;
}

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
