/**
 * The size of buckets with a quota in one shard, as estimated by its leader, and the refusal of writes beyond the quota. Writes
 * are refused before they are proposed, so that applying them gives the same result on all replicas.
 *
 *   counted   the result of an iteration over the bucket, a page at a time, with pauses
 *   since     everything written since that iteration began, counted as growth (write-growth.ts), without deletions
 *
 * The sum is never below the real size, except for values that a transaction copies, whose size is unknown here. The bucket is
 * counted again when half of the distance to the limit may have been used, with every copy taken for the longest value. At the
 * limit, writes are refused until a count has found less. So overwriting a key again and again does not use up the quota, and a
 * bucket may exceed it by the writes during a count and by one value. A new leader refuses nothing until it has counted.
 *
 * The quota applies to the whole bucket. With several shards each may hold an equal part and a quarter more, because keys are not
 * spread evenly.
 *
 * Values longer than the limit in the shard's log are refused here too. Main thread only.
 */
import type { ReadRequest } from "../bridge/shard-protocol.ts";
import type { Clock } from "../env/clock.ts";
import { type Command, CommandType } from "../record/command-format.ts";
import { errorResult, type Result } from "../record/result.ts";
import type { BucketQuota, Waiter } from "./coordinator.ts";
import type { ShardLimits } from "./log-limits.ts";
import { WriteGrowth } from "./write-growth.ts";

const PAGE_KEYS = 512;
const PAGE_BYTES_MAX = 256 * 1024;
const PAGE_PAUSE_MS = 1;
/** The shortest time between two counts of a bucket; also at least this many times the duration of the last one. */
const PAUSE_MS = 1_000;
const PAUSE_FACTOR = 4;
const SLACK = 1.25;
const SWEEP_COUNT_MIN = 64;
const FULL: Result = errorResult("QUOTA_EXCEEDED", "the bucket has used up its quota; delete something, or raise it");

/** The node that received a value may permit longer ones than the cluster, and applying a put never refuses it. */
const TOO_LARGE: Result = errorResult("TOO_LARGE", "the value is longer than the cluster takes: see valueBytesMax");
const WHOLE_VALUES: ReadonlySet<CommandType> = new Set([
  CommandType.put,
  CommandType.conditionalPut,
  CommandType.append,
]);

/** The used part of the catalog. */
export interface QuotaSource {
  /** Whether any bucket has a quota of bytes or keys. */
  readonly hasQuotas: boolean;
  /** Of the bucket that has this id. */
  quotaOf(bucket: number): BucketQuota | null;
}

interface Usage {
  /** The term of the count: a node that leads again counts again. */
  readonly term: number;
  /** −1: unknown. */
  countedBytes: number;
  countedKeys: number;
  /** Written since the last complete count began. */
  sinceBytes: number;
  sinceKeys: number;
  sinceCopies: number;
  /** Written since the current count began. */
  underwayBytes: number;
  underwayKeys: number;
  underwayCopies: number;
  isCounting: boolean;
  /** The earliest time of the next count. */
  pauseUntilMs: number;
}

/** Share of the quota; 1: all of it. */
interface Fullness {
  readonly counted: number;
  readonly now: number;
  readonly most: number;
}

export interface UsageLimits {
  readonly quotas: QuotaSource;
  readonly shardCount: number;
  readonly limits: ShardLimits;
}

/** The used part of the group. */
export interface UsageGroup {
  readonly term: number;
  /** Reads after all writes so far. False if this node does not accept operations. */
  readLatest(request: ReadRequest, waiter: Waiter): boolean;
}

export class BucketUsage {
  readonly #group: UsageGroup;
  readonly #quotas: QuotaSource;
  readonly #clock: Clock;
  readonly #partOfShard: number;
  readonly #limits: ShardLimits;
  readonly #growth = new WriteGrowth();
  readonly #usages = new Map<number, Usage>();
  /** From this number of entries on, those of buckets that are gone or have a new id are removed. */
  #sweepCount = SWEEP_COUNT_MIN;

  constructor(group: UsageGroup, clock: Clock, { quotas, shardCount, limits }: UsageLimits) {
    this.#group = group;
    this.#quotas = quotas;
    this.#clock = clock;
    this.#partOfShard = shardCount === 1 ? 1 : SLACK / shardCount;
    this.#limits = limits;
  }

