/**
 * Reads a table block by block with ordinary reads, for the offline tools and the scrubber. Unreadable media is an
 * error here instead of a signal, and each read is verified again. Look-ups use `table.ts`. Any thread; the caller owns
 * the file.
 */
import { readU32 } from "../../core/bytes/bytes.ts";
import { corruption, EnvelopeError } from "../../core/errors.ts";
import type { FileNumber } from "../../core/ids.ts";
import { BlockPlace } from "./block-format.ts";
import type { ReadableFile } from "./piecewise-file.ts";
import { checkStoredBlock, checkStoredRange, openStoredBlock, type StoredTable, storedTable } from "./stored-block.ts";
import {
  decodeTableFooter,
  decodeTableHeader,
  FOOTER_FIXED_BYTES,
  footerBytes,
  footerIdentity,
  PROLOGUE_BYTES,
  prologueClaims,
  type TableFooter,
  type TableVersion,
  type TableHeader,
  tableSeed,
} from "./table-format.ts";
import type { TreeIdentity } from "../tree-options.ts";

export interface TableFile {
  readonly file: ReadableFile;
  readonly identity: TreeIdentity;
  readonly footer: TableFooter;
  readonly footerOffset: number;
  /** The checksum that the manifest repeats. */
  readonly footerChecksum: number;
  readonly header: TableHeader;
  readonly stored: StoredTable;
}

/** Reads and verifies footer and header region. A null identity accepts every owner. Throws. */
export function readTableFile(file: ReadableFile, identity: TreeIdentity | null): TableFile {
  const { footer, footerOffset, raw } = readTableFooter(file, identity);
  const header = decodeTableHeader(readRange(file, 0, footer.headerBytes), footer, file.path);
  if (header instanceof EnvelopeError) throw header;
  const owner = footerIdentity(raw);
  const footerChecksum = readU32(raw, raw.length - 4);
  const stored = storedTable(file.path, file.size(), footer, header, tableSeed(owner, footer.number));
  return { file, identity: owner, footer, footerOffset, footerChecksum, header, stored };
}

/** Reads and verifies the footer alone. Throws. */
export function readTableFooter(
  file: ReadableFile,
  identity: TreeIdentity | null,
): Pick<TableFile, "footer" | "footerOffset"> & { readonly raw: Uint8Array } {
  const fileBytes = file.size();
  const fixedOffset = fileBytes - FOOTER_FIXED_BYTES;
  if (fixedOffset < 0) throw corruption(file.path, fileBytes, "a table cut short");
  const footerOffset = fileBytes - footerBytes(readRange(file, fixedOffset, FOOTER_FIXED_BYTES));
  if (footerOffset < 0) throw corruption(file.path, fixedOffset, "a footer whose keys do not fit");
  const raw = readRange(file, footerOffset, fileBytes - footerOffset);
  const footer = decodeTableFooter(raw, footerOffset, identity, file.path);
  if (footer instanceof EnvelopeError) throw footer;
  if (footer.headerBytes + footer.blocksBytes !== footerOffset) {
    throw corruption(file.path, footerOffset, "a footer that does not add up to the file's length");
  }
  return { footer, footerOffset, raw };
}

/** Reads the header region of the table with this number, and verifies it without the footer. Throws. */
export function readTableHeader(
  file: ReadableFile,
  number: FileNumber,
): { readonly header: TableHeader; readonly version: TableVersion } {
  const { version, ...claims } = prologueClaims(readRange(file, 0, PROLOGUE_BYTES));
  const region = readRange(file, 0, Math.max(PROLOGUE_BYTES, Math.min(claims.headerBytes, file.size())));
  const header = decodeTableHeader(region, { ...claims, number }, file.path);
  if (header instanceof EnvelopeError) throw header;
  return { header, version };
}

export interface TableBlock {
  /** The place of its body, in its own memory. */
  readonly place: BlockPlace;
  readonly storedBytes: number;
  readonly packing: "none" | "zstd";
}

/** Reads a block, verifies its checksum and unpacks it. Throws CORRUPTION, or IO if the disk cannot read. */
export function readTableBlock(table: Pick<TableFile, "file" | "stored">, block: number): TableBlock {
  const { file, stored } = table;
  const start = stored.blockOffsets[block]!;
  const end = stored.blockOffsets[block + 1]!;
  checkStoredRange(stored, start, end);
  const bytes = readRange(file, start, end - start);
  checkStoredBlock(stored, block, bytes, 0, bytes.length, start);
  const place = new BlockPlace();
  const packing = openStoredBlock(stored, bytes, 0, bytes.length, start, place);
  return { place, storedBytes: bytes.length, packing };
}

/** Reads a range of a file. Throws CORRUPTION if the file is too short. */
export function readRange(file: ReadableFile, position: number, byteCount: number): Uint8Array {
  const bytes = new Uint8Array(byteCount);
  if (file.read(bytes, position) !== byteCount) throw corruption(file.path, position, "a table cut short");
  return bytes;
}
