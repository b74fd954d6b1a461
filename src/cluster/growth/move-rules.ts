/** Which buckets may move, where a move takes them, and which ones a growth widens. Main thread only. */
import { kindName, kindOf, kindRefusal, supports } from "../../core/bucket-kinds.ts";
import type { MoveTarget } from "../../core/reports/growth-report.ts";
import type { BucketPlace } from "../../core/token-table.ts";
import { NUMBERED_BUCKETS, type Profile } from "../../record/system/catalog-format.ts";
import type { BucketRef } from "../api/request.ts";

/** Redis Cluster has only this database. */
const SLOTS_BUCKET = "0";

export const FORGET_PAST =
  "to accept that, repeat the command with --forget-past (FORGETPAST), or the call with forgetPast";
export const ARCHIVE_GAP = `the archive of the log would get a gap, and begin with a new backup; ${FORGET_PAST}`;

/** Returns the sentence that refuses the move, or null. */
export function moveRefusal(bucket: BucketRef, target: MoveTarget, shardCount: number): string | null {
  const { name, settings, indexes } = bucket;
  const kind = kindOf(settings);
  if (kind !== "plain" && kind !== "single" && kind !== "queues")
    return `'${name}' is ${kindName(settings)}, which cannot move`;
  const onHashes = indexes.find(({ on }) => on === "hash");
  if (onHashes !== undefined)
    return `'${name}' has the index '${onHashes.name}' on hashes, which cannot move; drop it, and create it again afterwards`;
  if (target.kind === "shard") {
    const exists = Number.isInteger(target.shard) && target.shard >= 0 && target.shard < shardCount;
    return exists ? null : `there is no shard ${target.shard}; they are numbered from 0 to ${shardCount - 1}`;
  }
  if (!supports(settings, "spreading")) return kindRefusal(settings, "spreading");
  if (target.kind === "slots" && name !== SLOTS_BUCKET) return "only database 0 can be placed by slots";
  const unique = indexes.find(({ isUnique }) => isUnique);
  return unique === undefined || shardCount === 1
    ? null
    : `'${name}' has the unique index '${unique.name}', which needs all keys in one shard`;
}

/** Returns the sentence that names the past which a move of the bucket would end, or null. */
export function lostPast({ name, settings }: BucketRef): string | null {
  const past = settings.historyMs > 0 ? "history" : settings.changesMs > 0 ? "stored changes" : null;
  return past && `a move would end the ${past} of '${name}'`;
}

export function placeFor({ seed }: BucketRef, target: MoveTarget, shardCount: number): BucketPlace {
  if (target.kind === "shard") return { seed, shard: target.shard, width: 1, hasSlots: false };
  return { seed, shard: shardCount === 1 ? 0 : null, width: shardCount, hasSlots: target.kind === "slots" };
}

/** Whether every key already lies in the shard to which the move would take it. Such a move copies nothing. */
export function liesAt(bucket: BucketRef, target: MoveTarget, shardCount: number): boolean {
  const { shard, width, hasSlots } = placeFor(bucket, target, shardCount);
  return bucket.shard === shard && bucket.width === width && (width === 1 || bucket.hasSlots === hasSlots);
}

/** The change of the profile that completes the move of a bucket that lies at its target; null if none is needed. */
export function changeInPlace(bucket: BucketRef, target: MoveTarget): Profile | null {
  const { name, id, revision, moveCount, settings } = bucket;
  const placement = target.kind === "shard" ? "single" : "spread";
  const hasSlots = target.kind === "slots";
  if (settings.placement === placement && bucket.hasSlots === hasSlots) return null;
  // A numbered bucket has no such setting. With a count of moves, even of 0, its number no longer places it.
  const ofKind = NUMBERED_BUCKETS.includes(name) ? { moveCount } : ({ placement } as const);
  const shard = target.kind === "shard" ? target.shard : null;
  return { ...ofKind, shard, width: 1, hasSlots, ifId: id, ifRevision: revision };
}

/** The move that takes a bucket over all shards. `wantsSlots`: a member has the port for Redis Cluster. */
export function widening({ name, hasSlots }: BucketRef, wantsSlots: boolean): MoveTarget {
  return { kind: hasSlots || (wantsSlots && name === SLOTS_BUCKET) ? "slots" : "spread" };
}

/** Whether a growth moves the bucket, if its past may be lost. It never spreads a single bucket unasked. */
export function isWidened(bucket: BucketRef, shardCount: number): boolean {
  const isNarrow = bucket.settings.placement === "spread" && bucket.width < shardCount;
  return isNarrow && moveRefusal(bucket, { kind: "spread" }, shardCount) === null;
}
