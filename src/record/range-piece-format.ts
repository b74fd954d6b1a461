/**
 * A piece of a member's data between two keys, sent to another member that has lost it. It holds the newest version of
 * each key at one moment, in the order of versions, without tombstones. Pieces of a transfer are numbered; asking for a
 * number again gives the same piece.
 *
 *   offset  bytes
 *        0      4  magic "EVPP"
 *        4      4  CRC-32 of everything after it
 *        8      2  format version, u16
 *       10      2  1: the last piece, u16
 *       12      4  number of the piece, from 0, u32
 *       16      8  index of the last entry that the data contains, u64
 *       24      4  version count, u32
 *       28         the versions: bucket u32, stamp high u32, stamp low u32, origin u16, expiry u64 (0: never),
 *                  key and value, each after its length u32; kind u8 (version.ts)
 *
 * A shard with histories or durable pins also sends the older versions and tombstones that these need. Any thread.
 */
import { ByteReader } from "../core/bytes/byte-reader.ts";
import { ByteWriter } from "../core/bytes/byte-writer.ts";
import { viewOf } from "../core/bytes/bytes.ts";
import { crc32 } from "../core/bytes/crc32.ts";
import { EnvelopeError } from "../core/errors.ts";
import { keyTypeOf, type VersionCursor, VersionKind } from "./version.ts";

const MAGIC = 0x5050_5645;
const VERSION = 3;
const HEADER_BYTES = 28;
const VERSION_BYTES_MIN = 30;
const CHECKSUM_OFFSET = 4;
const LAST_OFFSET = 10;
const COUNT_OFFSET = 24;

/** A version in a piece, always with its complete value. */
export type GivenVersion = Omit<VersionCursor, "valid" | "seek" | "next" | "leap">;

export interface RangePiece {
  readonly ordinal: number;
  readonly index: number;
  readonly isLast: boolean;
  readonly versions: readonly GivenVersion[];
}

/** Encodes one piece after the other. */
export class RangePieceWriter {
  readonly #writer = new ByteWriter();
  #count = 0;

  begin(ordinal: number, index: number): void {
    const writer = this.#writer;
    writer.reset();
    this.#count = 0;
    writer.u32(MAGIC);
    writer.u32(0);
    writer.u16(VERSION);
    writer.u16(0);
    writer.u32(ordinal);
    writer.u64(index);
    writer.u32(0);
  }

  get byteCount(): number {
    return this.#writer.length;
  }

  add({ bucket, key, stampHigh, stampLow, origin, expiryMs, value, kind }: GivenVersion): void {
    const writer = this.#writer;
    writer.u32(bucket);
    writer.u32(stampHigh);
    writer.u32(stampLow);
    writer.u16(origin);
    writer.u64(expiryMs);
    writer.blob(key);
    writer.blob(value);
    writer.u8(kind);
    this.#count += 1;
  }

  /** The piece, as a copy. */
  end(isLast: boolean): Uint8Array {
    const bytes = this.#writer.copy();
    const view = viewOf(bytes);
    view.setUint16(LAST_OFFSET, isLast ? 1 : 0, true);
    view.setUint32(COUNT_OFFSET, this.#count, true);
    view.setUint32(CHECKSUM_OFFSET, crc32(bytes.subarray(CHECKSUM_OFFSET + 4)), true);
    return bytes;
  }
}

/** Keys and values are views of the bytes. Throws PROTOCOL if they are not a piece, or NEWER_FORMAT. */
export function decodeRangePiece(bytes: Uint8Array): RangePiece {
  const reader = new ByteReader("PROTOCOL", "a piece of a range").over(bytes);
  const isWhole = bytes.length >= HEADER_BYTES && reader.u32() === MAGIC;
  if (!isWhole || reader.u32() !== crc32(bytes.subarray(CHECKSUM_OFFSET + 4))) throw reader.invalid("no whole piece");
  const version = reader.u16();
  if (version > VERSION) {
    throw new EnvelopeError("NEWER_FORMAT", `a piece of a range in format ${version}; this release knows ${VERSION}`);
  }
  if (version < VERSION) throw reader.invalid(`the format ${version}`);
  const isLast = reader.u16() === 1;
  const ordinal = reader.u32();
  const index = reader.u64();
  const versions: GivenVersion[] = [];
  for (let left = reader.count(VERSION_BYTES_MIN); left > 0; left--) {
    const bucket = reader.u32();
    const stampHigh = reader.u32();
    const stampLow = reader.u32();
    const origin = reader.u16();
    const expiryMs = reader.u64();
    const key = reader.blob();
    const value = reader.blob();
    versions.push({ bucket, key, stampHigh, stampLow, origin, expiryMs, value, kind: readKind(reader) });
  }
  reader.finish();
  return { ordinal, index, isLast, versions };
}

function readKind(reader: ByteReader): VersionKind {
  const kind = reader.u8();
  const isKnown = kind === VersionKind.value || kind === VersionKind.tombstone || keyTypeOf(kind) !== undefined;
  if (!isKnown) throw reader.invalid("a version of unknown kind");
  return kind as VersionKind;
}
