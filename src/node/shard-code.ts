/** The code with which the main thread hosts shards: a quarter of a server, and unused if there are workers. */
// biome-ignore-all lint/performance/noBarrelFile: one import loads all of them
export { Compactors } from "../shard/maintenance/compactors.ts";
export { Shard } from "../shard/shard.ts";
export { BlockCache } from "../engine/sstable/block-cache.ts";
export { modulesOfThread } from "./shard-modules.ts";
