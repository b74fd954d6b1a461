/**
 * The parameters of a run apart from its faults (nemesis.ts): cluster, network, disks and clients. They are drawn from
 * the seed's random numbers after the scenario, the weather of that run.
 */
import { QUORUM_LIMITS } from "../../core/levels.ts";
import type { Random } from "../../core/random.ts";
import { FrameReader, FrameType } from "../../wire/peer-frame-format.ts";
import type { ClientOptions } from "../clients/sim-client.ts";
import { SINGLE_BUCKET, type WorkloadOptions } from "../clients/workload.ts";
import type { SimClusterShape, Weather } from "../weathers.ts";
import type { Range } from "../world/scheduler.ts";
import { isEncryptedSeed } from "../world/sim-encryption.ts";
import type { Wire, WireOptions } from "../world/sim-network.ts";

type Borrowing =
  | "mixed"
  | "proofs"
  | "indexes"
  | "scripts"
  | "collections"
  | "caches"
  | "jobs"
  | "growth"
  | "everything"
  | "times";
export type Scenario = "ordinary" | Exclude<Weather, Borrowing>;

/** Shares of the runs in mixed weather. */
const SHARES: readonly (readonly [number, Scenario])[] = [
  [0.2, "hunt"],
  [0.05, "ballots"],
  [0.1, "renewals"],
  [0.1, "clocks"],
  [0.05, "leases"],
  [0.1, "rot"],
  [0.1, "members"],
  [0.05, "full"],
  [0.05, "expiries"],
  [0.2, "ordinary"],
];

/** The weather `proofs` has all scenarios, but more of those with restarts and repairs. */
const PROOF_SHARES: typeof SHARES = [
  [0.3, "divergence"],
  [0.4, "rot"],
  [0.1, "transfers"],
  [0.2, "ordinary"],
  ...SHARES,
];

/** The weather `indexes` has more runs with three shards, and with damage. */
const INDEX_SHARES: typeof SHARES = [[0.5, "transfers"], [0.3, "rot"], [0.2, "members"], ...SHARES];

/** The weather `scripts` has more runs with leaders that do not know that they are deposed. */
const SCRIPT_SHARES: typeof SHARES = [[0.5, "leases"], [0.3, "transfers"], ...SHARES];

/** The weather `collections` has more runs with three shards, and with repairs. */
const COLLECTION_SHARES: typeof SHARES = [[0.5, "transfers"], [0.4, "rot"], [0.1, "divergence"], ...SHARES];

/** The weather `jobs` has more runs with three shards, and with leaders that change or do not know that they have. */
const JOB_SHARES: typeof SHARES = [[0.5, "transfers"], [0.3, "failover"], [0.2, "leases"], ...SHARES];

/** The weather `growth` has more runs in which members change. */
const GROWTH_SHARES: typeof SHARES = [
  [0.4, "members"],
  [0.15, "moves"],
  [0.1, "quorum"],
  [0.15, "transfers"],
  [0.15, "failover"],
  [0.05, "divergence"],
  ...SHARES,
];

/** The weather `everything` leaves out the scenarios that need a special cluster, or a long end. */
const EVERYTHING_SHARES: typeof SHARES = [
  [0.3, "transfers"],
  [0.15, "members"],
  [0.15, "moves"],
  [0.15, "quorum"],
  [0.15, "rot"],
  [0.05, "divergence"],
  [0.05, "leases"],
];

/** The weather `times` has the scenarios whose faults all follow `stretch`. */
const TIMES_SHARES: typeof SHARES = [
  [0.8, "members"],
  [0.2, "ordinary"],
];

/** The weathers that take the faults of others. */
const SHARES_OF: Readonly<Record<Borrowing, typeof SHARES>> = {
  mixed: SHARES,
  proofs: PROOF_SHARES,
  indexes: INDEX_SHARES,
  scripts: SCRIPT_SHARES,
  collections: COLLECTION_SHARES,
  caches: COLLECTION_SHARES,
  jobs: JOB_SHARES,
  growth: GROWTH_SHARES,
  everything: EVERYTHING_SHARES,
  times: TIMES_SHARES,
};

/** Makes faults outlast an election with the default times. */
const DISTANCES_STRETCH = 4;
const FEW_RECEIPTS_BYTES = 1024;
/** Chance that a client opens sessions. */
const SESSION_CHANCE = 0.4;
const LONG_TTL_MS = 60_000;
/** Shorter than most outages of a node, so that its replicas move away and back. */
const REPLACE_AFTER_MS = 150;
/** Replicas of a shard if members of the cluster change. */
const PLACED_REPLICAS = 3;

