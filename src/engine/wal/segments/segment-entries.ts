/**
 * The places of the live entries of one segment. Entries are appended in log order and superseded only from the end, so
 * they always have consecutive indexes and ascending offsets: three columns of u32, no object per entry. The columns of
 * a sealed segment may stay in its hint until the first read (`load`). The shard's thread only.
 */
import { assert } from "../../../core/assert.ts";
import { grown } from "../../../core/bytes/bytes.ts";

const ENTRIES_MIN = 64;

export class SegmentEntries {
  /** Index of the first live entry; undefined while `count` is 0. */
  firstIndex = 0;
  count = 0;
  offsets: Uint32Array;
  byteCounts: Uint32Array;
  checksums: Uint32Array;
  /** The last segment that has superseded entries of this one. */
  supersededBy: SegmentEntries | null = null;
  #load: ((into: SegmentEntries) => void) | null;

  /** With `load` the columns are missing until the first `ensureLoaded`, which calls it to `replace` them. */
  constructor(load: ((into: SegmentEntries) => void) | null = null) {
    this.#load = load;
    const room = load === null ? ENTRIES_MIN : 0;
    this.offsets = new Uint32Array(room);
    this.byteCounts = new Uint32Array(room);
    this.checksums = new Uint32Array(room);
  }

  get lastIndex(): number {
    return this.firstIndex + this.count - 1;
  }

  ensureLoaded(): void {
    if (this.#load === null) return;
    this.#load(this);
    this.#load = null;
    assert(this.offsets.length >= this.count, "a hint holds every live entry");
  }

  /** Sets the columns of a segment whose entries were in its hint. They begin with entry `firstIndex`. */
  replace(offsets: Uint32Array, byteCounts: Uint32Array, checksums: Uint32Array): void {
    this.offsets = offsets;
    this.byteCounts = byteCounts;
    this.checksums = checksums;
  }

  append(index: number, offset: number, byteCount: number, checksum: number): void {
    if (this.count === 0) this.firstIndex = index;
    if (this.count === this.offsets.length) this.#grow();
    this.offsets[this.count] = offset;
    this.byteCounts[this.count] = byteCount;
    this.checksums[this.count] = checksum;
    this.count += 1;
  }

  /** Removes every entry from `index` on. */
  truncateFrom(index: number): void {
    if (index <= this.firstIndex) this.count = 0;
    else this.count = Math.min(this.count, index - this.firstIndex);
  }

  #grow(): void {
    assert(this.#load === null, "only a segment being written grows");
    const room = Math.max(ENTRIES_MIN, this.offsets.length * 2);
    this.offsets = grown(this.offsets, room);
    this.byteCounts = grown(this.byteCounts, room);
    this.checksums = grown(this.checksums, room);
  }
}
