/**
 * The links of a hierarchical navigable small world graph (Malkov and Yashunin, "Efficient and robust approximate
 * nearest neighbor search using Hierarchical Navigable Small World graphs", 2018), over the slots of quantized vectors.
 *
 * The level of a node follows from its slot: of every `m` consecutive nodes of a level, a hash chooses one for the next
 * level. So each level is one flat array, in which the list of a slot has the number ⌊slot / m^level⌋:
 *
 *   list   count i32 | slot i32 × m, or × 2m on level 0
 */
import type { QuantizedVectors } from "./quantized-vectors.ts";
import { SlotHeap } from "./slot-heap.ts";
import { NO_SLOT } from "./slot-keys.ts";

const LEVEL_COUNT = 8;

export type SlotTest = (slot: number) => boolean;

export class Hnsw {
  /** The node at which every search begins. It has the highest level. */
  entry = NO_SLOT;
  readonly #vectors: QuantizedVectors;
  readonly #m: number;
  readonly #spans: readonly number[];
  #levels = Array.from({ length: LEVEL_COUNT }, () => new Int32Array(0));
  /** A node was visited if its mark is that of the current search. */
  #marks = new Uint8Array(0);
  #mark = 0;
  #touched = 0;
  /** The nodes whose links are still to be followed, with the nearest on top. */
  readonly #frontier = new SlotHeap();
  /** The nearest nodes so far, with the farthest on top. */
  readonly #found = new SlotHeap();
  readonly #sorted = new SlotHeap();
  readonly #chosen: Int32Array;

  constructor(vectors: QuantizedVectors, m: number) {
    this.#vectors = vectors;
    this.#m = m;
    this.#spans = this.#levels.map((_, level) => Math.min(m ** level, 2 ** 30));
    this.#chosen = new Int32Array(m);
  }

  bytesFor(capacity: number): number {
    return this.#levels.reduce((sum, _, level) => sum + 4 * this.#wordsFor(capacity, level), capacity);
  }

