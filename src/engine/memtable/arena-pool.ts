/**
 * The writing side of a shard's memtables: the active arena, and whether the next one may be used. Belongs to the
 * shard's thread. memtable-set.ts has the rules of rotation and their proof.
 */
import { assert } from "../../core/assert.ts";
import { MemtableWriter } from "./memtable.ts";
import type { SharedState } from "./shared-state.ts";

export class ArenaPool {
  readonly #state: SharedState;
  readonly #writers: readonly MemtableWriter[];
  readonly #arenas: readonly SharedArrayBuffer[];
  #newest: number;
  /** The oldest arena that main has not returned. */
  #unreturned: number;
  /** Buffers without an arena, the most recently used one last. One that is never needed takes no memory. */
  readonly #free: number[];
  /** By buffer: the most bytes that it held before its present arena. */
  readonly #filledBytes: number[];
  #isRecalled = false;

  /**
   * The first arena becomes active at once. Its number is 1 for fresh memory, and greater if all arenas of a former
   * pool have been recalled and returned.
   */
  constructor(state: SharedState, arenas: readonly SharedArrayBuffer[], firstArena = 1) {
    this.#state = state;
    this.#arenas = arenas;
    this.#newest = firstArena;
    this.#unreturned = firstArena;
    this.#writers = arenas.map((arena) => new MemtableWriter(arena));
    this.#filledBytes = this.#writers.map((writer) => writer.bytesUsed);
    if (firstArena > 1) for (const writer of this.#writers) writer.reset();
    this.#free = [...arenas.keys()].reverse();
    state.publishArena(this.#newest, this.#free.pop()!);
  }

  /** Number of the active arena. */
  get activeArena(): number {
    return this.#newest;
  }

  /** The writer of the active arena. Every rotation replaces it. */
  get active(): MemtableWriter {
    return this.writerOf(this.#newest);
  }

  /** The writer of an arena in use. That of a frozen one only links its nodes. */
  writerOf(arena: number): MemtableWriter {
    return this.#writers[this.#state.bufferOf(arena)]!;
  }

  /** The memory of an arena in use. */
  memoryOf(arena: number): SharedArrayBuffer {
    assert(arena >= this.#unreturned && arena <= this.#newest, "an arena in use has its memory");
    return this.#arenas[this.#state.bufferOf(arena)]!;
  }

  /** Arenas that main has not returned, including the active one. */
  get inUseCount(): number {
    return this.#newest - this.#unreturned + 1;
  }

  /** A buffer keeps the memory that it has ever filled, unless it has been released. */
  get memoryBytes(): number {
    let byteCount = 0;
    for (let buffer = 0; buffer < this.#writers.length; buffer++)
      byteCount += Math.max(this.#filledBytes[buffer]!, this.#writers[buffer]!.bytesUsed);
    return byteCount;
  }

  /** Whether `rotate` would succeed. */
  get canRotate(): boolean {
    return this.inUseCount < this.#writers.length;
  }

  /**
   * Freezes the active arena and continues with the next one. Publishes its number before any applied index of its
   * content. False if no buffer is free.
   */
  rotate(): boolean {
    if (!this.canRotate) return false;
    const buffer = this.#free.pop()!;
    const writer = this.#writers[buffer]!;
    this.#filledBytes[buffer] = Math.max(this.#filledBytes[buffer]!, writer.bytesUsed);
    if (writer.bytesUsed > 0) writer.reset();
    this.#newest += 1;
    this.#state.publishArena(this.#newest, buffer);
    return true;
  }

  /** Main has returned this arena. */
  returned(arena: number): void {
    assert(arena === this.#unreturned, "arenas come back oldest first");
    assert(arena < this.#newest || this.#isRecalled, "the arena being written comes back only when it is recalled");
    this.#unreturned += 1;
    const buffer = this.#state.bufferOf(arena);
    if (!this.#isRecalled && this.#writers[buffer]!.release()) this.#filledBytes[buffer] = 0;
    this.#free.push(buffer);
  }

  /** Asks for all arenas, including the active one, which is not written any more. */
  recall(): void {
    this.#isRecalled = true;
  }

  /** Whether all recalled arenas have been returned. */
  get isReturned(): boolean {
    return this.#unreturned > this.#newest;
  }
}
