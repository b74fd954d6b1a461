/** Chooses the clients of a run and starts them. The weather `everything` has all of them in one cluster. */
import { openBank, openDoubter } from "./bank/bank.ts";
import { type BranchBucket, openBranch } from "./bank/branch.ts";
import { BUCKETS } from "./bank/teller.ts";
import type { Witness } from "./checks/witness.ts";
import { Auditor } from "./clients/auditor.ts";
import { CacheClients } from "./clients/cache-clients.ts";
import { Chronicle } from "./clients/chronicle.ts";
import { ExpiringKeys } from "./clients/expiring-keys.ts";
import { IndexClients } from "./clients/index-clients.ts";
import { startOwnWrites } from "./clients/own-writes.ts";
import { startQueryTransactions } from "./clients/query-transactions.ts";
import { recount } from "./clients/recounts.ts";
import { EFFECT_BUCKET, JOB_BUCKET, JobClients } from "./clients/job-clients.ts";
import { LedgerClients } from "./clients/ledger-clients.ts";
import { load } from "./clients/loader.ts";
import { MoveClients } from "./clients/move-clients.ts";
import { startPipeliners } from "./clients/pipeliner.ts";
import { QuorumClients } from "./clients/quorum-clients.ts";
import { openSavings, SAVINGS } from "./clients/savings.ts";
import { StateClients } from "./clients/state-clients.ts";
import { CollectionClients } from "./collections/collection-clients.ts";
import type { Divergence } from "./faults/divergence.ts";
import { SCENARIOS, type Scenario } from "./faults/scenario.ts";
import { runMoveWorkloads } from "./move-workload.ts";
import type { SimNode } from "./sim-node.ts";
import type { Tasks } from "./tasks.ts";
import type { Weather } from "./weathers.ts";
import type { Scheduler } from "./world/scheduler.ts";

const EVERYTHING = {
  pipelinerCount: 1,
  tellerCount: 4,
  branchTellerCount: 2,
  branchBucket: "plain" as BranchBucket,
  hasLongStalls: false,
  quorumClientCount: 3,
  hasDoubter: true,
  savings: null as { readonly placement: "single" | "spread"; readonly moves: boolean } | null,
  hasChronicle: true,
  hasLoader: true,
  hasWatches: true,
  hasIndexes: true,
  hasCollections: true,
  hasProofs: true,
  hasJobs: true,
  hasCaches: false,
  hasMoves: false,
  hasMoveWorkload: false,
  isCrowded: true,
};

export type ClientMix = Readonly<typeof EVERYTHING>;

const NO_TASKS: ClientMix = {
  pipelinerCount: 0,
  tellerCount: 0,
  branchTellerCount: 0,
  branchBucket: "plain",
  hasLongStalls: false,
  quorumClientCount: 0,
  hasDoubter: false,
  savings: null,
  hasChronicle: false,
  hasLoader: false,
  hasWatches: false,
  hasIndexes: false,
  hasCollections: false,
  hasProofs: false,
  hasJobs: false,
  hasCaches: false,
  hasMoves: false,
  hasMoveWorkload: false,
  isCrowded: false,
};

/** Most clients also take part in some runs of the other weathers. The seed decides, so no random number is drawn. */
export function clientMixOf(seed: number, weather: Weather, scenario: Scenario): ClientMix {
  if (weather === "everything") return EVERYTHING;
  if (weather === "caches") return { ...NO_TASKS, hasCaches: true, hasMoves: seed % 3 === 0 };
  if (weather === "jobs") return { ...NO_TASKS, hasJobs: true, hasMoves: seed % 4 === 0 };
  // Tasks have their own pace, so their cost would grow with the long times of these weathers.
  if (weather === "times" || weather === "distances" || weather === "lasting") return NO_TASKS;
  if (weather === "failover") return failoverMixOf(seed);
  if (weather === "growth" && seed % 8 !== 0) return movingMixOf(seed, scenario);
  return {
    ...NO_TASKS,
    pipelinerCount: seed % 7 === 5 ? 2 : 0,
    tellerCount: scenario === "transfers" ? 8 : seed % 3 === 0 ? 4 : 0,
    branchTellerCount: weather === "scripts" ? 8 : 0,
    branchBucket: branchBucketOf(seed),
    quorumClientCount: scenario === "quorum" || scenario === "moves" ? 6 : seed % 29 === 0 ? 2 : 0,
    hasDoubter: weather === "transfers" && seed % 5 === 3,
    savings:
      weather === "transfers" ? { placement: seed % 2 === 0 ? "single" : "spread", moves: seed % 3 === 1 } : null,
    // It reads a little ahead of the present, which moves the time of its shards and so lets keys expire early.
    hasChronicle: seed % 5 === 4 && scenario !== "expiries",
    hasLoader: seed % 5 === 1,
    hasWatches: seed % 5 === 2,
    hasIndexes: weather === "indexes",
    hasCollections: weather === "collections",
    hasProofs: weather === "proofs" || seed % 11 === 0,
  };
}

function branchBucketOf(seed: number): BranchBucket {
  return (["history", "plain", "changes", "plain", "spreadWithPast", "plain", "spread"] as const)[seed % 7]!;
}

/** Every run has pipelines. The other clients take turns, which keeps a run cheap. */
function failoverMixOf(seed: number): ClientMix {
  const turn = seed % 8;
  return {
    ...NO_TASKS,
    pipelinerCount: 4,
    tellerCount: turn === 1 || turn === 6 ? 8 : 0,
    branchTellerCount: turn === 2 || turn === 4 ? 6 : 0,
    branchBucket: turn === 4 ? branchBucketOf(seed >> 3) : "plain",
    hasLongStalls: turn === 2,
    hasLoader: turn === 5,
    hasWatches: turn === 5,
    hasIndexes: turn === 7,
    hasCollections: turn === 0 || turn === 3,
    isCrowded: turn === 0 || turn === 3 || turn === 7,
  };
}

