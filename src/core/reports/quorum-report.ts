/** The documents in which a node reports on quorum buckets. They travel as JSON. */

/** The topics of the questions (cluster/peers/node-questions.ts). Both are answered with `QuorumFigures`. */
export const QUORUM_TOPIC = "quorum";
/** Also makes the node begin a sweep, whose number will be above `sweeps.begunCount` of the answer. */
export const SWEEP_TOPIC = "sweep";

/** These count from the start of the process. */
export interface QuorumCounts {
  reads: number;
  writes: number;
  /** Requests that did not reach their level. */
  refusals: number;
  /** Reads that asked further owners because one was slow. */
  hedges: number;
  readRepairs: number;
  /** Writes that were repeated with a later stamp because another version had won. */
  restamps: number;
  hintsStored: number;
  hintsDelivered: number;
  /** Hints that found no room, or were not needed any more. A sweep does their work. */
  hintsDropped: number;
  /** Keys that sweeps have examined, sent to other owners, and deleted after a move. */
  sweptKeys: number;
  sentKeys: number;
  cleanedKeys: number;
  /** Tombstones and expired values that got a purge time. */
  purgedKeys: number;
}

export interface EndedSweep {
  readonly number: number;
  /** On the node's wall clock. */
  readonly endedMs: number;
  readonly keyCount: number;
  /** The members that did not take all their keys. It includes the node itself if that could not read all keys. */
  readonly missed: readonly string[];
}

export interface QuorumFigures {
  /** 0 if the node has seen no ring. */
  readonly epoch: number;
  /** Whether its local shard is still being opened. */
  readonly isStarting: boolean;
  /** The number of the last layout in which it has finished a sweep that missed no member; 0 if there is none. */
  readonly sweptLayout: number;
  readonly counts: Readonly<QuorumCounts>;
  /** The bytes of requests and answers that it has sent to peers. */
  readonly sentBytes: number;
  /** The stored hints, for each member that has some. Overwritten hints are counted twice. */
  readonly hints: readonly { readonly node: string; readonly count: number; readonly bytes: number }[];
  readonly hintBytesMax: number;
  /** The damaged files of its local shard, and the buckets in which it has lost data and counts for no level. */
  readonly damage: { readonly quarantined: number; readonly lacking: readonly string[] };
  readonly sweeps: {
    readonly begunCount: number;
    /** The keys that the running sweep has examined; null if none is running. */
    readonly keyCount: number | null;
    readonly last: EndedSweep | null;
    /** When the last sweep that missed no member ended; null if there was none since the start. */
    readonly wholeMs: number | null;
    /** The time since then, or since this process first saw a ring. */
    readonly wholeAgeMs: number;
    readonly intervalMs: number;
    /** The hints that were dropped since that sweep began. */
    readonly unsweptDrops: number;
  };
}

/** The figures of a node with the ring that it knows. Members appear by their names. */
export interface QuorumStatus extends QuorumFigures {
  /** See record/system/ring-format.ts. */
  readonly layout: {
    readonly number: number;
    readonly phase: "moving" | "cleaning" | "settled";
    readonly hosts: readonly string[];
    readonly holders: readonly string[];
    /** Whether this node is not among the hosts that are known to have their keys. */
    readonly awaitsKeys: boolean;
  };
  readonly buckets: readonly { readonly name: string; readonly replicas: number }[];
  /** For each number of replicas that a bucket has: the owners of each partition, as places in `hosts`. */
  readonly placements: readonly { readonly replicas: number; readonly owners: readonly (readonly number[])[] }[];
}

/** A dropped or emptied bucket, and the members that may not have heard of that. */
export interface UnconfirmedDrop {
  readonly bucket: string;
  readonly nodes: readonly string[];
}

export const UNCONFIRMED_RISK =
  "A node that is cut off still serves the old keys and acknowledges writes. It discards those writes when it is connected again, so they are lost.";

/** The answer to MEMBER REPAIR. It has no members if there is no quorum bucket. */
export interface RepairStart {
  readonly members: readonly {
    readonly name: string;
    /** The member has finished when `sweeps.last.number` is at least this. Null if it did not answer. */
    readonly sweep: number | null;
    /** Its `counts.sentKeys` before the repair. */
    readonly sentKeys: number;
  }[];
}

export function hintTotals({ hints }: Pick<QuorumFigures, "hints">): { count: number; bytes: number } {
  return hints.reduce((sum, { count, bytes }) => ({ count: sum.count + count, bytes: sum.bytes + bytes }), {
    count: 0,
    bytes: 0,
  });
}
