/**
 * Checks the rights that a restore will need, before it changes anything. The right to empty a bucket does not include
 * the right to fill it again. A run that has begun has the right cluster, which also covers libraries and users.
 */
import { isLedger } from "../../core/bucket-kinds.ts";
import { EnvelopeError } from "../../core/errors.ts";
import { outcomeOf } from "../../env/retries.ts";
import type { SavedBucket } from "../../tools/backup/saved-buckets.ts";
import type { ClusterLink } from "../resp/cluster-link.ts";
import { textsOf } from "../resp/reply.ts";
import { bucketNames } from "./saved-catalog.ts";

const ON_BUCKET = ["write", "admin", "read"];

/** Throws FORBIDDEN. */
export async function checkRights(link: ClusterLink, buckets: readonly SavedBucket[]): Promise<void> {
  const reply = await outcomeOf(link.command("BACKUP", "RIGHTS"), ["IO"]);
  if (reply instanceof EnvelopeError) return await probeWrites(link, buckets);
  const everywhere = textsOf(reply);
  if (ON_BUCKET.every((right) => everywhere.includes(right))) return;
  for (const { name, profile } of buckets) {
    const held = textsOf(await link.command("BACKUP", "RIGHTS", name));
    const lacking = ON_BUCKET.find((right) => !held.includes(right));
    if (lacking !== undefined) throw refusal(`${lacking} on the bucket ${name}`);
    if (isLedger(profile) && !everywhere.includes("write"))
      throw refusal(`write on all buckets, which the ledger ${name} needs`);
  }
}

/**
 * A node of 0.11.0 lacks BACKUP RIGHTS. It checks the rights of a command before its syntax, so a SET with conflicting
 * options tests them and writes nothing. Only a grant without a prefix covers the empty key.
 */
async function probeWrites(link: ClusterLink, buckets: readonly SavedBucket[]): Promise<void> {
  const present = await bucketNames(link);
  for (const { name } of buckets.filter(({ name }) => present.has(name))) {
    const outcome = await outcomeOf(link.commandIn(name, "SET", "", "", "NX", "XX"), ["IO", "FORBIDDEN"]);
    if (outcome instanceof EnvelopeError && outcome.code === "FORBIDDEN") throw refusal(`write on the bucket ${name}`);
  }
}

function refusal(right: string): EnvelopeError {
  const advice = "use the roles admin and cluster, and no token that limits them";
  return new EnvelopeError("FORBIDDEN", `this login lacks the right ${right}, so nothing was restored; ${advice}`);
}
