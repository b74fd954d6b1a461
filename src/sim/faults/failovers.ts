/**
 * The faults of the weather `failover`. Each one is short, and loses or delays requests and answers at a moment when a
 * node cannot know what has run. `victim` is a random running node.
 */
import type { Random } from "../../core/random.ts";
import { runCatching, type Waiting } from "../../core/waiting.ts";
import type { Coordinator } from "../../cluster/coordinator.ts";
import type { SimNode } from "../sim-node.ts";
import { drawn, type Range } from "../world/scheduler.ts";
import type { Stage } from "./fault-kinds.ts";
import { shardCountOf } from "./rest.ts";

/** A leader may be back before another one is elected. */
const DOWN_MS: Range = { min: 1, max: 200 };
const POWER_CUT_CHANCE = 0.3;
/** In election timeouts. */
const PAUSE_ELECTIONS: Range = { min: 2, max: 5 };
const DEAF_MS: Range = { min: 10, max: 80 };
/** Longer than a reconnect. */
const SLOW_SYNC_MS: Range = { min: 60, max: 150 };
/** Usually enough for a flush, and for a hand-over with the settlement after it. */
const STEP_MS = 60;

/** The parts of the nemesis that these faults use. */
export interface Operator {
  readonly isOver: boolean;
  powerCut(node: SimNode, downMs: number): void;
  restartAfter(node: SimNode, downMs: number): void;
}

export class Failovers {
  readonly #stage: Stage;
  readonly #operator: Operator;

  constructor(stage: Stage, operator: Operator) {
    this.#stage = stage;
    this.#operator = operator;
  }

  restart(node: SimNode, random: Random): void {
    const downMs = drawn(random, DOWN_MS);
    if (!node.isUp || this.#operator.isOver) return;
    if (random.chance(POWER_CUT_CHANCE)) return this.#operator.powerCut(node, downMs);
    node.kill();
    this.#operator.restartAfter(node, downMs);
  }

  restartLeader(victim: SimNode, random: Random): void {
    this.restart(this.#leaderOf(this.#someShard(random)) ?? victim, random);
  }

  restartOthers(victim: SimNode, random: Random): void {
    for (const node of this.#stage.nodes) if (node !== victim) this.restart(node, random);
  }

  stopInOrder(victim: SimNode, random: Random): void {
    if (!victim.isStopping) victim.leave(() => this.#operator.restartAfter(victim, drawn(random, DOWN_MS)));
  }

  pauseLeader(victim: SimNode, random: Random): void {
    const leader = this.#leaderOf(this.#someShard(random)) ?? victim;
    leader.pause(this.#stage.shape.electionMs * drawn(random, PAUSE_ELECTIONS));
  }

  handOver(to: SimNode, shard: number): void {
    this.#ask(to, ({ members }) => members.transferShard(shard, to.name));
  }

  /**
   * The victim gets nothing until its streams break. Meanwhile its own frames may be lost too, the leader may die, all
   * disks may be slow, or the other nodes may restart from tables that already contain the victim's writes.
   */
  loseAnswers(victim: SimNode, random: Random): void {
    const { wire, nodes } = this.#stage;
    const meanwhile = random.pick(["nothing", "mute", "new leader", "new leader", "slow disks", "flush"] as const);
    const deafMs = drawn(random, DEAF_MS);
    for (const { name } of nodes) wire.block(name, victim.name);
    if (meanwhile === "mute") for (const { name } of nodes) wire.block(victim.name, name);
    if (meanwhile === "slow disks") for (const { disk } of nodes) disk.slowSyncs(SLOW_SYNC_MS);
    if (meanwhile === "flush")
      this.#after(deafMs, () => {
        for (const node of nodes) this.#ask(node, ({ status }) => status.maintain("flush"));
      });
    this.#after(meanwhile === "flush" ? deafMs + STEP_MS : deafMs, () => {
      if (meanwhile === "new leader") this.restartLeader(victim, random);
      if (meanwhile === "flush") this.restartOthers(victim, random);
      if (meanwhile === "slow disks") for (const { disk } of nodes) disk.slowSyncs(null);
      wire.cutStreams(victim.name);
      this.#after(wire.options.delayMs.max, () => {
        for (const { name } of nodes) {
          wire.heal(name, victim.name);
          if (meanwhile === "mute") wire.heal(victim.name, name);
        }
      });
    });
  }

  /** The victim's requests reach a leader only after that one has handed its shard over and has got it back. */
  delayRequests(victim: SimNode, random: Random): void {
    const { wire, nodes } = this.#stage;
    const shard = this.#someShard(random);
    const leader = this.#leaderOf(shard);
    const isThird = (node: SimNode): boolean =>
      node !== victim && node !== leader && node.logOf(shard).voters.includes(node.name);
    const third = random.pickIfAny(nodes.filter(isThird));
    if (leader === undefined || third === undefined) return;
    wire.block(victim.name, leader.name);
    this.#after(STEP_MS / 2, () => this.handOver(third, shard));
    this.#after(2 * STEP_MS, () => this.handOver(leader, shard));
    this.#after(3 * STEP_MS, () => wire.heal(victim.name, leader.name));
  }

  #someShard(random: Random): number {
    return random.below(shardCountOf(this.#stage.nodes, this.#stage.shape.shardCount));
  }

  #leaderOf(shard: number): SimNode | undefined {
    return this.#stage.nodes.find((node) => node.lanes[shard]?.group.role === "leader");
  }

  /** An operator's request, which may fail. */
  #ask({ process, coordinator }: SimNode, work: (node: Coordinator) => Waiting): void {
    if (coordinator !== null)
      this.#stage.scheduler.schedule(0, process, () => runCatching(work(coordinator), () => {}));
  }

  #after(delayMs: number, run: () => void): void {
    this.#stage.scheduler.schedule(delayMs, null, run);
  }
}
