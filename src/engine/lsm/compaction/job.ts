/**
 * A long task of a tree, divided into bounded steps that its thread runs between batches. A job reads immutable files
 * or a frozen memtable and writes new files, which are invisible until its last step has published them.
 */
import { owningBucket } from "../../../core/companions.ts";
import type { Retention } from "../../sstable/retention.ts";

export interface Job {
  /** Bytes processed so far. */
  readonly doneBytes: number;
  /**
   * Processes about `budgetBytes` of input or output. True if there is more to do. After an error only `abort` may be
   * called; the task may then be started again.
   */
  step(budgetBytes: number): boolean;
  /** Stops the job and removes what it has written. Has no effect on a finished job. */
  abort(): void;
}

/** Which versions a job may drop. Frozen at its start, because its answers must not change while the job runs. */
export interface DropRule {
  /** Whether the bucket was dropped: then all of its versions are. */
  fenced(bucket: number): boolean;
  /** Milliseconds of the last applied stamp: versions that expired at or before it are dropped. */
  readonly expireBeforeMs: number;
  /** Overwritten versions that may still be read. Later readers never need a version that the job may drop. */
  readonly retention: Retention;
}

/** A drop rule as plain values, for another thread. */
export interface FrozenRule {
  readonly fences: ReadonlySet<number>;
  readonly expireBeforeMs: number;
  readonly retention: Retention;
}

export function dropRule({ fences, expireBeforeMs, retention }: FrozenRule): DropRule {
  return { fenced: (bucket) => fences.has(owningBucket(bucket)), expireBeforeMs, retention };
}
