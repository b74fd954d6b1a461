/**
 * The sizes of caches, for INFO and the metrics. For each request, every member reads the tallies of the shards that it
 * leads. Eviction uses the same tallies. A shard that does not answer in time counts with its last size. Main thread.
 */
import { CACHE_REPORT, policyOf } from "../../bridge/cache-read-format.ts";
import type { ReadOf } from "../../bridge/read-request-format.ts";
import { cacheLimitOf, fillLimitOf } from "../../core/bucket-settings.ts";
import { EMPTY_BYTES } from "../../core/bytes/bytes.ts";
import { decodeWhole } from "../../core/bytes/message-fields.ts";
import { shardsOf } from "../../core/token-table.ts";
import { awaited, run, runAll, SharedRun, type Waiting } from "../../core/waiting.ts";
import type { Clock } from "../../env/clock.ts";
import { NIL, type Result } from "../../record/result.ts";
import { type BucketRef, type Waiter, waiterOf } from "../api/request.ts";
import type { NodeQuestions } from "../peers/node-questions.ts";
import { addTo, type Amount } from "../writes/bucket-usage.ts";

const TOPIC = "cacheSize";
/** Many clients send INFO when they connect, so it waits at most this long. */
const WAIT_MS = 500;
/** The pause between two pages of a first count. */
const PAUSE_MS = 2;
/** A tally that no eviction needs ends when it has not been read for so long. */
const UNREAD_MS_MAX = 120_000;

type Part = readonly [shard: number, size: Amount];

interface Group {
  /** Null unless this node leads the shard. */
  readonly admission: { readLatest(read: ReadOf<"cache">, waiter: Waiter): boolean } | null;
  readApplied(read: ReadOf<"cache">, minIndex: number, waiter: Waiter): void;
}

interface Host {
  readonly time: Pick<Clock, "after" | "monotonicMs">;
  readonly catalog: { ref(name: string): BucketRef };
  readonly questions: NodeQuestions;
  readonly lanes: readonly { readonly group: Group }[];
}

interface Measured {
  readonly bucket: BucketRef;
  /** The last size in each shard, and the run that asks all members for them. */
  readonly sizes: Map<number, Amount>;
  readonly survey: SharedRun;
  /** The groups in which this node has asked for a tally, and the run that reads them. */
  readonly tallied: Set<Group>;
  readonly ownParts: SharedRun<Part[][]>;
  /** When this node last read a tally. */
  readMs: number;
}

export class CacheSizes {
  readonly #node: Host;
  /** By the ids of the buckets. */
  readonly #measured = new Map<number, Measured>();

  constructor(node: Host) {
    this.#node = node;
    node.questions.serveLater(TOPIC, (argument, answer) => {
      const [name, id] = Array.isArray(argument) ? argument : [];
      const bucket = node.catalog.ref(String(name));
      if (bucket.id === 0 || bucket.id !== id) return answer([]);
      run(this.#measuredOf(bucket).ownParts.join(), (parts) => answer(parts.flat()));
    });
  }

  /** The size of a bucket in the whole cluster. */
  *of(bucket: BucketRef): Waiting<Amount> {
    const { sizes, survey } = this.#measuredOf(bucket);
    yield (resume) => {
      let isLate = false;
      const timer = this.#node.time.after(WAIT_MS, () => {
        isLate = true;
        resume();
      });
      run(survey.join(), () => {
        timer.cancel();
        if (!isLate) resume();
      });
    };
    const sum = { byteCount: 0, keyCount: 0 };
    for (const size of sizes.values()) addTo(sum, size);
    return sum;
  }

  /** Ends the tallies that are no longer needed. Each costs every write a look-up, and grows until it is read. */
  tick(): void {
    for (const [id, { bucket, tallied, readMs }] of this.#measured) {
      const isOver = bucket.id !== id || fillLimitOf(bucket.settings) === null;
      if (isOver) this.#measured.delete(id);
      const isUnread = this.#node.time.monotonicMs() - readMs > UNREAD_MS_MAX;
      const isNeeded = !isOver && (!isUnread || cacheLimitOf(bucket.settings) !== null);
      for (const group of tallied) {
        if (isNeeded && group.admission !== null) continue;
        tallied.delete(group);
        group.readApplied({ ...readOf(bucket, id), isLast: true }, 0, { resolve: () => undefined });
      }
    }
  }

  #measuredOf(bucket: BucketRef): Measured {
    return this.#measured.getOrInsertComputed(bucket.id, (id) => ({
      bucket,
      sizes: new Map(),
      survey: new SharedRun(() => this.#survey(bucket.name, id)),
      tallied: new Set(),
      readMs: 0,
      ownParts: new SharedRun(() => runAll(shardsOf(bucket).map((shard) => this.#read(id, shard)))),
    }));
  }

  *#survey(name: string, id: number): Waiting {
    for (const { report } of yield* this.#node.questions.survey<readonly Part[]>(TOPIC, [name, id]))
      for (const [shard, size] of report ?? []) this.#measured.get(id)?.sizes.set(shard, size);
  }

  /** Returns no part unless this node leads the shard. Each read continues a count that has not ended. */
  *#read(id: number, shard: number): Waiting<Part[]> {
    const group = this.#node.lanes[shard]?.group;
    for (;;) {
      const measured = this.#measured.get(id);
      if (measured === undefined || !group?.admission) return [];
      const { admission } = group;
      const read = readOf(measured.bucket, id);
      measured.tallied.add(group);
      measured.readMs = this.#node.time.monotonicMs();
      const result = yield* awaited<Result>((done) => admission.readLatest(read, waiterOf(done)) || done(NIL));
      if (result.kind !== "bytes") return [];
      const { isCounted, size } = decodeWhole(CACHE_REPORT, result.bytes)!;
      if (isCounted) return [[shard, size]];
      yield (resume) => this.#node.time.after(PAUSE_MS, resume);
    }
  }
}

/** A read with another policy than that of the eviction would make the shard count again. */
function readOf({ settings }: BucketRef, bucket: number): ReadOf<"cache"> {
  const policy = policyOf(cacheLimitOf(settings)?.evict ?? "lru");
  return { type: "cache", bucket, ...policy, from: EMPTY_BYTES, keysMax: 0, isLast: false };
}
