/** Clients count each kind of work when it has succeeded. Zero means that a check has seen nothing. */
export const WORK = [
  "pipelines",
  "transfers",
  "commits in one step",
  "backups",
  "audits by queries",
  "scripts",
  "moments",
  "loads",
  "ledger records",
  "ledger proofs",
  "state proofs",
  "quorum writes",
  "quorum reads",
  "quorum imports",
  "quorum resets",
  "queries",
  "remembered counts",
  "answers from entries",
  "commits after queries",
  "spans in the log",
  "reads of own writes",
  "reads during syncs",
  "new orders",
  "previous pages",
  "sums",
  "text searches",
  "vector searches",
  "indexed hashes",
  "collection calls",
  "blocking pops",
  "watched events",
  "moves",
  "evictions",
  "jobs",
  "writes under lasting faults",
  "installed snapshots",
  "resumed snapshots",
] as const;
export type Work = Record<(typeof WORK)[number], number>;

export function noWork(): Work {
  return Object.fromEntries(WORK.map((kind) => [kind, 0])) as Work;
}

/** The outcome of one run of a simulated cluster. */
export interface ClusterRun {
  readonly seed: number;
  /** The failures of the run; empty if there are none. */
  readonly violations: readonly string[];
  /** Equal for two runs of one seed. */
  readonly fingerprint: string;
  readonly callCount: number;
  readonly undecidedCount: number;
  /** Number of buckets emptied. */
  readonly renewalCount: number;
  /** Number of node restarts. */
  readonly restartCount: number;
  /** Number of faults, including omitted ones. */
  readonly faultCount: number;
  readonly clientCount: number;
  /** Virtual time with faults, and in total. */
  readonly troubledMs: number;
  readonly simulatedMs: number;
  /** Virtual time until the cluster was at rest; 0 if it was not, or if the run failed before. */
  readonly restMs: number;
  /** Number of compared replica states. */
  readonly stateCount: number;
  /** Number of transactions that shared their commit with others. */
  readonly mergedCount: number;
  readonly work: Readonly<Work>;
  /** The last lines of the trace. */
  readonly tail: readonly string[];
}
