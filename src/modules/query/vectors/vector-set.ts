/**
 * Vectors by key, with a search for the nearest ones. It does no I/O, and is deterministic.
 *
 * `put` and `delete` are quick and take effect at once. The slow work on the graph is left to `step`:
 *
 *   free ─put→ waiting ─step→ linked ─delete→ deleted ─a sweep begins→ swept ─the sweep ends→ free
 *
 * A search compares the query with every waiting vector, and follows the links of deleted ones without returning them.
 * When a tenth of the vectors are deleted, a sweep redirects all links to them, and frees their slots. A flat set has
 * no graph, so its vectors always wait.
 */
import { Random } from "../../../core/random.ts";
import { encodeSaved, type ReadNext, readSavedArrays, readSavedCounts, type VectorShape } from "./graph-format.ts";
import { Hnsw, type SlotTest } from "./hnsw.ts";
import { QuantizedVectors } from "./quantized-vectors.ts";
import { DOUBTFUL_SLOTS_MAX, Shortlist } from "./shortlist.ts";
import { NO_SLOT, SlotKeys } from "./slot-keys.ts";

/** These numbers are saved. */
const State = { free: 1, waiting: 2, linked: 3, deleted: 4, swept: 5 } as const;
/** A step of a sweep takes about as long as linking one node. */
const SWEPT_SLOTS_PER_STEP = 32;
const KEY_BYTES_MAX = 2 ** 31;
/** The states, the marks of a comparison and of a sweep, and the lists of waiting and free slots. */
const OWN_BYTES_PER_SLOT = 11;

/** The memory that several sets share. */
export interface MemoryBudget {
  /** False if the bytes would exceed the limit. */
  reserve(byteCount: number): boolean;
  release(byteCount: number): void;
}

export interface VectorSearch {
  readonly k: number;
  /** The number of candidates that the search of the graph keeps. More of them give a higher recall. */
  readonly ef: number;
  /** Tells whether a key may be found. The key is valid during the call. */
  readonly among?: ((key: Uint8Array) => boolean) | undefined;
}

export interface Candidates {
  /**
   * At least k keys, or all if there are fewer. The caller ranks them by their exact values. They are views that are
   * valid until the next change.
   */
  readonly keys: readonly Uint8Array[];
  /** No other vector that the search has met is nearer than this. */
  readonly reach: number;
}

interface Sweep {
  next: number;
  /** 1 for each node to which a link of the lowest level leads. */
  readonly isReached: Uint8Array;
}

export class VectorSet {
  readonly shape: VectorShape;
  readonly #budget: MemoryBudget;
  readonly #vectors: QuantizedVectors;
  readonly #graph: Hnsw | null;
  readonly #keys = new SlotKeys();
  readonly #shortlist: Shortlist;
  readonly #random = new Random(1);
  #states = new Uint8Array(0);
  /** 1 for each slot that has not been put since `doubtAll`. */
  #doubted = new Uint8Array(0);
  /** It may also hold slots that were deleted while they waited. A flat set leaves it empty. */
  #waiting: number[] = [];
  #free: number[] = [];
  #slotCount = 0;
  #size = 0;
  #reservedBytes = 0;
  #sweep: Sweep | null = null;
  readonly #isLinked: SlotTest = (slot) => this.#states[slot] === State.linked;
  readonly #isSwept: SlotTest = (slot) => this.#states[slot] === State.swept;

  constructor(shape: VectorShape, budget: MemoryBudget) {
    this.shape = shape;
    this.#budget = budget;
    this.#vectors = new QuantizedVectors(shape.dimensions, shape.metric);
    this.#graph = shape.m === 0 ? null : new Hnsw(this.#vectors, shape.m);
    this.#shortlist = new Shortlist(this.#vectors);
  }

