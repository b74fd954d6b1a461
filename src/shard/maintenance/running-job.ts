/** A running flush, compaction or collection, executed in steps on the shard's thread or by a compactor. */
import type { Stamp } from "../../core/stamp.ts";
import type { Job } from "../../engine/lsm/compaction/job.ts";
import type { FlushedPosition } from "../../engine/manifest-format.ts";

/**
 * working  there is more to do here            waiting  it is being worked on elsewhere
 * done     it has been published               lost     its compactor has died: abort it and begin anew
 * outgrown it needs more file numbers than were reserved: abort it and begin anew on the shard's thread
 */
export type Progress = "working" | "waiting" | "done" | "lost" | "outgrown";

export interface RunningJob {
  readonly isElsewhere: boolean;
  /** Bytes processed here. */
  readonly doneBytes: number;
  /** Throws errors of disk or files. After an error, "lost" or "outgrown" only `abort` may be called. */
  step(budgetBytes: number): Progress;
  abort(): void;
}

export function runHere(job: Job): RunningJob {
  return {
    isElsewhere: false,
    get doneBytes() {
      return job.doneBytes;
    },
    step: (budgetBytes) => (job.step(budgetBytes) ? "working" : "done"),
    abort: () => job.abort(),
  };
}

/** The callbacks of flushes and compactions to their shard. */
export interface MaintenanceEvents {
  /** The present end of the active memtable. */
  position(): FlushedPosition;
  /** The stamp of that position. Unlike `position`, it does not sync the log. */
  appliedStamp(): Stamp;
  /** Whether the disk is nearly full and a flush of the active memtable would free space of the log. */
  wantsLogBack(): boolean;
  /** The arena is in tables, and nothing here reads it any more. */
  arenaFlushed(arena: number): void;
  /** A compaction has thrown this error. True if it was about a table, which is quarantined now. */
  damaged(cause: unknown): boolean;
}
