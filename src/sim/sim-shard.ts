/** The production shard of a simulated node, on the node's own thread, with small limits. */
import { createShardMemory } from "../bridge/shard-memory.ts";
import { MemtableSet } from "../engine/memtable/memtable-set.ts";
import type { DirectShard, ShardReply } from "../bridge/shard-protocol.ts";
import { SharedState } from "../engine/memtable/shared-state.ts";
import { DirectLink } from "../cluster/link/direct-link.ts";
import type { Identity } from "../cluster/members/identity.ts";
import type { ShardPort } from "../cluster/link/shard-port.ts";
import { LOCAL_SHARD, shardDirectory, shardId } from "../core/ids.ts";
import { Random } from "../core/random.ts";
import type { Environment } from "../env/environment.ts";
import { logSpareBytes } from "../engine/wal/disk-room.ts";
import { Shard } from "../shard/shard.ts";
import { setWaitingCheck } from "../shard/store/step-timer.ts";
import { BlockCache } from "../engine/sstable/block-cache.ts";
import { type NodeLog, watchedLink } from "./checks/node-log.ts";
import { checkedStretches } from "./checks/remembered-counts.ts";
import type { ShardModule } from "../shard/shard-module.ts";

const KIB = 1024;
export const SEGMENT_BYTES = 64 * KIB;
export const VALUE_BYTES_MAX = 16 * KIB;
/** A sync without entries ends without a reply, so its shard is asked for a turn at this interval. */
const SYNC_LOOK_MS = 1;
/** A simulated bucket is small, so its steps must yield early. */
const OWN_VISITS = 4;
const WAITING_CHANCES = [0.05, 0.5, 1];

interface SimShardOptions {
  readonly directory: string;
  readonly hasPeers: boolean;
  readonly receiptBytesMax: number;
  readonly sizeFactor: number;
  readonly modules: readonly ShardModule[];
  /** If present, the shard takes its turns as on a worker. This is called for each answer to a read during a sync. */
  readonly onSyncingRead: (() => void) | null;
  /** Called for each walk of a count that has used remembered numbers. */
  readonly onRememberedCount: () => void;
}

/** No request arrives during a simulated step, so the seed decides when a step finds that one waits. */
export function withWaitingRequests<Value>(seed: number, run: () => Value): Value {
  const random = new Random(seed);
  const chance = WAITING_CHANCES[seed % WAITING_CHANCES.length]!;
  setWaitingCheck(() => random.chance(chance), OWN_VISITS);
  try {
    return run();
  } finally {
    setWaitingCheck(() => false);
  }
}

/** All limits are small, so that a short run has rotations, flushes and compactions. */
export function openSimShard(
  env: Environment,
  { directory, hasPeers, receiptBytesMax, sizeFactor, modules, onSyncingRead, onRememberedCount }: SimShardOptions,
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
      blockChecks: "always" as const,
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
    stretches: checkedStretches(id, onRememberedCount),
  };
  let turns: WorkerTurns | null = null;
  const opened = Shard.open({ ...env, blockCache: new BlockCache(64 * KIB), modules }, options, memory, (sent) => {
    if (turns?.isReading === true && (sent.type === "readResult" || sent.type === "values")) onSyncingRead!();
    reply(sent);
  });
  if (onSyncingRead !== null) turns = new WorkerTurns(opened);
  const link = new DirectLink(turns ?? opened);
  const state = new SharedState(memory.state);
  const memtables = new MemtableSet(state, memory.arenas);
  const port = { link: watchedLink(link, log), state, memtables, rowCacheBytes: 8 * KIB, steps: link };
  return { shard: opened, port };
}

/** Calls a shard as shard/worker-loop.ts does, which blocks its thread and so cannot run here. */
class WorkerTurns implements DirectShard {
  isReading = false;
  readonly handle: DirectShard["handle"];
  readonly #shard: Shard;
  #hasSkippedTurn = false;

  constructor(shard: Shard) {
    this.#shard = shard;
    this.handle = (request) => shard.handle(request);
  }

  get idleMs(): number {
    return this.#hasSkippedTurn ? SYNC_LOOK_MS : this.#shard.idleMs;
  }

  takeAndWrite(): void {
    this.#hasSkippedTurn = this.#shard.isSyncing;
    if (this.#hasSkippedTurn) this.#read();
    else this.#shard.takeAndWrite();
  }

  applyCommitted(): void {
    if (!this.#shard.isSyncing) this.#shard.applyCommitted();
  }

  backgroundStep(): boolean {
    return this.#shard.isSyncing ? this.#read() : this.#shard.backgroundStep();
  }

  #read(): boolean {
    this.isReading = true;
    const isMore = this.#shard.readDuringSync();
    this.isReading = false;
    return isMore;
  }
}
