/**
 * Provides the data of this shard in some ranges of keys, as of one moment, to a member that has lost them. They are
 * sent in pieces: the newest version of each key, without tombstones. The moment is the last entry applied at the
 * opening, kept by a snapshot (snapshots.ts), so nothing else has to wait. If any data in the ranges may be wrong here,
 * nothing is provided (`Quarantine.concerns`); the same applies to damage that is found on the way.
 *
 * A shard with histories or durable pins also sends the older versions and tombstones that a compaction would keep.
 *
 * The other member may disappear without notice, so a source that has not been read for a while is closed. Shard
 * thread.
 */
import { compareBytes, EMPTY_BYTES } from "../../core/bytes/bytes.ts";
import { EnvelopeError } from "../../core/errors.ts";
import type { LogIndex } from "../../core/ids.ts";
import { compareStamps, stampMs, stampOf } from "../../core/stamp.ts";
import { repairPieceBytesMax, TransferWindow } from "../../core/transfer-window.ts";
import type { Clock } from "../../env/clock.ts";
import { RangePieceWriter } from "../../record/range-piece-format.ts";
import { compareUserKeys, type VersionCursor, VersionKind } from "../../record/version.ts";
import { BUCKET_BYTES, tableKeyBucket } from "../../engine/sstable/block-format.ts";
import { dropRule } from "../../engine/lsm/compaction/job.ts";
import type { KeyRange } from "../../engine/sstable/key-ranges.ts";
import { Survivors, tombstoneExpiry } from "../../engine/lsm/compaction/survivors.ts";
import { type HeldReadPoint, LateWrites } from "../store/read-points.ts";
import { keepingRule } from "../store/keeping-rule.ts";
import type { Quarantine } from "./quarantine.ts";
import type { VersionStore } from "../store/version-store.ts";

const SOURCES_MAX = 2;
const IDLE_MS_MAX = 60_000;
/** The other member asks for one piece in each round trip, so the pieces grow on a long link. */
const PIECE_BYTES_MIN = 128 * 1024;
/** Versions examined for one piece, so that it takes no longer if most of them are left out. */
const VERSIONS_PER_PIECE_MAX = 16_384;

/** Start of a piece: the first version at or after this key, in the range with this number. */
interface Place {
  readonly range: number;
  readonly bucket: number;
  readonly key: Uint8Array;
}

interface Source {
  readonly ranges: readonly KeyRange[];
  readonly point: HeldReadPoint;
  readonly late: LateWrites;
  readonly index: LogIndex;
  /** A piece ends after the bytes of this window. */
  readonly window: TransferWindow;
  /** The last piece, its start, and that of the next one; null if there is no next one. */
  ordinal: number;
  from: Place | null;
  next: Place | null;
  /** When the last piece was first asked for, and when it was last. */
  begunMs: number;
  usedMs: number;
  /** The last piece itself: after a compaction it could end at another key. */
  piece?: Uint8Array | undefined;
}

export class RangeSources {
  readonly #clock: Clock;
  readonly #writer = new RangePieceWriter();
  readonly #sources = new Map<number, Source>();
  readonly #pieceBytesMax: number;
  #lastId = 0;

  constructor(clock: Clock, inflightBytesMax: number) {
    this.#pieceBytesMax = repairPieceBytesMax(inflightBytesMax);
    this.#clock = clock;
  }

  /** Opens the ranges as of `index`, the last applied entry, and returns an id. Throws OVERLOADED, CORRUPTION. */
  open(store: VersionStore, quarantine: Quarantine, ranges: readonly KeyRange[], index: LogIndex): number {
    this.#closeIdle();
    if (this.#sources.size >= SOURCES_MAX) throw new EnvelopeError("OVERLOADED", "others are being given ranges");
    if (quarantine.concerns(ranges)) throw new EnvelopeError("CORRUPTION", "damage lies in these ranges here, too");
    this.#lastId += 1;
    const usedMs = this.#clock.monotonicMs();
    const next = startOf(ranges, 0);
    const late = new LateWrites(store.lastStamp);
    this.#sources.set(this.#lastId, {
      ranges,
      point: store.readPoints.take(store.lastStamp, late),
      late,
      index,
      window: new TransferWindow(PIECE_BYTES_MIN, this.#pieceBytesMax),
      ordinal: -1,
      from: null,
      next,
      begunMs: usedMs,
      usedMs,
    });
    return this.#lastId;
  }

