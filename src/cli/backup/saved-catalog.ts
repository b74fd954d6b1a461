/** The buckets, users and roles among the rows of the system bucket (shard/apply/apply-catalog.ts, record/system/access-format.ts). */
import { decode } from "@msgpack/msgpack";
import { z } from "zod";
import type { Row } from "../../core/reports/backup-row-format.ts";
import { text } from "../../core/bytes/bytes.ts";
import { EnvelopeError } from "../../core/errors.ts";

const BUCKET_PREFIX = "bucket/";
const NUMBERED = Array.from({ length: 16 }, (_, number) => String(number));

const LIMIT = z.number().default(0);
const PROFILE = z.object({
  durability: z.number().optional(),
  quotaBytes: LIMIT,
  quotaKeys: LIMIT,
  rate: LIMIT,
  historyMs: LIMIT,
  changesMs: LIMIT,
  selects: z.string().optional(),
});
const ENTRY = z.object({ id: z.int(), profile: PROFILE.prefault({}) });

export interface SavedBucket extends z.infer<typeof ENTRY> {
  readonly name: string;
}

export function isNumbered(name: string): boolean {
  return NUMBERED.includes(name);
}

/** Null if the row is no bucket's entry. */
export function bucketOfRow({ key, value }: Row): SavedBucket | null {
  const name = text(key);
  if (value === null || !name.startsWith(BUCKET_PREFIX)) return null;
  return { name: name.slice(BUCKET_PREFIX.length), ...ENTRY.parse(decode(value)) };
}

/** The buckets with these names; all if there are none. Throws NO_BUCKET, which says that `where` lacks one. */
export function bucketsIn(catalog: readonly Row[], names: readonly string[] = [], where = ""): SavedBucket[] {
  const numbered = NUMBERED.map((name, number) => ({ name, ...ENTRY.parse({ id: number + 1 }) }));
  const entered = catalog.flatMap((row) => bucketOfRow(row) ?? []);
  const buckets = new Map([...numbered, ...entered].map((bucket) => [bucket.name, bucket]));
  const missing = names.find((name) => !buckets.has(name));
  if (missing !== undefined) throw new EnvelopeError("NO_BUCKET", `${where} has no bucket ${missing}`);
  return [...buckets.values()].filter(({ name }) => names.length === 0 || names.includes(name));
}
