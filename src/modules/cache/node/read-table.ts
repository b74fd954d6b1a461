/**
 * The last reads of keys, for all caches that this node leads. The table has a fixed size. A hash has two places, and
 * a new one replaces the older read there. A key whose read is lost counts as used when it was written.
 *
 * A *use* is a time that compares reads with stamps: milliseconds, with the counter as a fraction. Main thread only.
 */
import { type Stamp, stampMilliseconds } from "../../../core/stamp.ts";

const PLACE_BYTES = 12;
const PLACES_MIN = 256;
/** A double has this many fractions left beside the milliseconds. */
const FRACTIONS = 4096;

export class ReadTable {
  readonly #hashes: Int32Array;
  readonly #uses: Float64Array;
  readonly #shift: number;
  #lastUse = 0;

  /** The bytes of the largest table within a limit. */
  static bytesWithin(bytesMax: number): number {
    return PLACE_BYTES * 2 ** Math.floor(Math.log2(Math.max(PLACES_MIN, bytesMax / PLACE_BYTES)));
  }

  constructor(byteCount: number) {
    this.#hashes = new Int32Array(byteCount / PLACE_BYTES);
    this.#uses = new Float64Array(byteCount / PLACE_BYTES);
    this.#shift = Math.clz32(byteCount / PLACE_BYTES) + 1;
  }

  /** The read comes after all earlier reads, and after the newest stamp of its shard. */
  note(hash: number, newest: Stamp): void {
    const hashes = this.#hashes;
    const uses = this.#uses;
    let place = this.#placeOf(hash);
    const other = place ^ 1;
    if (hashes[place] !== (hash | 0) && (hashes[other] === (hash | 0) || uses[other]! < uses[place]!)) place = other;
    this.#lastUse = Math.max(this.#lastUse, useOfStamp(newest.high, newest.low)) + 1 / FRACTIONS;
    hashes[place] = hash;
    uses[place] = this.#lastUse;
  }

  /** The later of a key's stamp and its last read. */
  useOf(hash: number, stampHigh: number, stampLow: number): number {
    let place = this.#placeOf(hash);
    if (this.#hashes[place] !== (hash | 0)) place ^= 1;
    return Math.max(useOfStamp(stampHigh, stampLow), this.#hashes[place] === (hash | 0) ? this.#uses[place]! : 0);
  }

  /** The keys of one shard share ranges of hashes, so the bits are mixed again. */
  #placeOf(hash: number): number {
    return Math.imul(hash, 0x9e37_79b1) >>> this.#shift;
  }
}

function useOfStamp(high: number, low: number): number {
  return stampMilliseconds(high, low) + Math.min(low & 0xffff, FRACTIONS - 1) / FRACTIONS;
}
