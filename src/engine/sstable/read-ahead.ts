/**
 * The blocks that one scan has read in advance: adjacent blocks of one table. A scan reads its first block alone,
 * because it may be the only one. While it continues from block to block, in either direction, each read is twice as
 * long as the last. Two buffers alternate, so that the value just visited stays valid when the next block is loaded.
 * One thread.
 */
import { EMPTY_BYTES } from "../../core/bytes/bytes.ts";
import type { StoredTable } from "./stored-block.ts";

/** Bytes of the second read of a scan, and of the largest one. A single block may be longer. */
const PIECE_BYTES_MIN = 16 * 1024;
export const PIECE_BYTES_MAX = 256 * 1024;

export class ReadAhead {
  /** Blocks from `firstBlock` to before `endBlock`, without gaps. */
  bytes: Uint8Array = EMPTY_BYTES;
  firstBlock = 0;
  endBlock = 0;
  #table: StoredTable | null = null;
  #buffer: Uint8Array = EMPTY_BYTES;
  #otherBuffer: Uint8Array = EMPTY_BYTES;
  /** The last visited block, and its table. */
  #lastBlock = 0;
  #lastTable: StoredTable | null = null;
  #pieceBytes = 0;
  /**
   * Whether the scan verifies and reads a copy of each mapped block. A job may stay in one block for seconds, in which
   * the kernel can read the page again, and it would give the damage a new checksum.
   */
  readonly copiesBlocks: boolean;

  constructor(copiesBlocks = true) {
    this.copiesBlocks = copiesBlocks;
  }

  has(table: StoredTable, block: number): boolean {
    return table === this.#table && block >= this.firstBlock && block < this.endBlock;
  }

  /** Records that the scan has reached this block. */
  note(table: StoredTable, block: number): void {
    this.#lastTable = table;
    this.#lastBlock = block;
  }

  /** Chooses which blocks to read, `firstBlock` to before `endBlock`, including the one that is needed. */
  plan(table: StoredTable, block: number): void {
    const isForward = table === this.#lastTable ? block > this.#lastBlock : block === 0;
    this.#pieceBytes = this.#goesOn(table, block)
      ? Math.min(PIECE_BYTES_MAX, Math.max(PIECE_BYTES_MIN, this.#pieceBytes * 2))
      : 0;
    const { blockOffsets, blockCount } = table;
    let first = block;
    let end = block + 1;
    if (isForward)
      while (end < blockCount && blockOffsets[end + 1]! - blockOffsets[first]! <= this.#pieceBytes) end += 1;
    else while (first > 0 && blockOffsets[end]! - blockOffsets[first - 1]! <= this.#pieceBytes) first -= 1;
    this.#table = null;
    this.firstBlock = first;
    this.endBlock = end;
  }

  /** Returns the buffer for the next read. Its old content is lost. */
  take(byteCount: number): Uint8Array {
    this.#table = null;
    return this.nextBuffer(byteCount);
  }

  /** Like `take`, for a scan that has no bytes of its planned blocks in the buffers. */
  nextBuffer(byteCount: number): Uint8Array {
    let buffer = this.#otherBuffer;
    if (buffer.length < byteCount) buffer = new Uint8Array(byteCount);
    this.#otherBuffer = this.#buffer;
    this.#buffer = buffer;
    return buffer.subarray(0, byteCount);
  }

  /** Sets the blocks that were read. */
  fill(table: StoredTable, bytes: Uint8Array): void {
    this.#table = table;
    this.bytes = bytes;
  }

  /** The scan has ended. The next one begins with a single block again. */
  clear(): void {
    this.bytes = this.#buffer = this.#otherBuffer = EMPTY_BYTES;
    this.#table = this.#lastTable = null;
  }

  /** Whether the scan moved to an adjacent block of the table, or from its end into the next table. */
  #goesOn(table: StoredTable, block: number): boolean {
    if (this.#lastTable === null) return false;
    if (table === this.#lastTable) return Math.abs(block - this.#lastBlock) === 1;
    return block === 0 || block === table.blockCount - 1;
  }
}
