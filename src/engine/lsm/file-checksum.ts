/**
 * Computes the checksums of a whole file while someone reads it from start to end, so that verifying its content needs
 * no second read. Bytes that are read again, or far ahead, are not counted. The thread that has created it.
 */
import { crc32 } from "../../core/bytes/crc32.ts";
import type { ReadableFile } from "../sstable/piecewise-file.ts";
import { DIGEST_BYTES, type SnapshotFile } from "./snapshot-format.ts";

const PIECE_BYTES_MAX = 256 * 1024;

type FileSums = Omit<SnapshotFile, "name">;

export class FileChecksum implements ReadableFile {
  readonly path: string;
  readonly #file: ReadableFile;
  readonly #hash = new Bun.CryptoHasher("sha256");
  readonly #gapBytesMax: number;
  #byteCount = 0;
  #checksum = 0;

  /** The reader may skip up to `gapBytesMax` bytes of padding at a time. The caller owns the file. */
  constructor(file: ReadableFile, gapBytesMax = 0) {
    this.path = file.path;
    this.#file = file;
    this.#gapBytesMax = gapBytesMax;
  }

  size(): number {
    return this.#file.size();
  }

  read(into: Uint8Array, position: number): number {
    const gapBytes = position - this.#byteCount;
    if (gapBytes > 0 && gapBytes <= this.#gapBytesMax) this.read(new Uint8Array(gapBytes), this.#byteCount);
    const count = this.#file.read(into, position);
    if (position > this.#byteCount || position + count <= this.#byteCount) return count;
    const fresh = into.subarray(this.#byteCount - position, count);
    this.#checksum = crc32(fresh, this.#checksum);
    this.#hash.update(fresh);
    this.#byteCount += fresh.length;
    return count;
  }

  /** Reads the rest of the file, and yields the bytes of each piece. Throws IO. */
  *finish(pieceBytes: number): Generator<number, FileSums> {
    const restBytes = Math.max(0, this.size() - this.#byteCount);
    const piece = new Uint8Array(Math.min(pieceBytes, PIECE_BYTES_MAX, restBytes + 1));
    for (let count = piece.length; count === piece.length; ) {
      count = this.read(piece, this.#byteCount);
      yield count;
    }
    const digest = this.#hash.digest("hex").slice(0, 2 * DIGEST_BYTES);
    return { byteCount: this.#byteCount, checksum: this.#checksum, digest };
  }
}
