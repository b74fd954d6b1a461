/**
 * The settings of buckets as of the applied log: a copy in memory of the system bucket's `settings/` keys. Shard
 * thread.
 */
import { owningBucket, pageSpaceOf } from "../../core/companions.ts";
import { firstStampAt, laterStamp, type Stamp } from "../../core/stamp.ts";
import type { ShardSettings } from "../../record/system/bucket-settings-format.ts";

type Listener = (bucket: number, settings: ShardSettings) => void;

export class AppliedSettings {
  /** The buckets with a history, and the spaces of their pages. */
  readonly withHistory = new Set<number>();
  /** The buckets with a unique index; modules/query/shard/shard-indexes.ts keeps the set. */
  readonly withUnique = new Set<number>();
  /** Only the buckets that have a default expiry. */
  readonly defaultTtlsMs = new Map<number, number>();
  readonly #buckets = new Map<number, ShardSettings>();
  readonly #listeners: Listener[] = [];

  of(bucket: number): ShardSettings | undefined {
    return this.#buckets.get(bucket);
  }

  /** The listener gets all settings that are loaded or applied from now on. */
  onChange(listener: Listener): void {
    this.#listeners.push(listener);
  }

  set(settings: ShardSettings): void {
    this.#buckets.set(settings.bucket, settings);
    for (const id of [settings.bucket, pageSpaceOf(settings.bucket)]) {
      if (settings.historyMs > 0) this.withHistory.add(id);
      else this.withHistory.delete(id);
    }
    const { defaultTtlMs = 0 } = settings.more;
    if (defaultTtlMs > 0) this.defaultTtlsMs.set(settings.bucket, defaultTtlMs);
    else this.defaultTtlsMs.delete(settings.bucket);
    for (const listener of this.#listeners) listener(settings.bucket, settings);
  }

  /** The oldest stamp that the bucket's history covers at this time; null if it has none. */
  historyStart(bucket: number, nowMs: number): Stamp | null {
    const settings = this.#buckets.get(owningBucket(bucket));
    if (settings === undefined || settings.historyMs === 0) return null;
    return laterStamp(settings.historySince, firstStampAt(nowMs - settings.historyMs));
  }
}
