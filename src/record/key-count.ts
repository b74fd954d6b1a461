/** How many keys a bucket has, in one shard or in all, and how many of them will expire. */
import { type Field, list, record, u64 } from "../core/bytes/message-fields.ts";

export interface KeyCount {
  readonly keys: number;
  /** Those of the keys that have an expiry. */
  readonly expiring: number;
  /** Their mean time to live. */
  readonly ttlMs: number;
}

export const NO_KEY_COUNT: KeyCount = { keys: 0, expiring: 0, ttlMs: 0 };

/** The answer to the read `estimate`: one count for each bucket of the request. */
export const KEY_COUNTS: Field<readonly KeyCount[]> = list(record({ keys: u64, expiring: u64, ttlMs: u64 }), 24);

export function addKeyCounts(a: KeyCount, b: KeyCount): KeyCount {
  const expiring = a.expiring + b.expiring;
  return { keys: a.keys + b.keys, expiring, ttlMs: meanMs(a.ttlMs * a.expiring + b.ttlMs * b.expiring, expiring) };
}

export function meanMs(sumMs: number, count: number): number {
  return count === 0 ? 0 : Math.min(Math.round(sumMs / count), Number.MAX_SAFE_INTEGER);
}
