/**
 * Memory for tables that are being built, reused from table to table: the page faults of fresh memory cost as much as writing to
 * it. The number of kept chunks is limited. Each thread has its own.
 */

const CHUNK_BYTES = 1024 * 1024;
const SPARE_CHUNKS_MAX = 32;

const spareChunks: Uint8Array[] = [];

/** A chunk of at least `byteCount` bytes with arbitrary content. */
export function takeChunk(byteCount: number): Uint8Array {
  const spare = byteCount <= CHUNK_BYTES ? spareChunks.pop() : undefined;
  return spare ?? new Uint8Array(Math.max(CHUNK_BYTES, byteCount));
}

/** Returns a chunk. The caller must not have a view of it any more. */
export function giveChunk(chunk: Uint8Array): void {
  if (chunk.length === CHUNK_BYTES && spareChunks.length < SPARE_CHUNKS_MAX) spareChunks.push(chunk);
}
