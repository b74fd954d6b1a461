/**
 * Buckets that evict keys. The leader of a shard chooses them (node/hand.ts), and logs for each the command `evict`: a
 * delete on the condition that the key's stamp is unchanged. So replicas stay equal, and a concurrent write wins. Main
 * thread only.
 */
import type { BucketRef, Waiter } from "../../cluster/api/request.ts";
import type { ShardGroup } from "../../cluster/group/shard-group.ts";
import type { ModuleHost, NodeModule, NodePart } from "../../cluster/node-module.ts";
import type { NodeParts } from "../../cluster/node-parts.ts";
import { CATALOG_SHARD } from "../../core/ids.ts";
import { awaited, catching, type Waiting } from "../../core/waiting.ts";
import type { Clock } from "../../env/clock.ts";
import type { Result } from "../../record/result.ts";
import { CacheGate } from "./node/cache-gate.ts";
import type { HandHost } from "./node/hand.ts";
import { ReadTable } from "./node/read-table.ts";

/** The table of reads takes at most this share of the memory pool, while this node leads a shard of a cache. */
const POOL_SHARE = 1 / 8;

export const CACHE: NodeModule = { start: (host) => new NodeCaches(host) };

class NodeCaches implements NodePart, HandHost {
  readonly clock: Clock;
  readonly evictions: Waiter = {
    resolve: (_, result) => {
      if (result.kind === "integer" && result.value === 1n) this.#evictedCount += 1;
    },
  };
  waitCount = 0;
  readonly #node: NodeParts;
  readonly #dispatcher: ModuleHost["dispatcher"];
  readonly #gates: CacheGate[] = [];
  #evictedCount = 0;
  #reads: ReadTable | null = null;
  #tableBytes = 0;

  constructor({ node, dispatcher }: ModuleHost) {
    this.#node = node;
    this.#dispatcher = dispatcher;
    this.clock = node.time;
  }

  reads(): ReadTable {
    if (this.#reads !== null) return this.#reads;
    const { memory } = this.#node;
    this.#tableBytes = ReadTable.bytesWithin(POOL_SHARE * memory.capacityBytes);
    memory.setAside(this.#tableBytes);
    this.#reads = new ReadTable(this.#tableBytes);
    return this.#reads;
  }

  /**
   * The leader of the catalog learns each change before it is acknowledged, so it only has to know that it still leads.
   * In that shard the hand's own read has shown this. A look-up there would be queued behind the waiting writes.
   */
  *refreshSettings({ name }: BucketRef, shard: number): Waiting<boolean> {
    const { admission } = this.#node.groups.lanes[CATALOG_SHARD]!.group;
    if (shard === CATALOG_SHARD) return admission !== null;
    if (admission === null) return (yield* catching(this.#dispatcher.buckets.lookUp(name))) === undefined;
    return (yield* awaited<Result>((done) => admission.confirm(done))).kind === "integer";
  }

  gate(group: ShardGroup): CacheGate {
    const gate = new CacheGate(this, group, this.#node.catalog.caches);
    this.#gates.push(gate);
    return gate;
  }

  tick(): void {
    if (this.#node.settings.isReadOnly === true) return;
    for (const gate of this.#gates) gate.tick();
    if (this.#reads === null || this.#gates.some(({ hasHands }) => hasHands)) return;
    this.#node.memory.setAside(-this.#tableBytes);
    this.#reads = null;
    this.#tableBytes = 0;
  }

  figures(): Readonly<Record<string, number>> {
    return { keys_evicted: this.#evictedCount, cache_waits: this.waitCount, cache_reads_bytes: this.#tableBytes };
  }
}
