/**
 * The steps of a simulated engine's run, chosen at random by weight: operations, crashes, and disk faults.
 */
import { CommandType } from "../../record/command-format.ts";
import { encodeBit } from "../../record/strings/part-format.ts";
import { draft, randomKey, textOf } from "./engine-command.ts";
import { VALUE_BYTES_MAX } from "./engine-host.ts";
import type { EngineSim } from "./engine-sim.ts";
import { DISK_CALLS, type PlannedFault } from "../world/sim-disk.ts";

/** A fault is planned at most this many disk calls ahead. */
const CALLS_AHEAD_MAX = 60;
const CALLS_OF_KIND_AHEAD_MAX = 8;

/** The clock is set wrong, and right again. */
const CLOCK_ERRORS_MS = [0, 0, 5000, 3_600_000, -5000, -3_600_000];

/** So many values of the largest size overflow a memtable. SETBIT makes one from a short command. */
const FILLER_COUNT = 48;

type Step = readonly [weight: number, run: (sim: EngineSim) => void];

const USE: readonly Step[] = [
  [40, appendIfWritable],
  [4, (sim) => sim.leader.conflict()],
  [12, (sim) => sim.leader.decide(sim.random.chance(0.5))],
  [24, readSome],
  [3, (sim) => sim.randomEntryRead()],
  [2, (sim) => sim.maintain("flush")],
  [0.7, (sim) => sim.maintain("compact")],
  [3, (sim) => sim.release(1)],
  [4, flushAndRelease],
  [2, expireBehindFlush],
  [1, (sim) => sim.leader.campaign()],
  [1, (sim) => sim.leader.configure()],
  [1.5, stepReplica],
  [4, (sim) => sim.host.pass(sim.random.between(30, 120))],
  [0.5, (sim) => sim.host.pass(1500)],
  [0.5, (sim) => sim.host.setClock(sim.random.pick(CLOCK_ERRORS_MS))],
  [1, stopAndOpen],
];

const CRASHES: readonly Step[] = [
  [1, (sim) => crashAndOpen(sim, true)],
  [0.5, (sim) => crashAndOpen(sim, false)],
  [2, (sim) => plan(sim, { kind: "crash" })],
  [2, (sim) => plan(sim, { kind: "tear", code: null })],
];

const FAULTS: readonly Step[] = [
  [1, (sim) => planOfKind(sim, { kind: "fail", code: "IO" })],
  [1, (sim) => planOfKind(sim, { kind: "fail", code: "DISKFULL" })],
  [0.5, (sim) => planOfKind(sim, { kind: "tear", code: "IO" })],
  [0.5, (sim) => planOfKind(sim, { kind: "tear", code: "DISKFULL" })],
  [1, (sim) => sim.host.disk.leaveRoom(sim.random.below(200_000))],
  [1.5, (sim) => sim.host.disk.giveRoom()],
];

export type StepProfile = "mixed" | "crash" | "faults" | "bitrot" | "undisturbed";

/** Long lives reach states that short ones do not, so some runs have few faults. */
const INTENSITIES = [0.1, 0.4, 1];

const FAULTS_OF: Readonly<Record<StepProfile, readonly Step[]>> = {
  mixed: [...CRASHES, ...FAULTS],
  crash: scaled(CRASHES, 2),
  faults: [...scaled(FAULTS, 2), [0.5, (sim) => crashAndOpen(sim, true)]],
  bitrot: scaled(CRASHES, 0.3),
  undisturbed: [],
};

/** Takes this many steps of a profile, each chosen by weight. */
export function takeSteps(sim: EngineSim, profile: StepProfile, stepCount: number): void {
  const intensity = sim.random.pick(INTENSITIES);
  const steps = [...USE, ...scaled(FAULTS_OF[profile], intensity)];
  for (let left = stepCount; left > 0 && !sim.hasViolation; left--) {
    sim.random.weighted(steps)(sim);
    sim.operationCount += 1;
    if (!sim.hasViolation) sim.work();
  }
}

