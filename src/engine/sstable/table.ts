/**
 * An open SSTable: footer and header region are in memory; blocks are read through a mapping (mapped-blocks.ts) or
 * directly (direct-blocks.ts).
 *
 * Opening a table reads its header region and footer with ordinary reads, so that unreadable media is an error instead
 * of a signal. It reads no block. The region takes about 1.3 bytes per key and, for each block of 4 KiB, an anchor and
 * sixteen bytes.
 *
 * Tables are reference-counted with `retain` and `release`. The last release closes its blocks, and deletes the file if
 * the table is `obsolete`. Views of values then become invalid. One thread.
 */
import { assert } from "../../core/assert.ts";
import { EMPTY_BYTES, readU32 } from "../../core/bytes/bytes.ts";
import { corruption, EnvelopeError } from "../../core/errors.ts";
import { SESSION_BUCKET, SYSTEM_BUCKET } from "../../core/ids.ts";
import { murmur3 } from "../../core/bytes/murmur3.ts";
import type { Stamp } from "../../core/stamp.ts";
import type { Disk, DiskFile } from "../../env/disk.ts";
import type { FoundVersion, VersionKind } from "../../record/version.ts";
import { compareToTarget, findInBlock, warmBlock } from "./block-cursor.ts";
import { BlockPlace, EntryReader, sharedBytes, tableKeyBucket } from "./block-format.ts";
import { bloomHas, bloomLine } from "./bloom.ts";
import { DirectBlocks } from "./direct-blocks.ts";
import type { Garbage } from "../garbage.ts";
import { firstHeadFrom, headOf } from "./key-head.ts";
import type { TableRecord } from "../manifest-format.ts";
import { MappedBlocks } from "./mapped-blocks.ts";
import type { ReadAhead } from "./read-ahead.ts";
import { type StoredTable, storedTable } from "./stored-block.ts";
import { type FilterCounts, type TableBlocks, type TableReading, UNCACHED } from "./table-blocks.ts";
import {
  anchorOf,
  decodeTableFooter,
  decodeTableHeader,
  prefixFilterStart,
  PROLOGUE_BYTES,
  type TableFooter,
  type TableHeader,
  tableSeed,
  isPlainVersion,
} from "./table-format.ts";
import { mayHaveBucket } from "./table-contents.ts";
import type { KeyRange } from "./key-ranges.ts";
import { readRange } from "./table-file.ts";
import type { TreeIdentity } from "../tree-options.ts";
import type { ValueFile } from "../value-log/value-file.ts";
import { referencesOf } from "../value-references.ts";
import type { ValueFiles } from "../value-log/value-files.ts";

const HEADS_STRIDE = 16;
/** Prevents the optimizer from removing the reads in advance. */
const WARMTH = new Int32Array(1);

const NO_HEADER: TableHeader = {
  region: EMPTY_BYTES,
  filterLines: 0,
  filterProbes: 0,
  prefixFilterLines: 0,
  prefixBytes: 0,
  blockCount: 0,
  blockOffsets: new Uint32Array(1),
  anchorOffsets: new Uint32Array(1),
};

/** The result of `Table.find`. The next look-up reuses it, so copy fields that must stay. */
export class FoundEntry implements FoundVersion {
  readonly entry = new EntryReader();
  readonly place = new BlockPlace();

  get stampHigh(): number {
    return this.entry.stampHigh;
  }
  get stampLow(): number {
    return this.entry.stampLow;
  }
  get origin(): number {
    return this.entry.origin;
  }
  get kind(): VersionKind {
    return this.entry.kind;
  }
  get expiryMs(): number {
    return this.entry.expiryMs;
  }
  get value(): Uint8Array {
    return this.valueBytes.subarray(this.valueStart, this.valueEnd);
  }

  /** The value is at [valueStart, valueEnd) of these bytes. */
  get valueBytes(): Uint8Array {
    return this.place.bytes;
  }
  get valueStart(): number {
    return this.entry.suffixEnd;
  }
  get valueEnd(): number {
    return this.entry.valueEnd;
  }

