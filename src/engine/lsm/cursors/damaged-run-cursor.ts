/**
 * Iterates over a run with quarantined tables. The content of their damaged parts (table-part.ts) is unknown, so the
 * cursor stops there at a *barrier*, in both directions. A barrier is a position with a key, before or after all
 * versions of that key. Reading the version or moving on from it throws the table's CORRUPTION. An iteration that ends
 * before the barrier succeeds. If the table lacks the bucket of the iteration, the barrier lies beyond it.
 *
 * The shard's own buckets are an exception: without its system bucket a shard cannot be opened, and without its
 * sessions it cannot decide about them. Their versions are read from a quarantined table as long as their own blocks
 * are valid; those of sessions only in iterations that begin among them. One thread.
 */
import { compareBytes, EMPTY_BYTES, equalBytes } from "../../../core/bytes/bytes.ts";
import { SESSION_BUCKET, SYSTEM_BUCKET } from "../../../core/ids.ts";
import { MAX_STAMP } from "../../../core/stamp.ts";
import type { SourceCursor, VersionKind } from "../../../record/version.ts";
import { BlockVersion } from "../../sstable/block-cursor.ts";
import { BlockPlace, BUCKET_BYTES, tableKeyBucket, writeTableKey } from "../../sstable/block-format.ts";
import { ReadAhead } from "../../sstable/read-ahead.ts";
import { RunCursor } from "./run-cursor.ts";
import { firstTableEndingAt, type Table } from "../../sstable/table.ts";
import { partsOf, type TablePart } from "../../sstable/table-part.ts";

/** A position without a version: before or after all versions of its key. */
interface Barrier {
  readonly table: TablePart;
  readonly bucket: number;
  readonly key: Uint8Array;
  readonly isBehind: boolean;
}

const ORIGIN_MAX = 0xffff;

export class DamagedRunCursor implements SourceCursor {
  readonly #run: readonly TablePart[];
  #index = 0;
  #sound: RunCursor | null = null;
  #own: OwnCursor | null = null;
  #barrier: Barrier | null = null;
  /** The bucket in which the walk has begun. */
  #walkedBucket = 0;

  constructor(run: readonly Table[]) {
    this.#run = run.flatMap(partsOf);
  }

  get valid(): boolean {
    return this.#barrier !== null || this.#sound?.valid === true || this.#own?.valid === true;
  }
  get bucket(): number {
    return this.#barrier === null ? this.#version.bucket : this.#barrier.bucket;
  }
  get key(): Uint8Array {
    return this.#barrier === null ? this.#version.key : this.#barrier.key;
  }
  get stampHigh(): number {
    return this.#barrier === null ? this.#version.stampHigh : this.#barrier.isBehind ? 0 : MAX_STAMP.high;
  }
  get stampLow(): number {
    return this.#barrier === null ? this.#version.stampLow : this.#barrier.isBehind ? 0 : MAX_STAMP.low;
  }
  get origin(): number {
    return this.#barrier === null ? this.#version.origin : this.#barrier.isBehind ? 0 : ORIGIN_MAX;
  }
  get kind(): VersionKind {
    return this.#version.kind;
  }
  get expiryMs(): number {
    return this.#version.expiryMs;
  }
  get value(): Uint8Array {
    return this.#version.value;
  }

  seek(bucket: number, key: Uint8Array): void {
    const target = new Uint8Array(key.length + BUCKET_BYTES);
    writeTableKey(target, bucket, key);
    this.#walkedBucket = bucket;
    this.#enter(firstTableEndingAt(this.#run, target, target.length), bucket, key);
  }

  seekBefore(bucket: number, key: Uint8Array): void {
    const target = new Uint8Array(key.length + BUCKET_BYTES);
    writeTableKey(target, bucket, key);
    this.#walkedBucket = key.length === 0 ? bucket - 1 : bucket;
    this.#enterBefore(firstTableEndingAt(this.#run, target, target.length), target);
  }

