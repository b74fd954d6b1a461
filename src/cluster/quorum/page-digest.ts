/**
 * Hashes of versions, by which two replicas find out whether they have the same ones. A hash has 52 bits, so the sum of
 * two is an exact number. Each comparison takes a new seed, so a collision does not repeat. Any thread.
 */
import { murmur3 } from "../../core/bytes/murmur3.ts";
import { headerBytesOf } from "../../record/quorum-version-format.ts";
import type { ScanEntry } from "../../record/result.ts";

const HASHES_END = 2 ** 52;

/** The size of the pages of a sweep. */
export const SWEEP_PAGE = { entriesMax: 1024, bytesMax: 512 * 1024 } as const;

export function versionHash({ key, value }: ScanEntry, seed: number): number {
  const high = murmur3(value, 0, value.length, murmur3(key, 0, key.length, seed));
  const low = murmur3(value, 0, headerBytesOf(value), murmur3(key, 0, key.length, ~seed));
  return high * 2 ** 20 + (low >>> 12);
}

export function digestOf(hashes: readonly number[]): number {
  return hashes.reduce((sum, hash) => (sum + hash) % HASHES_END, 0);
}
