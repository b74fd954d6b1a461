/**
 * Background work of the log, in bounded steps between the shard's turns: releasing segments, making the next segment
 * in advance (from a released one if there is one), writing the hints of sealed ones. The log works without it:
 * `takeNext` makes a missing segment at once. The shard's thread only.
 */
import { isDiskFull } from "../../core/errors.ts";
import type { Disk } from "../../env/disk.ts";
import { SEGMENT_HEADER_BYTES, type SegmentHeader } from "./segment-format.ts";
import { DiskRoom } from "./disk-room.ts";
import { HintWriter } from "./segments/hint-writer.ts";
import type { LogEntries } from "./log-entries.ts";
import { hintPath, keptSegmentPath } from "./log-files.ts";
import type { LogOptions } from "./log-options.ts";
import type { Segment } from "./segments/segment.ts";
import type { SegmentClaims } from "./segments/segment-claims.ts";
import {
  grownSegmentBytes,
  type MadeSegment,
  SegmentPreparation,
  segmentBytesFor,
  shortSegmentBytes,
} from "./segments/segment-preparation.ts";
import type { SegmentReader } from "./segments/segment-reader.ts";
import { SpareSegments } from "./segments/spare-segments.ts";

/**
 * The next segment is made when this part of the active one is used. So a log that is hardly used does not make one.
 */
const PREPARE_AT_FRACTION = 1 / 16;

/** With this many bytes for each sync, writing zeros in advance takes longer than it saves the syncs. */
const BYTES_PER_SYNC_MANY = 64 * 1024;

/** Limit of sealed segments without a hint while the shard is busy. The next start would have to read them whole. */
const UNHINTED_SEGMENTS_MAX = 12;

/** The entries that the logs of a node keep for members that catch up. Each takes 12 bytes of memory. */
const KEPT_ENTRIES_MAX = 2 ** 24;

interface LogParts {
  readonly disk: Disk;
  readonly directory: string;
  readonly options: LogOptions;
  /** The log changes this array too: oldest first, the active one last. */
  readonly segments: Segment[];
  readonly entries: LogEntries;
  readonly reader: SegmentReader;
  readonly claims: SegmentClaims;
}

export class LogUpkeep {
  readonly #log: LogParts;
  readonly #room: DiskRoom;
  #next: MadeSegment | null = null;
  #preparation: SegmentPreparation | null = null;
  #hint: HintWriter | null = null;
  readonly spares: SpareSegments;
  /** The disk refused the last attempt to make the next segment, whatever number of free bytes it reports. */
  #refused = false;
  /** The disk refused the last write into the active segment. */
  #isWriteRefused = false;
  /** Entries below this one are not needed by any member. */
  #releaseBelow = 0;
  /** Entries below this one are kept only for other members, and only up to a limit of log bytes. */
  #dispensableBelow = 0;
  #retainedBytes = Number.POSITIVE_INFINITY;
  /** A member that catches up needs the entries from this one on; 0 if there is none. */
  #keptIndex = 0;
  /** The logs of this node that keep such entries. */
  #keeperCount = 1;
  #appliedIndex = 0;
  /** The log is about to be closed, so the next segment is as short as a log's first. */
  #isEnding = false;

  constructor(log: LogParts) {
    const { disk, directory, options } = log;
    this.#log = log;
    this.#room = new DiskRoom(disk, directory, options.segmentBytes);
    this.spares = new SpareSegments(disk, directory, options.segmentBytes);
  }

  /** Whether clients may write. */
  get hasRoom(): boolean {
    return this.#room.suffices(this.#hasNext) && (this.#hasNext || !this.#refused) && !this.#isWriteRefused;
  }

  /** Whether the reserve is being used. */
  get isTight(): boolean {
    return this.#room.isTight || this.#isWriteRefused;
  }

  /** Whether entries are kept for a member that catches up. */
  get isKeeping(): boolean {
    return this.#keptIndex > 0;
  }

  /** Notes whether a write into the active segment has found room. */
  noteWrite(hasFoundRoom: boolean): void {
    this.#isWriteRefused = !hasFoundRoom;
  }