const ORDINARY = {
  nodeCounts: [3, 3, 3, 3, 3, 3, 5, 1],
  /** How many of the nodes the clients use. */
  usedNodeCount: Infinity,
  thinkMsMax: 40,
  giveUpMs: 1500,
  /** The length of a long value. */
  paddingBytes: 6000,
  /** Virtual time with faults, and between two faults that occur at random times. */
  troubledMs: 4000,
  betweenMs: { min: 50, max: 700 },
  /** Additional time before the first of those faults. */
  calmMs: 0,
  /** Whether the faults are those of `rot` in place of the scenario's own. */
  hasRot: false,
  /** About a tenth of the defaults, so that little virtual time is enough. */
  timings: { heartbeatMs: 15, electionMs: 45, requestTimeoutMs: 600 },
};

/** Days take some seconds, and with fewer heartbeats those cost less. */
const QUORUM = {
  ...ORDINARY,
  thinkMsMax: 100,
  troubledMs: 5000,
  calmMs: 600,
  betweenMs: { min: 50, max: 500 },
  timings: { heartbeatMs: 40, electionMs: 120, requestTimeoutMs: 600 },
};

export const SCENARIOS: Readonly<Record<Scenario, Readonly<typeof ORDINARY>>> = {
  ordinary: ORDINARY,
  divergence: { ...ORDINARY, nodeCounts: [3, 3, 5] },
  renewals: {
    ...ORDINARY,
    nodeCounts: [5],
    // Few nodes, so that operations of many connections mix.
    usedNodeCount: 2,
    thinkMsMax: 10,
    giveUpMs: 500,
    betweenMs: { min: 50, max: 300 },
    timings: { heartbeatMs: 20, electionMs: 60, requestTimeoutMs: 400 },
  },
  clocks: { ...ORDINARY, nodeCounts: [3, 3, 5, 1], thinkMsMax: 30, giveUpMs: 600, betweenMs: { min: 50, max: 400 } },
  leases: { ...ORDINARY, nodeCounts: [3, 5, 5], thinkMsMax: 8, giveUpMs: 600, betweenMs: { min: 50, max: 300 } },
  rot: { ...ORDINARY, nodeCounts: [3, 3, 5], thinkMsMax: 15, giveUpMs: 600, betweenMs: { min: 50, max: 500 } },
  hunt: { ...ORDINARY, nodeCounts: [3], thinkMsMax: 10, giveUpMs: 100 },
  ballots: {
    ...ORDINARY,
    nodeCounts: [5],
    thinkMsMax: 200,
    troubledMs: 15_000,
    // A peer is dialed again after a fixed time, and a vote must be requested again during the same election.
    timings: { heartbeatMs: 150, electionMs: 450, requestTimeoutMs: 3000 },
  },
  members: {
    ...ORDINARY,
    nodeCounts: [3, 3, 4, 5, 1],
    giveUpMs: 1000,
    troubledMs: 8000,
    betweenMs: { min: 50, max: 500 },
  },
  transfers: { ...ORDINARY, thinkMsMax: 15, betweenMs: { min: 50, max: 400 } },
  // Calm enough for keys to be extended many times.
  expiries: {
    ...ORDINARY,
    nodeCounts: [3, 3, 5],
    thinkMsMax: 200,
    betweenMs: { min: 600, max: 2000 },
    timings: { heartbeatMs: 50, electionMs: 250, requestTimeoutMs: 600 },
  },
  full: { ...ORDINARY, nodeCounts: [3, 3, 5], thinkMsMax: 10, giveUpMs: 600 },
  quorum: { ...QUORUM, nodeCounts: [3, 3, 4, 5] },
  failover: {
    ...ORDINARY,
    nodeCounts: [3, 3, 3, 4, 5],
    thinkMsMax: 30,
    giveUpMs: 5000,
    troubledMs: 2500,
    calmMs: 300,
    betweenMs: { min: 20, max: 300 },
    timings: { heartbeatMs: 20, electionMs: 60, requestTimeoutMs: 4000 },
  },
  moves: { ...QUORUM, nodeCounts: [1, 3, 3, 4, 5], troubledMs: 6000 },
  // The default times of Raft. Values are about a hundred times smaller than large real ones, and so is the bandwidth.
  distances: {
    ...ORDINARY,
    nodeCounts: [3],
    thinkMsMax: 200,
    giveUpMs: 30_000,
    paddingBytes: 13_000,
    troubledMs: 20_000,
    calmMs: 2000,
    betweenMs: { min: 1000, max: 5000 },
    timings: { heartbeatMs: 150, electionMs: 300, requestTimeoutMs: 20_000 },
  },
  // The default times of Raft, because nodes judge their links in seconds. The lasting faults end the run earlier.
  lasting: {
    ...ORDINARY,
    nodeCounts: [3, 3, 3, 3, 3, 3, 3, 5],
    thinkMsMax: 1000,
    giveUpMs: 5000,
    paddingBytes: 1000,
    troubledMs: 90_000,
    calmMs: 800,
    betweenMs: { min: 200, max: 1200 },
    timings: { heartbeatMs: 150, electionMs: 300, requestTimeoutMs: 2000 },
  },
};

