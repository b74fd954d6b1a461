/**
 * One run of a simulated cluster, identified by its seed: production nodes on simulated machines, clients, and a
 * nemesis that causes faults. After the last fault the cluster must come to rest. Then it must hold that
 *
 *   - every client's history is linearizable, key by key: nothing acknowledged is lost, nothing stale is read
 *   - every replica of a shard shows the same state, having applied the same entries
 *   - with clocks that were set, keys live as long as requested (lifetimes.ts)
 *   - the logs hold every write once, in the order in which its connection sent it (see committed-writes.ts)
 *   - heads and proofs agree with the acknowledged writes (ledger-clients.ts, state-clients.ts, witness.ts)
 *   - queries agree with a model, and every replica's entries with its values (index-clients.ts, replica-entries.ts)
 *   - each remembered count equals a walk (remembered-counts.ts), and so does each step over entries (entry-answers.ts)
 *   - collections agree with a model, queues lose nothing, and garbage is collected (collections/)
 *   - all nodes name one live master, whose name never left a member that was reachable (master-watch.ts)
 *   - quorum buckets converge, lose nothing, and forget what was deleted (quorum-end.ts)
 *
 * and during the whole run:
 *
 *   - the invariants of Raft's Figure 3 (raft-rules.ts), and the durability of every disk (node-log.ts)
 *   - replicas that have applied the same entries have the same state (state-watch.ts)
 *   - the comparison of replicas raises no false alarm (divergence.ts)
 *   - neither term, commit index nor applied index of a node falls, and applied never passes commit (node-checker.ts)
 *   - an injected fault or the request explains every error (client-errors.ts), and no command has a defect
 *   - a client gets no error while its node can reach the leaders in time (failover-promise.ts)
 *   - a healthy majority makes progress while the faults of the others stay (progress-watch.ts)
 *   - no operation is answered twice, only planned disk faults throw, and no event loop runs for ever
 *
 * Durations are not checked, except that the cluster must adapt to lasting faults and come to rest in time.
 */

import { INSTALLED_MESSAGE } from "../cluster/catch-up/snapshot-fetch.ts";
import { KEPT_FILES_MESSAGE } from "../shard/repair/installer.ts";
import { hasCommitRecords } from "./bank/bank.ts";
import { CalmWatch } from "./checks/calm-watch.ts";
import { FailoverPromise } from "./checks/failover-promise.ts";
import { History } from "./checks/history.ts";
import { judgeLifetimes } from "./checks/lifetimes.ts";
import { MasterWatch } from "./checks/master-watch.ts";
import { NodeChecker } from "./checks/node-checker.ts";
import { RaftRules } from "./checks/raft-rules.ts";
import { wrongEntry } from "./checks/replica-entries.ts";
import { StateWatch } from "./checks/state-watch.ts";
import { judge } from "./checks/verdict.ts";
import { Witness } from "./checks/witness.ts";
import { type ClientMix, clientMixOf, type Players, startClientMix } from "./client-mix.ts";
import type { QuorumClients } from "./clients/quorum-clients.ts";
import { SimClient } from "./clients/sim-client.ts";
import { WatchClients } from "./clients/watch-clients.ts";
import { finalRead, KeySpace, Workload } from "./clients/workload.ts";
import type { ClusterRun } from "./cluster-run.ts";
import { Divergence } from "./faults/divergence.ts";
import { drawTimes, slowed, stretchedWire } from "./faults/drawn-times.ts";
import { FaultSequence, type Stage } from "./faults/fault-kinds.ts";
import { FullDisks } from "./faults/full-disks.ts";
import { LastingFaults, lastingShapeOf } from "./faults/lasting-faults.ts";
import { LeaderFaults } from "./faults/leader-faults.ts";
import { MemberSplit } from "./faults/member-split.ts";
import { MoveFaults } from "./faults/move-faults.ts";
import { Nemesis } from "./faults/nemesis.ts";
import { holds, isAtRest, isBuilding, isMoving, movedCountOf } from "./faults/rest.ts";
import {
  areClocksSet,
  clientCountOf,
  clientOf,
  hasTurnover,
  isCalm,
  isPlaced,
  optionsOf,
  optionsOfMoveWorkload,
  type Scenario,
  type ScenarioOptions,
  scenarioOf,
  shapeInWeather,
  shapeOf,
  spreadOut,
  syncDelayOf,
  targetsLeaders,
  wireOf,
  workloadOf,
} from "./faults/scenario.ts";
import { type Shortening, WHOLE } from "./faults/shortening.ts";
import { GrowthClients } from "./growth-clients.ts";
import { QuorumEnd } from "./quorum-end.ts";
import { SimNode } from "./sim-node.ts";
import { smallPoolOf } from "./sim-settings.ts";
import { withWaitingRequests } from "./sim-shard.ts";
import { Tasks } from "./tasks.ts";
import { finalShardCountOf, type SimClusterShape, type Weather } from "./weathers.ts";
import { Scheduler } from "./world/scheduler.ts";
import { Wire } from "./world/sim-network.ts";
import { Trace, type TraceListener } from "./world/trace.ts";

