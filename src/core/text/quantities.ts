/**
 * Numbers for people: about three digits and a unit. Null stands for a figure that is not known. Any thread, and the
 * console.
 */

export const UNKNOWN = "–";

type Scale = readonly (readonly [size: number, unit: string])[];

const BYTES: Scale = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"].map((unit, power) => [1024 ** power, ` ${unit}`]);
const COUNTS: Scale = ["", "k", "M", "G"].map((unit, power) => [1000 ** power, unit]);
const TIMES: Scale = [
  [0.001, " µs"],
  [1, " ms"],
  [1_000, " s"],
  [60_000, " min"],
  [3_600_000, " h"],
  [86_400_000, " d"],
];

function scaled(value: number | null, scale: Scale): string {
  if (value === null || !Number.isFinite(value)) return UNKNOWN;
  // 999.7 is rounded to 1000, so it already takes the next unit.
  const [size, unit] = scale.findLast(([least]) => Math.abs(value) >= least * 0.9995) ?? scale[0]!;
  const shown = value / size;
  return `${Number(shown.toFixed(Math.abs(shown) >= 100 ? 0 : Math.abs(shown) >= 10 ? 1 : 2))}${unit}`;
}

export function showBytes(byteCount: number | null): string {
  return scaled(byteCount, BYTES);
}

export function showMs(ms: number | null): string {
  return ms === 0 ? "0 ms" : scaled(ms, TIMES);
}

/** "12.3k ops/s" */
export function showRate(perSecond: number | null, unit = "ops"): string {
  return perSecond === null ? UNKNOWN : `${scaled(perSecond, COUNTS)} ${unit}/s`;
}

/** `share` is 1 for the whole. */
export function showPercent(share: number | null): string {
  if (share === null || !Number.isFinite(share)) return UNKNOWN;
  return `${Number((share * 100).toFixed(share < 0.1 ? 1 : 0))} %`;
}

/** "1 key", "1,200 keys" */
export function showCount(count: number | null, one: string, many = `${one}s`): string {
  return count === null ? UNKNOWN : `${count.toLocaleString("en-US")} ${count === 1 ? one : many}`;
}
