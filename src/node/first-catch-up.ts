/**
 * Finds out when each replica of this node has caught up for the first time since the start, for `/health/caught-up`.
 * Only then can the cluster spare another node. Later lag, and replicas that the node gets afterwards, do not count.
 *
 * The goal of a follower is the commit index in the newest report of its leader, so it moves with the writes. Main
 * thread only.
 */
import type { ClusterNode } from "../cluster/cluster-node.ts";
import type { ShardGroup } from "../cluster/group/shard-group.ts";
import type { Timer } from "../env/clock.ts";

const LOOK_MS = 100;

export class FirstCatchUp {
  readonly #node: ClusterNode;
  /** The shards whose replica on this node has caught up. */
  readonly #caughtUp = new Set<number>();
  #isOver = false;
  #timer: Timer | null = null;

  constructor(node: ClusterNode) {
    this.#node = node;
  }

  /** Looks regularly, so that the outcome does not depend on when a supervisor asks. */
  start(): void {
    this.look();
    if (!this.#isOver) this.#timer = this.#node.environment.clock.after(LOOK_MS, () => this.start());
  }

  stop(): void {
    this.#timer?.cancel();
  }

  /** Notes the replicas that have caught up by now, and returns the shards of the others. */
  look(): readonly number[] {
    if (this.#isOver) return [];
    const open = this.#node.lanes.map(({ group }) => group).filter(({ shard }) => !this.#caughtUp.has(shard));
    for (const group of open) if (this.#hasCaughtUp(group)) this.#caughtUp.add(group.shard);
    const behind = open.filter((group) => !this.#caughtUp.has(group.shard) && this.#mayBeNeeded(group));
    this.#isOver = behind.length === 0;
    return behind.map(({ shard }) => shard);
  }

  /** A learner has not caught up, because it cannot stand in for a voter. Early releases report no commit index. */
  #hasCaughtUp(group: ShardGroup): boolean {
    if (group.isLeading) return true;
    const lead = this.#node.health.leadOf(group.shard);
    if (lead?.term !== group.followedTerm || !lead.voters.includes(group.self)) return false;
    return group.appliedIndex >= (lead.commitIndex ?? group.commitIndex);
  }

  /** A node that has just joined is in no group yet, so the placement counts too. Only a leader can rule a node out. */
  #mayBeNeeded({ shard, self }: ShardGroup): boolean {
    const { health, membership } = this.#node;
    const lead = health.leadOf(shard);
    const { placed } = membership.aims.of(shard);
    return lead === null || lead.voters.includes(self) || placed.length === 0 || placed.includes(self);
  }
}
