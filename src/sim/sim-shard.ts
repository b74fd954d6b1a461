/** The production shard of a simulated node, on the node's own thread, with small limits. */
import { createShardMemory } from "../bridge/shard-memory.ts";
import { MemtableSet } from "../engine/memtable/memtable-set.ts";
import type { ShardReply } from "../bridge/shard-protocol.ts";
import { SharedState } from "../engine/memtable/shared-state.ts";
import { DirectLink } from "../cluster/link/direct-link.ts";
import type { Identity } from "../cluster/members/identity.ts";
import type { ShardPort } from "../cluster/link/shard-port.ts";
import { LOCAL_SHARD, shardDirectory, shardId } from "../core/ids.ts";
import type { Environment } from "../env/environment.ts";
import { logSpareBytes } from "../engine/wal/disk-room.ts";
import { Shard } from "../shard/shard.ts";
import { BlockCache } from "../engine/sstable/block-cache.ts";
import { type NodeLog, watchedLink } from "./checks/node-log.ts";
import type { ShardModule } from "../shard/shard-module.ts";

const KIB = 1024;
export const SEGMENT_BYTES = 64 * KIB;
export const VALUE_BYTES_MAX = 16 * KIB;

interface SimShardOptions {
  readonly directory: string;
  readonly hasPeers: boolean;
  readonly receiptBytesMax: number;
  readonly sizeFactor: number;
  readonly modules: readonly ShardModule[];
}

/** All limits are small, so that a short run has rotations, flushes and compactions. */
export function openSimShard(
  env: Environment,
  { directory, hasPeers, receiptBytesMax, sizeFactor, modules }: SimShardOptions,
  identity: Identity,
  shard: number,
  log: NodeLog,
  reply: (reply: ShardReply) => void,
): { shard: Shard; port: ShardPort } {
  const id = shardId(shard === LOCAL_SHARD ? identity.shardCount : shard);
  const memory = createShardMemory(64 * KIB * sizeFactor, 3);
  const clusterId = new Uint8Array(Buffer.from(identity.clusterId, "hex"));
  const options = {
    shard: id,
    directory: `${directory}/${shardDirectory(shard)}`,
    log: { shard: id, clusterId, segmentBytes: SEGMENT_BYTES * sizeFactor, isDirect: false },
    tree: {
      blockBytes: 512,
      bloomBitsPerKey: 10,
      // A cluster has both kinds.
      compaction: id % 2 === 0 ? ("leveled" as const) : ("tiered" as const),
      compression: "none" as const,
      compressionLevel: 1,
      prefixFilterBytes: 0,
      blockChecks: "first" as const,
      tableIo: "mmap" as const,
      levelBytesBase: 64 * KIB * sizeFactor,
      level0Tables: 2,
      level0TablesMax: 4,
      tableBytesMax: 16 * KIB * sizeFactor,
      spareBytes: logSpareBytes(SEGMENT_BYTES),
    },
    memtableAgeMs: 1500,
    valueBytesMax: identity.features.valueBytesMax ?? VALUE_BYTES_MAX * sizeFactor,
    replayBytesMax: 1024 * KIB * sizeFactor,
    pendingBytesMax: 16 * KIB * sizeFactor,
    groupBytesMax: 64 * KIB * sizeFactor,
    inflightBytesMax: 16 * KIB * sizeFactor,
    idleProofMs: 50,
    debtBytesMax: 1024 * KIB * sizeFactor,
    snapshotsMax: 16,
    snapshotAgeMs: 0,
    stepBytes: 4 * KIB * sizeFactor,
    scrubBytesPerSecond: 0,
    hasPeers: hasPeers && shard !== LOCAL_SHARD,
    scrubIntervalMs: 0,
    receiptBytesMax,
  };
  const opened = Shard.open({ ...env, blockCache: new BlockCache(64 * KIB), modules }, options, memory, reply);
  const link = new DirectLink(opened);
  const state = new SharedState(memory.state);
  const memtables = new MemtableSet(state, memory.arenas);
  const port = { link: watchedLink(link, log), state, memtables, rowCacheBytes: 8 * KIB, steps: link };
  return { shard: opened, port };
}
