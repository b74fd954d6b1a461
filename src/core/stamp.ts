/**
 * A stamp orders every version in the database: a hybrid logical clock (Kulkarni et al., "Logical Physical Clocks",
 * 2014) of 48 bits of milliseconds and a 16-bit counter, kept as two u32 so that hot paths allocate nothing.
 *
 *   high: milliseconds >>> 16          low: (milliseconds & 0xffff) << 16 | counter
 */
import { assert } from "./assert.ts";
import { type Field, record, u32 } from "./bytes/message-fields.ts";

export interface Stamp {
  readonly high: number;
  readonly low: number;
}

export const ZERO_STAMP: Stamp = { high: 0, low: 0 };
export const MAX_STAMP: Stamp = { high: 0xffffffff, low: 0xffffffff };

export function compareStamps(aHigh: number, aLow: number, bHigh: number, bLow: number): number {
  return aHigh === bHigh ? aLow - bLow : aHigh - bHigh;
}

export function stampMilliseconds(high: number, low: number): number {
  return high * 0x10000 + (low >>> 16);
}

/**
 * The leader's clock. `next` is strictly increasing even if the wall clock goes back; `high` and `low` hold the last
 * stamp.
 */
export class HybridClock {
  high = 0;
  low = 0;

  /** From now on all stamps are greater than this one. */
  observe(high: number, low: number): void {
    if (compareStamps(high, low, this.high, this.low) > 0) {
      this.high = high;
      this.low = low;
    }
  }

  /**
   * Advances to the next stamp, in `high` and `low`. If the counter is full, the stamp moves to the next millisecond.
   */
  next(wallMilliseconds: number): void {
    const high = Math.floor(wallMilliseconds / 0x10000);
    // `%` on a number above 2^31 would call the C library.
    const low = ((wallMilliseconds - high * 0x10000) << 16) >>> 0;
    if (high > this.high || (high === this.high && low > this.low)) {
      this.high = high;
      this.low = low;
      return;
    }
    if (this.low === 0xffffffff) {
      assert(this.high < 0xffffffff, "the clock never reaches the end of time");
      this.high += 1;
      this.low = 0;
      return;
    }
    this.low += 1;
  }

  /** Advances over `count` consecutive stamps of one millisecond, to the last of them. */
  nextSeveral(wallMilliseconds: number, count: number): void {
    assert(count >= 1 && count <= 0x10000, "a millisecond has enough stamps");
    this.next(wallMilliseconds);
    if ((this.low & 0xffff) + count > 0x10000) this.next(stampMilliseconds(this.high, this.low) + 1);
    this.low += count - 1;
  }
}

// Comparisons and conversions of whole stamps, for code that is not on a hot path.

export const stampField: Field<Stamp> = record({ high: u32, low: u32 });

export function isAbove(a: Stamp, b: Stamp): boolean {
  return compareStamps(a.high, a.low, b.high, b.low) > 0;
}

export function laterStamp(a: Stamp, b: Stamp): Stamp {
  return isAbove(a, b) ? a : b;
}

/** The largest stamp below one that is not zero. */
export function stampBefore({ high, low }: Stamp): Stamp {
  return low === 0 ? { high: high - 1, low: MAX_STAMP.low } : { high, low: low - 1 };
}

/** The first stamp of a millisecond since 1970; the zero stamp for earlier times. */
export function firstStampAt(timeMs: number): Stamp {
  const ms = Math.max(0, Math.floor(timeMs));
  return { high: Math.floor(ms / 0x10000), low: (ms % 0x10000) * 0x10000 };
}

export function stampMs({ high, low }: Stamp): number {
  return stampMilliseconds(high, low);
}

export function stampOf({ stampHigh, stampLow }: { readonly stampHigh: number; readonly stampLow: number }): Stamp {
  return { high: stampHigh, low: stampLow };
}

/** The stamp as clients know it: a version. */
export function stampNumber({ high, low }: Stamp): bigint {
  return (BigInt(high) << 32n) | BigInt(low);
}

/** `version` has at most 64 bits. */
export function stampOfNumber(version: bigint): Stamp {
  return { high: Number(version >> 32n), low: Number(version & 0xffff_ffffn) };
}
