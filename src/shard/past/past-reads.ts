/**
 * Answers reads at a pinned moment or in the history of a bucket. Each read is one bounded step that first checks that
 * its moment is kept, and holds nothing afterwards. Keys expire by the time of the moment. Shard thread.
 */
import { PAST_PAGE, type PastEntry, type PastPage, type PastQuery } from "../../bridge/past-read-format.ts";
import { unreachable } from "../../core/assert.ts";
import { EMPTY_BYTES, equalBytes } from "../../core/bytes/bytes.ts";
import { isAbove, type Stamp, stampMs, stampOf } from "../../core/stamp.ts";
import { encodeWhole } from "../../core/bytes/message-fields.ts";
import { errorResult, NIL, type Result, stampedResult, writtenResult } from "../../record/result.ts";
import {
  isCollection,
  isVisible,
  keyTypeOf,
  kindOfType,
  leapAtTimes,
  type VersionCursor,
} from "../../record/version.ts";
import { isCutMark } from "../../engine/sstable/retention.ts";
import { meteredPages } from "../collection-versions.ts";
import { FENCED, type Fences } from "../store/fences.ts";
import { keyRange } from "../store/key-range.ts";
import type { VersionStore } from "../store/version-store.ts";
import { VersionWalk } from "./version-walk.ts";
import { withKeyType } from "../../core/key-types.ts";
import { willCopy } from "../../core/read-meter.ts";
import { pageSpaceOf } from "../../core/companions.ts";
import { describe, type Found, readCollection } from "../../keys/collections/reading.ts";
import type { PageReader } from "../../keys/collections/versions.ts";
import { pageKey } from "../../record/collections/page-format.ts";
import { keyExpiryOf } from "../../record/collections/field-expiry-format.ts";

/** Moves of the cursor after which a step takes no further key: about a millisecond. */
const STEP_COST = 4096;
/** Comparing so many bytes of values costs as much as a move. */
const MOVE_BYTES = 256;
/** A shorter value is copied for a comparison without a reservation. */
const COMPARED_BYTES_FREE = 4096;
/** Estimate of an encoded entry besides its key and value. */
const ENTRY_BYTES = 32;

export const MOMENT_GONE = errorResult(
  "HISTORY_GONE",
  "the snapshot is no longer kept: it was released, its lease or snapshotAgeMs has passed, or its node was restarted",
);
const NO_HISTORY = errorResult("HISTORY_GONE", "the bucket keeps no history; give it the setting `history`");
const NOT_REACHED = errorResult("UNAVAILABLE", "the shard's log has not reached that moment");

type Query<Kind> = Extract<PastQuery, { readonly kind: Kind }>;
type Point = Pick<Query<"get">, "stamp" | "isPinned">;

export interface ReadState {
  readonly store: VersionStore;
  readonly fences: Fences;
  readonly valueBytesMax: number;
  readonly applied: Stamp;
  /** Not before the applied stamp. */
  readonly nowMs: number;
}

/** Throws CORRUPTION, HISTORY_GONE, INVALID_ARGUMENT. */
export function answerPast(state: ReadState, bucket: number, query: PastQuery): Result {
  const { store, applied, nowMs } = state;
  const refusal = refusalOf(state, bucket, query);
  if (refusal !== null) return refusal;
  switch (query.kind) {
    case "reach":
      return writtenResult(applied);
    case "get":
      return get(store, bucket, query.key, query, query.metadataOnly);
    case "call":
      return call(state, bucket, query);
    case "scan":
      return pageResult(scan(store, bucket, query));
    case "count":
      return pageResult(count(store, bucket, query));
    case "versions":
      return pageResult(versions(store, bucket, query, store.settings.historyStart(bucket, nowMs)!));
    default:
      return unreachable(query);
  }
}

function refusalOf({ store, fences, applied, nowMs }: ReadState, bucket: number, query: PastQuery): Result | null {
  if ("isPinned" in query && query.isPinned) {
    const isDropped = fences.has(bucket) && !store.pins.holdsFenced(bucket);
    return store.pins.has(query.stamp, nowMs) && !isDropped ? null : MOMENT_GONE;
  }
  if (fences.has(bucket)) return FENCED;
  const start = store.settings.historyStart(bucket, nowMs);
  if (start === null) return NO_HISTORY;
  if (query.kind === "versions") return null;
  if (isAbove(start, (query.kind === "scan" ? query.since : null) ?? query.stamp)) {
    const begin = new Date(stampMs(start)).toISOString();
    return errorResult("HISTORY_GONE", `that moment is not kept: the history of the bucket begins at ${begin}`);
  }
  return query.kind !== "reach" && isAbove(query.stamp, applied) ? NOT_REACHED : null;
}

