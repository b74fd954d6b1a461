/**
 * Keeps one cache within its equal part of the limit, in a shard that this node leads. It works in rounds. Each asks
 * the shard for the size of the bucket and for the next page of keys, like the hand of a clock. It evicts the keys
 * whose use is older than a threshold. The threshold comes from a sample of the whole bucket, because neighbouring keys
 * are often equally hot. Under `nearestExpiry` the shard selects the keys of the page, and their use does not count.
 *
 *   size    the last report of the shard, which is exact. Only this number causes evictions
 *   since   the growth of the later writes, in which every key counts as new. A write waits unless it fits beside both
 *
 * This node's copy of the settings may be stale. So a round reads its page, then confirms the settings, and only then
 * evicts. An eviction names the stamp from the page, so it spares every write that follows a change of the settings.
 *
 * Other operations wait behind a waiting write, so no wait lasts long. While rounds make no progress, writes pass and
 * the cache exceeds its limit. Far above the limit, writes get half of the room that each round frees.
 *
 * Amounts are compared as a *level*: the share of the limit, by bytes or by keys, whichever is more. Main thread only.
 */
import {
  CACHE_REPORT,
  type CacheReport,
  policyOf,
  SAMPLED_KEY_BYTES,
  STAMP_BYTES,
} from "../../../bridge/cache-read-format.ts";
import { type BucketRef, type Waiter, waiterOf } from "../../../cluster/api/request.ts";
import { Write } from "../../../cluster/api/write.ts";
import type { ShardGroup } from "../../../cluster/group/shard-group.ts";
import { NO_WAITER } from "../../../cluster/reads/read-batch.ts";
import { addTo, type Amount, fullShardText } from "../../../cluster/writes/bucket-usage.ts";
import type { CacheLimit } from "../../../core/bucket-settings.ts";
import { ByteReader } from "../../../core/bytes/byte-reader.ts";
import { EMPTY_BYTES } from "../../../core/bytes/bytes.ts";
import { decodeWhole } from "../../../core/bytes/message-fields.ts";
import { murmur3 } from "../../../core/bytes/murmur3.ts";
import { awaited, run, type Waiting } from "../../../core/waiting.ts";
import type { Clock } from "../../../env/clock.ts";
import { CommandType } from "../../../record/command-format.ts";
import { errorResult, NIL, type Result } from "../../../record/result.ts";
import type { ReadTable } from "./read-table.ts";

/**
 * The free shares of the evictable room: at which eviction begins, at which it ends, and at which it ends after writes
 * have waited. Beyond `most`, a large key stays until a write needs its room.
 */
const FREE = { begin: 0.03, end: 0.06, afterWait: 0.125, most: 0.2 };
/** The share of the keys that are older than the threshold. A smaller one is nearer to LRU, and visits more keys. */
const COLD_SHARE = 0.5;
const PAGE_KEYS = { min: 64, max: 8192 };
/**
 * Writes wait so long for the first count, and for rounds that evict nothing. The end of a lock may be queued behind
 * the write that waits for its keys.
 */
const WAIT_MS = { forCount: 250, forRoom: 1_000, besideLocks: 20 };
const PAUSE_MS = 2;
/**
 * Evicted keys stay in the memtable, where each lap passes them again, and their tombstones enlarge its table. So it is
 * flushed when a cache has evicted as many keys as it holds, and at least so many. The old table is then mostly dead,
 * and is merged with the new one. The two and the output take about three times the quota.
 */
const FLUSH_EVICTIONS_MIN = 4096;
const NOTHING: Readonly<Amount> = { byteCount: 0, keyCount: 0 };

export interface HandHost {
  readonly clock: Clock;
  /** Makes the table at its first use. */
  reads(): ReadTable;
  /** Learns all changes of the bucket's settings that were acknowledged before the call. False if it cannot. */
  refreshSettings(bucket: BucketRef, shard: number): Waiting<boolean>;
  /** Gets the result of each eviction. */
  readonly evictions: Waiter;
  waitCount: number;
}

/** The limit of the whole bucket, the number of its shards, and its durability. */
export type CacheRules = CacheLimit & { readonly width: number; readonly durability: number };

interface HandPlace {
  readonly group: ShardGroup;
  readonly bucket: number;
  /** Gives the hand the settings that are in force, or ends it. False if they cannot be read. */
  refreshRules(): Waiting<boolean>;
}

