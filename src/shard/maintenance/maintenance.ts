/**
 * Schedules the flushes and compactions of a shard, in bounded steps between turns whose size follows the writes
 * (pace.ts). Flushes come first, because writers wait for their arenas. During a flush, compaction does only the work
 * that its debt requires.
 *
 * Jobs drop versions by the stamp and fences of the flushed position, not of the last applied entry. After a crash the
 * log is replayed from there, and each command must find the same state as the first time.
 *
 * A full disk aborts a job, which is tried again later. Only a flush without room stops writes. A damaged table aborts
 * the compaction that reads it, and later ones skip it. Any other failure ends the shard. Shard thread.
 */
import { noteStored } from "../../core/bytes/allocation.ts";
import { isDiskFull } from "../../core/errors.ts";
import type { LogPosition } from "../../core/ids.ts";
import { isAbove, stampMilliseconds, stampOf } from "../../core/stamp.ts";
import type { SharedState } from "../../engine/memtable/shared-state.ts";
import type { Clock } from "../../env/clock.ts";
import type { Logger } from "../../env/environment.ts";
import { errorResult, OK, type Result } from "../../record/result.ts";
import type { VersionCursor } from "../../record/version.ts";
import { type DropRule, dropRule, type FrozenRule } from "../../engine/lsm/compaction/job.ts";
import type { FlushedPosition } from "../../engine/manifest-format.ts";
import type { RewriteJob } from "../../engine/lsm/compaction/rewrite-job.ts";
import type { ValueLocator } from "../../engine/lsm/compaction/separating-cursor.ts";
import type { Tree } from "../../engine/lsm/tree.ts";
import { Compactions } from "./compactions.ts";
import type { Compactors } from "./compactors.ts";
import type { Fences } from "../store/fences.ts";
import { type MaintenanceEvents, type Progress, runHere, type RunningJob } from "./running-job.ts";
import { compactionRatio, flushRatio, Instalments, type Pressure, writeDelayMicros } from "./pace.ts";
import { keepingRule } from "../store/keeping-rule.ts";
import type { ShardEnvironment, ShardOptions } from "../shard-options.ts";
import type { VersionStore } from "../store/version-store.ts";
import { Reclaimer } from "./reclaimer.ts";

const DISK_FULL_RETRY_MS = 1000;
const DISK_FULL_WARNING_MS = 60_000;
/** Steps of a flush that the writer waits for, before requests have their turn. */
const STALLED_STEPS = 64;
/** A memtable filled to this part is nearly full: long versions wait unless another one is free. */
const FULL_SHARE = 0.75;
/** A fence frees space only when it is in a table, so it is flushed early if its bucket has this much in tables. */
const FENCED_BYTES_MIN = 1024 * 1024;
const FREEING_AGE_MS = 1_000;
/** Linking a node of a memtable takes about as long as flushing this many bytes. */
const LINK_BYTES = 16;
/** Versions take up to this many times their bytes in the log, unless their commands also write entries or pages. */
const USUAL_GROWTH_MAX = 4;
/**
 * Dead bytes are no debt that slows writers, but they must go under load too. So a merge gets so many bytes of work for
 * each written byte. So does a flush beside it, which holds the replaced tables.
 */
const MERGE_RATIO = 8;
/** A stop begins only compactions that a slow machine finishes in time, at this much work in a millisecond. */
const STOP_WORK_BYTES_PER_MS = 100 * 1024;
/** How often a job that is carried out elsewhere is looked at. */
const ELSEWHERE_POLL_MS = 2;
/** A stop flushes a memtable with more than this, or with more log behind it. Less is not worth a table. */
const STOP_MEMTABLE_BYTES = 256 * 1024;
const STOP_LOG_BYTES = 1024 * 1024;

const QUARANTINED = errorResult("CORRUPTION", "a damaged table is quarantined, so not everything can be compacted");

