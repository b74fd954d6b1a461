/**
 * The size of buckets with a quota in one shard, as estimated by its leader, and the refusal of writes beyond the
 * quota. Writes are refused before they are proposed, so that applying them gives the same result on all replicas.
 *
 *   counted   the result of an iteration over the bucket, a page at a time, with pauses
 *   since     everything written since that iteration began, counted as growth (write-growth.ts), without deletions
 *
 * The sum is never below the real size. A copy waits until the length of its source has been read (key-lengths.ts). The
 * bucket is counted again when half of the distance to the limit may have been used. Overwrites raise the sum but not
 * the size. So if only the sum refuses a write, it waits briefly for a new count, as writes do for a leader's first
 * one. If the count takes longer, they are judged by what is known so far. For a bucket that fits one page they always
 * wait for the count, because only a busy machine makes that slow.
 *
 * The quota applies to the whole bucket. If it is spread, each shard may hold an equal part and a quarter more, because
 * keys are not spread evenly. A write that begins below the limit is still refused if it would end above that quarter,
 * unless a single value takes the shard there from below its equal part.
 *
 * Values longer than the limit in the shard's log are refused here too. Main thread only.
 */
import type { ReadRequest } from "../../bridge/shard-protocol.ts";
import { showBytes, showCount } from "../../core/text/quantities.ts";
import type { Clock } from "../../env/clock.ts";
import { plainCommands } from "../../keys/command-keys.ts";
import { writeRow } from "../../keys/command-table.ts";
import type { WriteRow } from "../../keys/command.ts";
import { bytesIn, type Command, CommandType } from "../../record/command-format.ts";
import { type Done, errorResult, type Result } from "../../record/result.ts";
import type { LockedKey } from "../../record/system/commit-lists-format.ts";
import { type BucketQuota, type Waiter, waiterOf } from "../api/request.ts";
import { ConsumerAllowance, groupReadsIn } from "./group-reads.ts";
import { KeyLengths, type LengthReader, type SizedGrowth } from "./key-lengths.ts";
import type { ShardLimits } from "../members/log-limits.ts";
import { type Growth, WriteGrowth } from "./write-growth.ts";

const PAGE_KEYS = 512;
const PAGE_BYTES_MAX = 256 * 1024;
const PAGE_PAUSE_MS = 1;
/** Two counts are so many times the duration of the first apart, and at least PAUSE_MS unless writes wait. */
const PAUSE_MS = 1_000;
const PAUSE_FACTOR = 4;
const COUNT_WAIT_MS = 250;
const SLACK = 1.25;
const NOTHING: Readonly<Amount> = { byteCount: 0, keyCount: 0 };
const SWEEP_COUNT_MIN = 64;
const FULL: Result = errorResult("QUOTA_EXCEEDED", "the bucket has used up its quota; delete something, or raise it");

/** The node that received a value may permit longer ones than the cluster, and applying a put never refuses it. */
const TOO_LARGE: Result = errorResult("TOO_LARGE", "the value is longer than the cluster takes: see valueBytesMax");
const WHOLE_VALUES: ReadonlySet<WriteRow["growth"] | undefined> = new Set(["sets", "maySet", "appends"] as const);

/** The part of the catalog that quotas use. */
export interface QuotaSource {
  /** Whether any bucket has a quota of bytes or keys. */
  readonly hasQuotas: boolean;
  /** The quota of the bucket with this id, or null. */
  quotaOf(bucket: number): BucketQuota | null;
}

/** `byteCount` counts the bytes of keys and values. */
export interface Amount {
  byteCount: number;
  keyCount: number;
}

interface Usage {
  /** The term of the count: a node that leads again counts again. */
  readonly term: number;
  /** The result of the last count. Until the first count is complete, its partial result. */
  counted: Amount;
  isCounted: boolean;
  /** When the last complete count began. */
  countedMs: number;
  /** The growth since the last complete count began. */
  since: Amount;
  /** The growth since the current count began. */
  underway: Amount;
  isCounting: boolean;
  /** The earliest time of the next count, and of one for which writes wait. */
  pauseUntilMs: number;
  restUntilMs: number;
  /** Writes wait for a count until then; null if none has waited since the last write was admitted. */
  countDeadlineMs: number | null;
  /** Whether the last count needed one page only. */
  isSmall: boolean;
  /** Writes to a small bucket wait until a count has ended that began at this time or later. */
  countOwedSinceMs: number | null;
  readonly lengths: KeyLengths;
  /** Null unless a group is read while the bucket is full. */
  consumers: ConsumerAllowance | null;
}

