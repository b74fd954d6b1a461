/**
 * All access of a node to the world outside its memory. The real node and the simulator implement the same interface.
 */
import type { Clock } from "./clock.ts";
import type { Disk } from "./disk.ts";
import type { Network } from "./network.ts";

/** Writes structured lines for operators; the fields hold plain values. */
export interface Logger {
  debug(message: string, fields?: Record<string, unknown>): void;
  info(message: string, fields?: Record<string, unknown>): void;
  warn(message: string, fields?: Record<string, unknown>): void;
  error(message: string, fields?: Record<string, unknown>): void;
  /** Changes the lowest severity that is written. Absent if the log cannot change it. */
  setLevel?(level: string): void;
}

export interface Environment {
  readonly disk: Disk;
  readonly network: Network;
  readonly clock: Clock;
  readonly log: Logger;
  /** The log of the Raft groups, if they have a level of their own. */
  readonly raftLog?: Logger;
  /** Seed of all other randomness: from the system in a real node, from the run's seed in a simulation. */
  readonly seed: number;
  /** Random bytes for keys. The 32 bits of `seed` could be guessed. */
  readonly secret: (byteCount: number) => Uint8Array;
  /**
   * See threads/thread-garbage.ts. With it, every thread of the node collects its garbage when it has opened shards. An
   * embedded database has none, because the heap is the program's.
   */
  readonly settleHeap?: () => void;
}
