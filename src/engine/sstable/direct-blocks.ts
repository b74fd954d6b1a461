/**
 * Reads the blocks of a table past the kernel's page cache. Only the block cache keeps blocks in memory, within its
 * limit, and a block that the disk cannot read is an error instead of a signal. A look-up reads its block and leaves
 * it, unpacked, in the cache. A scan uses cached blocks, reads missing ones in larger pieces into its own memory, and
 * caches nothing.
 *
 * A block is verified each time it is read from disk; cached blocks are trusted. The cache reuses its frames, so blocks
 * in it are valid only for a short time: a look-up copies its value, and a scan copies the block.
 *
 * A failed read is repeated once; after a second failure the block counts as damaged. One thread.
 */
import { copyBytes } from "../../core/bytes/bytes.ts";
import { corruption, EnvelopeError } from "../../core/errors.ts";
import { caughtDamage } from "../../core/shortage.ts";
import type { DiskFile } from "../../env/disk.ts";
import type { BlockPlace } from "./block-format.ts";
import type { BlockFiles } from "./direct-files.ts";
import type { ReadAhead } from "./read-ahead.ts";
import { checkStoredBlock, checkStoredRange, openStoredBlock, type StoredTable } from "./stored-block.ts";
import type { TableBlocks, TableReading } from "./table-blocks.ts";

export class DirectBlocks implements TableBlocks {
  readonly isDirect = true;
  readonly #table: StoredTable;
  readonly #reading: TableReading;
  readonly #files: BlockFiles;
  readonly #cacheId: number;

  constructor(table: StoredTable, reading: TableReading, files: BlockFiles) {
    this.#table = table;
    this.#reading = reading;
    this.#files = files;
    this.#cacheId = reading.cache?.takeTable() ?? 0;
  }

  load(block: number, place: BlockPlace, ahead: ReadAhead | null): void {
    if (ahead === null) {
      if (!this.#inCache(block, place, true)) this.#fetch(block, place);
      return;
    }
    const table = this.#table;
    if (ahead.has(table, block)) this.#openAhead(block, place, ahead);
    else if (this.#inCache(block, place, false)) copyInto(ahead, place);
    else {
      this.#readAhead(block, ahead);
      this.#openAhead(block, place, ahead);
    }
    ahead.note(table, block);
  }

  /** It has an effect in an encrypted directory, whose files are read through the page cache. */
  announce(block: number): void {
    if (this.#reading.cache?.has(this.#cacheId, block)) return;
    const { path, blockOffsets } = this.#table;
    this.#files.use(path, (file) => file.willNeed?.(blockOffsets[block]!, blockOffsets[block + 1]!));
  }

  close(): void {
    this.#files.close(this.#table.path);
    this.#reading.cache?.forget(this.#cacheId, this.#table.blockCount);
  }

  #inCache(block: number, place: BlockPlace, isUse: boolean): boolean {
    const known = this.#reading.cache?.get(this.#cacheId, block, isUse) ?? null;
    if (known !== null) place.lend(known, 0, known.length);
    return known !== null;
  }

  #fetch(block: number, place: BlockPlace): void {
    const scratch = this.#files.scratch(this.#storedBytes(block));
    this.#read(block, scratch);
    this.#open(block, scratch, 0, place);
    const body = place.bytes.subarray(place.start, place.end);
    const kept = this.#reading.cache?.copyIn(this.#cacheId, block, body) ?? body;
    place.lend(kept, 0, kept.length);
  }

  #openAhead(block: number, place: BlockPlace, ahead: ReadAhead): void {
    const { blockOffsets } = this.#table;
    this.#open(block, ahead.bytes, blockOffsets[block]! - blockOffsets[ahead.firstBlock]!, place);
  }

  /** Opens the block that begins at `start` of these bytes. */
  #open(block: number, bytes: Uint8Array, start: number, place: BlockPlace): void {
    const { blockOffsets } = this.#table;
    const offset = blockOffsets[block]!;
    const end = start + blockOffsets[block + 1]! - offset;
    checkStoredBlock(this.#table, block, bytes, start, end, offset);
    openStoredBlock(this.#table, bytes, start, end, offset, place);
  }

  #readAhead(block: number, ahead: ReadAhead): void {
    const table = this.#table;
    ahead.plan(table, block);
    const start = table.blockOffsets[ahead.firstBlock]!;
    const byteCount = table.blockOffsets[ahead.endBlock]! - start;
    if (ahead.endBlock - ahead.firstBlock > 1 && start + byteCount <= table.blocksEnd) {
      const bytes = ahead.take(byteCount);
      if (this.#files.use(table.path, (file) => tryRead(file, bytes, start)) === null) return ahead.fill(table, bytes);
    }
    // Damage to the blocks beside this one does not concern this read.
    ahead.firstBlock = block;
    ahead.endBlock = block + 1;
    const bytes = ahead.take(this.#storedBytes(block));
    this.#read(block, bytes);
    ahead.fill(table, bytes);
  }

  /** Throws CORRUPTION if the block's length is impossible. */
  #storedBytes(block: number): number {
    const { blockOffsets } = this.#table;
    const start = blockOffsets[block]!;
    const end = blockOffsets[block + 1]!;
    checkStoredRange(this.#table, start, end);
    return end - start;
  }

  /** The stored block. Throws CORRUPTION if the disk cannot read it, or the file ends too early. */
  #read(block: number, into: Uint8Array): void {
    const { path, blockOffsets } = this.#table;
    const start = blockOffsets[block]!;
    const read = (file: DiskFile): string | null => tryRead(file, into, start);
    const failure = this.#files.use(path, (file) => (read(file) === null ? null : read(file)));
    if (failure !== null) throw corruption(path, start, failure);
  }
}

/** Copies a lent block for a scan. */
function copyInto(ahead: ReadAhead, place: BlockPlace): void {
  const byteCount = place.end - place.start;
  const copy = ahead.take(byteCount);
  copyBytes(place.bytes, place.start, place.end, copy, 0);
  place.set(copy, 0, byteCount);
}

/** Null, or the reason of the failure. Throws a shortage. */
function tryRead(file: DiskFile, into: Uint8Array, position: number): string | null {
  const byteCount = caughtDamage(() => file.read(into, position));
  if (byteCount instanceof EnvelopeError) return `a block that cannot be read (${byteCount.message})`;
  return byteCount === into.length ? null : "a table cut short";
}
