/**
 * Which overwritten versions may still be read. A read at stamp S gets the newest version not above S. So a version is
 * read at stamps from its own up to that of the version that overwrote it. Plain values, which a job can take to
 * another thread; any thread.
 */
import { at } from "../../core/assert.ts";
import { isAbove, type Stamp } from "../../core/stamp.ts";
import { type VersionCursor, VersionKind } from "../../record/version.ts";

export interface Retention {
  /** The stamps of snapshots, ascending. */
  readonly readPoints: readonly Stamp[];
  /** Reads are possible at every moment from this stamp on; null: only at snapshots and now. */
  readonly from: Stamp | null;
  /** The same for each bucket that has a history. */
  readonly histories?: ReadonlyMap<number, Stamp>;
}

/** Whether a snapshot shows a version that a newer one has replaced. */
export function isAtReadPoint(readPoints: readonly Stamp[], version: Stamp, newer: Stamp): boolean {
  let low = 0;
  let high = readPoints.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (isAbove(version, at(readPoints, middle))) low = middle + 1;
    else high = middle;
  }
  return low < readPoints.length && isAbove(newer, at(readPoints, low));
}

/** Whether reads are possible at a moment before the stamp. */
export function isReadBefore(retention: Retention, stamp: Stamp): boolean {
  const { readPoints, from } = retention;
  const oldest = readPoints[0];
  return (from !== null && isAbove(stamp, from)) || (oldest !== undefined && isAbove(stamp, oldest));
}

/** A tombstone with this expiry marks the place where the history of a key was cut off. Other tombstones have none. */
export const CUT_MARK_EXPIRY = 1;

export function isCutMark(version: Pick<VersionCursor, "kind" | "expiryMs">): boolean {
  return version.expiryMs === CUT_MARK_EXPIRY && version.kind === VersionKind.tombstone;
}
