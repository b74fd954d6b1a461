/**
 * An open encrypted file (encrypted-file-format.ts), with the positions and lengths of its content.
 *
 * A write changes only the blocks of 16 bytes that it touches. A block lies within one sector, so after a power cut it
 * is the old one or the new one, and both have the bytes that were synced before. The log writes at multiples of 64
 * bytes, so it never shares a block with earlier data, even if a write stops at any byte. A file has one writer.
 */
import type { EnvelopeError } from "../../core/errors.ts";
import type { DiskFile } from "../disk.ts";
import { contentBytes, FILE_HEADER_BYTES, storedBytes } from "./encrypted-file-format.ts";
import { CIPHER_BLOCK_BYTES as BLOCK_BYTES, type Xts } from "./xts.ts";

/** Bytes of one read or write of the stored file. */
const PIECE_BYTES = 1024 * 1024;
/** Shared by the files of a thread, and allocated at the first use. */
let scratch: Uint8Array | null = null;

export class EncryptedFile implements DiskFile {
  readonly path: string;
  readonly #file: DiskFile;
  readonly #findCipher: () => Xts;
  #found: Xts | null = null;
  /** The length of the content after the last successful write; -1 before the first write. */
  #size = -1;
  /** The stored file is not longer than this. A failed write may have left some of its bytes. */
  #storedBytesMax = 0;
  /** The incomplete last block, if known. A failed write may tear the stored one, and its repetition needs it. */
  #tail: Uint8Array | null = null;

  /** The cipher is asked for at its first use, so an unreadable header fails a read, as any bad sector does. */
  constructor(file: DiskFile, findCipher: () => Xts) {
    this.path = file.path;
    this.#file = file;
    this.#findCipher = findCipher;
  }

  size(): number {
    return contentBytes(this.#file.size());
  }

  read(into: Uint8Array, position: number): number {
    let done = 0;
    while (done < into.length) {
      const start = blockStart(position + done);
      const end = Math.min(position + into.length, start + PIECE_BYTES);
      // One more block shows whether the last wanted one is padded.
      const stored = room(blockEnd(end) - start + BLOCK_BYTES);
      const fileEnd = FILE_HEADER_BYTES + start + this.#file.read(stored, FILE_HEADER_BYTES + start);
      const found = Math.min(end, contentBytes(fileEnd));
      if (found <= position + done) break;
      this.#cipher().decrypt(new Int32Array(stored.buffer, 0, (blockEnd(found) - start) / 4), start);
      into.set(stored.subarray(position + done - start, found - start), done);
      done = found - position;
      if (found < end) break;
    }
    return done;
  }

  willNeed(start: number, end: number): void {
    if (this.#found === null) this.#file.willNeed?.(0, FILE_HEADER_BYTES);
    this.#file.willNeed?.(FILE_HEADER_BYTES + blockStart(start), FILE_HEADER_BYTES + blockEnd(end) + BLOCK_BYTES);
  }

  write(bytes: Uint8Array, position: number): void {
    this.#beginWriting();
    for (let done = 0; done < bytes.length; ) {
      const count = Math.min(bytes.length - done, PIECE_BYTES - ((position + done) % BLOCK_BYTES));
      this.#writePiece(bytes.subarray(done, done + count), position + done);
      done += count;
    }
  }

  truncate(byteCount: number): void {
    this.#beginWriting();
    if (byteCount >= this.#size) return this.write(new Uint8Array(byteCount - this.#size), this.#size);
    const start = blockStart(byteCount);
    const kept = this.#block(start).slice(0, byteCount - start);
    this.#size = start;
    this.#tail = null;
    this.#writePiece(kept, start);
  }

  sync(): void {
    this.#file.sync();
  }

  beginSync(done: (failure: EnvelopeError | null) => void): void {
    this.#file.beginSync(done);
  }

  startWriteback(end: number): void {
    this.#file.startWriteback?.(FILE_HEADER_BYTES + blockStart(end));
  }

  close(): void {
    this.#file.close();
  }

  #cipher(): Xts {
    this.#found ??= this.#findCipher();
    return this.#found;
  }

  #beginWriting(): void {
    if (this.#size >= 0) return;
    this.#storedBytesMax = this.#file.size();
    this.#size = contentBytes(this.#storedBytesMax);
  }

  #writePiece(bytes: Uint8Array, position: number): void {
    const end = position + bytes.length;
    const start = blockStart(position);
    const blockBytes = blockEnd(end) - start;
    const size = Math.max(this.#size, end);
    // These may read, so they come before the shared memory is filled.
    const first = position > start ? this.#block(start) : null;
    const last = end > blockStart(end) ? this.#block(blockStart(end)) : null;
    const stored = room(end === size ? storedBytes(size) - FILE_HEADER_BYTES - start : blockBytes);
    if (first !== null) stored.set(first);
    if (last !== null) stored.set(last, blockBytes - BLOCK_BYTES);
    stored.set(bytes, position - start);
    stored.fill(0, blockBytes);
    const tail = blockEnd(end) > size ? stored.slice(blockBytes - BLOCK_BYTES, blockBytes) : null;
    this.#cipher().encrypt(new Int32Array(stored.buffer, 0, blockBytes / 4), start);
    this.#storedBytesMax = Math.max(this.#storedBytesMax, storedBytes(size));
    this.#file.write(stored, FILE_HEADER_BYTES + start);
    // The file shrinks when its last block becomes complete.
    if (this.#storedBytesMax > storedBytes(size)) this.#file.truncate(storedBytes(size));
    this.#storedBytesMax = storedBytes(size);
    this.#size = size;
    if (tail !== null || end === size) this.#tail = tail;
  }

  /** The present content of a block, with zeros after the end of the file. */
  #block(start: number): Uint8Array {
    const isLast = start === blockStart(this.#size);
    if (isLast && this.#tail !== null) return this.#tail;
    const block = new Uint8Array(BLOCK_BYTES);
    if (start < this.#size) this.read(block.subarray(0, this.#size - start), start);
    if (isLast) this.#tail = block;
    return block;
  }
}

function room(byteCount: number): Uint8Array {
  scratch ??= new Uint8Array(PIECE_BYTES + 2 * BLOCK_BYTES);
  return scratch.subarray(0, byteCount);
}

function blockStart(position: number): number {
  return position - (position % BLOCK_BYTES);
}

function blockEnd(position: number): number {
  return blockStart(position + BLOCK_BYTES - 1);
}
