/** A run of `backup`, `backup archive` or `restore`, as its process reports it to the cluster. Any thread. */

export interface BackupRun {
  readonly id: string;
  /** An archive has one run for each location, which every segment updates. */
  readonly kind: "backup" | "archive" | "restore";
  /** `lost`: its process has stopped reporting. */
  readonly state: "running" | "done" | "failed" | "lost";
  readonly location: string;
  readonly startedMs: number;
  readonly updatedMs: number;
  /** The moment of the data; 0: not known yet. */
  readonly momentMs: number;
  readonly keys: number;
  readonly bytes: number;
  /** Newly written to the location. */
  readonly storedBytes: number;
  /** From 0 to 1 while it runs; null if it is unknown. */
  readonly fraction: number | null;
  /** The next scheduled run. */
  readonly nextMs: number | null;
  readonly error: string | null;
}

/** Length of a location or an error in a report. */
export const RUN_TEXT_MAX = 400;
