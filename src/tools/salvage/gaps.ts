/** The parts of a shard's tables that cannot be read, as ranges of table keys. Pure. */
import { compareBytes, concatBytes, EMPTY_BYTES } from "../../core/bytes/bytes.ts";
import { murmur3 } from "../../core/bytes/murmur3.ts";
import { isAbove, type Stamp } from "../../core/stamp.ts";
import { BUCKET_BYTES } from "../../engine/sstable/block-format.ts";
import { bloomHas } from "../../engine/sstable/bloom.ts";
import { tableKeyOf } from "../../engine/sstable/key-ranges.ts";
import { PROLOGUE_BYTES, type TableHeader } from "../../engine/sstable/table-format.ts";

/** The table keys from `low` up to, and without, `high`. */
export interface Span {
  readonly low: Uint8Array;
  readonly high: Uint8Array;
}

/** What a sound manifest tells about a table. The order of runs does not tell which has the newer version. */
export interface OldPlace {
  readonly number: number;
  /** Names the level and the run. A run has all its versions of a key in one block. */
  readonly run: string;
  /** Whether a flush wrote the table. Its versions are then newer than those of all tables with lower numbers. */
  readonly isFromFlush: boolean;
}

/** The newest readable version of a key. */
export interface PlacedVersion {
  readonly place: OldPlace | null;
  readonly stamp: Stamp;
}

export interface Gap extends Span {
  /** The place of the table with the gap; null if it is unknown. */
  readonly place: OldPlace | null;
  /** No lost version has a later stamp. */
  readonly maxStamp: Stamp;
  /** The header with the table's filter, if it is sound. A key that the filter denies was not in the gap. */
  readonly header: TableHeader | null;
}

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

function isNewerThan({ place, stamp }: PlacedVersion, gap: Gap): boolean {
  if (isAbove(stamp, gap.maxStamp)) return true;
  if (place === null || gap.place === null) return false;
  return place.run === gap.place.run || (place.isFromFlush && place.number > gap.place.number);
}

export class Gaps {
  readonly all: Gap[] = [];

  /** Whether a gap may hide a version of the key that is newer than `found`, or any version if nothing was found. */
  mayHide(bucket: number, key: Uint8Array, found?: PlacedVersion): boolean {
    if (this.all.length === 0) return false;
    const tableKey = tableKeyOf(bucket, key);
    return this.all.some((gap) => {
      if (!isInSpan(gap, tableKey)) return false;
      if (found !== undefined && isNewerThan(found, gap)) return false;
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
