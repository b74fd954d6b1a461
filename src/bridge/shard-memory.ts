/** The memory shared by main and a shard. Main allocates it before the shard opens; it lives as long as both. */
import { assert } from "../core/assert.ts";
import { ARENA_COUNT_MAX, STATE_BYTES } from "../engine/memtable/shared-state.ts";
import { METERS_BYTES } from "./shard-meters.ts";

export interface ShardMemory {
  readonly state: SharedArrayBuffer;
  readonly meters: SharedArrayBuffer;
  /** One memtable each; memtable-set.ts explains their rotation. */
  readonly arenas: readonly SharedArrayBuffer[];
}

const ARENA_COUNT_MIN = 3;

/** `arenaCount` is at least 3: one active, one being flushed, one that main has not returned. */
export function createShardMemory(memtableBytes: number, arenaCount: number): ShardMemory {
  assert(arenaCount >= ARENA_COUNT_MIN, "a shard has three arenas or more");
  assert(arenaCount <= ARENA_COUNT_MAX, "the shared state has a word for each arena");
  return {
    state: new SharedArrayBuffer(STATE_BYTES),
    meters: new SharedArrayBuffer(METERS_BYTES),
    arenas: Array.from({ length: arenaCount }, () => new SharedArrayBuffer(memtableBytes)),
  };
}
