/**
 * Makes a segment in advance and fills it with zeros, because a sync over blocks that already hold data costs half of
 * one that has to allocate them. The file grows under a temporary name, in bounded pieces, synced at intervals so that
 * no sync takes long. Header and name come last, so a segment is either complete or missing. A reused segment file
 * needs no zeros. The shard's thread only.
 */
import { EnvelopeError, isDiskFull } from "../../../core/errors.ts";
import type { Disk, DiskFile } from "../../../env/disk.ts";
import { blockBehind, LOG_BLOCK_BYTES } from "../group-format.ts";
import { encodeSegmentHeader, SEGMENT_HEADER_BYTES, type SegmentHeader } from "../segment-format.ts";
import { segmentPath, unfinishedPath } from "../log-files.ts";

const FIRST_SEGMENT_BYTES = 256 * 1024;
/** Bytes of one background step. */
const ZERO_PIECE_BYTES = 128 * 1024;
/** Bytes between two syncs. Writeback begins earlier, so a sync usually waits only for the last pieces. */
const UNSYNCED_BYTES_MAX = 32 * ZERO_PIECE_BYTES;
/**
 * Bytes of one write. Linux 6.18 gives ext4 page cache folios as large as the write, and visits all blocks of a folio
 * at each later write into it. After writes of 1 MiB a group of 320 bytes takes 2.1 µs, after these 0.9.
 */
const ZEROS = new Uint8Array(64 * 1024);

/**
 * The least room for new groups in a short segment, if that much is free. Otherwise it gets a share of the free space.
 */
const LEAST_ROOM_BYTES = 8 * 1024;
const SHORT_SHARE = 1 / 8;

/** A new segment that has its name: its header block and its file, open for writing. */
export interface MadeSegment {
  readonly header: SegmentHeader;
  readonly block: Uint8Array;
  readonly file: DiskFile;
}

interface PreparedFile {
  readonly disk: Disk;
  readonly directory: string;
  readonly path: string;
  readonly file: DiskFile;
}

export class SegmentPreparation {
  readonly #prepared: PreparedFile;
  #filledBytes: number;
  #isOpen = true;
  readonly segmentBytes: number;
  /** Whether the file may hold groups of its former use instead of zeros. */
  readonly isRecycled: boolean;

  private constructor(prepared: PreparedFile, filled: number, bytes: number, isRecycled: boolean) {
    this.#prepared = prepared;
    this.#filledBytes = filled;
    this.segmentBytes = bytes;
    this.isRecycled = isRecycled;
  }

  /** Begins the segment `id` of `segmentBytes`. */
  static begin(disk: Disk, directory: string, id: number, segmentBytes: number): SegmentPreparation {
    const path = segmentPath(directory, id);
    const unfinished = unfinishedPath(path);
    if (disk.exists(unfinished)) disk.remove(unfinished);
    const file = disk.open(unfinished, "create");
    return new SegmentPreparation({ disk, directory, path, file }, 0, segmentBytes, false);
  }

  /**
   * Turns a segment that was made in advance and never used back into an incomplete one, which becomes segment `id`.
   */
  static reuse(disk: Disk, directory: string, unused: SegmentHeader, id: number): SegmentPreparation {
    const { segmentId, segmentBytes, isRecycled } = unused;
    const path = segmentPath(directory, id);
    const unfinished = unfinishedPath(path);
    disk.rename(segmentPath(directory, segmentId), unfinished);
    // The file must not be written while the disk could still have it under its old name.
    disk.syncDirectory(directory);
    const file = disk.open(unfinished, "write");
    return new SegmentPreparation({ disk, directory, path, file }, segmentBytes, segmentBytes, isRecycled);
  }

  /** Reuses a file of this length under its temporary name. A former segment has written all of its bytes. */
  static recycle(disk: Disk, directory: string, spare: string, id: number, segmentBytes: number): SegmentPreparation {
    const path = segmentPath(directory, id);
    disk.rename(spare, unfinishedPath(path));
    const file = disk.open(unfinishedPath(path), "write");
    return new SegmentPreparation({ disk, directory, path, file }, segmentBytes, segmentBytes, true);
  }

