/**
 * An encrypted file: a plain header, then the content under XTS (xts.ts) with the file's own key. That key follows from
 * the data key and the salt, so a file can be renamed and linked.
 *
 *   offset  bytes
 *        0      4  magic "EVPN"    those of node.meta, so that a release without encryption refuses the directory with
 *        4      4  version 256     NEWER_FORMAT
 *        8      8  id of the data key
 *       16     32  random salt
 *       48      4  CRC-32 of bytes 0–47
 *     2048     52  a copy of these bytes, because one flipped bit would otherwise cost the whole file
 *     4096         the content, in blocks of 16 bytes
 *
 * A last block of 1 to 15 bytes is padded with zeros before it is encrypted, and followed by as many plain zeros as it
 * had bytes. So the length of the file tells that of the content, and the header is never written again.
 */
import { equalBytes, viewOf } from "../../core/bytes/bytes.ts";
import { crc32 } from "../../core/bytes/crc32.ts";
import type { DataKey, DiskFile } from "../disk.ts";
import { derived } from "./sealed-format.ts";
import { CIPHER_BLOCK_BYTES, XTS_KEY_BYTES } from "./xts.ts";

export const FILE_HEADER_BYTES = 4096;
export const KEY_ID_BYTES = 8;
export const SALT_BYTES = 32;
const MAGIC = 0x4e505645;
const VERSION = 256;
const RECORD_BYTES = 52;
const COPY_OFFSETS = [0, 2048];

export interface FileHeader {
  readonly keyId: Uint8Array;
  readonly salt: Uint8Array;
}

export function encodeFileHeader({ keyId, salt }: FileHeader): Uint8Array {
  const header = new Uint8Array(FILE_HEADER_BYTES);
  const view = viewOf(header);
  view.setUint32(0, MAGIC, true);
  view.setUint32(4, VERSION, true);
  header.set(keyId, 8);
  header.set(salt, 16);
  view.setUint32(48, crc32(header.subarray(0, 48)), true);
  for (const offset of COPY_OFFSETS) header.copyWithin(offset, 0, RECORD_BYTES);
  return header;
}

/** The first sound copy of the header. Null if the file is plain, or if both copies are damaged. */
export function readFileHeader(file: DiskFile): FileHeader | null {
  const record = new Uint8Array(RECORD_BYTES);
  const view = viewOf(record);
  for (const offset of COPY_OFFSETS) {
    if (file.read(record, offset) < RECORD_BYTES) return null;
    const isOurs = view.getUint32(0, true) === MAGIC && view.getUint32(4, true) === VERSION;
    if (isOurs && view.getUint32(48, true) === crc32(record.subarray(0, 48)))
      return { keyId: record.subarray(8, 16), salt: record.subarray(16, 48) };
  }
  return null;
}

/** Whether every byte of the header is as it was written. */
export function isHeaderIntact(file: DiskFile, header: FileHeader): boolean {
  const stored = new Uint8Array(FILE_HEADER_BYTES);
  file.read(stored, 0);
  return equalBytes(stored, encodeFileHeader(header));
}

export function fileKey({ secret }: DataKey, salt: Uint8Array): Uint8Array {
  return derived(secret, "file", XTS_KEY_BYTES, salt);
}

/** The length of a file whose content has this length. */
export function storedBytes(contentBytes: number): number {
  return FILE_HEADER_BYTES + contentBytes + (contentBytes % CIPHER_BLOCK_BYTES === 0 ? 0 : CIPHER_BLOCK_BYTES);
}

/** The length of the content of a file of any length, also of a torn one. */
export function contentBytes(fileBytes: number): number {
  return Math.max(0, fileBytes - FILE_HEADER_BYTES - (fileBytes % CIPHER_BLOCK_BYTES === 0 ? 0 : CIPHER_BLOCK_BYTES));
}
