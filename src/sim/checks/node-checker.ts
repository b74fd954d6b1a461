/**
 * Checks a node after every event of its process, and after every start: its leadership, that certain values never
 * fall, and that replicas which have applied the same entries have the same state.
 *
 *   - within one life of a node neither commit index nor applied index falls, unless it gives up its log, and applied
 *     never exceeds commit
 *   - a node's term never falls
 *   - a shard learns the commit index soon after its last entry, although that index is delayed (commit-delay.ts)
 *   - a node that restarted with an empty disk learns no term and leads no shard
 */
import type { ShardStatus as WholeStatus } from "../../cluster/health/status.ts";
import type { RaftRules } from "./raft-rules.ts";
import type { SimProcess } from "../world/scheduler.ts";
import type { SimNode } from "../sim-node.ts";
import type { StateWatch } from "./state-watch.ts";

type ShardStatus = Pick<WholeStatus, "shard" | "role" | "term" | "commitIndex" | "appliedIndex">;

/** How long a running node may keep the commit index from its shard while no entries follow. */
const UNTOLD_MS_MAX = 100;
/** A longer time between two events of a node counts as this, because its process may have been paused. */
const EVENT_GAP_MS_MAX = 5;

interface Progress {
  life: number;
  /** How often the log has been given up. */
  emptied: number;
  /** Number of configurations in the log so far. */
  changes: number;
  term: number;
  /** The last term in which it was seen to lead. */
  ledTerm: number;
  commit: number;
  applied: number;
  /** The term of its leadership if its log must still be compared with the committed entries; otherwise 0. */
  checksLogOf: number;
  /** The end of its log and the time at the last look, and how long that log has waited for its commit index. */
  lastIndex: number;
  lookedMs: number;
  untoldMs: number;
}

/** Is informed of moments at which a fault has the worst effect. */
export interface TargetedFaults {
  elected(leaderName: string): void;
  /** A leader's commit index has risen. */
  committed(leaderName: string): void;
  /** A leader has proposed a change of members. */
  changed(leaderName: string): void;
}

export class NodeChecker {
  readonly violations: string[] = [];
  readonly #nodes: readonly SimNode[];
  readonly #rules: RaftRules;
  readonly #states: StateWatch;
  /** The progress of each node, by shard. */
  readonly #progress = new Map<SimNode, Progress[]>();
  /** The last observed life of each node. */
  readonly #lives = new Map<SimNode, SimProcess | null>();
  targetedFaults: TargetedFaults | null = null;

  constructor(nodes: readonly SimNode[], rules: RaftRules, states: StateWatch) {
    this.#nodes = nodes;
    this.#rules = rules;
    this.#states = states;
  }

  /** `running`: the process of the last event. An event without a process changes a node only by starting it. */
  look(running: SimProcess | null, nowMs: number): void {
    for (const node of this.#nodes) {
      const { process } = node;
      if (process === null || (process !== running && process === this.#lives.get(node))) continue;
      this.#lives.set(node, process);
      for (const { group } of node.lanes) {
        const { shard, role, term, commitIndex, appliedIndex } = group;
        this.#lookAt(node, { shard, role, term, commitIndex, appliedIndex });
        if (!group.isStopped) this.#checkCommitTold(node, shard, commitIndex, nowMs);
      }
    }
  }

  #lookAt(node: SimNode, status: ShardStatus): void {
    const { shard, role, term, commitIndex, appliedIndex } = status;
    const key = `${node.name}/${shard}`;
    const last = this.#progressOf(node, shard);
    const log = node.logOf(shard);
    const { emptiedCount, changeCount } = log;
    const isSameLife = last.life === node.lifeCount && last.emptied === emptiedCount;
    if (isSameLife && (commitIndex < last.commit || appliedIndex < last.applied)) {
      this.violations.push(`${key} fell from ${JSON.stringify(last)} to ${JSON.stringify(status)}`);
    }
    if (isSameLife && term < last.term) this.violations.push(`${key} fell from term ${last.term} to ${term}`);
    // A single voter applies an entry before it is reported as committed.
    if (appliedIndex > commitIndex && log.votersAt(appliedIndex).join() !== node.name) {
      this.violations.push(`${key} applied more than is committed: ${JSON.stringify(status)}`);
    }
    if (node.isWiped && (role === "leader" || term > 0)) {
      this.violations.push(`${key} came back with an empty disk and was let in: ${JSON.stringify(status)}`);
    }
    if (role === "leader") {
      if (term !== last.ledTerm && this.#rules.elected(shard, term, node.name)) {
        last.checksLogOf = term;
        this.targetedFaults?.elected(node.name);
      }
      last.ledTerm = term;
      if (commitIndex > (isSameLife ? last.commit : 0)) this.targetedFaults?.committed(node.name);
      if (changeCount > last.changes) this.targetedFaults?.changed(node.name);
    }
    this.#checkLeader(node, status, last);
    if (!isSameLife || appliedIndex > last.applied) this.#states.look(node, shard);
    last.life = node.lifeCount;
    last.emptied = emptiedCount;
    last.changes = changeCount;
    last.term = term;
    last.commit = commitIndex;
    last.applied = appliedIndex;
  }

  #checkCommitTold(node: SimNode, shard: number, commitIndex: number, nowMs: number): void {
    const last = this.#progressOf(node, shard);
    const { lastIndex, commitIndex: told, isWriting } = node.logOf(shard);
    // Raft holds back entries that supersede those being written, and so their commit too (raft/raft-log.ts).
    const isWaiting = !isWriting && lastIndex === last.lastIndex && told < Math.min(commitIndex, lastIndex);
    last.untoldMs = isWaiting ? last.untoldMs + Math.min(nowMs - last.lookedMs, EVENT_GAP_MS_MAX) : 0;
    last.lastIndex = lastIndex;
    last.lookedMs = nowMs;
    if (last.untoldMs > UNTOLD_MS_MAX)
      this.violations.push(`${node.name}/${shard} has not told its shard that entry ${commitIndex} is committed`);
  }

  #progressOf(node: SimNode, shard: number): Progress {
    const ofNode = this.#progress.getOrInsert(node, []);
    ofNode[shard] ??= {
      life: 0,
      emptied: 0,
      changes: 0,
      term: 0,
      ledTerm: 0,
      commit: 0,
      applied: 0,
      checksLogOf: 0,
      lastIndex: 0,
      lookedMs: 0,
      untoldMs: 0,
    };
    return ofNode[shard];
  }

  /**
   * Waits until the leader's first entry is in its log, because before that the disk may be behind the node's memory.
   */
  #checkLeader(node: SimNode, { shard, role, term }: ShardStatus, progress: Progress): void {
    if (progress.checksLogOf === 0) return;
    const log = node.logOf(shard);
    const isStill = role === "leader" && term === progress.checksLogOf;
    if (isStill && !log.hasTerm(term)) return;
    if (isStill) this.#rules.checkLeader(shard, term, node.name, log);
    progress.checksLogOf = 0;
  }
}
