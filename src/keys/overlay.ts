/**
 * A client's own writes over the versions that it has fetched, for scripts and interactive transactions. No shard sees
 * the writes before the commit, which is one transaction: plain writes, on condition that the fetched versions are
 * still current. The callers decide how versions are fetched, and how much may be held. Any thread.
 */
import { byteString, compareBytes, EMPTY_BYTES } from "../core/bytes/bytes.ts";
import { withKeyType } from "../core/key-types.ts";
import { isPatch, measurePatch } from "../record/collections/patch-format.ts";
import { CommandType, MODIFIER_PERSIST, MODIFIER_XX, rangeOf } from "../record/command-format.ts";
import type { ScanEntry, StampedResult } from "../record/result.ts";
import type { Condition, TransactionOperation } from "../record/transaction-format.ts";
import { keyTypeOf } from "../record/version.ts";
import { transactionKeys } from "./command-keys.ts";
import { writeRow } from "./command-table.ts";
import { type Kept, Workspace } from "./workspace.ts";

export interface BucketKey {
  readonly bucket: string;
  readonly key: Uint8Array;
}

export class Overlay extends Workspace {
  readonly #written = new Map<string, SortedKeys>();

  /** The keys of a bucket that were written or removed, from `low` on and below `high`; null: no bound. */
  writtenKeys(
    bucket: string,
    { low, high }: { low: Uint8Array; high: Uint8Array | null },
    isReverse = false,
  ): Generator<Uint8Array, undefined> {
    const keys = this.#written.get(bucket) ?? new SortedKeys(this.changesIn(bucket));
    this.#written.set(bucket, keys);
    return keys.between(low, high, isReverse);
  }

  hasWritten(bucket: string, key: Uint8Array): boolean {
    return this.changesIn(bucket).has(byteString(key));
  }

  /** The entry of a key that is loaded or written, with a copy of its value; null if the key is absent. */
  entryOf(bucket: string, key: Uint8Array, metadataOnly: boolean): ScanEntry | null {
    const found = this.execute(bucket, { kind: "read", key, metadataOnly });
    // A collection has no value, so only its metadata can be read.
    if (found.kind === "error") return this.entryOf(bucket, key, true);
    if (found.kind !== "version") return null;
    return withKeyType({ key, expiryMs: found.expiryMs, value: found.value.slice() }, keyTypeOf(found.type ?? 0));
  }

  /** The operations of the commit. */
  plainWrites(kept?: Kept): (TransactionOperation & BucketKey)[] {
    return Array.from(this.writes(kept), ({ bucket, key, value, expiryMs, cause }) => {
      const type = value === null ? CommandType.delete : isPatch(cause) ? CommandType.patch : CommandType.put;
      let modifiers = type === CommandType.patch && !this.#grows(bucket, key, value!) ? MODIFIER_XX : 0;
      if (type === CommandType.put && expiryMs === 0 && this.hasDefaultExpiry(bucket)) modifiers = MODIFIER_PERSIST;
      return { kind: "write", type, modifiers, bucket, key, value: value ?? EMPTY_BYTES, expiryMs };
    });
  }

  /** A patch that leaves its key no larger is admitted above a quota. */
  #grows(bucket: string, key: Uint8Array, patch: Uint8Array): boolean {
    return measurePatch(rangeOf(patch)).valueBytes > this.loadedBytes(bucket, key);
  }
}

/** The condition that a key still has this version; null: that it is absent. */
export function conditionOn({ bucket, key }: BucketKey, version: StampedResult | null): Condition & BucketKey {
  if (version === null) return { kind: "absent", bucket, key };
  return { kind: "stamp", bucket, key, high: version.stampHigh, low: version.stampLow };
}

/** The name of a bucket has no slash. */
export function nameOf({ bucket, key }: BucketKey): string {
  return `${bucket}/${byteString(key)}`;
}

export function hasOneKey(operation: TransactionOperation): boolean {
  return operation.kind === "read" ? operation.query === undefined : writeRow(operation.type)?.keys === "own";
}

export function keysOf(ownBucket: string, operation: TransactionOperation): readonly BucketKey[] {
  const { bucket = ownBucket, key } = operation;
  if (hasOneKey(operation)) return [{ bucket, key }];
  const toBucket = (operation.kind === "write" ? operation.toBucket : undefined) ?? bucket;
  const keys = transactionKeys({ conditions: [], operations: [operation] });
  return keys.map((one, i) => ({ bucket: i === 0 ? bucket : toBucket, key: one }));
}

/** Whether an operation needs no version of its keys, like a plain put. */
export function isBlind(operation: TransactionOperation): boolean {
  return operation.kind === "write" && writeRow(operation.type)?.reads === "nothing";
}

/** The keys of a growing map, in order. Most callers never scan, so new keys are sorted in only when one does. */
class SortedKeys {
  readonly #sorted: Uint8Array[] = [];
  readonly #changes: ReadonlyMap<string, { readonly key: Uint8Array }>;
  /** An iterator of a Map also sees later entries, as long as it has not reported its end. */
  readonly #unsorted: Iterator<{ readonly key: Uint8Array }>;

  constructor(changes: ReadonlyMap<string, { readonly key: Uint8Array }>) {
    this.#changes = changes;
    this.#unsorted = changes.values();
  }

  *between(low: Uint8Array, high: Uint8Array | null, isReverse: boolean): Generator<Uint8Array, undefined> {
    this.#sortIn();
    const keys = this.#sorted;
    const first = this.#countBelow(low, keys.length);
    const end = high === null ? keys.length : this.#countBelow(high, keys.length);
    for (let i = 0; i < end - first; i++) yield keys[isReverse ? end - 1 - i : first + i]!;
  }

  /** Merges from the end, so each old key moves at most once. */
  #sortIn(): void {
    const keys = this.#sorted;
    const added = Array.from(
      { length: this.#changes.size - keys.length },
      (): Uint8Array => this.#unsorted.next().value.key,
    ).sort(compareBytes);
    let end = keys.length;
    for (const key of added) keys.push(key);
    for (let key = added.pop(); key !== undefined; key = added.pop()) {
      const place = this.#countBelow(key, end);
      keys.copyWithin(place + added.length + 1, place, end);
      keys[place + added.length] = key;
      end = place;
    }
  }

  #countBelow(key: Uint8Array, end: number): number {
    let low = 0;
    for (let high = end; low < high; ) {
      const middle = (low + high) >>> 1;
      if (compareBytes(this.#sorted[middle]!, key) < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
