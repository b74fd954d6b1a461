/**
 * Large arrays that one owner grows and frees. JavaScriptCore frees an object that has survived one collection only after it has
 * allocated as much as the heap is large, mapped files included. A transferred buffer is freed at once. No other part of the
 * program may still have a view of such an array.
 */

/** The same bytes with more room. The old array is empty afterwards. */
export function grownBytes(bytes: Uint8Array, byteCount: number): Uint8Array {
  return new Uint8Array((bytes.buffer as ArrayBuffer).transfer(byteCount));
}

export function freeBytes(bytes: Uint8Array | Int32Array): void {
  (bytes.buffer as ArrayBuffer).transfer(0);
}
