/** The keys of a bucket and the entries of its indexes, as the store has them at present. Shard thread. */
import { bytesOfString, EMPTY_BYTES } from "../../core/bytes/bytes.ts";
import { murmur3 } from "../../core/bytes/murmur3.ts";
import { COMPANIONS, companionId } from "../../core/companions.ts";
import { MAX_STAMP } from "../../core/stamp.ts";
import { PASSED_PER_VISIT, type Range, type Rows, type Space, type Version } from "../../indexing/rows.ts";
import { isVisible } from "../../record/version.ts";
import { ShardIterator } from "../reads/shard-iterator.ts";
import type { VersionStore } from "../store/version-store.ts";

const NOTHING = (): void => undefined;

export class StoreRows implements Rows {
  readonly #store: VersionStore;
  readonly #bucket: number;
  readonly #nowMs: number;

  constructor(store: VersionStore, bucket: number, nowMs: number) {
    this.#store = store;
    this.#bucket = bucket;
    this.#nowMs = nowMs;
  }

  get(space: Space, key: Uint8Array, start: number): Version | null {
    const store = this.#store;
    const bucket = this.#idOf(space);
    if (!store.find(bucket, key, start, key.length, murmur3(key, start, key.length, bucket))) return null;
    const { kind, expiryMs, stampHigh, stampLow } = store;
    if (!isVisible(kind, expiryMs, this.#nowMs)) return null;
    return { value: store.valueBytes.subarray(store.valueStart, store.valueEnd), expiryMs, stampHigh, stampLow };
  }

  walk(space: Space, { low, high }: Range, isReverse: boolean, visit: Parameters<Rows["walk"]>[3]): boolean {
    const bounds = { low: bytesOfString(low), high: high === "" ? null : bytesOfString(high) };
    const range = { bucket: this.#idOf(space), prefix: EMPTY_BYTES, ...bounds };
    const present = { stamp: MAX_STAMP, nowMs: this.#nowMs };
    using iterator = new ShardIterator(this.#store, range, present, NOTHING, PASSED_PER_VISIT);
    if (isReverse) iterator.last();
    else iterator.first();
    while (iterator.hasKey) {
      if (!visit(iterator.key, iterator.valid ? iterator : null)) return false;
      if (iterator.isPaused) iterator.resume();
      else if (isReverse) iterator.previous();
      else iterator.next();
    }
    return true;
  }

  #idOf(space: Space): number {
    return space === "values" ? this.#bucket : companionId(COMPANIONS.index, this.#bucket);
  }
}