export class Hand {
  #rules: CacheRules;
  readonly #host: HandHost;
  readonly #group: ShardGroup;
  readonly #bucket: number;
  readonly #refreshRules: HandPlace["refreshRules"];
  /** Null until the shard has counted the bucket. */
  #size: Amount | null = null;
  #pinned = NOTHING;
  #since = { ...NOTHING };
  /** The growth since the present round has asked. */
  #underway = { ...NOTHING };
  /** The part of that which transactions with locks had announced before. */
  #locked = NOTHING;
  /** The changes so far, and those that the last report covers. */
  #changeCount = 1;
  #reportedCount = 0;
  /** The largest write that waits, and since when writes wait without progress. */
  #wanted = NOTHING;
  #waitingSinceMs: number | null = null;
  #hasWaited = false;
  #isOverdue = false;
  /** The level that writes may add although the cache is above its limit. */
  #allowance = 0;
  #from: Uint8Array = EMPTY_BYTES;
  /** The level that the last round has evicted, and the share of its visited keys that were cold. */
  #freed = 0;
  #coldShare = COLD_SHARE;
  #evictedSinceFlush = 0;
  #isEvicting = false;
  #isRunning = false;
  #isEnded = false;

  constructor(host: HandHost, { group, bucket, refreshRules }: HandPlace, rules: CacheRules) {
    this.#host = host;
    this.#group = group;
    this.#bucket = bucket;
    this.#refreshRules = refreshRules;
    this.#rules = rules;
  }

  get rules(): CacheRules {
    return this.#rules;
  }

  set rules(rules: CacheRules) {
    this.#rules = rules;
    this.#changeCount += 1;
  }

