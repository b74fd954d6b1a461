/**
 * Decides whether anything that a quarantine stands for is still needed. A lost version is not needed once its bucket
 * is fenced, or once a newer version hides it from every snapshot and history. That stays true, so a check may take
 * many steps.
 *
 *   lost                        its keys are known by          a newer version counts
 *   values of a value file      the pointers in the tables     always
 *   blocks of a table           the footer's sum of all keys   on a lone member, if the table's record names blocks
 *   keys of refused commands    the list in their record       on a lone member
 *
 * A replica does not record the commands that it refuses for a table, although the others execute them. So any key of
 * the table's buckets may be wrong there, and only fences end the need. Shard thread.
 */
import { compareBytes, EMPTY_BYTES, equalBytes } from "../../core/bytes/bytes.ts";
import { murmur3 } from "../../core/bytes/murmur3.ts";
import { companionIdsOf, owningBucket } from "../../core/companions.ts";
import { SESSION_BUCKET, SYSTEM_BUCKET } from "../../core/ids.ts";
import { isAbove, type Stamp, stampMs, stampOf } from "../../core/stamp.ts";
import type { QuarantineRecord, RefusedKeys } from "../../engine/wal/recovery/quarantine-format.ts";
import type { VersionCursor } from "../../record/version.ts";
import { RunCursor } from "../../engine/lsm/cursors/run-cursor.ts";
import { BUCKET_BYTES, tableKeyBucket } from "../../engine/sstable/block-format.ts";
import { type KeyRange, tableKeyOf } from "../../engine/sstable/key-ranges.ts";
import { isReadBefore, type Retention } from "../../engine/sstable/retention.ts";
import type { Table } from "../../engine/sstable/table.ts";
import { completes } from "../../engine/sstable/table-contents.ts";
import type { TablePart } from "../../engine/sstable/table-part.ts";
import type { TableRemains } from "../../engine/sstable/table-remains.ts";
import type { Fences } from "../store/fences.ts";
import type { VersionStore } from "../store/version-store.ts";

/** Yields the bytes that each piece of work has read, or is worth. */
export type Check = Generator<number, boolean>;

/** With more versions of other tables in the range of one lost block, its keys are not looked for. */
const VERSIONS_MAX = 65_536;
const VERSION_BYTES = 64;
const LOOK_UP_BYTES = 4096;

export class Losses {
  readonly #store: VersionStore;
  readonly #fences: Fences;
  readonly #retention: () => Retention;
  readonly #isAlone: boolean;

  /** `retention` gives the present one, because a snapshot may begin between two steps. */
  constructor(store: VersionStore, fences: Fences, retention: () => Retention, isAlone: boolean) {
    this.#store = store;
    this.#fences = fences;
    this.#retention = retention;
    this.#isAlone = isAlone;
  }