  /** Whether the next segment needs no new disk space. */
  get #hasNext(): boolean {
    return this.#next !== null || this.spares.count > 0;
  }

  release(unneeded: number, dispensable: number, retainedBytes: number): void {
    this.#releaseBelow = Math.max(this.#releaseBelow, unneeded);
    this.#dispensableBelow = Math.max(this.#dispensableBelow, dispensable);
    this.#retainedBytes = retainedBytes;
  }

  keep(index: number, keeperCount: number): void {
    this.#keptIndex = index;
    this.#keeperCount = keeperCount;
  }

  noteApplied(index: number): void {
    if (index > this.#appliedIndex) this.#appliedIndex = index;
  }

  /**
   * Does one bounded piece of work. True if there is more. Everything before `syncedPosition` is durable. While the
   * shard is busy, hints wait: they only shorten the next start, and a segment may be released before it needs one.
   */
  step(active: Segment, syncedPosition: number, isBusy: boolean): boolean {
    // Entries that are kept for a member must give way before anything else lacks room.
    if (this.isKeeping) this.#room.look();
    else this.#room.lookSeldom(this.#hasNext);
    if (!this.#room.suffices(this.#hasNext) && this.dropSpare()) return true;
    const released = this.#releasable(syncedPosition);
    if (released !== null) {
      return this.#delete(released);
    }
    if (!this.#isEnding && this.#prepareStep(active)) return true;
    if (isBusy && !this.#hintsAreFarBehind()) return false;
    return this.#hintStep(active, syncedPosition);
  }

  /** Deletes one spare segment. False if there is none. */
  dropSpare(): boolean {
    if (!this.spares.giveBack()) return false;
    this.#room.look();
    return true;
  }

  /**
   * Ends the preparation of segments. True if a short one should follow `active`: not if that is short itself, and not
   * after so few writes that many short runs would leave many segments.
   */
  beginEnd(active: Segment, writtenBytes: number): boolean {
    this.#isEnding = true;
    this.#abandonPreparation();
    return Math.min(active.header.segmentBytes, writtenBytes) > grownSegmentBytes(0, this.#log.options.segmentBytes);
  }

  /** A damaged segment gets no hint. */
  noteDamaged(segment: Segment): void {
    if (this.#hint?.segment === segment) this.#abandonHint();
  }

  #hintsAreFarBehind(): boolean {
    const behind = this.#log.segments.at(-1 - UNHINTED_SEGMENTS_MAX);
    return behind !== undefined && !behind.hasHint && !behind.isDamaged;
  }

  /**
   * A segment that follows `active` and has room for a group of `groupBytes`. Throws DISKFULL, and may then be called
   * again.
   */
  takeNext(active: Segment, groupBytes: number): MadeSegment {
    const ready = this.#next;
    if (ready !== null && !this.#isEnding && ready.header.segmentBytes >= SEGMENT_HEADER_BYTES + groupBytes) {
      this.#next = null;
      return ready;
    }
    const made = this.#makeNext(active, groupBytes);
    // The prepared segment had the wrong length, and the new file has replaced it.
    ready?.file.close();
    this.#next = null;
    this.#room.look();
    return made;
  }

  /** Makes a segment of the usual length, or a short one if the disk has no room for that beside its reserve. */
  #makeNext(active: Segment, groupBytes: number): MadeSegment {
    this.#room.look();
    const usual = segmentBytesFor(groupBytes, this.#bytesBehind(active));
    const isReady = this.#preparation !== null || this.spares.count > 0;
    if (isReady || this.#room.suffices(false)) {
      try {
        return this.#makeNow(active, usual);
      } catch (failure) {
        if (!isDiskFull(failure)) throw failure;
      }
    }
    return this.#makeNow(active, Math.min(usual, shortSegmentBytes(groupBytes, this.#room.freeBytes)));
  }

  #makeNow(active: Segment, segmentBytes: number): MadeSegment {
    if (this.#preparation !== null && this.#preparation.segmentBytes < segmentBytes) this.#abandonPreparation();
    const made = this.#withRoom(() => {
      this.#preparation ??= this.#begin(active, segmentBytes);
      this.#preparation.fill();
      return this.#preparation.finish(this.#headerBehind(active, this.#preparation), this.#log.options.isDirect);
    });
    this.#preparation = null;
    return made;
  }

  close(): void {
    this.#next?.file.close();
    this.#preparation?.close();
    this.#hint?.close();
  }

  /** The oldest segment, if it is not needed and the rest of the log is complete and durable without it. */
  #releasable(syncedPosition: number): Segment | null {
    const oldest = this.#log.segments[0];
    if (oldest === undefined || this.#log.entries.newest === undefined) return null;
    if (this.#log.entries.newest === oldest.entries || !isSynced(oldest, syncedPosition)) return null;
    if (oldest.entries.count > 0 && oldest.entries.lastIndex >= this.#limit) return null;
    const heir = this.#log.segments.find((segment) => segment !== oldest && segment.entries.count > 0);
    if (heir === undefined) return null;
    // If the only remaining entries might not survive a crash, keep the ones before them.
    const isDurable = heir.hasHint || isFirstEntrySynced(heir, syncedPosition);
    return isDurable && this.#log.segments.at(-1) !== oldest ? oldest : null;
  }

  /** Segments that end below this entry may be released. */
  get #limit(): number {
    if (this.#dispensableBelow <= this.#releaseBelow || this.#retainedBytes === Number.POSITIVE_INFINITY) {
      return this.#releaseBelow;
    }
    let byteCount = 0;
    for (const { header } of this.#log.segments) byteCount += header.segmentBytes;
    if (byteCount <= this.#retainedBytes) return this.#releaseBelow;
    if (!this.#mayKeep(byteCount - this.#retainedBytes)) return this.#dispensableBelow;
    return Math.max(this.#releaseBelow, Math.min(this.#keptIndex, this.#dispensableBelow));
  }

  /** Whether a member that catches up may have so many bytes of log beyond the usual limit. */
  #mayKeep(byteCount: number): boolean {
    if (this.#keptIndex === 0 || byteCount > this.#room.keepableBytes(this.#keeperCount)) return false;
    const { firstIndex, lastIndex } = this.#log.entries;
    return lastIndex - Math.max(firstIndex, this.#keptIndex) <= KEPT_ENTRIES_MAX / this.#keeperCount;
  }

  /** Deletes one segment at a time, each durably, so that a crash never leaves a gap in the ids. */
  #delete(segment: Segment): boolean {
    if (this.#hint?.segment === segment) this.#abandonHint();
    this.#log.reader.release(segment.path);
    if (!this.#letGo(segment)) return false;
    this.#log.disk.syncDirectory(this.#log.directory);
    this.#log.entries.dropOldest(segment.entries);
    this.#log.segments.shift();
    this.#room.look();
    return true;
  }

  /** False if a copy-on-write file system has no room to rename or remove the file. It is tried again later. */
  #letGo(segment: Segment): boolean {
    const { id, path } = segment;
    const hint = hintPath(this.#log.directory, id);
    try {
      if (this.#log.disk.exists(hint)) this.#log.disk.remove(hint);
      if (this.#log.claims.holds(id)) this.#log.disk.rename(path, keptSegmentPath(this.#log.directory, id));
      else if (this.#log.claims.everHeld(id) || segment.isDamaged || !this.spares.keep(segment))
        this.#log.disk.remove(path);
    } catch (failure) {
      if (!isDiskFull(failure)) throw failure;
      return false;
    }
    this.#log.claims.released(id);
    return true;
  }

  #isPreparing(active: Segment): boolean {
    if (this.#preparation !== null) return true;
    const used = active.groups.endOffset / active.header.segmentBytes;
    return this.#next === null && used >= PREPARE_AT_FRACTION && this.#room.suffices(this.#hasNext);
  }

  #prepareStep(active: Segment): boolean {
    // By an old figure of the free bytes, a new segment could take the reserve.
    if (this.#preparation === null && this.#isPreparing(active)) this.#room.look();
    if (!this.#isPreparing(active)) return false;
    try {
      this.#withRoom(() => {
        this.#preparation ??= this.#begin(active, this.#bytesBehind(active));
        if (!this.#preparation.isFilled) {
          this.#preparation.fillPiece(true);
          return;
        }
        this.#next = this.#preparation.finish(
          this.#headerBehind(active, this.#preparation),
          this.#log.options.isDirect,
        );
        this.#preparation = null;
        this.#room.look();
      });
    } catch (failure) {
      if (!isDiskFull(failure)) throw failure;
      return false;
    }
    return true;
  }

  #hintStep(active: Segment, syncedPosition: number): boolean {
    if (this.#hint === null) {
      const due = this.#dueForHint(active, syncedPosition);
      if (due === undefined) return false;
      const previousTerm = due.entries.count === 0 ? 0 : (this.#log.entries.termAt(due.entries.firstIndex - 1) ?? 0);
      this.#hint = new HintWriter(this.#log.disk, this.#log.directory, this.#log.reader, due, previousTerm);
    }
    try {
      if (!this.#hint.step()) this.#hint = null;
    } catch (failure) {
      if (!isDiskFull(failure)) throw failure;
      this.#abandonHint();
      this.#room.look();
      return false;
    }
    return true;
  }

  #dueForHint(active: Segment, syncedPosition: number): Segment | undefined {
    if (!this.#room.suffices(this.#hasNext)) return undefined;
    return this.#log.segments.find((segment) => segment !== active && this.#isHintDue(segment, syncedPosition));
  }

  #isHintDue(segment: Segment, syncedPosition: number): boolean {
    if (segment.hasHint || segment.isDamaged || !isSynced(segment, syncedPosition)) return false;
    if (segment.entries.count > 0 && segment.entries.lastIndex > this.#appliedIndex) return false;
    return this.#isReplayable(segment);
  }

  /**
   * A hint contains only the live entries of its segment. A later segment without a hint, up to the superseding one,
   * would then follow a gap. So those segments get their hints first.
   */
  #isReplayable(segment: Segment): boolean {
    const { supersededBy } = segment.entries;
    if (supersededBy === null) return true;
    const from = this.#log.segments.indexOf(segment) + 1;
    const to = this.#log.segments.findIndex(({ entries }) => entries === supersededBy);
    for (let i = from; i <= to; i++) if (!this.#log.segments[i]?.hasHint) return false;
    return true;
  }

  #bytesBehind(active: Segment): number {
    return grownSegmentBytes(this.#isEnding ? 0 : active.header.segmentBytes, this.#log.options.segmentBytes);
  }

  #begin(active: Segment, segmentBytes: number): SegmentPreparation {
    const spare = segmentBytes === this.#log.options.segmentBytes ? this.spares.take(active.id + 1) : null;
    if (spare !== null) return spare;
    const preparation = SegmentPreparation.begin(this.#log.disk, this.#log.directory, active.id + 1, segmentBytes);
    if (active.groups.endOffset >= Math.max(1, active.syncCount) * BYTES_PER_SYNC_MANY) preparation.allocate();
    return preparation;
  }

  #headerBehind(active: Segment, { segmentBytes, isRecycled }: SegmentPreparation): SegmentHeader {
    return {
      shard: this.#log.options.shard,
      clusterId: this.#log.options.clusterId,
      segmentId: active.id + 1,
      basePosition: active.endPosition,
      segmentBytes,
      firstGroup: 0,
      cutPosition: 0,
      provenBytes: SEGMENT_HEADER_BYTES,
      isRecycled,
      originIndex: 0,
      originTerm: 0,
    };
  }

  /** If the disk is full, frees the space of a half-made segment and tries again. */
  #withRoom<T>(make: () => T): T {
    try {
      const made = make();
      this.#refused = false;
      return made;
    } catch (failure) {
      if (isDiskFull(failure)) {
        this.#refused = true;
        this.#abandonPreparation();
        this.#room.look();
      }
      throw failure;
    }
  }

  /**
   * Drops a half-made segment for good, even if its file cannot be removed now: its synced parts may not be on disk.
   */
  #abandonPreparation(): void {
    const preparation = this.#preparation;
    this.#preparation = null;
    preparation?.abandon();
  }

  #abandonHint(): void {
    const hint = this.#hint;
    this.#hint = null;
    hint?.abandon();
  }
}

function isSynced(segment: Segment, syncedPosition: number): boolean {
  return segment.header.basePosition + segment.groups.endOffset <= syncedPosition;
}

function isFirstEntrySynced(segment: Segment, syncedPosition: number): boolean {
  segment.entries.ensureLoaded();
  const end = (segment.entries.offsets[0] ?? 0) + (segment.entries.byteCounts[0] ?? 0);
  return segment.header.basePosition + end <= syncedPosition;
}
