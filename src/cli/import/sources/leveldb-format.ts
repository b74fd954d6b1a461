/**
 * Decodes the files of LevelDB (doc/log_format.md and doc/table_format.md of google/leveldb), and checks every checksum
 * of what it reads. Integers are little-endian; a `slice` is a varint length and that many bytes.
 *
 *   log, manifest   blocks of 32 KiB with fragments: crc u32 | length u16 | type u8 | data
 *   record of a log       sequence u64 | count u32 | count × (1, key slice, value slice  or  0, key slice)
 *   record of a manifest  fields, each a varint tag and its data
 *   table           blocks, each followed by compression u8 | crc u32; then a footer with the place of the index block
 *   block           entries: shared varint | own varint | value length varint | own bytes of the key | value;
 *                   then restart offsets u32 and their count u32
 *   key in a table  the user's key | kind u8 | sequence u56
 */
import { snappyUncompressor } from "hysnappy";
import type { ByteReader } from "../../../core/bytes/byte-reader.ts";
import { compareBytes, concatBytes, EMPTY_BYTES, text, viewOf } from "../../../core/bytes/bytes.ts";
import { EnvelopeError } from "../../../core/errors.ts";
import { damaged, readExactly, readerOf, type SourceFile } from "./source-file.ts";

const LOG_BLOCK_BYTES = 32 * 1024;
const FRAGMENT_HEADER_BYTES = 7;
const FRAGMENT = { whole: 1, first: 2, middle: 3, last: 4 } as const;
const KIND = { deletion: 0, value: 1 } as const;
const TAG = { order: 1, log: 2, nextFile: 3, sequence: 4, pointer: 5, removed: 6, added: 7, earlierLog: 9 } as const;
const BYTEWISE = "leveldb.BytewiseComparator";
const FOOTER_BYTES = 48;
const TABLE_MAGIC = "57fb808b247547db";
const BLOCK_TRAILER_BYTES = 5;
const COMPRESSION = { none: 0, snappy: 1 } as const;
/** The densest element copies 64 bytes and takes 3. */
const SNAPPY_EXPANSION_MAX = 22;
let uncompress: ReturnType<typeof snappyUncompressor> | undefined;
const KEY_TRAILER_BYTES = 8;

export interface Version {
  readonly key: Uint8Array;
  readonly sequence: number;
  /** Null for a deletion. */
  readonly value: Uint8Array | null;
}

export interface Table {
  readonly level: number;
  readonly number: number;
  readonly byteCount: number;
  readonly smallest: Version;
  readonly largest: Version;
}

export interface Manifest {
  /** Logs from this number on have writes that are in no table. */
  readonly log: number;
  /** One more such log, or 0. */
  readonly earlierLog: number;
  readonly tables: readonly Table[];
}

/** Orders by key, with the newest version of a key first. */
export function compareVersions(a: Version, b: Version): number {
  return compareBytes(a.key, b.key) || b.sequence - a.sequence;
}

/** Throws CORRUPTION, or INVALID_ARGUMENT for a database that only resembles LevelDB or has its own order of keys. */
export function readManifest(file: SourceFile): Manifest {
  const numbers = new Map<number, number>();
  const tables = new Map<string, Table>();
  for (const edit of recordsOf(file)) {
    while (edit.remaining > 0) {
      const tag = varint(edit);
      if (tag === TAG.order) checkOrder(file, text(slice(edit)));
      else if (tag === TAG.log || tag === TAG.earlierLog || tag === TAG.nextFile || tag === TAG.sequence) {
        numbers.set(tag, varint(edit));
      } else if (tag === TAG.pointer) {
        varint(edit);
        slice(edit);
      } else if (tag === TAG.removed) tables.delete(`${varint(edit)}/${varint(edit)}`);
      else if (tag === TAG.added) {
        const table = { level: varint(edit), number: varint(edit), byteCount: varint(edit) };
        const [smallest, largest] = [versionOf(slice(edit), edit), versionOf(slice(edit), edit)];
        tables.set(`${table.level}/${table.number}`, { ...table, smallest, largest });
      } else throw foreign(file, `has a field (${tag}) that LevelDB does not write; it may be of RocksDB or Pebble`);
    }
  }
  const log = numbers.get(TAG.log);
  if (log === undefined) throw damaged(file, 0, "it names no log");
  return { log, earlierLog: numbers.get(TAG.earlierLog) ?? 0, tables: [...tables.values()] };
}

