/**
 * The rights that each operation needs, in any protocol. Those of a write stand in its row in keys/. The node that
 * holds the connection checks them, once; nodes trust each other's forwarded operations.
 */
import { writeRow } from "../../keys/command-table.ts";
import { NamedKeyCommand } from "../../record/command-format.ts";
import { Right } from "../../record/system/access-format.ts";

const { read, write, admin } = Right;

/** On the key, for the operations that have no row. A shared lock delays writers too, so it needs `write`. */
const KEY_RIGHTS = { get: read, getField: read, metadata: read, lock: write } as const;

/** On the bucket as a whole; for `scan` on the prefix that is scanned. */
const BUCKET_RIGHTS = {
  scan: read,
  countKeys: read,
  createBucket: admin,
  configureBucket: admin,
  dropBucket: admin,
  emptyBucket: admin,
} as const;

const RIGHTS_BY_NAME = new Map<string, number>([
  ...Object.entries(KEY_RIGHTS),
  ...Object.entries(NamedKeyCommand).map(([name, type]) => [name, writeRow(type)!.rights] as const),
]);

export type KeyOperationName = keyof typeof KEY_RIGHTS | keyof typeof NamedKeyCommand;
export type BucketOperationName = keyof typeof BUCKET_RIGHTS;

/** `tellsValue`: it also returns the old value, or is done only if the old value equals a given one. */
export function keyRights(operation: KeyOperationName, tellsValue = false): number {
  return RIGHTS_BY_NAME.get(operation)! | (tellsValue ? read : 0);
}

export function bucketRights(operation: BucketOperationName): number {
  return BUCKET_RIGHTS[operation];
}
