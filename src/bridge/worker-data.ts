/**
 * The start data of a shard worker. It is passed as a message, so it contains only plain values and shared
 * memory. The options of a shard are known only to the composition and the shard.
 */
import type { MessagePort } from "node:worker_threads";
import type { ShardId } from "../core/ids.ts";
import type { RingPair } from "./ring-port.ts";
import type { LogLevel } from "../core/text/log-line.ts";
import type { ShardMemory } from "./shard-memory.ts";

/** The message of a worker whose scratch shards have stopped, and which waits for the next start data. */
export const IS_SPARE = "spare";

export interface WorkerShard<Options> {
  readonly shard: ShardId;
  readonly memory: ShardMemory;
  readonly options: Options;
}

/** A compactor as seen by a shard's thread: the port to it, and a word of shared memory with its state. */
export interface CompactorEnd {
  readonly port: MessagePort;
  readonly state: SharedArrayBuffer;
}

/**
 * How the node holds its directory if the kernel does not lock it (env/disk/directory-hold.ts): each thread checks this
 * itself.
 */
export interface HeldDirectory {
  readonly path: string;
  readonly id: string;
  readonly fd: number;
  readonly state: SharedArrayBuffer;
}

export interface WorkerData<Options> {
  /** True for a node of the warm-up: its files are in memory, and the thread then waits for other shards. */
  readonly isScratch?: boolean | undefined;
  /** Whether the thread collects its garbage before it reports shards as open. */
  readonly settlesHeap?: boolean | undefined;
  readonly hold?: HeldDirectory | undefined;
  /** Present if the directory is encrypted (env/disk.ts). */
  readonly dataKey?: { readonly id: Uint8Array; readonly secret: Uint8Array } | undefined;
  /** The count of mapped files of the process (env/disk/mappings.ts). */
  readonly mappings?: SharedArrayBuffer | undefined;
  readonly rings: RingPair;
  /** See pulse.ts. */
  readonly pulse: SharedArrayBuffer;
  /** Limit of replies that are queued outside the ring; above it the worker waits. */
  readonly queueBytesMax: number;
  /** Cache of unpacked blocks for all shards of the worker. */
  readonly blockCacheBytes: number;
  /** The planned memory of the node, which decides how much garbage the thread may keep. */
  readonly plannedBytes?: number | undefined;
  /** A fixed level, or the memory of the node's `LogLevels`. */
  readonly logLevel: LogLevel | SharedArrayBuffer;
  /** Added to every line that the worker logs. */
  readonly logFields: Readonly<Record<string, string | number>>;
  readonly shards: readonly WorkerShard<Options>[];
  /** This thread's end of each compactor. */
  readonly compactors: readonly CompactorEnd[];
}