/** Draws a number in every weather, so that a run of `mixed` equals the run of its scenario with the same seed. */
export function scenarioOf(weather: Weather, random: Random): Scenario {
  if (weather in SHARES_OF) return random.weighted(SHARES_OF[weather as Borrowing]);
  random.weighted(SHARES);
  return weather as Scenario;
}

export type ScenarioOptions = Readonly<typeof ORDINARY>;

/** So many clients make a simulated second expensive. Most of them have their buckets before the first fault. */
const SHORT_AND_DENSE = {
  nodeCounts: [3, 3, 3, 3, 3, 3, 4, 5],
  thinkMsMax: 80,
  troubledMs: 2000,
  calmMs: 300,
  betweenMs: { min: 30, max: 400 },
  timings: { heartbeatMs: 30, electionMs: 90, requestTimeoutMs: 600 },
};

/** The queues take two more seconds to drain, so the faults are short and dense. */
const SHORT_FOR_JOBS = { thinkMsMax: 200, troubledMs: 2500, calmMs: 300, betweenMs: { min: 30, max: 400 } };

/** These clients keep reading at a deposed leader. With long values, their retries would overload a narrow link. */
const IMPATIENT = { thinkMsMax: 40, giveUpMs: 400, paddingBytes: 200 };

export function optionsOf(weather: Weather, scenario: Scenario, seed: number): ScenarioOptions {
  if (scenario === "distances" && seed % 4 === 1) return { ...SCENARIOS[scenario], ...IMPATIENT };
  if (weather === "transfers" && seed % 3 === 2) return { ...SCENARIOS[scenario], hasRot: true };
  if (weather === "jobs") return { ...SCENARIOS[scenario], ...SHORT_FOR_JOBS };
  return { ...SCENARIOS[scenario], ...(weather === "everything" && SHORT_AND_DENSE) };
}

/**
 * The steps of a move workload's moves bring faults of their own (move-faults.ts), and with all the others few moves
 * would end. More of these runs have one node, because only a single voter may leave a write unsynced.
 */
export function optionsOfMoveWorkload(options: ScenarioOptions, seed: number): ScenarioOptions {
  const nodeCounts = seed % 4 === 2 && options.nodeCounts.includes(1) ? [1] : options.nodeCounts;
  return { ...options, nodeCounts, troubledMs: 3000, betweenMs: { min: 300, max: 2500 } };
}

/** Whether the run has no faults at all. */
export function isCalm(scenario: Scenario, seed: number): boolean {
  return scenario === "distances" && seed % 2 === 0;
}

/** Whether faults occur at random times. Otherwise they follow from other events. */
export function isStruck(scenario: Scenario, seed: number): boolean {
  return !targetsLeaders(scenario) && scenario !== "full" && !isCalm(scenario, seed);
}

/** Whether leaders are isolated: one shard, and no other faults. */
export function targetsLeaders(scenario: Scenario): boolean {
  return scenario === "hunt" || scenario === "ballots";
}

/** Whether members join and leave. */
export function hasTurnover(scenario: Scenario): boolean {
  return scenario === "members" || scenario === "moves";
}

/** Whether some nodes may have no replica of a shard. */
export function isPlaced(scenario: Scenario): boolean {
  return hasTurnover(scenario) || scenario === "failover";
}

/** Whether clocks often jump by hours. */
export function areClocksSet(scenario: Scenario): boolean {
  return scenario === "clocks" || scenario === "quorum" || scenario === "moves";
}

