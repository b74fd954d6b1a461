/** The figures of a shard: those in shared memory (bridge/shard-meters.ts), and its statistics. Shard thread. */
import { PLACE, type ShardMeters } from "../bridge/shard-meters.ts";
import type { TreeStats } from "../engine/lsm/tree-stats.ts";
import type { DeadFigures, Reclaimer } from "./maintenance/reclaimer.ts";
import type { Recovered } from "./recovery.ts";
import type { ShardEnvironment } from "./shard-options.ts";
import type { ShardStats } from "../bridge/shard-protocol.ts";

export class PublishedFigures {
  readonly #parts: Recovered;
  readonly #reclaimer: Reclaimer;
  readonly #meters: ShardMeters;
  readonly #env: ShardEnvironment;
  readonly #shard: number;
  /** The state of the tables whose figures are published. */
  #publishCount = -1;
  #dead: DeadFigures | null = null;

  constructor(parts: Recovered, reclaimer: Reclaimer, meters: ShardMeters, env: ShardEnvironment, shard: number) {
    this.#parts = parts;
    this.#reclaimer = reclaimer;
    this.#meters = meters;
    this.#env = env;
    this.#shard = shard;
    parts.log.times = { clock: env.clock, writes: meters.writeTimes, syncs: meters.syncTimes };
    meters.storage[PLACE.memtableBytesMax] = parts.store.active.bytesMax;
    this.update();
  }

  /** Runs after every turn, so it walks over the tables only if they have changed. */
  update(): void {
    const { store, state, tree, log, blockCache, applier } = this.#parts;
    const { storage } = this.#meters;
    const segments = log.stats();
    const cache = blockCache.stats;
    storage[PLACE.memtableBytes] = store.active.bytesUsed;
    storage[PLACE.memtableEntries] = store.active.entryCount;
    storage[PLACE.arenasInUse] = store.arenas.inUseCount;
    storage[PLACE.arenaMemoryBytes] = store.arenas.memoryBytes;
    storage[PLACE.snapshotCount] = store.readPoints.count;
    storage[PLACE.segmentCount] = segments.segmentCount;
    storage[PLACE.segmentBytes] = segments.segmentBytes;
    storage[PLACE.logBytes] = segments.writtenBytes;
    storage[PLACE.writeDelayMicros] = state.writeDelayMicros;
    storage[PLACE.stallCount] = state.stallCount;
    storage[PLACE.bloomChecks] = tree.filterCounts.checks;
    storage[PLACE.bloomRejections] = tree.filterCounts.rejections;
    storage[PLACE.countBytes] = store.stretches.byteCount;
    storage[PLACE.blockCacheBytes] = cache.byteCount;
    storage[PLACE.blockCacheHits] = cache.hitCount;
    storage[PLACE.blockCacheMisses] = cache.missCount;
    const { stateBytes, stateKeys, statesRebuilding } = applier.modules.digests.figures;
    storage[PLACE.stateBytes] = stateBytes;
    storage[PLACE.stateKeys] = stateKeys;
    storage[PLACE.statesRebuilding] = statesRebuilding;
    if (tree.publishCount !== this.#publishCount) this.#updateTables();
    else if (this.#reclaimer.figures !== this.#dead) this.#updateDead(tree.stats());
  }

  #updateDead(stats: TreeStats): void {
    this.#dead = this.#reclaimer.figures;
    for (const [name, byteCount] of Object.entries(shownDead(this.#dead, stats)))
      this.#meters.storage[PLACE[name as keyof DeadFigures]] = byteCount;
  }

  #updateTables(): void {
    const { tree } = this.#parts;
    const { storage, levelTables, levelBytes } = this.#meters;
    const stats = tree.stats();
    this.#publishCount = tree.publishCount;
    for (const name of OF_TABLES) storage[PLACE[name]] = stats[name];
    storage[PLACE.flushedIndex] = tree.flushed.index;
    storage[PLACE.debtBytes] = tree.debtBytes;
    this.#updateDead(stats);
    levelTables.set(stats.tablesPerLevel);
    levelBytes.set(stats.bytesPerLevel);
    const levels = stats.tablesPerLevel.join("/");
    if (stats.tableCount > 0) this.#env.log.debug("tables of the shard", { shard: this.#shard, levels });
  }
}

const OF_TABLES = [
  "tableCount",
  "tableBytes",
  "tableEntries",
  "tableIndexBytes",
  "runCount",
  "flushCount",
  "flushBytes",
  "compactionCount",
  "compactionBytes",
  "valueFileBytes",
  "hotKeyBytes",
] as const;

/** Adds the unused parts of value files. The estimate may be older than the last compaction, so the files limit it. */
function shownDead(dead: DeadFigures, { tableBytes, valueFileBytes, valueBytesLive }: TreeStats): DeadFigures {
  const shown = (byteCount: number): number =>
    Math.round(Math.max(0, Math.min(byteCount, tableBytes + valueBytesLive)));
  return {
    deadBytes: shown(dead.deadBytes) + Math.max(0, valueFileBytes - valueBytesLive),
    snapshotHeldBytes: shown(dead.snapshotHeldBytes),
    historyHeldBytes: shown(dead.historyHeldBytes),
    purgeHeldBytes: shown(dead.purgeHeldBytes),
  };
}

/** The present statistics of a shard. */
export function statsOf(parts: Recovered, appliedIndex: number, dead: DeadFigures): ShardStats {
  const { tree, log, store, state } = parts;
  const tables = tree.stats();
  const segments = log.stats();
  return {
    appliedIndex,
    flushedIndex: tree.flushed.index,
    memtableBytes: store.active.bytesUsed,
    memtableEntries: store.active.entryCount,
    tableCount: tables.tableCount,
    tableBytes: tables.tableBytes,
    runCount: tables.runCount,
    oldestRunBytes: tables.oldestRunBytes,
    companionBytes: tables.companionBytes,
    tableEntries: tables.tableEntries,
    segmentCount: segments.segmentCount,
    segmentBytes: segments.segmentBytes,
    syncCount: segments.syncCount,
    groupCount: segments.groupCount,
    flushCount: tables.flushCount,
    compactionCount: tables.compactionCount,
    arenasInUse: store.arenas.inUseCount,
    logBytes: segments.writtenBytes,
    flushBytes: tables.flushBytes,
    compactionBytes: tables.compactionBytes,
    debtBytes: tree.debtBytes,
    ...shownDead(dead, tables),
    skippedKeys: store.gaps.skippedCount,
    writeDelayMicros: state.writeDelayMicros,
    stallCount: state.stallCount,
    quarantinedTables: tree.damagedTables.length,
    quarantinedSegments: log.damagedSegments.length,
    blockCacheBytes: parts.blockCache.stats.byteCount,
    blockCacheHits: parts.blockCache.stats.hitCount,
    blockCacheMisses: parts.blockCache.stats.missCount,
    snapshotCount: store.readPoints.count + store.pins.momentCount,
    oldestSnapshotAgeMs: Math.floor(Math.max(store.readPoints.oldestAgeMs, store.pins.oldestAgeMs)),
    valueFileCount: tables.valueFileCount,
    valueFileBytes: tables.valueFileBytes,
    valueBytesLive: tables.valueBytesLive,
    quarantinedValueFiles: tree.valueFiles.live.filter(({ damage }) => damage !== null).length,
    hotKeyCount: tables.hotKeyCount,
    hotKeyBytes: tables.hotKeyBytes,
    hotKeyHits: tables.hotKeyHits,
    ...parts.applier.modules.digests.figures,
    tablesPerLevel: tables.tablesPerLevel,
  };
}
