/**
 * The schemas of buckets. A bucket's entry in the catalog has the present one, and so have its settings in every shard.
 * The catalog also keeps the newest versions, until the bucket is dropped:
 *
 *   key schema/<seed>/<version>   the schema as JSON; the seed of a bucket stays when it is emptied
 *   command changeSchema          u32 kind (SchemaChange), u32 version to add or 0 for the next, blob JSON
 *
 * Any thread.
 */
import { utf8 } from "../../core/bytes/bytes.ts";
import { record, u32, words } from "../../core/bytes/message-fields.ts";

export const SCHEMA_PREFIX = "schema/";
/** Dropping a bucket removes this many keys in one command, which the smallest memtable must take. */
const VERSIONS_KEPT = 100;

export interface BucketSchema {
  /** The newest version; 0 if there is none. */
  readonly version: number;
  /** That version, or null while none is enforced. */
  readonly text: string | null;
  /** The revision of the bucket's entry in which this has last changed. */
  readonly revision: number;
}

/** `purge` also removes all versions. */
export const SchemaChange = { add: 1, disable: 2, purge: 3 } as const;

export const CHANGE_SCHEMA = record({ kind: u32, version: u32, text: words });

export function schemaKey(seed: number, version: number): Uint8Array {
  return utf8(`${SCHEMA_PREFIX}${seed}/${version}`);
}

/** The numbers of the versions that the catalog may have, in ascending order. */
export function keptVersions(schema: BucketSchema | null | undefined): number[] {
  const newest = schema?.version ?? 0;
  const count = Math.min(newest, VERSIONS_KEPT);
  return Array.from({ length: count }, (_, at) => newest - count + 1 + at);
}