export type MaintenanceLimits = Pick<
  ShardOptions,
  "memtableAgeMs" | "replayBytesMax" | "stepBytes" | "debtBytesMax" | "tree" | "isReadOnly"
>;

interface FrozenArena {
  readonly arena: number;
  /** Approximate bytes of its versions. */
  readonly byteCount: number;
  readonly position: FlushedPosition;
  /** The number of fences that had been applied when the memtable was frozen. */
  readonly fenceCount: number;
}

interface Request {
  /** Called once: it has been carried out, or refused. */
  readonly done: (result: Result) => void;
  readonly isCompaction: boolean;
  /** The last arena that has to be in tables; null until the active one has been frozen for this request. */
  throughArena: number | null;
  isCompacted: boolean;
}

export class Maintenance {
  readonly reclaimer: Reclaimer;
  readonly #store: VersionStore;
  readonly #tree: Tree;
  readonly #state: SharedState;
  readonly #fences: Fences;
  readonly #clock: Clock;
  readonly #log: Logger;
  #compactors: Compactors | null;
  readonly #events: MaintenanceEvents;
  readonly #ageMs: number;
  readonly #stepBytes: number;
  /** Oldest first. */
  readonly #frozen: FrozenArena[] = [];
  readonly #requests: Request[] = [];
  #flush: RunningJob | null = null;
  /** An arena whose tables were too many for a compactor: a table repeats a key among its kept versions. */
  #outgrownArena = 0;
  /** Fenced buckets whose space cannot be freed before a pinned moment ends. */
  readonly #unnotedFences: number[] = [];
  /** The bytes in tables of the buckets that the active memtable fences, for these counts of fences and layouts. */
  #fenced = { byteCount: 0, fenceCount: 0, publishCount: -1 };
  readonly #compactions: Compactions;
  /**
   * How far the log has been written, and had been when the active memtable began: a restart reads what lies between.
   */
  #logPosition = 0;
  #activeFrom = 0;
  readonly #replayBytesMax: number;
  /** When the first version came into the active memtable; null while it is empty. */
  #activeSinceMs: number | null = null;
  #retryAtMs = 0;
  #warnAtMs = 0;
  /** The flush that was last tried found no room. */
  #isFlushStuck = false;
  readonly #debtBytesMax: number;
  readonly #level0Tables: number;
  readonly #hasHotKeys: boolean;
  readonly #isReadOnly: boolean;
  readonly #flushWork: Instalments;
  readonly #compactionWork: Instalments;
  /** The bytes of the memtables frozen since the last `noteWritten`, less those that the active one had then. */
  #grownBytes = 0;
  /** Times the writer had to wait for a flush. */
  #stallCount = 0;
  #isStalled = false;

  constructor(
    { store, fences }: { readonly store: VersionStore; readonly fences: Fences },
    state: SharedState,
    env: ShardEnvironment,
    limits: MaintenanceLimits,
    events: MaintenanceEvents,
  ) {
    this.#store = store;
    this.#tree = store.tree;
    this.#state = state;
    this.#fences = fences;
    this.#clock = env.clock;
    this.#log = env.log;
    this.#compactors = env.compactors ?? null;
    this.#compactions = new Compactions(store.tree, env);
    this.#ageMs = limits.memtableAgeMs;
    this.#replayBytesMax = limits.replayBytesMax;
    this.#stepBytes = limits.stepBytes;
    this.#flushWork = new Instalments(limits.stepBytes);
    this.#compactionWork = new Instalments(limits.stepBytes);
    this.#debtBytesMax = limits.debtBytesMax;
    this.#level0Tables = limits.tree.level0Tables;
    this.#hasHotKeys = (limits.tree.values?.hotKeyBytes ?? 0) > 0;
    this.#isReadOnly = limits.isReadOnly === true;
    this.#events = events;
    this.reclaimer = new Reclaimer({ store, fences, state, clock: env.clock, events, rule: () => this.dropRule() });
  }

