/**
 * The faults of a run as a numbered list. Each has its own random numbers, from its number and the run's seed. So a run without
 * some of them (shortening.ts) has the others unchanged, which makes it possible to search for the few that matter. Their
 * consequences (which nodes run or lead) may still differ.
 */
import { Random } from "../../core/random.ts";
import type { Range } from "../world/scheduler.ts";
import type { Season } from "./season.ts";
import type { Shortening } from "./shortening.ts";

export type Misfortune = (typeof RATES)[keyof typeof RATES][number][0];

/** The frequency of each fault, relative to the sum. */
const ORDINARY_RATES = [
  ["powerCut", 10],
  ["powerCutOfAll", 2],
  ["kill", 4],
  ["crashInsideDiskCall", 8],
  ["tornWrite", 3],
  ["diskError", 2],
  ["failingSync", 2],
  ["diskFull", 2],
  ["slowDisk", 2],
  ["partition", 6],
  ["oneWayPartition", 6],
  ["bridge", 3],
  ["isolateLeader", 6],
  ["slowLink", 3],
  ["cutStreams", 3],
  ["pause", 3],
  ["freezeLeader", 3],
  ["stallLeader", 3],
  ["clockJump", 2],
  ["clockLeap", 1],
  ["wipe", 2],
] as const;

/** Leaders change while all nodes run: requests to a former leader are refused. */
const RENEWALS_RATES = [
  ["crashInsideDiskCall", 1],
  ["slowDisk", 4],
  ["muteLeader", 12],
  ["pause", 2],
] as const;

/** Leaders change between nodes with very different clocks, and restart with another time. */
const CLOCKS_RATES = [
  ["clockJump", 4],
  ["clockLeap", 12],
  ["powerCut", 3],
  ["powerCutOfAll", 2],
  ["kill", 3],
  ["isolateLeader", 6],
  ["muteLeader", 4],
  ["pause", 3],
  ["freezeLeader", 4],
] as const;

/** Leaders that do not know of a newer one, or learn of it late, get reads. */
const LEASES_RATES = [
  ["stallLeader", 12],
  ["freezeLeader", 10],
  ["suspendLeader", 8],
  ["slowLink", 6],
  ["isolateLeader", 6],
  ["muteLeader", 3],
  ["oneWayPartition", 3],
  ["powerCut", 2],
  ["kill", 1],
] as const;

/** One node's files are damaged while nodes stop and restart. */
const ROT_RATES = [
  ["rot", 16],
  ["powerCut", 6],
  ["powerCutOfAll", 2],
  ["kill", 4],
  ["crashInsideDiskCall", 2],
  ["partition", 3],
  ["isolateLeader", 6],
  ["muteLeader", 3],
  ["pause", 2],
] as const;

/** Members of the cluster change while its leaders do. */
const MEMBERS_RATES = [
  ["join", 6],
  ["leave", 6],
  ["replace", 4],
  ["powerCut", 6],
  ["powerCutOfAll", 1],
  ["kill", 3],
  ["crashInsideDiskCall", 5],
  ["failingSync", 1],
  ["slowDisk", 2],
  ["partition", 5],
  ["oneWayPartition", 3],
  ["isolateLeader", 8],
  ["muteLeader", 4],
  ["pause", 2],
  ["freezeLeader", 3],
] as const;

const RATES = {
  ordinary: ORDINARY_RATES,
  renewals: RENEWALS_RATES,
  clocks: CLOCKS_RATES,
  leases: LEASES_RATES,
  rot: ROT_RATES,
  members: MEMBERS_RATES,
  expiries: ORDINARY_RATES.filter(([misfortune]) => misfortune !== "clockJump" && misfortune !== "clockLeap"),
  // There every fault follows from an election (hunt.ts), or from full disks (full-disks.ts).
  hunt: [],
  ballots: [],
  full: [],
} as const;

export function chooseMisfortune(random: Random, season: Season): Misfortune {
  const rates: readonly (readonly [Misfortune, number])[] = RATES[season === "transfers" ? "ordinary" : season];
  let dice = random.fraction() * rates.reduce((sum, [, rate]) => sum + rate, 0);
  for (const [misfortune, rate] of rates) {
    dice -= rate;
    if (dice < 0) return misfortune;
  }
  return "powerCut";
}

export function drawn(random: Random, range: Range): number {
  return range.min + random.fraction() * (range.max - range.min);
}

/** Creates the faults of one run, numbered in the order of their time. */
export class Misfortunes {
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
