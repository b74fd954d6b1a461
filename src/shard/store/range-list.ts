/**
 * Ranges of byte strings in key order, without overlaps. Each write searches the list, so the first bytes of the upper
 * bounds are also kept as numbers in flat memory. A search over the strings would wait for memory at every step. One
 * thread.
 */
import { assert } from "../../core/assert.ts";
import { bytesOfString, compareWithString } from "../../core/bytes/bytes.ts";
import { HEAD_BYTES, headOf } from "../../engine/sstable/key-head.ts";

/** The numbers of one bound. The key of an entry often differs only after its tenth byte. */
const HEAD_COUNT = 4;
/** Those of the key that is searched. */
const SOUGHT = new Float64Array(HEAD_COUNT);

/** An upper bound above all byte strings. */
export const ABOVE_ALL_KEYS = "\u0100";

/** Byte strings from `low` on, below `high`. */
export interface Bounds {
  readonly low: string;
  readonly high: string;
}

export class RangeList<Item extends Bounds> {
  readonly #items: Item[] = [];
  readonly #heads: number[] = [];

  get length(): number {
    return this.#items.length;
  }

  /** Undefined outside the list. */
  get(at: number): Item | undefined {
    return at >= 0 && at < this.#items.length ? this.#items[at] : undefined;
  }

  insert(at: number, item: Item): void {
    const fitsBefore = (this.get(at - 1)?.high ?? item.low) <= item.low;
    assert(fitsBefore && item.high <= (this.get(at)?.low ?? item.high), "the ranges of a list do not overlap");
    if (item.high === ABOVE_ALL_KEYS) SOUGHT.fill(Infinity);
    else takeHeads(bytesOfString(item.high), 0, item.high.length);
    this.#items.splice(at, 0, item);
    this.#heads.splice(at * HEAD_COUNT, 0, ...SOUGHT);
  }

  remove(at: number): Item {
    this.#heads.splice(at * HEAD_COUNT, HEAD_COUNT);
    return this.#items.splice(at, 1)[0]!;
  }

  /** The place of the first range that ends after the key; the length of the list if there is none. */
  firstEndingAfter(key: string): number {
    return key === ABOVE_ALL_KEYS ? this.#items.length : this.#search(bytesOfString(key), 0, key.length);
  }

  /** The place of the range around the key `bytes[start, end)`; −1 if there is none. It allocates nothing. */
  placeOf(bytes: Uint8Array, start: number, end: number): number {
    const items = this.#items;
    // The entries of other indexes in the same space usually end here.
    if (items.length === 0 || compareWithString(bytes, start, end, items[0]!.low) < 0) return -1;
    if (compareWithString(bytes, start, end, items[items.length - 1]!.high) >= 0) return -1;
    const first = this.#search(bytes, start, end);
    return compareWithString(bytes, start, end, items[first]!.low) >= 0 ? first : -1;
  }

  #search(bytes: Uint8Array, start: number, end: number): number {
    const items = this.#items;
    const heads = this.#heads;
    takeHeads(bytes, start, end);
    let first = 0;
    for (let last = items.length; first < last; ) {
      const middle = (first + last) >>> 1;
      let order = 0;
      for (let at = 0; at < HEAD_COUNT && order === 0; at++) order = SOUGHT[at]! - heads[middle * HEAD_COUNT + at]!;
      if ((order || compareWithString(bytes, start, end, items[middle]!.high)) < 0) last = middle;
      else first = middle + 1;
    }
    return first;
  }
}

function takeHeads(bytes: Uint8Array, start: number, end: number): void {
  for (let at = 0; at < HEAD_COUNT; at++) SOUGHT[at] = headOf(bytes, start + at * HEAD_BYTES, end);
}
