/**
 * Options of a tree: sizes, and the owner of its data. Their defaults are in the configuration only.
 */
import type { LogIdentity } from "./wal/log-options.ts";

export interface TreeOptions {
  /** A block ends when it has reached this size. A larger entry gets its own block. */
  readonly blockBytes: number;
  /** Bits of bloom filter for each distinct key of a table. */
  readonly bloomBitsPerKey: number;
  /** Leveled: least space and fastest reads. Tiered: fewest bytes written. */
  readonly compaction: "leveled" | "tiered";
  /** For new blocks: uncompressed, or compressed if that saves at least an eighth. */
  readonly compression: "none" | "zstd";
  /** 1 to 22. */
  readonly compressionLevel: number;
  /** Length of the key prefixes for which new tables get an additional filter; 0: none. */
  readonly prefixFilterBytes: number;
  /** When a look-up verifies a mapped, uncompressed block. All other reads always verify. */
  readonly blockChecks: BlockChecks;
  /** Tables are mapped, or read past the page cache; then only the block cache keeps blocks in memory. */
  readonly tableIo: "mmap" | "direct";
  /**
   * Largest size of the level into which level 0 is compacted. Each deeper level is ten times as large as the one
   * above.
   */
  readonly levelBytesBase: number;
  /** Number of runs in level 0 at which a compaction becomes due; tiered: twice as many in the whole tree. */
  readonly level0Tables: number;
  /** Leveled: the same number while the tables are hardly read. Absent: no large compactions of level 0. */
  readonly level0TablesMax?: number | undefined;
  /** A table ends at the first key after this size. A job that writes one needs as much memory. */
  readonly tableBytesMax: number;
  /** Replaced files of at least this size are removed one per step, others at once. Absent: 1 MiB. */
  readonly slowRemovalBytes?: number;
  /** Free bytes that new tables must leave for the log and the votes of all shards on a full disk. Absent: none. */
  readonly spareBytes?: number;
  /** Whether the values are versions of quorum buckets. Only the estimate of held bytes looks into them. */
  readonly hasQuorumVersions?: boolean;
  /** Absent: all values are in tables. */
  readonly values?: ValueOptions;
}

/** always: at every read. first: at the first read after opening the table. never. Only `always` is safe. */
export type BlockChecks = "always" | "first" | "never";

/** The owner of the data. Every table and manifest contains it; files of another owner are refused. */
export type TreeIdentity = LogIdentity;

/**
 * Value separation (Lu et al., "WiscKey: Separating Keys from Values in SSD-conscious Storage", FAST 2016): which
 * values stay in the log, when their files are collected, and how much memory hot keys get. Threshold 0 with hot keys
 * is the Bitcask profile: every plain put stays in the log, the tables are the key directory, and its hot part is in
 * memory.
 */
export interface ValueOptions {
  /** A put with at least this many value bytes stays in the log, and tables hold a pointer to it. */
  readonly thresholdBytes: number;
  /**
   * A memtable in which such values take a smaller part (0–1) is flushed whole. Its segments would be collected at
   * once, which writes its tables a second time. Absent: 0.
   */
  readonly shareMin?: number;
  /** A value file is collected if tables point to less than this part (0–1) of it. 0: never. */
  readonly collectBelow: number;
  /** A collection moves about this many bytes into one value segment, and then publishes the result. */
  readonly segmentBytes: number;
  /** Memory for the places of hot keys; 0 disables it. */
  readonly hotKeyBytes: number;
}
