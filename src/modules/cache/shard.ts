/** Caches in a shard: their sizes and their evictable keys, for its leader. Nothing here influences the log. */
import { CACHE_REPORT } from "../../bridge/cache-read-format.ts";
import type { ReadOf } from "../../bridge/read-request-format.ts";
import { encodeWhole } from "../../core/bytes/message-fields.ts";
import { OK, type Result } from "../../record/result.ts";
import type { ModuleReads } from "../../shard/module-parts.ts";
import type { Recovered } from "../../shard/recovery.ts";
import type { ShardModule, ShardService } from "../../shard/shard-module.ts";
import { CacheTally } from "./shard/cache-tally.ts";

export const CACHE_IN_SHARD = {
  open: () => ({ commands: {} }),
  serve: ({ parts }) => new ShardCaches(parts),
} satisfies ShardModule;

class ShardCaches implements ShardService {
  readonly reads: Pick<ModuleReads, "cache"> = {
    cache: (read, nowMs, answering) => answering.run(() => this.#answer(read, nowMs)),
  };
  readonly dueInMs = Number.POSITIVE_INFINITY;
  readonly #tallies = new Map<number, CacheTally>();
  #parts: Recovered;

  constructor(parts: Recovered) {
    this.#parts = parts;
  }

  resume(): void {}

  step(): boolean {
    return false;
  }

  repaired(): void {
    for (const tally of this.#tallies.values()) tally.isSpoiled = true;
  }

  continueOn(parts: Recovered): void {
    this.#tallies.clear();
    this.#parts = parts;
  }

  close(): boolean {
    return true;
  }

  /** Throws CORRUPTION. */
  #answer(read: ReadOf<"cache">, nowMs: number): Result {
    const { bucket, onlyExpiring, isLast } = read;
    const { store } = this.#parts;
    const known = this.#tallies.get(bucket);
    if (known !== undefined && (isLast || known.isSpoiled || known.onlyExpiring !== onlyExpiring)) {
      store.unobserve(bucket, known);
      this.#tallies.delete(bucket);
    }
    if (isLast) return OK;
    store.undecided.checkBucket(bucket);
    const tally = this.#tallies.getOrInsertComputed(bucket, () => new CacheTally(store, bucket, onlyExpiring));
    return { kind: "bytes", bytes: encodeWhole(CACHE_REPORT, tally.report(read, nowMs)) };
  }
}