/** Limit of election timeouts until the cluster is at rest after the last fault. */
const REST_ELECTIONS_MAX = 400;

const LOOK_MS = 1;

/** More events at one instant count as an endless loop. */
const INSTANT_EVENTS_MAX = 100_000;
const BUILD_WAITS_MAX = 2;

/** `listener` gets every line of the trace. */
export async function runClusterSim(
  seed: number,
  weather: Weather,
  shortening: Shortening = WHOLE,
  listener: TraceListener = null,
): Promise<ClusterRun> {
  const sim = new ClusterSim(seed, weather, shortening, listener);
  const run = withWaitingRequests(seed, () => sim.run());
  return { ...run, violations: [...run.violations, ...(await sim.witness.judge())] };
}

class ClusterSim {
  readonly witness: Witness;
  readonly #seed: number;
  readonly #scheduler: Scheduler;
  readonly #trace: Trace;
  /** All disks share this object. */
  readonly #syncDelayMs: { min: number; max: number };
  readonly #history = new History(() => this.#scheduler.nowMs);
  readonly #rules = new RaftRules();
  readonly #states = new StateWatch(this.#rules);
  readonly #divergence: Divergence;
  readonly #faults: FaultSequence;
  readonly #nodes: SimNode[];
  readonly #clients: readonly SimClient[];
  readonly #nemesis: Nemesis;
  readonly #watch: NodeChecker;
  readonly #masters: MasterWatch;
  readonly #promise: FailoverPromise | CalmWatch;
  readonly #watchClients: WatchClients;
  readonly #tasks: Tasks;
  readonly #players: Players;
  readonly #growth: GrowthClients | null = null;
  readonly #moveFaults: MoveFaults | null;
  #lasting: LastingFaults | null = null;
  readonly #scenario: Scenario;
  readonly #options: ScenarioOptions;
  readonly #shape: SimClusterShape;
  readonly #troubledMs: number;
  readonly #violations: string[] = [];
  /** Time of the next check whether the cluster is at rest. */
  #lookAtMs = 0;
  /** Each holds the violations that it has found and that are not collected yet. */
  readonly #observers: { readonly violations: string[] }[];

