/** Runs and campaigns of a simulated engine. */
import { runAgeing } from "./engine-ageing.ts";
import { runBitrot } from "./engine-bitrot.ts";
import type { EngineProfile } from "./engine-profiles.ts";
import { EngineSim } from "./engine-sim.ts";
import { crashBehindSplitEntry, endInOrder, takeSteps } from "./engine-steps.ts";
import type { PlannedFault } from "../world/sim-disk.ts";
import type { TraceListener } from "../world/trace.ts";

const STEPS = { min: 40, max: 160 };
const BITROT_STEPS = { min: 20, max: 120 };
const BITROT_IN_MIXED = 0.2;

export interface EngineCampaign {
  readonly profile: EngineProfile;
  readonly firstSeed: number;
  readonly seedCount: number;
  /** Gets every line of every trace. */
  readonly listener: TraceListener;
  /** Called after every run. */
  readonly report: (run: EngineRun) => void;
}

/** Runs consecutive seeds. Returns the failed runs. It yields between runs. */
export async function runEngineCampaign(campaign: EngineCampaign): Promise<readonly EngineRun[]> {
  const failures: EngineRun[] = [];
  for (let i = 0; i < campaign.seedCount; i++) {
    const run = runEngineSim(campaign.firstSeed + i, campaign.profile, campaign.listener);
    if (run.violations.length > 0) failures.push(run);
    campaign.report(run);
    await Promise.resolve();
  }
  return failures;
}

/** `listener` gets every line of the trace. */
export function runEngineSim(seed: number, profile: EngineProfile, listener: TraceListener): EngineRun {
  if (profile === "sweep") return runSweep(seed, listener);
  const sim = new EngineSim(seed, listener);
  const { random } = sim;
  const range = profile === "bitrot" ? BITROT_STEPS : STEPS;
  sim.open("nothing");
  takeSteps(sim, profile, random.between(range.min, range.max));
  if (profile === "crash") crashBehindSplitEntry(sim);
  const isDamaged = profile === "bitrot" || (profile === "mixed" && random.chance(BITROT_IN_MIXED));
  if (isDamaged) runBitrot(sim);
  else {
    endInOrder(sim);
    runAgeing(sim);
  }
  return reportOf(seed, sim);
}

// Makes every disk call of one short life fail in turn: the life runs once without a fault to count its calls, and then
// once for each call. The seed selects both the life and the kind of fault, so consecutive seeds cover all.

const STEP_COUNT = 24;
const FAULTS: readonly PlannedFault[] = [
  { kind: "fail", code: "IO" },
  { kind: "fail", code: "DISKFULL" },
  { kind: "crash" },
  { kind: "tear", code: null },
  { kind: "tear", code: "IO" },
  { kind: "tear", code: "DISKFULL" },
];

/** `listener` gets the trace of every life. */
function runSweep(seed: number, listener: TraceListener): EngineRun {
  const fault = FAULTS[seed % FAULTS.length] ?? { kind: "crash" };
  const whole = live(seed, 0, fault, listener);
  let report = reportOf(seed, whole);
  let { operationCount, restartCount, readCount } = report;
  const callCount = whole.host.disk.callCount;
  for (let call = 1; call <= callCount && report.violations.length === 0; call++) {
    const one = reportOf(seed, live(seed, call, fault, listener));
    operationCount += one.operationCount;
    restartCount += one.restartCount;
    readCount += one.readCount;
    const what = `${fault.kind} at call ${call} of ${callCount}`;
    report = { ...one, violations: one.violations.map((violation) => `${what}: ${violation}`) };
  }
  return { ...report, operationCount, restartCount, readCount };
}

/** Runs the life with a fault at this call; 0: without. */
function live(seed: number, call: number, fault: PlannedFault, listener: TraceListener): EngineSim {
  const sim = new EngineSim(seed, listener);
  if (call > 0) sim.host.disk.plan(call, fault);
  sim.open("nothing");
  takeSteps(sim, "undisturbed", STEP_COUNT);
  endInOrder(sim);
  return sim;
}

// The report of one run of a simulated engine.

const VIOLATIONS_MAX = 3;
const TAIL_LINES = 40;

export interface EngineRun {
  readonly seed: number;
  /** The failures of the run; empty if there are none. */
  readonly violations: readonly string[];
  /** Equal for two runs of one seed. */
  readonly fingerprint: string;
  /** The last lines of the trace. */
  readonly tail: readonly string[];
  readonly operationCount: number;
  readonly restartCount: number;
  readonly readCount: number;
  /** Compactions of the lives that came to rest. */
  readonly compactionCount: number;
  readonly deepestLevel: number;
}

function reportOf(seed: number, sim: EngineSim): EngineRun {
  const { witness, trace, operationCount, restartCount } = sim;
  return {
    seed,
    // Later violations may be consequences of the first one.
    violations: [...trace.takeDefects(), ...witness.violations]
      .slice(0, VIOLATIONS_MAX)
      .map((what) => `after ${operationCount} operations, ${what}`),
    fingerprint: trace.fingerprint,
    tail: trace.tail(TAIL_LINES),
    operationCount,
    restartCount,
    readCount: witness.readCount,
    compactionCount: witness.compactionCount,
    deepestLevel: witness.deepestLevel,
  };
}
