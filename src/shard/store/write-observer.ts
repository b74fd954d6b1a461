/**
 * The attachment point for features that follow the writes of a bucket (`VersionStore.observe`). An observer sees every
 * version once, in the order of the log, and again when a restart replays it. Versions that arrive in tables
 * (snapshots, repairs) and expiry are not writes. Observers are registered where a store is made (recovery.ts), before
 * the replay. An observer must not write: a feature with versions of its own is a companion (companion-writes.ts).
 * Shard thread.
 */
import type { NewVersion } from "../../bridge/memtable/new-version.ts";
import type { EnvelopeError } from "../../core/errors.ts";

/** A copy of the version that a write has replaced. It may have expired. */
export interface PreviousVersion {
  readonly stampHigh: number;
  readonly stampLow: number;
  readonly expiryMs: number;
  readonly value: Uint8Array;
}

export interface WriteObserver {
  /** Whether it needs the previous version, which costs a look-up and a copy for each write. */
  readonly needsPrevious: boolean;
  /**
   * Called after the write; `version` is valid during the call. `previous` is null if the key had no value or no
   * observer needs it. It is an error if it could not be read: damage on one replica must not change which writes
   * succeed.
   */
  written(version: NewVersion, previous: PreviousVersion | EnvelopeError | null): void;
}