function checkOrder(file: SourceFile, name: string): void {
  if (name !== BYTEWISE) throw foreign(file, `orders its keys by ${name}, and only ${BYTEWISE} can be read`);
}

function foreign(file: SourceFile, what: string): EnvelopeError {
  return new EnvelopeError("INVALID_ARGUMENT", `${file.path} ${what}`);
}

/** The writes of a log, oldest first. */
export function* logVersions(file: SourceFile): Generator<Version> {
  for (const batch of recordsOf(file)) {
    const first = batch.u64();
    const count = batch.u32();
    for (let i = 0; i < count; i++) {
      const kind = batch.u8();
      if (kind > KIND.value) throw batch.invalid(`a write of the unknown kind ${kind}`);
      yield { key: slice(batch), sequence: first + i, value: kind === KIND.deletion ? null : slice(batch) };
    }
    batch.finish();
  }
}

function* recordsOf(file: SourceFile): Generator<ByteReader> {
  let pieces: Uint8Array[] = [];
  for (const fragment of fragmentsOf(file)) {
    if (fragment === null) throw cutOff(file);
    const { type, data, offset } = fragment;
    const begins = type === FRAGMENT.whole || type === FRAGMENT.first;
    // Early versions of LevelDB could leave an empty first fragment at the end of a block.
    if (begins ? pieces.some((piece) => piece.length > 0) : pieces.length === 0 || type > FRAGMENT.last) {
      throw damaged(file, offset, "a part of a record is missing");
    }
    pieces.push(data);
    if (type === FRAGMENT.first || type === FRAGMENT.middle) continue;
    yield readerOf(concatBytes(pieces), file, offset);
    pieces = [];
  }
  if (pieces.length > 0) throw cutOff(file);
}

/** A crash cuts only an unacknowledged record, but a partial copy looks the same and may lack many records. */
function cutOff({ path }: SourceFile): EnvelopeError {
  const advice = "copy it again if it is a partial copy; after a crash, open and close it once with LevelDB";
  return new EnvelopeError("CORRUPTION", `the last record of ${path} is incomplete: ${advice}`);
}

/** Null stands for a last fragment that was not written completely. */
function* fragmentsOf(file: SourceFile): Generator<{ type: number; data: Uint8Array; offset: number } | null> {
  const size = file.size();
  /** Where the zeros begin with which some versions extend a log ahead of their writes. */
  let zerosAt: number | null = null;
  for (let start = 0; start < size; start += LOG_BLOCK_BYTES) {
    const bytes = readExactly(file, start, Math.min(LOG_BLOCK_BYTES, size - start));
    const block = readerOf(bytes, file, start);
    while (block.remaining > 0 && block.offset + FRAGMENT_HEADER_BYTES <= LOG_BLOCK_BYTES) {
      const offset = start + block.offset;
      if (bytes.subarray(block.offset).every((byte) => byte === 0)) {
        zerosAt ??= offset;
        break;
      }
      if (zerosAt !== null) throw damaged(file, zerosAt, "zeros are in the place of records");
      if (block.remaining < FRAGMENT_HEADER_BYTES) return yield null;
      const [crc, length] = [block.u32(), block.u16()];
      if (length >= block.remaining) {
        const fits = block.offset + length < LOG_BLOCK_BYTES;
        if (fits && !beginsWithChecked(bytes.subarray(block.offset), crc)) return yield null;
        throw damaged(file, offset, "a record has a wrong length");
      }
      const checked = block.raw(1 + length);
      if (checksumOf(checked) !== crc) throw damaged(file, offset, "a record has a wrong checksum");
      yield { type: checked[0]!, data: checked.subarray(1), offset };
    }
  }
}

/** The versions of a table in order, from the block that may hold the key `first`. */
export function* tableVersions(file: SourceFile, byteCount: number, first: Uint8Array): Generator<Version> {
  const footerAt = byteCount - FOOTER_BYTES;
  const footer = readerOf(readExactly(file, footerAt, FOOTER_BYTES), file, footerAt);
  if (!footer.bytes.toHex().endsWith(TABLE_MAGIC)) throw footer.invalid("it does not end as a table does");
  // The first block has the places of the filters, which only speed up lookups.
  blockAt(file, footer);
  for (const [bound, place] of entriesIn(blockAt(file, footer))) {
    if (compareBytes(versionOf(bound, footer).key, first) < 0) continue;
    const block = blockAt(file, readerOf(place, file, footerAt));
    for (const [key, value] of entriesIn(block)) yield versionOf(key, block, value);
  }
}

