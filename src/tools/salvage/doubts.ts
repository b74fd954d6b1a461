/**
 * Knows which keys of a work shard cannot be trusted. A *mark* is a version in a hidden space, whose key is the table
 * key and whose value is the reason. So marks need no memory. A mark holds while its key has no later version: a later
 * plain write ends the doubt. A key without any version is also doubtful if a gap may have had one.
 */
import { text, utf8 } from "../../core/bytes/bytes.ts";
import { isPageSpace, isUserBucket } from "../../core/companions.ts";
import { SESSION_BUCKET, SYSTEM_BUCKET } from "../../core/ids.ts";
import { isAbove, stampOf } from "../../core/stamp.ts";
import { VersionKind } from "../../record/version.ts";
import { BUCKET_BYTES, tableKeyBucket } from "../../engine/sstable/block-format.ts";
import { tableKeyOf } from "../../engine/sstable/key-ranges.ts";
import type { Gaps } from "./gaps.ts";
import type { SalvageFinding } from "./salvage-types.ts";
import type { StoredVersion, WorkShard } from "./work-shard.ts";

/** No companion space has this id (core/companions.ts). It never reaches a new database. */
const MARKS = 0xffff_fe00;

export const DOUBTS = {
  older: { kind: "doubtful", what: "it may be older than its last write, or may have been deleted" },
  computed: { kind: "doubtful", what: "its last write depended on lost or doubtful data" },
  unchained: { kind: "doubtful", what: "it does not belong to the sound records of its ledger" },
  lost: { kind: "lost", what: "its value cannot be read" },
  incomplete: { kind: "collection", what: "pages of the collection are lost or doubtful, so it is left out" },
} as const satisfies Record<string, SalvageFinding>;
export type Doubt = keyof typeof DOUBTS;

/** Whether doubts are kept for a bucket. The other spaces are derived, and are made anew after damage. */
export function isTracked(bucket: number): boolean {
  return bucket === SYSTEM_BUCKET || bucket === SESSION_BUCKET || isUserBucket(bucket) || isPageSpace(bucket);
}

/** The mark for a version of the old tables. */
export function markOf({ bucket, key, stampHigh, stampLow }: StoredVersion, doubt: Doubt): StoredVersion {
  const fixed = { bucket: MARKS, kind: VersionKind.value, origin: 0, expiryMs: 0 };
  return { ...fixed, key: tableKeyOf(bucket, key), stampHigh, stampLow, value: utf8(doubt) };
}

export class Doubts {
  readonly shard: WorkShard;
  readonly gaps: Gaps;
  /** False while the shard has neither gaps nor marks. */
  any: boolean;

  constructor(shard: WorkShard, gaps: Gaps) {
    this.shard = shard;
    this.gaps = gaps;
    this.any = gaps.all.length > 0 || shard.bucketIds().includes(MARKS);
  }

  /** Null if the key is sound. */
  of(bucket: number, key: Uint8Array): Doubt | null {
    if (!this.any) return null;
    const { store } = this.shard;
    const mark = this.shard.valueOf(MARKS, tableKeyOf(bucket, key));
    const markedAt = stampOf(store);
    const newest = store.findKey(bucket, key) ? stampOf(store) : null;
    if (mark !== null && (newest === null || !isAbove(newest, markedAt))) return text(mark) as Doubt;
    return newest === null && this.gaps.mayHide(bucket, key) ? "lost" : null;
  }

  /** Null declares the key sound. */
  mark(bucket: number, key: Uint8Array, doubt: Doubt | null): void {
    this.any = true;
    this.shard.write(MARKS, tableKeyOf(bucket, key), doubt === null ? null : utf8(doubt));
  }

  /** The keys whose marks hold, in order. */
  *marked(): Generator<{ readonly bucket: number; readonly key: Uint8Array; readonly doubt: Doubt }> {
    for (const { key: tableKey } of this.shard.keysOf(MARKS)) {
      const bucket = tableKeyBucket(tableKey, 0);
      const key = tableKey.subarray(BUCKET_BYTES);
      const doubt = this.of(bucket, key);
      if (doubt !== null) yield { bucket, key, doubt };
    }
  }
}
