/**
 * Members that join and leave a simulated cluster, in `members` and `moves`. New nodes join through any running one. A
 * leaving node is retired by its operator, and moves its replicas by itself. A node may also lose its disk for good;
 * then its operator removes it and adds another one. There are only as many losses as a cluster must tolerate: one at a
 * time, until the cluster has removed the node, and none that would leave a group without a majority by any member's
 * log.
 */
import type { Random } from "../../core/random.ts";
import { runCatching } from "../../core/waiting.ts";
import type { MemberRecord } from "../../record/system/member-format.ts";
import { censusOf } from "./rest.ts";
import type { SimNode } from "../sim-node.ts";
import type { Stage } from "./fault-kinds.ts";

/** Limit of nodes at the same time. */
const NODES_MAX = 6;
/** At least as many nodes stay as a shard has replicas. */
const STAYING_MIN = 3;
/** How often an operator requests the removal of a node, until the cluster has accepted it. */
const OPERATOR_MS = 150;

export class Turnover {
  readonly #stage: Stage;
  readonly #recruit: (name: string) => SimNode;
  readonly #leaving = new Set<string>();
  #lost: SimNode | null = null;

  /** `recruit` creates another node, which then belongs to `nodes`. */
  constructor(stage: Stage, recruit: (name: string) => SimNode) {
    this.#stage = stage;
    this.#recruit = recruit;
  }

  join(random: Random): void {
    if (this.#stage.nodes.filter((node) => !node.isRetired).length >= NODES_MAX) return;
    const node = this.#recruit(`n${this.#stage.nodes.length + 1}`);
    const { random: chance } = this.#stage.scheduler;
    node.seedName = () => {
      const members = this.#stage.nodes.filter((one) => one.isUp && one !== node && one.members.length > 0);
      return (chance.pickIfAny(members) ?? this.#stage.nodes[0] ?? node).name;
    };
    this.#stage.scheduler.schedule(random.below(100), null, () => {
      if (!node.isUp && !node.isRetired) node.start();
    });
  }

  leave(victim: SimNode): void {
    const staying = this.#census.filter(({ name, state }) => state === "member" && !this.#leaving.has(name));
    if (staying.length > STAYING_MIN && staying.some(({ name }) => name === victim.name)) this.#letGo(victim.name);
  }

  replace(victim: SimNode, random: Random): void {
    const census = this.#census;
    const isKnown = (node: SimNode): boolean => census.some(({ name }) => name === node.name);
    if ((this.#lost !== null && isKnown(this.#lost)) || !isKnown(victim) || !this.#isSpare(victim)) return;
    this.#stage.trace.note(`${victim.name} loses its disk for good`);
    this.#lost = victim;
    victim.retire();
    // A move of quorum buckets waits for a member unless it is removed by force.
    this.#letGo(victim.name, this.#stage.shape.quorumLimits !== undefined);
    this.join(random);
  }

  get #census(): readonly MemberRecord[] {
    return censusOf(this.#stage.nodes);
  }

  /**
   * Whether every group keeps a majority without the node, by the logs of all nodes, running or not. A first member
   * that the node has not welcomed yet would never vote.
   */
  #isSpare(victim: SimNode): boolean {
    const isGone = (name: string): boolean =>
      name === victim.name ||
      this.#stage.nodes.some((node) => node.name === name && (node.isRetired || node.awaitsWelcome));
    return this.#stage.nodes.every(
      (node) =>
        node.isRetired ||
        node.knownVoters.every((voters) => voters.filter((name) => !isGone(name)).length * 2 > voters.length),
    );
  }

  #letGo(name: string, isForced = false): void {
    this.#leaving.add(name);
    const again = (): void => {
      const record = this.#census.find((member) => member.name === name);
      if (record?.state === "leaving" && (record.forced === true || !isForced)) return;
      const up = this.#stage.nodes.filter((node) => node.memberAdmin !== null);
      const node = this.#stage.scheduler.random.pickIfAny(up);
      // Its process may end at any time without an answer, so the request is repeated.
      if (record !== undefined && node?.process?.alive === true)
        if (node.memberAdmin !== null) runCatching(node.memberAdmin.retire(record, isForced));
      this.#stage.scheduler.schedule(OPERATOR_MS * (this.#stage.shape.stretch ?? 1), null, again);
    };
    this.#stage.trace.note(`${name} is to leave the cluster`);
    again();
  }
}