  get isFilled(): boolean {
    return this.#filledBytes === this.segmentBytes;
  }

  /** Reserves the space instead of writing zeros, if the file system can. Each sync then has to record its blocks. */
  allocate(): void {
    if (this.#prepared.file.allocate?.(this.segmentBytes) === true) this.#filledBytes = this.segmentBytes;
  }

  /** Writes one piece of zeros; background work also syncs at intervals. */
  fillPiece(sync: boolean): void {
    const byteCount = Math.min(ZERO_PIECE_BYTES, this.segmentBytes - this.#filledBytes);
    for (const end = this.#filledBytes + byteCount; this.#filledBytes < end; ) {
      const zeros = ZEROS.subarray(0, Math.min(ZEROS.length, end - this.#filledBytes));
      this.#prepared.file.write(zeros, this.#filledBytes);
      this.#filledBytes += zeros.length;
    }
    if (sync && this.#filledBytes % UNSYNCED_BYTES_MAX === 0) this.#prepared.file.sync();
    else this.#prepared.file.startWriteback?.(this.#filledBytes);
  }

  /** Writes all remaining zeros. */
  fill(): void {
    while (!this.isFilled) this.fillPiece(false);
  }

  /** Writes bytes after the header block, before the segment has its name. */
  write(bytes: Uint8Array, offset: number): void {
    this.#prepared.file.write(bytes, offset);
  }

  /**
   * Writes the header, makes the file durable and gives it its name. Throws DISKFULL only if the file does not have its
   * name yet.
   */
  finish(header: SegmentHeader, isDirect: boolean): MadeSegment {
    const block = encodeSegmentHeader(header);
    this.#prepared.file.write(block, 0);
    this.#prepared.file.sync();
    this.close();
    this.#prepared.disk.rename(unfinishedPath(this.#prepared.path), this.#prepared.path);
    try {
      this.#prepared.disk.syncDirectory(this.#prepared.directory);
      return { header, block, file: this.#prepared.disk.open(this.#prepared.path, isDirect ? "writeDirect" : "write") };
    } catch (failure) {
      // The file may have its name for good, so it can be neither removed nor begun again.
      if (!isDiskFull(failure)) throw failure;
      throw new EnvelopeError("IO", failure.message);
    }
  }

  /** Stops without removing the unfinished file; the next start removes it. */
  close(): void {
    if (this.#isOpen) this.#prepared.file.close();
    this.#isOpen = false;
  }

  /** Removes a segment that could not be completed. */
  abandon(): void {
    this.close();
    this.#prepared.disk.remove(unfinishedPath(this.#prepared.path));
  }
}

/**
 * Length of the segment after one of `previousBytes` (0: there is none). A log begins small and doubles its segments up
 * to the usual length, so that a directory grows with its data. The next segment is still made while the present one is
 * filled.
 */
export function grownSegmentBytes(previousBytes: number, segmentBytes: number): number {
  return Math.min(segmentBytes, Math.max(FIRST_SEGMENT_BYTES, 2 * previousBytes));
}

/** Bytes of a segment that has to hold a group of `groupBytes`. */
export function segmentBytesFor(groupBytes: number, segmentBytes: number): number {
  return Math.max(segmentBytes, SEGMENT_HEADER_BYTES + groupBytes);
}

/**
 * Length of a segment on a disk without room for one of the usual length beside its reserve. It takes a small part of
 * the free space, because the node's other shards, their hard states and flushes need some too.
 */
export function shortSegmentBytes(contentBytes: number, freeBytes: number): number {
  const leastBytes = blockBehind(SEGMENT_HEADER_BYTES + contentBytes);
  // On a copy-on-write file system the first groups need space again.
  const leftBytes = Math.max(0, freeBytes - leastBytes - 2 * LOG_BLOCK_BYTES);
  const roomBytes = Math.min(leftBytes, Math.max(LEAST_ROOM_BYTES, freeBytes * SHORT_SHARE));
  return leastBytes + Math.floor(roomBytes / LOG_BLOCK_BYTES) * LOG_BLOCK_BYTES;
}
