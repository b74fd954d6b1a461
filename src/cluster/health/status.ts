/** The state of shards and members as one node sees it. */
import type { NodeReport } from "./node-report-format.ts";
import type { LagReport } from "../../core/reports/lag-report.ts";
import type { ShardCondition } from "../../core/reports/node-figures.ts";

export interface ShardStatus extends ShardCondition {
  /** Names of the replicas that differ from others and are not repaired yet, as far as any member has reported. */
  readonly differing: readonly string[];
}

/** A member and the addresses that it has reported. */
export interface MemberStatus {
  readonly id: number;
  readonly name: string;
  readonly peerAddress: string;
  readonly rack: string;
  readonly state: "member" | "leaving";
  readonly connected: boolean;
  /** Since when this node cannot reach the member, in ISO 8601; null if it is connected. */
  readonly unreachableSince: string | null;
  /** The round trip from this node. Absent for itself, and while it is not known. */
  readonly roundTripMs?: number;
  /** Set while its replicas are placed on others, because it has been down for `replaceAfter`. */
  readonly isReplaced?: true;
  /** A sentence, set while the member's removal or the move of its replicas makes no progress. */
  readonly stall?: string;
  /** Set while it is behind in a shard. */
  readonly lag?: LagReport;
  /** The committed entries that it then lacks in all shards. */
  readonly lagEntries?: number;
  /** The suspicion φ that the member has failed (failure-detector.ts). From 8 on it counts as failed. */
  readonly suspicion: number;
  /** Its latest report; null if none has arrived. */
  readonly report: Omit<NodeReport, "roots"> | null;
}
