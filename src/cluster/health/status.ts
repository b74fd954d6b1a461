/** The state of shards and members as one node sees it. */
import type { DiskCondition } from "../link/disk-latency.ts";
import type { NodeReport } from "./node-report-format.ts";

export interface ShardStatus {
  readonly shard: number;
  readonly role: "leader" | "follower" | "candidate" | "preCandidate";
  readonly term: number;
  /** Name of the leader, or null while there is none that this node knows to be there. */
  readonly leader: string | null;
  /** Whether reads that come to this node are answered. */
  readonly readable: boolean;
  /** Whether writes are taken: the disks of the leader and of a majority have room. */
  readonly writable: boolean;
  /** This node's own disk: full, or slower lately than an election may wait. */
  readonly disk: DiskCondition;
  /** Names of the group's members, as far as this node knows. */
  readonly voters: readonly string[];
  readonly learners: readonly string[];
  readonly commitIndex: number;
  readonly appliedIndex: number;
  /** Files of the shard on this node that are known to be damaged. */
  readonly quarantined: number;
}

/** A node and the addresses it told its peers. */
export interface MemberStatus {
  readonly id: number;
  readonly name: string;
  readonly peerAddress: string;
  readonly rack: string;
  readonly state: "member" | "leaving";
  readonly connected: boolean;
  /** When this node lost it, or looked for it first, ISO 8601; null: it is connected. */
  readonly unreachableSince: string | null;
  /** φ: how unlikely it is that this node lives and no news of it has come for so long; from 8 on it counts as gone. */
  readonly suspicion: number;
  /** Its latest report; null if none has arrived. */
  readonly report: NodeReport | null;
}