/** A key of a commit, with the most bytes that it adds. */
export type GrowingKey = Pick<LockedKey, "bucket" | "key" | "addedBytes">;

type Size = Pick<Usage, "counted" | "since">;

/** Whether a bucket of this size refuses a write. */
type Verdict = (size: Size, quota: BucketQuota) => boolean;

interface LimitedGrowth {
  readonly bucket: number;
  readonly usage: Usage;
  readonly quota: BucketQuota;
  readonly growth: Growth;
}

export interface UsageLimits {
  readonly quotas: QuotaSource;
  readonly limits: ShardLimits;
}

/** The part of a group that quotas use. */
export interface UsageGroup {
  readonly term: number;
  /** Reads after all writes so far. False if this node does not accept operations. */
  readLatest(request: ReadRequest, waiter: Waiter): boolean;
  /** The growth that the transactions with locks may still cause in a bucket. */
  lockedGrowth(bucket: number): Amount;
}

export class BucketUsage {
  readonly #group: UsageGroup;
  readonly #quotas: QuotaSource;
  readonly #clock: Clock;
  readonly #limits: ShardLimits;
  readonly #growth = new WriteGrowth();
  readonly #usages = new Map<number, Usage>();
  /** At this number of entries, those of buckets that are gone or have a new id are removed. */
  #sweepCount = SWEEP_COUNT_MIN;

  constructor(group: UsageGroup, clock: Clock, { quotas, limits }: UsageLimits) {
    this.#group = group;
    this.#quotas = quotas;
    this.#clock = clock;
    this.#limits = limits;
  }

  get hasQuotas(): boolean {
    return this.#quotas.hasQuotas;
  }

