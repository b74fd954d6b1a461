/**
 * Value separation (Lu et al., "WiscKey: Separating Keys from Values in SSD-conscious Storage", FAST 2016): which values stay in
 * the log, when their files are collected, and how much memory hot keys get. Threshold 0 with hot keys is the Bitcask profile:
 * every plain put stays in the log, the tables are the key directory, and its hot part is in memory.
 */

export interface ValueOptions {
  /** A put with at least this many value bytes stays in the log, and tables hold a pointer to it. */
  readonly thresholdBytes: number;
  /** A value file is collected if tables point to less than this part (0–1) of it. 0: never. */
  readonly collectBelow: number;
  /** A collection moves about this many bytes into one value segment, and then publishes the result. */
  readonly segmentBytes: number;
  /** Memory for the places of hot keys; 0 disables it. */
  readonly hotKeyBytes: number;
}
