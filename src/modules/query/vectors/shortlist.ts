/**
 * Finds, among the slots that it is given, all that can be one of the k nearest to the probe. Rounded vectors give each
 * distance only as an interval. A slot stays on the list unless k others are certainly nearer.
 */
import { BATCH_SLOTS, type QuantizedVectors } from "./quantized-vectors.ts";
import { SlotHeap } from "./slot-heap.ts";

/** The most slots beyond k. More of them are in doubt only if rounding cannot tell their vectors apart. */
export const DOUBTFUL_SLOTS_MAX = 1024;

export class Shortlist {
  readonly #vectors: QuantizedVectors;
  /** The k lowest upper ends of the intervals, and the lowest lower ends. */
  readonly #upper = new SlotHeap();
  readonly #lower = new SlotHeap();
  #k = 0;
  #bound = 0;
  #batched = 0;

  constructor(vectors: QuantizedVectors) {
    this.#vectors = vectors;
  }

  /** After `end`: every slot that was left out is at least this far away. Infinity if there were fewer than k. */
  get reach(): number {
    return this.#bound;
  }

  begin(k: number): void {
    this.#k = k;
    this.#bound = Number.POSITIVE_INFINITY;
    this.#upper.size = 0;
    this.#lower.size = 0;
  }

  add(slot: number): void {
    this.#vectors.slots[this.#batched++] = slot;
    if (this.#batched === BATCH_SLOTS) this.#measure();
  }

  /** The slots, roughly the nearest first. */
  end(): number[] {
    this.#measure();
    const slots: number[] = [];
    if (this.#lower.size === this.#k + DOUBTFUL_SLOTS_MAX) this.#bound = Math.min(this.#bound, this.#lower.topPriority);
    for (const lower = this.#lower; lower.size > 0; lower.pop()) {
      if (lower.topPriority <= this.#bound) slots.push(lower.topSlot);
    }
    return slots.reverse();
  }

  #measure(): void {
    const vectors = this.#vectors;
    vectors.measure(this.#batched);
    for (let i = 0; i < this.#batched; i++) {
      const slot = vectors.slots[i]!;
      const distance = vectors.distances[i]!;
      const uncertainty = vectors.uncertainty(slot, distance);
      if (distance - uncertainty > this.#bound) continue;
      this.#bound = this.#upper.keepLowest(slot, distance + uncertainty, this.#k);
      this.#lower.keepLowest(slot, distance - uncertainty, this.#k + DOUBTFUL_SLOTS_MAX);
    }
    this.#batched = 0;
  }
}