  /** Whether a flush was stopped by a full disk and waits. */
  get isDiskFull(): boolean {
    return this.#retryAtMs > 0 && this.#retryAtMs > this.#clock.monotonicMs();
  }

  /** Whether a flush waits for disk space. New writes may then find no free arena. */
  get isFlushStuck(): boolean {
    return this.#isFlushStuck;
  }

  /**
   * Notes how many bytes have been applied, those of long versions apart, and how far the log has been written, padding
   * included.
   */
  noteWritten(shortBytes: number, longBytes: number, logPosition: LogPosition): void {
    this.reclaimer.noteWritten(shortBytes + longBytes);
    this.#flushWork.written(shortBytes, longBytes);
    this.#compactionWork.written(shortBytes, longBytes + this.#takeDerivedBytes(shortBytes, longBytes));
    // Main must know it before it hears that these have been applied.
    if (longBytes > 0) this.#state.setCatchingUp(this.#isBehind);
    const { active, arenas } = this.#store;
    if (active.bytesUsed > active.bytesMax * FULL_SHARE) this.#state.noteNearlyFull(arenas.activeArena);
    if (this.#logPosition === 0) this.#activeFrom = logPosition;
    this.#logPosition = logPosition;
    if (this.#activeSinceMs === null && this.#store.active.entryCount > 0) {
      this.#activeSinceMs = this.#clock.monotonicMs();
    }
  }

  /**
   * A short command may fill many memtables with index entries. If only its bytes in the log were counted, compaction
   * would hardly run, and tables would gather without limit, each with its filter in memory. The entries count like
   * long versions: their writers wait before they are proposed, and the commands behind them are not delayed.
   */
  #takeDerivedBytes(shortBytes: number, longBytes: number): number {
    const { bytesUsed } = this.#store.active;
    const grownBytes = this.#grownBytes + bytesUsed;
    this.#grownBytes = -bytesUsed;
    return Math.max(0, grownBytes - longBytes - USUAL_GROWTH_MAX * shortBytes);
  }

