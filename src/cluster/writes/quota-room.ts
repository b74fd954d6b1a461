/**
 * A leader judges a commit as a whole, by the size of its bucket before it. So the writes of several clients may be
 * merged only as long as none of them can be the one that reaches a quota. Main thread only.
 */
import { refusingBytes, refusingKeys } from "../../core/bucket-settings.ts";
import { shardsOf } from "../../core/token-table.ts";
import type { BucketRef } from "../api/request.ts";
import type { Amount } from "./bucket-usage.ts";

/** A node that does not know the size of a shard merges this share of its limit, and may exceed it by as much. */
const UNKNOWN_SHARE = 1 / 64;

interface RoomLane {
  readonly group: { readonly admission: { roomOf(bucket: number): Amount | null } | null };
}

/** Merged writes must add less than this. Infinite for a bucket without a quota. */
export function mergeableGrowth(lanes: readonly RoomLane[], bucket: BucketRef): Amount {
  const shareOf = (limit: number): number => (limit === 0 ? Infinity : (UNKNOWN_SHARE * limit) / bucket.width);
  const { id, settings } = bucket;
  const unknown = { byteCount: shareOf(refusingBytes(settings)), keyCount: shareOf(refusingKeys(settings)) };
  const least = { byteCount: Infinity, keyCount: Infinity };
  for (const shard of shardsOf(bucket)) {
    const { byteCount, keyCount } = lanes[shard]?.group.admission?.roomOf(id) ?? unknown;
    least.byteCount = Math.min(least.byteCount, byteCount);
    least.keyCount = Math.min(least.keyCount, keyCount);
  }
  return least;
}