  mustWait(growth: Amount): boolean {
    if (this.#fits(growth)) this.#waitingSinceMs = null;
    else if (!this.#isOverdue && !(this.#isCurrent && this.#isBlocked(growth))) {
      if (this.#level(growth) > this.#level(this.#wanted)) this.#wanted = { ...growth };
      this.#waitingSinceMs ??= this.#host.clock.monotonicMs();
      this.#hasWaited ||= this.#size !== null;
      this.#start();
      return true;
    }
    return false;
  }

  /** Returns the error that refuses a write. If it returns null, the write has been counted. */
  admit(growth: Amount): Result | null {
    if (this.#isBlocked(growth) && !this.#fits(growth)) return pinnedError(this.#rules);
    if (this.#allowance > 0) this.#allowance = Math.max(0, this.#allowance - this.#level(growth));
    if (growth.byteCount >= this.#wanted.byteCount) this.#wanted = NOTHING;
    addTo(this.#since, growth);
    addTo(this.#underway, growth);
    this.#changeCount += 1;
    if (this.#size === null || this.#level(this.#size, this.#since) > 1 - FREE.begin) this.#start();
    return null;
  }

  /** The bytes of an average key with its value, as a guess for a copy. */
  get meanBytes(): number {
    return this.#size === null ? 0 : this.#size.byteCount / Math.max(1, this.#size.keyCount);
  }

  /** Called regularly, because some writes grow by more than they announce. */
  tick(): void {
    if (!this.#isCurrent) this.#start();
  }

  end(): void {
    this.#isEnded = true;
    this.#group.readApplied({ ...this.#readOf(0), isLast: true }, 0, NO_WAITER);
  }

  get #isCurrent(): boolean {
    return this.#reportedCount === this.#changeCount;
  }

  /** A write that is larger than the shard's part fits an empty one. */
  #fits(growth: Amount): boolean {
    const size = this.#size;
    const since = this.#since;
    if (growth.byteCount + growth.keyCount === 0) return true;
    if (size === null) return false;
    if (this.#level(size, since, growth) <= 1 || size.keyCount + since.keyCount === 0) return true;
    return this.#level(growth) <= this.#allowance;
  }

  /** Whether the keys that are never evicted leave no room for a write. */
  #isBlocked(growth: Amount): boolean {
    return this.#pinned.keyCount > 0 && this.#level(this.#pinned, growth) > 1;
  }

  #level(a: Amount, b = NOTHING, c = NOTHING): number {
    const { bytes, keys, width } = this.#rules;
    const byBytes = bytes === 0 ? 0 : ((a.byteCount + b.byteCount + c.byteCount) * width) / bytes;
    return Math.max(byBytes, keys === 0 ? 0 : ((a.keyCount + b.keyCount + c.keyCount) * width) / keys);
  }

  /** The level at which this share of the evictable room is free. */
  #mark(free: number): number {
    return 1 - free * Math.max(0, 1 - this.#level(this.#pinned));
  }

  get #endMark(): number {
    return this.#mark(this.#hasWaited ? FREE.afterWait : FREE.end);
  }

  #start(): void {
    if (this.#isRunning) return;
    this.#isRunning = true;
    // The first round begins after the call that writes, so its report covers that write.
    this.#host.clock.soon(() => run(this.#rounds()));
  }

  *#rounds(): Waiting {
    const { clock } = this.#host;
    for (;;) {
      const rules = this.#rules;
      const report = yield* this.#ask();
      if (report === null || (report.keys.length > 0 && !(yield* this.#confirmRules()))) break;
      // The page was chosen by the old rules.
      if (rules !== this.#rules) continue;
      this.#freed = report.isCounted ? this.#evict(report) : 0;
      this.#review(report, this.#freed);
      if (this.#freed > 0) continue;
      if (report.isCounted && !this.#isEvicting) break;
      if (report.next === null || !report.isCounted) yield (resume) => clock.after(PAUSE_MS, resume);
    }
    this.#isRunning = false;
  }

  /** Null if the shard gives no answer. Writes do not wait for a hand that cannot work. */
  *#ask(): Waiting<CacheReport | null> {
    const { admission } = this.#group;
    if (this.#isEnded || admission === null) return null;
    const changeCount = this.#changeCount;
    const read = this.#readOf(this.#pageKeys());
    this.#underway = admission.lockedGrowth(this.#bucket);
    this.#locked = { ...this.#underway };
    const result = yield* awaited<Result>((done) => admission.readLatest(read, waiterOf(done)) || done(NIL));
    this.#isOverdue ||= result.kind !== "bytes";
    if (result.kind !== "bytes" || this.#isEnded) return null;
    const report = decodeWhole(CACHE_REPORT, new Uint8Array(result.bytes))!;
    this.#size = report.isCounted ? report.size : null;
    this.#pinned = report.pinned;
    this.#since = { ...this.#underway };
    // The commit of a lock passes no gate.
    if (this.#locked.keyCount > 0) this.#changeCount += 1;
    this.#reportedCount = changeCount;
    return report;
  }

  /** False if the hand has ended, or if the catalog gives no answer. Then the next tick tries again. */
  *#confirmRules(): Waiting<boolean> {
    const timer = this.#host.clock.after(WAIT_MS.forRoom, () => {
      this.#isOverdue = true;
    });
    const isRead = yield* this.#refreshRules();
    timer.cancel();
    if (!isRead) {
      this.#isOverdue = true;
      this.#changeCount += 1;
    }
    return isRead && !this.#isEnded;
  }

  #readOf(keysMax: number) {
    const policy = policyOf(this.#rules.evict);
    return { type: "cache", bucket: this.#bucket, ...policy, from: this.#from, keysMax, isLast: false } as const;
  }

  /** The keys that the next page needs to free enough room, if all writes since the last report have added keys. */
  #pageKeys(): number {
    const size = this.#size;
    if (size === null) return 0;
    const level = this.#level(size, this.#since, this.#wanted) - this.#freed;
    if (!this.#isEvicting && level <= this.#mark(FREE.begin)) return 0;
    const keyCount = ((size.keyCount + this.#since.keyCount) * (1 - this.#endMark / level)) / this.#coldShare;
    return Math.ceil(Math.min(PAGE_KEYS.max, Math.max(PAGE_KEYS.min, keyCount)));
  }

  /** Decides whether writes continue to wait. `freed` is the level that the round has evicted. */
  #review({ isCounted, size }: CacheReport, freed: number): void {
    const nowMs = this.#host.clock.monotonicMs();
    const hasRoom = isCounted && this.#level(size, this.#since, this.#wanted) <= 1;
    const waitMs = this.#group.locks.any ? WAIT_MS.besideLocks : WAIT_MS.forRoom;
    if (freed > 0 || hasRoom) {
      this.#waitingSinceMs = null;
      this.#isOverdue = false;
    } else this.#isOverdue ||= nowMs - (this.#waitingSinceMs ?? nowMs) >= (isCounted ? waitMs : WAIT_MS.forCount);
    this.#allowance = this.#level(size) - freed > 1 ? freed / 2 : 0;
    if (this.#hasWaited) this.#host.waitCount += 1;
    this.#hasWaited = false;
    // A write that still waits asks again.
    this.#wanted = NOTHING;
  }

  /** Proposes evictions from the page, and moves the hand behind them. Returns the level that they free. */
  #evict({ size, pinned, sample, keys, next }: CacheReport): number {
    const left = { ...size };
    const wanted = { ...this.#wanted };
    if (this.#wanted !== NOTHING) addTo(wanted, this.#locked);
    const endMark = this.#endMark;
    const keptCount = Math.max(pinned.keyCount, this.#wanted === NOTHING ? 1 : 0);
    const isDue = (): boolean => left.keyCount > keptCount && this.#level(left, wanted) > endMark;
    this.#isEvicting = isDue() && (this.#isEvicting || this.#level(left, wanted) > this.#mark(FREE.begin));
    if (!this.#isEvicting || sample.length === 0) return 0;
    const threshold = this.#rules.evict === "nearestExpiry" ? Infinity : thresholdOf(sample, this.#host.reads());
    const page = new PageReader(keys);
    let isHeld = false;
    while (this.#isEvicting && !isHeld && page.next(this.#bucket)) {
      if (this.#host.reads().useOf(page.hash, page.stampHigh, page.stampLow) > threshold) continue;
      const isEarly = this.#level(left, wanted) <= 1;
      if (isEarly && this.#level(left, wanted, page.removal) < this.#mark(FREE.most)) this.#isEvicting = false;
      else {
        const outcome = this.#propose(page);
        isHeld = outcome === "held";
        if (outcome === "proposed") addTo(left, page.removal);
        this.#isEvicting = isDue();
      }
    }
    this.#from = (this.#isEvicting && !isHeld ? (next ?? EMPTY_BYTES) : page.key).slice();
    if (isHeld) this.#isEvicting = false;
    this.#noteEvicted(size.keyCount - left.keyCount, page.count, size.keyCount);
    // The next report has to show the evictions, or else the next tick tries again.
    this.#changeCount += isHeld || left.keyCount < size.keyCount ? 1 : 0;
    return this.#level(size) - this.#level(left);
  }

  #noteEvicted(evictedCount: number, visitedCount: number, heldCount: number): void {
    if (visitedCount > 0) this.#coldShare = Math.max(COLD_SHARE / 4, evictedCount / visitedCount);
    this.#evictedSinceFlush += evictedCount;
    if (this.#evictedSinceFlush < Math.max(FLUSH_EVICTIONS_MIN, heldCount)) return;
    this.#evictedSinceFlush = 0;
    this.#group.maintain("flush", () => undefined);
  }

  /** "held": the group takes no write at present. */
  #propose({ write, hash }: PageReader): "proposed" | "locked" | "held" {
    const { admission, locks } = this.#group;
    write.bucket = this.#bucket;
    write.durability = this.#rules.durability;
    if (admission === null || admission.mustWait(write)) return "held";
    if (!locks.any || !locks.blocks(write, 0))
      return typeof admission.writeOwn(write, this.#host.evictions) === "number" ? "proposed" : "held";
    // A locked key is in use, so the threshold moves on to others.
    this.#host.reads().note(hash, this.#group.newestStamp);
    return "locked";
  }
}

/** Walks the evictable keys of a report without allocating. The fields describe the present key. */
class PageReader {
  /** The keys that were read so far. */
  count = 0;
  hash = 0;
  stampHigh = 0;
  stampLow = 0;
  /** The negative growth of its eviction. */
  readonly removal: Amount = { byteCount: 0, keyCount: -1 };
  /** Its eviction. */
  readonly write: Write;
  readonly #from: ByteReader;
  readonly #key: { bytes: Uint8Array; start: number; end: number };
  readonly #stamp: { bytes: Uint8Array; start: number; end: number };

  constructor(bytes: Uint8Array) {
    this.#from = new ByteReader("PROTOCOL", "a page of a cache").over(bytes);
    this.#key = { bytes, start: 0, end: 0 };
    this.#stamp = { bytes, start: 0, end: 0 };
    this.write = new Write().set(CommandType.evict, this.#key, this.#stamp);
  }

  get key(): Uint8Array {
    return this.#key.bytes.subarray(this.#key.start, this.#key.end);
  }

  next(bucket: number): boolean {
    const from = this.#from;
    const key = this.#key;
    if (from.remaining === 0) return false;
    this.count += 1;
    key.start = from.skip(from.u32());
    key.end = from.offset;
    this.#stamp.start = key.end;
    this.#stamp.end = key.end + STAMP_BYTES;
    this.stampHigh = from.u32();
    this.stampLow = from.u32();
    this.removal.byteCount = key.start - key.end - from.u32();
    this.hash = murmur3(key.bytes, key.start, key.end, bucket);
    return true;
  }
}

function pinnedError(rules: CacheRules): Result {
  const rest = rules.width === 1 ? "; delete some, or raise its limit" : `, ${fullShardText(rules, 1)}`;
  return errorResult("QUOTA_EXCEEDED", `the cache is full of keys without an expiry, which it does not evict${rest}`);
}

/** The use up to which keys are evicted. */
function thresholdOf(sample: Uint8Array, reads: ReadTable): number {
  const from = new ByteReader("PROTOCOL", "a sample of a cache").over(sample);
  const uses = new Float64Array(sample.length / SAMPLED_KEY_BYTES);
  for (let i = 0; i < uses.length; i++) uses[i] = reads.useOf(from.u32(), from.u32(), from.u32());
  return uses.sort()[Math.floor(COLD_SHARE * uses.length)]!;
}
