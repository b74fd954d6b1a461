/** How the keys of a bucket were used lately, through all nodes. It travels as JSON to the console and to `top`. */

export interface KeyUseReport {
  readonly bucket: string;
  /** The time that the report covers. Counting begins with the first report, which is empty. */
  readonly windowMs: number;
  readonly operations: number;
  /** Estimated number of different keys in these operations. */
  readonly distinctKeys: number;
  /** The hottest first. */
  readonly hottest: readonly HotKey[];
  /** Members whose operations are not included. */
  readonly missingNodes: readonly string[];
}

export interface HotKey {
  /** The key as text, with the escapes of shown-bytes.ts. */
  readonly key: string;
  /** Whether `key` is only the beginning of a long key. */
  readonly isCut: boolean;
  /** Both counts are lower bounds. */
  readonly reads: number;
  readonly writes: number;
}
