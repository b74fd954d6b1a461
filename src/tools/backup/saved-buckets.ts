/** The buckets among the rows of a backup's catalog. */
import { isLedger } from "../../core/bucket-kinds.ts";
import { text } from "../../core/bytes/bytes.ts";
import { EnvelopeError } from "../../core/errors.ts";
import type { Row } from "../../core/reports/backup-row-format.ts";
import {
  BUCKET_PREFIX,
  type BucketEntry,
  decodeBucketEntry,
  NUMBERED_BUCKETS,
} from "../../record/system/catalog-format.ts";
import { SCHEMA_PREFIX } from "../../record/system/schema-format.ts";

export interface SavedBucket extends BucketEntry {
  readonly name: string;
}

function savedBucket(name: string, value: Uint8Array | null): SavedBucket {
  return { name, ...decodeBucketEntry(name, value)! };
}

/** Null if the row is no bucket's entry. */
export function bucketOfRow({ key, value }: Row): SavedBucket | null {
  const name = text(key);
  return value === null || !name.startsWith(BUCKET_PREFIX)
    ? null
    : savedBucket(name.slice(BUCKET_PREFIX.length), value);
}

/** The seed of the bucket whose schema is in the row; null for any other row. */
export function seedOfSchemaRow({ key }: Row): number | null {
  const name = text(key);
  return name.startsWith(SCHEMA_PREFIX) ? Number.parseInt(name.slice(SCHEMA_PREFIX.length), 10) : null;
}

/** The buckets with these names; all if there are none. Throws NO_BUCKET, which says that `where` lacks one. */
export function bucketsIn(catalog: readonly Row[], names: readonly string[] = [], where = ""): SavedBucket[] {
  const numbered = NUMBERED_BUCKETS.map((name) => savedBucket(name, null));
  const entered = catalog.flatMap((row) => bucketOfRow(row) ?? []);
  const buckets = new Map([...numbered, ...entered].map((bucket) => [bucket.name, bucket]));
  const missing = names.find((name) => !buckets.has(name));
  if (missing !== undefined) throw new EnvelopeError("NO_BUCKET", `${where} has no bucket ${missing}`);
  return [...buckets.values()].filter(({ name }) => names.length === 0 || names.includes(name));
}

/** The field of a manifest from which a restore derives the origins of its ledgers. */
export async function clustersFor(
  source: { clusters(): Promise<string[]> },
  buckets: readonly SavedBucket[],
): Promise<{ clusters?: string[] }> {
  return buckets.some(({ profile }) => isLedger(profile)) ? { clusters: await source.clusters() } : {};
}
