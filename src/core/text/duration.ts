/** Durations as users write them: a number with one of the units ms, s, m, h, d and w. Any thread. */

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