/** A collection comes with its head. */
function get(store: VersionStore, bucket: number, key: Uint8Array, point: Point, metadataOnly: boolean): Result {
  const found = versionAt(store, bucket, key, point);
  if (found === null) return NIL;
  if (isCollection(found.kind)) return describe(found, metadataOnly);
  if (!metadataOnly) willCopy(found.valueEnd - found.valueStart);
  return stampedResult(found, metadataOnly ? EMPTY_BYTES : found.valueBytes.slice(found.valueStart, found.valueEnd));
}

function call({ store, valueBytesMax }: ReadState, bucket: number, query: Query<"call">): Result {
  const found = versionAt(store, bucket, query.key, query);
  if (found === null || !isCollection(found.kind)) return get(store, bucket, query.key, query, false);
  const pages = meteredPages(found, pagesAt(store, bucket, query, valueBytesMax));
  return readCollection(found, { metadataOnly: false, query: query.call }, pages);
}

/** Pages have the stamp of the head that wrote them, and are kept as long as the bucket's keys. */
export function pagesAt(store: VersionStore, bucket: number, point: Point, valueBytesMax: number): PageReader {
  const find = (id: string, number: number) => versionAt(store, pageSpaceOf(bucket), pageKey(id, number), point);
  return { clockMs: stampMs(point.stamp), valueBytesMax, lendsBytes: false, find };
}

/** The visible version, valid until the next look-up. A look-up would not notice a cut history, so that is walked. */
function versionAt(store: VersionStore, bucket: number, key: Uint8Array, { stamp, isPinned }: Point): Found | null {
  if (isPinned) {
    const isFound = store.findAsOf(bucket, key, stamp);
    return isFound && isVisibleAt(store, stamp) ? store : null;
  }
  using walk = walkOfKey(store, bucket, key);
  if (!walk.nextKey() || !walk.descendTo(stamp, false) || !isVisibleAt(walk.cursor, stamp)) return null;
  const { kind, stampHigh, stampLow, expiryMs, value } = walk.cursor;
  return { kind, stampHigh, stampLow, expiryMs, valueBytes: value, valueStart: 0, valueEnd: value.length };
}

function scan(store: VersionStore, bucket: number, query: Query<"scan">): PastPage {
  const { prefix, lower, upper, stamp, since, isPinned, keysOnly } = query;
  const visibleAt = since === null ? { stamp, nowMs: stampMs(stamp) } : null;
  using walk = new VersionWalk(store, keyRange(bucket, prefix, lower, upper), query.isReverse, visibleAt);
  const page = new FillingPage(query);
  const timer = store.beginStep();
  let passed: Uint8Array | null = null;
  while (walk.nextKey()) {
    if (passed !== null && (walk.cost > STEP_COST || timer.isOver())) return page.end(passed);
    let entry: PastEntry | null = null;
    if (walk.descendTo(stamp, isPinned)) {
      if (since !== null) entry = difference(walk, since, stamp, keysOnly);
      else if (isVisibleAt(walk.cursor, stamp)) entry = entryAt(walk, keysOnly);
    }
    if (entry !== null && !page.add(entry)) return page.end(passed);
    passed = walk.key;
  }
  return page.end(null);
}

/** The walk is at the key's version as of `to`. Null if value and expiry are the same at both moments. */
function difference(walk: VersionWalk, from: Stamp, to: Stamp, keysOnly: boolean): PastEntry | null {
  const { cursor } = walk;
  const isThere = isVisibleAt(cursor, to);
  if (isThere && !isAbove(stampOf(cursor), from)) return null;
  const after = isThere ? entryAt(walk, false) : removalAt(walk);
  // Every change of a collection changes its head.
  const seen = after.keyType === undefined ? after.value : cursor.value;
  if (seen.length > COMPARED_BYTES_FREE) willCopy(seen.length, 2 * seen.length);
  const value = seen.slice();
  const wasThere = walk.descendTo(from, false) && isVisibleAt(cursor, from);
  if (!isThere) return wasThere ? withKeyType(after, keyTypeOf(cursor.kind)) : null;
  walk.cost += value.length / MOVE_BYTES;
  const isAlike =
    wasThere && cursor.kind === kindOfType(after.keyType) && keyExpiryOf(cursor, () => cursor.value) === after.expiryMs;
  if (isAlike && equalBytes(cursor.value, value)) return null;
  return {
    ...after,
    value: keysOnly || after.keyType !== undefined ? EMPTY_BYTES : value,
    change: wasThere ? "changed" : "added",
  };
}

