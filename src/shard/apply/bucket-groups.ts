/**
 * Chooses the shard of a new bucket with a group. Shard 0 does that while it applies the creation, so concurrent
 * creations on different nodes agree. A group has no record of its own: it consists of the buckets that name it. Shard
 * thread.
 */
import { text, utf8 } from "../../core/bytes/bytes.ts";
import { isRecord } from "../../core/given-options.ts";
import { SYSTEM_BUCKET } from "../../core/ids.ts";
import { MAX_STAMP } from "../../core/stamp.ts";
import { BUCKET_PREFIX, type BucketEntry, decodeBucketEntry } from "../../record/system/catalog-format.ts";
import { ShardIterator } from "../reads/shard-iterator.ts";
import { keyRange } from "../store/key-range.ts";
import type { VersionStore } from "../store/version-store.ts";

/**
 * Returns the profile with the shard of its group, or unchanged if it has no group or begins one. A successor in the
 * same group keeps the rank of the bucket that it replaces. Otherwise the oldest bucket would change during a restore,
 * which would leave a group apart that lay apart before.
 */
export function placedInGroup<Given>(store: VersionStore, profile: Given, replaced?: BucketEntry): Given {
  const group = isRecord(profile) ? profile["group"] : undefined;
  if (typeof group !== "string" || group === "") return profile;
  const oldest = oldestOf(store, group);
  if (oldest === null) return profile;
  const rank = replaced?.profile?.group === group && { groupRank: rankOf(replaced) };
  return { ...profile, shard: oldest.profile.shard, ...rank };
}

/** A bucket that a move has spread has no shard to offer, so it does not count. */
function oldestOf(store: VersionStore, group: string): BucketEntry | null {
  const range = keyRange(SYSTEM_BUCKET, utf8(BUCKET_PREFIX), null, null);
  using records = new ShardIterator(store, range, { stamp: MAX_STAMP, nowMs: 0 }, () => undefined);
  let oldest: BucketEntry | null = null;
  for (records.first(); records.valid; records.next()) {
    const entry = decodeBucketEntry(text(records.key).slice(BUCKET_PREFIX.length), records.value)!;
    if (entry.profile?.group !== group || typeof entry.profile.shard !== "number") continue;
    if (oldest === null || rankOf(entry) < rankOf(oldest)) oldest = entry;
  }
  return oldest;
}

function rankOf({ seed, profile }: BucketEntry): number {
  return profile.groupRank ?? seed;
}