/** Moves are slow enough for other faults to meet them, and some runs have little or no room for hints. */
function quorumShapeOf(random: Random): Pick<SimClusterShape, "quorumLimits" | "rackCount"> {
  const quorumLimits = {
    ...QUORUM_LIMITS,
    sweepIntervalMs: random.pick([200, 400, 1000]),
    moveBytesPerSecond: random.pick([64, 256, 4096]) * 1024,
    hintBytes: random.pick([0, 8192, QUORUM_LIMITS.hintBytes, QUORUM_LIMITS.hintBytes]),
  };
  return { quorumLimits, rackCount: random.pick([1, 1, 2, 3]) };
}

export function shapeOf(
  random: Random,
  scenario: Scenario,
  hasQuorumBuckets: boolean,
  options: ScenarioOptions = SCENARIOS[scenario],
): SimClusterShape {
  const counts = options.nodeCounts;
  const nodeCount = counts.length === 1 ? counts[0]! : random.pick(counts);
  return {
    memberNames: Array.from({ length: nodeCount }, (_, i) => `n${i + 1}`),
    shardCount: targetsLeaders(scenario)
      ? 1
      : scenario === "transfers" || scenario === "expiries"
        ? 3
        : random.between(1, scenario === "distances" || scenario === "lasting" ? 3 : 2),
    replicationFactor: isPlaced(scenario) ? PLACED_REPLICAS : nodeCount,
    hasExactClocks: scenario === "expiries",
    ...options.timings,
    ...(hasQuorumBuckets ? quorumShapeOf(random) : {}),
  };
}

/** A leader takes scripts only from followers whose clocks agree with its own. */
export function shapeInWeather(
  shape: SimClusterShape,
  weather: Weather,
  scenario: Scenario,
  seed: number,
): SimClusterShape {
  const isEverything = weather === "everything";
  const hasCollections = isEverything || weather === "collections";
  const isRepaired = scenario === "rot" || scenario === "divergence";
  return {
    ...shape,
    isEncrypted: isEverything || isEncryptedSeed(seed),
    ...(isEverything && { shardCount: shape.memberNames.length > 3 ? 2 : Math.max(2, shape.shardCount) }),
    ...((weather === "scripts" || ((hasCollections || weather === "failover") && seed % 2 === 0)) && {
      hasExactClocks: true,
    }),
    ...(weather === "indexes" && seed % 4 !== 0 && { hasWorkerTurns: true }),
    ...(weather === "failover" && seed % 5 === 0 && { receiptBytesMax: FEW_RECEIPTS_BYTES }),
    ...(isPlaced(scenario) && seed % 3 === 0 && { replaceAfterMs: REPLACE_AFTER_MS }),
    ...(weather === "growth" && { finalShardCount: shape.shardCount + 2 }),
    ...((weather === "distances" || weather === "lasting") && { stretch: DISTANCES_STRETCH }),
    // Leaders are balanced only if one node leads two shards more than another.
    ...(weather === "times" && { shardCount: 2 * shape.shardCount }),
    ...(hasCollections && isRepaired && { logRetainBytes: 1 << 24 }),
  };
}

/** A vote may be requested in one election timeout and arrive in the next. */
const BALLOTS_WIRE: WireOptions = {
  delayMs: { min: 0.1, max: 2 },
  slowChance: 0.3,
  slowMs: { min: 50, max: 400 },
  cutChance: 0,
  frames: null,
  windowBytes: 1 << 20,
};

/** Now and then a message takes longer than a key lives. */
const EXPIRIES_WIRE: WireOptions = {
  ...BALLOTS_WIRE,
  delayMs: { min: 0.1, max: 1 },
  slowChance: 0.004,
  slowMs: { min: 10, max: 120 },
};

/** A stream to a dead host is rarely left open, because that would keep the cluster down for most of the run. */
const FAILOVER_WIRE: WireOptions = { ...EXPIRIES_WIRE, slowChance: 0.001, noticeChance: 0.97 };

export function wireOf(random: Random, scenario: Scenario): WireOptions {
  if (scenario === "expiries") return EXPIRIES_WIRE;
  if (scenario === "distances" || scenario === "lasting") return { ...EXPIRIES_WIRE, slowChance: 0 };
  if (scenario === "ballots") return BALLOTS_WIRE;
  if (scenario === "failover") return { ...FAILOVER_WIRE, delayMs: { min: 0.1, max: random.between(1, 6) } };
  const isHard = random.chance(0.3);
  return {
    delayMs: { min: 0.1, max: random.between(1, 6) },
    slowChance: scenario === "hunt" ? 0.05 : scenario === "renewals" ? 0.015 : random.chance(0.3) ? 0.02 : 0,
    slowMs: { min: 10, max: scenario === "hunt" ? 200 : 80 },
    cutChance: random.chance(0.3) ? 0.002 : 0,
    frames: isHard ? { loss: 0.03, reordering: 0.05, duplication: 0.05, standsAlone: isRaftOnly } : null,
    windowBytes: 1 << 20,
  };
}

