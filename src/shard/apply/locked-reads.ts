/** Reads the keys and counts the ranges of a lock that has just been applied. Only the leader does. Shard thread. */
import { EMPTY_BYTES } from "../../core/bytes/bytes.ts";
import { EnvelopeError } from "../../core/errors.ts";
import { MAX_STAMP } from "../../core/stamp.ts";
import { describe } from "../../keys/collections/reading.ts";
import { RESULT_VALUES_MAX, TOO_LARGE } from "../../keys/key-context.ts";
import { type Lock, Wanted } from "../../record/system/commit-format.ts";
import { type LockedKey, type LockedRange, UNCOUNTED } from "../../record/system/commit-lists-format.ts";
import { errorResult, integerResult, NIL, type Result } from "../../record/result.ts";
import { isCollection, isVisible } from "../../record/version.ts";
import type { CommandContext } from "../command-context.ts";
import { VersionWalk } from "../past/version-walk.ts";

/** Keys that the ranges of one lock may hold, removed ones included. The shard does nothing else while it counts. */
const RANGE_KEYS_MAX = 500_000;
const LONG_RANGES = errorResult(
  "TOO_LARGE",
  `the scans of the transaction pass over more than ${RANGE_KEYS_MAX} keys in one shard, removed ones included; nothing was done`,
);

/** Returns the results for `LockAnswer.found`. The first error is the last result. */
export function readLocked(context: CommandContext, { keys, ranges }: Lock): readonly Result[] {
  try {
    const found = readKeys(context, keys);
    return ranges.length === 0 ? found : [...found, ...countRanges(context, ranges)];
  } catch (cause) {
    if (!(cause instanceof EnvelopeError)) throw cause;
    context.damage.onReadDamage(cause);
    return [errorResult(cause.code, cause.message)];
  }
}

function readKeys(context: CommandContext, keys: readonly LockedKey[]): readonly Result[] {
  const found: Result[] = [];
  let bytesLeft = RESULT_VALUES_MAX * context.valueBytesMax;
  for (const { bucket, key, wanted } of keys) {
    if (wanted === Wanted.nothing || !context.isPresentAt(key, bucket)) {
      found.push(NIL);
      continue;
    }
    if (isCollection(context.store.kind)) {
      found.push(describe(context.store, false));
      continue;
    }
    const { stampHigh, stampLow, valueStart, valueEnd, expiryMs } = context.store;
    const value = (wanted & Wanted.value) !== 0 ? context.presentValue() : EMPTY_BYTES;
    bytesLeft -= value.length;
    if (bytesLeft < 0) return [TOO_LARGE];
    found.push({ kind: "stamped", stampHigh, stampLow, valueBytes: valueEnd - valueStart, expiryMs, value });
  }
  return found;
}

/** A count stops one above the expected number. */
function countRanges({ store, nowMs }: CommandContext, ranges: readonly LockedRange[]): readonly Result[] {
  const counts: Result[] = [];
  let keysLeft = RANGE_KEYS_MAX;
  for (const { bucket, low, high, count: expected } of ranges) {
    if (expected === UNCOUNTED) {
      counts.push(integerResult(0));
      continue;
    }
    using walk = new VersionWalk(store, { bucket, prefix: EMPTY_BYTES, low, high }, false, { stamp: MAX_STAMP, nowMs });
    let count = 0;
    while (count <= expected && walk.nextKey()) {
      if (--keysLeft < 0) return [LONG_RANGES];
      if (isVisible(walk.cursor.kind, walk.cursor.expiryMs, nowMs)) count += 1;
    }
    counts.push(integerResult(count));
  }
  return counts;
}