function count(
  store: VersionStore,
  bucket: number,
  { prefix, lower, upper, stamp, isPinned }: Query<"count">,
): PastPage {
  using walk = new VersionWalk(store, keyRange(bucket, prefix, lower, upper), false, { stamp, nowMs: stampMs(stamp) });
  const timer = store.beginStep();
  let found = 0;
  while (walk.nextKey()) {
    if (walk.descendTo(stamp, isPinned) && isVisibleAt(walk.cursor, stamp)) found += 1;
    if (walk.cost > STEP_COST || timer.isOver()) return { entries: [], count: found, next: walk.key };
  }
  return { entries: [], count: found, next: null };
}

/** The versions written after `start`, and the value that the key had then. Older ones may be there, but with gaps. */
function versions(store: VersionStore, bucket: number, query: Query<"versions">, start: Stamp): PastPage {
  using walk = walkOfKey(store, bucket, query.key);
  const { cursor } = walk;
  const page = new FillingPage(query);
  if (!walk.nextKey()) return page.end(null);
  const skippedAbove = query.before !== null && isAbove(start, query.before) ? start : query.before;
  for (let stepCount = 0; walk.isOnKey; walk.next()) {
    if (skippedAbove !== null) leapAtTimes(cursor, skippedAbove, stepCount++);
    if (isCutMark(cursor)) break;
    const stamp = stampOf(cursor);
    const isLast = !isAbove(stamp, start);
    const isValue = isVisibleAt(cursor, isLast ? start : stamp);
    const isWanted = (query.before === null || isAbove(query.before, stamp)) && (isValue || !isLast);
    if (isWanted && !page.add(isValue ? entryAt(walk, false) : removalAt(walk))) return page.end(walk.key);
    if (isLast) break;
  }
  return page.end(null);
}

class FillingPage {
  readonly #entries: PastEntry[] = [];
  readonly #entriesMax: number;
  #leftBytes: number;

  constructor({ entriesMax, bytesMax }: Query<"scan" | "versions">) {
    this.#entriesMax = entriesMax;
    this.#leftBytes = bytesMax;
  }

  /** Copies the entry's value. False if the entry does not fit; the first one always does. */
  add(entry: PastEntry): boolean {
    const { length } = this.#entries;
    this.#leftBytes -= entry.key.length + entry.value.length;
    if (length > 0 && (length >= this.#entriesMax || this.#leftBytes < 0)) return false;
    willCopy(entry.key.length + entry.value.length + ENTRY_BYTES, Math.max(ENTRY_BYTES, this.#leftBytes));
    this.#entries.push({ ...entry, value: entry.value.slice() });
    return true;
  }

  end(next: Uint8Array | null): PastPage {
    return { entries: this.#entries, count: this.#entries.length, next };
  }
}

function walkOfKey(store: VersionStore, bucket: number, key: Uint8Array): VersionWalk {
  return new VersionWalk(store, keyRange(bucket, key, null, { key, isInclusive: true }), false);
}

function isVisibleAt({ kind, expiryMs }: Pick<VersionCursor, "kind" | "expiryMs">, stamp: Stamp): boolean {
  return isVisible(kind, expiryMs, stampMs(stamp));
}

/** Its value is valid until the walk moves. */
function entryAt({ key, cursor }: VersionWalk, keysOnly: boolean): PastEntry {
  const keyType = keyTypeOf(cursor.kind);
  const value = keysOnly || keyType !== undefined ? EMPTY_BYTES : cursor.value;
  const expiryMs = keyExpiryOf(cursor, () => cursor.value);
  return withKeyType({ key, expiryMs, value, stamp: stampOf(cursor), change: null }, keyType);
}

function removalAt({ key, cursor }: VersionWalk): PastEntry {
  return { key, expiryMs: 0, value: EMPTY_BYTES, stamp: stampOf(cursor), change: "deleted" };
}

function pageResult(page: PastPage): Result {
  const byteCount = page.entries.reduce(
    (sum, { key, value }) => sum + key.length + value.length + ENTRY_BYTES,
    ENTRY_BYTES,
  );
  return { kind: "bytes", bytes: encodeWhole(PAST_PAGE, page, byteCount) };
}