/** Reads the block whose offset and length are next in `place`. */
function blockAt(file: SourceFile, place: ByteReader): ByteReader {
  const [offset, length] = [varint(place), varint(place)];
  const stored = readExactly(file, offset, length + BLOCK_TRAILER_BYTES);
  if (checksumOf(stored.subarray(0, length + 1)) !== viewOf(stored).getUint32(length + 1, true)) {
    throw damaged(file, offset, "a block has a wrong checksum");
  }
  const block = readerOf(stored.subarray(0, length), file, offset);
  const compression = stored[length];
  if (compression === COMPRESSION.snappy) return block.over(expandSnappy(block));
  if (compression === COMPRESSION.none) return block;
  throw foreign(file, `has the compression ${compression}, and only Snappy can be read`);
}

/** Reads the rest of `input`, which begins with the expanded length, and throws its error if that is no Snappy. */
export function expandSnappy(input: ByteReader): Uint8Array {
  const block = input.raw(input.remaining);
  const byteCount = varint(input.over(block));
  if (byteCount > SNAPPY_EXPANSION_MAX * block.length) throw input.invalid("an impossible length");
  uncompress ??= snappyUncompressor();
  try {
    return uncompress(block, byteCount);
  } catch (cause) {
    throw input.invalid(`invalid Snappy data (${(cause as Error).message})`);
  }
}

/** Seven bits in each byte, the lowest first. The high bit means that another byte follows. */
function varint(input: ByteReader): number {
  let value = 0;
  for (let weight = 1; weight < 2 ** 64; weight *= 128) {
    const byte = input.u8();
    value += (byte & 127) * weight;
    if (byte < 128) return value;
  }
  throw input.invalid("a number of more than 64 bits");
}

function* entriesIn(block: ByteReader): Generator<[key: Uint8Array, value: Uint8Array]> {
  const { bytes } = block;
  const end = bytes.length < 4 ? -1 : bytes.length - 4 * (1 + viewOf(bytes).getUint32(bytes.length - 4, true));
  if (end < 0) throw block.invalid("a block without its restart points");
  let key: Uint8Array = EMPTY_BYTES;
  for (block.over(bytes, 0, end); block.remaining > 0; ) {
    const [shared, own, valueBytes] = [varint(block), varint(block), varint(block)];
    if (shared > key.length) throw block.invalid("a key that shares more bytes than the previous one has");
    key = concatBytes([key.subarray(0, shared), block.raw(own)]);
    yield [key, block.raw(valueBytes)];
  }
}

function versionOf(stored: Uint8Array, from: ByteReader, value: Uint8Array = EMPTY_BYTES): Version {
  const keyBytes = stored.length - KEY_TRAILER_BYTES;
  const kind = stored[keyBytes];
  if (kind !== KIND.deletion && kind !== KIND.value) throw from.invalid("a key without its kind");
  let sequence = 0;
  for (let i = stored.length - 1; i > keyBytes; i--) sequence = sequence * 256 + stored[i]!;
  return { key: stored.subarray(0, keyBytes), sequence, value: kind === KIND.deletion ? null : value };
}

function slice(input: ByteReader): Uint8Array {
  return input.raw(varint(input));
}

/** CRC-32C, whose polynomial differs from that of the runtime's CRC-32. */
const CRC_TABLE = Int32Array.from({ length: 256 }, (_, byte) => {
  let crc = byte;
  for (let bit = 0; bit < 8; bit++) crc = (crc >>> 1) ^ (crc & 1 ? 0x82f63b78 : 0);
  return crc;
});

export function checksumOf(bytes: Uint8Array): number {
  let state = -1;
  for (let i = 0; i < bytes.length; i++) state = CRC_TABLE[(state ^ bytes[i]!) & 255]! ^ (state >>> 8);
  return masked(~state);
}

/** Whether some first part of the bytes has this checksum. Then a record is complete, and its length is damaged. */
function beginsWithChecked(bytes: Uint8Array, checksum: number): boolean {
  let state = -1;
  return bytes.some((byte) => {
    state = CRC_TABLE[(state ^ byte) & 255]! ^ (state >>> 8);
    return masked(~state) === checksum;
  });
}

/** LevelDB stores a CRC rotated and with a constant added. */
function masked(crc: number): number {
  return (((crc >>> 15) | (crc << 17)) + 0xa282ead8) >>> 0;
}
