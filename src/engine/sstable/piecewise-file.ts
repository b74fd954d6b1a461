/**
 * Reads a file from start to end past the page cache. It requests larger pieces from the disk, as the kernel would do.
 * One thread; the caller owns the file.
 */
import { EMPTY_BYTES } from "../../core/bytes/bytes.ts";
import type { DiskFile } from "../../env/disk.ts";
import { PIECE_BYTES_MAX } from "./read-ahead.ts";

/** The part of a file's interface that readers need. */
export type ReadableFile = Pick<DiskFile, "path" | "size" | "read">;

export class PiecewiseFile implements ReadableFile {
  readonly path: string;
  readonly #file: DiskFile;
  readonly #buffer = new Uint8Array(PIECE_BYTES_MAX);
  /** The last piece read, and its offset in the file. */
  #piece: Uint8Array = EMPTY_BYTES;
  #start = 0;

  constructor(file: DiskFile) {
    this.path = file.path;
    this.#file = file;
  }

  size(): number {
    return this.#file.size();
  }

  read(into: Uint8Array, position: number): number {
    if (into.length > PIECE_BYTES_MAX) return this.#file.read(into, position);
    if (position < this.#start || position + into.length > this.#start + this.#piece.length) {
      this.#piece = EMPTY_BYTES;
      const byteCount = this.#file.read(this.#buffer, position);
      this.#piece = this.#buffer.subarray(0, byteCount);
      this.#start = position;
    }
    const offset = position - this.#start;
    const found = this.#piece.subarray(offset, offset + into.length);
    into.set(found);
    return found.length;
  }
}
