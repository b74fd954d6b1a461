/** The keys of a bucket and the entries of its indexes, as the store has them at present. Shard thread. */
import { noteAllocated } from "../../../core/bytes/allocation.ts";
import { bytesOfString, EMPTY_BYTES } from "../../../core/bytes/bytes.ts";
import { murmur3 } from "../../../core/bytes/murmur3.ts";
import { COMPANIONS, companionId } from "../../../core/companions.ts";
import { MAX_STAMP } from "../../../core/stamp.ts";
import {
  type HashFields,
  PASSED_PER_VISIT,
  type QueriedRows,
  type Range,
  type Rows,
  type Space,
  type Version,
} from "../../../indexing/rows.ts";
import { isVisible, VersionKind } from "../../../record/version.ts";
import { type BatchedKey, LookUpBatch } from "../../../engine/lsm/look-up-batch.ts";
import { storedPage } from "../../../shard/collection-versions.ts";
import { ShardIterator } from "../../../shard/reads/shard-iterator.ts";
import type { VersionStore } from "../../../shard/store/version-store.ts";
import { storedHash } from "../../../record/collections/stored-hash.ts";
import { hasExpiredFields } from "../../../record/collections/field-expiry-format.ts";
import { announceKey } from "../../../shard/announce/announce-keys.ts";
import type { StepTimer } from "../../../shard/store/step-timer.ts";

const NOTHING = (): void => undefined;

const BATCH_KEYS_MAX = 64;
/** One of each for the thread. */
const BATCH = new LookUpBatch();
const HASHES = new Uint32Array(BATCH_KEYS_MAX);

export class StoreRows implements QueriedRows {
  readonly #store: VersionStore;
  readonly #bucket: number;
  readonly #nowMs: number;
  readonly #timer: StepTimer | null;

  /** With a timer, the rows serve one step, which may end early. */
  constructor(store: VersionStore, bucket: number, nowMs: number, timer: StepTimer | null = null) {
    this.#timer = timer;
    this.#store = store;
    this.#bucket = bucket;
    this.#nowMs = nowMs;
  }

  isStepOver(): boolean {
    return this.#timer?.isOver() === true;
  }

  hashOf({ kind, value }: Version, fields?: "stored" | "living"): HashFields | null {
    const nowMs = fields === "living" ? this.#nowMs : 0;
    return storedHash(kind, value, (id, number) => storedPage(this.#store, this.#bucket, id, number), nowMs);
  }

  hasExpiredFields(version: Version): boolean {
    return hasExpiredFields(version, this.#nowMs);
  }

  get(space: Space, key: Uint8Array, start: number): Version | null {
    const store = this.#store;
    const bucket = this.#idOf(space);
    if (!store.find(bucket, key, start, key.length, murmur3(key, start, key.length, bucket))) return null;
    const { kind, expiryMs, stampHigh, stampLow } = store;
    if (!isVisible(kind, expiryMs, this.#nowMs)) return null;
    return { kind, value: store.valueBytes.subarray(store.valueStart, store.valueEnd), expiryMs, stampHigh, stampLow };
  }

  *values(keys: readonly Uint8Array[]): Generator<Version | null, void> {
    const store = this.#store;
    const bucket = this.#bucket;
    for (let first = 0; first < keys.length; first += BATCH_KEYS_MAX) {
      const some = keys.slice(first, first + BATCH_KEYS_MAX);
      if (store.cold.isCold) store.cold.overlap(some.map((key) => announceKey(store, bucket, key, "value")));
      const batched = this.#searchTables(some);
      for (let at = 0; at < some.length; at++) {
        const key = some[at]!;
        const { isComplete = false, lookUp } = batched[at] ?? {};
        const isKnown = isComplete && lookUp!.found?.kind !== VersionKind.pointer;
        const found = isKnown ? lookUp!.found : store.find(bucket, key, 0, key.length, HASHES[at]!) ? store : null;
        if (found === null || !isVisible(found.kind, found.expiryMs, this.#nowMs)) yield null;
        else {
          const { kind, expiryMs, stampHigh, stampLow } = found;
          noteAllocated(found.valueEnd - found.valueStart);
          yield {
            kind,
            value: found.valueBytes.slice(found.valueStart, found.valueEnd),
            expiryMs,
            stampHigh,
            stampLow,
          };
        }
      }
    }
  }

  walk(space: Space, { low, high }: Range, isReverse: boolean, visit: Parameters<Rows["walk"]>[3]): boolean {
    const end = high === "" ? null : bytesOfString(high);
    const range = { bucket: this.#idOf(space), prefix: EMPTY_BYTES, low: bytesOfString(low), high: end };
    const present = { stamp: MAX_STAMP, nowMs: this.#nowMs };
    using iterator = new ShardIterator(this.#store, range, present, NOTHING, PASSED_PER_VISIT);
    if (isReverse) iterator.last();
    else iterator.first();
    while (iterator.hasKey) {
      if (!visit(iterator.key, iterator.valid ? versionAt(iterator) : null)) return false;
      if (iterator.isPaused) iterator.resume();
      else if (isReverse) iterator.previous();
      else iterator.next();
    }
    return true;
  }

  /** Null for a key that needs a single look-up. */
  #searchTables(keys: readonly Uint8Array[]): readonly (BatchedKey | null)[] {
    const { memtables, tree, undecided } = this.#store;
    const bucket = this.#bucket;
    for (let at = 0; at < keys.length; at++) HASHES[at] = murmur3(keys[at]!, 0, keys[at]!.length, bucket);
    memtables.warm(HASHES, keys.length);
    if (undecided.any || tree.tableCount === 0) return [];
    BATCH.clear();
    const batched = keys.map((key, at) =>
      memtables.find(bucket, key, 0, key.length, HASHES[at]!) === null
        ? BATCH.add(bucket, key, 0, key.length, HASHES[at]!)
        : null,
    );
    tree.findMany(BATCH);
    return batched;
  }

  #idOf(space: Space): number {
    return space === "values" ? this.#bucket : companionId(COMPANIONS.index, this.#bucket);
  }
}

function versionAt(iterator: ShardIterator): Version {
  if (iterator.kind !== VersionKind.hash) return iterator;
  const { kind, head, expiryMs, stampHigh, stampLow } = iterator;
  return { kind, value: head, expiryMs, stampHigh, stampLow };
}
