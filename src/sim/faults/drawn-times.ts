/**
 * The times of the weather `times`. `electionMs` and `heartbeatMs` are drawn from their whole permitted ranges, each
 * order of magnitude equally often. The run, its faults and its clients are stretched with them, so a run has about as
 * many ticks and requests as any other. Only the fixed intervals of the nodes stay, and so show what they assume.
 */
import type { Random } from "../../core/random.ts";
import type { Range } from "../world/scheduler.ts";
import type { WireOptions } from "../world/sim-network.ts";
import type { ScenarioOptions } from "./scenario.ts";

/** The ranges of the settings. */
const HEARTBEAT_MS: Range = { min: 1, max: 60_000 };
const ELECTION_MS: Range = { min: 10, max: 600_000 };
const REQUEST_TIMEOUT_MS_MAX = 600_000;
/** Heartbeats in an election timeout. With more, a run would hardly see an election for the same cost. */
const HEARTBEATS: Range = { min: 2, max: 12 };
/** Messages and syncs are slowed by at most this factor, which makes a round trip take up to about two seconds. */
const SLOWNESS_MAX = 150;

/** Work at fixed intervals makes a long tick cost more, so the run is shorter. */
const TROUBLED_SHARE = 0.6;

export interface DrawnTimes {
  readonly options: ScenarioOptions;
  /** The ratio of the drawn election timeout to that of the scenario. */
  readonly stretch: number;
}

export function drawTimes(random: Random, usual: ScenarioOptions): DrawnTimes {
  const electionMs = Math.round(anyMagnitude(random, ELECTION_MS));
  const wantedMs = Math.floor(electionMs / anyMagnitude(random, HEARTBEATS));
  const heartbeatMs = Math.min(HEARTBEAT_MS.max, Math.max(HEARTBEAT_MS.min, wantedMs));
  const stretch = electionMs / usual.timings.electionMs;
  const requestTimeoutMs = Math.min(REQUEST_TIMEOUT_MS_MAX, Math.round(usual.timings.requestTimeoutMs * stretch));
  const options = {
    ...usual,
    thinkMsMax: usual.thinkMsMax * stretch,
    giveUpMs: usual.giveUpMs * stretch,
    troubledMs: TROUBLED_SHARE * usual.troubledMs * Math.min(stretch, heartbeatMs / usual.timings.heartbeatMs),
    betweenMs: stretched(usual.betweenMs, stretch),
    timings: { heartbeatMs, electionMs, requestTimeoutMs },
  };
  return { options, stretch };
}

export function stretchedWire(wire: WireOptions, stretch: number): WireOptions {
  return { ...wire, delayMs: slowed(wire.delayMs, stretch), slowMs: slowed(wire.slowMs, stretch) };
}

/** Stretches the time of a message or a sync. */
export function slowed(range: Range, stretch: number): Range {
  return stretched(range, Math.min(stretch, SLOWNESS_MAX));
}

export function stretched({ min, max }: Range, stretch = 1): Range {
  return { min: min * stretch, max: max * stretch };
}

function anyMagnitude(random: Random, { min, max }: Range): number {
  return min * (max / min) ** random.fraction();
}
