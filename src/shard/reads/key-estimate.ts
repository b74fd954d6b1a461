/**
 * Estimates the keys of buckets at a cost that does not grow with their size.
 *
 * A table cannot know how many of its versions newer ones have replaced, so counts that were stored with it would drift
 * with every overwrite. The estimate therefore takes two samples:
 *
 *   candidates   the unexpired values of the memtables, and of evenly spaced blocks of the bucket's tables. One in a
 *                block stands for as many as there are blocks between two samples.
 *   tests        look-ups of random candidates, which show the share of them that is still the newest version.
 *
 * Keys with and without an expiry are sampled separately, so that the rarer kind is estimated as well as the other. A
 * bucket of up to TESTS keys is counted exactly. The tables are read in steps, as of the first one. Shard thread.
 */
import { encodeWhole } from "../../core/bytes/message-fields.ts";
import { Random } from "../../core/random.ts";
import type { Stamp } from "../../core/stamp.ts";
import { KEY_COUNTS, type KeyCount, meanMs } from "../../record/key-count.ts";
import type { Result } from "../../record/result.ts";
import { isVisible, type VersionCursor } from "../../record/version.ts";
import { BlockCursor } from "../../engine/sstable/block-cursor.ts";
import { BlockPlace, BUCKET_BYTES, tableKeyBucket, writeTableKey } from "../../engine/sstable/block-format.ts";
import { EMPTY_BYTES } from "../../core/bytes/bytes.ts";
import type { Table } from "../../engine/sstable/table.ts";
import type { VersionStore } from "../store/version-store.ts";
import type { StepTimer } from "../store/step-timer.ts";

/** Blocks that are read for one bucket. */
const BLOCKS = 1024;
/** Candidates are tested until so many are live, and ever fewer after that. The standard error is about 2 %. */
const TESTS = 1024;
/** Where nearly all candidates are replaced, the tests still thin out as if this share were live. */
const LIVE_SHARE_MIN = 1 / 16;
/** Look-ups and blocks of one step: about a millisecond if they are cached. */
const STEP_READS = 256;

type Version = Pick<VersionCursor, "kind" | "expiryMs" | "stampHigh" | "stampLow">;

/** Weighted sums over the candidates of one bucket, either with an expiry or without. */
class Stratum {
  candidates = 0;
  tested = 0;
  live = 0;
  liveTtlMs = 0;

  get estimate(): number {
    return this.tested === 0 ? 0 : Math.round((this.candidates * this.live) / this.tested);
  }
}

interface BlockRange {
  readonly table: Table;
  readonly first: number;
  readonly end: number;
}

/** Yields between steps. Throws CORRUPTION, OVERLOADED and HISTORY_GONE. */
export function* estimateKeys(store: VersionStore, buckets: readonly number[], nowMs: number): Generator<void, Result> {
  store.writeOpen();
  const sample = new Sample(store, buckets, nowMs);
  sample.takeMemtables();
  const tables = store.tree.liveTables.filter(({ damage }) => damage === null);
  if (tables.length > 0) {
    using held = new DisposableStack();
    held.defer(store.holdReadPoint().release);
    for (const table of tables) held.adopt(table.retain(), () => table.release());
    for (const bucket of buckets) yield* sample.takeTables(tables, bucket);
  }
  const counts = buckets.map((bucket) => sample.countOf(bucket));
  return { kind: "bytes", bytes: encodeWhole(KEY_COUNTS, counts) };
}

class Sample {
  readonly #store: VersionStore;
  readonly #stamp: Stamp;
  readonly #nowMs: number;
  /** For each bucket: the keys without an expiry, and those with one. */
  readonly #strata: ReadonlyMap<number, readonly [Stratum, Stratum]>;
  /** The seed is fixed, so that the estimate of unchanged data does not change. */
  readonly #random = new Random(1);
  #readCount = 0;
  #timer: StepTimer;

  constructor(store: VersionStore, buckets: readonly number[], nowMs: number) {
    this.#store = store;
    this.#timer = store.beginStep();
    this.#stamp = store.lastStamp;
    this.#nowMs = nowMs;
    this.#strata = new Map(buckets.map((bucket) => [bucket, [new Stratum(), new Stratum()]]));
  }

  countOf(bucket: number): KeyCount {
    const [lasting, { estimate: expiring, liveTtlMs, live }] = this.#strata.get(bucket)!;
    return { keys: lasting.estimate + expiring, expiring, ttlMs: meanMs(liveTtlMs, live) };
  }

  takeMemtables(): void {
    this.#store.memtables.visitKeys((found) => this.#offer(found.bucket, found, found, 1));
  }

  *takeTables(tables: readonly Table[], bucket: number): Generator<void> {
    const ranges = tables.flatMap((table) => blocksOf(table, bucket) ?? []);
    const stride = Math.max(1, ranges.reduce((sum, { first, end }) => sum + end - first, 0) / BLOCKS);
    const place = new BlockPlace();
    const cursor = new BlockCursor();
    let skipped = this.#random.fraction() * stride;
    for (const { table, first, end } of ranges) {
      for (; skipped < end - first; skipped += stride) {
        table.loadBlock(first + Math.floor(skipped), place, null);
        if (place.isLent) place.keep();
        for (cursor.first(place); cursor.valid; cursor.next()) {
          if (cursor.bucket === bucket) this.#offer(bucket, cursor, cursor.entry, stride);
        }
        if (++this.#readCount < STEP_READS && !this.#timer.isOver()) continue;
        this.#readCount = 0;
        yield;
        this.#timer = this.#store.beginStep();
        this.#store.readPoints.check(this.#stamp, this.#store.lastStamp);
      }
      skipped -= end - first;
    }
  }

  /** `at` gives the key, which is read only for a test. */
  #offer(bucket: number, at: { readonly key: Uint8Array }, version: Version, weight: number): void {
    const { kind, expiryMs, stampHigh, stampLow } = version;
    const stratum = this.#strata.get(bucket)?.[expiryMs === 0 ? 0 : 1];
    if (stratum === undefined || !isVisible(kind, expiryMs, this.#nowMs)) return;
    const chance = Math.min(1, (TESTS * weight) / Math.max(stratum.live, stratum.candidates * LIVE_SHARE_MIN));
    stratum.candidates += weight;
    if (chance < 1 && this.#random.fraction() >= chance) return;
    const share = weight / chance;
    stratum.tested += share;
    this.#readCount += 1;
    const store = this.#store;
    const { key } = at;
    if (!store.findAsOf(bucket, key, this.#stamp)) return;
    if (store.stampHigh !== stampHigh || store.stampLow !== stampLow) return;
    stratum.live += share;
    if (expiryMs !== 0) stratum.liveTtlMs += share * (expiryMs - this.#nowMs);
  }
}

/** The blocks of the table that may hold keys of the bucket. */
function blocksOf(table: Table, bucket: number): BlockRange | null {
  const [lowest, highest] = [tableKeyBucket(table.footer.smallest, 0), tableKeyBucket(table.footer.largest, 0)];
  if (bucket < lowest || bucket > highest) return null;
  const blockAt = (id: number): number => {
    const target = new Uint8Array(BUCKET_BYTES);
    return table.findBlock(target, writeTableKey(target, id, EMPTY_BYTES));
  };
  const first = bucket === lowest ? 0 : blockAt(bucket);
  return { table, first, end: bucket === highest ? table.blockCount : blockAt(bucket + 1) + 1 };
}