/** Brings the engine to rest and stops it. Everything must be there after a restart. */
export function endInOrder(sim: EngineSim): void {
  sim.rest();
  if (!sim.hasViolation) stopAndOpen(sim);
  if (!sim.hasViolation) sim.readAll();
  if (!sim.hasViolation) sim.rest();
}

/** Crashes after an entry that overflows a memtable, so that in some runs the tables have only its first commands. */
export function crashBehindSplitEntry(sim: EngineSim): void {
  sim.rest();
  if (sim.hasViolation) return;
  const bucket = sim.randomBucket();
  const fillers = Array.from({ length: FILLER_COUNT }, (_, i) => `filler:${i}`);
  const lastByte = textOf(encodeBit(8 * VALUE_BYTES_MAX - 1, 1));
  sim.leader.appendAll([
    draft(CommandType.append, bucket, randomKey(sim.random), "once"),
    ...fillers.map((key) => draft(CommandType.setBit, bucket, key, lastByte)),
    ...fillers.map((key) => draft(CommandType.delete, bucket, key)),
  ]);
  sim.rest();
  if (!sim.hasViolation) crashAndOpen(sim, sim.random.chance(0.5));
}

/** Writes of clients are refused while the shard has no space; a leader's entries still arrive. */
function appendIfWritable(sim: EngineSim): void {
  if (sim.host.isWritable || sim.random.chance(0.2)) sim.leader.append();
}

/** Keeps the log short, and reuses its segments. */
function flushAndRelease(sim: EngineSim): void {
  sim.maintain("flush");
  sim.host.run((shard) => shard.turn());
  for (let i = sim.random.below(60); i > 0; i--) sim.host.run((shard) => shard.backgroundStep());
  sim.release(Math.max(1, sim.witness.appliedIndex));
}

/** Appends to a key in tables just before it expires, and compacts without flushing that. */
function expireBehindFlush(sim: EngineSim): void {
  const { random, leader } = sim;
  const bucket = sim.randomBucket();
  const key = randomKey(random);
  const expiresInMs = random.between(20, 60);
  leader.appendTo(bucket, key, expiresInMs);
  sim.work();
  sim.maintain("flush");
  for (let i = random.below(3); i > 0; i--) sim.work();
  leader.appendTo(bucket, key, null);
  leader.decide(true);
  sim.work();
  sim.host.pass(expiresInMs);
  leader.append();
  leader.decide(true);
  for (let i = random.below(6); i > 0; i--) sim.work();
}

/** Entries that the engine may lose although it acknowledges them must not be sent to others. */
function stepReplica(sim: EngineSim): void {
  if (sim.leader.isSyncing) sim.replica.step();
}

function readSome(sim: EngineSim): void {
  for (let count = sim.random.between(1, 8); count > 0; count--) sim.randomRead();
}

function stopAndOpen(sim: EngineSim): void {
  sim.stop();
  if (sim.hasViolation) return;
  if (sim.host.condition.kind !== "stopped") return sim.revive();
  sim.crash(sim.random.chance(0.5) ? null : sim.randomSurvival());
  sim.open("nothing");
}

function crashAndOpen(sim: EngineSim, isPowerCut: boolean): void {
  sim.crash(isPowerCut ? sim.randomSurvival() : null);
  sim.open("nothing");
  if (!sim.hasViolation && sim.random.chance(0.3)) sim.readAll();
}

function plan(sim: EngineSim, fault: PlannedFault): void {
  sim.host.disk.plan(sim.random.between(1, CALLS_AHEAD_MAX), fault);
}

function planOfKind(sim: EngineSim, fault: PlannedFault): void {
  const call = sim.random.pick(DISK_CALLS);
  sim.trace.note(`planned: ${fault.kind} at a ${call}`);
  sim.host.disk.planCall(call, sim.random.between(1, CALLS_OF_KIND_AHEAD_MAX), fault);
}

function scaled(steps: readonly Step[], factor: number): readonly Step[] {
  return steps.map(([weight, run]) => [weight * factor, run] as const);
}
