/** Reads the feeds of a shard (record/feed-format.ts). Damage throws CORRUPTION. Shard thread. */

import type { ReadOf } from "../../bridge/read-request-format.ts";
import { ByteReader } from "../../core/bytes/byte-reader.ts";
import { ByteWriter } from "../../core/bytes/byte-writer.ts";
import { COMPANIONS, companionId } from "../../core/companions.ts";
import { hasPrefix } from "../../core/prefix-index.ts";
import { willCopy } from "../../core/read-meter.ts";
import { type Stamp, stampMilliseconds } from "../../core/stamp.ts";
import {
  ChangePart,
  changeKey,
  decodeChange,
  FEED_PAGE,
  HEAD_KEY,
  type NumberedChange,
} from "../../record/feed-format.ts";
import { errorResult, integerResult, NIL, type Result } from "../../record/result.ts";
import { isVisible } from "../../record/version.ts";
import type { VersionStore } from "../store/version-store.ts";

const READER = new ByteReader("CORRUPTION", "a change feed");

/** A reader over the value, valid until the next call; null if there is none. The store describes the version. */
export function findInFeed(store: VersionStore, bucket: number, key: Uint8Array, nowMs: number): ByteReader | null {
  const feed = companionId(COMPANIONS.feed, bucket);
  if (!store.findKey(feed, key) || !isVisible(store.kind, store.expiryMs, nowMs)) return null;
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

/** Throws CORRUPTION. */
export function readChangeTime(store: VersionStore, { bucket, sequence }: ReadOf<"changeTime">, nowMs: number): Result {
  const found = findInFeed(store, bucket, changeKey(sequence, ChangePart.record), nowMs);
  if (found === null) return NIL;
  const { stampHigh, stampLow } = decodeChange(found);
  return integerResult(stampMilliseconds(stampHigh, stampLow));
}

// Reads one bounded page of a feed, for a watch that begins or has fallen behind.

const EXAMINED_MAX = 1024;
const PAGE_BYTES = 256 * 1024;

const NO_FEED = errorResult("INVALID_ARGUMENT", "the bucket cannot be watched: its setting `changes` is off");
const GONE = errorResult("HISTORY_GONE", "the next changes are no longer kept; read the keys again and watch from now");

/** Throws CORRUPTION. */
export function readFeed(store: VersionStore, read: ReadOf<"feed">, nowMs: number): Result {
  const setting = store.settings.of(read.bucket);
  if (setting === undefined || setting.changesMs === 0) return NO_FEED;
  const { bucket, prefix, isExact, withPrevious } = read;
  const head = headOf(store, bucket);
  let through = read.after ?? head;
  const last = Math.min(head, through + EXAMINED_MAX);
  const apart = (part: number): Uint8Array | undefined => {
    const found = findInFeed(store, bucket, changeKey(through, part), nowMs);
    willCopy(found?.remaining ?? 0, PAGE_BYTES);
    return found?.raw(found.remaining).slice();
  };
  const changes: NumberedChange[] = [];
  const timer = store.beginStep();
  for (let byteCount = 0; through < last && byteCount < PAGE_BYTES && !timer.isOver(); ) {
    through += 1;
    const found = findInFeed(store, bucket, changeKey(through, ChangePart.record), nowMs);
    if (found === null) return GONE;
    const stored = decodeChange(found);
    if (!hasPrefix(stored.key, prefix) || (isExact && stored.key.length !== prefix.length)) continue;
    const key = stored.key.slice();
    const value = stored.value && (stored.isApart ? apart(ChangePart.value) : stored.value.slice());
    const old = withPrevious ? stored.previous : null;
    const previous = old && (stored.isApart ? apart(ChangePart.previous) : old.slice());
    if (value === undefined || previous === undefined) return GONE;
    changes.push({ sequence: through, change: { ...stored, isApart: false, key, value, previous } });
    byteCount += key.length + (value?.length ?? 0) + (previous?.length ?? 0);
  }
  const page = new ByteWriter();
  FEED_PAGE.write({ bucket, epoch: epochOf(setting.changesSince), head, through, changes }, page);
  return { kind: "bytes", bytes: page.written() };
}
