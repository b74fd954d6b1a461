/**
 * The values of a tree outside its tables: their files and live bytes, which values a flush leaves in the log, due
 * collections, and the places of hot keys. Without the option, and without pointers from a time when it was set, all of
 * this does nothing. One thread.
 */
import type { FoundVersion, VersionCursor } from "../../record/version.ts";
import { type CollectionPick, pickCollection } from "./compaction/collection-job.ts";
import type { Claims } from "./compaction/compaction-claims.ts";
import { HotReads, KeyHashes } from "../value-log/hot-reads.ts";
import type { Layout } from "./layout.ts";
import type { Manifest, StateChange } from "./manifest.ts";
import type { TableRecord } from "../manifest-format.ts";
import { NO_PLACES, SeparatingCursor, type ValueLocator } from "./compaction/separating-cursor.ts";
import { SeparateValue } from "../value-log/separate-value.ts";
import type { ValueFiles } from "../value-log/value-files.ts";
import { ValueLiveness } from "../value-log/value-liveness.ts";
import type { ValueOptions } from "../tree-options.ts";

/** Garbage of this many segments may wait for idle time. Under overwrites, waiting leaves less to move. */
const GARBAGE_SEGMENTS = 16;

export interface ValueStats {
  /** Files with values outside the tables, their bytes, and the bytes to which tables point. */
  readonly valueFileCount: number;
  readonly valueFileBytes: number;
  readonly valueBytesLive: number;
  /** Keys whose places are in memory, the reserved memory, and the look-ups that they have answered. */
  readonly hotKeyCount: number;
  readonly hotKeyBytes: number;
  readonly hotKeyHits: number;
}

/** The source of a flush, and the keys to report after it is visible. */
export interface SeparatedFlush {
  readonly source: VersionCursor;
  readonly written: KeyHashes | null;
}

export class TreeValues {
  readonly files: ValueFiles;
  /** Whether the files together have so much garbage that collections must not wait for idle time. */
  isCollectionBehind = false;
  readonly #manifest: Manifest;
  readonly #options: ValueOptions | undefined;
  readonly #hot: HotReads | null;
  readonly #separate: SeparateValue;
  readonly #liveness: ValueLiveness;
  /** Counter of changes to live bytes, and its value when the last pick found nothing due. */
  #changeCount = 0;
  #nothingDueAt = -1;

  constructor(files: ValueFiles, manifest: Manifest, options: ValueOptions | undefined) {
    this.files = files;
    this.#manifest = manifest;
    this.#options = options;
    const hotKeyBytes = options?.hotKeyBytes ?? 0;
    this.#hot = hotKeyBytes === 0 ? null : new HotReads(hotKeyBytes, files);
    this.#separate = new SeparateValue(files, this.#hot);
    this.#liveness = new ValueLiveness(manifest.records.values());
  }

  /** The version of a key whose place is in memory, or null. Throws CORRUPTION. */
  findHot(bucket: number, key: Uint8Array, keyStart: number, keyEnd: number, keyHash: number): FoundVersion | null {
    return this.#hot === null ? null : this.#hot.find(bucket, key, keyStart, keyEnd, keyHash);
  }

  /** Turns a pointer from a table into its value; `keyHash` as in SeparateValue. Throws CORRUPTION. */
  separate(found: FoundVersion, keyHash: number | null): SeparateValue {
    return this.#separate.over(found, keyHash);
  }

  /** The source for a flush of this memtable. */
  flushed(source: VersionCursor, locator: ValueLocator | null): SeparatedFlush {
    if (this.#options === undefined || (locator === null && this.#hot === null)) return { source, written: null };
    const written = this.#hot === null ? null : new KeyHashes();
    const separated = new SeparatingCursor(source, locator ?? NO_PLACES, this.#options.thresholdBytes, written);
    return { source: separated, written };
  }

  /** A flush is visible: removes the old places of the keys that it has written. */
  flushPublished({ written }: SeparatedFlush): void {
    if (written !== null) this.#hot?.forget(written);
  }

  /** Makes a change of state durable. Throws IO or DISKFULL. */
  publish(change: StateChange): void {
    const removed = change.removed.map((number) => this.#manifest.records.get(number)).filter(isListed);
    const difference = this.#liveness.difference(removed, change.added);
    const files = this.#liveness.fileChange(difference, (id) => this.files.of(id).record);
    this.#manifest.publish(change, files);
    for (const { id } of files.added) this.files.of(id).obsolete = false;
    for (const id of files.removed) this.files.of(id).obsolete = true;
    this.#liveness.apply(difference);
    this.#changeCount += 1;
    const { valueFileBytes, valueBytesLive } = this.stats();
    const isSparse = valueBytesLive < valueFileBytes * (this.#options?.collectBelow ?? 0);
    this.isCollectionBehind = isSparse && valueFileBytes - valueBytesLive > GARBAGE_SEGMENTS * this.segmentBytes;
  }

  /** The next collection that is due, or null. While nothing has changed this costs nothing. */
  pickCollection(layout: Layout, claims: Claims): CollectionPick | null {
    const collectBelow = this.#options?.collectBelow ?? 0;
    const state = this.#changeCount + this.files.releaseCount;
    if (collectBelow === 0 || state === this.#nothingDueAt) return null;
    const free = layout.tables.filter(
      (table) => !claims.has(table) && !claims.writesInto(layout.placeOf(table).level, table.footer),
    );
    const pick = pickCollection(free, this.#manifest.valueFiles, this.#liveness, collectBelow, (id) => {
      const file = this.files.of(id);
      return !file.isInLog && file.damage === null;
    });
    // If a running job conflicted, the pick may succeed when that job has ended.
    if (pick === null && claims.count === 0) this.#nothingDueAt = state;
    return pick;
  }

  /** The bytes that one collection moves. */
  get segmentBytes(): number {
    return this.#options?.segmentBytes ?? 0;
  }

  stats(): ValueStats {
    let valueFileBytes = 0;
    let valueBytesLive = 0;
    for (const { id, fileBytes } of this.#manifest.valueFiles.values()) {
      valueFileBytes += fileBytes;
      valueBytesLive += this.#liveness.bytesIn(id);
    }
    return {
      valueFileCount: this.#manifest.valueFiles.size,
      valueFileBytes,
      valueBytesLive,
      hotKeyCount: this.#hot?.keys.keyCount ?? 0,
      hotKeyBytes: this.#hot?.keys.byteCount ?? 0,
      hotKeyHits: this.#hot?.hitCount ?? 0,
    };
  }
}

/** The manifest refuses to remove an unknown table. */
function isListed(record: TableRecord | undefined): record is TableRecord {
  return record !== undefined;
}
