/**
 * The counts of the jobs in one bucket. A walk counts the entries once, a page at a time, and each write behind that
 * walk corrects the counts. So a report does not depend on the size of the backlog.
 *
 * A delayed job becomes due without a write. Each queue therefore has a *horizon* among its entries of the stage
 * `waiting`: those below it count as waiting, and the others as delayed. A report moves the horizon to the present, and
 * visits only the jobs that have become due since the last one. Shard thread.
 */
import type { QueueReport } from "../../../bridge/queue-read-format.ts";
import { byteString, bytesOfString } from "../../../core/bytes/bytes.ts";
import { EnvelopeError } from "../../../core/errors.ts";
import { stampMilliseconds } from "../../../core/stamp.ts";
import type { NewVersion } from "../../../engine/memtable/new-version.ts";
import {
  ENTRIES,
  entryKey,
  entryName,
  isEntryKey,
  Stage,
  timedPlace,
  timeOfPlace,
} from "../../../record/job-format.ts";
import { VersionKind } from "../../../record/version.ts";
import type { StepTimer } from "../../../shard/store/step-timer.ts";
import type { VersionStore } from "../../../shard/store/version-store.ts";
import type { WriteObserver } from "../../../shard/store/write-observer.ts";

export const COUNTED_QUEUES_MAX = 10_000;
/** A report visits at most so many keys, removed ones included. That takes a few milliseconds. */
const VISITS_MAX = 16_384;
const COUNTING: QueueReport = { isCounted: false, queues: [] };

interface Tally {
  waiting: number;
  delayed: number;
  running: number;
  failed: number;
  horizon: string;
  /** No job that counts as delayed is due before this time. */
  firstDelayedMs: number;
}

export class QueueTally implements WriteObserver {
  /** Whether the bucket has to be counted again. */
  isSpoiled = false;
  readonly #store: VersionStore;
  readonly #bucket: number;
  /** A queue stays here when it is empty, so that its figures fall to 0 instead of vanishing. */
  readonly #queues = new Map<string, Tally>();
  #hasTooMany = false;
  /** The entries from this key on are not counted yet; null after the count. */
  #uncounted: string | null = ENTRIES;
  /** Whether the key of the present write exists. */
  #wasPresent = false;
  #visitsLeft = 0;

  constructor(store: VersionStore, bucket: number) {
    this.#store = store;
    this.#bucket = bucket;
    store.observe(bucket, this);
  }

  willWrite({ bucket, keyBytes, keyStart, keyEnd, keyHash }: NewVersion): void {
    if (!isEntryKey(keyBytes, keyStart)) return;
    const store = this.#store;
    try {
      this.#wasPresent =
        store.find(bucket, keyBytes, keyStart, keyEnd, keyHash) && store.kind !== VersionKind.tombstone;
    } catch (cause) {
      // Damage on one replica must not make a write fail.
      if (!(cause instanceof EnvelopeError)) throw cause;
      this.isSpoiled = true;
    }
  }