/** Buckets move, and the clients take turns. A move ends stored changes and histories, so none uses those. */
function movingMixOf(seed: number, scenario: Scenario): ClientMix {
  // One move runs at a time, so the move workload takes the place of the other clients.
  const hasMoveWorkload = seed % 3 === 1;
  const turn = hasMoveWorkload ? 0 : seed % 8;
  return {
    ...NO_TASKS,
    pipelinerCount: turn === 1 || turn === 7 ? 3 : 0,
    tellerCount: turn === 2 ? 6 : turn === 7 ? 2 : 0,
    branchTellerCount: turn === 3 ? 4 : 0,
    quorumClientCount: scenario === "quorum" || scenario === "moves" ? 2 : 0,
    hasLoader: turn === 1,
    hasIndexes: turn === 4,
    hasCollections: turn === 5 || turn === 6,
    hasMoves: !hasMoveWorkload,
    hasMoveWorkload,
    isCrowded: turn === 4 || turn === 5,
  };
}

/** The buckets of a client mix that may be spread, and those that must stay in one shard. */
function movedBucketsOf(mix: ClientMix): [spread: readonly string[], single: readonly string[]] {
  if (mix.hasCaches) return [["lru"], ["expiring"]];
  if (mix.hasJobs) return [[EFFECT_BUCKET], [JOB_BUCKET, JOB_BUCKET]];
  const named = (isPresent: boolean, ...names: string[]): readonly string[] => (isPresent ? names : []);
  const { pipelinerCount, tellerCount, branchTellerCount, hasLoader, hasIndexes, hasCollections } = mix;
  const spread = [
    ...["0", "1"],
    ...named(pipelinerCount > 0, "8", "8"),
    ...named(tellerCount > 0, ...BUCKETS),
    ...named(hasLoader, "11"),
    ...named(hasIndexes, "goods", "goods"),
    ...named(hasCollections, "9", "9", "9"),
  ];
  const single = [
    ...named(pipelinerCount > 0, "tight"),
    ...named(branchTellerCount > 0, "branch", "branch"),
    ...named(hasIndexes, "people", "seats"),
    ...named(hasCollections, "heap"),
  ];
  return [spread, single];
}

export interface ClientWorld {
  readonly scheduler: Scheduler;
  readonly nodes: readonly SimNode[];
  readonly tasks: Tasks;
  readonly witness: Witness;
  readonly divergence: Divergence;
  /** The running process has just acknowledged a commit over shards. */
  acknowledged(): void;
}

/** The clients that the end of a run asks for their verdicts. */
export interface Players {
  readonly books: { readonly mergedCount: number };
  readonly quorum: QuorumClients | null;
  readonly collections: CollectionClients | null;
}

/** Starts the clients that are tasks. They draw random numbers, so another order would change every run. */
export function startClientMix(mix: ClientMix, scenario: Scenario, world: ClientWorld): Players {
  const { scheduler, nodes, tasks, witness, divergence } = world;
  const books = openBank(tasks, scheduler, mix.tellerCount, SCENARIOS[scenario].thinkMsMax);
  if (mix.hasDoubter) openDoubter(tasks, books, world.acknowledged);
  if (scenario === "expiries") tasks.start("expiries", new ExpiringKeys(tasks).tasks());
  // The watches expect no other writer in bucket 12.
  if (mix.hasChronicle) tasks.start("chronicle", new Chronicle(tasks, mix.hasWatches ? "10" : "12").tasks());
  if (mix.hasLoader) tasks.start("loader", [load(tasks)]);
  const quorum = mix.quorumClientCount === 0 ? null : new QuorumClients(tasks, nodes, mix.quorumClientCount);
  if (mix.hasIndexes) tasks.start("indexes", [new IndexClients(new Auditor(tasks, witness)).setUp()]);
  if (mix.hasIndexes) tasks.start("indexes", [recount(tasks, nodes)]);
  if (mix.hasIndexes) startOwnWrites(new Auditor(tasks, witness));
  if (mix.hasIndexes) startQueryTransactions(new Auditor(tasks, witness));
  openBranch(tasks, mix);
  const collections = mix.hasCollections ? new CollectionClients(tasks, nodes) : null;
  if (mix.hasIndexes) collections?.indexHashes();
  if (mix.hasProofs) {
    const auditor = new Auditor(tasks, witness);
    const provers = [...new LedgerClients(auditor).tasks(), ...new StateClients(auditor).tasks()];
    if (scenario === "divergence") provers.push(divergence.inStateBucket(auditor, tasks.random.pick(nodes)));
    tasks.start("proofs", provers, auditor.pace);
  } else if (scenario === "divergence")
    tasks.start("plain", [divergence.inPlainBucket(tasks, tasks.random.pick(nodes))]);
  startPipeliners(tasks, mix.pipelinerCount, SCENARIOS[scenario].giveUpMs);
  if (mix.hasCaches) tasks.start("caches", new CacheClients(tasks).tasks());
  if (mix.hasJobs) tasks.start("jobs", [new JobClients(tasks, nodes).setUp()]);
  if (mix.hasMoves) tasks.start("moves", new MoveClients(tasks, ...movedBucketsOf(mix)).tasks());
  if (mix.hasMoveWorkload) tasks.start("moveWorkload", [runMoveWorkloads(tasks)]);
  if (mix.savings !== null) openSavings(tasks, mix.savings.placement);
  if (mix.savings?.moves) tasks.start("moves", new MoveClients(tasks, [SAVINGS], []).tasks());
  return { books, quorum, collections };
}
