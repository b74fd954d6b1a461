/** The documents in which a node reports on the comparison of replicas. They travel as JSON. */

/** Keys of one bucket on which the replicas of a shard disagree. */
export interface Difference {
  readonly shard: number;
  readonly bucket: string;
  /** The kind of companion space, if the keys are not the bucket's own. */
  readonly companion: string | null;
  /** The first and the last key that differ, as `showKey` writes them. */
  readonly firstKey: string;
  readonly lastKey: string;
  /** The replicas that differ from the majority. Without a majority: all that were compared. */
  readonly nodes: readonly string[];
  readonly state: "repairing" | "repaired" | "noMajority";
}

/** One step of a check of the whole database. */
export interface CheckStep {
  /** Continues the check; null after its last step. */
  readonly cursor: string | null;
  /** After the last step: the hash of the database, unless some keys had no majority. */
  readonly hash: string | null;
  /** These three count all steps so far. */
  readonly keys: number;
  readonly bytes: number;
  readonly shardsDone: number;
  readonly shards: number;
  /** These two are the findings of this step. */
  readonly differences: readonly Difference[];
  /** Replicas that could not be compared, because they are unreachable, damaged or behind. */
  readonly unknown: readonly { readonly shard: number; readonly node: string }[];
  /** The quorum buckets, which are neither compared nor hashed. Absent if there are none. */
  readonly skipped?: readonly string[];
}

/** The roots of a bucket with integrity in all its replicas. */
export interface ReplicaRoots {
  readonly bucket: string;
  readonly integrity: string;
  readonly shard: number;
  /** `unknown`: some replica has no root at the common position, and the others are equal. */
  readonly verdict: "equal" | "different" | "unknown";
  /** A position is the size of a ledger, or the place in the log at which a state was hashed. Roots are in base64. */
  readonly replicas: readonly {
    readonly node: string;
    readonly position: number | null;
    readonly root: string | null;
  }[];
}