  /** Null if the budget is too small. Throws CORRUPTION, and what `read` throws. */
  static load(shape: VectorShape, budget: MemoryBudget, read: ReadNext): VectorSet | null {
    const { slotCount, keyBytes, entry } = readSavedCounts(shape, read);
    const set = new VectorSet(shape, budget);
    try {
      if (!set.#resize(slotCount, keyBytes)) return null;
      set.#slotCount = slotCount;
      readSavedArrays(set.#arrays(), read);
    } catch (cause) {
      set.close();
      throw cause;
    }
    if (set.#graph !== null) set.#graph.entry = entry;
    set.#keys.rehash();
    set.#listSlots();
    return set;
  }

  get size(): number {
    return this.#size;
  }

  /** The number of vectors that `step` still has to link. */
  get backlog(): number {
    return this.#waiting.length;
  }

  get reservedBytes(): number {
    return this.#reservedBytes;
  }

  /** The saved form, as views that are valid until the next change. */
  save(): Uint8Array[] {
    const entry = this.#graph?.entry ?? NO_SLOT;
    const counts = { slotCount: this.#slotCount, keyBytes: this.#keys.capacityBytes, entry };
    return encodeSaved(this.shape, counts, this.#arrays());
  }

  /** Returns the memory to the budget. The set must not be used afterwards. */
  close(): void {
    this.#budget.release(this.#reservedBytes);
    this.#reservedBytes = 0;
  }

  /** The vector must have the set's dimensions and finite values. Without memory for it, the key is left absent. */
  put(key: Uint8Array, vector: Float32Array): "added" | "unchanged" | "full" {
    this.#vectors.stage(vector);
    const old = this.#keys.find(key);
    if (old !== NO_SLOT) {
      this.#doubted[old] = 0;
      if (this.#vectors.isStaged(old)) return "unchanged";
      this.#remove(old);
    }
    if (!this.#makeRoom(key)) return "full";
    const slot = this.#free.pop() ?? this.#slotCount++;
    this.#vectors.store(slot);
    this.#keys.add(slot, key);
    this.#states[slot] = State.waiting;
    this.#doubted[slot] = 0;
    if (this.#graph !== null) this.#waiting.push(slot);
    this.#size += 1;
    return "added";
  }

  delete(key: Uint8Array): boolean {
    const slot = this.#keys.find(key);
    if (slot !== NO_SLOT) this.#remove(slot);
    return slot !== NO_SLOT;
  }

  /** Begins a comparison with the source of the vectors. `deleteDoubted` ends it, after all of them were put again. */
  doubtAll(): void {
    this.#doubted.fill(1);
  }

  deleteDoubted(): void {
    for (let slot = 0; slot < this.#slotCount; slot++) {
      if (this.#doubted[slot] === 1 && this.#isLive(slot)) this.#remove(slot);
    }
  }

  /** Does about 0.1 ms of work on the graph. False if there was none. */
  step(): boolean {
    const graph = this.#graph;
    if (graph === null) return false;
    if (this.#sweep !== null || this.#deletedCount * 10 > this.#size) {
      this.#stepSweep(graph);
      return true;
    }
    const waiting = this.#waiting;
    if (waiting.length === 0) return false;
    // Similar vectors often come together, and linking them in that order leaves gaps between their clusters.
    const at = this.#random.below(waiting.length);
    const slot = waiting[at]!;
    waiting[at] = waiting.at(-1)!;
    waiting.pop();
    if (this.#states[slot] !== State.waiting) return true;
    graph.insert(slot, this.shape.efConstruction);
    this.#states[slot] = State.linked;
    return true;
  }

  search(query: Float32Array, { k, ef, among }: VectorSearch): Candidates {
    this.#vectors.probeWith(query);
    const passes = among === undefined ? null : (slot: number) => among(this.#keys.keyOf(slot));
    const slots = this.#searchGraph(k, Math.max(ef, k + 8), passes) ?? this.#searchAll(k, passes);
    const keys = slots.map((slot) => this.#keys.keyOf(slot));
    return { keys, reach: this.#vectors.inUnitOfMetric(this.#shortlist.reach) };
  }

  #searchAll(k: number, passes: SlotTest | null): number[] {
    this.#shortlist.begin(k);
    for (let slot = 0; slot < this.#slotCount; slot++) {
      if (this.#isLive(slot) && (passes === null || passes(slot))) this.#shortlist.add(slot);
    }
    return this.#shortlist.end();
  }

  /** Null if comparing all vectors is cheaper, or if the graph does not lead to enough of them. */
  #searchGraph(k: number, ef: number, passes: SlotTest | null): number[] | null {
    if (this.#graph === null || ef * this.shape.m > this.#size - this.#waiting.length) return null;
    const found = this.#graph.search(ef, passes === null ? this.#isLinked : (at) => this.#isLinked(at) && passes(at));
    if (found.length < ef) return null;
    this.#shortlist.begin(k);
    for (let i = 0; i < ef; i++) this.#shortlist.add(found[i]!);
    for (const slot of this.#waiting) {
      if (this.#states[slot] === State.waiting && (passes === null || passes(slot))) this.#shortlist.add(slot);
    }
    const slots = this.#shortlist.end();
    // If rounding leaves all candidates in doubt, the nearest vector may be beyond them.
    return slots.length < ef || ef >= k + DOUBTFUL_SLOTS_MAX ? slots : this.#searchGraph(k, 4 * ef, passes);
  }

  get #deletedCount(): number {
    return this.#slotCount - this.#size - this.#free.length;
  }

  #isLive(slot: number): boolean {
    return this.#states[slot] === State.waiting || this.#states[slot] === State.linked;
  }

  #remove(slot: number): void {
    this.#keys.remove(slot);
    this.#size -= 1;
    this.#states[slot] = this.#graph === null ? State.free : State.deleted;
    if (this.#graph === null) this.#free.push(slot);
  }

  /** Derives the lists and the size from the states. */
  #listSlots(): void {
    this.#waiting = [];
    this.#free = [];
    this.#size = 0;
    for (let slot = this.#slotCount - 1; slot >= 0; slot--) {
      if (this.#states[slot] === State.free) this.#free.push(slot);
      if (this.#states[slot] === State.waiting && this.#graph !== null) this.#waiting.push(slot);
      if (this.#isLive(slot)) this.#size += 1;
    }
  }

  // ---- sweeps: no node is linked while one runs ------------------------------------------------------------------

  #stepSweep(graph: Hnsw): void {
    const states = this.#states;
    if (this.#sweep === null) {
      let linkedCount = 0;
      for (let slot = 0; slot < this.#slotCount; slot++) {
        if (states[slot] === State.deleted) states[slot] = State.swept;
        if (states[slot] === State.linked) linkedCount += 1;
      }
      // Too few neighbours remain to repair the graph, so it is built again.
      if (this.#deletedCount > 2 * linkedCount) return this.#endSweep(graph, null);
      this.#sweep = { next: 0, isReached: new Uint8Array(this.#slotCount) };
    }
    const sweep = this.#sweep;
    const end = Math.min(sweep.isReached.length, sweep.next + SWEPT_SLOTS_PER_STEP);
    for (; sweep.next < end; sweep.next++) {
      if (this.#isSwept(sweep.next)) continue;
      graph.bypass(sweep.next, this.#isSwept);
      for (const other of graph.linksOf(sweep.next, 0)) sweep.isReached[other] = 1;
    }
    if (end === sweep.isReached.length) this.#endSweep(graph, sweep.isReached);
  }

  /** A node that has lost all links to it or from it waits again. Without `isReached`, all nodes do. */
  #endSweep(graph: Hnsw, isReached: Uint8Array | null): void {
    const states = this.#states;
    graph.entry = NO_SLOT;
    for (let slot = 0; slot < this.#slotCount; slot++) {
      if (isReached === null || this.#isSwept(slot)) graph.clear(slot);
      if (this.#isSwept(slot)) states[slot] = State.free;
      if (!this.#isLinked(slot)) continue;
      if (isReached?.[slot] !== 1 || graph.linksOf(slot, 0).length === 0) states[slot] = State.waiting;
      else if (graph.entry === NO_SLOT || graph.levelOf(slot) > graph.levelOf(graph.entry)) graph.entry = slot;
    }
    this.#sweep = null;
    this.#listSlots();
  }

  // ---- memory ----------------------------------------------------------------------------------------------------

  /** Grows by an eighth, or by less near the limit. At the limit, it frees deleted slots if that is worth a sweep. */
  #makeRoom(key: Uint8Array): boolean {
    const capacity = this.#states.length;
    const hasSlot = this.#free.length > 0 || this.#slotCount < capacity;
    const hasBytes = this.#keys.hasRoomFor(key);
    if (hasSlot && hasBytes) return true;
    const neededBytes = this.#keys.liveBytes + key.length;
    for (const share of [8, 64]) {
      const slots = hasSlot ? capacity : capacity + Math.ceil(capacity / share) + 16;
      const keyBytes = hasBytes ? this.#keys.capacityBytes : neededBytes + Math.ceil(neededBytes / share) + 256;
      if (this.#resize(slots, keyBytes)) return true;
    }
    if (hasSlot || this.#graph === null || this.#deletedCount * 100 <= this.#size) return false;
    do this.#stepSweep(this.#graph);
    while (this.#sweep !== null);
    return this.#makeRoom(key);
  }

  /** Reserves the memory before it takes it. */
  #resize(capacity: number, keyBytes: number): boolean {
    if (capacity > this.#vectors.capacityMax || keyBytes > KEY_BYTES_MAX) return false;
    const slotBytes = capacity * (OWN_BYTES_PER_SLOT + SlotKeys.BYTES_PER_SLOT);
    const total = this.#vectors.bytesFor(capacity) + (this.#graph?.bytesFor(capacity) ?? 0) + slotBytes + keyBytes;
    if (total <= this.#reservedBytes) this.#budget.release(this.#reservedBytes - total);
    else if (!this.#budget.reserve(total - this.#reservedBytes)) return false;
    this.#reservedBytes = total;
    this.#keys.repack(keyBytes);
    if (capacity === this.#states.length) return true;
    this.#vectors.grow(capacity);
    this.#graph?.grow(capacity);
    this.#keys.grow(capacity);
    this.#states = new Uint8Array(this.#states.buffer.transfer(capacity));
    this.#doubted = new Uint8Array(this.#doubted.buffer.transfer(capacity));
    return true;
  }

  #arrays(): readonly ArrayBufferView[] {
    const count = this.#slotCount;
    const links = this.#graph?.arrays(count) ?? [];
    return [this.#states.subarray(0, count), this.#vectors.rows(0, count), ...this.#keys.arrays(count), ...links];
  }
}
