/**
 * The memory of overwritten versions, until it is reused. Otherwise a memtable whose keys are overwritten often would
 * fill with versions that are never read.
 *
 * A block may be reused only when no reader can be using it. Readers use no lock, but read only within one turn of
 * main's loop, and main increments a shared word at the start of each turn (SharedState.noteReaderTurn). So blocks pass
 * two stages. A block that was retired before one observation of the word, and still waits when a later observation
 * finds it changed, has seen the start of a turn since it was retired: all its readers have finished (quiescent-state
 * reclamation, McKenney and Slingwine, "Read-Copy Update", 1998).
 *
 *   retire ──▶ retired ──observe──▶ waiting ──observe, turn has changed──▶ free, by size ──▶ take
 *
 * The writer's thread only.
 */

/** Blocks up to this size, in words, have a list for each size. */
const SMALL_WORDS_MAX = 1024;
/**
 * Free larger blocks that are kept. With them a long value that is changed again and again does not fill the memtable.
 */
const LARGE_BLOCKS_MAX = 64;
/** Words of a cache line. */
const LINE_WORDS = 16;

export class VersionBlocks {
  /** Free blocks of each size, in words. */
  readonly #free: (number[] | undefined)[] = new Array<number[] | undefined>(SMALL_WORDS_MAX + 1);
  /** Free larger blocks. Block and size alternate, here and below. */
  readonly #large: number[] = [];
  #retired: number[] = [];
  #waiting: number[] = [];
  #seenTurn = 0;

  /** A free block of exactly this size, or 0. */
  take(words: number): number {
    return words > SMALL_WORDS_MAX ? this.#takeLarge(words) : (this.#free[words]?.pop() ?? 0);
  }

  #takeLarge(words: number): number {
    for (let i = 0; i < this.#large.length; i += 2) {
      if (this.#large[i + 1] === words) return this.#large.splice(i, 2)[0]!;
    }
    return 0;
  }

  /**
   * Loads the memory that the next `count` calls of `take` return, each of `words` words: loading the cache lines of
   * these old blocks together takes the time of one. Use the result, so that the loads are not optimized away.
   */
  warm(arena: Int32Array, words: number, count: number): number {
    const list = this.#free[words];
    if (list === undefined) return 0;
    let sum = 0;
    for (let i = Math.max(0, list.length - count); i < list.length; i++) {
      const block = list[i]!;
      for (let word = 0; word < words; word += LINE_WORDS) sum ^= arena[block + word]!;
      sum ^= arena[block + words - 1]!;
    }
    return sum;
  }

  /** No word points to this block any more. */
  retire(block: number, words: number): void {
    this.#retired.push(block, words);
  }

  /** Reads main's turn. Call this regularly, for instance once per batch. */
  observe(readerTurn: number): void {
    if (readerTurn === this.#seenTurn) return;
    this.#seenTurn = readerTurn;
    const ripe = this.#waiting;
    this.#waiting = this.#retired;
    this.#retired = ripe;
    for (let i = 0; i < ripe.length; i += 2) this.#release(ripe[i]!, ripe[i + 1]!);
    ripe.length = 0;
  }

  /** Removes all blocks, because the arena was cleared. */
  reset(): void {
    this.#free.fill(undefined);
    this.#large.length = 0;
    this.#retired.length = 0;
    this.#waiting.length = 0;
  }

  #release(block: number, words: number): void {
    if (words > SMALL_WORDS_MAX) {
      if (this.#large.length < 2 * LARGE_BLOCKS_MAX) this.#large.push(block, words);
      return;
    }
    const list = this.#free[words];
    if (list === undefined) this.#free[words] = [block];
    else list.push(block);
  }
}
