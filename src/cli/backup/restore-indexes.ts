/** A backup has the definitions of indexes in its catalog, and none of their entries. A restore builds them again. */

import { BucketIndexes } from "../../client/find/bucket-indexes.ts";
import type { RetryingCaller } from "../../client/transport/retrying-caller.ts";
import { kindName } from "../../core/bucket-kinds.ts";
import { EnvelopeError, type ErrorCode } from "../../core/errors.ts";
import { quoted } from "../../core/given-options.ts";
import { outcomeOf } from "../../env/retries.ts";
import { showDefinition } from "../../indexing/definition.ts";
import type { SavedBucket } from "../../tools/backup/saved-buckets.ts";
import type { ClusterLink } from "../resp/cluster-link.ts";
import type { Task } from "./run.ts";
import { isAccepted, kindOfPresent } from "./saved-catalog.ts";

/** A bucket that is spread now, and values that break a unique index. Neither goes away in a retry. */
const LASTING: readonly ErrorCode[] = ["INVALID_ARGUMENT", "DUPLICATE", "TOO_LARGE"];

/** A spread bucket had one shard if it has a unique index. In a database with more, it gets the placement `single`. */
export async function placedForIndexes(
  link: ClusterLink,
  buckets: readonly SavedBucket[],
): Promise<readonly SavedBucket[]> {
  if (!buckets.some(hasUniqueIndex)) return buckets;
  const shards = await link.command("MEMBER", "SHARDS");
  if (shards.kind === "array" && shards.items.length === 1) return buckets;
  return buckets.map((bucket) =>
    hasUniqueIndex(bucket) ? { ...bucket, profile: { ...bucket.profile, placement: "single" } } : bucket,
  );
}

/** A numbered bucket is not created again, so it is moved while it is empty. After a refusal the index gets a note. */
export async function moveForIndexes(link: ClusterLink, bucket: SavedBucket): Promise<void> {
  const { name, profile } = bucket;
  if (profile.placement !== "single" || !hasUniqueIndex(bucket)) return;
  const isSingle = async (): Promise<boolean> => (await kindOfPresent(link, name)) === kindName(profile);
  if (!(await isSingle())) await isAccepted(link.change(null, ["BUCKET", "MOVE", name, "SHARD", "0"], isSingle));
}

function hasUniqueIndex({ profile }: SavedBucket): boolean {
  return profile.indexes?.some(({ isUnique }) => isUnique) === true;
}

/** A numbered bucket is emptied, not created again, so its indexes would stay. */
export async function dropIndexes(caller: RetryingCaller, bucket: string): Promise<void> {
  const indexes = new BucketIndexes(caller, bucket);
  const present = await outcomeOf(indexes.list(), LASTING);
  if (!(present instanceof EnvelopeError)) for (const { name } of present) await indexes.drop(name);
}

/** Waits for the builds. Returns a note for each index that this database refuses or warns of. */
export async function buildIndexes(caller: RetryingCaller, task: Task, bucket: SavedBucket): Promise<string[]> {
  const indexes = new BucketIndexes(caller, bucket.name);
  const notes: string[] = [];
  for (const index of bucket.profile.indexes ?? []) {
    const { prefix: prefixes, ...definition } = showDefinition(index);
    const subject = `the index ${quoted(index.name)} of bucket ${bucket.name}`;
    task.progress.note(`building ${subject}`);
    const given = { options: JSON.stringify(definition), prefixes };
    const built = await outcomeOf(indexes.createFrom(index.name, given, { signal: task.signal }), LASTING);
    if (built instanceof EnvelopeError) notes.push(`${subject} is NOT restored: ${built.message}`);
    else if (built.warning !== undefined) notes.push(`in ${subject}, ${built.warning}`);
  }
  return notes;
}
