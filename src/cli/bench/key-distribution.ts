/**
 * Selects the next key. `zipfian` is the generator of Gray et al., "Quickly Generating Billion-Record Synthetic
 * Databases" (SIGMOD 1994), as in YCSB (theta 0.99). A hash distributes the ranks over the key space, so that hot keys
 * are not adjacent.
 */
import type { Random } from "../../core/random.ts";

const THETA = 0.99;
const SPREAD = 0x9e3779b1;

export type Distribution = "uniform" | "zipfian";

/** Returns a function that returns the next key number in [0, keyCount). */
export function keyDistribution(kind: Distribution, keyCount: number, random: Random): () => number {
  if (kind === "uniform") return () => random.below(keyCount);
  const nextRank = zipfianRanks(keyCount, random);
  return () => (Math.imul(nextRank(), SPREAD) >>> 0) % keyCount;
}

/** Rank 0 is the most frequent. */
export function zipfianRanks(keyCount: number, random: Random): () => number {
  let zeta = 0;
  for (let rank = 1; rank <= keyCount; rank++) zeta += 1 / rank ** THETA;
  const zetaOfTwo = 1 + 0.5 ** THETA;
  const alpha = 1 / (1 - THETA);
  const eta = (1 - (2 / keyCount) ** (1 - THETA)) / (1 - zetaOfTwo / zeta);
  return () => {
    const fraction = random.fraction();
    const scaled = fraction * zeta;
    if (scaled < 1) return 0;
    if (scaled < zetaOfTwo) return 1;
    return Math.min(keyCount - 1, Math.floor(keyCount * (eta * fraction - eta + 1) ** alpha));
  };
}