  /** Milliseconds until a step has something to do that is not known now: age, dead bytes, or a full disk. */
  get dueInMs(): number {
    if (this.#flush?.isElsewhere === true || this.#compactions.isElsewhere) return ELSEWHERE_POLL_MS;
    const nowMs = this.#clock.monotonicMs();
    if (this.#retryAtMs > nowMs) return this.#retryAtMs - nowMs;
    const dueAtMs = this.#isReadOnly ? this.#ageAtMs : Math.min(this.#ageAtMs, this.reclaimer.dueAtMs);
    return Math.min(Math.max(0, dueAtMs - nowMs), this.#compactions.dueInMs);
  }

  /** When the active memtable is due by age: never while it is empty, or when age does not count. */
  get #ageAtMs(): number {
    if (this.#activeSinceMs === null || this.#ageMs === 0) return Number.POSITIVE_INFINITY;
    const freesMuch = this.#fenced.byteCount >= FENCED_BYTES_MIN;
    return this.#activeSinceMs + (freesMuch ? Math.min(FREEING_AGE_MS, this.#ageMs) : this.#ageMs);
  }

  /** `done` is called when it has been carried out, or refused. */
  request(what: "flush" | "compact", done: (result: Result) => void): void {
    this.#requests.push({ done, isCompaction: what === "compact", throughArena: null, isCompacted: false });
  }

  /** Whether a memtable is being read on another thread. */
  get isFlushingElsewhere(): boolean {
    return this.#flush?.isElsewhere === true;
  }

  /** Removes and returns the unfinished requests. */
  takeRequests(): readonly { readonly what: "flush" | "compact"; readonly done: (result: Result) => void }[] {
    return this.#requests
      .splice(0)
      .map(({ isCompaction, done }) => ({ what: isCompaction ? "compact" : "flush", done }));
  }

  /** Uses a pause to put new keys in order, so that the next scan need not. True if there is more to do. */
  stepOrder(): boolean {
    return !this.#store.active.link(this.#stepBytes / LINK_BYTES);
  }

  /** Freezes the active memtable; false when no arena is free to follow it. */
  freeze(): boolean {
    const arena = this.#store.arenas.activeArena;
    const byteCount = this.#store.active.bytesUsed;
    const position = this.#events.position();
    if (!this.#store.rotate()) return false;
    this.#frozen.push({ arena, byteCount, position, fenceCount: this.#fences.size });
    this.#grownBytes += byteCount;
    this.#fenced.byteCount = 0;
    this.#isStalled = false;
    this.#activeSinceMs = null;
    this.#activeFrom = this.#logPosition;
    return true;
  }

  /** The writer needs an arena now, and none is free: works off as much of the oldest flush as one turn may take. */
  pushFlush(): void {
    if (this.#frozen.length === 0) return;
    this.#noteStall();
    this.#guarded(() => {
      let left = this.#stepBytes * STALLED_STEPS;
      while (left > 0) {
        const before = this.#flush?.doneBytes ?? 0;
        if (this.#stepFlush(left) !== "working") return true;
        left -= Math.max(Math.ceil(this.#stepBytes / STALLED_STEPS), (this.#flush?.doneBytes ?? 0) - before);
      }
      return true;
    });
  }

  /** Flushes and clears the active memtable at once. No other thread may read it. */
  flushInPlace(): void {
    const store = this.#store;
    store.active.link();
    const position = this.#events.position();
    const rule = this.#frozenRule(position, this.#fences.size);
    const cursor = store.memtables.cursorOf(store.arenas.activeArena);
    const locator = store.places?.of(store.arenas.activeArena, store.active.bytesUsed) ?? null;
    const job = this.#newFlush(cursor, position, rule, locator);
    while (job.step(Number.POSITIVE_INFINITY));
    this.#fences.flushed(this.#fences.size);
    store.active.reset();
    store.places?.reset();
    this.#activeSinceMs = null;
    this.#activeFrom = this.#logPosition;
  }

  /**
   * Before a stop: flushes all memtables on this thread while there is time. Nothing may be applied afterwards. With
   * `freesSegment` even an empty one is flushed, because many short runs would otherwise keep their whole log.
   */
  flushAll(hasTime: () => boolean, freesSegment: boolean): void {
    const { active, arenas } = this.#store;
    this.#compactors = null;
    this.#compactions.abort();
    if (this.isFlushingElsewhere) this.#abandonFlush();
    this.#store.writeOpen();
    const isLong = active.bytesUsed > STOP_MEMTABLE_BYTES || this.#logPosition - this.#activeFrom > STOP_LOG_BYTES;
    if (freesSegment || (isLong && active.entryCount > 0)) {
      // Main returns no arena any more, so the active one is flushed without a successor.
      const arena = arenas.activeArena;
      const position = this.#events.position();
      this.#frozen.push({ arena, byteCount: active.bytesUsed, position, fenceCount: this.#fences.size });
    }
    this.#guarded(() => {
      while (hasTime() && this.#stepFlush(this.#stepBytes) !== "idle");
      return false;
    });
  }

  /**
   * After `flushAll`: runs the compactions that are overdue, because a program may never live long enough for them. A
   * stop that has found any also looks for dead bytes.
   */
  compactOverdue(leftMs: () => number): void {
    if (this.#isReadOnly || this.#frozen.length > 0) return;
    this.#noteFences();
    try {
      if (!this.#runDueJobs(leftMs)) return;
      this.reclaimer.beginAtStop();
      // With the time 0, no further pass becomes due.
      while (leftMs() > 0 && this.reclaimer.step(this.#stepBytes, 0)) this.#runDueJobs(leftMs);
    } catch (cause) {
      if (!isDiskFull(cause) && !this.#events.damaged(cause)) throw cause;
    }
  }

  /** False if none was due. */
  #runDueJobs(leftMs: () => number): boolean {
    const tree = this.#tree;
    const { publishCount } = tree;
    while (leftMs() > 0) {
      const compaction = tree.mayBeDue ? tree.nextCompaction(this.dropRule(), leftMs() * STOP_WORK_BYTES_PER_MS) : null;
      const job = compaction ?? tree.nextCollection(() => this.dropRule());
      if (job === null) break;
      try {
        while (leftMs() > 0 && job.step(this.#stepBytes));
      } finally {
        job.abort();
      }
    }
    return tree.publishCount > publishCount;
  }

  /** One bounded step: of `stepBytes`, or more if the writes require it. True: there may be more to do. */
  step(stepBytes: number = this.#stepBytes): boolean {
    const isClearing = this.#tree.clearStep();
    if (this.isDiskFull) return isClearing;
    const isMore = this.#guarded(() => {
      const nowMs = this.#clock.monotonicMs();
      this.#freezeWhatIsDue(nowMs);
      const pacedFlush = this.#flushWork.next(this.#frozen.length === 0 ? 0 : this.#withMerge(this.#flushRatio));
      const flushing = this.#stepFlush(Math.max(stepBytes, pacedFlush));
      if (this.#answer((waiting) => !waiting.isCompaction && this.#isFlushed(waiting), OK)) return true;
      const isFree = flushing === "idle" || flushing === "waiting";
      const paced = this.#compactionWork.next(this.#withMerge(this.#compactionRatio));
      noteStored(pacedFlush + paced);
      const compaction = isFree ? Math.max(stepBytes, paced) : paced;
      if (this.#isReadOnly) return !isFree;
      const isCompacting = this.#stepCompaction(compaction, isClearing);
      return this.reclaimer.step(stepBytes, nowMs) || isCompacting || !isFree;
    });
    this.#publishPressure();
    return isMore || isClearing;
  }

  /** Aborts jobs that may read a quarantined file or point into it. They become due again. */
  abandonReaders(): void {
    this.#compactions.abort();
    if (this.#store.places !== null) this.#abandonFlush();
  }

  /** The rule for a job that begins now. */
  dropRule(): DropRule {
    return dropRule(this.#ruleOfTables());
  }

  /** Aborts all jobs. Their results are not visible yet. */
  abort(): void {
    this.#abandonFlush();
    this.#compactions.abort();
  }

  #abandonFlush(): void {
    this.#flush?.abort();
    this.#flush = null;
  }

  /** Waits for running flushes, because they may add tables of a fenced bucket, or contain its fence. */
  #weighFences(): void {
    const fences = this.#fences;
    if (this.#frozen.length > 0) return;
    const { publishCount } = this.#tree;
    if (publishCount !== this.#fenced.publishCount)
      this.#fenced = { byteCount: 0, fenceCount: fences.inTables, publishCount };
    const fenced = this.#fenced;
    if (fenced.fenceCount === fences.size) return;
    for (const bucket of fences.after(fenced.fenceCount)) fenced.byteCount += this.#tree.bytesOfBucket(bucket);
    fenced.fenceCount = fences.size;
  }

  #freezeWhatIsDue(nowMs: number): void {
    this.#weighFences();
    const isLong = this.#logPosition - this.#activeFrom > this.#replayBytesMax || this.#events.wantsLogBack();
    const isWanted = isLong || (this.reclaimer.wantsFlush && this.#hasUnflushed);
    if ((isWanted && this.#frozen.length === 0) || this.#ageAtMs <= nowMs) this.freeze();
    for (const request of this.#requests) {
      if (request.throughArena !== null) continue;
      if (this.#hasUnflushed && !this.freeze()) return;
      request.throughArena = this.#store.arenas.activeArena - 1;
    }
  }

  /** Even the flush of an empty memtable moves the time of the tables on. */
  get #hasUnflushed(): boolean {
    const position = this.#frozen.at(-1)?.position ?? this.#tree.flushed;
    return this.#store.active.entryCount > 0 || isAbove(this.#events.appliedStamp(), stampOf(position));
  }

  get #pressure(): Pressure {
    const { excessRuns, debtBytes } = this.#isReadOnly ? { excessRuns: 0, debtBytes: 0 } : this.#tree;
    return { excessRuns, level0Tables: this.#level0Tables, debtBytes, debtBytesMax: this.#debtBytesMax };
  }

  #publishPressure(): void {
    const delayMicros = writeDelayMicros(this.#pressure);
    this.#state.publishPressure(delayMicros, this.#tree.debtBytes, this.#stallCount);
    this.#state.setCatchingUp(this.#isBehind);
  }

  /** Whether long writes should wait, because background work is overdue or the arenas are nearly full. */
  get #isBehind(): boolean {
    if (this.#flushWork.isBehind(this.#flushRatio) || this.#compactionWork.isBehind(this.#compactionRatio)) return true;
    const { active, arenas } = this.#store;
    const isNearlyFull = active.bytesUsed > active.bytesMax * FULL_SHARE;
    return isNearlyFull && this.#frozen.length > 0 && !arenas.canRotate;
  }

  get #flushRatio(): number {
    const frozen = this.#frozen[0];
    if (frozen === undefined) return 0;
    const { bytesMax, bytesUsed } = this.#store.active;
    const room = { leftBytes: bytesMax - bytesUsed, arenaBytes: bytesMax };
    return flushRatio(this.#stepBytes, frozen.byteCount, this.#flush?.doneBytes ?? 0, room);
  }

  /** A collection frees at least as many bytes as it moves, so it keeps up if it moves as many as are written. */
  get #compactionRatio(): number {
    return compactionRatio(this.#store.active.bytesMax, this.#pressure) + Number(this.#tree.isCollectionBehind);
  }

  #withMerge(ratio: number): number {
    return this.#tree.isMerging ? Math.max(ratio, MERGE_RATIO) : ratio;
  }

  #noteStall(): void {
    if (this.#isStalled) return;
    this.#isStalled = true;
    this.#stallCount += 1;
    this.#publishPressure();
    this.#log.debug("the writer waits for a flush", { stallCount: this.#stallCount });
  }

  #stepFlush(budgetBytes: number): "idle" | "working" | "waiting" | "flushed" {
    const frozen = this.#frozen[0];
    if (frozen === undefined) return "idle";
    if (!this.#store.arenas.writerOf(frozen.arena).link(budgetBytes / LINK_BYTES)) return "working";
    this.#flush ??= this.#beginFlush(frozen);
    const progress = this.#advance(this.#flush, budgetBytes);
    if (progress === "working" || progress === "waiting") return progress;
    if (progress === "outgrown") this.#outgrownArena = frozen.arena;
    if (progress === "lost" || progress === "outgrown") {
      this.#abandonFlush();
      return "working";
    }
    this.#isFlushStuck = false;
    this.#flush = null;
    this.#frozen.shift();
    this.reclaimer.noteFlushed();
    this.#fences.flushed(frozen.fenceCount);
    if (frozen.arena === this.#store.arenas.activeArena) return "flushed";
    this.#store.memtables.retire(frozen.arena);
    this.#store.places?.drop(frozen.arena);
    this.#events.arenaFlushed(frozen.arena);
    return "flushed";
  }

  /** A segment that is found damaged when a flush wants to point into it is quarantined, and the flush lost. */
  #advance(flush: RunningJob, budgetBytes: number): Progress {
    try {
      return flush.step(budgetBytes);
    } catch (cause) {
      this.#isFlushStuck = isDiskFull(cause);
      if (this.#store.places === null || !this.#events.damaged(cause)) throw cause;
      return "lost";
    }
  }

  /** A flush that leaves values in the log runs on this thread, because only it knows their places and hot keys. */
  #beginFlush({ arena, byteCount, position, fenceCount }: FrozenArena): RunningJob {
    const { places, memtables, arenas } = this.#store;
    const rule = this.#frozenRule(position, fenceCount);
    const locator = places?.of(arena, byteCount) ?? null;
    const job = this.#newFlush(memtables.cursorOf(arena), position, rule, locator);
    if (locator !== null || this.#hasHotKeys || arena === this.#outgrownArena) return runHere(job);
    const source = { kind: "memtable", arena: arenas.memoryOf(arena) } as const;
    return this.#compactors?.offer(job, source, byteCount, rule) ?? runHere(job);
  }

  #newFlush(source: VersionCursor, at: FlushedPosition, rule: FrozenRule, locator: ValueLocator | null): RewriteJob {
    const position = { ...at, sequence: this.#tree.flushed.sequence + 1 };
    return this.#tree.beginFlush(source, position, dropRule(rule), locator);
  }

  #isFlushed(request: Request): boolean {
    return request.throughArena !== null && this.#store.memtables.oldestArena > request.throughArena;
  }

  /** A request to compact is answered when the files that it has replaced or left sparse are gone. */
  #stepCompaction(budgetBytes: number, isClearing: boolean): boolean {
    if (this.#tree.hasDamage && this.#answer(({ isCompaction }) => isCompaction, QUARANTINED)) return true;
    this.#noteFences();
    const request = this.#requests.find(
      (waiting) => waiting.isCompaction && !waiting.isCompacted && this.#isFlushed(waiting),
    );
    const wasCollecting = this.#tree.isCollecting;
    let progress: boolean | Result;
    try {
      progress = this.#compactions.step(budgetBytes, () => this.#ruleOfTables(), request !== undefined);
    } catch (cause) {
      if (!this.#events.damaged(cause)) throw cause;
      this.#compactions.abort();
      return true;
    }
    const isFreed = !isClearing && !wasCollecting && !this.#tree.isCollecting;
    const hasAnswered = isFreed && this.#answer(({ isCompacted }) => isCompacted, OK);
    if (progress === OK && request !== undefined) request.isCompacted = true;
    else if (typeof progress === "object") this.#answer((waiting) => waiting === request, progress);
    return hasAnswered || progress !== false;
  }

  #noteFences(): void {
    const unnoted = this.#unnotedFences;
    for (const bucket of this.#fences.takeFlushed()) unnoted.push(bucket);
    while (unnoted.length > 0 && !this.#store.holdsFenced(unnoted[0]!)) {
      this.#tree.noteFence(unnoted.shift()!);
      this.#compactions.resume();
    }
  }

  /** Answers the first request that is due. False if there is none. */
  #answer(isDue: (request: Request) => boolean, result: Result): boolean {
    const place = this.#requests.findIndex(isDue);
    if (place >= 0) this.#requests.splice(place, 1)[0]!.done(result);
    return place >= 0;
  }

  #ruleOfTables(): FrozenRule {
    return this.#frozenRule(this.#tree.flushed, this.#fences.inTables);
  }

  /** A job's fixed rule: fences and expiry as of the flushed position, and the present snapshots. */
  #frozenRule(at: FlushedPosition, fenceCount: number): FrozenRule {
    return keepingRule(this.#store, stampMilliseconds(at.stampHigh, at.stampLow), this.#fences.first(fenceCount));
  }

  #guarded(run: () => boolean): boolean {
    try {
      return run();
    } catch (cause) {
      if (!isDiskFull(cause)) throw cause;
      this.#abandonFlush();
      if (this.#compactions.yieldRoom(cause)) return true;
      const nowMs = this.#clock.monotonicMs();
      this.#retryAtMs = nowMs + DISK_FULL_RETRY_MS;
      if (nowMs < this.#warnAtMs) return false;
      this.#warnAtMs = nowMs + DISK_FULL_WARNING_MS;
      this.#log.warn("no room for tables; trying again", { error: cause.message, retryMs: DISK_FULL_RETRY_MS });
      return false;
    }
  }
}
