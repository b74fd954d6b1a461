/**
 * Entries that a command has computed and not yet written. They lie in flat memory, so the usual entry of a build needs
 * neither a string nor an object. Shard thread.
 */
import { noteAllocated } from "../../../core/bytes/allocation.ts";
import { copyBytes, copyWithRoom, EMPTY_BYTES, writeLatin1 } from "../../../core/bytes/bytes.ts";
import { murmur3 } from "../../../core/bytes/murmur3.ts";
import { COMPANIONS, companionId } from "../../../core/companions.ts";
import { KEYS_AHEAD_MAX, KeysAhead } from "../../../engine/memtable/memtable.ts";
import { NewVersion } from "../../../engine/memtable/new-version.ts";
import {
  type EntryBytes,
  type IndexPart,
  onlyEntryBytesMax,
  SHAPE_BYTES,
  type WordEntries,
  writeOnlyEntry,
} from "../../../indexing/entry-format.ts";
import type { JsonDocument } from "../../../indexing/json-document.ts";
import type { Row, Version } from "../../../indexing/rows.ts";
import { FOREIGN_ORIGIN } from "../../../record/version.ts";
import type { ShardVersion } from "../../../shard/store/open-versions.ts";
import type { Replaced } from "../../../shard/store/stretches.ts";
import type { VersionStore } from "../../../shard/store/version-store.ts";

/** A step may have a million entries. A portion is full at so many, or at so many bytes of keys and values. */
const PORTION_ENTRIES = 1024;
const PORTION_BYTES = 1024 * 1024;
/** A portion keeps no more memory for its next use. */
const KEPT_BYTES_MAX = 256 * 1024;
/** The numbers of one entry. */
const [KEY_END, VALUE_END, KEY_HASH, STAMP_HIGH, STAMP_LOW, EXPIRY_MS, OLD_EXPIRY_MS] = [0, 1, 2, 3, 4, 5, 6];
const NUMBER_COUNT = 7;
/** In place of an expiry: there is no such entry, or the writer does not know. */
export const ABSENT = -1;
export const UNKNOWN = -2;
const NO_NUMBERS = new Float64Array(0);
/** One for the thread. */
const AHEAD = new KeysAhead();

export type Stamped = Pick<Version, "expiryMs" | "stampHigh" | "stampLow">;

/** A null value removes the entry. */
export interface EntryChange {
  readonly key: string;
  readonly value: Uint8Array | null;
  readonly of: Stamped;
  /** The expiry of the entry that this one replaces, or ABSENT. Remembered counts rely on it. Default: UNKNOWN. */
  readonly oldExpiryMs?: number;
}

export class EntryPortion implements EntryBytes {
  readonly #version: ShardVersion = new NewVersion();
  readonly #replaced = { wasVisible: false, atMs: 0, expiryMs: 0 };
  #space = 0;
  #count = 0;
  /** The first so many entries are in the store. */
  #writtenCount = 0;
  /** The key of each entry is followed by its value. */
  #bytes: Uint8Array = EMPTY_BYTES;
  #end = 0;
  #numbers: Float64Array = NO_NUMBERS;
  /** The version whose words `pushWords` is adding. */
  readonly #worded = { stampHigh: 0, stampLow: 0, expiryMs: 0 };

  get bytes(): Uint8Array {
    return this.#bytes;
  }

  get isFull(): boolean {
    return this.#count >= PORTION_ENTRIES || this.#end >= PORTION_BYTES;
  }

  /** Empties the portion for the entries of a bucket. `nowMs` is the time of the command. */
  begin(bucket: number, nowMs: number): this {
    this.#replaced.atMs = nowMs;
    this.#space = companionId(COMPANIONS.index, bucket);
    this.#clear();
    return this;
  }

