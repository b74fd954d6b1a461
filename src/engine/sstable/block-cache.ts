/**
 * A cache of unpacked blocks, limited in bytes, for all shards of a thread. With mapped tables it holds only blocks
 * that had to be unpacked; other blocks are read in the mapping. With direct reads (direct-blocks.ts) it holds all
 * blocks and replaces the kernel's page cache.
 *
 * S3-FIFO (Yang et al., "FIFO Queues are All You Need for Cache Eviction", SOSP 2023). A new block enters a small queue
 * with a tenth of the bytes. If it is used again before it leaves that queue, it moves to the main queue, where each
 * pass costs it one use. A block that leaves the small queue unused leaves a mark, and with a mark it later enters the
 * main queue directly. So blocks that are read once do not evict those in use. Scans neither insert blocks nor count as
 * a use: they read what is cached, and read and unpack the rest themselves.
 *
 * The bookkeeping is in typed arrays with one slot per block. Slots are chained by hash, and linked in the queues.
 * `put` keeps the given array; the caller may keep it too, because eviction only drops the reference. `copyIn` copies
 * the body into a *frame*, memory that is reused for another block. Without frames, a cache through which all blocks
 * pass would produce garbage faster than it is collected, and take several times its bytes. The content of a frame is
 * valid only until the next `copyIn`. One thread.
 */
import { assert } from "../../core/assert.ts";

/** Bytes per slot: most blocks are larger. */
const BYTES_PER_SLOT = 2048;
const SLOTS_MIN = 16;
/** Frame sizes are multiples of this, so that a frame fits other blocks too. */
const FRAME_STEP_BYTES = 512;
/** Limit of unused frames, in addition to the cache's bytes. */
const SPARE_BYTES_MAX = 1024 * 1024;
const USES_MAX = 3;
/** A block larger than 1/8 of the cache is not cached. */
const SHARE_MAX = 8;
/** The small queue gets 1/10 of the bytes. */
const SMALL_SHARE = 10;
const NONE = -1;
const SMALL = 0;
const MAIN = 1;

export interface BlockCacheStats {
  readonly byteCount: number;
  readonly hitCount: number;
  readonly missCount: number;
}

export class BlockCache {
  readonly #bytesMax: number;
  #tableCount = 0;
  #hitCount = 0;
  #missCount = 0;
  /** Bytes in each queue. */
  readonly #queueBytes = new Float64Array(2);
  readonly #heads = new Int32Array(2).fill(NONE);
  readonly #tails = new Int32Array(2).fill(NONE);
  readonly #bodies: (Uint8Array | null)[];
  /** The frame of each body; null if `put` keeps the given array. */
  readonly #frames: (Uint8Array | null)[];
  /** Bytes of the frame, or of the body. */
  readonly #sizes: Float64Array;
  readonly #tables: Uint32Array;
  readonly #blocks: Uint32Array;
  readonly #uses: Uint8Array;
  /** The next slot in the same queue, or in the list of free slots. */
  readonly #next: Int32Array;
  /** The first slot of each chain, and the next slot in it. */
  readonly #chains: Int32Array;
  readonly #chainNext: Int32Array;
  /** Hashes of blocks that left the small queue unused; the hash determines the place. */
  readonly #marks: Uint32Array;
  #free = 0;
  /** Unused frames by length. */
  readonly #spare = new Map<number, Uint8Array[]>();
  #spareBytes = 0;

