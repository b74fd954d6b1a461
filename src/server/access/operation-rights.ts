/**
 * The rights that each operation needs, in any protocol. RESP commands (command-rights.ts) and requests of the binary protocol
 * (binary/rights.ts) name their operation here and have no rights of their own. The node that holds the connection checks them,
 * once; nodes trust each other's forwarded operations.
 *
 * An operation needs `read` if its answer depends on a value: it returns the value, a part of it, a number made of it, or whether
 * it equals another one. A writer may learn only whether a key existed and how long its value is now.
 */
import { Right } from "../../record/system/access-format.ts";

const { read, write, admin } = Right;

/** On the key, or on each of them. */
const KEY_RIGHTS = {
  get: read,
  getField: read,
  /** Length, expiry and whether it is there. */
  metadata: read,
  put: write,
  delete: write,
  append: write,
  setRange: write,
  expire: write,
  persist: write,
  /** A shared lock delays writers too. */
  lock: write,
  increment: read | write,
  incrementFloat: read | write,
  /** Answers with the old bit. */
  setBit: read | write,
  bitField: read | write,
  /** The bits of all keys can be read in the new one. */
  combineBits: read | write,
  /** The value can be read under its new name. */
  rename: read | write,
} as const;

/** On the bucket as a whole; for `scan` on the prefix that is scanned. */
const BUCKET_RIGHTS = {
  scan: read,
  countKeys: read,
  createBucket: admin,
  configureBucket: admin,
  dropBucket: admin,
  emptyBucket: admin,
} as const;

export type KeyOperationName = keyof typeof KEY_RIGHTS;
export type BucketOperationName = keyof typeof BUCKET_RIGHTS;

/** `tellsValue`: it also returns the old value, or is done only if the old value equals a given one. */
export function keyRights(operation: KeyOperationName, tellsValue = false): number {
  return tellsValue ? KEY_RIGHTS[operation] | read : KEY_RIGHTS[operation];
}

export function bucketRights(operation: BucketOperationName): number {
  return BUCKET_RIGHTS[operation];
}
