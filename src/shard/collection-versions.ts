/** Reads and writes the heads and pages of collections in a shard's store. Shard thread. */
import { assert } from "../core/assert.ts";
import { murmur3 } from "../core/bytes/murmur3.ts";
import { pageSpaceOf } from "../core/companions.ts";
import { willCopy } from "../core/read-meter.ts";
import type { Stamp } from "../core/stamp.ts";
import { KEYS_AHEAD_MAX, KeysAhead } from "../engine/memtable/memtable.ts";
import { NewVersion } from "../engine/memtable/new-version.ts";
import type { Found } from "../keys/collections/reading.ts";
import { lentValue, type PageReader, type ValueBytes } from "../keys/collections/versions.ts";
import { collectionBytes, idOf } from "../record/collections/head-format.ts";
import { PAGE_KEY_BYTES, renumberPageKey, writePageKey } from "../record/collections/page-format.ts";
import type { Patch } from "../record/collections/patch-format.ts";
import { copiedValue, VersionKind } from "../record/version.ts";
import type { ShardVersion } from "./store/open-versions.ts";
import type { VersionStore } from "./store/version-store.ts";
import { announceLeaves } from "./announce/announce-keys.ts";

/** A command that exceeds its reservation asks for this much more, unless the collection is smaller. */
const PART_BYTES = 16 * 1024 * 1024;

/** One set for the thread. */
const KEY = new Uint8Array(PAGE_KEY_BYTES);
const PAGE: ShardVersion = new NewVersion();
const AHEAD = new KeysAhead();

/** A page with its revision, or null. Throws CORRUPTION. */
export function storedPage(store: VersionStore, bucket: number, id: string, number: number): Uint8Array | null {
  const page = findPage(store, bucket, id, number);
  return page && copiedValue(page);
}

/** Like `storedPage`, as `lentVersion` gives it. */
export function lentPage(store: VersionStore, bucket: number, id: string, number: number): Uint8Array | null {
  return findPage(store, bucket, id, number) && lentVersion(store);
}

/** The value found last. One in a memtable is not copied, and is valid until the deferred versions are written. */
export function lentVersion(store: VersionStore): Uint8Array {
  return store.isInMemtable ? lentValue(store) : copiedValue(store);
}

function findPage(store: VersionStore, bucket: number, id: string, number: number, asOf?: Stamp): ValueBytes | null {
  const space = pageSpaceOf(bucket);
  writePageKey(id, number, KEY);
  const isFound = asOf === undefined ? store.findKey(space, KEY) : store.findAsOf(space, KEY, asOf);
  return isFound && store.kind !== VersionKind.tombstone ? store : null;
}

export function pageReader(
  store: VersionStore,
  bucket: number,
  clockMs: number,
  valueBytesMax: number,
  asOf?: Stamp,
): PageReader {
  return {
    clockMs,
    valueBytesMax,
    lendsBytes: false,
    find: (id, number) => findPage(store, bucket, id, number, asOf),
    announceLeaves: (id, span) => announceLeaves(store, bucket, id, span),
  };
}

/** The pages of the collection with this head, which count towards the reservation of a read. */
export function meteredPages(head: Found, pages: PageReader): PageReader {
  const wholeBytes = collectionBytes(head.valueBytes, head.valueStart);
  let readBytes = 0;
  const find: PageReader["find"] = (id, number) => {
    const page = pages.find(id, number);
    const byteCount = page === null ? 0 : page.valueEnd - page.valueStart;
    readBytes += byteCount;
    // The command may need the whole collection, or only a part of a huge one.
    willCopy(byteCount, Math.max(readBytes, Math.min(wholeBytes, PART_BYTES)));
    return page;
  };
  return {
    clockMs: pages.clockMs,
    valueBytesMax: pages.valueBytesMax,
    lendsBytes: pages.lendsBytes,
    find,
    announceLeaves: pages.announceLeaves,
  };
}

/**
 * `head` has its key and stamp. The caller has checked the room for all versions, so they enter one memtable.
 * The head comes last, because main can tell a page that is newer than a head, but not one that is too old.
 */
export function writePatch(store: VersionStore, head: ShardVersion, patch: Patch, expiryMs: number): void {
  const { value, pages } = patch;
  if (pages === null) return writeHead(store, head, patch, expiryMs);
  store.pages.note(true);
  store.insertTogether(() => {
    const [space, id] = [pageSpaceOf(head.bucket), idOf(value)];
    PAGE.setStamp(head.stampHigh, head.stampLow, head.origin);
    for (const [number, page] of pages) {
      writePageKey(id, number, KEY);
      setBytes(PAGE.setKey(space, KEY, 0, KEY.length, murmur3(KEY, 0, KEY.length, space)), page, 0);
      assert(store.write(PAGE), "the caller has checked that there is room");
    }
    writeHead(store, head, patch, expiryMs);
  });
}

/** A page of an open collection, with the last command that wrote it. Null bytes delete it. */
export interface WrittenPage {
  readonly number: number;
  readonly bytes: Uint8Array | null;
  readonly writer: Pick<ShardVersion, "stampHigh" | "stampLow" | "origin">;
}

/** Inserts the pages of an open collection. Their waits for memory overlap. */
export function insertPages(store: VersionStore, bucket: number, id: string, pages: readonly WrittenPage[]): void {
  const space = pageSpaceOf(bucket);
  store.pages.note(true);
  writePageKey(id, 0, KEY);
  for (let first = 0; first < pages.length; first += KEYS_AHEAD_MAX) {
    AHEAD.count = Math.min(KEYS_AHEAD_MAX, pages.length - first);
    for (let i = 0; i < AHEAD.count; i++) {
      renumberPageKey(pages[first + i]!.number, KEY);
      AHEAD.hashes[i] = murmur3(KEY, 0, KEY.length, space);
    }
    store.active.warm(AHEAD);
    for (let i = 0; i < AHEAD.count; i++) {
      const { number, bytes, writer } = pages[first + i]!;
      renumberPageKey(number, KEY);
      setBytes(PAGE.setKey(space, KEY, 0, KEY.length, AHEAD.hashes[i]!), bytes, 0);
      store.insertDeferred(PAGE.setStamp(writer.stampHigh, writer.stampLow, writer.origin));
    }
  }
}

function writeHead(store: VersionStore, head: ShardVersion, { kind, cause, events, value }: Patch, expiryMs: number) {
  setBytes(head, kind === VersionKind.tombstone ? null : value, expiryMs);
  head.kind = kind;
  head.cause = cause;
  head.events = events;
  assert(store.write(head), "the caller has checked that there is room");
}

function setBytes(version: ShardVersion, bytes: Uint8Array | null, expiryMs: number): void {
  if (bytes === null) version.setTombstone();
  else version.setValue(bytes, 0, bytes.length, expiryMs);
}
