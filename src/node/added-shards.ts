/**
 * The threads, memory and disk of shards that are added while a node runs. The running shards keep what they have, so
 * the new ones get a share of their own. The next start divides everything evenly. Main thread.
 */
import { leastArenaBytes } from "../core/arena-bytes.ts";
import { showBytes } from "../core/text/quantities.ts";
import { leastMemoryMiB, type NodeSettings, settingsForShards } from "./config.ts";

const MIB = 1024 ** 2;
/** The share of the planned memory for the memtables of all added shards. Each growth takes half of what is left. */
const MEMTABLES_SHARE = 1 / 8;
/** The share for the block caches of the workers that one growth starts. */
const BLOCKS_SHARE = 1 / 32;
/** A memtable that is flushed earlier than this makes too many tables. */
const FILLED_BYTES_MIN = 256 * 1024;
/** A shard begins with a segment of its log, and prepares the next. */
const SEGMENTS_OF_SHARD = 2;
/** Clients' writes are refused with less free space than this (engine/wal/disk-room.ts). */
const RESERVE_SEGMENTS = 3;

/**
 * The settings for the shards from `running.shards` up to `shardCount`. `growthCount` is the number of earlier growths
 * of this process. If the longest value needs a larger memtable than its share, it is flushed before it is full, and
 * its rest stays untouched.
 */
export function settingsForAdded(
  running: NodeSettings,
  shardCount: number,
  growthCount: number,
  valueBytesMax: number,
): NodeSettings {
  const planned = settingsForShards(running, shardCount);
  const { memory } = running.requested;
  const shareOf = (key: "memtableBytes" | "blockCacheBytes", share: number, count: number): number =>
    memory?.follows.includes(key) === true
      ? Math.floor((memory.memoryBytes * share) / count)
      : Number.POSITIVE_INFINITY;
  const arenaCount = (shardCount - running.shards) * running.memtableArenas;
  const filledBytes = Math.max(
    FILLED_BYTES_MIN,
    shareOf("memtableBytes", MEMTABLES_SHARE / 2 ** (growthCount + 1), arenaCount),
  );
  const leastBytes = leastArenaBytes(running.keyBytesMax, valueBytesMax);
  const workerCount = Math.max(1, Math.min(planned.workers, shardCount) - Math.min(running.workers, running.shards));
  return {
    ...planned,
    memtableBytes: Math.max(leastBytes, Math.min(planned.memtableBytes, filledBytes)),
    replayBytes: filledBytes < leastBytes ? Math.min(planned.replayBytes, filledBytes) : planned.replayBytes,
    blockCacheBytes: Math.min(planned.blockCacheBytes, shareOf("blockCacheBytes", BLOCKS_SHARE, workerCount)),
  };
}

/** Why the node has no room for so many shards, as a phrase that follows its name; null if it has. */
export function roomObjection(running: NodeSettings, shardCount: number, freeBytes: number): string | null {
  const { memory } = running.requested;
  const memtableBytes = memory?.follows.includes("memtableBytes") === false ? running.memtableBytes : undefined;
  const leastMiB = leastMemoryMiB({ ...running, shards: shardCount }, memtableBytes);
  if (memory !== null && memory.wholeBytes < leastMiB * MIB) {
    const advice = memtableBytes === undefined ? "valueBytesMax" : "memtableBytes";
    return `has too little memory for ${shardCount} shards: it has ${showBytes(memory.wholeBytes)} and needs ${leastMiB}MiB (a lower ${advice} needs less)`;
  }
  const neededBytes = ((shardCount - running.shards) * SEGMENTS_OF_SHARD + RESERVE_SEGMENTS) * running.segmentBytes;
  if (freeBytes >= neededBytes) return null;
  return `has too little disk space for ${shardCount} shards: ${showBytes(freeBytes)} are free, and their logs need ${showBytes(neededBytes)}`;
}
