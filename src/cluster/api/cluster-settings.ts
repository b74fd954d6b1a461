/** The settings of a cluster node: times, limits, and its peers. */

export interface PeerAddress {
  readonly name: string;
  readonly address: string;
}

export interface ClusterSettings {
  /** Together with a node's name this is the host name in its certificate. */
  readonly clusterName: string;
  /** Where this node listens for its peers. */
  readonly peerAddress: string;
  /** The addresses at which this node reaches members, itself included. They override reported addresses. */
  readonly peers: readonly PeerAddress[];
  /** Nodes with the same rack may fail together; empty: none. */
  readonly rack: string;
  /** See members/leader-choice.ts. Absent: the default. */
  readonly leaderPriority?: number | undefined;
  /** Replicas of each shard; must be equal on all nodes. */
  readonly replicationFactor: number;
  /** The replicas of a member that has been down for so long are rebuilt on others. Absent: never. */
  readonly replaceAfterMs?: number | undefined;
  readonly heartbeatMs: number;
  /** The least election timeout; the actual one is uniform between it and its double. */
  readonly electionMs: number;
  /** After this long an unanswered write is "unknown" and an unanswered read is given up. */
  readonly requestTimeoutMs: number;
  /** Whether this node answers linearizable reads from its own replicas, as in the mode `follower`. */
  readonly followerReads?: boolean;
  /** The durability of acknowledged writes (core/durability.ts), for buckets without their own setting. */
  readonly durability: number;
  /** The integrity of a bucket that is created without one; absent: none. */
  readonly defaultIntegrity?: "none" | "state";
  /**
   * Makes a single voter sync even the pins that a restart may end. The simulator sets it, because its checks assume
   * that every entry is durable.
   */
  readonly syncsAllPins?: boolean;
  /** The node's changes stay in memory, so it begins no work that writes keys or index entries. */
  readonly isReadOnly?: boolean;
  /** The longest value; must be equal on all nodes. */
  readonly valueBytesMax: number;
  /** The capacity of the pool for the results of reads. */
  readonly poolBytes: number;
  /** Bytes of proposed, uncommitted entries of a shard. */
  readonly uncommittedBytesMax: number;
  /** Bytes of flushed log that a shard retains for members that are behind. */
  readonly logRetainBytes: number;
  /** Entry bytes in one append message. */
  readonly appendBytesMax: number;
  /** The limits of a shard's appends in flight to one follower, in bytes and in messages. */
  readonly inflightBytesMax: number;
  readonly inflightCountMax: number;
  /** Entry bytes that each shard keeps in memory for followers that are slightly behind. */
  readonly tailBytesMax: number;
}

// Raft's times in ticks of its own clock, and the length of a lease on the leader's clock.
//
// A voter that has heard the leader waits for `electionTicks` ticks before it helps to replace it. The first tick may
// come at once and none comes early, so it waits for at least electionTicks − 1 intervals of its own clock. The leader
// counts from before it sent the heartbeat, on its monotonic clock, and uses only a part of that time. So if the rates
// of the two clocks differ by less than a quarter, the lease ends before the voter's promise. The leader's clock
// continues while its machine is suspended (env/system-clocks.ts). A voter's ticks stop during a suspension, so it only
// keeps its promise for longer.

/** The limits of each group that follow from the number of shards. */
export type GroupLimits = Pick<ClusterSettings, "uncommittedBytesMax" | "inflightBytesMax" | "tailBytesMax">;

/** The disk and memory of a node, for shards that are added while it runs. */
export interface ShardRoom {
  /** Why there is no room for so many shards, as a phrase that follows the node's name; null if there is. */
  objection(shardCount: number): string | null;
  /** Called before the shards up to this count are opened. Returns the limits for all groups from now on. */
  prepare(shardCount: number): GroupLimits;
}

export interface RaftTimes {
  readonly tickMs: number;
  readonly heartbeatTicks: number;
  readonly electionTicks: number;
  /** A disk hangs if one wait for it has taken so long. */
  readonly hungTicks: number;
  readonly leaseMs: number;
  /** The factor for the limits on a peer's answer, which are written for the default times. */
  readonly timeoutFactor: number;
}

/** Ticks per heartbeat: the resolution of Raft's clock. */
const TICKS_PER_HEARTBEAT = 3;
/** The lease is this share of the voter's minimum wait. The rest allows for clocks with different rates. */
const LEASE_SHARE = 0.8;
/**
 * A live peer answers within a second, or within an election timeout if that is longer. No network needs more than
 * TIMEOUT_FACTOR_MAX seconds, and reports for operators wait so long for a silent member.
 */
const ANSWER_MS = 1_000;
const TIMEOUT_FACTOR_MAX = 5;
const HUNG_MS = 2_000;

/** Work that has not advanced for so long is reported. An election, and the wait after it, take less. */
export function stallMsOf({ electionMs }: Pick<ClusterSettings, "electionMs">): number {
  return Math.max(30_000, 10 * electionMs);
}

/** `electionMs`: the least election timeout. */
export function raftTimes(heartbeatMs: number, electionMs: number): RaftTimes {
  const tickMs = heartbeatMs / TICKS_PER_HEARTBEAT;
  const electionTicks = Math.max(TICKS_PER_HEARTBEAT + 1, Math.round(electionMs / tickMs));
  const leaseMs = (electionTicks - 1) * tickMs * LEASE_SHARE;
  const timeoutFactor = Math.min(TIMEOUT_FACTOR_MAX, Math.max(1, electionMs / ANSWER_MS));
  const hungTicks = Math.ceil(HUNG_MS / tickMs);
  return { tickMs, heartbeatTicks: TICKS_PER_HEARTBEAT, electionTicks, hungTicks, leaseMs, timeoutFactor };
}
