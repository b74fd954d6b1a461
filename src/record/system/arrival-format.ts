/**
 * How the keys of a bucket arrive under its new id in a move (docs/internals/growth.md).
 *
 *   command arrive         the fields of ARRIVE. Result: bytes, the shard's ARRIVAL afterwards; or FENCED
 *   key arrival/<id>       in the system bucket of each target: the fields of ARRIVAL
 *   row                    u8 kind of the version, u32 high and u32 low of its stamp, u64 expiry, blob key, blob value
 *
 * A round has two *parts* for each source shard, in the order of those shards: its keys, and then its pages of
 * collections. Rows arrive in the order of their parts and keys. Any thread.
 */
import { ByteReader } from "../../core/bytes/byte-reader.ts";
import type { ByteWriter } from "../../core/bytes/byte-writer.ts";
import { compareBytes, utf8 } from "../../core/bytes/bytes.ts";
import {
  blob,
  decodeWhole,
  flag,
  list,
  nullable,
  record,
  rest,
  u32,
  u64,
  type ValueOf,
  variants,
} from "../../core/bytes/message-fields.ts";
import { type ByteRange, type Command, CommandType } from "../command-format.ts";
import { keyTypeOf, type VersionCursor, VersionKind } from "../version.ts";

/** A position keeps so much of a key, so that it fits into a memtable beside the longest key and value. */
export const POSITION_KEY_BYTES_MAX = 1024;

const OPEN_CODE = 3;
/** The code of a step follows the id of its bucket. */
const CODE_OFFSET = 4;

export const ARRIVE = variants(
  "kind",
  { bucket: u32 },
  {
    /** `indexes` is the shard's record of indexes (indexing/upkeep-format.ts). */
    begin: [1, { indexes: nullable(blob) }],
    rows: [2, { round: u32, part: u32, rows: rest }],
    /** `settings` is the value of a command setBucket. */
    open: [OPEN_CODE, { settings: rest }],
    /** The shard has all its rows up to this position. */
    mark: [4, { round: u32, part: u32, key: rest }],
  },
);

export const ARRIVAL = record({
  /** Whether clients may use the id. Until then its pages are not collected. Afterwards no row arrives. */
  isOpen: flag,
  /** The position of the last row that has arrived, or of a later mark. */
  round: u32,
  part: u32,
  key: blob,
  /** The keys of the first round, and their bytes as a quota counts them. */
  keyCount: u64,
  byteCount: u64,
});

/** The answer to the read `move`: the rows for each target shard, and the key at which the next page begins. */
export const MOVED_PAGE = record({ batches: list(record({ shard: u32, rows: blob }), 8), next: nullable(blob) });

export type Arrival = ValueOf<typeof ARRIVAL>;
export type ArriveStep = ValueOf<typeof ARRIVE>;
export type MovedPage = ValueOf<typeof MOVED_PAGE>;

export type Position = Pick<Arrival, "round" | "part" | "key">;

export function comparePositions(one: Position, other: Position): number {
  return one.round - other.round || one.part - other.part || compareBytes(one.key, other.key);
}

export function arrivalKey(bucket: number): Uint8Array {
  return utf8(`arrival/${bucket}`);
}

/** Whether rows may still arrive. `stored` is the value under `arrivalKey`, or null. */
export function isArriving(stored: Uint8Array | null): boolean {
  return stored !== null && !decodeWhole(ARRIVAL, stored)!.isOpen;
}

export function isPartOfPages(part: number): boolean {
  return part % 2 === 1;
}

/** Whether a command may be needed to end a move. It may use the disk's reserve, because that end frees space. */
export function endsMove({ type, value }: Command): boolean {
  if (type !== CommandType.arrive) return type === CommandType.changeMoves;
  return value.bytes[value.start + CODE_OFFSET] === OPEN_CODE;
}

export type Row = Pick<VersionCursor, "kind" | "stampHigh" | "stampLow" | "expiryMs" | "key" | "value">;

export function writeRow({ kind, stampHigh, stampLow, expiryMs, key, value }: Row, into: ByteWriter): void {
  into.u8(kind);
  into.u32(stampHigh);
  into.u32(stampLow);
  into.u64(expiryMs);
  into.blob(key);
  into.blob(value);
}

/** Reads rows without an object for each. Its fields describe the last one. */
export class MovedRows {
  kind: VersionKind = VersionKind.value;
  stampHigh = 0;
  stampLow = 0;
  expiryMs = 0;
  readonly key: { -readonly [Name in keyof ByteRange]: ByteRange[Name] };
  readonly value: MovedRows["key"];
  readonly #reader = new ByteReader("PROTOCOL", "the rows of a move");

  constructor(bytes: Uint8Array) {
    this.#reader.over(bytes);
    this.key = { bytes, start: 0, end: 0 };
    this.value = { bytes, start: 0, end: 0 };
  }

  /** False after the last row. Throws PROTOCOL. */
  next(): boolean {
    const reader = this.#reader;
    if (reader.remaining === 0) return false;
    const kind = reader.u8();
    if (kind !== VersionKind.value && kind !== VersionKind.tombstone && keyTypeOf(kind) === undefined)
      throw reader.invalid(`a version of the kind ${kind}`);
    this.kind = kind as VersionKind;
    this.stampHigh = reader.u32();
    this.stampLow = reader.u32();
    this.expiryMs = reader.u64();
    this.key.start = reader.skip(reader.u32());
    this.key.end = reader.offset;
    this.value.start = reader.skip(reader.u32());
    this.value.end = reader.offset;
    return true;
  }
}
