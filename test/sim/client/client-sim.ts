/** One seed of the simulation in which the real TypeScript client works against three simulated nodes. */
import { newJobHead } from "../../../src/client/queues/producer.ts";
import { Scheduler } from "../../../src/sim/world/scheduler.ts";
import { EPOCH_MS } from "../../../src/sim/world/sim-clock.ts";
import { jobs } from "./loads/jobs.ts";
import { lateLeases } from "./loads/late-leases.ts";
import { lateReports } from "./loads/late-reports.ts";
import { messages } from "./loads/messages.ts";
import { pops } from "./loads/pops.ts";
import { schedules } from "./loads/schedules.ts";
import { transactions } from "./loads/transactions.ts";
import { WATCHED_BUCKET, watches } from "./loads/watches.ts";
import { writes } from "./loads/writes.ts";
import { END_MS_MAX, Run, sleep } from "./run.ts";
import { SimulatedRuntime } from "./simulated-runtime.ts";
import { type Load, Stage } from "./stage.ts";

const LOADS: Record<string, Load> = {
  writes,
  transactions,
  jobs,
  lateLeases,
  lateReports,
  schedules,
  pops,
  watches,
  messages,
};
const RUN_MS_MAX = 200_000;
/** The clocks of the programs stay below the year 2109, up to which the ids of jobs follow them. */
const CLOCK_SEEDS = 10_000_000;

export interface ClientSimResult {
  readonly violations: readonly string[];
  readonly counts: ReadonlyMap<string, number>;
  /** Equal for equal runs. */
  readonly fingerprint: string;
  readonly simulatedMs: number;
}

/**
 * The client keeps a random mark and the highest id of a job for the life of its process. So that earlier runs change
 * nothing, the mark is drawn here, and each seed has a later clock. Run the seeds of one process in ascending order.
 */
function drawProcessMark(): void {
  using runtime = new SimulatedRuntime(new Scheduler(1));
  runtime.replace(Date, { now: () => 0 });
  newJobHead({});
}

/** `listener` gets the lines of the trace. */
export async function runClientSim(
  seed: number,
  listener: ((line: string) => void) | null = null,
): Promise<ClientSimResult> {
  drawProcessMark();
  using run = new Run(seed, listener);
  using stage = new Stage(run);
  const { rules, trace } = run.cluster.world;
  const fail = (thrown: unknown): void => run.fail(`an error was thrown: ${thrown?.stack ?? thrown}`);
  run.runtime.replace(Date, { now: () => EPOCH_MS + (seed % CLOCK_SEEDS) * RUN_MS_MAX + Math.floor(run.nowMs) });
  process.on("unhandledRejection", fail);
  const play = stage.auditor.start(() => playOn(stage));
  await run.runtime.finish(Promise.race([play, run.failure]), RUN_MS_MAX).catch(fail);
  process.off("unhandledRejection", fail);
  const violations = [...run.violations, ...rules.violations, ...trace.takeDefects()];
  return { violations, counts: run.counts, fingerprint: trace.fingerprint, simulatedMs: run.nowMs };
}

async function playOn(stage: Stage): Promise<void> {
  const { run, auditor } = stage;
  const everyone = [auditor, ...stage.programs];
  await Promise.all(everyone.map((program) => program.connect()));
  await auditor.db.buckets.create(WATCHED_BUCKET, { changes: "1h" });
  run.begin();
  const open = new Set(Object.keys(LOADS));
  const loads = Object.entries(LOADS).map(([name, load]) => load(stage).then(() => open.delete(name)));
  const hang = stage.faults.inject().then(async () => {
    await sleep(2 * END_MS_MAX);
    run.fail(`these loads do not end: ${[...open].join(", ")}`);
  });
  await Promise.race([Promise.all(loads), hang]);
  await Promise.all(everyone.map((program) => program.close()));
}
