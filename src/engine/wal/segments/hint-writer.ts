/**
 * Writes the hint of a sealed segment whose entries are all applied, in bounded steps between the shard's other work.
 * `hint-builder.ts` builds the content. The file gets its name after it has been written and synced completely. The
 * shard's thread only.
 */
import { concatBytes } from "../../../core/bytes/bytes.ts";
import type { Disk, DiskFile } from "../../../env/disk.ts";
import { HintBuilder } from "./hint-builder.ts";
import { hintPath, unfinishedPath } from "../log-files.ts";
import type { Segment } from "./segment.ts";
import type { SegmentReader } from "./segment-reader.ts";

const PIECE_BYTES = 1024 * 1024;

export class HintWriter {
  readonly segment: Segment;
  readonly #disk: Disk;
  readonly #directory: string;
  readonly #builder: HintBuilder;
  readonly #path: string;
  /** The rest of the finished hint, and how much is on disk; null while entries are still being read. */
  #output: { pieces: Uint8Array[]; file: DiskFile; writtenBytes: number } | null = null;

  /** `previousTerm` is the term of the entry before the segment's first live one. */
  constructor(disk: Disk, directory: string, reader: SegmentReader, segment: Segment, previousTerm: number) {
    this.#disk = disk;
    this.#directory = directory;
    this.#builder = new HintBuilder(reader, segment, previousTerm);
    this.segment = segment;
    this.#path = hintPath(directory, segment.id);
  }

  /** Processes at most about a megabyte. True if there is more to do. */
  step(): boolean {
    if (this.#builder.step()) return true;
    this.#output ??= { pieces: this.#builder.encode(), file: this.#create(), writtenBytes: 0 };
    const { pieces, file, writtenBytes } = this.#output;
    const bytes = takeFront(pieces, PIECE_BYTES);
    file.write(bytes, writtenBytes);
    file.sync();
    this.#output.writtenBytes += bytes.length;
    if (pieces.length > 0) return true;

    this.#output = null;
    file.close();
    this.#disk.rename(unfinishedPath(this.#path), this.#path);
    this.#disk.syncDirectory(this.#directory);
    this.segment.hasHint = true;
    return false;
  }

  /** Stops without removing the unfinished file; the next start removes it. */
  close(): void {
    this.#output?.file.close();
  }

  /** Stops and removes the unfinished file. */
  abandon(): void {
    if (this.#output === null) return;
    this.#output.file.close();
    this.#disk.remove(unfinishedPath(this.#path));
    this.#output = null;
  }

  #create(): DiskFile {
    const unfinished = unfinishedPath(this.#path);
    if (this.#disk.exists(unfinished)) this.#disk.remove(unfinished);
    return this.#disk.open(unfinished, "create");
  }
}

/** Removes up to `bytesMax` bytes from the start of the pieces. */
function takeFront(pieces: Uint8Array[], bytesMax: number): Uint8Array {
  const taken: Uint8Array[] = [];
  for (let left = bytesMax; left > 0 && pieces.length > 0; ) {
    const piece = pieces.shift()!;
    if (piece.length > left) pieces.unshift(piece.subarray(left));
    taken.push(piece.subarray(0, left));
    left -= piece.length;
  }
  return concatBytes(taken);
}
