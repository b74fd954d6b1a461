/**
 * Reads one bounded page of a round of a move, and sorts its rows by their target shards. A round has the newest
 * version of each key between two pins. The first round has no earlier pin, and so needs no deletions.
 *
 * The pages of a collection go to the shard of their owner, which page 0 names. If a RENAME has changed that shard, all
 * pages go to the new one, and are deleted in the former one. Shard thread.
 */
import type { ReadOf } from "../../bridge/read-request-format.ts";
import { ByteWriter } from "../../core/bytes/byte-writer.ts";
import { bytesOfString, compareBytes, EMPTY_BYTES, equalBytes } from "../../core/bytes/bytes.ts";
import { encodeWhole } from "../../core/bytes/message-fields.ts";
import { pageSpaceOf } from "../../core/companions.ts";
import { compareStamps, type Stamp, stampMs, ZERO_STAMP } from "../../core/stamp.ts";
import { TokenTable } from "../../core/token-table.ts";
import { KEY_OVERHEAD_BYTES } from "../../keys/transaction-context.ts";
import {
  decodePageKey,
  OWNER_PAGE,
  PAGE_KEY_BYTES,
  PAGE_START,
  pageKey,
} from "../../record/collections/page-format.ts";
import type { Result } from "../../record/result.ts";
import { MOVED_PAGE, type Row, writeRow } from "../../record/system/arrival-format.ts";
import { isCollection, isVisible, leapAtTimes, type VersionCursor, VersionKind } from "../../record/version.ts";
import { headOf } from "../changes/feed-store.ts";
import { MOMENT_GONE } from "../past/past-reads.ts";
import { passKey } from "../store/key-range.ts";
import type { VersionStore } from "../store/version-store.ts";

/** The look-ups of the owners of one collection cost as much as so many visits of versions. */
const COLLECTION_COST = 16;
const PAGE_BYTES_MAX = 1024 * 1024;

/** One for the thread, because a ring takes long to make. */
let tokens = new TokenTable();

/** The target shards of a collection at the two pins; null if it has no pages then. */
interface Owners {
  readonly before: number | null;
  readonly now: number | null;
}

/** Throws CORRUPTION. */
export function answerMoveRead(store: VersionStore, read: ReadOf<"move">, nowMs: number): Result {
  const { bucket, stamp, since, isOfPages, pointsPerShard } = read;
  if (!store.pins.has(stamp, nowMs) || (since !== null && !store.pins.has(since, nowMs))) return MOMENT_GONE;
  store.undecided.checkBucket(isOfPages ? pageSpaceOf(bucket) : bucket);
  if (tokens.pointsPerShard !== pointsPerShard) tokens = new TokenTable(pointsPerShard);
  const walk = new RoundWalk(store, read);
  const next = isOfPages ? store.tree.verifying(() => walk.pages()) : walk.keys();
  return { kind: "bytes", bytes: encodeWhole(MOVED_PAGE, { batches: walk.batches.list(), next }) };
}

/** Whether the shard keeps any trace of a write to the bucket, even a tombstone. Throws CORRUPTION. */
export function isWritten(store: VersionStore, bucket: number): boolean {
  store.undecided.checkBucket(bucket);
  using cursor = store.cursor();
  cursor.seek(bucket, EMPTY_BYTES);
  return (cursor.valid && cursor.bucket === bucket) || headOf(store, bucket) > 0;
}

/** Each walk returns the key at which the next page begins, or null at the end. */
class RoundWalk {
  readonly batches: Batches;
  readonly #store: VersionStore;
  readonly #read: ReadOf<"move">;
  readonly #since: Stamp;
  readonly #space: number;
  #cost = 0;
  #hasVisited = false;

  constructor(store: VersionStore, read: ReadOf<"move">) {
    this.batches = new Batches(read.batchBytesMax);
    this.#store = store;
    this.#read = read;
    this.#since = read.since ?? ZERO_STAMP;
    this.#space = read.isOfPages ? pageSpaceOf(read.bucket) : read.bucket;
  }

