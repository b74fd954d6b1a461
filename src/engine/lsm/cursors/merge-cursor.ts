/**
 * Merges many sources (memtables, runs of tables) in the order of record/version.ts, or in reverse. The sources are in
 * a heap. If two are at the same version, both are visited: the earlier source in the list first on the way forward,
 * and last on the way back. While one source provides several versions in a row, each costs one comparison, with the
 * runner-up. One thread.
 */
import { assert } from "../../../core/assert.ts";
import { compareBytes, EMPTY_BYTES, equalBytes } from "../../../core/bytes/bytes.ts";
import type { Stamp } from "../../../core/stamp.ts";
import { compareVersions, type TwoWayCursor, type VersionCursor, type VersionKind } from "../../../record/version.ts";

/** Moves forward only, which all sources support and which is enough for jobs. */
export class MergeCursor<Source extends VersionCursor = VersionCursor> implements VersionCursor {
  protected readonly sources: readonly Source[];
  /** The current source, while the cursor is valid. */
  protected top: Source;
  /** Indexes of the sources that are not exhausted, as a binary heap with the next one first. */
  readonly #heap: Int32Array;
  #heapCount = 0;
  /** Bucket and key of each source, read once after each move. */
  readonly #buckets: Uint32Array;
  readonly #keys: Uint8Array[];
  /** 1 on the way forward, −1 on the way back. */
  #direction: 1 | -1 = 1;
  /** Position in the heap of the smaller of the root's children; 0 if unknown. */
  #runnerUp = 0;

  /** The cursor takes over the sources and moves them. Invalid before the first `seek`. */
  constructor(sources: readonly Source[]) {
    this.sources = sources;
    this.top = sources[0]!;
    this.#heap = new Int32Array(sources.length);
    this.#buckets = new Uint32Array(sources.length);
    this.#keys = sources.map(() => EMPTY_BYTES);
  }

  get valid(): boolean {
    return this.#heapCount > 0;
  }
  get bucket(): number {
    return this.top.bucket;
  }
  get key(): Uint8Array {
    return this.top.key;
  }
  get stampHigh(): number {
    return this.top.stampHigh;
  }
  get stampLow(): number {
    return this.top.stampLow;
  }
  get origin(): number {
    return this.top.origin;
  }
  get kind(): VersionKind {
    return this.top.kind;
  }
  get expiryMs(): number {
    return this.top.expiryMs;
  }
  get value(): Uint8Array {
    return this.top.value;
  }

  seek(bucket: number, key: Uint8Array): void {
    for (const source of this.sources) source.seek(bucket, key);
    this.begin(1);
  }

  next(): void {
    assert(this.#direction === 1 && this.valid, "a walk goes forward after a seek");
    const top = this.top;
    top.next();
    this.moved(top);
  }

  leap(stamp: Stamp): void {
    const { bucket, key } = this.top;
    for (const source of this.sources)
      if (source.valid && source.bucket === bucket && equalBytes(source.key, key)) source.leap?.(stamp);
    this.begin(1);
  }

  protected get direction(): 1 | -1 {
    return this.#direction;
  }

  /** Rebuilds the heap after all sources have been positioned. */
  protected begin(direction: 1 | -1): void {
    this.#direction = direction;
    this.#heapCount = 0;
    for (let i = 0; i < this.sources.length; i++) if (this.sources[i]!.valid) this.#heap[this.#heapCount++] = i;
    for (let i = 0; i < this.#heapCount; i++) this.#readKey(this.#heap[i]!);
    for (let i = (this.#heapCount >>> 1) - 1; i >= 0; i--) this.#siftDown(i);
    this.#takeTop();
  }

  /** Restores the heap after the first source has moved. */
  protected moved(top: Source): void {
    if (!top.valid) {
      this.#heapCount -= 1;
      this.#heap[0] = this.#heap[this.#heapCount]!;
      this.#siftDown(0);
      this.#takeTop();
      return;
    }
    if (this.#heapCount === 1) return;
    this.#readKey(this.#heap[0]!);
    if (this.#runnerUp === 0) {
      this.#runnerUp = this.#heapCount > 2 && this.#isBefore(this.#heap[2]!, this.#heap[1]!) ? 2 : 1;
    }
    const first = this.#heap[0]!;
    const second = this.#heap[this.#runnerUp]!;
    if (this.#isBefore(first, second)) return;
    this.#heap[0] = second;
    this.#heap[this.#runnerUp] = first;
    this.#siftDown(this.#runnerUp);
    this.#takeTop();
  }

  #readKey(index: number): void {
    const { bucket, key } = this.sources[index]!;
    this.#buckets[index] = bucket;
    this.#keys[index] = key;
  }

  #takeTop(): void {
    this.#runnerUp = 0;
    if (this.#heapCount > 0) this.top = this.sources[this.#heap[0]!]!;
  }

  #siftDown(from: number): void {
    const heap = this.#heap;
    const moving = heap[from]!;
    let hole = from;
    for (;;) {
      let child = 2 * hole + 1;
      if (child >= this.#heapCount) break;
      if (child + 1 < this.#heapCount && this.#isBefore(heap[child + 1]!, heap[child]!)) child += 1;
      if (!this.#isBefore(heap[child]!, moving)) break;
      heap[hole] = heap[child]!;
      hole = child;
    }
    heap[hole] = moving;
  }

  #isBefore(a: number, b: number): boolean {
    const byKey = this.#buckets[a]! - this.#buckets[b]! || compareBytes(this.#keys[a]!, this.#keys[b]!);
    return (byKey || compareVersions(this.sources[a]!, this.sources[b]!) || a - b) * this.#direction < 0;
  }
}

/** Moves in both directions. To change the direction, position it again. */
export class TwoWayMergeCursor extends MergeCursor<TwoWayCursor> implements TwoWayCursor {
  seekBefore(bucket: number, key: Uint8Array): void {
    for (const source of this.sources) source.seekBefore(bucket, key);
    this.begin(-1);
  }

  previous(): void {
    assert(this.direction === -1 && this.valid, "a walk goes back after a seekBefore");
    const top = this.top;
    top.previous();
    this.moved(top);
  }
}
