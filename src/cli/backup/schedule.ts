/** The times of backups: when a backup or an archive is repeated, and how long backups are kept. */
import { setTimeout as sleep } from "node:timers/promises";
import { EnvelopeError } from "../../core/errors.ts";
import { visibleLines } from "../../core/text/visible-text.ts";
import { outcomeOf } from "../../env/retries.ts";
import { InvalidArgumentError } from "commander";
import { parseDuration } from "../../core/text/units.ts";

const RETRY_MS = 60_000;
/** The wall clock is read this often, because it may jump and a machine may be suspended. */
const SLEEP_MS_MAX = 10_000;

/** The time of the first run after a given time. */
export type Schedule = (afterMs: number) => number;

/**
 * Runs now, and then by the schedule, never two at once. A failure of the first run is thrown, because it is probably a
 * mistake in the command. Later ones are printed, and the run is tried again within a minute.
 */
export async function repeat(
  schedule: Schedule | null,
  signal: AbortSignal,
  run: (nextMs: number | null, isFirst: boolean) => Promise<void>,
): Promise<void> {
  if (schedule === null) return run(null, true);
  for (let isFirst = true; !signal.aborted; isFirst = false) {
    let nextMs = schedule(Date.now());
    const outcome = await outcomeOf(run(nextMs, isFirst));
    if (outcome instanceof EnvelopeError) {
      if (isFirst) throw outcome;
      process.stderr.write(`${new Date().toISOString()} ${outcome.code}: ${visibleLines(outcome.message)}\n`);
      nextMs = Math.min(nextMs, Date.now() + RETRY_MS);
    }
    while (Date.now() < nextMs && !signal.aborted) {
      // Only the signal rejects it.
      await sleep(Math.min(nextMs - Date.now(), SLEEP_MS_MAX), null, { signal }).catch(() => undefined);
    }
  }
}

// The time of `--keep-for`. Months and years follow the calendar, in UTC.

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

/** A day that the earlier month lacks becomes its last day. */
function monthsBefore(nowMs: number, months: number): number {
  return Temporal.Instant.fromEpochMilliseconds(nowMs).toZonedDateTimeISO("UTC").subtract({ months }).epochMilliseconds;
}
