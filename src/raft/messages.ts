/**
 * The messages between members of a group: a closed union. The network may lose, repeat, delay and reorder them. `term`
 * is the sender's term, except in `preVote` (the term of the intended campaign) and in a granted `preVoteReply` (the
 * same term, echoed).
 */
import type { LogIndex, NodeId, Term } from "../core/ids.ts";
import type { Configuration } from "./configuration.ts";

/** An entry without its encoding, which belongs to the record codec. */
export interface RaftEntry {
  readonly index: LogIndex;
  readonly term: Term;
  readonly bytes: Uint8Array;
  /** The members of the group from this entry on; null in entries of other kinds. */
  readonly configuration: Configuration | null;
}

interface Envelope {
  readonly from: NodeId;
  readonly to: NodeId;
  readonly term: Term;
}

export interface PreVoteRequest extends Envelope {
  readonly type: "preVote";
  readonly lastIndex: LogIndex;
  readonly lastTerm: Term;
}

export interface VoteRequest extends Envelope {
  readonly type: "vote";
  readonly lastIndex: LogIndex;
  readonly lastTerm: Term;
  /** The leader has requested this campaign, so promises to that leader do not prevent votes. */
  readonly isTransfer: boolean;
}

export interface VoteReply extends Envelope {
  readonly type: "preVoteReply" | "voteReply";
  readonly granted: boolean;
}

export interface Append extends Envelope {
  readonly type: "append";
  readonly previousIndex: LogIndex;
  readonly previousTerm: Term;
  /**
   * Consecutive from previousIndex + 1. Empty: the sender asks whether the log matches there. It is always answered.
   */
  readonly entries: readonly RaftEntry[];
  readonly commitIndex: LogIndex;
  readonly readRound: number;
  readonly releaseIndex: LogIndex;
}

export interface AppendReply extends Envelope {
  readonly type: "appendReply";
  readonly rejected: boolean;
  /**
   * Accepted: the last index known to match the leader's log and to be on disk. Rejected: the previousIndex refused.
   */
  readonly matchIndex: LogIndex;
  /** Accepted: the last index known to match, on disk or not. Rejected: where the follower suggests to look next. */
  readonly hintIndex: LogIndex;
  /** Rejected: the follower's term at hintIndex. Accepted: 0. */
  readonly hintTerm: Term;
  readonly readRound: number;
}

export interface Heartbeat extends Envelope {
  readonly type: "heartbeat";
  /** The commit index, but not beyond the entries that the leader knows to be in the receiver's log. */
  readonly commitIndex: LogIndex;
  /** 0: informs about the commit index only, and needs no reply. */
  readonly readRound: number;
  readonly releaseIndex: LogIndex;
}

export interface HeartbeatReply extends Envelope {
  readonly type: "heartbeatReply";
  readonly readRound: number;
  /** The last index known to match the leader's log, on disk or not. It shows the leader which entries were lost. */
  readonly lastIndex: LogIndex;
}

/** The leader transfers its leadership: the receiver has all entries and must campaign now. */
export interface TimeoutNow extends Envelope {
  readonly type: "timeoutNow";
}

/** The complete state of the group at an entry, for a member whose next entry has been released from all logs. */
export interface Snapshot {
  /** Identifies the snapshot at the member that has it. */
  readonly id: number;
  readonly index: LogIndex;
  readonly term: Term;
  /** The configuration in force at that index. */
  readonly configuration: Configuration;
}

/** Offers a snapshot. The receiver fetches the data separately. */
export interface InstallSnapshot extends Envelope {
  readonly type: "installSnapshot";
  readonly snapshot: Snapshot;
}

export type RaftMessage =
  | PreVoteRequest
  | VoteRequest
  | VoteReply
  | Append
  | AppendReply
  | Heartbeat
  | HeartbeatReply
  | TimeoutNow
  | InstallSnapshot;

/** Whether a message answers one of the receiver's own. */
export function isReply({ type }: RaftMessage): boolean {
  return type === "preVoteReply" || type === "voteReply" || type === "appendReply" || type === "heartbeatReply";
}

/**
 * The largest accepted distance to a higher term: more elections than a group can hold while a member is away. Without
 * it, a single wrong message could set the highest possible term, after which no campaign is possible.
 */
const TERMS_AHEAD_MAX = 2 ** 32;

/** Whether a member of term `own` accepts this term. */
export function isWithinReach(term: Term, own: Term): boolean {
  return term - own <= TERMS_AHEAD_MAX;
}

/** Whether the fields of a message are consistent, whichever member sent it. */
export function isWellFormed(message: RaftMessage): boolean {
  if (message.type === "append") return isConsecutive(message);
  return message.type !== "installSnapshot" || message.snapshot.term <= message.term;
}

/** Whether indexes are consecutive, and terms neither fall nor exceed the message's. */
function isConsecutive(message: Append): boolean {
  let index: number = message.previousIndex;
  let term: number = message.previousTerm;
  for (const entry of message.entries) {
    index += 1;
    if (entry.index !== index || entry.term < term || entry.term > message.term) return false;
    term = entry.term;
  }
  return true;
}
