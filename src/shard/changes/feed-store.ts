/** Look-ups in the feeds of a shard (record/feed-format.ts). They throw CORRUPTION at damage. Shard thread. */
import { ByteReader } from "../../core/bytes/byte-reader.ts";
import { murmur3 } from "../../core/bytes/murmur3.ts";
import { COMPANIONS, companionId } from "../../core/companions.ts";
import type { Stamp } from "../../core/stamp.ts";
import { HEAD_KEY } from "../../record/feed-format.ts";
import { isVisible } from "../../record/version.ts";
import type { VersionStore } from "../store/version-store.ts";

const READER = new ByteReader("CORRUPTION", "a change feed");

/** A reader over the value, valid until the next call; null if there is none. The store describes the version. */
export function findInFeed(store: VersionStore, bucket: number, key: Uint8Array, nowMs: number): ByteReader | null {
  const feed = companionId(COMPANIONS.feed, bucket);
  const isFound = store.find(feed, key, 0, key.length, murmur3(key, 0, key.length, feed));
  if (!isFound || !isVisible(store.kind, store.expiryMs, nowMs)) return null;
  return READER.over(store.valueBytes, store.valueStart, store.valueEnd);
}

/** The sequence of the last change; 0 if there was none. */
export function headOf(store: VersionStore, bucket: number): number {
  return findInFeed(store, bucket, HEAD_KEY, 0)?.u64() ?? 0;
}

/** Identifies a feed by the stamp at which it was switched on. */
export function epochOf({ high, low }: Stamp): number {
  return (high ^ low) >>> 0;
}
