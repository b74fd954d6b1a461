/** The rule of a flush or compaction: it keeps what read points, pins, receipts and histories need. Shard thread. */
import { compareStamps, stampMilliseconds, stampMs } from "../../core/stamp.ts";
import type { FrozenRule } from "../../storage/compaction/job.ts";
import type { VersionStore } from "./version-store.ts";

/** `atMs` and `fences` are those of the flushed position that the job relies on. */
export function keepingRule(store: VersionStore, atMs: number, fences: ReadonlySet<number>): FrozenRule {
  const { readPoints, pins, receipts, settings, tree } = store;
  pins.removeExpired(stampMs(store.lastStamp), stampMilliseconds(tree.flushed.stampHigh, tree.flushed.stampLow));
  const local = readPoints.keptStamps();
  const { from } = pins;
  const stamps = [...pins.stamps, ...receipts.keptStamps()];
  return {
    fences: new Set([...fences].filter((bucket) => !store.holdsFenced(bucket))),
    expireBeforeMs: stamps.reduce((ms, stamp) => Math.min(ms, stampMs(stamp)), Math.min(atMs, readPoints.oldestMoment)),
    retention: {
      readPoints: [...local, ...stamps].sort((a, b) => compareStamps(a.high, a.low, b.high, b.low)),
      from,
      histories: new Map([...settings.withHistory].map((bucket) => [bucket, settings.historyStart(bucket, atMs)!])),
    },
  };
}