  /** The piece with this number: the next one, or the last one again. Throws MISSING_FILE, HISTORY_GONE, CORRUPTION. */
  read(store: VersionStore, quarantine: Quarantine, id: number, ordinal: number): Uint8Array {
    const source = this.#sources.get(id);
    if (source === undefined) throw new EnvelopeError("MISSING_FILE", `there is no source ${id}`);
    if (ordinal === source.ordinal + 1 && source.next !== null) {
      if (ordinal > 0) source.window.answered(this.#clock.monotonicMs() - source.begunMs);
      source.begunMs = this.#clock.monotonicMs();
      source.from = source.next;
      source.ordinal = ordinal;
      source.piece = undefined;
    }
    if (ordinal !== source.ordinal || source.from === null) {
      throw new EnvelopeError("INVALID_ARGUMENT", `piece ${ordinal} is not the next one`);
    }
    source.usedMs = this.#clock.monotonicMs();
    store.readPoints.check(source.point.stamp, store.lastStamp);
    if (quarantine.concerns(source.ranges)) throw new EnvelopeError("CORRUPTION", "damage was found in these ranges");
    source.piece ??= this.#piece(store, source, source.from);
    return source.piece;
  }

  close(id: number): void {
    this.#sources.get(id)?.point.release();
    this.#sources.delete(id);
  }

  /** The data have been replaced. */
  closeAll(): void {
    for (const id of [...this.#sources.keys()]) this.close(id);
  }

  #closeIdle(): void {
    const before = this.#clock.monotonicMs() - IDLE_MS_MAX;
    for (const [id, { usedMs }] of this.#sources) if (usedMs < before) this.close(id);
  }

  #piece(store: VersionStore, source: Source, from: Place): Uint8Array {
    const writer = this.#writer;
    const survivors = survivorsOfPast(store);
    writer.begin(source.ordinal, source.index);
    const timer = store.beginStep();
    using cursor = store.cursor();
    cursor.seek(from.bucket, from.key);
    let range = from.range;
    for (let looks = 0; ; looks++) {
      const end = source.ranges[range];
      if (end === undefined) break;
      if (!cursor.valid || isBehind(cursor, end)) {
        range += 1;
        const start = startOf(source.ranges, range);
        if (start !== null) cursor.seek(start.bucket, start.key);
        continue;
      }
      if (writer.byteCount >= source.window.bytes || looks >= VERSIONS_PER_PIECE_MAX || timer.isOver()) {
        source.next = { range, bucket: cursor.bucket, key: cursor.key.slice() };
        return writer.end(false);
      }
      if (survivors === null) this.#takeKey(cursor, source.late);
      else this.#takeVersions(cursor, source.late, survivors);
    }
    source.next = null;
    return writer.end(true);
  }

  /** Takes the surviving versions of the current key up to the snapshot, and moves on to the next key. */
  #takeVersions(cursor: VersionCursor, late: LateWrites, survivors: Survivors): void {
    const { bucket } = cursor;
    const key = cursor.key.slice();
    const stamp = late.stampFor(bucket, key);
    for (; cursor.valid && compareUserKeys(cursor.bucket, cursor.key, bucket, key) === 0; cursor.next()) {
      const { stampHigh, stampLow, origin } = cursor;
      const fate = compareStamps(stampHigh, stampLow, stamp.high, stamp.low) > 0 ? "drop" : survivors.fateOf(cursor);
      if (fate === "drop") continue;
      const value = fate === "keep" ? cursor.value : EMPTY_BYTES;
      const expiryMs = fate === "keep" ? cursor.expiryMs : tombstoneExpiry(fate);
      survivors.noteKept(key.length + value.length);
      const kind = fate === "keep" ? cursor.kind : VersionKind.tombstone;
      this.#writer.add({ bucket, key, stampHigh, stampLow, origin, expiryMs, value, kind });
    }
  }

  /** Takes the newest version of the current key as of the snapshot, if it is a value, and moves on to the next key. */
  #takeKey(cursor: VersionCursor, late: LateWrites): void {
    const { bucket } = cursor;
    const key = cursor.key.slice();
    const stamp = late.stampFor(bucket, key);
    let isFound = false;
    for (; cursor.valid && compareUserKeys(cursor.bucket, cursor.key, bucket, key) === 0; cursor.next()) {
      if (isFound || compareStamps(cursor.stampHigh, cursor.stampLow, stamp.high, stamp.low) > 0) continue;
      isFound = true;
      if (cursor.kind !== VersionKind.tombstone) this.#writer.add(cursor);
    }
  }
}

/** Null if the shard keeps no past. Nothing expires here, because the other member may be behind this one's tables. */
function survivorsOfPast(store: VersionStore): Survivors | null {
  if (store.settings.withHistory.size === 0 && !store.pins.hasDurable) return null;
  const rule = keepingRule(store, stampMs(stampOf(store.tree.flushed)), new Set());
  return new Survivors(dropRule({ ...rule, expireBeforeMs: 0 }), () => false);
}

function startOf(ranges: readonly KeyRange[], range: number): Place | null {
  const smallest = ranges[range]?.smallest;
  if (smallest === undefined) return null;
  return { range, bucket: tableKeyBucket(smallest, 0), key: smallest.slice(BUCKET_BYTES) };
}

function isBehind(cursor: VersionCursor, { largest }: KeyRange): boolean {
  const bucket = tableKeyBucket(largest, 0);
  return cursor.bucket === bucket
    ? compareBytes(cursor.key, largest.subarray(BUCKET_BYTES)) > 0
    : cursor.bucket > bucket;
}
