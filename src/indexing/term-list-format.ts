/**
 * A piece of the *list* of a search term: one record for each entry of the term, as a shard sends them to the node that
 * runs the query. Any thread.
 *
 *   u32   bytes of the document's key
 *   u16   bytes of the entry's values; 0 unless the list gives positions
 *   u8    frequency, and u8 code of the length (entry-format.ts); 0 unless the list gives ranks
 *   u32   the high half of the entry's stamp, and u32 its low half
 *         the values and the key
 */
import { copyBytes, copyWithRoom, readU32 } from "../core/bytes/bytes.ts";
import { frequencyAt, HEAD_BYTES, lengthCodeAt } from "./entry-format.ts";
import type { PostingScan } from "./query-types.ts";
import type { Row } from "./rows.ts";

const [VALUES_BYTES, FREQUENCY, LENGTH_CODE, STAMP_HIGH, STAMP_LOW, RECORD_HEAD_BYTES] = [4, 6, 7, 8, 12, 16];

export class ListWriter {
  byteCount = 0;
  #bytes = new Uint8Array(4096);
  #view = new DataView(this.#bytes.buffer);

  /** The key of the document begins `keyOffset` bytes into that of the entry. Returns the bytes of the record. */
  add(entry: Row, keyOffset: number, gives: PostingScan["gives"]): number {
    const { keyMemory, keyStart, keyEnd } = entry;
    const copiedStart = keyStart + (gives === "positions" ? HEAD_BYTES : keyOffset);
    const at = this.byteCount;
    this.byteCount = at + RECORD_HEAD_BYTES + keyEnd - copiedStart;
    if (this.byteCount > this.#bytes.length) {
      this.#bytes = copyWithRoom(this.#bytes, 2 * this.byteCount);
      this.#view = new DataView(this.#bytes.buffer);
    }
    const view = this.#view;
    view.setUint32(at, keyEnd - keyStart - keyOffset, true);
    view.setUint16(at + VALUES_BYTES, keyStart + keyOffset - copiedStart, true);
    view.setUint8(at + FREQUENCY, gives === "ranks" ? frequencyAt(entry.bytes, entry.start) : 0);
    view.setUint8(at + LENGTH_CODE, gives === "ranks" ? lengthCodeAt(entry.bytes, entry.start) : 0);
    view.setUint32(at + STAMP_HIGH, entry.stampHigh, true);
    view.setUint32(at + STAMP_LOW, entry.stampLow, true);
    copyBytes(keyMemory, copiedStart, keyEnd, this.#bytes, at + RECORD_HEAD_BYTES);
    return this.byteCount - at;
  }

  copy(): Uint8Array {
    return this.#bytes.slice(0, this.byteCount);
  }
}

export function recordCount(piece: Uint8Array): number {
  let count = 0;
  for (let at = 0; at < piece.length; at = keyEndIn(piece, at)) count += 1;
  return count;
}

// Each of these reads the record that begins at `at`.

export function valuesStart(at: number): number {
  return at + RECORD_HEAD_BYTES;
}

export function keyStartIn(piece: Uint8Array, at: number): number {
  return at + RECORD_HEAD_BYTES + (piece[at + VALUES_BYTES]! | (piece[at + VALUES_BYTES + 1]! << 8));
}

/** The next record begins there. */
export function keyEndIn(piece: Uint8Array, at: number): number {
  return keyStartIn(piece, at) + readU32(piece, at);
}

export function frequencyIn(piece: Uint8Array, at: number): number {
  return piece[at + FREQUENCY]!;
}

export function lengthCodeIn(piece: Uint8Array, at: number): number {
  return piece[at + LENGTH_CODE]!;
}

export function stampHighIn(piece: Uint8Array, at: number): number {
  return readU32(piece, at + STAMP_HIGH);
}

export function stampLowIn(piece: Uint8Array, at: number): number {
  return readU32(piece, at + STAMP_LOW);
}

export function hasSameStamp(piece: Uint8Array, at: number, other: Uint8Array, otherAt: number): boolean {
  return stampLowIn(piece, at) === stampLowIn(other, otherAt) && stampHighIn(piece, at) === stampHighIn(other, otherAt);
}

export function hasSameKey(piece: Uint8Array, at: number, other: Uint8Array, otherAt: number): boolean {
  const keyBytes = readU32(piece, at);
  if (keyBytes !== readU32(other, otherAt)) return false;
  const start = keyStartIn(piece, at);
  const otherStart = keyStartIn(other, otherAt);
  for (let i = 0; i < keyBytes; i++) if (piece[start + i] !== other[otherStart + i]) return false;
  return true;
}

/** Compares the values and keys of two records. */
export function comparePositions(piece: Uint8Array, at: number, other: Uint8Array, otherAt: number): number {
  const start = valuesStart(at);
  const otherStart = valuesStart(otherAt);
  const byteCount = keyEndIn(piece, at) - start;
  const otherCount = keyEndIn(other, otherAt) - otherStart;
  for (let i = 0; i < byteCount && i < otherCount; i++)
    if (piece[start + i] !== other[otherStart + i]) return piece[start + i]! - other[otherStart + i]!;
  return byteCount - otherCount;
}