  written({ keyBytes, keyStart, keyEnd, kind, stampHigh, stampLow }: NewVersion): void {
    if (!isEntryKey(keyBytes, keyStart)) return;
    const change = Number(kind !== VersionKind.tombstone) - Number(this.#wasPresent);
    const key = byteString(keyBytes, keyStart, keyEnd);
    if (change !== 0 && (this.#uncounted === null || key < this.#uncounted))
      this.#change(key, change, stampMilliseconds(stampHigh, stampLow));
  }

  /** The counts of one queue, or of all. Null if there are too many queues. Throws CORRUPTION. */
  report(queue: string | null, nowMs: number): QueueReport | null {
    // Damage ends a walk in its middle.
    this.isSpoiled = true;
    const timer = this.#store.beginStep();
    this.#visitsLeft = VISITS_MAX;
    if (this.#uncounted !== null)
      this.#uncounted = this.#walk(ENTRIES, this.#uncounted, timer, (key, isPresent) => {
        if (isPresent) this.#change(key, 1, nowMs);
        return true;
      });
    if (this.#hasTooMany) return null;
    const names = queue === null ? [...this.#queues.keys()] : this.#queues.has(queue) ? [queue] : [];
    const isCounted = this.#uncounted === null && names.every((name) => this.#advance(name, nowMs, timer));
    this.isSpoiled = false;
    if (!isCounted) return COUNTING;
    return { isCounted, queues: names.map((name) => ({ ...this.#queues.get(name)!, name: bytesOfString(name) })) };
  }

  #change(key: string, change: number, nowMs: number): void {
    const { queue, place } = entryName(key);
    const tally = this.#tallyOf(queue);
    if (tally === undefined) return;
    if (place[0] === Stage.running) tally.running += change;
    else if (place[0] === Stage.failed) tally.failed += change;
    else if (place[0] === Stage.waiting) {
      const dueMs = timeOfPlace(place);
      // The horizon passes no other job here, so a report need not visit the jobs that were due when they came.
      if (key >= tally.horizon && dueMs <= nowMs && dueMs < tally.firstDelayedMs)
        tally.horizon = horizonAt(queue, dueMs);
      if (key < tally.horizon) tally.waiting += change;
      else {
        tally.delayed += change;
        tally.firstDelayedMs = tally.delayed === 0 ? Infinity : Math.min(tally.firstDelayedMs, dueMs);
      }
    }
  }

  #tallyOf(queue: string): Tally | undefined {
    const queues = this.#queues;
    const known = queues.get(queue);
    if (known !== undefined || this.#hasTooMany) return known;
    // Twice the limit leaves room for many new queues before the next removal.
    if (queues.size >= 2 * COUNTED_QUEUES_MAX) {
      for (const [name, { waiting, delayed, running, failed }] of queues)
        if (waiting + delayed + running + failed === 0) queues.delete(name);
      this.#hasTooMany = queues.size > COUNTED_QUEUES_MAX;
    }
    const horizon = entryKey(queue, Stage.waiting);
    return queues.getOrInsert(queue, {
      waiting: 0,
      delayed: 0,
      running: 0,
      failed: 0,
      horizon,
      firstDelayedMs: Infinity,
    });
  }

  /** Moves the horizon of a queue to the present. False if the step has ended before. */
  #advance(queue: string, nowMs: number, timer: StepTimer): boolean {
    const tally = this.#queues.get(queue)!;
    if (tally.firstDelayedMs > nowMs) return true;
    const end = horizonAt(queue, nowMs);
    const stop = this.#walk(entryKey(queue, Stage.waiting), tally.horizon, timer, (key, isPresent) => {
      if (key >= end) return false;
      tally.waiting += Number(isPresent);
      tally.delayed -= Number(isPresent);
      return true;
    });
    if (stop !== null && stop < end) tally.horizon = stop;
    else {
      if (end > tally.horizon) tally.horizon = end;
      tally.firstDelayedMs = stop === null || tally.delayed === 0 ? Infinity : timeOfPlace(entryName(stop).place);
    }
    return tally.firstDelayedMs > nowMs;
  }

  /** Visits keys until `visit` declines one or the step is over. Returns that key, or null after the last one. */
  #walk(
    prefix: string,
    from: string,
    timer: StepTimer,
    visit: (key: string, isPresent: boolean) => boolean,
  ): string | null {
    using cursor = this.#store.cursor();
    const found = cursor.newestKeys(this.#bucket, bytesOfString(prefix), bytesOfString(from));
    for (; found.valid; found.next()) {
      const key = byteString(found.key, 0, found.keyBytes);
      if (this.#visitsLeft-- <= 0 || timer.isOver() || !visit(key, found.kind !== VersionKind.tombstone)) return key;
    }
    return null;
  }
}

/** The first key after the jobs that are due at this time. */
function horizonAt(queue: string, timeMs: number): string {
  return entryKey(queue, timedPlace(Stage.waiting, Math.floor(timeMs) + 1));
}