  constructor(seed: number, weather: Weather, shortening: Shortening, listener: TraceListener) {
    this.#seed = seed;
    this.#scheduler = new Scheduler(seed);
    this.#trace = new Trace(this.#scheduler, listener);
    this.#divergence = new Divergence(this.#trace, this.#states);
    const { random } = this.#scheduler;
    const scenario = scenarioOf(weather, random);
    const mix = clientMixOf(seed, weather, scenario);
    const usualOptions = optionsOf(weather, scenario, seed);
    const { options, stretch } =
      weather === "times"
        ? drawTimes(random, usualOptions)
        : { options: mix.hasMoveWorkload ? optionsOfMoveWorkload(usualOptions, seed) : usualOptions, stretch: 1 };
    this.#options = options;
    this.#troubledMs = Math.min(options.troubledMs, shortening.troubledMsMax);
    const shape = shapeOf(random, scenario, mix.quorumClientCount > 0, options);
    this.#shape = {
      stretch,
      ...shapeInWeather(shape, weather, scenario, seed),
      ...smallPoolOf(seed),
      ...(scenario === "lasting" && lastingShapeOf(seed)),
    };
    const wire = new Wire(this.#scheduler, stretchedWire(wireOf(random, scenario), stretch));
    if (scenario === "distances") spreadOut(wire, shape.memberNames);
    this.#syncDelayMs = slowed(syncDelayOf(random, scenario), stretch);
    this.#scenario = scenario;
    const world = {
      scheduler: this.#scheduler,
      wire,
      trace: this.#trace,
      rules: this.#rules,
      shape: this.#shape,
      syncDelayMs: this.#syncDelayMs,
    };
    this.#nodes = this.#shape.memberNames.map((name) => new SimNode(name, world));
    this.#watch = new NodeChecker(this.#nodes, this.#rules, this.#states);
    this.#masters = new MasterWatch(this.#nodes, this.#shape.electionMs);
    this.#promise = isCalm(scenario, seed) ? new CalmWatch(this.#nodes) : new FailoverPromise(this.#nodes, world);
    for (const node of this.#nodes) node.start();
    const usedCount = options.usedNodeCount;
    const usedNodes = usedCount < this.#nodes.length ? this.#nodes.slice(0, usedCount) : this.#nodes;
    this.#clients = this.#newClients(weather, mix, usedNodes, shortening.clientsMax);
    this.#tasks = new Tasks(this.#scheduler, this.#nodes, mix.isCrowded);
    this.witness = new Witness(hasTurnover(scenario) ? 1 : this.#shape.replicationFactor);
    this.#players = startClientMix(mix, scenario, {
      scheduler: this.#scheduler,
      nodes: this.#nodes,
      tasks: this.#tasks,
      witness: this.witness,
      divergence: this.#divergence,
      acknowledged: () => this.#nemesis.acknowledged(),
    });
    const { watched } = this.#rules.writes;
    this.#watchClients = new WatchClients(areClocksSet(scenario), this.#scheduler, this.#nodes, watched);
    if (mix.hasWatches) this.#watchClients.start();
    this.#observers = [this.#rules, this.#watch, this.#states, this.#tasks, this.#watchClients, ...this.#clients];
    this.#observers.push(this.#divergence, this.#masters, this.#promise);
    const { finalShardCount } = this.#shape;
    if (finalShardCount !== undefined) {
      this.#growth = new GrowthClients(
        this.#tasks,
        this.#nodes,
        { finalShardCount, widens: mix.hasMoves && seed % 3 === 0 },
        () => this.#nemesis.acknowledged(),
      );
      this.#observers.push(this.#growth);
    }
    this.#faults = new FaultSequence(seed, shortening);
    const stage = { ...world, nodes: this.#nodes, faults: this.#faults };
    this.#nemesis = this.#newNemesis(stage);
    this.#moveFaults = mix.hasMoveWorkload ? new MoveFaults(stage, this.#nemesis) : null;
    for (const client of this.#clients) client.onRenewal = (process) => this.#nemesis.emptying(process, usedNodes);
  }

  #newNemesis(stage: Stage): Nemesis {
    const scenario = this.#scenario;
    const nemesis = new Nemesis(this.#seed, stage, scenario, this.#options, (name) => {
      const node = new SimNode(name, stage);
      this.#nodes.push(node);
      return node;
    });
    if (scenario === "members") this.#watch.targetedFaults = new MemberSplit(stage, nemesis);
    if (scenario === "full") this.#observers.push(new FullDisks(stage, nemesis));
    if (scenario === "lasting") {
      this.#lasting = new LastingFaults(this.#seed, stage, nemesis);
      this.#observers.push(this.#lasting.progress);
    }
    if (targetsLeaders(scenario)) this.#watch.targetedFaults = new LeaderFaults(stage, nemesis, scenario === "ballots");
    return nemesis;
  }

  #newClients(weather: Weather, mix: ClientMix, nodes: readonly SimNode[], countMax: number): readonly SimClient[] {
    const scenario = this.#scenario;
    const { random } = this.#scheduler;
    // The model of a set of keys is for one shard.
    const ofWorkload = {
      ...workloadOf(random, scenario, this.#shape.shardCount, this.#options),
      ...(mix.hasMoves && { setChance: 0 }),
    };
    const world = { scheduler: this.#scheduler, nodes, history: this.#history, created: new Set<string>() };
    const keys = new KeySpace();
    return Array.from({ length: Math.min(countMax, clientCountOf(random, weather)) }, (_, i) => {
      const options = clientOf(random, scenario, this.#options);
      const workload = new Workload(`c${i}`, random, keys, ofWorkload);
      return new SimClient(`c${i}`, world, workload, options);
    });
  }

  run(): ClusterRun {
    const { books, quorum, collections } = this.#players;
    this.#passFaults();
    const restMs = this.#comeToRest();
    const { wrong, undecidedCount } = judge(this.#history.keys());
    this.#gatherViolations();
    this.#violations.push(...wrong);
    this.#violations.push(...this.#rules.writes.judge(this.#history.keys()));
    this.#violations.push(...this.#rules.writes.findLost(this.#history.keys()));
    if (this.#violations.length === 0) collections?.judgePages(this.#pass);
    this.#gatherViolations();
    if (this.#scenario === "clocks" && this.#violations.length === 0)
      this.#violations.push(...judgeLifetimes(this.#staying, this.#scheduler.random, this.#advance.bind(this)));
    if (quorum !== null && this.#violations.length === 0) this.#judgeQuorum(quorum);
    return {
      seed: this.#seed,
      violations: this.#violations,
      fingerprint: this.#trace.fingerprint,
      callCount: this.#history.callCount + (quorum?.callCount ?? 0) + (collections?.rounds.callCount ?? 0),
      undecidedCount: undecidedCount + (collections?.rounds.undecidedCount ?? 0),
      renewalCount: this.#history.renewalCount,
      restartCount: this.#nodes.reduce((sum, node) => sum + node.lifeCount - 1, 0),
      faultCount: this.#faults.count,
      clientCount: this.#clients.length,
      troubledMs: this.#troubledMs,
      simulatedMs: this.#scheduler.nowMs,
      restMs,
      stateCount: this.#states.comparedCount,
      mergedCount: books.mergedCount,
      work: {
        ...this.#tasks.work,
        "reads during syncs": this.#nodes.reduce((sum, node) => sum + node.syncingReadCount, 0),
        "remembered counts": this.#nodes.reduce((sum, node) => sum + node.rememberedCount, 0),
        "answers from entries": this.#nodes.reduce((sum, node) => sum + node.unreadCount, 0),
        "spans in the log": this.#rules.writes.spanCount,
        "installed snapshots": this.#trace.countOf(INSTALLED_MESSAGE),
        "resumed snapshots": this.#trace.countOf(KEPT_FILES_MESSAGE),
        "watched events": this.#watchClients.eventCount,
        "writes under lasting faults": this.#lasting?.progress.servedCount ?? 0,
      },
      tail: this.#trace.tail(100),
    };
  }

  /** Lasting faults end as soon as they are judged. */
  #passFaults(): void {
    const endFaults = (): void => {
      this.#tasks.isClosing = true;
      this.#lasting?.end();
      this.#nemesis.end();
      this.#watchClients.isClosing = true;
      for (const client of this.#clients) client.stop();
    };
    const progress = this.#lasting?.progress;
    if (progress === undefined) this.#scheduler.schedule(this.#troubledMs, null, endFaults);
    this.#advance(this.#troubledMs, () => progress?.isJudged === true);
    if (progress === undefined || this.#violations.length > 0) return;
    const isShortened = this.#troubledMs < this.#options.troubledMs;
    if (!progress.isJudged && !isShortened)
      this.#violations.push("the healed cluster was not ready for lasting faults");
    this.#scheduler.schedule(0, null, endFaults);
    this.#advance(LOOK_MS, () => false);
  }

  #judgeQuorum(clients: QuorumClients): void {
    const end = new QuorumEnd(this.#nodes, this.#scheduler, clients, this.#nemesis.calendar, this.#pass);
    this.#violations.push(...end.judge());
  }

  /** Lets time pass. False after a violation. */
  readonly #pass = (ms: number): boolean => {
    this.#advance(ms, () => false);
    return this.#violations.length === 0;
  };

  /** Collects the violations of all observers, which end the run. */
  #gatherViolations(): void {
    this.#violations.push(...this.#trace.takeDefects());
    for (const { violations } of this.#observers) {
      if (violations.length > 0) this.#violations.push(...violations.splice(0));
    }
  }

  /** Runs for this time, or until `done`. An exception ends its node, or is a violation. */
  #advance(ms: number, done: () => boolean): void {
    const limitMs = this.#scheduler.nowMs + ms;
    let instantMs = this.#scheduler.nowMs;
    let eventCount = 0;
    while (!done() && this.#violations.length === 0) {
      try {
        if (!this.#scheduler.step(limitMs)) return;
      } catch (thrown) {
        this.#thrown(thrown);
      }
      this.#watch.look(this.#scheduler.running, this.#scheduler.nowMs);
      this.#promise.look();
      this.#growth?.look();
      this.#moveFaults?.look();
      this.#divergence.look(this.#scheduler.nowMs, this.#nodes);
      this.#masters.look(this.#scheduler.nowMs);
      this.#gatherViolations();
      eventCount = this.#scheduler.nowMs === instantMs ? eventCount + 1 : 0;
      instantMs = this.#scheduler.nowMs;
      if (eventCount > INSTANT_EVENTS_MAX) {
        this.#violations.push(`${this.#scheduler.running?.name} is busy for ever at ${instantMs} ms`);
      }
    }
  }

  #thrown(thrown: unknown): void {
    const node = this.#nodes.find(({ disk, process }) => disk.isDead || process === this.#scheduler.running);
    if (node === undefined || !node.excuses(thrown)) {
      const what = thrown instanceof Error ? (thrown.stack ?? thrown.message) : String(thrown);
      this.#violations.push(`${node?.name ?? "the simulation"} threw ${what}`);
      return;
    }
    this.#trace.note(`${node.name} died: ${String(thrown)}`);
    this.#nemesis.died(node);
  }

  /** Returns the time it took. */
  #comeToRest(): number {
    if (this.#violations.length > 0) return 0;
    const beganMs = this.#scheduler.nowMs;
    // Syncs and messages that take nearly an election timeout are faults too, because no leader lasts with them.
    const delayMsMax = this.#shape.electionMs / 2;
    this.#syncDelayMs.max = Math.min(this.#syncDelayMs.max, delayMsMax);
    this.#nemesis.endDelaysAbove(delayMsMax);
    const waitMsMax = REST_ELECTIONS_MAX * this.#shape.electionMs;
    // A growth moves twenty buckets one after the other, so the wait begins anew after each that has moved.
    for (let movedCount = -1; movedCount < movedCountOf(this.#staying); ) {
      movedCount = movedCountOf(this.#staying);
      this.#advance(waitMsMax, () => this.#isSeenAtRest());
    }
    // A build makes one short step for each sync, so a slow disk needs further waits. An endless one still fails.
    for (let count = 0; count < BUILD_WAITS_MAX && this.#staying.some(isBuilding); count++)
      this.#advance(waitMsMax, () => this.#isSeenAtRest());
    if (this.#violations.length > 0) return 0;
    const restMs = this.#scheduler.nowMs - beganMs;
    if (!this.#isAtRest()) {
      const idle = this.#clients.map((client) => client.isIdle);
      const nodes = this.#staying.map((node) => node.coordinator?.status.shards() ?? null);
      const state = { idle, tasks: this.#tasks.isIdle, locks: this.#staying.some(hasCommitRecords), nodes };
      this.#violations.push(`the cluster did not come to rest: ${JSON.stringify(state)}`);
      return 0;
    }
    if (this.#scenario === "divergence") this.#awaitAgreement(waitMsMax);
    this.#awaitMaster(waitMsMax);
    this.#awaitWatches(waitMsMax);
    this.#readAllKeys(waitMsMax);
    this.#advance(waitMsMax, () => this.#isSeenAtRest());
    if (this.#violations.length === 0) this.#compareReplicas();
    if (this.#violations.length === 0) this.#awaitEmptyPools(waitMsMax);
    return restMs;
  }

  /** A cluster at rest stays at rest, so this need not check after every event. */
  #isSeenAtRest(): boolean {
    if (this.#scheduler.nowMs < this.#lookAtMs) return false;
    this.#lookAtMs = this.#scheduler.nowMs + LOOK_MS;
    return this.#isAtRest();
  }

  #isAtRest(): boolean {
    if (!this.#tasks.isIdle) return false;
    if (!this.#clients.every((client) => client.isIdle) || this.#staying.some(isBuilding)) return false;
    if (this.#staying.some(isMoving)) return false;
    return isAtRest(this.#nodes, this.#shape, isPlaced(this.#scenario)) && !this.#staying.some(hasCommitRecords);
  }

  /** The nodes without permanent damage. */
  get #staying(): readonly SimNode[] {
    return this.#nodes.filter((node) => !node.isRetired);
  }

  #awaitAgreement(waitMsMax: number): void {
    const isOver = (): boolean =>
      this.#isAtRest() && this.#divergence.isOver(this.#staying, finalShardCountOf(this.#shape), this.#rules);
    for (let ms = 0; ms < waitMsMax && !isOver(); ms += this.#shape.electionMs)
      this.#advance(this.#shape.electionMs, () => false);
    if (this.#violations.length === 0 && !isOver()) this.#violations.push("a replica still has a different value");
  }

  /** An account that is never given back would in the end make every long read wait. */
  #awaitEmptyPools(waitMsMax: number): void {
    const holder = (): SimNode | undefined =>
      this.#staying.find(({ coordinator }) => coordinator !== null && coordinator.memory.heldBytes !== 0);
    this.#advance(waitMsMax, () => holder() === undefined);
    const node = holder();
    if (node !== undefined)
      this.#violations.push(`the pool of ${node.name} keeps ${node.coordinator!.memory.heldBytes} bytes at rest`);
  }

  #awaitMaster(waitMsMax: number): void {
    this.#advance(waitMsMax, () => this.#masters.disagreement(this.#staying) === null);
    const disagreement = this.#masters.disagreement(this.#staying);
    if (this.#violations.length === 0 && disagreement !== null) this.#violations.push(disagreement);
  }

  #awaitWatches(waitMsMax: number): void {
    const hasSeen = (): boolean => this.#watchClients.hasSeen();
    if (this.#rules.writes.watched.writes.length === 0) return;
    this.#advance(waitMsMax, () => this.#isSeenAtRest() && hasSeen());
    if (this.#violations.length === 0 && !hasSeen()) this.#violations.push("a watch never got its last events");
  }

  #readAllKeys(waitMsMax: number): void {
    const [client] = this.#clients;
    if (client === undefined) return;
    for (const { bucket, key, calls } of this.#history.keys()) {
      let answered = false;
      client.readFinally(bucket, key, finalRead(calls), () => {
        answered = true;
      });
      this.#advance(waitMsMax, () => answered);
      if (answered || this.#violations.length > 0) continue;
      this.#violations.push(`nobody answers a read of ${bucket}/${key} at rest`);
    }
  }

  #compareReplicas(): void {
    this.#growth?.judgeAtRest();
    const catalogs = this.#staying
      .filter((node) => holds(node, 0))
      .map((node) => JSON.stringify(node.coordinator?.buckets.list()));
    if (new Set(catalogs).size > 1) this.#violations.push(`the catalogs differ:\n  ${catalogs.join("\n  ")}`);
    for (let shard = 0; shard < finalShardCountOf(this.#shape); shard++) {
      for (const node of this.#staying.filter((one) => holds(one, shard))) {
        const index = node.coordinator?.status.shards()[shard]?.appliedIndex ?? 0;
        this.#states.compare(node, shard, index);
        const fault = node.read(shard, wrongEntry);
        if (fault !== null) this.#violations.push(`in shard ${shard} of ${node.name}, ${fault}`);
      }
    }
    this.#gatherViolations();
  }
}
