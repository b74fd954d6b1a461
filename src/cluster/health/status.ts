/** The state of shards and members as one node sees it. */
import type { DiskCondition } from "../link/disk-latency.ts";
import type { NodeReport } from "./node-report-format.ts";

export interface ShardStatus {
  readonly shard: number;
  readonly role: "leader" | "follower" | "candidate" | "preCandidate";
  readonly term: number;
  /** The leader's name; null while this node knows no reachable leader. */
  readonly leader: string | null;
  /** Whether this node can get reads answered. */
  readonly readable: boolean;
  /** Whether writes are accepted: the disks of the leader and of a majority have room. */
  readonly writable: boolean;
  /** Whether this node's own disk is full, or has lately been slower than an election timeout allows. */
  readonly disk: DiskCondition;
  /** Names of the group's members, as far as this node knows. */
  readonly voters: readonly string[];
  readonly learners: readonly string[];
  readonly commitIndex: number;
  readonly appliedIndex: number;
  /** Files of the shard on this node that are known to be damaged. */
  readonly quarantined: number;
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
  /** Set while its replicas are placed on others, because it has been down for `replaceAfter`. */
  readonly isReplaced?: true;
  /** A sentence, set while the member's removal or the move of its replicas makes no progress. */
  readonly stall?: string;
  /** The suspicion φ that the member has failed (failure-detector.ts). From 8 on it counts as failed. */
  readonly suspicion: number;
  /** Its latest report; null if none has arrived. */
  readonly report: Omit<NodeReport, "roots"> | null;
}
