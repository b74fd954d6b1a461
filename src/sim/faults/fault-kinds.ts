/**
 * The faults of a run as a numbered list. Each has its own random numbers, from its number and the run's seed. So a run
 * without some of them (shortening.ts) has the others unchanged, which makes it possible to search for the few that
 * matter. Their consequences (which nodes run or lead) may still differ.
 */
import { Random } from "../../core/random.ts";
import type { NodeWorld, SimNode } from "../sim-node.ts";
import type { Scenario } from "./scenario.ts";
import type { Shortening } from "./shortening.ts";

/** The parts of a simulated run that every source of faults works with. */
export interface Stage extends NodeWorld {
  readonly nodes: readonly SimNode[];
  readonly faults: FaultSequence;
}

/** The frequency of each fault, relative to the sum of its table. */
const ORDINARY_RATES = {
  powerCut: 10,
  powerCutOfAll: 2,
  kill: 4,
  crashInsideDiskCall: 8,
  tornWrite: 3,
  diskError: 2,
  failingSync: 2,
  diskFull: 2,
  slowDisk: 2,
  partition: 6,
  oneWayPartition: 6,
  bridge: 3,
  isolateLeader: 6,
  slowLink: 3,
  cutStreams: 3,
  pause: 3,
  freezeLeader: 3,
  stallLeader: 3,
  clockJump: 2,
  clockLeap: 1,
  wipe: 2,
};

/** The rules of quorum buckets depend on wall clocks, so these faults keep track of them (calendar.ts). */
const CALENDAR_RATES = { clockJump: 0, clockLeap: 0, clockError: 10, wrongClock: 3, dayPasses: 4, absence: 14 };

/** The other scenarios with random faults have the ordinary rates. */
const RATES = {
  // Leaders change while all nodes run: requests to a former leader are refused.
  renewals: { crashInsideDiskCall: 1, slowDisk: 4, muteLeader: 12, pause: 2 },
  // Leaders change between nodes with very different clocks, and restart with another time.
  clocks: {
    clockJump: 4,
    clockLeap: 12,
    powerCut: 3,
    powerCutOfAll: 2,
    kill: 3,
    isolateLeader: 6,
    muteLeader: 4,
    pause: 3,
    freezeLeader: 4,
  },
  // Leaders that do not know of a newer one, or learn of it late, get reads.
  leases: {
    stallLeader: 12,
    freezeLeader: 10,
    suspendLeader: 8,
    slowLink: 6,
    isolateLeader: 6,
    muteLeader: 3,
    oneWayPartition: 3,
    powerCut: 2,
    kill: 1,
  },
  // One node's files are damaged while nodes stop and restart.
  rot: {
    rot: 16,
    powerCut: 6,
    powerCutOfAll: 2,
    kill: 4,
    crashInsideDiskCall: 2,
    partition: 3,
    isolateLeader: 6,
    muteLeader: 3,
    pause: 2,
  },
  // Members of the cluster change while its leaders do.
  members: {
    join: 6,
    leave: 6,
    replace: 4,
    powerCut: 6,
    powerCutOfAll: 1,
    kill: 3,
    crashInsideDiskCall: 5,
    failingSync: 1,
    slowDisk: 2,
    partition: 5,
    oneWayPartition: 3,
    isolateLeader: 8,
    muteLeader: 4,
    pause: 2,
    freezeLeader: 3,
  },
  // Answers get lost in every way, but a majority is soon back.
  failover: {
    restartLeader: 6,
    restartOne: 4,
    restartOthers: 1,
    stopInOrder: 3,
    handOver: 5,
    pauseLeader: 5,
    muteLeader: 4,
    loseAnswers: 16,
    delayRequests: 4,
    cutStreams: 5,
  },
  // Leaders and links fail in the middle of long frames.
  distances: {
    congestLeader: 12,
    isolateLeader: 3,
    freezeLeader: 2,
    oneWayPartition: 2,
    cutStreams: 2,
    handOver: 2,
    powerCut: 3,
    kill: 2,
  },
  // These only choose the state in which the lasting faults begin.
  lasting: { kill: 3, powerCut: 2, isolateLeader: 3, partition: 2, cutStreams: 2, handOver: 4 },
  expiries: { ...ORDINARY_RATES, clockJump: 0, clockLeap: 0 },
  quorum: { ...ORDINARY_RATES, ...CALENDAR_RATES, diskFull: 5, slowDisk: 4, localRot: 20 },
  moves: { ...ORDINARY_RATES, ...CALENDAR_RATES, wipe: 0, join: 25, leave: 25, replace: 12 },
};

type KeysOfEach<Table> = Table extends unknown ? keyof Table : never;
export type FaultKind = KeysOfEach<(typeof RATES)[keyof typeof RATES]>;

export function chooseFault(random: Random, scenario: Scenario): FaultKind {
  const rates = scenario in RATES ? RATES[scenario as keyof typeof RATES] : ORDINARY_RATES;
  return random.weighted(Object.entries(rates).map(([fault, rate]) => [rate, fault as FaultKind]));
}

/** Creates the faults of one run, numbered in the order of their time. */
export class FaultSequence {
  readonly #seed: number;
  readonly #shortening: Shortening;
  #count = 0;

  constructor(seed: number, shortening: Shortening) {
    this.#seed = seed;
    this.#shortening = shortening;
  }

  /** Number of faults so far, including omitted ones. */
  get count(): number {
    return this.#count;
  }

  /** The number and random generator of the next fault; null if it is omitted. */
  next(): { readonly number: number; readonly random: Random } | null {
    this.#count += 1;
    const number = this.#count;
    return this.#shortening.omitted.has(number) ? null : { number, random: chanceOf(this.#seed, number) };
  }
}

/** A generator that depends only on the seed and a number. */
export function chanceOf(seed: number, number: number): Random {
  return new Random(Math.imul(seed ^ 0x5bd1e995, 0x9e3779b1) + number);
}