  /** Whether a write has to wait, because the size of its bucket or of its keys is still being read. */
  mustWait(command: Command): boolean {
    const quota = this.#quotas.quotaOf(command.bucket);
    if (quota === null) return false;
    if (!this.#growth.of(command).isAny) return groupReadsIn(command).length > 0 && this.#awaitsCount(command.bucket);
    const usage = this.#usageOf(command.bucket);
    if (this.#isFull(usage, quota)) return usage.isCounted && this.#awaitsCount(command.bucket);
    const hasCopies = this.#growth.copyCount > 0 && quota.bytes > 0;
    const lacksSources = hasCopies && !usage.lengths.hasAll(command, false);
    if (this.#awaitsCount(command.bucket) || lacksSources) return true;
    const growth = hasCopies ? usage.lengths.growthOf(command, false).gross : this.#growth;
    if (!this.#overshoots(usage, quota, growth)) return false;
    if (!usage.lengths.hasAll(command, true)) return true;
    const { net } = usage.lengths.growthOf(command, false);
    return this.#awaitsCount(command.bucket, (size) => this.#overshoots(size, quota, net));
  }

  /** As `mustWait`, for the keys that a two-phase commit locks, or that a command with sections writes. */
  lockMustWait(keys: readonly GrowingKey[]): boolean {
    return [...growthsOf(keys)].some(([bucket, growth]) =>
      this.#awaitsCount(bucket, (size, quota) => this.#refusesLock(size, quota, growth)),
    );
  }

  /** Whether a write waits for a count: the first one, or one that may show that the bucket has room for it. */
  #awaitsCount(bucket: number, refuses: Verdict = (size, quota) => this.#isFull(size, quota)): boolean {
    const quota = this.#quotas.quotaOf(bucket);
    if (quota === null) return false;
    const usage = this.#usageOf(bucket);
    const nowMs = this.#clock.monotonicMs();
    if (usage.isCounted) {
      if (!refuses(usage, quota) || refuses({ counted: usage.counted, since: NOTHING }, quota)) return false;
      usage.pauseUntilMs = usage.restUntilMs;
    }
    if (usage.countDeadlineMs === null) {
      usage.countDeadlineMs = nowMs + COUNT_WAIT_MS;
      if (usage.isSmall) usage.countOwedSinceMs = nowMs;
    }
    this.#count(bucket, usage);
    return nowMs < usage.countDeadlineMs || usage.countOwedSinceMs !== null;
  }

  /** Returns the error that refuses a write. If it returns null, the write is accepted and has been counted. */
  refusal(command: Command): Result | null {
    const { type, bucket, value } = command;
    if (value.end - value.start > this.#limits.valueBytesMax && WHOLE_VALUES.has(writeRow(type)?.growth))
      return TOO_LARGE;
    const quota = this.#quotas.hasQuotas ? this.#quotas.quotaOf(bucket) : null;
    if (quota === null) return null;
    if (type !== CommandType.put && quota.bytes > 0 && !this.#admitsGroupReads(command, quota)) return fullError(quota);
    if (!this.#growth.of(command).isAny) return null;
    const growth = this.#growth;
    const { lengths } = this.#usageOf(bucket);
    if (!lengths.sweep() && growth.copyCount === 0) return this.#admit(bucket, quota, { gross: growth, net: growth });
    const refusal = this.#admit(bucket, quota, lengths.growthOf(command, false));
    if (refusal === null) lengths.growthOf(command, true);
    return refusal;
  }

  /** As `refusal`, for the same keys as `lockMustWait`. If one is refused, none is counted. */
  lockRefusal(keys: readonly GrowingKey[]): Result | null {
    const limited = this.#limitedBy(keys);
    for (const { bucket, usage, quota, growth } of limited)
      if (this.#refusesLock(usage, quota, growth)) return this.#refuse(bucket, usage, quota);
    for (const { bucket, usage, quota, growth } of limited) {
      for (const one of keys)
        if (one.bucket === bucket && one.addedBytes > 0) usage.lengths.lengthen(one.key, one.addedBytes);
      this.#accept(bucket, usage, quota, growth);
    }
    return null;
  }

  /**
   * Returns the function that takes back the growth of a commit that ends without writes. A count that begins after
   * this call has new amounts, which that function leaves alone.
   */
  refundOf(keys: readonly GrowingKey[]): () => void {
    const charges = this.#limitedBy(keys).flatMap(({ usage, growth }) =>
      [usage.since, usage.underway].map((amount) => ({ amount, growth })),
    );
    return () => {
      // The lock of an earlier leader is missing from these amounts until a count includes it.
      for (const { amount, growth } of charges) {
        amount.byteCount = Math.max(0, amount.byteCount - growth.byteCount);
        amount.keyCount = Math.max(0, amount.keyCount - growth.keyCount);
      }
    };
  }

  /** The keys of these sections in buckets with a quota, as a two-phase commit would announce them. */
  growingKeys(sections: readonly Command[]): readonly GrowingKey[] {
    const keys: GrowingKey[] = [];
    for (const section of this.#quotas.hasQuotas ? sections : []) {
      const { bucket } = section;
      if (this.#quotas.quotaOf(bucket) === null) continue;
      for (const one of plainCommands(section))
        keys.push({ bucket, key: bytesIn(one.key), addedBytes: this.#growth.of(one).byteCount });
    }
    return keys;
  }

  #limitedBy(keys: readonly GrowingKey[]): readonly LimitedGrowth[] {
    if (!this.#quotas.hasQuotas) return [];
    return [...growthsOf(keys)].flatMap(([bucket, growth]) => {
      const quota = this.#quotas.quotaOf(bucket);
      return quota === null ? [] : { bucket, usage: this.#usageOf(bucket), quota, growth };
    });
  }

  /** What may certainly be added before the bucket is full in this shard. Null if its size is unknown. */
  roomOf(bucket: number): Amount | null {
    const quota = this.#quotas.quotaOf(bucket);
    const usage = this.#usages.get(bucket);
    if (quota === null || usage?.isCounted !== true || usage.term !== this.#group.term) return null;
    const left = (limit: number, unit: keyof Amount): number =>
      limit === 0 ? Infinity : (limit * this.#partsMax(quota)) / quota.width - usage.counted[unit] - usage.since[unit];
    return { byteCount: left(quota.bytes, "byteCount"), keyCount: left(quota.keys, "keyCount") };
  }

  /** Whether the estimate has reached this share of a quota, or is unknown. */
  mayHaveUsed(bucket: number, share: number): boolean {
    const quota = this.#quotas.quotaOf(bucket);
    if (quota === null) return false;
    const { isCounted, counted, since } = this.#usageOf(bucket);
    return !isCounted || this.#parts(quota, counted, since) >= share;
  }

  /** Whether a count that began after `sinceMs` has found this share used. Until one has ended, it asks for one. */
  hasUsed(bucket: number, share: number, sinceMs: number): boolean | "counting" {
    const quota = this.#quotas.quotaOf(bucket);
    if (quota === null) return false;
    const usage = this.#usageOf(bucket);
    if (usage.countedMs >= sinceMs) return this.#parts(quota, usage.counted, NOTHING) >= share;
    usage.pauseUntilMs = usage.restUntilMs;
    this.#count(bucket, usage);
    return "counting";
  }

  /** Adds the bytes of a write that no quota refuses to the estimate. */
  noteGrowth(bucket: number, byteCount: number): void {
    const usage = this.#usages.get(bucket);
    if (usage !== undefined) for (const amount of [usage.since, usage.underway]) amount.byteCount += byteCount;
  }

  #admitsGroupReads(command: Command, quota: BucketQuota): boolean {
    for (const read of groupReadsIn(command)) {
      const usage = this.#usageOf(command.bucket);
      // Only a count finds the pending entries.
      this.#count(command.bucket, usage);
      usage.consumers = this.#isFull(usage, quota) ? (usage.consumers ?? new ConsumerAllowance()) : null;
      if (usage.consumers?.admits(read, quota.bytes) === false) return false;
      usage.since.byteCount += read.byteCount;
      usage.underway.byteCount += read.byteCount;
    }
    return true;
  }

  #admit(bucket: number, quota: BucketQuota, { gross, net }: SizedGrowth): Result | null {
    const usage = this.#usageOf(bucket);
    if (this.#isFull(usage, quota) || this.#overshoots(usage, quota, net)) return this.#refuse(bucket, usage, quota);
    this.#accept(bucket, usage, quota, gross);
    return null;
  }

  #refuse(bucket: number, usage: Usage, quota: BucketQuota): Result {
    this.#count(bucket, usage);
    return fullError(quota);
  }

  #accept(bucket: number, usage: Usage, quota: BucketQuota, growth: Amount): void {
    const halfway = (this.#partsMax(quota) + this.#parts(quota, usage.counted, NOTHING)) / 2;
    if (!usage.isCounted || this.#parts(quota, usage.counted, usage.since) >= halfway) this.#count(bucket, usage);
    if (usage.isCounted) usage.countDeadlineMs = null;
    addTo(usage.since, growth);
    addTo(usage.underway, growth);
  }

  /** The limit of this shard, in equal parts. */
  #partsMax({ width }: BucketQuota): number {
    return width === 1 ? 1 : SLACK;
  }

  #isFull({ counted, since }: Size, quota: BucketQuota): boolean {
    return this.#parts(quota, counted, since) >= this.#partsMax(quota);
  }

  /** The keys of a lock are judged like single writes, so the bucket must not be full before the last one. */
  #refusesLock(size: Size, quota: BucketQuota, growth: Growth): boolean {
    const since = { byteCount: growth.byteCount - growth.largestBytes, keyCount: growth.keyCount - 1 };
    addTo(since, size.since);
    return this.#isFull({ counted: size.counted, since }, quota) || this.#overshoots(size, quota, growth);
  }

  #overshoots({ counted, since }: Size, quota: BucketQuota, growth: Growth): boolean {
    const after = { byteCount: since.byteCount + growth.byteCount, keyCount: since.keyCount + growth.keyCount };
    if (this.#parts(quota, counted, after) <= SLACK) return false;
    const beforeLast = { byteCount: after.byteCount - growth.largestBytes, keyCount: after.keyCount - 1 };
    return this.#parts(quota, counted, beforeLast) >= 1;
  }

  #parts(quota: BucketQuota, one: Amount, other: Amount): number {
    return partsOf(quota, one.byteCount + other.byteCount, one.keyCount + other.keyCount);
  }

  #usageOf(bucket: number): Usage {
    const { term } = this.#group;
    let usage = this.#usages.get(bucket);
    if (usage === undefined || usage.term !== term) {
      const read: LengthReader = (key, done) =>
        this.#group.readLatest({ type: "get", bucket, key, metadataOnly: true }, waiterOf(done));
      usage = {
        ...{ term, counted: { ...NOTHING }, since: { ...NOTHING }, underway: { ...NOTHING } },
        ...{ isCounted: false, isCounting: false, pauseUntilMs: 0, restUntilMs: 0, consumers: null },
        countedMs: -Infinity,
        countDeadlineMs: this.#clock.monotonicMs() + COUNT_WAIT_MS,
        isSmall: false,
        countOwedSinceMs: null,
        lengths: new KeyLengths(read, this.#clock, () => this.#limits.valueBytesMax),
      };
      if (this.#usages.size >= this.#sweepCount) this.#sweep();
      this.#usages.set(bucket, usage);
    }
    return usage;
  }

  /** The next sweep is due at twice the remaining number, so each new bucket costs constant time. */
  #sweep(): void {
    for (const id of this.#usages.keys()) if (this.#quotas.quotaOf(id) === null) this.#usages.delete(id);
    this.#sweepCount = Math.max(SWEEP_COUNT_MIN, 2 * this.#usages.size);
  }

  #count(bucket: number, usage: Usage): void {
    const startedMs = this.#clock.monotonicMs();
    if (usage.isCounting || startedMs < usage.pauseUntilMs) return;
    usage.isCounting = true;
    const found = { ...NOTHING };
    let pageCount = 0;
    const end = (): void => {
      usage.isCounting = false;
      if (startedMs >= (usage.countOwedSinceMs ?? 0)) usage.countOwedSinceMs = null;
      const nowMs = this.#clock.monotonicMs();
      const restMs = PAUSE_FACTOR * (nowMs - startedMs);
      // Writes to a small bucket wait through the rest as well.
      usage.restUntilMs = nowMs + (usage.isSmall ? Math.min(restMs, COUNT_WAIT_MS) : restMs);
      usage.pauseUntilMs = Math.max(nowMs + PAUSE_MS, usage.restUntilMs);
    };
    const take = (result: Result): void => {
      if (result.kind === "error") return end();
      if (result.kind === "page") {
        pageCount += 1;
        addTo(found, { byteCount: result.byteCount, keyCount: result.matchCount });
        const { next } = result;
        if (next !== null) {
          usage.isSmall = false;
          usage.countOwedSinceMs = null;
          // A first count may never catch up with a fast writer.
          if (!usage.isCounted) usage.counted = found;
          const after = next.slice();
          this.#clock.after(PAGE_PAUSE_MS, () => this.#readPage(bucket, usage.term, after, take, end));
          return;
        }
      }
      usage.counted = found;
      usage.isCounted = true;
      usage.countedMs = startedMs;
      usage.isSmall = pageCount <= 1;
      usage.since = { ...usage.underway };
      end();
    };
    // The count starts after the call that writes. Its first page waits for all earlier writes.
    this.#clock.soon(() => {
      usage.underway = this.#group.lockedGrowth(bucket);
      this.#readPage(bucket, usage.term, null, take, end);
    });
  }

  #readPage(bucket: number, term: number, after: Uint8Array | null, take: Done, giveUp: () => void): void {
    const group = this.#group;
    const walk = { type: "page", bucket, after, examineMax: PAGE_KEYS, bytesMax: PAGE_BYTES_MAX } as const;
    if (group.term !== term || !group.readLatest({ ...walk, pattern: null, mode: "count" }, waiterOf(take))) giveUp();
  }
}

/** The growth that locked keys announce, by the id of their bucket. `largestBytes` is the growth of the last key. */
export function growthsOf(keys: readonly GrowingKey[]): ReadonlyMap<number, Growth> {
  const growths = new Map<number, Growth>();
  for (const { bucket, addedBytes } of keys) {
    if (addedBytes === 0) continue;
    const { byteCount, keyCount } = growths.get(bucket) ?? NOTHING;
    growths.set(bucket, { byteCount: byteCount + addedBytes, keyCount: keyCount + 1, largestBytes: addedBytes });
  }
  return growths;
}

function fullError(quota: BucketQuota): Result {
  if (quota.width === 1) return FULL;
  return errorResult("QUOTA_EXCEEDED", `the bucket has used up its quota ${fullShardText(quota, SLACK)}`);
}

/** Ends a sentence which says that a spread bucket is full. A shard may hold `partsMax` equal parts. */
export function fullShardText({ bytes, keys, width }: BucketQuota, partsMax: number): string {
  const partOf = (limit: number): number => Math.ceil((limit * partsMax) / width);
  const parts = [bytes > 0 ? showBytes(partOf(bytes)) : [], keys > 0 ? showCount(partOf(keys), "key") : []].flat();
  const remedy = "delete something, raise the limit, or move the bucket into one shard";
  return `in one shard, and each of its ${width} shards may hold ${parts.join(" and ")}; ${remedy}`;
}

export function addTo(amount: Amount, { byteCount, keyCount }: Readonly<Amount>): void {
  amount.byteCount += byteCount;
  amount.keyCount += keyCount;
}

/** Whether one shard of a spread bucket has more than it may. */
export function exceedsShare(quota: BucketQuota, { byteCount, keyCount }: Amount): boolean {
  return partsOf(quota, byteCount, keyCount) > SLACK;
}

/** An amount in equal parts of the quota: of bytes or of keys, whichever is more. */
function partsOf({ bytes, keys, width }: BucketQuota, byteCount: number, keyCount: number): number {
  const parts = (used: number, limit: number): number => (limit === 0 ? 0 : (used * width) / limit);
  return Math.max(parts(byteCount, bytes), parts(keyCount, keys));
}