  grow(capacity: number): void {
    this.#levels = this.#levels.map(
      ({ buffer }, level) => new Int32Array(buffer.transfer(4 * this.#wordsFor(capacity, level))),
    );
    this.#marks = new Uint8Array(this.#marks.buffer.transfer(capacity));
  }

  arrays(slotCount: number): readonly ArrayBufferView[] {
    return this.#levels.map((links, level) => links.subarray(0, this.#wordsFor(slotCount, level)));
  }

  levelOf(slot: number): number {
    let level = 0;
    for (let node = slot; level < LEVEL_COUNT - 1; level++) {
      const group = Math.floor(node / this.#m);
      if (node % this.#m !== (Math.imul(group + level + 1, 0x9e37_79b1) >>> 16) % this.#m) break;
      node = group;
    }
    return level;
  }

  /** A view of the neighbours of a node. */
  linksOf(slot: number, level: number): Int32Array {
    const list = this.#listAt(slot, level);
    const links = this.#levels[level]!;
    return links.subarray(list + 1, list + 1 + links[list]!);
  }

  /** Up to `ef` accepted nodes near the probe, in no order. The view is valid until the next call. */
  search(ef: number, accepts: SlotTest): Int32Array {
    if (this.entry === NO_SLOT) return new Int32Array(0);
    this.#explore(this.#descend(0, NO_SLOT), 0, ef, accepts, NO_SLOT);
    return this.#found.slots;
  }

  /** Links a node with its nearest neighbours. It may have been linked before. */
  insert(slot: number, ef: number): void {
    if (this.entry === NO_SLOT) this.entry = slot;
    if (this.entry === slot) return;
    this.#vectors.probeWithRow(slot);
    const top = Math.min(this.levelOf(slot), this.levelOf(this.entry));
    let start = this.#descend(top, slot);
    for (let level = top; level >= 0; level--) {
      this.#explore(start, level, ef, null, slot);
      const count = this.#choose(slot, level, this.#m);
      this.#chosen.set(this.linksOf(slot, level));
      for (let i = 0; i < count; i++) this.#addLink(this.#chosen[i]!, level, slot);
      start = this.#chosen[0]!;
    }
    if (this.levelOf(slot) > top) this.entry = slot;
  }

  /** Removes the links that leave a node. */
  clear(slot: number): void {
    for (let level = this.levelOf(slot); level >= 0; level--) this.#levels[level]![this.#listAt(slot, level)] = 0;
  }

  /** Replaces each link from a node to a removed one by a link to the nearest neighbour of the removed node. */
  bypass(slot: number, isRemoved: SlotTest): void {
    const vectors = this.#vectors;
    for (let level = this.levelOf(slot); level >= 0; level--) {
      const before = this.linksOf(slot, level);
      if (!before.some(isRemoved)) continue;
      vectors.probeWithRow(slot);
      const kept = Array.from(before).filter((other) => !isRemoved(other));
      for (const removed of before.filter(isRemoved)) {
        let count = 0;
        for (const other of this.linksOf(removed, level)) {
          if (other !== slot && !isRemoved(other) && !kept.includes(other)) vectors.slots[count++] = other;
        }
        vectors.measure(count);
        let best = 0;
        for (let i = 1; i < count; i++) if (vectors.distances[i]! < vectors.distances[best]!) best = i;
        if (count > 0) kept.push(vectors.slots[best]!);
      }
      this.#levels[level]!.set([kept.length, ...kept], this.#listAt(slot, level));
    }
  }

  #linksMax(level: number): number {
    return level === 0 ? 2 * this.#m : this.#m;
  }

  #wordsFor(slotCount: number, level: number): number {
    return Math.ceil(slotCount / this.#spans[level]!) * (this.#linksMax(level) + 1);
  }

  #listAt(slot: number, level: number): number {
    return level === 0 ? slot * (2 * this.#m + 1) : Math.floor(slot / this.#spans[level]!) * (this.#m + 1);
  }

  /** The node near the probe at which the search of a level begins. */
  #descend(target: number, skipped: number): number {
    let nearest = this.entry;
    for (let level = this.levelOf(nearest); level > target; level--) {
      this.#explore(nearest, level, 1, null, skipped);
      nearest = this.#found.topSlot;
    }
    return nearest;
  }

  /** The best-first search of one level. It leaves its result in `#found`. */
  #explore(start: number, level: number, ef: number, accepts: SlotTest | null, skipped: number): void {
    const vectors = this.#vectors;
    const { slots, distances } = vectors;
    const links = this.#levels[level]!;
    const marks = this.#marks;
    const frontier = this.#frontier;
    const found = this.#found;
    if (this.#mark === 255) marks.fill(0);
    const mark = (this.#mark % 255) + 1;
    this.#mark = mark;
    frontier.size = 0;
    found.size = 0;
    if (skipped !== NO_SLOT) marks[skipped] = mark;
    marks[start] = mark;
    slots[0] = start;
    let bound = Number.POSITIVE_INFINITY;
    for (let count = 1; ; ) {
      vectors.measure(count);
      for (let i = 0; i < count; i++) {
        const distance = distances[i]!;
        if (distance >= bound) continue;
        const slot = slots[i]!;
        frontier.push(slot, -distance);
        if (accepts === null || accepts(slot)) bound = found.keepLowest(slot, distance, ef);
      }
      if (frontier.size === 0 || -frontier.topPriority > bound) return;
      const list = this.#listAt(frontier.topSlot, level);
      frontier.pop();
      count = 0;
      for (let at = list + 1, end = at + links[list]!; at < end; at++) {
        const slot = links[at]!;
        slots[count] = slot;
        // Adds 1 for an unvisited node. A branch here would be mispredicted half of the time.
        count += ((marks[slot]! ^ mark) + 255) >> 8;
        marks[slot] = mark;
      }
      // The next list is probably this one. Its cache miss overlaps with those of the vectors.
      const next = this.#listAt(frontier.topSlot, level);
      this.#touched ^= links[next]! ^ links[next + this.#m]!;
    }
  }

  /**
   * Makes the best nodes of `#found` the links of a node, and returns their number. A candidate is skipped if it is
   * nearer to a chosen node than to this one, so that the links point in different directions.
   */
  #choose(slot: number, level: number, countMax: number): number {
    const sorted = this.#sorted;
    const links = this.#levels[level]!;
    const first = this.#listAt(slot, level) + 1;
    this.#found.copyReversedTo(sorted);
    let end = first;
    let ties = 0;
    for (let last = Number.NaN; sorted.size > 0 && end - first < countMax; sorted.pop()) {
      const candidate = sorted.topSlot;
      const distance = -sorted.topPriority;
      // Copies of one vector must not fill a list, or no link would lead away from them.
      if (distance === last && 2 * ties >= countMax) continue;
      let at = first;
      while (at < end && this.#vectors.between(candidate, links[at]!) >= distance) at++;
      if (at < end) continue;
      ties = distance === last ? ties + 1 : 1;
      last = distance;
      links[end++] = candidate;
    }
    links[first - 1] = end - first;
    return end - first;
  }

  #addLink(from: number, level: number, to: number): void {
    const links = this.#levels[level]!;
    const list = this.#listAt(from, level);
    const count = links[list]!;
    for (let i = 1; i <= count; i++) if (links[list + i] === to) return;
    if (count < this.#linksMax(level)) {
      links[list + 1 + count] = to;
      links[list] = count + 1;
      return;
    }
    this.#found.size = 0;
    this.#found.push(to, this.#vectors.between(from, to));
    for (let i = 1; i <= count; i++) this.#found.push(links[list + i]!, this.#vectors.between(from, links[list + i]!));
    this.#choose(from, level, count);
  }
}
