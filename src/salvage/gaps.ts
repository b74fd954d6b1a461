/** The parts of a shard's tables that cannot be read, as ranges of table keys. Pure. */
import { compareBytes, concatBytes, EMPTY_BYTES } from "../core/bytes/bytes.ts";
import { murmur3 } from "../core/bytes/murmur3.ts";
import { isAbove, type Stamp } from "../core/stamp.ts";
import { BUCKET_BYTES } from "../storage/table/block-format.ts";
import { bloomHas } from "../storage/table/bloom.ts";
import { tableKeyOf } from "../storage/table/key-ranges.ts";
import { PROLOGUE_BYTES, type TableHeader } from "../storage/table/table-format.ts";

/** The table keys from `low` up to, and without, `high`. */
export interface Span {
  readonly low: Uint8Array;
  readonly high: Uint8Array;
}

export interface Gap extends Span {
  /** The position of the table's run in the order of a look-up. A run with a lower rank has the newer version. */
  readonly rank: number;
  /** No lost version has a later stamp. */
  readonly maxStamp: Stamp;
  /** The header with the table's filter, if it is sound. A key that the filter denies was not in the gap. */
  readonly header: TableHeader | null;
}

/** The rank of a gap that may hide a newer version than any table has. */
export const NEWEST_RANK = -1;
/** The last bucket is that of sessions, whose keys begin with a smaller byte. */
export const ALL_KEYS: Span = { low: EMPTY_BYTES, high: new Uint8Array(BUCKET_BYTES + 1).fill(0xff) };

/** The smallest key above this one. */
export function keyAfter(key: Uint8Array): Uint8Array {
  return concatBytes([key, Uint8Array.of(0)]);
}

export function spanOfBucket(bucket: number): Span {
  return { low: tableKeyOf(bucket, EMPTY_BYTES), high: tableKeyOf(bucket + 1, EMPTY_BYTES) };
}

/** The keys that are in both spans; null if there are none. */
export function overlapOf(one: Span, other: Span): Span | null {
  const low = compareBytes(one.low, other.low) > 0 ? one.low : other.low;
  const high = compareBytes(one.high, other.high) < 0 ? one.high : other.high;
  return compareBytes(low, high) < 0 ? { low, high } : null;
}

export function isInSpan({ low, high }: Span, tableKey: Uint8Array): boolean {
  return compareBytes(low, tableKey) <= 0 && compareBytes(tableKey, high) < 0;
}

export class Gaps {
  readonly all: Gap[] = [];

  /** Whether a gap may hide a version of the key that is newer than `found`, or any version if nothing was found. */
  mayHide(bucket: number, key: Uint8Array, found?: { readonly rank: number; readonly stamp: Stamp }): boolean {
    if (this.all.length === 0) return false;
    const tableKey = tableKeyOf(bucket, key);
    return this.all.some((gap) => {
      if (!isInSpan(gap, tableKey)) return false;
      if (found !== undefined && (found.rank <= gap.rank || isAbove(found.stamp, gap.maxStamp))) return false;
      if (gap.header === null) return true;
      const { region, filterLines, filterProbes } = gap.header;
      return bloomHas(region, PROLOGUE_BYTES, filterLines, filterProbes, murmur3(key, 0, key.length, bucket));
    });
  }

  /** The parts of the span that lie in gaps. */
  within(span: Span): Span[] {
    return this.all.flatMap((gap) => overlapOf(gap, span) ?? []);
  }
}
