/**
 * Identifies the destination of an import. A checkpoint belongs to one destination: a cluster that was
 * created again, or a bucket that was emptied, does not have its records.
 */
import type { Checkpoint } from "./checkpoint.ts";

export interface Destination {
  /** Null if the server does not report it. */
  readonly database: string | null;
  /** Id of the bucket, which changes when it is emptied; null if the bucket does not exist, or the id is not reported. */
  readonly bucketId: number | null;
}

/** Why the destination may lack the checkpoint's records; null if nothing suggests that. Old checkpoints have no destination. */
export function whyElsewhere(
  { database, bucketId }: Pick<Checkpoint, "database" | "bucketId">,
  destination: Destination,
): string | null {
  if (database === undefined || bucketId === undefined) return null;
  if (database !== destination.database) return "it belongs to another database, or to one that was made anew since";
  return bucketId === destination.bucketId ? null : "the bucket has been emptied or made anew since";
}
