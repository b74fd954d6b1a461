/**
 * Records when each node could reach the leaders of all shards. It uses only what the simulator knows itself: the
 * processes, disks and streams, and who leads which term.
 *
 * A node is *served* while it runs, and every shard has a sound leader with clear streams to this node and to a sound
 * majority of its voters. A new term ends a period of service.
 */
import { GOSSIP_MS } from "../../cluster/health/gossip.ts";
import type { HeldLock } from "../../cluster/locks/commit-locks.ts";
import { mayCoordinate } from "../../record/system/commit-format.ts";
import type { SimNode } from "../sim-node.ts";
import type { SimProcess } from "../world/scheduler.ts";
import type { Wire } from "../world/sim-network.ts";

/** A shorter fault is noticed too, because it leaves a new stream or a new term. */
const LOOK_MS = 5;

interface Period {
  readonly fromMs: number;
  untilMs: number;
}

interface NodeRecord {
  readonly periods: Period[];
  /** For each shard, the last time at which the node considered itself its leader. */
  readonly ledMs: number[];
}

export class Reach {
  readonly #nodes: readonly SimNode[];
  readonly #wire: Wire;
  #shards: readonly number[];
  readonly #records = new Map<SimNode, NodeRecord>();
  /** The commit indexes of the leaders at each look. */
  readonly #commits: { readonly atMs: number; readonly indexes: readonly number[] }[] = [];
  /** For each shard, the lowest term that had a leader during the life of a process. */
  readonly #firstTerms = new Map<SimProcess, number[]>();
  #lookedMs = 0;
  /** The sum of the leaders' terms at the last look. */
  #termSum = 0;

  constructor(nodes: readonly SimNode[], wire: Wire, shardCount: number) {
    this.#nodes = nodes;
    this.#wire = wire;
    this.#shards = Array.from({ length: shardCount }, (_, shard) => shard);
  }