  /** Copies the value if its block is valid only for a short time. */
  keepValue(): void {
    const { place, entry } = this;
    const value = place.bytes.slice(entry.suffixEnd, entry.valueEnd);
    place.set(value, 0, value.length);
    entry.suffixEnd = 0;
    entry.valueEnd = value.length;
  }
}

/** The blocks from `first` up to, and not including, `end`. */
export interface BlockSpan {
  readonly first: number;
  readonly end: number;
}

interface TableFile {
  readonly path: string;
  readonly record: TableRecord;
  readonly footer: TableFooter;
}

type OpenValueFiles = Pick<ValueFiles, "of" | "known">;

export class Table {
  readonly path: string;
  readonly record: TableRecord;
  readonly footer: TableFooter;
  readonly blockCount: number;
  /** Whether its blocks are read past the page cache. */
  readonly isDirect: boolean;
  /** Whether its blocks are uncompressed, and stay valid while others are read. */
  readonly isReadInPlace: boolean;
  /** Set if the table is quarantined. A look-up that needs the table throws it. */
  damage: EnvelopeError | null = null;
  /** If set, only reads of these blocks throw the damage. */
  damagedBlocks: BlockSpan | null = null;
  /** The places of its blocks in the file. Null if its header region is damaged. */
  stored: StoredTable | null = null;
  /** The bytes in value files to which it points. */
  readonly valueBytes: number;
  readonly #header: TableHeader;
  readonly #blocks: TableBlocks;
  /** Length of the common prefix of all its keys, which searches skip. */
  readonly #commonBytes: number;
  /** For each anchor the six bytes after that prefix, as a number. Most comparisons of a search use only these. */
  readonly #anchorHeads: Float64Array;
  /** Every HEADS_STRIDE-th head: small enough to stay in the caches. */
  readonly #sparseHeads: Float64Array;
  readonly #filterCounts: FilterCounts;
  /** False if each look-up verifies its block, which brings the block into the processor's cache. */
  readonly #needsWarming: boolean;
  #valueFiles: OpenValueFiles | null = null;
  #references = 0;
  #garbage: Garbage | null = null;

  private constructor(
    { path, record, footer }: TableFile,
    header: TableHeader,
    blocks: TableBlocks,
    { checks, filterCounts = { checks: 0, rejections: 0 } }: TableReading = UNCACHED,
  ) {
    this.#filterCounts = filterCounts;
    this.#blocks = blocks;
    this.isDirect = blocks.isDirect;
    this.isReadInPlace = !blocks.isDirect && isPlainVersion(footer.version);
    this.#needsWarming = checks !== "always" || !this.isReadInPlace;
    this.path = path;
    this.record = record;
    this.footer = footer;
    this.valueBytes = referencesOf(record).reduce((sum, { byteCount }) => sum + byteCount, 0);
    this.blockCount = header.blockCount;
    this.#header = header;
    this.#commonBytes = sharedBytes(footer.smallest, footer.smallest.length, footer.largest, footer.largest.length);
    this.#anchorHeads = new Float64Array(header.blockCount);
    for (let i = 0; i < header.blockCount; i++) {
      const start = header.anchorOffsets[i]! + this.#commonBytes;
      this.#anchorHeads[i] = headOf(header.region, start, header.anchorOffsets[i + 1]!);
    }
    this.#sparseHeads = this.#anchorHeads.filter((_, i) => i % HEADS_STRIDE === 0);
  }

  /**
   * Opens the file of a manifest's record. Throws MISSING_FILE, CORRUPTION (also if the file is another table),
   * NEWER_FORMAT or FOREIGN_DIRECTORY. With `isLenient` a table with a damaged header region is opened, with its
   * `damage` set.
   */
  static open(
    disk: Disk,
    path: string,
    record: TableRecord,
    identity: TreeIdentity,
    reading: TableReading = UNCACHED,
    isLenient = false,
  ): Table {
    const file = disk.open(path, reading.direct === null ? "read" : "readDirect");
    try {
      return Table.#read(disk, path, file, record, identity, reading, isLenient);
    } finally {
      file.close();
    }
  }

