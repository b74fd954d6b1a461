/**
 * Searches the smallest run that still fails: a failing run is repeated with less time, without some of its faults, or
 * with fewer clients, and replaced by any that still fails. Faults are omitted in ever smaller groups, as in Zeller and
 * Hildebrandt, "Simplifying and Isolating Failure-Inducing Input" (2002). Any violation counts, not only the first one
 * seen.
 */
import type { ClusterRun } from "../cluster-run.ts";
import type { Shortening } from "./shortening.ts";

const TIME_SHARES = [0.25, 0.5, 0.75, 0.9];

export interface Least {
  readonly shortening: Shortening;
  readonly run: ClusterRun;
  /** Number of runs in the search. */
  readonly tryCount: number;
}

/** `run` makes a run in a reduced form; `failed` is its result for `shortening`. At most `triesMax` runs are made. */
export async function shrink(
  run: (shortening: Shortening) => Promise<ClusterRun>,
  shortening: Shortening,
  failed: ClusterRun,
  triesMax: number,
): Promise<Least> {
  const least = { shortening, run: failed, tryCount: 0 };
  /** Keeps the reduction if the run still fails. */
  const attempt = async (reduction: Partial<Shortening>): Promise<boolean> => {
    if (least.tryCount >= triesMax) return false;
    least.tryCount += 1;
    const shorter = { ...least.shortening, ...reduction };
    const result = await run(shorter);
    if (result.violations.length === 0) return false;
    least.shortening = shorter;
    least.run = result;
    return true;
  };
  for (let before = -1; before !== sizeOf(least) && least.tryCount < triesMax; ) {
    before = sizeOf(least);
    for (const share of TIME_SHARES)
      if (await attempt({ troubledMsMax: Math.ceil(least.run.troubledMs * share) })) break;
    for (const group of groupsOf(remainingFaults(least))) {
      const omitted = least.shortening.omitted.union(new Set(group));
      if (omitted.size > least.shortening.omitted.size) await attempt({ omitted });
    }
    for (let count = 1; count < least.run.clientCount; count++) if (await attempt({ clientsMax: count })) break;
  }
  return least;
}

/** Falls with every successful reduction. */
function sizeOf(least: Least): number {
  return remainingFaults(least).length * 1e6 + least.run.clientCount * 1e5 + least.run.troubledMs;
}

function remainingFaults({ shortening, run }: Least): number[] {
  const numbers = Array.from({ length: run.faultCount }, (_, i) => i + 1);
  return numbers.filter((number) => !shortening.omitted.has(number));
}

/** Yields the whole list, then its halves, their halves, and so on down to single numbers. */
function* groupsOf(numbers: readonly number[]): Generator<readonly number[]> {
  for (let size = numbers.length; size >= 1; size = Math.floor(size / 2)) {
    for (let start = 0; start < numbers.length; start += size) yield numbers.slice(start, start + size);
  }
}
