/**
 * The settings of buckets as of the applied log: a copy in memory of the system bucket's `settings/` keys. Shard
 * thread.
 */
import { firstStampAt, laterStamp, type Stamp } from "../../core/stamp.ts";
import type { ShardSettings } from "../../record/system/bucket-settings-format.ts";

type Listener = (bucket: number, settings: ShardSettings) => void;

export class AppliedSettings {
  readonly withHistory = new Set<number>();
  /** The buckets with a unique index; indexes/shard-indexes.ts keeps the set. */
  readonly withUnique = new Set<number>();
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
    if (settings.historyMs > 0) this.withHistory.add(settings.bucket);
    else this.withHistory.delete(settings.bucket);
    for (const listener of this.#listeners) listener(settings.bucket, settings);
  }

  /** The oldest stamp that the bucket's history covers at this time; null if it has none. */
  historyStart(bucket: number, nowMs: number): Stamp | null {
    const settings = this.#buckets.get(bucket);
    if (settings === undefined || settings.historyMs === 0) return null;
    return laterStamp(settings.historySince, firstStampAt(nowMs - settings.historyMs));
  }
}
