/**
 * The log of a shard: Raft's log, the write-ahead log (WAL) and the data file of large values in one.
 *
 *   stage    entries are appended to the group being gathered
 *   write    the group is written with one call and its sync begins; `synced` is called in order
 *   read     old entries, verified by their checksums
 *   release  segments that are not needed any more are deleted in the background
 *
 * Invariants: bytes in a segment are written once. A group lies within one segment. A group's header names only
 * positions whose sync has been reported. Segments are deleted one at a time from the oldest on, and never the one with
 * the newest entry. After a failed write or sync the content of the disk is unknown, so every later call throws, and
 * only a new `open` can continue. A write that finds no room is no such failure. Copy-on-write file systems (btrfs,
 * ZFS, one with a snapshot) need space to overwrite a segment's zeros. The write is repeated at the same place. The
 * shard's thread only.
 */
import { assert, at } from "../../core/assert.ts";
import { EnvelopeError, isDiskFull } from "../../core/errors.ts";
import { type LogIndex, type LogPosition, logIndex, logPosition, type Term, term } from "../../core/ids.ts";
import type { Disk, DiskFile } from "../../env/disk.ts";
import { blockBehind, GroupHeader, LOG_BLOCK_BYTES } from "./group-format.ts";
import { SEGMENT_HEADER_BYTES, segmentChecksum } from "./segment-format.ts";
import { GroupBuffer } from "./group-buffer.ts";
import type { LogEntries, TermRun } from "./log-entries.ts";
import type { LogOptions, LogStats, LogTimes } from "./log-options.ts";
import { LogUpkeep } from "./log-upkeep.ts";
import { type RecoveredLog, type RecoveryReport, recoverLog } from "./recovery/recovery.ts";
import { Segment } from "./segments/segment.ts";
import { NO_CLAIMS, type SegmentClaims } from "./segments/segment-claims.ts";
import { SegmentEntries } from "./segments/segment-entries.ts";
import { SegmentReader } from "./segments/segment-reader.ts";
import { type SyncedCallback, SyncQueue, type PendingSync } from "./sync-queue.ts";

/** The place of an entry, in a reused object. */
export interface EntryPlace {
  segmentId: number;
  offset: number;
}

export class Log {
  /** Null: nothing is timed. */
  times: LogTimes | null = null;
  /** Report of the recovery at `open`. */
  readonly recovery: RecoveryReport;
  readonly #directory: string;
  /** Writes whole blocks past the page cache. */
  readonly #isDirect: boolean;
  readonly #segments: Segment[];
  readonly #entries: LogEntries;
  readonly #reader: SegmentReader;
  readonly #upkeep: LogUpkeep;
  readonly #buffer = new GroupBuffer();
  readonly #header = new GroupHeader();
  readonly #syncs: SyncQueue;
  #active: Segment;
  #file: DiskFile;
  /** Files of sealed segments whose last sync has not ended. */
  readonly #sealedFiles = new Map<Segment, DiskFile>();
  #nextGroup: number;
  /** Largest commit index written into a group header. */
  #commitIndex: number;
  /** Includes the staged entries. */
  #lastIndex: number;
  #lastTerm: number;
  /** Term of the entry before the first staged one. */
  #stagedPreviousTerm = 0;
  /** Everything up to this position is durable, as the disk has reported: the end of a group. */
  #syncedPosition: LogPosition;
  /** The largest such position that a header on disk contains. */
  #provenPosition: LogPosition;
  /** Position after the last group with entries. */
  #entriesEnd: LogPosition;
  #syncCount = 0;
  #groupCount = 0;
  /** True if the last group was written without a sync. */
  #isInsecure = false;
  /** Position after the last group that was written without a sync. */
  #weakPosition = 0;
  /** The end of what `secure` has synced. It counts as durable once the syncs of earlier groups have ended too. */
  #securedPosition = 0;
  #writtenBytes = 0;
  /** Offset of a group that may be partly written, because there was no room for it; 0 if there is none. */
  #tornOffset = 0;
  #failure: EnvelopeError | null = null;
  #closed = false;

