/**
 * Shared buffers for replies. A connection holds one only while it has something to send. So ten thousand idle
 * connections hold none, and the few in use stay in the processor's cache.
 */
import { noteAllocated } from "../core/bytes/allocation.ts";
import { freeBytes } from "../core/bytes/slab-bytes.ts";

const PIECE_BYTES_MIN = 16 * 1024;
/** Pieces of 16 KiB, 32 KiB, … 1 MiB. */
const SIZE_COUNT = 7;
/**
 * The smallest pieces have this limit and all others share a second one, so that large replies do not crowd out the
 * usual ones.
 */
const KEPT_BYTES_MAX = 8 * 1024 * 1024;

export class BufferPool {
  readonly #free = Array.from({ length: SIZE_COUNT }, (): Uint8Array[] => []);
  #largeBytes = 0;

  /** At least `byteCount` bytes, with any content. */
  take(byteCount: number): Uint8Array {
    const size = sizeFor(byteCount);
    if (size >= SIZE_COUNT) return newPiece(byteCount);
    const piece = this.#free[size]!.pop();
    if (piece === undefined) return newPiece(PIECE_BYTES_MIN << size);
    if (size > 0) this.#largeBytes -= piece.length;
    return piece;
  }

  /** Takes back an array from `take`. The caller must not have a view of it any more. */
  give(piece: Uint8Array): void {
    const size = sizeFor(piece.length);
    if (size >= SIZE_COUNT) return freeBytes(piece);
    const free = this.#free[size]!;
    const keptBytes = size === 0 ? free.length * PIECE_BYTES_MIN : this.#largeBytes;
    if (keptBytes + piece.length > KEPT_BYTES_MAX) return;
    if (size > 0) this.#largeBytes += piece.length;
    free.push(piece);
  }
}

function newPiece(byteCount: number): Uint8Array {
  noteAllocated(byteCount);
  return new Uint8Array(byteCount);
}

function sizeFor(byteCount: number): number {
  return byteCount <= PIECE_BYTES_MIN ? 0 : 32 - Math.clz32((byteCount - 1) / PIECE_BYTES_MIN);
}