  previous(): void {
    const cursor = this.#version;
    if (cursor === this.#own) this.#enterBefore(this.#index, this.#tableKey());
    else if (cursor === this.#sound) {
      cursor.previous();
      if (!cursor.valid) this.#enterBefore(this.#index - 1, this.#run[this.#index]!.footer.smallest);
    }
  }

  /** A barrier may hide the newest version of its key, so it moves before all of them. */
  toNewest(): void {
    if (this.#barrier === null) this.#sound!.toNewest();
    else this.#barrier = { ...this.#barrier, isBehind: false };
  }

  next(): void {
    const cursor = this.#version;
    const { bucket } = cursor;
    cursor.next();
    if (cursor.valid) return;
    const isBehindSystem = cursor === this.#own && this.#own.bucket === SYSTEM_BUCKET;
    if (isBehindSystem && this.#table !== undefined) this.#stopAt(this.#table, SYSTEM_BUCKET + 1, EMPTY_BYTES);
    else this.#enter(this.#index + 1, bucket === SESSION_BUCKET ? bucket : SYSTEM_BUCKET, EMPTY_BYTES);
  }

  get #table(): TablePart | undefined {
    return this.#run[this.#index];
  }

  /** The cursor at a version. At a barrier it throws the damage. */
  get #version(): RunCursor | OwnCursor {
    const damage = this.#barrier?.table.damage ?? null;
    if (damage !== null) throw damage;
    return (this.#sound ?? this.#own)!;
  }

  /** Moves to the first version at or behind the key, in table `index` or later ones. */
  #enter(index: number, bucket: number, key: Uint8Array): void {
    this.#sound = null;
    this.#own = null;
    this.#barrier = null;
    for (this.#index = index; this.#table !== undefined; this.#index += 1) {
      if (this.#table.damage !== null) {
        this.#enterDamaged(this.#table, bucket, key);
        return;
      }
      this.#sound = new RunCursor([this.#table]);
      this.#sound.seek(bucket, key);
      if (this.#sound.valid) return;
      this.#sound = null;
    }
  }

  #tableKey(): Uint8Array {
    const target = new Uint8Array(this.key.length + BUCKET_BYTES);
    writeTableKey(target, this.bucket, this.key);
    return target;
  }

  /** Moves to the last version before the table key, in table `index` or earlier ones. */
  #enterBefore(index: number, target: Uint8Array): void {
    this.#sound = null;
    this.#own = null;
    this.#barrier = null;
    for (this.#index = Math.min(index, this.#run.length - 1); this.#table !== undefined; this.#index -= 1) {
      const { smallest } = this.#table.footer;
      if (compareBytes(smallest, target) >= 0) continue;
      if (this.#table.damage !== null) {
        this.#stopBefore(this.#table, target);
        return;
      }
      this.#sound = new RunCursor([this.#table]);
      this.#sound.seekBefore(tableKeyBucket(target, 0), target.subarray(BUCKET_BYTES));
      if (this.#sound.valid) return;
      this.#sound = null;
    }
  }

  /** Sets the barrier at the part's end, or before the target if that is smaller. */
  #stopBefore(table: TablePart, target: Uint8Array): void {
    const { largest } = table.footer;
    const walked = this.#walkedBucket;
    const isBelow = compareBytes(largest, target) < 0;
    const place = isBelow ? largest : target;
    const bucket = tableKeyBucket(place, 0);
    if (bucket >= walked && !table.table.mayHoldBucket(walked)) {
      this.#barrier = { table, bucket: walked - 1, key: EMPTY_BYTES, isBehind: false };
      return;
    }
    // The place is the start of the next bucket. The walk would take a barrier there for its own end.
    if (bucket > walked) throw table.damage;
    const isBehind = isBelow && !table.isEndOpen;
    const endsBefore = !isBehind && place.length === BUCKET_BYTES;
    this.#barrier = { table, bucket: endsBefore ? bucket - 1 : bucket, key: place.subarray(BUCKET_BYTES), isBehind };
  }

  #enterDamaged(table: TablePart, bucket: number, key: Uint8Array): void {
    const isSystem = bucket === SYSTEM_BUCKET && tableKeyBucket(table.footer.smallest, 0) === SYSTEM_BUCKET;
    const isSessions = bucket === SESSION_BUCKET;
    if (isSystem || (isSessions && tableKeyBucket(table.footer.largest, 0) === SESSION_BUCKET)) {
      this.#own = new OwnCursor(table, isSystem ? SYSTEM_BUCKET : SESSION_BUCKET);
      this.#own.seek(key);
      if (this.#own.valid) return;
      this.#own = null;
    }
    // The sessions' bucket is the last one.
    if (isSessions) return this.#enter(this.#index + 1, bucket, key);
    this.#stopAt(table, isSystem ? SYSTEM_BUCKET + 1 : bucket, isSystem ? EMPTY_BYTES : key);
  }

  /** Sets the barrier at the key, or at the table's first key if that is larger. */
  #stopAt(table: TablePart, bucket: number, key: Uint8Array): void {
    const target = new Uint8Array(key.length + BUCKET_BYTES);
    writeTableKey(target, bucket, key);
    const { smallest, largest } = table.footer;
    this.#own = null;
    if (compareBytes(largest, target) < 0 || (table.isEndOpen && equalBytes(largest, target))) {
      this.#enter(this.#index + 1, bucket, key);
      return;
    }
    const start = compareBytes(smallest, target) > 0 ? smallest : target;
    const first = tableKeyBucket(start, 0);
    this.#barrier = table.table.mayHoldBucket(first)
      ? { table, bucket: first, key: start.subarray(BUCKET_BYTES), isBehind: false }
      : { table, bucket: first + 1, key: EMPTY_BYTES, isBehind: false };
  }
}

/**
 * The versions of one of the shard's own buckets in one table. Reads and verifies only blocks that may contain some.
 */
class OwnCursor extends BlockVersion {
  readonly #table: TablePart;
  readonly bucket: number;
  readonly #place = new BlockPlace();
  readonly #ahead = new ReadAhead();
  #blockIndex = 0;

  constructor(table: TablePart, bucket: number) {
    super();
    this.#table = table;
    this.bucket = bucket;
  }

  get valid(): boolean {
    return this.block.valid && this.block.bucket === this.bucket;
  }

  seek(key: Uint8Array): void {
    const target = new Uint8Array(key.length + BUCKET_BYTES);
    writeTableKey(target, this.bucket, key);
    const isBefore = compareBytes(this.#table.footer.smallest, target) >= 0;
    this.#blockIndex = isBefore ? 0 : this.#table.findBlock(target, target.length);
    this.#table.loadBlock(this.#blockIndex, this.#place, this.#ahead);
    this.block.seek(this.#place, target, target.length);
    if (!this.block.valid) this.#enterNext();
  }

  next(): void {
    this.block.next();
    if (!this.block.valid) this.#enterNext();
  }

  /** If a block's anchor is behind the bucket, the block has no version of it. */
  #enterNext(): void {
    const table = this.#table;
    this.#blockIndex += 1;
    if (this.#blockIndex >= table.blockCount || table.anchorBucket(this.#blockIndex) !== this.bucket) {
      this.block.leave();
      return;
    }
    table.loadBlock(this.#blockIndex, this.#place, this.#ahead);
    this.block.first(this.#place);
  }
}
