/** The callbacks of flushes and compactions to their shard. Shard thread. */
import type { FlushedPosition } from "../../storage/manifest-format.ts";

export interface MaintenanceEvents {
  /** The present end of the active memtable. */
  position(): FlushedPosition;
  /** Whether the disk is nearly full and a flush of the active memtable would free space of the log. */
  wantsLogBack(): boolean;
  /** The arena is in tables, and nothing here reads it any more. */
  arenaFlushed(arena: number): void;
  /** A compaction has thrown this error. True if it was about a table, which is quarantined now. */
  damaged(cause: unknown): boolean;
}
