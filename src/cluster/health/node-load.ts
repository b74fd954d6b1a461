/** The sums over a node's shards, for its report and its figures. Main thread only. */
import { DefectLog } from "../../core/defects.ts";
import type { Logger } from "../../env/environment.ts";
import type { ClusterTime } from "../peers/cluster-time.ts";
import type { Lane } from "../routing/lane.ts";
import type { Subsystem } from "../subsystem.ts";

export interface LoadParts {
  readonly environment: { readonly log: Logger };
  readonly time: ClusterTime;
  readonly lanes: readonly Lane[];
  readonly turns: { readonly count: number; wake(): void };
}

export class NodeLoad implements Subsystem {
  readonly defects: DefectLog;
  readonly #node: LoadParts;

  constructor(node: LoadParts) {
    this.#node = node;
    this.defects = new DefectLog({ log: node.environment.log, clock: node.time.own });
  }

  figures(): Readonly<Record<string, number>> {
    const { lanes, turns, time } = this.#node;
    return {
      shards: lanes.length,
      leading: lanes.filter(({ group }) => group.accepting).length,
      turns: turns.count,
      pending_requests: this.pendingCount,
      forwarded_requests: this.forwardedCount,
      reads_from_memory: this.sum(({ group }) => group.readCounts.memoryCount),
      reads_from_shard: this.sum(({ group }) => group.readCounts.shardCount),
      reads_by_follower: this.sum(({ followerReads }) => followerReads.followerCount),
      reads_stale: this.sum(({ followerReads }) => followerReads.staleCount),
      compaction_debt_bytes: this.debtBytes,
      write_delay_micros_per_mib: Math.max(0, ...lanes.map(({ group }) => group.pressure.writeDelayMicros)),
      write_stalls: this.sum(({ group }) => group.pressure.stallCount),
      command_defects: this.defects.count + this.sum(({ group }) => group.port.state.defectCount),
      clock_behind_ms: time.aheadMs,
      clock_steps: time.stepCount,
      clock_last_step_ms: time.lastStepMs,
    };
  }

  get pendingCount(): number {
    return this.sum(({ group }) => group.pendingCount);
  }

  get forwardedCount(): number {
    return this.sum(({ waitingCount }) => waitingCount);
  }

  get debtBytes(): number {
    return this.sum(({ group }) => group.pressure.debtBytes);
  }

  sum(of: (lane: Lane) => number): number {
    return this.#node.lanes.reduce((total, lane) => total + of(lane), 0);
  }
}
