/**
 * The indexes of a shard: follows their records in the system bucket, applies their commands, judges writes against
 * unique ones, and answers the reads of them. Shard thread.
 */
import {
  type FindQuery,
  type IndexAnswers,
  type IndexQuery,
  isUnready,
  type NearestQuery,
  type ShardAnswer,
  type StepQuery,
  type Unready,
} from "../../../indexing/index-reads.ts";
import type { SystemChange } from "../../../bridge/shard-protocol.ts";
import { unreachable } from "../../../core/assert.ts";
import { bytesOfString, byteString } from "../../../core/bytes/bytes.ts";
import { caught, EnvelopeError } from "../../../core/errors.ts";
import { SYSTEM_BUCKET } from "../../../core/ids.ts";
import { isAbove, type Stamp, stampMs, stampOf } from "../../../core/stamp.ts";
import { type SpanAnswer, type SpanStep, spanStep } from "../../../indexing/span-step.ts";
import { storedValue } from "../../../indexing/rows.ts";
import type { Span } from "../../../indexing/span-format.ts";
import { MOMENT_GONE } from "../../../shard/past/past-reads.ts";
import { auditStep, uniqueStarts, type Violation, violationIn } from "../../../indexing/audit.ts";
import { covers } from "../../../indexing/definition.ts";
import { type KeyedDocument, numberIn, partsOf } from "../../../indexing/entry-format.ts";
import { documentOf } from "../../../indexing/json-document.ts";
import { wrongTypeIn } from "../../../indexing/unique-types.ts";
import { FLAG_TYPED } from "../../../record/command-format.ts";
import { firstSteps } from "../run/first-steps.ts";
import { type PlannedQuery, planQuery } from "../plan/planner.ts";
import { newStep, oldAnswer } from "../run/previous-release.ts";
import { race } from "../run/race.ts";
import { keptAnswer, queryStep } from "../run/query-step.ts";
import type { QueryAnswer, QueryStep, StepAnswer } from "../../../indexing/query-types.ts";
import { sentOptions } from "../language/sent-options.ts";
import { sampleTypes } from "../plan/type-sample.ts";
import {
  afterStep,
  bucketOfKey,
  decodeIndexes,
  decodeStep,
  encodeIndexes,
  indexesKey,
  liveIndexes,
  NO_INDEXES,
  type ShardIndex,
  type ShardIndexes as IndexRecord,
  taskOf,
} from "../../../indexing/upkeep-format.ts";
import { errorResult, NIL, OK, orThrow, type Result } from "../../../record/result.ts";
import { isCommitKey, type Lock, sharesUnique } from "../../../record/system/commit-format.ts";
import type { CommandContext } from "../../../shard/command-context.ts";
import type { CompanionSteps, CompanionWrites } from "../../../shard/companion-writes.ts";
import { documentIn, EntryWriter } from "./entry-writer.ts";
import { SharingLocks, uniqueValue } from "./sharing-locks.ts";
import { StoreRows } from "./store-rows.ts";
import { changesOfStep, nextStep } from "./upkeep.ts";
import { locksOfAttempt } from "../../../shard/apply/apply-commit.ts";
import type { ApplyHost, Judge, ModulePart } from "../../../shard/module-parts.ts";
import type { Announcement } from "../../../engine/cold-reads.ts";
import { StepShare } from "./step-share.ts";
import { announceQuery } from "./announce-query.ts";

const ABSENT: Unready = { unready: "absent" };

export class ShardIndexes implements ModulePart {
  readonly commands = {
    indexStep: () => this.#applyStep(),
    checkUnique: () => this.#judgeLocks(locksOfAttempt(this.#context)),
  };
  readonly judge: Judge;
  /** Counts the changes of `live`. */
  changeCount = 0;
  readonly #context: CommandContext;
  readonly #writes: CompanionWrites;
  readonly #entries: EntryWriter;
  readonly #sharing: SharingLocks;
  readonly #records = new Map<number, IndexRecord>();
  /** The step that has found the memtable full. */
  #steps: CompanionSteps | null = null;
  readonly #stepShare = new StepShare();
  /** The versions in the active memtable after the last step. */
  #entryCount = 0;

