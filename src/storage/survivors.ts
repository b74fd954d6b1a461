/**
 * Decides which versions a flush or compaction keeps. It gets all versions in order:
 *
 *   of a fenced bucket                         dropped
 *   not the newest of its key                  dropped, unless reads are possible between its stamp and that of the version
 *                                              that overwrote it (retention.ts); then the following rules apply
 *   tombstone, or an expired value             kept as a tombstone while another table may have an older version, which would
 *                                              become visible again, or while reads before it are possible, for which this job
 *                                              keeps older versions; otherwise dropped
 *   any other                                  kept
 *
 * An expired value becomes a tombstone instead of being dropped for the same reason. One job, one thread.
 */
import { type VersionCursor, VersionKind } from "../record/version.ts";
import type { DropRule } from "./job.ts";
import { isReadBefore, isRetained } from "./retention.ts";
import { RunningKey } from "./running-key.ts";

export type Fate = "drop" | "keep" | "bury";

/** Whether a version of the table key older than the stamp may exist outside the job's inputs. */
export type OlderElsewhere = (tableKey: Uint8Array, stampHigh: number, stampLow: number) => boolean;

export class Survivors {
  readonly #rule: DropRule;
  readonly #olderElsewhere: OlderElsewhere;
  readonly #key = new RunningKey();
  /** Stamp of the last version. */
  #stampHigh = 0;
  #stampLow = 0;
  #bucket = -1;
  #isFenced = false;

  constructor(rule: DropRule, olderElsewhere: OlderElsewhere) {
    this.#rule = rule;
    this.#olderElsewhere = olderElsewhere;
  }

  /** Decides about the current version. "bury": keep it as a tombstone with the same stamp. */
  fateOf(version: VersionCursor): Fate {
    const bucket = version.bucket;
    if (bucket !== this.#bucket) {
      this.#bucket = bucket;
      this.#isFenced = this.#rule.fenced(bucket);
    }
    if (this.#isFenced) return "drop";
    const { stampHigh, stampLow } = version;
    const { retention } = this.#rule;
    const isNeeded =
      this.#key.moveTo(bucket, version.key) !== 0 ||
      isRetained(retention, { high: stampHigh, low: stampLow }, { high: this.#stampHigh, low: this.#stampLow });
    this.#stampHigh = stampHigh;
    this.#stampLow = stampLow;
    if (!isNeeded) return "drop";
    const expiryMs = version.expiryMs;
    const hasExpired = expiryMs !== 0 && expiryMs <= this.#rule.expireBeforeMs;
    if (version.kind !== VersionKind.tombstone && !hasExpired) return "keep";
    if (isReadBefore(retention, { high: stampHigh, low: stampLow })) return "bury";
    const tableKey = this.#key.view();
    return this.#olderElsewhere(tableKey, stampHigh, stampLow) ? "bury" : "drop";
  }
}