  static #read(
    disk: Disk,
    path: string,
    file: DiskFile,
    record: TableRecord,
    identity: TreeIdentity,
    reading: TableReading,
    isLenient: boolean,
  ): Table {
    if (file.size() !== record.fileBytes) {
      throw corruption(path, file.size(), `a table of ${file.size()} bytes where ${record.fileBytes} are expected`);
    }
    const footerOffset = record.fileBytes - record.footerBytes;
    const region = readRange(file, 0, record.headerBytes);
    const footerRaw = readRange(file, footerOffset, record.footerBytes);
    const footer = decodeTableFooter(footerRaw, footerOffset, identity, path);
    if (footer instanceof EnvelopeError) throw footer;
    if (readU32(footerRaw, footerRaw.length - 4) !== record.footerChecksum || footer.number !== record.number) {
      throw corruption(path, footerOffset, "a footer that is not the one in the manifest");
    }
    const header = decodeTableHeader(region, footer, path);
    if (header instanceof EnvelopeError) {
      if (!isLenient) throw header;
      return Table.#withoutHeader(path, record, footer, header);
    }
    const stored = storedTable(path, record.fileBytes, footer, header, tableSeed(identity, record.number));
    const { direct } = reading;
    const blocks =
      direct === null ? new MappedBlocks(disk, stored, reading) : new DirectBlocks(stored, reading, direct);
    const table = new Table({ path, record, footer }, header, blocks, reading);
    table.stored = stored;
    return table;
  }

  /** Only the key range is known. The table is quarantined from the start, and nothing in it can be read. */
  static #withoutHeader(path: string, record: TableRecord, footer: TableFooter, damage: EnvelopeError): Table {
    const load = (): never => {
      throw damage;
    };
    const table = new Table({ path, record, footer }, NO_HEADER, { isDirect: false, load, close: () => undefined });
    table.damage = damage;
    return table;
  }

  /**
   * Opens the files to which it points. The table holds them as long as it is held itself, so call this before the
   * first `retain`. Throws like `ValueFiles.of`.
   */
  pointInto(files: OpenValueFiles): void {
    for (const { file } of referencesOf(this.record)) files.of(file);
    this.#valueFiles = files;
  }

  /** The open files to which it points. The list is made for each call, because it would be large to keep. */
  get valueFiles(): readonly ValueFile[] {
    return referencesOf(this.record)
      .map(({ file }) => this.#valueFiles?.known(file) ?? null)
      .filter((file) => file !== null);
  }

  /** Called after a durable edit has removed the table: the last release deletes its file. */
  discard(garbage: Garbage): void {
    this.#garbage = garbage;
  }

  get obsolete(): boolean {
    return this.#garbage !== null;
  }

  retain(): void {
    if (this.#references === 0) for (const file of this.valueFiles) file.retain();
    this.#references += 1;
  }

  release(): void {
    assert(this.#references > 0, "a table is released as often as it was retained");
    this.#references -= 1;
    if (this.#references > 0) return;
    if (this.#garbage === null) this.#blocks.close();
    else this.#garbage.add(this.path, this.record.fileBytes, () => this.#blocks.close());
    for (const file of this.valueFiles) file.release();
  }

  /**
   * Finds the newest version not above `asOf` of a table key (the first `targetBytes` of `target`) within the table's
   * range. `hash` is that of the user key. Throws CORRUPTION at damage.
   */
  find(target: Uint8Array, targetBytes: number, hash: number, asOf: Stamp, found: FoundEntry): boolean {
    return this.mayHold(hash) && this.findUnfiltered(target, targetBytes, asOf, found);
  }

  /** Like `find`, for a key that has passed the filter. */
  findUnfiltered(target: Uint8Array, targetBytes: number, asOf: Stamp, found: FoundEntry): boolean {
    if (this.damage !== null && !this.#isReadable(target, targetBytes)) return false;
    const place = found.place;
    this.#blocks.load(this.findBlock(target, targetBytes), place, null);
    if (this.#needsWarming) warmBlock(place);
    if (!findInBlock(found.entry, place.bytes, place.start, place.end, target, targetBytes, asOf)) return false;
    if (place.isLent) found.keepValue();
    return true;
  }

  /** False if the filter excludes this hash of a user key. True means maybe. */
  mayHold(hash: number): boolean {
    const { region, filterLines, filterProbes } = this.#header;
    if (filterLines === 0) return true;
    this.#filterCounts.checks += 1;
    if (bloomHas(region, PROLOGUE_BYTES, filterLines, filterProbes, hash)) return true;
    this.#filterCounts.rejections += 1;
    return false;
  }

  /** Like `mayHold`, without counting as a look-up. */
  passesFilter(hash: number): boolean {
    const { region, filterLines, filterProbes } = this.#header;
    return filterLines === 0 || bloomHas(region, PROLOGUE_BYTES, filterLines, filterProbes, hash);
  }

  /** False if the table has no key of the bucket with this prefix. True means maybe. */
  mayHoldPrefix(bucket: number, prefix: Uint8Array): boolean {
    const { region, filterLines, filterProbes, prefixFilterLines, prefixBytes } = this.#header;
    if (prefixFilterLines === 0 || prefix.length < prefixBytes) return true;
    const hash = murmur3(prefix, 0, prefixBytes, bucket);
    return bloomHas(region, prefixFilterStart(filterLines), prefixFilterLines, filterProbes, hash);
  }

  /** Reads the memory that `mayHold` will need. Use the meaningless result, so that the read is not optimized away. */
  warmFilter(hash: number): number {
    const { region, filterLines } = this.#header;
    return region[bloomLine(PROLOGUE_BYTES, filterLines, hash)]!;
  }

  /** The only block that may contain a key between smallest and largest. */
  findBlock(target: Uint8Array, targetBytes: number): number {
    const from = this.findStride(target, targetBytes);
    WARMTH[0] = this.warmStride(from);
    return this.findBlockFrom(from, target, targetBytes);
  }

  /** The first part of `findBlock`, which rarely waits for memory: a block shortly before the key's. */
  findStride(target: Uint8Array, targetBytes: number): number {
    const head = headOf(target, this.#commonBytes, targetBytes);
    return Math.max(0, firstHeadFrom(this.#sparseHeads, head) - 1) * HEADS_STRIDE;
  }

  /** Like `warmFilter`, for `findBlockFrom` and `loadBlock`. */
  warmStride(from: number): number {
    const heads = this.#anchorHeads;
    const { blockOffsets } = this.#header;
    const last = Math.min(heads.length - 1, from + HEADS_STRIDE);
    return +(heads[from]! + heads[(from + last) >> 1]! < heads[last]!) ^ blockOffsets[from]! ^ blockOffsets[last]!;
  }

  findBlockFrom(from: number, target: Uint8Array, targetBytes: number): number {
    const heads = this.#anchorHeads;
    const { region, anchorOffsets } = this.#header;
    const common = this.#commonBytes;
    const head = headOf(target, common, targetBytes);
    const to = Math.min(heads.length, from + HEADS_STRIDE);
    // Counting needs no branch, so its waits for memory overlap.
    let low = from;
    for (let i = from + 1; i < to; i++) low += +(heads[i]! < head);
    if (low + 1 >= heads.length || heads[low + 1]! > head) return low;
    // Anchors with the same head are compared completely.
    const isOnlyOne = low + 2 === heads.length || heads[low + 2]! > head;
    let high = isOnlyOne ? low + 1 : firstHeadFrom(heads, head + 1) - 1;
    // As in `firstTableEndingAt`. The entries of an index share more bytes than a head has, so all blocks may be left.
    let lowShared = 0;
    let highShared = 0;
    while (low < high) {
      const middle = (low + high + 1) >>> 1;
      const start = anchorOffsets[middle]!;
      const anchorBytes = anchorOffsets[middle + 1]! - start;
      const limit = Math.min(anchorBytes, targetBytes);
      let shared = Math.min(lowShared, highShared);
      while (shared < limit && region[start + shared] === target[shared]) shared++;
      if (shared < limit ? region[start + shared]! < target[shared]! : anchorBytes <= targetBytes) {
        low = middle;
        lowShared = shared;
      } else {
        high = middle - 1;
        highShared = shared;
      }
    }
    return low;
  }

  /** False if the table has no version of this bucket or companion space. True means maybe. */
  mayHoldBucket(bucket: number): boolean {
    return mayHaveBucket(this.footer.contents, bucket);
  }

  /**
   * For a quarantined table: false if it certainly lacks the key. Throws the damage if that may affect the key. The
   * shard's own buckets are an exception: they are read as long as their own blocks are valid.
   */
  #isReadable(target: Uint8Array, targetBytes: number): boolean {
    const bucket = tableKeyBucket(target, 0);
    if (!this.mayHoldBucket(bucket)) return false;
    if (isOwnBucket(bucket)) return true;
    const span = this.damagedBlocks;
    const block = span === null ? 0 : this.findBlock(target, targetBytes);
    if (span === null || (block >= span.first && block < span.end)) throw this.damage;
    return true;
  }

  /** The block at this offset of the file, or all blocks if the offset is in none. */
  blocksAt(offset: number): BlockSpan {
    const end = this.#header.blockOffsets.findIndex((start) => start > offset);
    return end > 0 ? { first: end - 1, end } : { first: 0, end: this.blockCount };
  }

  anchor(block: number): Uint8Array {
    return anchorOf(this.#header, block);
  }

  anchorBucket(block: number): number {
    return tableKeyBucket(this.anchor(block), 0);
  }

  announceBlock(block: number): void {
    this.#blocks.announce?.(block);
  }

  /** Like TableBlocks.load: `ahead` is null for a look-up, and the read-ahead of a scan. */
  loadBlock(block: number, place: BlockPlace, ahead: ReadAhead | null): void {
    this.#blocks.load(block, place, ahead);
  }
}

/** The system bucket (configuration, fences) and the client sessions, without which a shard cannot work. */
function isOwnBucket(bucket: number): boolean {
  return bucket === SYSTEM_BUCKET || bucket === SESSION_BUCKET;
}

/**
 * Index of the first table in a run whose largest key is at or behind the target; the run's length if there is none.
 */
export function firstTableEndingAt(
  run: readonly { readonly footer: KeyRange }[],
  target: Uint8Array,
  targetBytes: number,
): number {
  let low = 0;
  let high = run.length;
  // Bytes that the target shares with the table before `low` and with the one at `high`: all between share as many.
  let lowShared = 0;
  let highShared = 0;
  while (low < high) {
    const middle = (low + high) >>> 1;
    const { largest } = run[middle]!.footer;
    const limit = Math.min(largest.length, targetBytes);
    let shared = Math.min(lowShared, highShared);
    while (shared < limit && largest[shared] === target[shared]) shared++;
    if (shared < limit ? largest[shared]! < target[shared]! : largest.length < targetBytes) {
      low = middle + 1;
      lowShared = shared;
    } else {
      high = middle;
      highShared = shared;
    }
  }
  return low;
}

/** The table of a run whose range contains the target, or null. */
export function tableFor(run: readonly Table[], target: Uint8Array, targetBytes: number): Table | null {
  const index = firstTableEndingAt(run, target, targetBytes);
  if (index === run.length) return null;
  const table = run[index]!;
  const { smallest } = table.footer;
  return compareToTarget(smallest, 0, smallest.length, target, targetBytes) <= 0 ? table : null;
}
