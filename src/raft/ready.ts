/**
 * The interface of the core: its initial state, and the work that it returns. The driver performs a Ready in any order
 * (save, append, send, apply, answer) and reports what the disk has done. The core itself delays every message that
 * depends on the disk. This follows etcd-io/raft.
 */
import type { LogIndex, NodeId, Term } from "../core/ids.ts";
import type { PlacedConfiguration } from "./configuration.ts";
import type { RaftEntry, RaftMessage, Snapshot } from "./messages.ts";

export interface RaftOptions {
  readonly id: NodeId;
  /** The least election timeout; the actual one is uniform in [electionTicks, 2 × electionTicks). */
  readonly electionTicks: number;
  readonly heartbeatTicks: number;
  /** Entry bytes in one append. A single larger entry is sent alone. */
  readonly appendBytesMax: number;
  /** Entry bytes, and appends, that one follower has not yet acknowledged. */
  readonly inflightBytesMax: number;
  readonly inflightCountMax: number;
  /** Entry bytes proposed and not yet committed. Above it proposals are refused as "full". */
  readonly uncommittedBytesMax: number;
  /** Entry bytes kept in memory although they are committed and on disk, if there is another member to send them to. */
  readonly tailBytesMax: number;
  readonly preVote: boolean;
  /**
   * How long a round makes reads safe after it was sent and a majority has answered, by this node's monotonic clock; 0:
   * no leases. It must be less than the shortest time in which a voter's clock can count the ticks of its promise:
   * electionTicks − 1 whole ticks, by the fastest clock.
   */
  readonly leaseMs: number;
  /** Encodes the first entry of a new leader. */
  readonly emptyEntry: (index: LogIndex, term: Term) => Uint8Array;
}

/** A term and the first index that has it. */
export interface TermRun {
  readonly firstIndex: LogIndex;
  readonly term: Term;
}

/** The content of the disk when the core is created; all of it is durable. */
export interface RaftBoot {
  readonly term: Term;
  readonly vote: NodeId;
  /** First entry still in the log; lastIndex + 1 when there is none. */
  readonly firstIndex: LogIndex;
  readonly lastIndex: LogIndex;
  readonly lastTerm: Term;
  /** Term of the entry before firstIndex; 0 if there was none. */
  readonly previousTerm: Term;
  /** The terms of the whole retained log, ascending. */
  readonly termRuns: readonly TermRun[];
  readonly commitIndex: LogIndex;
  readonly appliedIndex: LogIndex;
  /**
   * This member has given up a log. Until its new log reaches this entry it neither votes nor campaigns, because it
   * does not know what it had acknowledged. 0: it has never given up a log.
   */
  readonly votesFrom: LogIndex;
  /** Ascending: the configuration in force before firstIndex (index 0: the initial members) and all in the log. */
  readonly configurations: readonly PlacedConfiguration[];
}

export type Role = "leader" | "follower" | "candidate" | "preCandidate";
export type Refusal = "notLeader" | "full" | "transferring";
export type ReadRefusal = "notLeader" | "notReady";
/**
 * notReady: no entry of this term is committed yet; pending: the previous configuration is not committed; invalid: it
 * is more than a single change.
 */
export type ConfigurationRefusal = "notLeader" | "transferring" | "notReady" | "pending" | "invalid";

/** Limits this member's part in elections when its own disk has lost data. */
export interface Restraint {
  readonly mayCampaign: boolean;
  /**
   * False if the end of the log is uncertain, because a vote requires a comparison. The member may then not campaign
   * either.
   */
  readonly mayVote: boolean;
  /**
   * The log's end before a loss: votes also require a log that is not behind it. Absent: only the present log counts.
   */
  readonly lostEnd?: { readonly lastIndex: LogIndex; readonly lastTerm: Term };
}

export interface HardStateRecord {
  readonly term: Term;
  readonly vote: NodeId;
}

export interface ReadState {
  readonly context: number;
  /** The read is linearizable once the state has applied this index. */
  readonly index: LogIndex;
}

export interface EntryRead {
  readonly from: LogIndex;
  readonly bytesMax: number;
}

/** A snapshot and the member that has it. */
export interface SnapshotOffer extends Snapshot {
  readonly from: NodeId;
}

export interface Ready {
  /** To be saved, then reported by hardStateSaved. */
  readonly hardState: HardStateRecord | null;
  /**
   * To be appended to the log, then reported by persisted. The first may be lower than the log's last: it supersedes.
   */
  readonly entries: readonly RaftEntry[];
  /** All may be sent now. */
  readonly messages: readonly RaftMessage[];
  /**
   * The commit index for the driver: only entries that have been passed on as `entries`. While entries that supersede a
   * write in progress are held back, the disk still has other entries at their indexes.
   */
  readonly commitIndex: LogIndex;
  readonly readStates: readonly ReadState[];
  /** Contexts of reads that can no longer be confirmed. Nothing was read, and another leader may be asked. */
  readonly readFailures: readonly number[];
  /** Old entries wanted for a follower, answered by entriesRead; never more than one outstanding. */
  readonly reads: readonly EntryRead[];
  /** Members that need a snapshot. Each is listed once, until offerSnapshot or snapshotFailed answers it. */
  readonly snapshotsWanted: readonly NodeId[];
  /**
   * A snapshot to be fetched from a member. It replaces any earlier one. After fetching it the driver calls
   * startInstall, and then snapshotInstalled or installAbandoned.
   */
  readonly install: SnapshotOffer | null;
  /** Role, leader or term have changed since the last Ready. */
  readonly roleChanged: boolean;
}