  constructor({ context, companions: writes }: ApplyHost) {
    this.judge = { buckets: context.store.settings.withUnique, judge: (result) => this.#judge(result) };
    this.#context = context;
    this.#writes = writes;
    this.#sharing = new SharingLocks(context.store.settings.withUnique, (lock) => this.#stagedValues(lock));
    this.#entries = new EntryWriter(context, writes, (bucket, start) => this.#sharing.noteFreed(bucket, start));
    writes.add(this.#entries);
    context.store.observe(SYSTEM_BUCKET, {
      written: (version) => {
        const key = version.key();
        if (bucketOfKey(key) !== null) this.learn({ key, value: version.copyValue() });
        else if (!this.#sharing.isIdle && isCommitKey(key))
          this.#sharing.learn({ key, value: version.copyValue() }, false);
      },
    });
  }

  /** The indexes whose entries are kept, by bucket. */
  get live(): EntryWriter["buckets"] {
    return this.#entries.buckets;
  }

  learn({ key, value }: SystemChange): void {
    if (isCommitKey(key)) this.#sharing.learn({ key, value }, true);
    const bucket = bucketOfKey(key);
    if (bucket === null) return;
    this.#sharing.indexesChanged();
    const record = decodeIndexes(value);
    this.changeCount += 1;
    const live = liveIndexes(record);
    const { withUnique } = this.#context.store.settings;
    for (const known of [this.#records, this.#entries.buckets, withUnique]) known.delete(bucket);
    if (value !== null) this.#records.set(bucket, record);
    if (live.length > 0) this.#entries.buckets.set(bucket, live);
    if (live.some(({ definition }) => definition.isUnique)) withUnique.add(bucket);
  }

  /** Applies the command `indexStep`. Null if the memtable is full: the next call continues. */
  #applyStep(): Result | null {
    const { store } = this.#context;
    this.#stepShare.wasBusy ||= store.active.entryCount !== this.#entryCount;
    this.#steps ??= this.#step();
    if (this.#steps.next().done !== true) return null;
    this.#steps = null;
    this.#stepShare.noteStep();
    this.#entryCount = store.active.entryCount;
    return OK;
  }

  /**
   * Returns the result of the present command on a bucket with a unique index. Its staged versions stay only if it
   * makes no duplicate. Throws CORRUPTION.
   */
  #judge(result: Result): Result {
    const { store, command, nowMs } = this.#context;
    const staged = store.takeStaged();
    const writes = staged.map((version) => {
      const hasExpired = version.expiryMs !== 0 && version.expiryMs <= nowMs;
      return { key: byteString(version.keyBytes), document: hasExpired ? null : documentIn(version) };
    });
    const violation = this.#violationIn(command.bucket, writes);
    if (violation !== null) return refusalFor(violation);
    store.stageAgain(staged);
    return result;
  }

  /** Judges the staged writes of a two-phase commit. Nil if the verdict depends on another one (sharing-locks.ts). */
  #judgeLocks(locks: readonly Lock[]): Result {
    const sharing = locks.find(sharesUnique);
    for (const [bucket, writes] of this.#stagedWrites(locks)) {
      const violation = caught(() => this.#violationIn(bucket, writes));
      if (violation === null) continue;
      if (violation instanceof EnvelopeError) {
        this.#context.damage.onReadDamage(violation);
        return errorResult(violation.code, violation.message);
      }
      return sharing !== undefined && this.#sharing.othersWrite(sharing, bucket, violation.keys)
        ? NIL
        : refusalFor(violation);
    }
    return sharing !== undefined && this.#sharing.sharesValue(sharing) ? NIL : OK;
  }

  /** The staged writes of each bucket with a unique index. */
  *#stagedWrites(locks: readonly Lock[]): Generator<[number, readonly KeyedDocument[]]> {
    const writes = locks.flatMap(({ keys, staged }) =>
      staged.map(({ position, value }) => ({ ...keys[position]!, value })),
    );
    for (const [bucket, ofBucket] of Map.groupBy(writes, (write) => write.bucket)) {
      if (!this.#context.store.settings.withUnique.has(bucket)) continue;
      yield [
        bucket,
        ofBucket.map(({ key, value }) => ({ key: byteString(key), document: value && documentOf(value) })),
      ];
    }
  }

  #stagedValues(lock: Lock): ReadonlySet<string> {
    const values = new Set<string>();
    for (const [bucket, writes] of this.#stagedWrites([lock])) {
      for (const { definition } of this.#entries.buckets.get(bucket) ?? []) {
        if (!definition.isUnique) continue;
        const part = partsOf(definition)[0]!;
        for (const start of writes.flatMap((write) => uniqueStarts(part, write) ?? []))
          values.add(uniqueValue(bucket, start));
      }
    }
    return values;
  }

  /** Throws CORRUPTION, and the errors of a query. */
  answer(bucket: number, query: Exclude<IndexQuery, NearestQuery>, nowMs: number): ShardAnswer {
    const record = this.#records.get(bucket) ?? NO_INDEXES;
    const { store } = this.#context;
    const timedRows = (): StoreRows => new StoreRows(store, bucket, nowMs, store.beginStep());
    switch (query.kind) {
      case "step":
        return this.#stepAt(bucket, query, nowMs);
      case "moment":
        return query.holds ? store.moments.hold(bucket, nowMs, false) : store.moments.present(bucket, nowMs);
      case "release":
        store.moments.release(bucket, query.moment);
        return null;
      case "query": {
        const step = newStep(query.step);
        const answer = this.query(bucket, step, nowMs);
        return isUnready(answer) ? answer : oldAnswer(keptAnswer(answer), step);
      }
      case "find":
        return this.#find(bucket, query, nowMs);
      case "span":
        return this.#spanStep(bucket, query.step, query.lockedAtMs ?? nowMs);
      case "audit": {
        const index = this.#indexOf(bucket, query.number);
        // Counting reads only values, so it works during a build.
        const unready = index !== undefined && query.step.pass === "count" ? null : this.unready(bucket, query.number);
        return unready ?? auditStep(timedRows(), index!.definition, query.step);
      }
      case "progress":
        return record.indexes;
      case "types":
        // A sample has a single step, so it must not end early.
        return { sample: sampleTypes(new StoreRows(store, bucket, nowMs), query) };
      case "upkeep": {
        const task = taskOf(record);
        return task && nextStep(timedRows(), record.revision, task, query.visitsMax, this.#stepShare.share);
      }
      default:
        return unreachable(query);
    }
  }

  /** A step that is not likely the last one holds its moment, so that a write does not make the query begin again. */
  #stepAt(bucket: number, { step, moment: given }: StepQuery, nowMs: number): QueryAnswer | Unready {
    const { moments, pins } = this.#context.store;
    const isPinned = step.past !== undefined && pins.has(step.past.moment, nowMs);
    const moment = given === undefined || isPinned ? undefined : moments.resume(bucket, given, nowMs);
    const isPresent = moment === undefined || moments.isUnchanged(bucket, moment);
    const past = isPresent ? undefined : ({ moment: moment.stamp, isHeld: true } as const);
    const asked: QueryStep = moment === undefined || past === step.past ? step : { ...step, past };
    const answer = this.query(bucket, asked, moment?.nowMs ?? nowMs);
    if (isUnready(answer)) return answer;
    const kept = keptAnswer(answer);
    if (moment === undefined || step.past !== undefined) return kept;
    const isFull = step.sink.kind === "page" && kept.matchCount === step.sink.limit;
    const goesOn = step.scan.kind === "postings" || (kept.reached !== null && !isFull);
    return { ...kept, moment: goesOn && moment.hold === 0 ? moments.hold(bucket, moment.nowMs) : moment };
  }

  #find(bucket: number, query: FindQuery, nowMs: number): IndexAnswers["find"] {
    const { moments } = this.#context.store;
    const planned = moments.partlyWritten.size > 0 ? null : this.#plan(bucket, query);
    if (planned === null) return ABSENT;
    const read = (_: number, step: QueryStep): StepAnswer | Unready => this.query(bucket, step, nowMs);
    const first = firstSteps(planned, { shards: [0], visitsMax: query.visitsMax, read }, false);
    return "rounds" in first ? { ...first, moments: [moments.hold(bucket, nowMs)] } : first;
  }

  /** Null unless the asker knows the same indexes. Throws like `planQuery`. */
  #plan(bucket: number, { options, prefixes, readable, numbers }: FindQuery): PlannedQuery | null {
    const definitions = (this.#records.get(bucket) ?? NO_INDEXES).indexes.map(({ definition }) => definition);
    if (definitions.length !== numbers.length || definitions.some(({ number }, at) => number !== numbers[at]))
      return null;
    return planQuery(definitions, sentOptions(options, prefixes.map(bytesOfString)), { readable });
  }

  /** A first step lets no other request pass, because it is usually the only one. Throws CORRUPTION. */
  query(bucket: number, step: QueryStep, nowMs: number): StepAnswer | Unready {
    const { scope, scan, sink, past } = step;
    const number = numberIn(scan.head);
    this.#stepShare.wasBusy = true;
    const { store } = this.#context;
    if (past !== undefined && past.isHeld !== true) this.#requirePin(bucket, past.moment, nowMs);
    const record = past === undefined ? this.#records.get(bucket) : this.#recordAt(bucket, past.moment);
    const index = record?.indexes.find(({ definition }) => definition.number === number);
    if (number !== 0 && index?.state !== "ready") return { unready: index?.state ?? "absent" };
    const timer = store.beginStep(step.from !== null);
    const rows = new StoreRows(
      store,
      bucket,
      past === undefined || past.isHeld ? nowMs : stampMs(past.moment),
      timer,
      past && { moment: past.moment, hidden: past.hidden && new Set(past.hidden) },
    );
    const wantsAll = (prefix: string): boolean => scope.excluded === null && covers(scope.prefixes, prefix);
    const mayCount = sink.kind === "totals" || (sink.skipCount ?? 0) > 0;
    if (mayCount && index?.definition.prefixes.every(wantsAll)) rows.withStretches();
    return queryStep(rows, step, index?.definition ?? null);
  }

  /** It has neither a budget nor a timer, because replicas differ in their dead entries and in their speed. */
  holdsSpan(bucket: number, span: Span): boolean {
    const rows = new StoreRows(this.#context.store, bucket, this.#context.nowMs).newerThan(span.since);
    const step = { span, wanted: "newcomer", from: null, visitsMax: Number.POSITIVE_INFINITY } as const;
    const answer = spanStepIn(rows, this.#records.get(bucket) ?? NO_INDEXES, step);
    return !isUnready(answer) && answer.documents.length === 0;
  }

  /** The first step over the members also measures what `holdsSpan` would cost. */
  #spanStep(bucket: number, step: SpanStep, nowMs: number): SpanAnswer | Unready {
    const { store } = this.#context;
    const timer = store.beginStep();
    const moment = step.span.since;
    if (step.wanted === "newcomer") {
      const recent = new StoreRows(store, bucket, nowMs, timer).newerThan(moment);
      return spanStepIn(recent, this.#records.get(bucket) ?? NO_INDEXES, step);
    }
    const rows = new StoreRows(store, bucket, stampMs(moment), timer, { moment, countsDead: step.from === null });
    this.#requirePin(bucket, moment, nowMs);
    return spanStepIn(rows, this.#recordAt(bucket, moment), step);
  }

  /** Throws HISTORY_GONE. */
  #requirePin(bucket: number, moment: Stamp, nowMs: number): void {
    const { store, fences } = this.#context;
    if (!store.pins.has(moment, nowMs) || (fences.has(bucket) && !store.pins.holdsFenced(bucket))) orThrow(MOMENT_GONE);
  }

  /** A build makes entries only for present values, so an index must have been ready then. */
  #recordAt(bucket: number, moment: Stamp): IndexRecord {
    const { store } = this.#context;
    const key = indexesKey(bucket);
    const isUnchanged = !store.findKey(SYSTEM_BUCKET, key) || !isAbove(stampOf(store), moment);
    if (isUnchanged) return this.#records.get(bucket) ?? NO_INDEXES;
    const stored = new StoreRows(store, SYSTEM_BUCKET, 0, null, { moment }).get("values", key, 0);
    return decodeIndexes(stored && storedValue(stored));
  }

  *announceQuery(bucket: number, query: IndexQuery): Announcement {
    if (query.kind === "step") yield* announceQuery(this.#context.store, bucket, query.step);
    const planned = query.kind === "find" ? caught(() => this.#plan(bucket, query)) : null;
    if (planned === null || planned instanceof EnvelopeError) return;
    const first = race(planned, [0]).next([]);
    if (!first.done) yield* announceQuery(this.#context.store, bucket, first.value.steps[0]!.step);
  }

  /** Null if the index with this number has all its entries. */
  unready(bucket: number, number: number): Unready | null {
    const state = this.#indexOf(bucket, number)?.state;
    return state === "ready" ? null : { unready: state ?? "absent" };
  }

  #indexOf(bucket: number, number: number): ShardIndex | undefined {
    return this.#records.get(bucket)?.indexes.find(({ definition }) => definition.number === number);
  }

  #violationIn(bucket: number, writes: readonly KeyedDocument[]): Violation | null {
    const { store, nowMs, command } = this.#context;
    const rows = new StoreRows(store, bucket, nowMs);
    const indexes = (this.#entries.buckets.get(bucket) ?? []).map(({ definition }) => definition);
    const unique = indexes.filter(({ isUnique }) => isUnique);
    let violation = (command.flags & FLAG_TYPED) === 0 ? null : wrongTypeIn(rows, unique, writes);
    for (const index of unique) violation ??= violationIn(rows, index, writes);
    return violation;
  }

  /** The record is written last, so a step that a crash has cut runs again. */
  *#step(): CompanionSteps {
    const context = this.#context;
    const { command, store } = context;
    const bucket = bucketOfKey(command.key()) ?? SYSTEM_BUCKET;
    const record = this.#records.get(bucket) ?? NO_INDEXES;
    const step = decodeStep(command.value());
    const task = record.revision === step?.revision ? taskOf(record) : null;
    if (step === null || task === null) return;
    const now = { stampHigh: command.stampHigh, stampLow: command.stampLow, expiryMs: 0 };
    const rows = new StoreRows(store, bucket, context.nowMs);
    const portions = changesOfStep(rows, task, step, now, this.#entries.portion.begin(bucket, context.nowMs));
    for (;;) {
      const changes = caught(() => portions.next().value);
      if (changes instanceof EnvelopeError) this.#writes.damaged(bucket, changes);
      if (changes instanceof EnvelopeError || changes === undefined) break;
      while (!changes.writeTo(store)) yield;
    }
    const value = encodeIndexes(afterStep(record, task, step));
    while (!context.hasRoom(command.keyEnd - command.keyStart + value.length, 1)) yield;
    context.setSystem(command.key(), value);
  }
}

function spanStepIn(rows: StoreRows, { indexes }: IndexRecord, step: SpanStep): SpanAnswer | Unready {
  const { head } = step.span;
  if (head === "") return spanStep(rows, null, step);
  const parts = indexes.flatMap(({ definition, state }) => (state === "ready" ? partsOf(definition) : []));
  const part = parts.find((one) => one.head === head);
  return part === undefined ? ABSENT : spanStep(rows, part, step);
}

function refusalFor({ error }: Violation): Result {
  return errorResult(error.code, `${error.message}; nothing was done`);
}