  /** Whether a bucket, or the owner of a space, is fenced, and no snapshot reads it. */
  #isGone(id: number): boolean {
    const bucket = owningBucket(id);
    return this.#fences.has(bucket) && !this.#store.holdsFenced(bucket);
  }

  /** Whether a record about keys may end. Throws CORRUPTION. */
  *isDecided({ number, refused }: QuarantineRecord): Check {
    return this.#isGone(number) || (refused !== undefined && (yield* this.#areRewritten(refused)));
  }

  /** Whether all these keys have been written since their refusal. */
  *#areRewritten({ keys, untilMs }: RefusedKeys): Check {
    for (const tableKey of keys) {
      const bucket = tableKeyBucket(tableKey, 0);
      const newest = this.#hidingStamp(bucket, tableKey.subarray(BUCKET_BYTES));
      if (!this.#isGone(bucket) && !(this.#isAlone && newest !== null && stampMs(newest) > untilMs)) return false;
      yield LOOK_UP_BYTES;
    }
    return keys.length > 0;
  }

  /** False if `suffice` would fail whatever remains of the table. This reads nothing. */
  maySpare(table: Table): boolean {
    const isNarrow = this.#isAlone && table.damagedBlocks !== null;
    return table.damage === null || isNarrow || this.#areGone(table, table.footer);
  }

  /** Whether the table's remains can take its place. `refused` is that of its record. Throws CORRUPTION. */
  *suffice(remains: TableRemains, refused: RefusedKeys | undefined): Check {
    const { table, lost } = remains;
    const areLostGone = lost.every((part) => !mayHaveOwnBuckets(part) && this.#areGone(table, part.footer));
    if (table.damage !== null && !(areLostGone && this.#areGone(table, table.footer))) {
      if (!this.#isAlone || table.damagedBlocks === null) return false;
      if (refused !== undefined && !(yield* this.#areRewritten(refused))) return false;
      if (!areLostGone && !(yield* this.#areLostKeysHidden(remains))) return false;
    }
    return yield* this.#areLostValuesHidden(remains);
  }

  /** Whether all buckets of users are gone that the table may have in this range. */
  #areGone(table: Table, { smallest, largest }: KeyRange): boolean {
    const { contents } = table.footer;
    const [first, last] = [tableKeyBucket(smallest, 0), tableKeyBucket(largest, 0)];
    // A table of an earlier release does not name its buckets. The loop ends at the first bucket that is not fenced.
    if (contents === null) {
      for (let id = Math.max(first, SYSTEM_BUCKET + 1); id <= last; id++) if (!this.#isGone(id)) return false;
      return true;
    }
    const isInside = (id: number): boolean => id >= first && id <= last;
    for (let bucket = SYSTEM_BUCKET + 1; bucket <= contents.lastBucket; bucket++) {
      if (!table.mayHoldBucket(bucket) || this.#isGone(bucket)) continue;
      if (isInside(bucket) || companionIdsOf(bucket).some(isInside)) return false;
    }
    return true;
  }

  *#areLostKeysHidden({ table, lost, keys }: TableRemains): Check {
    const { contents } = table.footer;
    if (contents === null) return false;
    const hashes: number[] = [];
    for (const part of lost) yield VERSION_BYTES * this.#addNewerKeys(part, hashes);
    return completes(contents, keys, hashes);
  }

  /** Adds the keys in the part's range that the table may have, and that newer versions hide. Returns the work. */
  #addNewerKeys({ table, footer, isEndOpen }: TablePart, hashes: number[]): number {
    using cursor = this.#store.soundCursor();
    let previous: Uint8Array = EMPTY_BYTES;
    let count = 0;
    cursor.seek(tableKeyBucket(footer.smallest, 0), footer.smallest.subarray(BUCKET_BYTES));
    for (; cursor.valid && count < VERSIONS_MAX; cursor.next(), count++) {
      const { bucket, key } = cursor;
      const tableKey = tableKeyOf(bucket, key);
      if (compareBytes(tableKey, footer.largest) >= (isEndOpen ? 0 : 1)) break;
      if (equalBytes(tableKey, previous)) continue;
      previous = tableKey;
      const stamp = stampOf(cursor);
      const hash = murmur3(key, 0, key.length, bucket);
      const isNewer = isAbove(stamp, table.footer.maxStamp) && this.#hidesPast(bucket, stamp);
      if (isNewer && table.mayHoldBucket(bucket) && table.mayHold(hash)) hashes.push(hash);
    }
    return count;
  }

  *#areLostValuesHidden(remains: TableRemains): Check {
    const { valueFiles } = this.#store.tree;
    if (remains.blockCount === 0 || remains.table.valueFiles.every(({ damage }) => damage === null)) return true;
    const cursor = new RunCursor([remains]);
    for (cursor.seek(SYSTEM_BUCKET, EMPTY_BYTES); cursor.valid; cursor.next()) {
      const isLost = valueFiles.isLost(cursor) && !this.#isGone(cursor.bucket);
      if (isLost && !this.#isHidden(cursor)) return false;
      yield isLost ? LOOK_UP_BYTES : VERSION_BYTES;
    }
    return true;
  }

  #isHidden(version: VersionCursor): boolean {
    const newest = this.#hidingStamp(version.bucket, version.key);
    return newest !== null && isAbove(newest, stampOf(version));
  }

  /** The stamp of the key's newest readable version. Null if it has none, or if older ones may still be read. */
  #hidingStamp(bucket: number, key: Uint8Array): Stamp | null {
    using cursor = this.#store.soundCursor();
    cursor.seek(bucket, key);
    if (!cursor.valid || cursor.bucket !== bucket || !equalBytes(cursor.key, key)) return null;
    return this.#hidesPast(bucket, stampOf(cursor)) ? stampOf(cursor) : null;
  }

  /** Whether the bucket cannot be read as of any moment before the stamp. */
  #hidesPast(bucket: number, stamp: Stamp): boolean {
    const retention = this.#retention();
    const historyStart = retention.histories?.get(bucket);
    return !isReadBefore(retention, stamp) && (historyStart === undefined || !isAbove(stamp, historyStart));
  }
}

/** The system bucket and the sessions are never fenced. */
function mayHaveOwnBuckets({ footer: { smallest, largest } }: TablePart): boolean {
  return tableKeyBucket(smallest, 0) === SYSTEM_BUCKET || tableKeyBucket(largest, 0) === SESSION_BUCKET;
}
