/**
 * What a table's footer tells about its keys (table-format.ts). After damage it shows which buckets are not affected,
 * and whether a set of keys is exactly the one that was lost. Any thread.
 */
import { isUserBucket, owningBucket } from "../../core/companions.ts";

export const BUCKET_BITS_BYTES = 20;
const BUCKET_BITS = 8 * BUCKET_BITS_BYTES;
/** Each subset that is tried matches by chance once in 2³² times. */
const SUBSETS_MAX = 20_000;
const SURPLUS_KEYS_MAX = 16;

/** A set of keys, without regard to their order. */
export interface KeySum {
  keyCount: number;
  /** The sum modulo 2³² of the hashes that the filter uses. */
  hashSum: number;
}

export interface TableContents extends KeySum {
  /** The highest bucket of a user with versions in the table. Those of a companion space count for its owner. */
  lastBucket: number;
  /** Bit `bucket % BUCKET_BITS` is set for each such bucket. */
  readonly bucketBits: Uint8Array;
}

export function emptyContents(): TableContents {
  return { keyCount: 0, hashSum: 0, lastBucket: 0, bucketBits: new Uint8Array(BUCKET_BITS_BYTES) };
}

export function addKey(sum: KeySum, hash: number): void {
  sum.keyCount += 1;
  sum.hashSum = (sum.hashSum + hash) >>> 0;
}

export function addBucket(contents: TableContents, id: number): void {
  const bucket = owningBucket(id);
  if (!isUserBucket(bucket)) return;
  contents.lastBucket = Math.max(contents.lastBucket, bucket);
  contents.bucketBits[(bucket % BUCKET_BITS) >>> 3]! |= 1 << (bucket % 8);
}

/** False if the table has no version under this id. True means maybe. */
export function mayHaveBucket(contents: TableContents | null, id: number): boolean {
  const bucket = owningBucket(id);
  if (contents === null || !isUserBucket(bucket)) return true;
  const bits = contents.bucketBits[(bucket % BUCKET_BITS) >>> 3]!;
  return bucket <= contents.lastBucket && (bits & (1 << (bucket % 8))) !== 0;
}

/** Whether the keys with these hashes complete `known` to `whole`. A few of them may be other keys. */
export function completes(whole: KeySum, known: KeySum, hashes: readonly number[]): boolean {
  const surplusCount = known.keyCount + hashes.length - whole.keyCount;
  let triesLeft = SUBSETS_MAX;
  const hasSubset = (from: number, count: number, sum: number): boolean => {
    if (count === 0) return --triesLeft >= 0 && sum === 0;
    for (let i = from; i + count <= hashes.length && triesLeft > 0; i++)
      if (hasSubset(i + 1, count - 1, (sum - hashes[i]!) >>> 0)) return true;
    return false;
  };
  const surplusSum = hashes.reduce((sum, hash) => (sum + hash) >>> 0, (known.hashSum - whole.hashSum) >>> 0);
  return surplusCount >= 0 && surplusCount <= SURPLUS_KEYS_MAX && hasSubset(0, surplusCount, surplusSum);
}
