/**
 * Decides which versions a flush or compaction keeps. It gets all versions in order:
 *
 *   of a fenced bucket                         dropped
 *   not the newest of its key                  dropped, unless reads are possible between its stamp and that of the
 *                                              version that overwrote it (retention.ts); then the following rules apply
 *   beyond the limits of a key's history       the first becomes a cut mark, which reads of the history do not pass;
 *                                              the rest are dropped, except those of read points
 *   tombstone, or an expired value             kept as a tombstone while another table may have an older version, which
 *                                              would become visible again, or while reads before it are possible, for
 *                                              which this job keeps older versions; otherwise dropped
 *   any other                                  kept
 *
 * An expired value becomes a tombstone instead of being dropped for the same reason. One job, one thread.
 */
import { isPageSpace, isUserBucket } from "../../../core/companions.ts";
import { SYSTEM_BUCKET } from "../../../core/ids.ts";
import { isAbove, type Stamp, stampMs } from "../../../core/stamp.ts";
import { isCommitKey } from "../../../record/system/commit-format.ts";
import { type VersionCursor, VersionKind } from "../../../record/version.ts";
import type { DropRule } from "./job.ts";
import { CUT_MARK_EXPIRY, isCutMark, isAtReadPoint, isReadBefore } from "../../sstable/retention.ts";
import { RunningKey } from "../../sstable/running-key.ts";

export type Fate = "drop" | "keep" | "bury" | "cut";
export type JudgedVersion = Pick<VersionCursor, "bucket" | "key" | "stampHigh" | "stampLow" | "kind" | "expiryMs">;

/**
 * Limits of the history of one key, also for the archive. Its versions share a block, which is built and read as a
 * whole.
 */
const KEY_VERSIONS_MAX = 100_000;
const KEY_HISTORY_BYTES_MAX = 64 * 1024 * 1024;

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
  #historyStart: Stamp | null = null;
  #expireBeforeMs = 0;
  /** The number of versions that the history keeps of the current key. */
  #historyCount = 0;
  #historyBytes = 0;
  #isCut = false;

  constructor(rule: DropRule, olderElsewhere: OlderElsewhere) {
    this.#rule = rule;
    this.#olderElsewhere = olderElsewhere;
  }

  /** Decides about the current version. "bury" and "cut": keep it as a tombstone with the same stamp. */
  fateOf(version: JudgedVersion): Fate {
    const bucket = version.bucket;
    if (bucket !== this.#bucket) this.#enter(bucket);
    if (this.#isFenced) return "drop";
    const { stampHigh, stampLow } = version;
    const isNewest = this.#key.moveTo(bucket, version.key) !== 0;
    if (isNewest) {
      this.#historyCount = 0;
      this.#historyBytes = 0;
      this.#isCut = false;
    }
    const fate = isNewest ? "keep" : this.#fateOfReplaced(version);
    this.#stampHigh = stampHigh;
    this.#stampLow = stampLow;
    if (fate !== "keep") return fate;
    const expiryMs = version.expiryMs;
    const hasExpired = expiryMs !== 0 && expiryMs <= this.#expireBeforeMs;
    if (version.kind !== VersionKind.tombstone && !hasExpired) return "keep";
    const stamp = { high: stampHigh, low: stampLow };
    if (isReadBefore(this.#rule.retention, stamp) || this.#isInHistory(stamp)) return "bury";
    const tableKey = this.#key.view();
    return this.#olderElsewhere(tableKey, stampHigh, stampLow) ? "bury" : "drop";
  }

  /** Counts the key and value of a version that was not dropped. */
  noteKept(byteCount: number): void {
    this.#historyBytes += byteCount;
  }

  #enter(bucket: number): void {
    const { expireBeforeMs, retention } = this.#rule;
    this.#bucket = bucket;
    this.#isFenced = this.#rule.fenced(bucket);
    this.#historyStart = retention.histories?.get(bucket) ?? null;
    this.#expireBeforeMs =
      this.#historyStart === null ? expireBeforeMs : Math.min(expireBeforeMs, stampMs(this.#historyStart));
  }

  #fateOfReplaced(version: JudgedVersion): Fate {
    const newer = { high: this.#stampHigh, low: this.#stampLow };
    const { readPoints, from } = this.#rule.retention;
    const isRead = isAtReadPoint(readPoints, { high: version.stampHigh, low: version.stampLow }, newer);
    const isArchived = from !== null && isAbove(newer, from) && hasPast(version);
    if (!isRead && (this.#isCut || !(isArchived || this.#isInHistory(newer)))) return "drop";
    // The archive reads between two snapshots, so each such span needs its own mark.
    if (isArchived) this.#isCut = false;
    this.#historyCount += 1;
    const isTooLong = this.#historyCount > KEY_VERSIONS_MAX || this.#historyBytes > KEY_HISTORY_BYTES_MAX;
    if (!isCutMark(version) && (isRead || !isTooLong)) return "keep";
    this.#isCut = true;
    return "cut";
  }

  #isInHistory(stamp: Stamp): boolean {
    return this.#historyStart !== null && isAbove(stamp, this.#historyStart);
  }
}

/** Sessions, feeds and the records of commits are rewritten all the time, and the archive reads none of them. */
function hasPast({ bucket, key }: JudgedVersion): boolean {
  return bucket === SYSTEM_BUCKET ? !isCommitKey(key) : isUserBucket(bucket) || isPageSpace(bucket);
}

/** The expiry of the tombstone that takes the place of a version. */
export function tombstoneExpiry(fate: "bury" | "cut"): number {
  return fate === "cut" ? CUT_MARK_EXPIRY : 0;
}
