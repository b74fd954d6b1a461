/** Chooses the clients of a run and starts them. The weather `everything` has all of them in one cluster. */
import { openBank, openDoubter } from "./bank/bank.ts";
import { openBranch } from "./bank/branch.ts";
import type { Witness } from "./checks/witness.ts";
import { Auditor } from "./clients/auditor.ts";
import { Chronicle } from "./clients/chronicle.ts";
import { ExpiringKeys } from "./clients/expiring-keys.ts";
import { IndexClients } from "./clients/index-clients.ts";
import { LedgerClients } from "./clients/ledger-clients.ts";
import { load } from "./clients/loader.ts";
import { startPipeliners } from "./clients/pipeliner.ts";
import { QuorumClients } from "./clients/quorum-clients.ts";
import { StateClients } from "./clients/state-clients.ts";
import { CollectionClients } from "./collections/collection-clients.ts";
import type { Divergence } from "./faults/divergence.ts";
import { type Scenario, SCENARIOS } from "./faults/scenario.ts";
import type { SimNode } from "./sim-node.ts";
import type { Tasks } from "./tasks.ts";
import type { Weather } from "./weathers.ts";
import type { Scheduler } from "./world/scheduler.ts";

const EVERYTHING = {
  pipelinerCount: 1,
  tellerCount: 4,
  branchTellerCount: 2,
  quorumClientCount: 3,
  hasDoubter: true,
  hasChronicle: true,
  hasLoader: true,
  hasWatches: true,
  hasIndexes: true,
  hasCollections: true,
  hasProofs: true,
  isCrowded: true,
};

export type Cast = Readonly<typeof EVERYTHING>;

/** Most clients also take part in some runs of the other weathers. The seed decides, so no random number is drawn. */
export function castOf(seed: number, weather: Weather, scenario: Scenario): Cast {
  if (weather === "everything") return EVERYTHING;
  if (weather === "failover") return failoverCastOf(seed);
  return {
    pipelinerCount: seed % 7 === 5 ? 2 : 0,
    tellerCount: scenario === "transfers" ? 8 : seed % 3 === 0 ? 4 : 0,
    branchTellerCount: weather === "scripts" ? 8 : 0,
    quorumClientCount: scenario === "quorum" || scenario === "moves" ? 6 : seed % 29 === 0 ? 2 : 0,
    hasDoubter: weather === "transfers" && seed % 5 === 3,
    // It reads a little ahead of the present, which moves the time of its shards and so lets keys expire early.
    hasChronicle: seed % 5 === 4 && scenario !== "expiries",
    hasLoader: seed % 5 === 1,
    hasWatches: seed % 5 === 2,
    hasIndexes: weather === "indexes",
    hasCollections: weather === "collections",
    hasProofs: weather === "proofs" || seed % 11 === 0,
    isCrowded: false,
  };
}

/** Every run has pipelines. The other clients take turns, which keeps a run cheap. */
function failoverCastOf(seed: number): Cast {
  const turn = seed % 8;
  return {
    pipelinerCount: 4,
    tellerCount: turn === 1 || turn === 6 ? 8 : 0,
    branchTellerCount: turn === 2 || turn === 4 ? 6 : 0,
    quorumClientCount: 0,
    hasDoubter: false,
    hasChronicle: false,
    hasLoader: turn === 5,
    hasWatches: turn === 5,
    hasIndexes: turn === 7,
    hasCollections: turn === 0 || turn === 3,
    hasProofs: false,
    isCrowded: turn === 0 || turn === 3 || turn === 7,
  };
}

export interface CastWorld {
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
export function startCast(cast: Cast, scenario: Scenario, world: CastWorld): Players {
  const { scheduler, nodes, tasks, witness, divergence } = world;
  const books = openBank(tasks, scheduler, cast.tellerCount, SCENARIOS[scenario].thinkMsMax);
  if (cast.hasDoubter) openDoubter(tasks, books, world.acknowledged);
  if (scenario === "expiries") tasks.start("expiries", new ExpiringKeys(tasks).tasks());
  // The watches expect no other writer in bucket 12.
  if (cast.hasChronicle) tasks.start("chronicle", new Chronicle(tasks, cast.hasWatches ? "10" : "12").tasks());
  if (cast.hasLoader) tasks.start("loader", [load(tasks)]);
  const quorum = cast.quorumClientCount === 0 ? null : new QuorumClients(tasks, nodes, cast.quorumClientCount);
  if (cast.hasIndexes) tasks.start("indexes", [new IndexClients(new Auditor(tasks, witness)).setUp()]);
  openBranch(tasks, scheduler, cast.branchTellerCount);
  const collections = cast.hasCollections ? new CollectionClients(tasks, scheduler, nodes) : null;
  if (cast.hasIndexes) collections?.indexHashes();
  if (cast.hasProofs) {
    const auditor = new Auditor(tasks, witness);
    const provers = [...new LedgerClients(auditor).tasks(), ...new StateClients(auditor).tasks()];
    if (scenario === "divergence") provers.push(divergence.inStateBucket(auditor, tasks.random.pick(nodes)));
    tasks.start("proofs", provers, auditor.pace);
  } else if (scenario === "divergence")
    tasks.start("plain", [divergence.inPlainBucket(tasks, tasks.random.pick(nodes))]);
  startPipeliners(tasks, cast.pipelinerCount, SCENARIOS[scenario].giveUpMs);
  return { books, quorum, collections };
}
