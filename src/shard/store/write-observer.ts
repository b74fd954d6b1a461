/**
 * The attachment point for features that follow the writes of a bucket (`VersionStore.observe`). An observer sees every
 * version once, in the order of the log, and again when a restart replays it. Versions that arrive in tables
 * (snapshots, repairs) and expiry are not writes. An observer of the replay is registered where a store is made
 * (recovery.ts). An observer must not write: a feature with versions of its own is a companion (companion-writes.ts).
 * Shard thread.
 */
import type { NewVersion } from "../../engine/memtable/new-version.ts";

export interface WriteObserver {
  /** Whether it needs `isNew`, which costs a look-up for each write. */
  readonly needsIsNew?: boolean;
  /** Called while the old version can still be found. If there is no room, the write begins again. */
  willWrite?(version: NewVersion): void;
  /**
   * Called after the write; `version` is valid during the call. `isNew`: the key was absent or had expired. It is false
   * if no observer needs it, and if damage hides the old version. Damage on one replica must not make a write fail.
   */
  written(version: NewVersion, isNew: boolean): void;
}
