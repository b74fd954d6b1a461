/** The time of `--keep-for`. Months and years follow the calendar, in UTC. */
import { InvalidArgumentError } from "commander";
import { parseDuration } from "../../core/text/units.ts";

const UNITS: Readonly<Record<string, string>> = {
  ms: "millisecond",
  s: "second",
  m: "minute",
  h: "hour",
  d: "day",
  w: "week",
  mo: "month",
  y: "year",
};

export interface KeepFor {
  /** "6 minutes". Other backup programs read `6m` as months, so the output spells the unit. */
  readonly words: string;
  /** When the kept time begins, if it ends at `nowMs`. */
  since(nowMs: number): number;
}

export function parseKeepFor(text: string): KeepFor {
  const [, count = "", unit = ""] = /^([\d.]+) ?([A-Za-z]?[a-z])$/.exec(text) ?? [];
  const words = `${Number(count)} ${UNITS[unit.toLowerCase()]}${Number(count) === 1 ? "" : "s"}`;
  if (/^\d{1,4}$/.test(count) && (unit === "mo" || unit === "y")) {
    return { words, since: (nowMs) => monthsBefore(nowMs, Number(count) * (unit === "y" ? 12 : 1)) };
  }
  const ms = unit === "" ? null : parseDuration(text);
  if (ms !== null) return { words, since: (nowMs) => nowMs - ms };
  throw new InvalidArgumentError(
    "It must be a time like 90m (minutes), 12h, 30d, 4w, or whole months or years: 6mo, 1y.",
  );
}

function monthsBefore(nowMs: number, months: number): number {
  const date = new Date(nowMs);
  const day = date.getUTCDate();
  date.setUTCMonth(date.getUTCMonth() - months);
  // A shorter month has overflowed into the next one. Day 0 is its last day.
  if (date.getUTCDate() !== day) date.setUTCDate(0);
  return date.getTime();
}
