/** Where the memory of this node is. It is cheap, because many clients send INFO at every connect. Main thread. */
import { totalmem } from "node:os";
import type { MemoryFigures } from "../core/reports/node-figures.ts";
import { anonymousBytes, memoryLimit } from "../env/system-figures.ts";
import { sumOf } from "../core/reports/latencies.ts";
import type { ClientPort } from "../server/client-port.ts";
import type { NodeCore } from "./node-core.ts";
import { memoryUsage } from "../core/shortage.ts";

let limitBytes: number | undefined;

export function ownMemory({ node, shards, settings }: NodeCore, port: ClientPort): MemoryFigures {
  const numbers = [...shards.plan.meters.keys()];
  const stores = [...shards.plan.meters.values()].map((meters) => meters.read().storage);
  const groups = node.groups.all;
  const rings = shards.rings();
  // The shards of a thread share a block cache.
  const caches = Map.groupBy(stores, (_, at) => shards.threadOf(numbers[at]!)).values();
  const { rss, heapUsed, external } = memoryUsage();
  const counted = {
    memtables: sumOf(stores, (store) => store.arenaMemoryBytes),
    blockCache: sumOf([...caches], (sharing) => Math.max(...sharing.map((store) => store.blockCacheBytes))),
    rowCache: sumOf(groups, (group) => group.rowCacheBytes),
    logEntries: sumOf(groups, (group) => group.heldEntryBytes),
    tableIndexes: sumOf(stores, (store) => store.tableIndexBytes),
    hotKeys: sumOf(stores, (store) => store.hotKeyBytes),
    counts: sumOf(stores, (store) => store.countBytes),
    states: sumOf(stores, (store) => store.stateBytes),
    vectors: sumOf(stores, (store) => store.vectorBytes),
    rings: sumOf(rings, (pair) => 2 * (pair?.capacityBytes ?? 0)),
    clients: port.memory.bytes,
    // The runtime counts buffers by their reserved size, also the untouched parts of memtables.
    heap: Math.max(0, heapUsed - external),
  };
  const usedBytes = anonymousBytes() ?? rss;
  const runtime = Math.max(0, usedBytes - sumOf(Object.values(counted), (byteCount) => byteCount));
  const { capacityBytes, heldBytes, waitingCount } = node.memory;
  limitBytes ??= memoryLimit() ?? totalmem();
  return {
    memoryBytes: { ...counted, runtime },
    memoryUse: {
      plannedBytes: settings.requested.memory?.memoryBytes ?? 0,
      limitBytes,
      anonymousBytes: usedBytes,
      poolBytes: capacityBytes,
      poolGrantedBytes: heldBytes,
      poolWaitingCount: waitingCount,
    },
  };
}
