/**
 * Verifies manifest and tables of a shard that is not in use. Unlike a start it continues after damage and reads every
 * block. It changes nothing. Memory: the header region of one table, one block.
 */
import { at } from "../../core/assert.ts";
import { compareBytes } from "../../core/bytes/bytes.ts";
import { corruption } from "../../core/errors.ts";
import type { FileNumber } from "../../core/ids.ts";
import { murmur3 } from "../../core/bytes/murmur3.ts";
import { compareStamps, MAX_STAMP, type Stamp, ZERO_STAMP } from "../../core/stamp.ts";
import { VersionKind } from "../../record/version.ts";
import { BlockCursor } from "../../engine/sstable/block-cursor.ts";
import { type BlockPlace, BUCKET_BYTES, writeTableKey } from "../../engine/sstable/block-format.ts";
import { bloomHas } from "../../engine/sstable/bloom.ts";
import { Manifest, storageFiles } from "../../engine/lsm/manifest.ts";
import { type FlushedPosition, FrameKind, type TableRecord } from "../../engine/manifest-format.ts";
import { isProven, walkManifest } from "./manifest-walk.ts";
import { PROLOGUE_BYTES, tableName } from "../../engine/sstable/table-format.ts";
import { readTableBlock, readTableFile, type TableFile } from "../../engine/sstable/table-file.ts";
import type { TreeIdentity } from "../../engine/tree-options.ts";
import { verifyReferences, verifyValueFiles } from "./verify-values.ts";
import type { Check } from "./check.ts";

/** Returns the position up to which the tables hold the log; null if the manifest does not tell. */
export function verifyTables(check: Check, directory: string, identity: TreeIdentity): FlushedPosition | null {
  const files = storageFiles(check.disk, directory);
  const newest = files.filter((file) => file.kind === "manifest").at(-1);
  if (newest !== undefined) verifyManifest(check, `${directory}/${newest.name}`, newest.number);
  // The manifest is read again as a start reads it. A bad frame has been reported already.
  const second = check.again(({ what }) => newest === undefined || what !== BAD_FRAME);
  const state = second.attempt(directory, () => Manifest.open(check.disk, directory, identity));
  const records = state === null ? null : state.records;
  for (const { name, number, kind } of files) {
    const isLive = kind === "sst" ? records === null || records.has(number) : name === newest?.name;
    const file = `${directory}/${name}`;
    if (!isLive) check.note(file, "part of no state; the next start removes it");
    if (kind === "sst" && records === null) verifyTable(check, file, null, identity);
  }
  if (state !== null) verifyValueFiles(check, directory, state, identity);
  const tables: PlacedTable[] = [];
  for (const record of records?.values() ?? []) {
    const path = `${directory}/${tableName(record.number)}`;
    const table = verifyTable(check, path, record, identity);
    if (table !== null) tables.push({ record, path, table });
    if (table !== null && !check.isShallow) verifyReferences(check, path, record, identity);
  }
  verifyLevels(check, tables);
  return state?.flushed ?? null;
}

const BAD_FRAME = "a frame with a wrong checksum";

function verifyManifest(check: Check, path: string, number: FileNumber): void {
  check.attempt(path, () => {
    const parts = walkManifest(check.disk.readWhole(path), number);
    const [first] = parts;
    const hasSnapshot = first?.kind === "frame" && first.frame.kind === FrameKind.snapshot;
    for (const part of parts) {
      // A start reports a missing snapshot itself.
      if (part.kind === "frame" || (part.offset === 0 && !hasSnapshot)) continue;
      if (isProven(parts, part.offset)) {
        check.damage(path, BAD_FRAME, part.offset);
      } else {
        const what = "an edit that was being written, never proven durable; the next start drops it";
        check.note(path, what, part.offset);
      }
    }
  });
}

interface PlacedTable {
  readonly record: TableRecord;
  readonly path: string;
  readonly table: TableFile;
}

/** Null if footer or header cannot be read, or differ from the manifest. */
function verifyTable(check: Check, path: string, record: TableRecord | null, identity: TreeIdentity): TableFile | null {
  return check.read(path, (file) => {
    const table = readTableFile(file, identity);
    if (record !== null) compareWithRecord(table, record);
    if (!check.isShallow) verifyBlocks(check, table);
    return table;
  });
}

function compareWithRecord({ file, footer, footerOffset, footerChecksum }: TableFile, record: TableRecord): void {
  const fileBytes = file.size();
  const isSame =
    record.fileBytes === fileBytes &&
    record.headerBytes === footer.headerBytes &&
    record.footerBytes === fileBytes - footerOffset &&
    record.footerChecksum === footerChecksum &&
    record.number === footer.number;
  if (!isSame) throw corruption(file.path, footerOffset, "a footer that is not the one in the manifest");
}

/** Verifies every block, and the figures of all versions. */
function verifyBlocks(check: Check, table: TableFile): void {
  const { file, header, footer, footerOffset } = table;
  const tally = new TableTally(table);
  let isWhole = true;
  for (let block = 0; block < header.blockCount; block++) {
    const isSound = check.attempt(file.path, () => tally.addBlock(block, readTableBlock(table, block).place)) !== null;
    if (!isSound) tally.forgetNeighbour();
    isWhole &&= isSound;
  }
  if (header.blockOffsets[0] !== footer.headerBytes || header.blockOffsets[header.blockCount] !== footerOffset) {
    check.damage(file.path, "blocks that do not fill the table", 0);
  }
  if (isWhole) tally.compareWithFooter(check);
}

