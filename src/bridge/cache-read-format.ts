/**
 * The answer to the read `cache`. It stays within one node, so its bytes may change with any release. Any thread.
 *
 *   a sampled key     u32 hash, u32 high, u32 low of its stamp
 *   an evictable key  blob key, u32 high, u32 low of its stamp, u32 bytes of its value
 */
import type { CacheLimit } from "../core/bucket-settings.ts";
import { blob, flag, nullable, record, u64, type ValueOf } from "../core/bytes/message-fields.ts";

export const SAMPLED_KEY_BYTES = 12;
export const STAMP_BYTES = 8;

const AMOUNT = record({ byteCount: u64, keyCount: u64 });

export const CACHE_REPORT = record({
  /** False until the first count has ended. Then the other fields are empty or too low. */
  isCounted: flag,
  /** The shard's part of the bucket, and the part of that which the policy never evicts. */
  size: AMOUNT,
  pinned: AMOUNT,
  /** A uniform sample of the evictable keys of the whole bucket. Empty if no keys were asked for. */
  sample: blob,
  /** Evictable keys in their order, and the key at which the next page begins; null at the end of the bucket. */
  keys: blob,
  next: nullable(blob),
});
export type CacheReport = ValueOf<typeof CACHE_REPORT>;

/** The fields of the read that select its keys: those with an expiry, and of these the ones that expire first. */
export function policyOf(evict: CacheLimit["evict"]): { onlyExpiring: boolean; onlyNearest: boolean } {
  return { onlyExpiring: evict !== "lru", onlyNearest: evict === "nearestExpiry" };
}