  /** The error with which a write to the bucket is refused; null if it is accepted, and then counted. */
  refusal(command: Command): Result | null {
    const { type, bucket, value } = command;
    if (value.end - value.start > this.#limits.valueBytesMax && WHOLE_VALUES.has(type)) return TOO_LARGE;
    if (!this.#quotas.hasQuotas) return null;
    if (this.#quotas.quotaOf(bucket) === null) return null;
    const growth = this.#growth.of(command);
    return growth.isAny ? this.growthRefusal(bucket, growth) : null;
  }

  /** The same for a known growth. */
  growthRefusal(bucket: number, growth: Pick<WriteGrowth, "byteCount" | "keyCount" | "copyCount">): Result | null {
    const quota = this.#quotas.hasQuotas ? this.#quotas.quotaOf(bucket) : null;
    if (quota === null) return null;
    const usage = this.#usageOf(bucket);
    const fullness = this.#fullness(usage, quota);
    if (usage.countedBytes < 0 || fullness.most >= (1 + fullness.counted) / 2) this.#count(bucket, usage);
    if (usage.countedBytes >= 0 && fullness.now >= 1) return FULL;
    usage.sinceBytes += growth.byteCount;
    usage.sinceKeys += growth.keyCount;
    usage.sinceCopies += growth.copyCount;
    usage.underwayBytes += growth.byteCount;
    usage.underwayKeys += growth.keyCount;
    usage.underwayCopies += growth.copyCount;
    return null;
  }

  /** The used fraction of this shard's part, of bytes or keys, whichever is more: as counted, now, and at most. */
  #fullness(usage: Usage, { bytes, keys }: BucketQuota): Fullness {
    const part = this.#partOfShard;
    const share = (used: number, limit: number): number => (limit === 0 ? 0 : used / Math.max(1, limit * part));
    const counted = Math.max(share(usage.countedBytes, bytes), share(usage.countedKeys, keys));
    const nowBytes = usage.countedBytes + usage.sinceBytes;
    const now = Math.max(share(nowBytes, bytes), share(usage.countedKeys + usage.sinceKeys, keys));
    return {
      counted,
      now,
      most: Math.max(now, share(nowBytes + usage.sinceCopies * this.#limits.valueBytesMax, bytes)),
    };
  }

  #usageOf(bucket: number): Usage {
    const { term } = this.#group;
    let usage = this.#usages.get(bucket);
    if (usage === undefined || usage.term !== term) {
      usage = {
        ...{ term, countedBytes: -1, countedKeys: -1, sinceBytes: 0, sinceKeys: 0, sinceCopies: 0 },
        ...{ underwayBytes: 0, underwayKeys: 0, underwayCopies: 0, isCounting: false, pauseUntilMs: 0 },
      };
      if (this.#usages.size >= this.#sweepCount) this.#sweep();
      this.#usages.set(bucket, usage);
    }
    return usage;
  }

  /** The next sweep is due at twice the remaining number, so the cost of a new bucket does not depend on their number. */
  #sweep(): void {
    for (const id of this.#usages.keys()) if (this.#quotas.quotaOf(id) === null) this.#usages.delete(id);
    this.#sweepCount = Math.max(SWEEP_COUNT_MIN, 2 * this.#usages.size);
  }

  #count(bucket: number, usage: Usage): void {
    const startedMs = this.#clock.monotonicMs();
    if (usage.isCounting || startedMs < usage.pauseUntilMs) return;
    usage.isCounting = true;
    const found = { bytes: 0, keys: 0 };
    const end = (): void => {
      usage.isCounting = false;
      const nowMs = this.#clock.monotonicMs();
      usage.pauseUntilMs = nowMs + Math.max(PAUSE_MS, PAUSE_FACTOR * (nowMs - startedMs));
    };
    const take = (result: Result): void => {
      if (result.kind === "error") return end();
      if (result.kind === "page") {
        found.bytes += result.byteCount;
        found.keys += result.matchCount;
        const { next } = result;
        if (next !== null) {
          this.#notePartial(bucket, usage, found);
          const after = next.slice();
          this.#clock.after(PAGE_PAUSE_MS, () => this.#readPage(bucket, usage.term, after, take, end));
          return;
        }
      }
      usage.countedBytes = found.bytes;
      usage.countedKeys = found.keys;
      usage.sinceBytes = usage.underwayBytes;
      usage.sinceKeys = usage.underwayKeys;
      usage.sinceCopies = usage.underwayCopies;
      end();
    };
    // Not within the call that writes. The first page waits for all earlier writes.
    this.#clock.soon(() => {
      usage.underwayBytes = 0;
      usage.underwayKeys = 0;
      usage.underwayCopies = 0;
      this.#readPage(bucket, usage.term, null, take, end);
    });
  }

  /** A first count may never catch up with a fast writer, so a part that fills the quota by itself counts at once. */
  #notePartial(bucket: number, usage: Usage, found: { bytes: number; keys: number }): void {
    const quota = this.#quotas.quotaOf(bucket);
    if (quota === null || usage.countedBytes >= 0) return;
    const partial = { countedBytes: found.bytes, countedKeys: found.keys };
    if (this.#fullness({ ...usage, ...partial }, quota).counted >= 1) Object.assign(usage, partial);
  }

  #readPage(
    bucket: number,
    term: number,
    after: Uint8Array | null,
    take: (result: Result) => void,
    giveUp: () => void,
  ): void {
    const group = this.#group;
    const walk = { type: "page", bucket, after, examineMax: PAGE_KEYS, bytesMax: PAGE_BYTES_MAX } as const;
    const waiter = { resolve: (_tag: number, result: Result) => take(result) };
    if (group.term !== term || !group.readLatest({ ...walk, pattern: null, mode: "count" }, waiter)) giveUp();
  }
}
