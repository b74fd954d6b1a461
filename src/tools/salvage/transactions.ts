/**
 * The transactions over shards that damage may have torn apart. Open ones keep their records, and the new database
 * ends them as after a crash. Their keys have values that were really written, so they are reported and kept.
 */
import { bytesOfString } from "../../core/bytes/bytes.ts";
import { isAbove, MAX_STAMP, type Stamp } from "../../core/stamp.ts";
import { COMMIT_PREFIX, decodeDecision, decodeLock, isCommitKey, isLock } from "../../record/system/commit-format.ts";
import type { Doubts } from "./doubts.ts";
import type { GatheredShard } from "./gather.ts";
import { mayLack, type SystemRecords } from "./system-records.ts";

export const TORN = "a transaction over shards that wrote this key may be incomplete";

/** A transaction with a later stamp may have had a part in another shard whose log is cut. */
export function tornAfter(shards: readonly GatheredShard[], own: GatheredShard): Stamp {
  const cuts = shards.filter((shard) => shard !== own && shard.loss !== null).map(({ stamp }) => stamp);
  return cuts.reduce((a, b) => (isAbove(a, b) ? b : a), MAX_STAMP);
}

/** Copies the records of open transactions. Yields the keys of those that may be torn, or null if they are unknown. */
export function* copyOpenTransactions(
  shards: readonly GatheredShard[],
  own: GatheredShard,
  doubts: Doubts,
  into: SystemRecords,
): Generator<{ readonly bucket: number; readonly key: Uint8Array } | null> {
  const isUncertain = (shard: GatheredShard | undefined): boolean =>
    shard === undefined || shard.loss !== null || mayLack(shard, COMMIT_PREFIX);
  for (const [name, { value, doubt }] of own.system) {
    const key = bytesOfString(name);
    if (value === null || !isCommitKey(key)) continue;
    if (!isLock(value)) {
      if (doubt === null) into.set(key, value);
      if (decodeDecision(value).parts.some(({ shard }) => isUncertain(shards[shard]))) yield null;
      continue;
    }
    const { keys, home, move } = decodeLock(value);
    const written = keys.filter(({ isExclusive }) => isExclusive);
    // The commit would write a patch of a collection that is left out.
    const isSound = doubt === null && written.every((one) => doubts.of(one.bucket, one.key) === null);
    if (isSound && move === undefined) into.set(key, value);
    if (!isSound || isUncertain(own) || isUncertain(shards[home])) yield* written;
  }
}
