/** The present statistics of a shard. Shard thread. */
import type { ShardStats } from "../bridge/shard-protocol.ts";
import type { Recovered } from "./recovery.ts";

export function statsOf(parts: Recovered, appliedIndex: number): ShardStats {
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
    tablesPerLevel: tables.tablesPerLevel,
  };
}
