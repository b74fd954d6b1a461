/**
 * Campaigns: one weather, many seeds, for the command `sim` and for tests. Each seed runs independently, so the result
 * does not depend on the number of threads (src/cli/sim/sim-pool.ts).
 */
import { type ClusterRun, noWork, WORK } from "./cluster-run.ts";
import { runClusterSim } from "./cluster-sim.ts";
import type { Shortening } from "./faults/shortening.ts";
import { type Least, shrink } from "./faults/shrink.ts";
import type { Weather } from "./weathers.ts";

/** A run to be made. */
export interface RunOrder {
  readonly seed: number;
  readonly weather: Weather;
  readonly shortening: Shortening;
  /** Limit of runs for reducing a failure; 0: do not reduce it. */
  readonly triesMax: number;
}

export interface RunReport {
  readonly order: RunOrder;
  readonly run: ClusterRun;
  /** The reduced failure with its complete trace. */
  readonly least: (Least & { readonly trace: readonly string[] }) | null;
}

export async function runOrder(order: RunOrder): Promise<RunReport> {
  const { seed, weather, shortening, triesMax } = order;
  const run = await runClusterSim(seed, weather, shortening);
  if (run.violations.length === 0 || triesMax === 0) return { order, run, least: null };
  const least = await shrink((shorter) => runClusterSim(seed, weather, shorter), shortening, run, triesMax);
  const trace: string[] = [];
  await runClusterSim(seed, weather, least.shortening, (line) => trace.push(line));
  return { order, run, least: { ...least, trace } };
}

/** The summary of a campaign. */
export class Tally {
  runCount = 0;
  callCount = 0;
  restartCount = 0;
  /** Number of emptied buckets. */
  renewalCount = 0;
  faultCount = 0;
  /** Number of compared replica states. */
  stateCount = 0;
  /** Number of transactions that shared their commit with others. */
  mergedCount = 0;
  readonly work = noWork();
  /** The runs that have done any work of a kind. */
  readonly runsWith = noWork();
  /** Keys whose history was too long to check. */
  undecidedCount = 0;
  simulatedMs = 0;
  /** The longest time until a cluster was at rest. */
  restMsMax = 0;
  /** The failed runs; `bun run sim cluster --weather W --seed N` replays one. */
  readonly failures: ClusterRun[] = [];

  add(run: ClusterRun): void {
    this.runCount += 1;
    this.callCount += run.callCount;
    this.restartCount += run.restartCount;
    this.renewalCount += run.renewalCount;
    this.faultCount += run.faultCount;
    this.stateCount += run.stateCount;
    this.mergedCount += run.mergedCount;
    for (const kind of WORK) this.work[kind] += run.work[kind];
    for (const kind of WORK) this.runsWith[kind] += Number(run.work[kind] > 0);
    this.undecidedCount += run.undecidedCount;
    this.simulatedMs += run.simulatedMs;
    this.restMsMax = Math.max(this.restMsMax, run.restMs);
    if (run.violations.length > 0) this.failures.push(run);
  }
}