  push({ key, value, of, oldExpiryMs = UNKNOWN }: EntryChange): void {
    const keyEnd = this.#end + key.length;
    const end = keyEnd + (value?.length ?? 0);
    this.#makeRoom(end);
    writeLatin1(key, this.#bytes, this.#end);
    if (value !== null) copyBytes(value, 0, value.length, this.#bytes, keyEnd);
    this.#note(keyEnd, end, of, value === null ? ABSENT : of.expiryMs, oldExpiryMs);
  }

  /** Adds the entry of a row, under the conditions of `writeOnlyEntry`. False if they do not hold. */
  pushOnly(part: IndexPart, document: JsonDocument, row: Row): boolean {
    this.#makeRoom(this.#end + onlyEntryBytesMax(part, row));
    const end = writeOnlyEntry(part, document, row, this.#bytes, this.#end);
    if (end >= 0) this.#note(end - SHAPE_BYTES, end, row, row.expiryMs, UNKNOWN);
    return end >= 0;
  }

  pushWords(entries: WordEntries, { stampHigh, stampLow, expiryMs }: Stamped): void {
    this.#worded.stampHigh = stampHigh;
    this.#worded.stampLow = stampLow;
    this.#worded.expiryMs = expiryMs;
    entries.writeTo(this);
  }

  beginEntry(byteCount: number): number {
    this.#makeRoom(this.#end + byteCount);
    return this.#end;
  }

  endEntry(keyEnd: number, end: number): void {
    this.#note(keyEnd, end, this.#worded, this.#worded.expiryMs, UNKNOWN);
  }

  /** Writes the entries, and empties the portion. False if the memtable is full: the next call continues. */
  writeTo(store: Pick<VersionStore, "active" | "write">): boolean {
    for (; this.#writtenCount < this.#count; this.#writtenCount++) {
      if (this.#writtenCount % KEYS_AHEAD_MAX === 0) store.active.warm(this.#keysFrom(this.#writtenCount));
      if (!store.write(this.#versionAt(this.#writtenCount), this.#replacedAt(this.#writtenCount))) return false;
    }
    this.#clear();
    return true;
  }

  #keysFrom(first: number): KeysAhead {
    AHEAD.count = Math.min(KEYS_AHEAD_MAX, this.#count - first);
    AHEAD.valueBytes = SHAPE_BYTES;
    for (let at = 0; at < AHEAD.count; at++) AHEAD.hashes[at] = this.#numbers[(first + at) * NUMBER_COUNT + KEY_HASH]!;
    return AHEAD;
  }

  #versionAt(at: number): ShardVersion {
    const bytes = this.#bytes;
    const numbers = this.#numbers;
    const first = at * NUMBER_COUNT;
    const start = at === 0 ? 0 : numbers[first - NUMBER_COUNT + VALUE_END]! | 0;
    const keyEnd = numbers[first + KEY_END]! | 0;
    const expiryMs = numbers[first + EXPIRY_MS]!;
    const version = this.#version.setKey(this.#space, bytes, start, keyEnd, numbers[first + KEY_HASH]! >>> 0);
    version.setStamp(numbers[first + STAMP_HIGH]! >>> 0, numbers[first + STAMP_LOW]! >>> 0, FOREIGN_ORIGIN);
    if (expiryMs === ABSENT) return version.setTombstone();
    return version.setValue(bytes, keyEnd, numbers[first + VALUE_END]! | 0, expiryMs);
  }

  #replacedAt(at: number): Replaced | null {
    const expiryMs = this.#numbers[at * NUMBER_COUNT + OLD_EXPIRY_MS]!;
    if (expiryMs === UNKNOWN) return null;
    this.#replaced.wasVisible = expiryMs !== ABSENT;
    this.#replaced.expiryMs = expiryMs;
    return this.#replaced;
  }

  #note(keyEnd: number, end: number, { stampHigh, stampLow }: Stamped, expiryMs: number, oldExpiryMs: number): void {
    const numbers = this.#numbers;
    const first = NUMBER_COUNT * this.#count++;
    numbers[first + KEY_END] = keyEnd;
    numbers[first + VALUE_END] = end;
    numbers[first + KEY_HASH] = murmur3(this.#bytes, this.#end, keyEnd, this.#space);
    numbers[first + STAMP_HIGH] = stampHigh;
    numbers[first + STAMP_LOW] = stampLow;
    numbers[first + EXPIRY_MS] = expiryMs;
    numbers[first + OLD_EXPIRY_MS] = oldExpiryMs;
    this.#end = end;
  }

  /** Makes room for one more entry, which ends at this offset at the latest. */
  #makeRoom(end: number): void {
    if (end > this.#bytes.length) this.#bytes = copyWithRoom(this.#bytes, 2 * end);
    if (NUMBER_COUNT * this.#count < this.#numbers.length) return;
    const larger = new Float64Array(2 * NUMBER_COUNT * (this.#count + 1));
    noteAllocated(larger.byteLength);
    larger.set(this.#numbers);
    this.#numbers = larger;
  }

  #clear(): void {
    this.#count = this.#writtenCount = this.#end = 0;
    if (this.#bytes.length + this.#numbers.byteLength <= KEPT_BYTES_MAX) return;
    this.#bytes = EMPTY_BYTES;
    this.#numbers = NO_NUMBERS;
    this.#version.setKey(0, EMPTY_BYTES, 0, 0, 0).setTombstone();
  }
}
