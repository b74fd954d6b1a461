/**
 * The keys of a bucket that a node's watches may match: a Bloom filter with one hash (murmur3) over the first bytes of
 * their prefixes. The notice of any other key comes without its values. An outdated filter only costs a read of the
 * feed. Any thread.
 *
 *   u32 bucket, u32 length of the shortest prefix, blob bits
 */
import { blob, type Field, record, u32, type ValueOf } from "../core/bytes/message-fields.ts";
import { murmur3 } from "../core/bytes/murmur3.ts";

const BYTES_PER_PREFIX = 4;
const BYTES_MAX = 8192;

/** The bits are copied, because a filter outlives its message. */
const BITS: Field<Uint8Array> = { write: blob.write, read: (from) => new Uint8Array(from.blob()) };

export const FEED_FILTER = record({ bucket: u32, prefixBytes: u32, bits: BITS });
export type FeedFilter = ValueOf<typeof FEED_FILTER>;

export function feedFilter(bucket: number, prefixes: readonly Uint8Array[]): FeedFilter {
  const prefixBytes = prefixes.reduce((least, { length }) => Math.min(least, length), prefixes[0]?.length ?? 0);
  const filter = { bucket, prefixBytes, bits: new Uint8Array(Math.min(BYTES_MAX, BYTES_PER_PREFIX * prefixes.length)) };
  for (const prefix of prefixes) {
    const bit = bitOf(filter, prefix);
    filter.bits[bit >>> 3]! |= 1 << (bit & 7);
  }
  return filter;
}

/** A filter without bits passes all keys. */
export function passes(filter: FeedFilter, key: Uint8Array): boolean {
  if (filter.bits.length === 0) return true;
  if (key.length < filter.prefixBytes) return false;
  const bit = bitOf(filter, key);
  return (filter.bits[bit >>> 3]! & (1 << (bit & 7))) !== 0;
}

function bitOf({ prefixBytes, bits }: FeedFilter, key: Uint8Array): number {
  return (murmur3(key, 0, prefixBytes, 0) >>> 1) % (8 * bits.length);
}