  keys(): Uint8Array | null {
    using cursor = this.#store.cursor({ bucket: this.#space, prefix: EMPTY_BYTES, newerThan: this.#since });
    return this.#walk(cursor, (key) => {
      const row = this.#rowAt(cursor, key, this.#since);
      if (row === null || (row.kind === VersionKind.tombstone && this.#read.since === null)) return true;
      return this.batches.add(this.#targetOf(key), row);
    });
  }

  pages(): Uint8Array | null {
    const { from } = this.#read;
    let id = from.length === PAGE_KEY_BYTES ? decodePageKey(from).id : "";
    let owners = id === "" ? { before: null, now: null } : this.#ownersOf(id);
    if (isRenamed(owners)) return this.#allPages(id, owners);
    using cursor = this.#store.cursor({ bucket: this.#space, prefix: EMPTY_BYTES, newerThan: this.#since });
    return this.#walk(cursor, (key) => {
      if (decodePageKey(key).id !== id) {
        id = decodePageKey(key).id;
        owners = this.#ownersOf(id);
        // A RENAME has rewritten page 0, so this key is the first of the collection. The next read takes it.
        if (isRenamed(owners)) return false;
      }
      const row = this.#rowAt(cursor, key, this.#since);
      const target = row?.kind === VersionKind.tombstone ? owners.before : owners.now;
      return row === null || target === null || this.batches.add(target, row);
    });
  }

  #allPages(id: string, { before, now }: Owners): Uint8Array {
    const end = bytesOfString(`${id}\xff`);
    using cursor = this.#store.cursor({ bucket: this.#space, prefix: bytesOfString(id) });
    const next = this.#walk(cursor, (key) => {
      if (compareBytes(key, end) > 0) return false;
      const row = this.#rowAt(cursor, key, ZERO_STAMP);
      if (row === null) return true;
      if (!this.batches.fits(before!, key.length) || !this.batches.fits(now!, key.length + row.value.length))
        return false;
      this.batches.append(before!, deletionOf(row));
      if (row.kind !== VersionKind.tombstone) this.batches.append(now!, row);
      return true;
    });
    return next === null || compareBytes(next, end) > 0 ? end : next;
  }

  /** `visit` gets each key while the cursor is at its newest version. It returns false to end the page before it. */
  #walk(cursor: VersionCursor, visit: (key: Uint8Array) => boolean): Uint8Array | null {
    const space = this.#space;
    const timer = this.#store.beginStep();
    cursor.seek(space, this.#read.from);
    while (cursor.valid && cursor.bucket === space) {
      const key = cursor.key.slice();
      if ((this.#hasVisited && (this.#cost >= this.#read.visitsMax || timer.isOver())) || !visit(key)) return key;
      this.#hasVisited = true;
      this.#cost += this.#isAt(cursor, key) ? passKey(cursor, space, key) : 1;
    }
    return null;
  }

  /** The key's version at the pin, if it is above `since`. An expired value is a deletion. The row is a view. */
  #rowAt(cursor: VersionCursor, key: Uint8Array, since: Stamp): Row | null {
    const { stamp } = this.#read;
    for (let stepCount = 0; isAbove(cursor, stamp); this.#cost++) {
      leapAtTimes(cursor, stamp, stepCount++);
      cursor.next();
      if (!this.#isAt(cursor, key)) return null;
    }
    if (!isAbove(cursor, since)) return null;
    const { kind, stampHigh, stampLow, expiryMs } = cursor;
    if (!isVisible(kind, expiryMs, stampMs(stamp))) return deletionOf({ key, stampHigh, stampLow });
    const { value } = cursor;
    return { kind: isCollection(kind) ? kind : VersionKind.value, stampHigh, stampLow, expiryMs, key, value };
  }

  #isAt(cursor: VersionCursor, key: Uint8Array): boolean {
    return cursor.valid && cursor.bucket === this.#space && equalBytes(cursor.key, key);
  }

  #ownersOf(id: string): Owners {
    const { stamp, since } = this.#read;
    const store = this.#store;
    const targetAt = (asOf: Stamp): number | null => {
      if (!store.findAsOf(this.#space, pageKey(id, OWNER_PAGE), asOf) || store.kind === VersionKind.tombstone)
        return null;
      return this.#targetOf(store.valueBytes.subarray(store.valueStart + PAGE_START, store.valueEnd));
    };
    this.#cost += COLLECTION_COST;
    return { before: since && targetAt(since), now: targetAt(stamp) };
  }

  #targetOf(key: Uint8Array): number {
    return tokens.shardOf(this.#read.to, key, 0, key.length);
  }
}

/** The rows of a page by their targets. Each batch fits into any memtable, unless the page has just one row. */
class Batches {
  readonly #bytesMax: number;
  readonly #byShard = new Map<number, { readonly rows: ByteWriter; byteCount: number }>();
  #byteCount = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  fits(shard: number, byteCount: number): boolean {
    const batchBytes = (this.#byShard.get(shard)?.byteCount ?? 0) + byteCount + KEY_OVERHEAD_BYTES;
    return this.#byteCount === 0 || (batchBytes <= this.#bytesMax && this.#byteCount + byteCount <= PAGE_BYTES_MAX);
  }

  /** False if the row does not fit. */
  add(shard: number, row: Row): boolean {
    const fits = this.fits(shard, row.key.length + row.value.length);
    if (fits) this.append(shard, row);
    return fits;
  }

  append(shard: number, row: Row): void {
    const batch = this.#byShard.getOrInsertComputed(shard, () => ({ rows: new ByteWriter(), byteCount: 0 }));
    const start = batch.rows.length;
    writeRow(row, batch.rows);
    batch.byteCount += row.key.length + row.value.length + KEY_OVERHEAD_BYTES;
    this.#byteCount += batch.rows.length - start;
  }

  list(): readonly { readonly shard: number; readonly rows: Uint8Array }[] {
    return Array.from(this.#byShard, ([shard, { rows }]) => ({ shard, rows: rows.written() }));
  }
}

function isRenamed({ before, now }: Owners): boolean {
  return before !== null && now !== null && before !== now;
}

function isAbove({ stampHigh, stampLow }: VersionCursor, { high, low }: Stamp): boolean {
  return compareStamps(stampHigh, stampLow, high, low) > 0;
}

function deletionOf({ key, stampHigh, stampLow }: Pick<Row, "key" | "stampHigh" | "stampLow">): Row {
  return { kind: VersionKind.tombstone, stampHigh, stampLow, expiryMs: 0, key, value: EMPTY_BYTES };
}
