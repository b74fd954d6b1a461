/**
 * The read points of a shard: stamps at which reads are possible, so that the versions visible then are kept. A read
 * point is only a stamp and a clock time; it holds no table and no arena. Code that drops versions asks here first: the
 * memtable when a version is overwritten, and a flush or compaction when it begins.
 *
 * A job uses the read points that existed at its start. Later ones are safe: their stamps are not below any version
 * that the job reads, so they need only the newest version of each key, which a job never drops. And what had expired
 * for the job has expired for the read point, whose time is later.
 *
 * Read points are limited in number and age. One that is too old protects nothing any more, and reads through it are
 * refused. They are in memory only, so a restart ends them. The states of deferred reads (reads/read-requests.ts) and
 * of queries (query-moments.ts) have neither limit, because they end with their reads. Shard thread.
 */
import { EnvelopeError } from "../../core/errors.ts";
import { isAbove, laterStamp, type Stamp, stampMs, stampNumber, stampOfNumber } from "../../core/stamp.ts";
import type { Clock } from "../../env/clock.ts";
import { type ByteRange, bytesIn } from "../../record/command-format.ts";
import { byteString } from "../../core/bytes/bytes.ts";

export interface ReadPointLimits {
  readonly snapshotsMax: number;
  /** 0: no limit. */
  readonly snapshotAgeMs: number;
}

/** A readable moment. */
export interface ReadPoint {
  /** Reads see the newest version of each key not above this. */
  readonly stamp: Stamp;
  /** The time for expiry, so that the visible keys do not change later. */
  readonly nowMs: number;
}

export interface HeldReadPoint extends ReadPoint {
  /** Ends the read point; further calls have no effect. */
  release(): void;
}

interface Taken {
  readonly stamp: Stamp;
  readonly nowMs: number;
  readonly takenMs: number;
  readonly late: LateWrites | null;
}

/** The state of one bucket in which a deferred read has arrived. */
export interface ReadState {
  /** The stamp as of which the key and its pages are read; null if the state is lost. */
  stampFor(bucket: number, key: Uint8Array): Stamp | null;
  isKept(): boolean;
  release(): void;
}

/** The deferred reads that have arrived between two writes. */
interface SharedState {
  readonly stamp: Stamp;
  readonly late: LateWrites;
  nowMs: number;
  readCount: number;
}

export class ReadPoints {
  readonly #clock: Clock;
  readonly #limits: ReadPointLimits;
  readonly #changed: () => void;
  /** In the order of their creation, which is that of their stamps. */
  readonly #live: Taken[] = [];
  readonly #states = new Set<SharedState>();
  #newestState: SharedState | null = null;
  /** The number of deferred reads in each bucket. */
  readonly #readCounts = new Map<number, number>();
  #isEnded = false;

  /** `changed` is called when the newest stamp to keep changes. */
  constructor(clock: Clock, limits: ReadPointLimits, changed: () => void) {
    this.#clock = clock;
    this.#limits = limits;
    this.#changed = changed;
  }

  get count(): number {
    this.#endOld();
    return this.#live.length;
  }

  /** Whether `take` would succeed. */
  get hasRoom(): boolean {
    return this.count < this.#limits.snapshotsMax;
  }

  /** Age of the oldest read point in milliseconds; 0 if there is none. */
  get oldestAgeMs(): number {
    this.#endOld();
    const oldest = this.#live[0];
    return oldest === undefined ? 0 : this.#clock.monotonicMs() - oldest.takenMs;
  }

  /** The stamp of the newest read point: overwritten versions may be read at or below it. Null if there is none. */
  get newestStamp(): Stamp | null {
    const stamp = this.#live.at(-1)?.stamp ?? null;
    const state = this.#newestState;
    return state === null ? stamp : laterStamp(stamp ?? state.stamp, state.stamp);
  }

