/**
 * Finds the entries that are left in the log of a damaged shard. Entries carry their indexes, so damage costs nothing
 * if the indexes continue after it, or if the tables have the missing entries. Entries that a recovery has declared
 * void need no rule either: later entries replace them. Memory: the place of each group, and one group.
 */
import { viewOf } from "../../core/bytes/bytes.ts";
import { corruption, EnvelopeError } from "../../core/errors.ts";
import type { DiskFile } from "../../env/disk.ts";
import { segmentPath, sortLogFiles } from "../../engine/wal/log-files.ts";
import { type SegmentPart, walkSegment } from "../../engine/wal/segments/segment-walk.ts";
import { CommandReader } from "../../record/command-format.ts";
import {
  decodeEntries,
  decodeEntryHeader,
  ENTRY_HEADER_BYTES,
  EntryKind,
  entryIndex,
  entryKind,
} from "../../record/entry-format.ts";
import { blockBehind, GROUP_HEADER_BYTES } from "../../engine/wal/group-format.ts";
import {
  decodeSegmentHeader,
  possibleSeeds,
  SEGMENT_HEADER_BYTES,
  segmentChecksum,
} from "../../engine/wal/segment-format.ts";
import { readRange } from "../../engine/sstable/table-file.ts";
import { decoded, withFile } from "../verify/check.ts";
import { isSuspect } from "../verify/verify-log.ts";
import { readable } from "./old-table.ts";
import type { OldShard } from "./old-tables.ts";

/** Consecutive entries in a segment. Those after `last` have been replaced. */
interface Piece {
  readonly path: string;
  readonly offset: number;
  readonly byteCount: number;
  readonly first: number;
  last: number;
}

export class OldLog {
  /** Why entries may be missing after the last one that `commands` has yielded; null if none are. */
  loss: string | null = null;
  readonly #old: OldShard;
  readonly #pieces: Piece[] = [];
  /** The entry after which the log begins, if it follows a snapshot. */
  origin = 0;

