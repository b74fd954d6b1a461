/** SHA-256 without allocations, for the hashes of ledgers, states and comparisons. Any thread. */

export const HASH_BYTES = 32;

/** Writes the hash into `into`, which has HASH_BYTES, and returns it. */
export function sha256(bytes: Uint8Array, into: Uint8Array = new Uint8Array(HASH_BYTES)): Uint8Array {
  Bun.SHA256.hash(bytes, into);
  return into;
}
