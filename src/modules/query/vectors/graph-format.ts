/**
 * The saved form of a set of vectors. Its arrays are written and read as they lie in memory, in little-endian order.
 *
 *   magic "EDBV" | version u32 | dimensions u32 | metric u32 | m u32 | slots u32 | key bytes u32 | entry + 1 u32
 *   CRC-32 of the above u32
 *   the arrays of `VectorSet`, one after another
 *   CRC-32 of the arrays u32
 */
import { crc32 } from "../../../core/bytes/crc32.ts";
import { EnvelopeError } from "../../../core/errors.ts";
import type { Metric } from "./kernel.ts";

const MAGIC = 0x5642_4445;
const VERSION = 1;
const METRIC_CODES: Readonly<Record<Metric, number>> = { cosine: 1, l2: 2, ip: 3 };
const HEADER_WORDS = 8;
/** One read or write of a file moves less than 2 GiB. */
const PIECE_BYTES_MAX = 2 ** 26;

export interface VectorShape {
  readonly dimensions: number;
  readonly metric: Metric;
  /** The links of a node on each level, and twice as many on the lowest. With 0, there is no graph. */
  readonly m: number;
  /** The number of candidates from which the links of a new node are chosen. */
  readonly efConstruction: number;
}

export interface SavedCounts {
  readonly slotCount: number;
  readonly keyBytes: number;
  readonly entry: number;
}

/** Fills an array with the next bytes of a saved set. It throws if there are too few. */
export type ReadNext = (into: Uint8Array) => void;

/** The pieces are views of the arrays. */
export function encodeSaved(shape: VectorShape, counts: SavedCounts, arrays: readonly ArrayBufferView[]): Uint8Array[] {
  const header = Uint32Array.of(...identityOf(shape), counts.slotCount, counts.keyBytes, counts.entry + 1);
  return [[header], arrays].flatMap((part) => piecesOf([...part, Uint32Array.of(checksumOf(part))]));
}

/** Throws CORRUPTION if the header is damaged, or belongs to another version or shape. */
export function readSavedCounts(shape: VectorShape, read: ReadNext): SavedCounts {
  const header = new Uint32Array(HEADER_WORDS);
  readSavedArrays([header], read);
  if (identityOf(shape).some((word, i) => header[i] !== word)) {
    throw new EnvelopeError("CORRUPTION", "the saved vectors have another format or belong to another index");
  }
  return { slotCount: header[5]!, keyBytes: header[6]!, entry: header[7]! - 1 };
}

/** Throws CORRUPTION if the checksum differs. */
export function readSavedArrays(arrays: readonly ArrayBufferView[], read: ReadNext): void {
  const checksum = new Uint32Array(1);
  for (const piece of piecesOf([...arrays, checksum])) read(piece);
  if (checksum[0] !== checksumOf(arrays)) throw new EnvelopeError("CORRUPTION", "the saved vectors are damaged");
}

function identityOf({ dimensions, metric, m }: VectorShape): readonly number[] {
  return [MAGIC, VERSION, dimensions, METRIC_CODES[metric], m];
}

function checksumOf(arrays: readonly ArrayBufferView[]): number {
  return piecesOf(arrays).reduce((checksum, piece) => crc32(piece, checksum), 0);
}

function piecesOf(arrays: readonly ArrayBufferView[]): Uint8Array[] {
  return arrays.flatMap(({ buffer, byteOffset, byteLength }) =>
    Array.from({ length: Math.ceil(byteLength / PIECE_BYTES_MAX) }, (_, i) => {
      const start = i * PIECE_BYTES_MAX;
      return new Uint8Array(buffer, byteOffset + start, Math.min(PIECE_BYTES_MAX, byteLength - start));
    }),
  );
}
