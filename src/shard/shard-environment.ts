/** A shard's access to the world outside its own memory. */
import type { YoungGarbage } from "../core/young-garbage.ts";
import type { Clock } from "../env/clock.ts";
import type { Disk } from "../env/disk.ts";
import type { Logger } from "../env/environment.ts";
import type { BlockCache } from "../storage/table/block-cache.ts";
import type { Compactors } from "./maintenance/compactors.ts";

export interface ShardEnvironment {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly log: Logger;
  readonly garbage?: YoungGarbage;
  /** Of all shards of this thread. */
  readonly blockCache: BlockCache;
  /** Without any, flushes and compactions run on the shard's own thread, in steps. */
  readonly compactors?: Compactors;
}