/** Verifies order, anchors, filter and figures of a table, version by version. */
class TableTally {
  readonly #table: TableFile;
  readonly #cursor = new BlockCursor();
  /** Key of the last version; null if there is none to compare with. */
  #lastKey: Uint8Array | null = null;
  #smallest: Uint8Array | null = null;
  #stamp: Stamp = ZERO_STAMP;
  #origin = 0;
  #minStamp: Stamp = MAX_STAMP;
  #maxStamp: Stamp = ZERO_STAMP;
  #entryCount = 0;
  #tombstoneCount = 0;

  constructor(table: TableFile) {
    this.#table = table;
  }

  /** Skips the comparison of the next version with the last one. */
  forgetNeighbour(): void {
    this.#lastKey = null;
  }

  /** Throws CORRUPTION if a block with a valid checksum has invalid versions. */
  addBlock(block: number, place: BlockPlace): void {
    const { header, file } = this.#table;
    const start = header.blockOffsets[block]!;
    const anchor = header.region.subarray(header.anchorOffsets[block]!, header.anchorOffsets[block + 1]!);
    const cursor = this.#cursor;
    cursor.first(place);
    const isAbove = this.#lastKey !== null && compareBytes(this.#lastKey, anchor) >= 0;
    const isBelow = cursor.valid && compareBytes(this.#currentKey(), anchor) < 0;
    if (isAbove || isBelow) throw corruption(file.path, start, "a block whose anchor does not lead to it");
    for (; cursor.valid; cursor.next()) this.#take(start + cursor.entryOffset);
  }

  compareWithFooter(check: Check): void {
    const { footer, footerOffset, file } = this.#table;
    const wrong: string[] = [];
    if (footer.entryCount !== this.#entryCount) wrong.push(`${footer.entryCount} entries, found ${this.#entryCount}`);
    if (footer.tombstoneCount !== this.#tombstoneCount) {
      wrong.push(`${footer.tombstoneCount} tombstones, found ${this.#tombstoneCount}`);
    }
    if (!isSameStamp(footer.minStamp, this.#minStamp)) wrong.push("another smallest stamp");
    if (!isSameStamp(footer.maxStamp, this.#maxStamp)) wrong.push("another largest stamp");
    if (this.#smallest === null || compareBytes(footer.smallest, this.#smallest) !== 0) wrong.push("another first key");
    if (this.#lastKey === null || compareBytes(footer.largest, this.#lastKey) !== 0) wrong.push("another last key");
    if (wrong.length > 0) check.damage(file.path, `a footer that names ${wrong.join(", ")}`, footerOffset);
  }

  /** A copy of the current table key. */
  #currentKey(): Uint8Array {
    const { bucket, key } = this.#cursor;
    const tableKey = new Uint8Array(BUCKET_BYTES + key.length);
    writeTableKey(tableKey, bucket, key);
    return tableKey;
  }

  /** Compares the current version with the last one, and counts it. */
  #take(offset: number): void {
    const { entry, key, bucket } = this.#cursor;
    const { file, header } = this.#table;
    const tableKey = this.#currentKey();
    const order = this.#lastKey === null ? -1 : compareBytes(this.#lastKey, tableKey);
    if (order > 0) throw corruption(file.path, offset, "a key that is not behind the one before it");
    const { stampHigh: high, stampLow: low } = entry;
    if (order === 0) this.#refuseOlderFirst(high, low, offset);
    else {
      const hash = murmur3(key, 0, key.length, bucket);
      if (!bloomHas(header.region, PROLOGUE_BYTES, header.filterLines, header.filterProbes, hash)) {
        throw corruption(file.path, offset, "a key that the filter denies");
      }
    }
    this.#entryCount += 1;
    if (entry.kind === VersionKind.tombstone) this.#tombstoneCount += 1;
    this.#stamp = { high, low };
    this.#origin = entry.origin;
    if (compareStamps(high, low, this.#minStamp.high, this.#minStamp.low) < 0) this.#minStamp = this.#stamp;
    if (compareStamps(high, low, this.#maxStamp.high, this.#maxStamp.low) > 0) this.#maxStamp = this.#stamp;
    this.#smallest ??= tableKey;
    this.#lastKey = tableKey;
  }

  #refuseOlderFirst(high: number, low: number, offset: number): void {
    const order = compareStamps(high, low, this.#stamp.high, this.#stamp.low);
    if (order < 0 || (order === 0 && this.#cursor.entry.origin < this.#origin)) return;
    throw corruption(this.#table.file.path, offset, "a version that is not older than the one before it");
  }
}

function isSameStamp(a: Stamp, b: Stamp): boolean {
  return a.high === b.high && a.low === b.low;
}

/** Tables of one run do not overlap, and a level below the first is one run. */
function verifyLevels(check: Check, tables: readonly PlacedTable[]): void {
  const ordered = [...tables].sort(
    (a, b) =>
      a.record.level - b.record.level ||
      a.record.run - b.record.run ||
      compareBytes(a.table.footer.smallest, b.table.footer.smallest),
  );
  for (const [i, { record, table, path }] of ordered.entries()) {
    if (record.level > 0 && record.run !== 0) {
      check.damage(path, `run ${record.run} on level ${record.level}`);
    }
    const before = i === 0 ? null : at(ordered, i - 1);
    if (before === null || before.record.level !== record.level || before.record.run !== record.run) continue;
    if (compareBytes(before.table.footer.largest, table.footer.smallest) < 0) continue;
    const what = `a table that overlaps ${tableName(before.record.number)} on level ${record.level}`;
    check.damage(path, what);
  }
}
