/** Computes the CRC-32 of a whole file, in bounded pieces. The thread that has created it. */
import { crc32 } from "../../core/bytes/crc32.ts";
import type { Disk, DiskFile } from "../../env/disk.ts";

const PIECE_BYTES = 256 * 1024;

export class FileChecksum {
  readonly #file: DiskFile;
  readonly #buffer: Uint8Array;
  /** Bytes read so far. */
  byteCount = 0;
  /** Checksum of the bytes read so far. */
  checksum = 0;

  /** `pieceBytes` limits the bytes of a step. Throws MISSING_FILE, IO. */
  constructor(disk: Disk, path: string, pieceBytes: number) {
    this.#file = disk.open(path, "read");
    this.#buffer = new Uint8Array(Math.min(pieceBytes, PIECE_BYTES));
  }

  /** Reads a piece. False at the end of the file. Throws IO. */
  step(): boolean {
    const count = this.#file.read(this.#buffer, this.byteCount);
    if (count > 0) this.checksum = crc32(this.#buffer.subarray(0, count), this.checksum);
    this.byteCount += count;
    return count === this.#buffer.length;
  }

  close(): void {
    this.#file.close();
  }
}
