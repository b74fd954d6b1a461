/**
 * Verifies and opens a stored block, for all ways of reading a table. The bytes may be the whole file, a piece of it,
 * or only the block; `offset` is the block's offset in the file, for messages. Any thread.
 */
import { readU32 } from "../../core/bytes/bytes.ts";
import { corruption } from "../../core/errors.ts";
import { type BlockPlace, blockChecksum } from "./block-format.ts";
import { CHECKSUM_BYTES, STORED_BYTES_MIN, storedType, TYPE_BYTES, unpackBody } from "./stored-block-format.ts";
import { blockSeed, isPlainVersion, type TableFooter, type TableHeader } from "./table-format.ts";

/** The properties of a table that are needed to read its blocks. */
export interface StoredTable {
  readonly path: string;
  readonly fileBytes: number;
  /** Offset after the last block, where the footer begins. */
  readonly blocksEnd: number;
  /** Whether it has format version 1, without compressed blocks. */
  readonly isPlain: boolean;
  /** The part of the seed that all blocks of the table share. */
  readonly seed: number;
  readonly blockCount: number;
  /** blockCount + 1 offsets, from the start of the file. */
  readonly blockOffsets: Uint32Array;
}

export function storedTable(
  path: string,
  fileBytes: number,
  footer: TableFooter,
  header: TableHeader,
  seed: number,
): StoredTable {
  const { blockCount, blockOffsets } = header;
  const blocksEnd = footer.headerBytes + footer.blocksBytes;
  return { path, fileBytes, blocksEnd, isPlain: isPlainVersion(footer.version), seed, blockCount, blockOffsets };
}

/** Throws CORRUPTION if a block cannot have this range. */
export function checkStoredRange({ path, blocksEnd }: StoredTable, start: number, end: number): void {
  if (end - start < STORED_BYTES_MIN || end > blocksEnd) throw corruption(path, start, "a block that does not fit");
}

/** Verifies the checksum of the block at `start`–`end`. Throws CORRUPTION. */
export function checkStoredBlock(
  { path, seed }: StoredTable,
  block: number,
  bytes: Uint8Array,
  start: number,
  end: number,
  offset: number,
): void {
  if (blockChecksum(bytes, start, end, blockSeed(seed, block)) !== readU32(bytes, end - CHECKSUM_BYTES)) {
    throw corruption(path, offset, "a block with a wrong checksum");
  }
}

/**
 * Sets the place of the body of the block at `start`–`end`: within these bytes, or in new memory if it was compressed.
 * Returns how it was stored. Throws CORRUPTION.
 */
export function openStoredBlock(
  { path, isPlain }: Pick<StoredTable, "path" | "isPlain">,
  bytes: Uint8Array,
  start: number,
  end: number,
  offset: number,
  place: BlockPlace,
): "none" | "zstd" {
  if (isPlain) {
    place.set(bytes, start, end - CHECKSUM_BYTES);
    return "none";
  }
  const type = storedType(bytes, start);
  if (type === null) throw corruption(path, offset, "a block of a type that does not exist");
  if (type === "raw") {
    place.set(bytes, start + TYPE_BYTES, end - CHECKSUM_BYTES);
    return "none";
  }
  const body = unpackBody(bytes, start, end);
  if (body === null) throw corruption(path, offset, "a block that cannot be unpacked");
  place.set(body, 0, body.length);
  return "zstd";
}