  /** Keeps the present state, whose last stamp is `stamp`, for a read that judges expiry by `nowMs`. */
  keepState(bucket: number, stamp: Stamp, nowMs: number): ReadState {
    const newest = this.#newestState;
    const isSame = newest !== null && this.#states.has(newest) && !isAbove(stamp, newest.stamp) && newest.late.isEmpty;
    const state = isSame ? newest : { stamp, late: new LateWrites(stamp), nowMs, readCount: 0 };
    state.nowMs = Math.min(state.nowMs, nowMs);
    state.readCount += 1;
    this.#states.add(state);
    this.#newestState = state;
    this.#readCounts.set(bucket, (this.#readCounts.get(bucket) ?? 0) + 1);
    if (!isSame) this.#changed();
    return {
      stampFor: (of, key) => (this.#states.has(state) ? state.late.stampFor(of, key) : null),
      isKept: () => this.#states.has(state),
      release: () => this.#releaseState(state, bucket),
    };
  }

  /** Whether a deferred read needs the bucket, even if it has been fenced since. */
  holdsBucket(bucket: number): boolean {
    return this.#readCounts.has(bucket);
  }

  /**
   * A read point at the last applied stamp. `late` is filled while it lasts. Throws OVERLOADED if there are too many.
   */
  take(stamp: Stamp, late: LateWrites | null = null): HeldReadPoint {
    this.#endOld();
    if (this.#live.length >= this.#limits.snapshotsMax) {
      throw new EnvelopeError(
        "OVERLOADED",
        `there are ${this.#live.length} snapshots, as many as snapshotsMax allows: release one and try again`,
      );
    }
    const nowMs = Math.max(this.#clock.wallMs(), stampMs(stamp));
    const taken: Taken = { stamp, nowMs, takenMs: this.#clock.monotonicMs(), late };
    this.#live.push(taken);
    this.#changed();
    return { stamp, nowMs, release: () => this.#release(taken) };
  }

  /** A two-phase commit writes this key. */
  noteCommitted(stamp: Stamp, bucket: number, key: ByteRange): void {
    for (const { late } of this.#live) late?.note(stamp, bucket, bytesIn(key));
    for (const { late } of this.#states) late.note(stamp, bucket, bytesIn(key));
  }

  /** A move brings this key with its old stamp. No deferred read concerns a bucket that is arriving. */
  noteArrived(stamp: Stamp, bucket: number, key: ByteRange): void {
    for (const { late } of this.#live) late?.note(stamp, bucket, bytesIn(key));
  }

  /** The data have been replaced, so no earlier moment is readable any more. */
  end(): void {
    this.#isEnded = true;
    this.#live.length = 0;
    this.#states.clear();
  }

  /** Ends all read points, because only the present state of some keys is known after a repair. */
  forgetPast(): void {
    this.#live.length = 0;
    this.#states.clear();
    this.#changed();
  }

  /** Throws HISTORY_GONE unless everything that was visible at the stamp is still there. */
  check(stamp: Stamp, lastStamp: Stamp): void {
    this.#endOld();
    if (!this.#isEnded && !isAbove(lastStamp, stamp)) return;
    for (const { stamp: live } of this.#live) if (live.high === stamp.high && live.low === stamp.low) return;
    throw new EnvelopeError(
      "HISTORY_GONE",
      "versions of that moment are no longer kept: the snapshot was released or grew older than snapshotAgeMs allows",
    );
  }

  /** The moments whose versions a job beginning now has to keep, in no order. */
  keptStamps(): readonly Stamp[] {
    this.#endOld();
    return [...this.#live, ...this.#states].flatMap(({ stamp, late }) => [stamp, ...(late?.stamps ?? [])]);
  }

  /** Keys that expired at or before this moment are invisible to all readers of the past. */
  get oldestMoment(): number {
    const points = [...this.#live, ...this.#states];
    return points.reduce((oldest, { nowMs }) => Math.min(oldest, nowMs), Number.POSITIVE_INFINITY);
  }

  #releaseState(state: SharedState, bucket: number): void {
    const count = this.#readCounts.get(bucket)! - 1;
    if (count > 0) this.#readCounts.set(bucket, count);
    else this.#readCounts.delete(bucket);
    if (--state.readCount === 0) this.#states.delete(state);
    if (this.#states.size > 0) return;
    this.#newestState = null;
    if (!this.#isEnded) this.#changed();
  }

  #release(taken: Taken): void {
    const position = this.#live.indexOf(taken);
    if (position < 0) return;
    this.#live.splice(position, 1);
    this.#changed();
  }

  #endOld(): void {
    const { snapshotAgeMs } = this.#limits;
    if (snapshotAgeMs === 0 || this.#live.length === 0) return;
    const bornAfter = this.#clock.monotonicMs() - snapshotAgeMs;
    const young = this.#live.findIndex(({ takenMs }) => takenMs > bornAfter);
    if (young === 0) return;
    this.#live.splice(0, young < 0 ? this.#live.length : young);
    this.#changed();
  }
}

/**
 * A two-phase commit writes with the stamp of its decision, which may be below that of a read point taken while its
 * keys were locked. A read point that stands for an index of the log must not show these versions. This lists them: at
 * most one for each key that was locked then. The rows of a move are late too, so a move pauses during a repair.
 */
export class LateWrites {
  readonly #snapshot: Stamp;
  /** The stamp directly before each late commit. */
  readonly #byCommit = new Map<bigint, Stamp>();
  readonly #byKey = new Map<string, Stamp>();

  constructor(snapshot: Stamp) {
    this.#snapshot = snapshot;
  }

  get isEmpty(): boolean {
    return this.#byKey.size === 0;
  }

  /** Further moments whose versions have to be kept. */
  get stamps(): readonly Stamp[] {
    return [...this.#byCommit.values()];
  }

  note(stamp: Stamp, bucket: number, key: Uint8Array): void {
    if (isAbove(stamp, this.#snapshot)) return;
    const commit = stampNumber(stamp);
    const before = this.#byCommit.get(commit) ?? stampOfNumber(commit - 1n);
    this.#byCommit.set(commit, before);
    this.#byKey.getOrInsert(nameOf(bucket, key), before);
  }

  /** The stamp as of which this key is read. */
  stampFor(bucket: number, key: Uint8Array): Stamp {
    return this.#byKey.size === 0 ? this.#snapshot : (this.#byKey.get(nameOf(bucket, key)) ?? this.#snapshot);
  }
}

function nameOf(bucket: number, key: Uint8Array): string {
  return `${bucket}/${byteString(key)}`;
}
