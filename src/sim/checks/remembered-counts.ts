/** Compares each stretch on which a query has relied (shard/store/stretches.ts) with a walk over its versions. */
import { bytesOfString, byteString } from "../../core/bytes/bytes.ts";
import { caught } from "../../core/errors.ts";
import { isOfMistyped } from "../../indexing/entry-format.ts";
import { isVisible } from "../../record/version.ts";
import type { CountedRange, CountedSpace, CountedStore, StretchOptions } from "../../shard/store/stretches.ts";

/** A simulated bucket has a few dozen documents. Every third shard also runs out of memory for its stretches. */
export function checkedStretches(shard: number, onCount: () => void): StretchOptions {
  return {
    stretchKeys: shard % 2 === 0 ? 4 : 2,
    pieceKeys: shard % 2 === 0 ? 2 : 1,
    writesMax: 16,
    bytesMax: shard % 3 === 2 ? 1024 : 64 * 1024,
    onUsed(store, space, used, nowMs) {
      if (!isOfMistyped(used[0]!)) onCount();
      for (const stretch of used) {
        // A damaged file that no read has met yet leaves the truth unknown.
        const count = caught(() => walkedCount(store, space, stretch, nowMs));
        if (typeof count === "number" && count !== stretch.count)
          throw new Error(`the stretch ${JSON.stringify(stretch)} is remembered, but a walk counts ${count}`);
      }
    },
  };
}

/** NaN if a visible key is not countable. It uses neither the cursor of queries nor their gaps. */
function walkedCount(store: CountedStore, space: CountedSpace, { low, high }: CountedRange, nowMs: number): number {
  using cursor = store.cursor();
  let count = 0;
  let last: string | null = null;
  for (cursor.seek(space.id, bytesOfString(low)); cursor.valid && cursor.bucket === space.id; cursor.next()) {
    const key = byteString(cursor.key);
    if (key >= high) break;
    if (key !== last && isVisible(cursor.kind, cursor.expiryMs, nowMs))
      count += space.isCountable(cursor.value, 0, cursor.value.length) ? 1 : Number.NaN;
    last = key;
  }
  return count;
}
