/** The options of a shard, and its access to the world. The defaults are in the configuration only. */
import type { ShardId } from "../core/ids.ts";
import type { LogOptions } from "../engine/wal/log-options.ts";
import type { TreeOptions } from "../engine/tree-options.ts";
import type { Clock } from "../env/clock.ts";
import type { DataKey, Disk } from "../env/disk.ts";
import type { Logger } from "../env/environment.ts";
import type { BlockCache } from "../engine/sstable/block-cache.ts";
import type { Compactors } from "./maintenance/compactors.ts";
import type { StretchOptions } from "./store/stretches.ts";
import type { HeldDirectory } from "../bridge/worker-data.ts";

export interface ShardOptions {
  readonly shard: ShardId;
  /** The shard's directory; created if it does not exist. */
  readonly directory: string;
  /** The number of shards with which the database was created. A salvage needs it if `node.meta` is lost. */
  readonly birthShardCount?: number;
  /** Whether other members may have what this one loses. */
  readonly hasPeers: boolean;
  /** New tables stay in memory, so nothing is compacted. */
  readonly isReadOnly?: boolean;
  readonly log: LogOptions;
  readonly tree: TreeOptions;
  /** Age at which a memtable is flushed even if it is not full; 0: no limit. */
  readonly memtableAgeMs: number;
  /** Bytes of log, which a restart would replay, at which a memtable is flushed even if it is not full. */
  readonly replayBytesMax: number;
  /** The longest computed value (of APPEND, for example). It influences results, so it must be equal on all nodes. */
  readonly valueBytesMax: number;
  /** Bytes of unapplied entries in memory; more are read back from the log. */
  readonly pendingBytesMax: number;
  /** Appended bytes after which a turn writes its group instead of gathering more. */
  readonly groupBytesMax: number;
  /** The memory for data on its way to other members. Absent: repairs use the shortest pieces. */
  readonly inflightBytesMax?: number;
  /** Quiet time after which an idle shard writes a group that proves the last one durable. */
  readonly idleProofMs: number;
  /** Compaction debt from which on writers are slowed. */
  readonly debtBytesMax: number;
  /** Largest number of snapshots. */
  readonly snapshotsMax: number;
  /** Age at which a snapshot ends, and reads through it are refused; 0: no limit. */
  readonly snapshotAgeMs: number;
  /** Memory for unconfirmed receipts; absent: RECEIPT_BYTES_MAX. The simulator sets less. */
  readonly receiptBytesMax?: number;
  /** The size and the memory of remembered counts; absent: the usual ones. The simulator sets less. */
  readonly stretches?: StretchOptions;
  /** Memory for the tries of all state buckets; absent: no limit. */
  readonly stateBytesMax?: number;
  /** The graphs of vector indexes; absent: they have no limit, and no thread. */
  readonly graphs?: GraphOptions;
  /** Bytes of one background step. */
  readonly stepBytes: number;
  /** Bytes per second at which rarely read files are verified; 0: never. */
  readonly scrubBytesPerSecond: number;
  /** Least time from the start of one pass over all files to the next. */
  readonly scrubIntervalMs: number;
}

/** The settings of the graphs of a node. */
export interface GraphOptions {
  /** The URL of the thread's code; null if the graphs run on the threads of their shards. */
  readonly code: string | null;
  readonly bytesMax: number;
  /** A BigInt64 with the bytes that all graphs of the node have reserved. */
  readonly reserved: SharedArrayBuffer;
  /** False if the shards have no real disk. */
  readonly areSaved: boolean;
  /** Saved graphs are loaded, but never written or removed. */
  readonly isReadOnly?: boolean;
  readonly hold: HeldDirectory | undefined;
  readonly dataKey?: DataKey | undefined;
}

/** A shard's access to the world outside its own memory. */
export interface ShardEnvironment {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly log: Logger;
  /** All shards of this thread share it. */
  readonly blockCache: BlockCache;
  /** Without any, flushes and compactions run on the shard's own thread, in steps. */
  readonly compactors?: Compactors;
}
