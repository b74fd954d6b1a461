/** The public types of `salvage`: its options, its summary, and the lines of its report. */

export interface SalvageOptions {
  /** The master key of an encrypted directory, as `open` takes it. The new directory gets the same. */
  readonly encryptionKey?: string | Uint8Array;
  /** Whether doubtful keys keep their last readable value. The report names them in either case. */
  readonly keepDoubtful?: boolean;
  /** The file for the report, which must not exist. By default it is the new directory's path with `.report.jsonl`. */
  readonly report?: string;
  /** Called regularly with the number of versions and commands read so far, and the finished share from 0 to 1. */
  readonly onProgress?: (count: number, fraction: number) => void;
}

/**
 * - `lost`: the value of a key is gone.
 * - `range`: keys from `from` up to, and without, `to` may be missing. A null bound is the end of the bucket. If a
 *   whole table may be missing, the keys that are kept may also be outdated.
 * - `doubtful`: a key may be older than its last write, may have been deleted, or was computed from such a key.
 * - `collection`: a collection lacks pages, and is left out.
 * - `transaction`: a transaction over shards may be incomplete.
 * - `ledger`: a ledger ends after its `soundRecords`.
 * - `shard`: a shard lacks the writes after `time`.
 * - `omitted`: a key of one of those writes. Not all of them can be named.
 * - `bucket`, `catalog`, `users`, `index`: a definition is lost or doubtful.
 * - `note`: nothing is lost by this alone.
 */
export type SalvageKind =
  | "lost"
  | "range"
  | "doubtful"
  | "collection"
  | "transaction"
  | "ledger"
  | "shard"
  | "omitted"
  | "bucket"
  | "catalog"
  | "users"
  | "index"
  | "note";

/** A line of the report. Keys are text; other bytes are written as `\xff`. */
export interface SalvageFinding {
  readonly kind: SalvageKind;
  readonly what: string;
  /** Absent for the keys of quorum buckets. */
  readonly shard?: number | undefined;
  /** The name in the new database. */
  readonly bucket?: string;
  readonly key?: string;
  readonly from?: string | null;
  readonly to?: string | null;
  readonly soundRecords?: number;
  /** In ISO 8601; null if nothing of the shard is left. */
  readonly time?: string | null;
}

export interface SalvageSummary {
  /** Whether nothing was lost or doubtful. */
  readonly isComplete: boolean;
  /** The keys in the new database, before its first start ends the transactions that were open. */
  readonly keyCount: number;
  /** The number of lines of each kind in the report. */
  readonly findings: Readonly<Partial<Record<SalvageKind, number>>>;
  /** The path of the report. */
  readonly report: string;
}