  /** Call this after every event. Returns whether it has looked. */
  look(nowMs: number): boolean {
    if (nowMs < this.#lookedMs + LOOK_MS) return false;
    for (const { lanes } of this.#nodes) if (lanes.length > this.#shards.length) this.#shards = [...lanes.keys()];
    const leaders = this.#shards.map((shard) => this.#soundLeader(shard));
    const groups = leaders.map((leader, shard) => leader?.lanes[shard]?.group);
    const termSum = groups.reduce((sum, group) => sum + (group?.term ?? 0), 0);
    this.#commits.push({ atMs: nowMs, indexes: groups.map((group) => group?.commitIndex ?? 0) });
    for (const node of this.#nodes) {
      const record = this.#recordOf(node);
      for (const shard of this.#shards) {
        if (!leads(node, shard)) continue;
        record.ledMs[shard] = nowMs;
        this.#noteLeader(shard, node.lanes[shard]!.group.term);
      }
      if (!this.#isSound(node) || !leaders.every((leader) => leader !== null && this.#areLinked(node, leader)))
        continue;
      const last = record.periods.at(-1);
      if (last?.untilMs === this.#lookedMs && termSum === this.#termSum) last.untilMs = nowMs;
      else record.periods.push({ fromMs: nowMs, untilMs: nowMs });
    }
    this.#lookedMs = nowMs;
    this.#termSum = termSum;
    return true;
  }

  /** The length of the node's longest period of service between two times. */
  longestServiceMs(node: SimNode, fromMs: number, untilMs: number): number {
    const lengthOf = (period: Period): number => Math.min(period.untilMs, untilMs) - Math.max(period.fromMs, fromMs);
    return this.#recordOf(node).periods.reduce((longest, period) => Math.max(longest, lengthOf(period)), 0);
  }

  /**
   * Whether a leader since `sentMs` may lack receipts for which the requester looks. It is damaged, or has not applied
   * all entries behind the commit index that the requester knew. A requester knows an index after `learnMs` of service.
   * If its own replica is too far behind, it learns the index only from the leader's next report.
   */
  hasForgetfulLeader(requester: SimNode, sentMs: number, learnMs: number): boolean {
    const knownAfter = (ms: number, shard: number): number => {
      const learnedMs = ({ untilMs }: Period): number => Math.min(untilMs, sentMs) - ms;
      const period = this.#recordOf(requester).periods.findLast((one) => learnedMs(one) >= one.fromMs);
      return (period && this.#commits.findLast(({ atMs }) => atMs <= learnedMs(period)))?.indexes[shard] ?? 0;
    };
    return this.#nodes.some((node) =>
      this.#shards.some((shard) => {
        const hasLed = leads(node, shard) || (this.#recordOf(node).ledMs[shard] ?? -Infinity) >= sentMs;
        if (!hasLed || node.isDamaged) return hasLed;
        const { bootIndex } = node.logOf(shard);
        const isBehind = (requester.lanes[shard]?.group.commitIndex ?? 0) < bootIndex;
        return bootIndex > knownAfter(isBehind ? learnMs + GOSSIP_MS : learnMs, shard);
      }),
    );
  }

  #recordOf(node: SimNode): NodeRecord {
    return this.#records.getOrInsertComputed(node, () => ({ periods: [], ledMs: [] }));
  }

  #noteLeader(shard: number, term: number): void {
    for (const { process } of this.#nodes) {
      if (process === null) continue;
      const terms = this.#firstTerms.getOrInsertComputed(process, () => []);
      terms[shard] = Math.min(terms[shard] ?? term, term);
    }
  }

  /** The leader that has committed an entry of its term, and has a majority now. */
  #soundLeader(shard: number): SimNode | null {
    for (const leader of this.#nodes) {
      const group = leader.lanes[shard]?.group;
      if (group?.role !== "leader" || !this.#isSound(leader) || this.#awaitsLease(leader, shard)) continue;
      const log = leader.logOf(shard);
      const follows = (node: SimNode): boolean =>
        log.voters.includes(node.name) &&
        node.lanes[shard]?.group.term === group.term &&
        this.#isSound(node) &&
        this.#areLinked(node, leader);
      const hasMajority = 2 * this.#nodes.filter(follows).length > log.voters.length;
      if (hasMajority && log.termAt(group.commitIndex) === group.term) return leader;
    }
    return null;
  }

  /** Whether operations are parked while the shard has a lock whose coordinator cannot end it. */
  #awaitsLease(leader: SimNode, shard: number): boolean {
    const { locks, term } = leader.lanes[shard]!.group;
    if (locks.waitingCount === 0) return false;
    // A coordinator keeps its locks here while it waits for those of another shard.
    const reachesLeaders = (node: SimNode): boolean =>
      this.#nodes.every((other) => !this.#shards.some((one) => leads(other, one)) || this.#areLinked(node, other));
    // A process that has lived under no earlier leader cannot know a lock that such a leader has admitted.
    const isNewer = ({ process }: SimNode): boolean => (this.#firstTerms.get(process!)?.[shard] ?? term) >= term;
    const mayEnd = (node: SimNode, { state, sinceMs }: HeldLock): boolean => {
      const isInherited = state === "applied" && sinceMs === 0;
      return this.#isSound(node) && reachesLeaders(node) && !(isInherited && isNewer(node));
    };
    const isLost = (held: HeldLock): boolean =>
      leader.members
        .filter(({ id }) => mayCoordinate(id, held.lock.stream))
        .some(({ name }) => !this.#nodes.some((node) => node.name === name && mayEnd(node, held)));
    return [...locks.current().held.owners].some(isLost);
  }

  #isSound(node: SimNode): boolean {
    const isRunning = node.coordinator !== null && node.process!.pausedUntilMs <= this.#lookedMs;
    // Writes with long replies wait while the pool is overdrawn, which in the smallest pools can outlast a request.
    if (node.coordinator?.memory.isOverdrawn === true) return false;
    return isRunning && node.disk.isHealthy && !node.isDamaged && !node.isWiped && !node.isStopping;
  }

  #areLinked(one: SimNode, other: SimNode): boolean {
    const isClear = (from: SimNode, to: SimNode): boolean => this.#wire.isClear(from.name, to.name, this.#lookedMs);
    return one === other || (isClear(one, other) && isClear(other, one));
  }
}

function leads(node: SimNode, shard: number): boolean {
  return node.lanes[shard]?.group.role === "leader";
}
