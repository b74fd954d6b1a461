/** Comparisons and conversions of whole stamps (stamp.ts), for code that is not on a hot path. Any thread. */
import { type Field, record, u32 } from "./bytes/message-fields.ts";
import { compareStamps, type Stamp, stampMilliseconds } from "./stamp.ts";

export const stampField: Field<Stamp> = record({ high: u32, low: u32 });

export function isAbove(a: Stamp, b: Stamp): boolean {
  return compareStamps(a.high, a.low, b.high, b.low) > 0;
}

export function laterStamp(a: Stamp, b: Stamp): Stamp {
  return isAbove(a, b) ? a : b;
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
