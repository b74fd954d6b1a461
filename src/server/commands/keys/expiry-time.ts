/** Times of expiry as clients give them: seconds or milliseconds, from now or since 1970. */
import { I64_MAX, I64_MIN } from "../../../wire/resp-integer.ts";
import { invalidExpiry, NOT_AN_INTEGER } from "../../command/texts.ts";

export type ExpiryOption = "ex" | "px" | "exat" | "pxat";

/** Replaces times up to the epoch, because 0 means "no expiry". */
const LONG_AGO_MS = 1;

export function isExpiryOption(word: string): word is ExpiryOption {
  return word === "ex" || word === "px" || word === "exat" || word === "pxat";
}

/**
 * The time as milliseconds since 1970, or the text of an error: no integer (null), not positive though required, or beyond
 * 2^63 − 1 ms. Times beyond 2^53 − 1 ms (the year 287396) are reduced to that.
 */
export function absoluteExpiry(
  value: bigint | null,
  option: ExpiryOption,
  nowMs: number,
  command: string,
  positive: boolean,
): number | string {
  if (value === null) return NOT_AN_INTEGER;
  if (positive && value <= 0n) return invalidExpiry(command);
  const ms = option === "ex" || option === "exat" ? value * 1000n : value;
  if (ms > I64_MAX || ms < I64_MIN) return invalidExpiry(command);
  const absolute = option === "ex" || option === "px" ? ms + BigInt(nowMs) : ms;
  if (absolute > I64_MAX) return invalidExpiry(command);
  // The command's stamp may be slightly older than `nowMs`, and the key must go all the same.
  if (value <= 0n) return LONG_AGO_MS;
  return Math.min(Math.max(LONG_AGO_MS, Number(absolute)), Number.MAX_SAFE_INTEGER);
}