  private constructor(
    disk: Disk,
    directory: string,
    options: LogOptions,
    recovered: RecoveredLog,
    claims: SegmentClaims,
  ) {
    this.recovery = recovered.report;
    this.#directory = directory;
    this.#isDirect = options.isDirect;
    this.#segments = recovered.segments;
    this.#entries = recovered.entries;
    this.#reader = new SegmentReader(disk);
    const content = { segments: this.#segments, entries: this.#entries, reader: this.#reader };
    this.#upkeep = new LogUpkeep({ disk, directory, options, claims, ...content });
    this.#syncs = new SyncQueue((pending) => this.#delivered(pending));
    this.#active = at(recovered.segments, recovered.segments.length - 1);
    this.#file = recovered.active.file;
    this.#nextGroup = recovered.nextGroup;
    this.#commitIndex = recovered.commitIndex;
    this.#lastIndex = this.#entries.lastIndex;
    this.#lastTerm = this.#entries.lastTerm;
    const { groups, header } = this.#active;
    const start = groups.groupCount === 0 ? logPosition(header.cutPosition) : this.#writePosition;
    this.#syncedPosition = start;
    this.#provenPosition = start;
    this.#entriesEnd = start;
  }

  /**
   * Recovers the log in `directory`, or creates one in a directory without data. `options.segmentBytes` is rounded up
   * to whole blocks. `claims` tells to which segments tables point. With `mayCut` the log ends before its first damage.
   * Throws CORRUPTION, MISSING_FILE, FOREIGN_DIRECTORY, NEWER_FORMAT, DISKFULL, IO.
   */
  static open(
    disk: Disk,
    directory: string,
    options: LogOptions,
    claims: SegmentClaims = NO_CLAIMS,
    mayCut = false,
  ): Log {
    if (!disk.exists(directory)) disk.makeDirectory(directory);
    const rounded = { ...options, segmentBytes: blockBehind(Math.max(2 * LOG_BLOCK_BYTES, options.segmentBytes)) };
    return new Log(disk, directory, rounded, recoverLog(disk, directory, rounded, claims, mayCut), claims);
  }

  /** First entry in the log; lastIndex + 1 if it is empty. */
  get firstIndex(): LogIndex {
    return this.#entries.firstIndex;
  }

  /** Last entry, staged ones included. */
  get lastIndex(): LogIndex {
    return logIndex(this.#lastIndex);
  }

  /** False after a failed write, because the next start may find that group complete. */
  get hasKnownEnd(): boolean {
    return this.#tornOffset === 0 && this.#failure === null;
  }

  /** The oldest segment and the last written entry. */
  get extent(): { readonly firstSegment: number; readonly lastIndex: number } {
    return { firstSegment: at(this.#segments, 0).id, lastIndex: this.#entries.lastIndex };
  }

  get lastTerm(): Term {
    return term(this.#lastTerm);
  }

  /** Term of the entry before `firstIndex`; 0 if there was none. */
  get previousTerm(): Term {
    return this.#entries.previousTerm;
  }

  /** The terms of all written entries, ascending, as a copy. */
  get termRuns(): readonly TermRun[] {
    return this.#entries.termRuns.slice();
  }

  /** Term of a written entry, or of the one before the first; otherwise undefined. */
  termAt(index: LogIndex): Term | undefined {
    return this.#entries.termAt(index);
  }

  /** The newest commit index in a group header, never beyond the last entry at the time of opening. */
  get commitIndex(): LogIndex {
    return logIndex(this.#commitIndex);
  }

  /** The position after the last group and its padding. */
  get endPosition(): LogPosition {
    return this.#writePosition;
  }

  get hasStaged(): boolean {
    return this.#buffer.entryCount > 0;
  }

  get unsyncedGroups(): number {
    return this.#syncs.length;
  }

  /** Whether entries were written without a sync that has begun since. */
  get isInsecure(): boolean {
    return this.#isInsecure;
  }

  /**
   * Makes entries durable that were written without a sync, unless a later sync has done so. Throws IO, which ends this
   * log.
   */
  secure(): void {
    if (this.#weakPosition <= this.#syncedPosition) return;
    this.#syncFile();
    this.#isInsecure = false;
    this.#weakPosition = 0;
    this.#syncCount += 1;
    this.#securedPosition = this.#writePosition;
    if (this.#syncs.length === 0) this.#syncedPosition = this.#writePosition;
  }

  /**
   * Whether durable entries are not yet proven by a later group header. A `write` without staged entries proves them.
   */
  get idleProofDue(): boolean {
    return (
      this.#provenPosition < this.#entriesEnd &&
      this.#entriesEnd <= this.#syncedPosition &&
      !this.hasStaged &&
      this.#syncs.length === 0 &&
      this.#failure === null
    );
  }

  /** Whether proposals may be accepted: there is room for the next segment, and the reserve is free. */
  get writable(): boolean {
    return this.#failure === null && this.#upkeep.hasRoom;
  }

  /** Whether the disk's reserve is being used: entries that can wait should be refused. */
  get isTight(): boolean {
    return this.#upkeep.isTight;
  }

  /** The last entry of the oldest segment if its room is wanted back, because the disk runs short; 0: it is not. */
  get wantedBackIndex(): number {
    const oldest = this.#segments[0];
    return this.writable || oldest === undefined || oldest === this.#active ? 0 : oldest.entries.lastIndex;
  }

  /**
   * Copies complete, verified, consecutive entries into the next group. An index that the log already has is
   * superseded.
   */
  stage(entries: readonly Uint8Array[]): void {
    this.#check();
    for (const entry of entries) this.#stage(entry);
  }

  /**
   * Writes all staged entries as one group (an empty one if there are none) and begins its sync. `synced` is called
   * once, in this call or later, in the order of the writes: with null when the entries up to `lastIndex` are durable,
   * or with the failure that has ended this log. Throws DISKFULL if there is no room for the group or its segment; the
   * entries then stay staged, and it may be called again. With `isSync` false, `synced` is called when the operating
   * system has the group; a later group, or `secure`, makes it durable.
   */
  write(commitIndex: LogIndex, synced: SyncedCallback, isSync = true): void {
    this.#check();
    const isPadded = isSync || this.#isDirect;
    if (this.#startOffset + this.#buffer.groupBytesAt(this.#startOffset, isPadded) > this.#active.header.segmentBytes) {
      this.#rotate(this.#buffer.groupBytesAt(0, true));
    }
    const segment = this.#active;
    const start = this.#startOffset;
    if (this.#tornOffset !== start) this.#clearTorn();
    const groupBytes = this.#buffer.groupBytesAt(start, isPadded);
    const bytes = this.#buffer.seal(this.#nextHeader(commitIndex), segment.checksum, groupBytes);
    const pending: PendingSync = {
      segment,
      endPosition: logPosition(segment.header.basePosition + start + groupBytes),
      lastIndex: logIndex(this.#lastIndex),
      lastTerm: term(this.#lastTerm),
      synced,
      isSync,
      writtenMs: 0,
      done: false,
    };
    const begunMs = this.#nowMs();
    try {
      this.#file.write(bytes, start);
    } catch (failure) {
      this.#refuseIfFull(failure, start);
      this.#syncs.add(pending);
      this.#fail(failure);
      return;
    }
    pending.writtenMs = this.#nowMs();
    this.times?.writes.add(pending.writtenMs - begunMs, 1);
    this.#tornOffset = 0;
    this.#upkeep.noteWrite(true);
    this.#syncs.add(pending);
    this.#noteWritten(segment, start, groupBytes, commitIndex, isSync);
    this.#isInsecure = !isSync;
    if (!isSync) {
      this.#weakPosition = this.#writePosition;
      // Otherwise the sync at the end of the segment would wait for all of it.
      this.#file.startWriteback?.(start + groupBytes);
    }
    if (isSync) this.#file.beginSync((failure) => this.#syncEnded(pending, failure));
    else this.#syncEnded(pending, null);
  }

  /**
   * Written entries from index `from`: at least one, and otherwise at most `bytesMax` bytes. Empty if the log does not
   * contain `from`. Throws CORRUPTION if an entry does not match its checksum.
   */
  read(from: LogIndex, bytesMax: number): Uint8Array[] {
    this.#check();
    const found: Uint8Array[] = [];
    if (from < this.#entries.firstIndex) return found;
    let room = bytesMax;
    for (let index: number = from; index <= this.#entries.lastIndex; ) {
      const before = found.length;
      index += this.#readSpan(index, room, found);
      for (let i = before; i < found.length; i++) room -= at(found, i).length;
      if (room < 0 && found.length > 1) found.pop();
      if (room <= 0) break;
    }
    return found;
  }

  /** Sets `place` to that of a written entry. */
  locate(index: LogIndex, place: EntryPlace): void {
    const entries = this.#entries.segmentOf(index);
    entries.ensureLoaded();
    place.segmentId = this.#segmentWith(entries).id;
    place.offset = entries.offsets[index - entries.firstIndex]!;
  }

  /** Visits the written entries `from` to `to` in order. Throws CORRUPTION. */
  forEachFrom(from: LogIndex, to: LogIndex, visit: (entry: Uint8Array) => void): void {
    this.#check();
    assert(from > to || (from >= this.firstIndex && to <= this.#entries.lastIndex), "the entries are in the log");
    for (let index: number = from; index <= to; ) {
      const span: Uint8Array[] = [];
      index += this.#readSpan(index, Number.POSITIVE_INFINITY, span);
      const surplus = Math.max(0, index - to - 1);
      for (let i = 0; i < span.length - surplus; i++) visit(at(span, i));
    }
  }

  /**
   * Entries below `unneeded` are not needed any more: `backgroundStep` deletes segments that lie completely below it.
   * Entries below `dispensable` may help other members; they are deleted while the log has more than `retainedBytes`.
   */
  release(unneeded: LogIndex, dispensable = unneeded, retainedBytes = Number.POSITIVE_INFINITY): void {
    this.#check();
    this.#upkeep.release(unneeded, dispensable, retainedBytes);
  }

  /** Keeps the entries from `index` on beyond `retainedBytes`, within a share of the free space. 0 keeps none. */
  keep(index: LogIndex, keeperCount: number): void {
    this.#upkeep.keep(index, keeperCount);
  }

  get isKeeping(): boolean {
    return this.#upkeep.isKeeping;
  }

  hasSegment(segmentId: number): boolean {
    return this.#segments.some(({ id }) => id === segmentId);
  }

  /** Ends writing to this segment: if it is the active one, the log continues in the next. Throws DISKFULL, IO. */
  seal(segmentId: number): void {
    this.#check();
    if (this.#active.id === segmentId) this.#rotate(0);
  }

  /**
   * Before `close`: continues in a short segment, if there is room. A start reads the last segment whole, but of a
   * sealed one only the hint. Throws IO.
   */
  endInShortSegment(): void {
    this.#check();
    try {
      if (this.#upkeep.beginEnd(this.#active, this.#writtenBytes) && this.writable) this.#rotate(0);
    } catch (failure) {
      if (!isDiskFull(failure)) throw failure;
    }
  }

  /** All entries up to this one are applied, so sealed segments below it may get hints. */
  noteApplied(index: LogIndex): void {
    this.#upkeep.noteApplied(index);
  }

  /** Does one bounded piece of background work. True if there is more. `isBusy`: only urgent work. */
  backgroundStep(isBusy: boolean): boolean {
    this.#check();
    return this.#upkeep.step(this.#active, this.#syncedPosition, isBusy);
  }

  /** Whether released segments are kept for reuse. */
  get hasSpares(): boolean {
    return this.#upkeep.spares.count > 0;
  }

  /** Deletes one of them. False if there is none. Throws IO. */
  dropSpare(): boolean {
    return this.#upkeep.dropSpare();
  }

  /** Sealed and durable segments, oldest first. The next `backgroundStep` may delete them. */
  get sealedSegments(): readonly Segment[] {
    return this.#segments.filter(
      (segment) =>
        segment !== this.#active && segment.header.basePosition + segment.groups.endOffset <= this.#syncedPosition,
    );
  }

  /** The quarantined segments. A repair has to restore their live entries. */
  get damagedSegments(): readonly Segment[] {
    return this.#segments.filter(({ isDamaged }) => isDamaged);
  }

  /** The entry after the last damaged segment whose entries are all below `limit`; 0 if there is none. */
  behindDamage(limit: LogIndex): number {
    let behind = 0;
    for (const { entries, isDamaged } of this.#segments) {
      if (isDamaged && entries.count > 0 && entries.lastIndex < limit) behind = Math.max(behind, entries.lastIndex + 1);
    }
    return behind;
  }

  /** Marks a sealed segment as damaged. Its entries can still be read, each verified, but it gets no hint any more. */
  quarantine(segment: Segment): void {
    segment.isDamaged = true;
    this.#upkeep.noteDamaged(segment);
  }

  stats(): LogStats {
    let segmentBytes = 0;
    for (const { header } of this.#segments) segmentBytes += header.segmentBytes;
    return {
      segmentCount: this.#segments.length,
      segmentBytes,
      syncCount: this.#syncCount,
      groupCount: this.#groupCount,
      writtenBytes: this.#writtenBytes,
    };
  }

  /** Closes its files. Staged entries are lost, and syncs in progress are not reported any more. */
  close(): void {
    this.#closed = true;
    this.#upkeep.close();
    this.#reader.release(null);
    for (const file of this.#sealedFiles.values()) file.close();
    this.#file.close();
  }

  /** Offset of the next group in the active segment: after a sync it begins a new block. */
  get #startOffset(): number {
    const { endOffset } = this.#active.groups;
    return this.#isInsecure ? endOffset : blockBehind(endOffset);
  }

  get #writePosition(): LogPosition {
    return logPosition(this.#active.header.basePosition + this.#active.groups.endOffset);
  }

  #check(): void {
    if (this.#failure !== null) throw this.#failure;
    assert(!this.#closed, "a closed log is not used");
  }

  #stage(entry: Uint8Array): void {
    const ordinal = this.#buffer.entryCount;
    this.#buffer.add(entry);
    const index = this.#buffer.indexes[ordinal]!;
    const entryTerm = this.#buffer.terms[ordinal]!;
    const follows = index === this.#lastIndex + 1;
    assert(follows || (index >= this.#entries.firstIndex && index <= this.#lastIndex), "entries leave no gap");
    assert(!follows || entryTerm >= this.#lastTerm, "terms never fall along the log");
    if (ordinal === 0) this.#stagedPreviousTerm = follows ? this.#lastTerm : (this.#entries.termAt(index - 1) ?? 0);
    this.#lastIndex = index;
    this.#lastTerm = entryTerm;
  }

  #nextHeader(commitIndex: number): GroupHeader {
    const header = this.#header;
    header.segmentId = this.#active.id;
    header.groupNumber = this.#nextGroup;
    header.syncedThrough = this.#syncedPosition;
    header.commitIndex = commitIndex;
    header.previousTerm = this.hasStaged ? this.#stagedPreviousTerm : this.#lastTerm;
    return header;
  }

  #noteWritten(segment: Segment, start: number, groupBytes: number, commitIndex: number, isSync: boolean): void {
    const { indexes, terms, offsets, byteCounts, checksums, entryCount } = this.#buffer;
    const { groups } = segment;
    for (let i = 0; i < entryCount; i++) {
      const offset = start + offsets[i]!;
      this.#entries.append(
        segment.entries,
        indexes[i]!,
        terms[i]!,
        offset,
        byteCounts[i]!,
        checksums[i]!,
        this.#stagedPreviousTerm,
      );
    }
    if (groups.groupCount === 0) groups.firstGroup = this.#nextGroup;
    groups.groupCount += 1;
    groups.endOffset = start + groupBytes;
    groups.commitIndex = Math.max(groups.commitIndex, commitIndex);
    this.#commitIndex = Math.max(this.#commitIndex, commitIndex);
    this.#provenPosition = logPosition(this.#header.syncedThrough);
    if (entryCount > 0) this.#entriesEnd = this.#writePosition;
    this.#nextGroup += 1;
    this.#groupCount += 1;
    this.#writtenBytes += groupBytes;
    if (isSync) this.#syncCount += 1;
    if (isSync) segment.syncCount += 1;
    this.#buffer.reset();
  }

  #nowMs(): number {
    return this.times?.clock.monotonicMs() ?? 0;
  }

  #syncFile(): void {
    const begunMs = this.#nowMs();
    try {
      this.#file.sync();
      this.times?.syncs.add(this.#nowMs() - begunMs, 1);
    } catch (failure) {
      this.#fail(failure);
      throw failure;
    }
  }

  /** A write that found no room has acknowledged nothing and may be repeated. */
  #refuseIfFull(failure: unknown, offset: number): void {
    if (!isDiskFull(failure)) return;
    this.#tornOffset = offset;
    this.#upkeep.noteWrite(false);
    throw failure;
  }

  /** Overwrites a partly written group, which could otherwise be taken for a valid one. Throws DISKFULL, IO. */
  #clearTorn(): void {
    const offset = this.#tornOffset;
    if (offset === 0) return;
    try {
      this.#file.write(new Uint8Array(blockBehind(offset + 1) - offset), offset);
    } catch (failure) {
      this.#refuseIfFull(failure, offset);
      this.#fail(failure);
      throw failure;
    }
    this.#syncFile();
    this.#tornOffset = 0;
  }

  /** Seals the active segment and continues in the next. */
  #rotate(groupBytes: number): void {
    this.#clearTorn();
    // A sync of the next segment's file does not cover this one.
    this.secure();
    const made = this.#upkeep.takeNext(this.#active, groupBytes);
    if (this.#syncs.holds(this.#active)) this.#sealedFiles.set(this.#active, this.#file);
    else this.#file.close();
    const groups = { firstGroup: 0, groupCount: 0, endOffset: SEGMENT_HEADER_BYTES, commitIndex: 0 };
    const checksum = segmentChecksum(made.block);
    const content = { groups, entries: new SegmentEntries(), hasHint: false };
    this.#active = new Segment(this.#directory, made.header, checksum, content);
    this.#active.isRecyclable = true;
    this.#file = made.file;
    this.#segments.push(this.#active);
  }

  #syncEnded(pending: PendingSync, failure: EnvelopeError | null): void {
    if (this.#closed || this.#failure !== null) return;
    if (pending.isSync) this.times?.syncs.add(this.#nowMs() - pending.writtenMs, 1);
    if (failure === null) this.#syncs.complete(pending);
    else this.#fail(failure);
  }

  #delivered(pending: PendingSync): void {
    if (pending.isSync || pending.endPosition <= this.#securedPosition) this.#syncedPosition = pending.endPosition;
    const sealed = this.#sealedFiles.get(pending.segment);
    if (sealed === undefined || this.#syncs.holds(pending.segment)) return;
    sealed.close();
    this.#sealedFiles.delete(pending.segment);
  }

  /** Ends this log: the disk's content after the last reported sync is unknown. */
  #fail(failure: unknown): void {
    if (!(failure instanceof EnvelopeError)) {
      this.#failure = new EnvelopeError("IO", `the log in ${this.#directory} was left in the middle of a write`);
      throw failure;
    }
    this.#failure = failure;
    this.#syncs.fail(failure);
  }

  /** Reads the entries of one span; returns how many. */
  #readSpan(index: number, bytesMax: number, into: Uint8Array[]): number {
    const entries = this.#entries.segmentOf(index);
    return this.#reader.readSpan(this.#segmentWith(entries), index - entries.firstIndex, bytesMax, into);
  }

  #segmentWith(entries: SegmentEntries): Segment {
    const segment = this.#segments.findLast((candidate) => candidate.entries === entries);
    assert(segment !== undefined, "every live entry lies in a segment of the log");
    return segment;
  }
}
