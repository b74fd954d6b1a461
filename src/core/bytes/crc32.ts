/**
 * CRC-32 (IEEE 802.3, as in zlib) as a u32. `seed` chains the checksum of a preceding range.
 *
 * Bun's own function needs a view of exactly these bytes. A new view costs more than the checksum of a command, and has
 * to be collected. So a short range is copied to scratch memory, of which there is one view for each length. Any
 * thread.
 */
import { copyBytes } from "./bytes.ts";

const SCRATCH = new Uint8Array(new ArrayBuffer(1024));
/** By length; made at the first use. */
const SCRATCH_VIEWS = new Array<Uint8Array | null>(SCRATCH.length).fill(null);

export function crc32(bytes: Uint8Array, seed = 0): number {
  return Bun.hash.crc32(bytes as Uint8Array<ArrayBuffer>, seed);
}

/** The checksum of `bytes[start, end)`. */
export function crc32Range(bytes: Uint8Array, start: number, end: number, seed = 0): number {
  const byteCount = end - start;
  if (byteCount >= SCRATCH.length) return crc32(bytes.subarray(start, end), seed);
  copyBytes(bytes, start, end, SCRATCH, 0);
  SCRATCH_VIEWS[byteCount] ??= SCRATCH.subarray(0, byteCount);
  return crc32(SCRATCH_VIEWS[byteCount], seed);
}
