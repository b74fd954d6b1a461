/** Repeats a backup or an archive until a signal arrives. */
import { setTimeout as sleep } from "node:timers/promises";
import { EnvelopeError } from "../../core/errors.ts";
import { visibleLines } from "../../core/text/visible-text.ts";
import { outcomeOf } from "../resp/retries.ts";

const RETRY_MS = 60_000;
/** The wall clock is read this often, because it may jump and a machine may be suspended. */
const SLEEP_MS_MAX = 10_000;

/** The time of the first run after a given time. */
export type Schedule = (afterMs: number) => number;

/**
 * Runs now, and then by the schedule, never two at once. A failure of the first run is thrown, because it is probably a mistake in
 * the command. Later ones are printed, and the run is tried again within a minute.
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