/** Moves the last node, or all nodes, 20 to 100 ms of round trip away from the others. */
export function spreadOut(wire: Wire, names: readonly string[]): void {
  const { random } = wire.scheduler;
  const nearCount = random.pick([1, names.length - 1]);
  for (let far = nearCount; far < names.length; far++) {
    for (const other of names.slice(0, far)) {
      const link = { delayMs: random.between(10, 50), bytesPerMs: random.between(25, 50) };
      wire.setLink(names[far]!, other, link);
      wire.setLink(other, names[far]!, link);
    }
  }
}

const RAFT_FRAMES: ReadonlySet<FrameType> = new Set([FrameType.raft, FrameType.heartbeats, FrameType.heartbeatReplies]);

/** Raft's messages may be lost, or arrive twice and in any order. All other frames rely on the stream. */
function isRaftOnly(chunk: Uint8Array): boolean {
  let isRaft = true;
  new FrameReader().push(chunk, (frame) => {
    if (!RAFT_FRAMES.has(frame.type)) isRaft = false;
  });
  return isRaft;
}

/** A weather for certain buckets has few other clients, so that most flushes and most damage concern those buckets. */
export function clientCountOf(random: Random, weather: Weather): number {
  if (weather === "failover" || weather === "times") return 2;
  if (weather === "lasting" || weather === "jobs") return 1;
  return ["proofs", "quorum", "moves", "indexes", "scripts", "collections", "caches", "growth", "everything"].includes(
    weather,
  )
    ? 1
    : random.between(3, 6);
}

export function syncDelayOf(random: Random, scenario: Scenario): Range {
  return random.chance(0.2) && scenario !== "expiries" && scenario !== "failover"
    ? { min: 5, max: 40 }
    : { min: 0.05, max: 3 };
}

export function workloadOf(
  random: Random,
  scenario: Scenario,
  shardCount: number,
  { paddingBytes }: ScenarioOptions = SCENARIOS[scenario],
): WorkloadOptions {
  const isCrowded = scenario === "renewals";
  const isMixed = !isCrowded && !targetsLeaders(scenario);
  const keyCount = random.between(6, 16);
  const named = keyCount % 2 === 0 ? SINGLE_BUCKET : "named";
  return {
    keyCount,
    paddingBytes,
    paddingChance: targetsLeaders(scenario) ? 0.7 : scenario === "rot" ? 0.8 : 0.2,
    otherBuckets: isCrowded ? [keyCount % 5 === 0 ? SINGLE_BUCKET : "1"] : random.chance(0.4) ? ["1", named] : [],
    otherBucketChance: isCrowded ? 1 : 0.5,
    adminChance: isCrowded ? 0.06 : 0.1,
    expiringChance: scenario === "clocks" ? 0.3 : isMixed ? 0.08 : 0,
    setChance: isMixed ? 0.12 : 0,
    manyChance: isMixed ? 0.06 : 0,
    pairChance: isMixed ? 0.1 : 0,
    shardCount,
  };
}

export function clientOf(
  random: Random,
  scenario: Scenario,
  options: ScenarioOptions = SCENARIOS[scenario],
): ClientOptions {
  const isCrowded = scenario === "renewals";
  const isPipelining = isCrowded || scenario === "failover" || random.chance(0.4);
  return {
    depthMax: isPipelining ? random.between(2, 8) : 1,
    thinkMs: { min: 0, max: options.thinkMsMax * (isPipelining ? 2 : 1) },
    giveUpMs: options.giveUpMs,
    leaderChance: targetsLeaders(scenario) ? 0.8 : scenario === "leases" ? 0.5 : 0.2,
    leaseChance: scenario === "leases" ? 0.4 : 0,
    sessionTtlMs: random.chance(SESSION_CHANCE) ? sessionTtlOf(random) : 0,
  };
}

/** Sometimes so short that sessions end between two commands. */
function sessionTtlOf(random: Random): number {
  return random.chance(0.2) ? random.between(100, 1500) : LONG_TTL_MS;
}
