/**
 * Memory for direct reads and writes. Linux requires position, length and memory address to be multiples of the
 * device's block size; 4096 is a multiple of all of these. Any thread.
 */
import { ptr } from "bun:ffi";

export const DIRECT_ALIGNMENT_BYTES = 4096;

/** Memory at an address that is a multiple of 4096. The collector does not move an explicit ArrayBuffer. */
export function alignedMemory(byteCount: number): Uint8Array {
  const memory = new ArrayBuffer(byteCount + DIRECT_ALIGNMENT_BYTES);
  const excess = ptr(new Uint8Array(memory)) % DIRECT_ALIGNMENT_BYTES;
  return new Uint8Array(memory, excess === 0 ? 0 : DIRECT_ALIGNMENT_BYTES - excess, byteCount);
}
