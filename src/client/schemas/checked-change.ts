/** Lets a schema validate the result of a command that the node computes from the stored value. */
import type { KeyOptions, Lifetime, TransactionBucket } from "../database.ts";
import type { Values } from "../values.ts";
import { type LockTarget, whileLocked } from "../while-locked.ts";

/** A bucket with the codec `bytes`. */
export type StoredBucket = Pick<TransactionBucket<Uint8Array>, "get" | "increment" | "append" | "setPath">;

export interface ChangedBucket<T> extends LockTarget {
  readonly values: Values<T>;
  readonly stored: StoredBucket;
}

/** Runs `change` in a transaction that has read the key: the bucket's own one, or else a new one. */
export function changeInTransaction<Result>(
  { calls, database, stored }: Omit<ChangedBucket<unknown>, "values">,
  key: Uint8Array,
  given: KeyOptions & Lifetime,
  change: (bucket: StoredBucket, old: Uint8Array | undefined, options: KeyOptions & Lifetime) => Promise<Result>,
): Promise<Result> {
  return calls.wholeWrite(given, (options) => {
    const { level: _level, ttlMs: _ttlMs, expiresAt: _expiresAt, ...calling } = options;
    const work = async (bucket: StoredBucket): Promise<Result> => change(bucket, await bucket.get(key), options);
    return database === null ? work(stored) : whileLocked(database, calls, key, calling, work);
  });
}

/** Returns the bytes of the schema's output, or throws SchemaError. */
export function validated<T>(values: Values<T>, key: Uint8Array, next: Uint8Array): Promise<Uint8Array> {
  return values.encodeMigrated(values.decodeUnchecked(next, key) as T);
}