  /** `bytesMax` limits the bytes of all blocks; 0 disables the cache. */
  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
    const slotCount = bytesMax === 0 ? 0 : Math.max(SLOTS_MIN, Math.ceil(bytesMax / BYTES_PER_SLOT));
    const chainCount = 2 ** Math.ceil(Math.log2(Math.max(1, slotCount)));
    this.#bodies = new Array<Uint8Array | null>(slotCount).fill(null);
    this.#frames = new Array<Uint8Array | null>(slotCount).fill(null);
    this.#sizes = new Float64Array(slotCount);
    this.#tables = new Uint32Array(slotCount);
    this.#blocks = new Uint32Array(slotCount);
    this.#uses = new Uint8Array(slotCount);
    this.#next = new Int32Array(slotCount).fill(NONE);
    for (let slot = 1; slot < slotCount; slot++) this.#next[slot - 1] = slot;
    this.#chains = new Int32Array(chainCount).fill(NONE);
    this.#chainNext = new Int32Array(slotCount).fill(NONE);
    this.#marks = new Uint32Array(chainCount);
    if (slotCount === 0) this.#free = NONE;
  }

  /** Returns a new number for the blocks of a table. */
  takeTable(): number {
    this.#tableCount += 1;
    return this.#tableCount;
  }

  get stats(): BlockCacheStats {
    return { byteCount: this.#byteCount, hitCount: this.#hitCount, missCount: this.#missCount };
  }

  /** The body of a block, or null. `isUse`: count this as a use, which keeps the block longer. */
  get(table: number, block: number, isUse: boolean): Uint8Array | null {
    const slot = this.#find(table, block, hashOf(table, block));
    if (slot === NONE) {
      this.#missCount += 1;
      return null;
    }
    this.#hitCount += 1;
    if (isUse && this.#uses[slot]! < USES_MAX) this.#uses[slot]! += 1;
    return this.#bodies[slot]!;
  }

  /** Unlike `get`, this counts as neither a hit nor a miss. */
  has(table: number, block: number): boolean {
    return this.#find(table, block, hashOf(table, block)) !== NONE;
  }

  /** Caches a body that `get` did not find. */
  put(table: number, block: number, body: Uint8Array): void {
    if (this.#mayKeep(body.length)) this.#insert(table, block, body, null, body.length);
  }

  /** Caches a copy and returns it; null if the body is too large. */
  copyIn(table: number, block: number, body: Uint8Array): Uint8Array | null {
    const size = Math.ceil(body.length / FRAME_STEP_BYTES) * FRAME_STEP_BYTES;
    if (!this.#mayKeep(size)) return null;
    this.#makeRoom(size);
    const frame = this.#takeFrame(size);
    const copy = frame.subarray(0, body.length);
    copy.set(body);
    this.#insert(table, block, copy, frame, size);
    return copy;
  }

  #mayKeep(size: number): boolean {
    return size * SHARE_MAX <= this.#bytesMax;
  }

  #makeRoom(size: number): void {
    while (this.#free === NONE || this.#byteCount + size > this.#bytesMax) this.#evict();
  }

  #insert(table: number, block: number, body: Uint8Array, frame: Uint8Array | null, size: number): void {
    const hash = hashOf(table, block);
    assert(this.#find(table, block, hash) === NONE, "a block is kept once");
    this.#makeRoom(size);
    const slot = this.#free;
    this.#free = this.#next[slot]!;
    this.#bodies[slot] = body;
    this.#frames[slot] = frame;
    this.#sizes[slot] = size;
    this.#tables[slot] = table;
    this.#blocks[slot] = block;
    this.#uses[slot] = 0;
    const chain = this.#chainOf(hash);
    this.#chainNext[slot] = this.#chains[chain]!;
    this.#chains[chain] = slot;
    this.#enter(this.#marks[chain] === hash ? MAIN : SMALL, slot);
  }

  #takeFrame(size: number): Uint8Array {
    const frame = this.#spare.get(size)?.pop();
    if (frame === undefined) return new Uint8Array(size);
    this.#spareBytes -= size;
    return frame;
  }

  #giveFrame(frame: Uint8Array): void {
    if (this.#spareBytes + frame.length > SPARE_BYTES_MAX) {
      // These frames have lengths that present blocks do not need.
      this.#spare.clear();
      this.#spareBytes = 0;
    }
    const stack = this.#spare.get(frame.length);
    if (stack === undefined) this.#spare.set(frame.length, [frame]);
    else stack.push(frame);
    this.#spareBytes += frame.length;
  }

  /** Drops the `blockCount` blocks of a table. */
  forget(table: number, blockCount: number): void {
    if (this.#bytesMax === 0) return;
    for (let block = 0; block < blockCount; block++) {
      const slot = this.#find(table, block, hashOf(table, block));
      // The slot stays in its queue until its turn.
      if (slot !== NONE) this.#uses[slot] = 0;
    }
  }

  get #byteCount(): number {
    return this.#queueBytes[SMALL]! + this.#queueBytes[MAIN]!;
  }

  #find(table: number, block: number, hash: number): number {
    if (this.#bytesMax === 0) return NONE;
    let slot = this.#chains[this.#chainOf(hash)]!;
    while (slot !== NONE && (this.#tables[slot] !== table || this.#blocks[slot] !== block))
      slot = this.#chainNext[slot]!;
    return slot;
  }

  #chainOf(hash: number): number {
    return (hash >>> 1) & (this.#chains.length - 1);
  }

  #enter(queue: number, slot: number): void {
    const last = this.#tails[queue]!;
    if (last === NONE) this.#heads[queue] = slot;
    else this.#next[last] = slot;
    this.#tails[queue] = slot;
    this.#next[slot] = NONE;
    this.#queueBytes[queue]! += this.#sizes[slot]!;
  }

  #leave(queue: number): number {
    const slot = this.#heads[queue]!;
    assert(slot !== NONE, "a queue that is asked has a block");
    this.#heads[queue] = this.#next[slot]!;
    if (this.#heads[queue] === NONE) this.#tails[queue] = NONE;
    this.#queueBytes[queue]! -= this.#sizes[slot]!;
    return slot;
  }

  /** One step towards free space: evicts a block, or moves it on. */
  #evict(): void {
    const smallHasMost = this.#queueBytes[SMALL]! * SMALL_SHARE > this.#bytesMax;
    const isSmall = this.#heads[MAIN] === NONE || (smallHasMost && this.#heads[SMALL] !== NONE);
    const slot = this.#leave(isSmall ? SMALL : MAIN);
    const uses = this.#uses[slot]!;
    if (uses > 0) {
      this.#uses[slot] = isSmall ? 0 : uses - 1;
      this.#enter(MAIN, slot);
      return;
    }
    const hash = hashOf(this.#tables[slot]!, this.#blocks[slot]!);
    if (isSmall) this.#marks[this.#chainOf(hash)] = hash;
    this.#unchain(slot, this.#chainOf(hash));
    const frame = this.#frames[slot]!;
    if (frame !== null) this.#giveFrame(frame);
    this.#bodies[slot] = null;
    this.#frames[slot] = null;
    this.#next[slot] = this.#free;
    this.#free = slot;
  }

  #unchain(slot: number, chain: number): void {
    let before = NONE;
    for (let at = this.#chains[chain]!; at !== slot; at = this.#chainNext[at]!) before = at;
    if (before === NONE) this.#chains[chain] = this.#chainNext[slot]!;
    else this.#chainNext[before] = this.#chainNext[slot]!;
  }
}

/** Never 0, which means that there is no mark. */
function hashOf(table: number, block: number): number {
  let hash = Math.imul(table, 0x9e37_79b1) ^ Math.imul(block, 0x85eb_ca6b);
  hash = Math.imul(hash ^ (hash >>> 15), 0xc2b2_ae35);
  return ((hash ^ (hash >>> 13)) | 1) >>> 0;
}
