/** Durations and sizes as users write them. Any thread. */

const UNIT_MS: Readonly<Record<string, number>> = {
  ms: 1,
  s: 1_000,
  m: 60_000,
  h: 3_600_000,
  d: 86_400_000,
  w: 604_800_000,
};

/** Whole milliseconds, or null if the text is no duration. A number without a unit is in milliseconds. */
export function parseDuration(text: string): number | null {
  const match = /^(\d{1,15}(?:\.\d{1,6})?) ?(ms|s|m|h|d|w)?$/.exec(text.toLowerCase());
  if (match === null) return null;
  const ms = Math.round(Number(match[1]) * UNIT_MS[match[2] ?? "ms"]!);
  return Number.isSafeInteger(ms) ? ms : null;
}

// Sizes as people write them: 4096, 64KiB, 100MiB, 1GiB.

const KIB = 1024;
const BYTES_OF_SUFFIX: Readonly<Record<string, number>> = {
  "": 1,
  kib: KIB,
  mib: KIB * KIB,
  gib: KIB * KIB * KIB,
  tib: KIB * KIB * KIB * KIB,
};

/** Null if the text is no size, or one above 2^53. */
export function parseByteSize(text: string): number | null {
  const match = /^(\d{1,16})\s*([a-z]*)$/i.exec(text);
  const unit = BYTES_OF_SUFFIX[match?.[2]?.toLowerCase() ?? "none"];
  if (match === null || unit === undefined) return null;
  const byteCount = Number(match[1]) * unit;
  return Number.isSafeInteger(byteCount) ? byteCount : null;
}

/** The longest delay of a JavaScript timer. A longer one fires at once. */
export const TIMER_MS_MAX: number = 2 ** 31 - 1;
