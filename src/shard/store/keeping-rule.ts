/** The rule of a flush or compaction: it keeps what read points, pins, receipts and histories need. Shard thread. */
import { compareStamps, type Stamp, stampMilliseconds, stampMs } from "../../core/stamp.ts";
import type { FrozenRule } from "../../engine/lsm/compaction/job.ts";
import type { Pins } from "./pins.ts";
import type { VersionStore } from "./version-store.ts";

/** `atMs` and `fences` are those of the flushed position that the job relies on. */
export function keepingRule(store: VersionStore, atMs: number, fences: ReadonlySet<number>): FrozenRule {
  const { pins, receipts, tree } = store;
  pins.removeExpired(stampMs(store.lastStamp), stampMilliseconds(tree.flushed.stampHigh, tree.flushed.stampLow));
  const rule = ruleOf(store, atMs, fences, pins, receipts.keptStamps());
  store.moments.noteDropped(rule.expireBeforeMs);
  return rule;
}

/** The rule that jobs will have once the tables have reached this time. It serves estimates only. */
export function forecastRule(
  store: VersionStore,
  atMs: number,
  fences: ReadonlySet<number>,
  ofReceipts: readonly Stamp[],
): FrozenRule {
  return ruleOf(store, atMs, fences, store.pins.leftAt(atMs), ofReceipts);
}

function ruleOf(
  store: VersionStore,
  atMs: number,
  fences: ReadonlySet<number>,
  pins: Pins,
  ofReceipts: readonly Stamp[],
): FrozenRule {
  const { readPoints, settings } = store;
  store.moments.endExpired();
  const local = readPoints.keptStamps();
  const { from } = pins;
  const stamps = [...pins.stamps, ...ofReceipts];
  return {
    fences: new Set([...fences].filter((bucket) => !store.holdsFenced(bucket, pins))),
    expireBeforeMs: stamps.reduce((ms, stamp) => Math.min(ms, stampMs(stamp)), Math.min(atMs, readPoints.oldestMoment)),
    retention: {
      readPoints: [...local, ...stamps].sort((a, b) => compareStamps(a.high, a.low, b.high, b.low)),
      from,
      histories: new Map([...settings.withHistory].map((bucket) => [bucket, settings.historyStart(bucket, atMs)!])),
    },
  };
}