  constructor(old: OldShard) {
    this.#old = old;
    const { disk, directory } = old;
    const { segments, hints } = sortLogFiles(disk.list(directory));
    for (const id of segments) {
      const scan = (): void => withFile(disk, segmentPath(directory, id), (file) => this.#scan(file, id));
      readable(scan, (damage) => this.#damaged(damage));
    }
    const newest = segments.at(-1) ?? 0;
    if (newest === 0 || hints.some((id) => id >= newest)) this.loss = `the newest segment in ${directory} is missing`;
    else if (!this.#pieces.some(({ path }) => path === segmentPath(directory, newest)))
      this.#checkSegmentsBefore(segments);
  }

  /** The index of the first entry; infinite if there is none. */
  get firstIndex(): number {
    return this.#pieces[0]?.first ?? Number.POSITIVE_INFINITY;
  }

  get lastIndex(): number {
    return this.#pieces.at(-1)?.last ?? this.origin;
  }

  /**
   * The commands after this entry, or all if it is null, up to the first missing entry. The reader is reused. Entries
   * that are not known to be committed count too, because one of them may be an acknowledged write.
   */
  *commands(after: number | null): Generator<CommandReader> {
    let next = after === null ? this.firstIndex : after + 1;
    for (const piece of this.#pieces) {
      const { first, last } = piece;
      if (last < next) continue;
      if (first > next) {
        this.loss = `the log lacks ${first - 1 === next ? `entry ${next}` : `the entries ${next} to ${first - 1}`}`;
        return;
      }
      yield* this.#commandsIn(piece, next);
      next = last + 1;
    }
  }

  /** Like `commands`, but it continues after missing entries. */
  *legibleCommands(after: number | null): Generator<CommandReader> {
    const next = (after ?? 0) + 1;
    for (const piece of this.#pieces) if (piece.last >= next) yield* this.#commandsIn(piece, next);
  }

  *#commandsIn({ path, offset, byteCount, last }: Piece, from: number): Generator<CommandReader> {
    const command = new CommandReader();
    const bytes = withFile(this.#old.disk, path, (file) => readRange(file, offset, byteCount));
    for (const entry of decoded(decodeEntries(bytes, path))) {
      const index = entryIndex(entry);
      if (index < from || index > last || entryKind(viewOf(entry)) !== EntryKind.commands) continue;
      command.over(entry);
      for (let at = ENTRY_HEADER_BYTES; at < entry.length; ) {
        at = command.read(at, entry.length);
        yield command;
      }
    }
  }

  /** A segment that is missing after the last entry has left no other trace than its number. */
  #checkSegmentsBefore(segments: readonly number[]): void {
    const { directory } = this.#old;
    const last = segments.findIndex((id) => segmentPath(directory, id) === this.#pieces.at(-1)?.path);
    const before = segments.slice(Math.max(0, last), -1).find((id) => !segments.includes(id + 1));
    if (before !== undefined) this.loss ??= `${segmentPath(directory, before + 1)} is missing`;
  }

  #scan(file: DiskFile, segmentId: number): void {
    const block = readRange(file, 0, SEGMENT_HEADER_BYTES);
    const header = readable(
      () => decoded(decodeSegmentHeader(block, file.path)),
      (damage) => this.#damaged(damage),
    );
    const segment = header ?? { segmentId, segmentBytes: file.size(), isRecycled: false, originIndex: 0 };
    const hasGroups = (seed: number): boolean => walkSegment(file, segment, seed).some(({ kind }) => kind === "group");
    const seed = header === null ? possibleSeeds(block).find(hasGroups) : segmentChecksum(block);
    if (seed === undefined) return;
    this.origin = Math.max(this.origin, segment.originIndex);
    for (const part of walkSegment(file, segment, seed)) {
      if (part.kind === "group") this.#add(file.path, part.group.entries);
      else if (isSuspect(part, segment)) this.#searchDamaged(file, part);
    }
    if (file.size() < segment.segmentBytes) this.#damaged(corruption(file.path, file.size(), "a segment cut short"));
  }

  /** Entries have their own checksums, so those before the damage in a group are sound. */
  #searchDamaged(file: DiskFile, part: Exclude<SegmentPart, { kind: "group" }>): void {
    const end = Math.min(file.size(), blockBehind(part.kind === "end" ? part.dirtyEnd : part.end));
    const bytes = readRange(file, part.offset, Math.max(0, end - part.offset));
    // A group begins where the last one ends, or in the next block.
    for (const start of new Set([0, blockBehind(part.offset) - part.offset])) {
      for (let at = start + GROUP_HEADER_BYTES; ; ) {
        const entry = decodeEntryHeader(bytes, viewOf(bytes), at, bytes.length, file.path);
        if (entry instanceof EnvelopeError || entry.index !== (this.#pieces.at(-1)?.last ?? 0) + 1) break;
        if (decodeEntries(bytes.subarray(at, at + entry.entryBytes), file.path) instanceof EnvelopeError) break;
        this.#add(file.path, [{ index: entry.index, offset: part.offset + at, byteCount: entry.entryBytes }]);
        at += entry.entryBytes;
      }
    }
    this.#damaged(corruption(file.path, part.offset, `a torn or damaged group (${part.why})`));
  }

  #add(path: string, entries: readonly { index: number; offset: number; byteCount: number }[]): void {
    const pieces = this.#pieces;
    for (const [at, { index, offset, byteCount }] of entries.entries()) {
      while ((pieces.at(-1)?.first ?? 0) >= index) pieces.pop();
      const before = pieces.at(-1);
      if (before !== undefined && at > 0 && entries[at - 1]!.index === index - 1)
        pieces[pieces.length - 1] = { ...before, byteCount: before.byteCount + byteCount, last: index };
      else {
        if (before !== undefined) before.last = Math.min(before.last, index - 1);
        pieces.push({ path, offset, byteCount, first: index, last: index });
      }
      this.loss = null;
    }
  }

  #damaged(damage: EnvelopeError): void {
    this.#old.report.noteDamage(damage);
    this.loss ??= damage.message;
  }
}
