/**
 * The indexes of a shard: follows their records in the system bucket, applies their commands, judges writes against
 * unique ones, and answers the reads of them. Shard thread.
 */
import type { IndexAnswers, IndexQuery, NearestQuery, Unready } from "../../../indexing/index-reads.ts";
import type { SystemChange } from "../../../bridge/shard-protocol.ts";
import { unreachable } from "../../../core/assert.ts";
import { byteString } from "../../../core/bytes/bytes.ts";
import { caught, EnvelopeError } from "../../../core/errors.ts";
import { SYSTEM_BUCKET } from "../../../core/ids.ts";
import { auditStep, violationIn } from "../../../indexing/audit.ts";
import type { KeyedDocument } from "../../../indexing/entry-format.ts";
import { documentOf } from "../../../indexing/json-document.ts";
import { queryStep } from "../query/query-step.ts";
import type { QueryAnswer, QueryStep } from "../../../indexing/query-types.ts";
import { sampleTypes } from "../query/type-sample.ts";
import {
  afterStep,
  bucketOfKey,
  decodeIndexes,
  decodeStep,
  encodeIndexes,
  liveIndexes,
  NO_INDEXES,
  type ShardIndexes as IndexRecord,
  taskOf,
} from "../../../indexing/upkeep-format.ts";
import { errorResult, OK, type Result } from "../../../record/result.ts";
import type { Lock } from "../../../record/system/commit-format.ts";
import type { CommandContext } from "../../../shard/command-context.ts";
import type { CompanionSteps, CompanionWrites } from "../../../shard/companion-writes.ts";
import { documentIn, EntryWriter } from "./entry-writer.ts";
import { StoreRows } from "./store-rows.ts";
import { changesOfStep, nextStep } from "./upkeep.ts";
import { locksOfAttempt } from "../../../shard/apply/apply-commit.ts";
import type { ApplyHost, Judge, ModulePart } from "../../../shard/module-parts.ts";
import type { Announcement } from "../../../engine/cold-reads.ts";
import { announceQuery } from "./announce-query.ts";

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
  readonly #records = new Map<number, IndexRecord>();
  /** The step that has found the memtable full. */
  #steps: CompanionSteps | null = null;

  constructor({ context, companions: writes }: ApplyHost) {
    this.judge = { buckets: context.store.settings.withUnique, judge: (result) => this.#judge(result) };
    this.#context = context;
    this.#writes = writes;
    this.#entries = new EntryWriter(context, writes);
    writes.add(this.#entries);
    context.store.observe(SYSTEM_BUCKET, {
      written: (version) => {
        if (bucketOfKey(version.key()) !== null) this.learn({ key: version.key(), value: version.copyValue() });
      },
    });
  }

  /** The indexes whose entries are kept, by bucket. */
  get live(): EntryWriter["buckets"] {
    return this.#entries.buckets;
  }

  learn({ key, value }: SystemChange): void {
    const bucket = bucketOfKey(key);
    if (bucket === null) return;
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
    this.#steps ??= this.#step();
    if (this.#steps.next().done !== true) return null;
    this.#steps = null;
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
    const refusal = this.#refusalOf(command.bucket, writes);
    if (refusal === null) store.stageAgain(staged);
    return refusal ?? result;
  }

  /** Judges the staged writes of a two-phase commit, which keeps all other writers out of their buckets. */
  #judgeLocks(locks: readonly Lock[]): Result {
    const writes = locks.flatMap(({ keys, staged }) =>
      staged.map(({ position, value }) => ({ ...keys[position]!, value })),
    );
    for (const [bucket, ofBucket] of Map.groupBy(writes, (write) => write.bucket)) {
      if (!this.#context.store.settings.withUnique.has(bucket)) continue;
      const keyed = ofBucket.map(({ key, value }) => ({ key: byteString(key), document: value && documentOf(value) }));
      const refusal = caught(() => this.#refusalOf(bucket, keyed));
      if (refusal instanceof EnvelopeError) this.#context.damage.onReadDamage(refusal);
      if (refusal !== null)
        return refusal instanceof EnvelopeError ? errorResult(refusal.code, refusal.message) : refusal;
    }
    return OK;
  }

  /** Throws CORRUPTION. */
  answer(bucket: number, query: Exclude<IndexQuery, NearestQuery>, nowMs: number): IndexAnswers[keyof IndexAnswers] {
    const record = this.#records.get(bucket) ?? NO_INDEXES;
    const { store } = this.#context;
    // A sample has a single step, so it must not end early.
    const rows = new StoreRows(store, bucket, nowMs, query.kind === "types" ? null : store.beginStep());
    switch (query.kind) {
      case "query":
        return this.query(bucket, query.step, nowMs);
      case "audit": {
        const index = record.indexes.find(({ definition }) => definition.number === query.number);
        // Counting reads only values, so it works during a build.
        const unready = index !== undefined && query.step.pass === "count" ? null : this.unready(bucket, query.number);
        return unready ?? auditStep(rows, index!.definition, query.step);
      }
      case "progress":
        return record.indexes;
      case "types":
        return { sample: sampleTypes(rows, query) };
      case "upkeep": {
        const task = taskOf(record);
        return task && nextStep(rows, record.revision, task, query.visitsMax);
      }
      default:
        return unreachable(query);
    }
  }

  /** Throws CORRUPTION. */
  query(bucket: number, step: QueryStep, nowMs: number): QueryAnswer | Unready {
    const unready = step.plan.number === 0 ? null : this.unready(bucket, step.plan.number);
    const { store } = this.#context;
    return unready ?? queryStep(new StoreRows(store, bucket, nowMs, store.beginStep()), step);
  }

  announceQuery(bucket: number, step: QueryStep): Announcement {
    return announceQuery(this.#context.store, bucket, step);
  }

  /** Null if the index with this number has all its entries. */
  unready(bucket: number, number: number): Unready | null {
    const state = this.#records.get(bucket)?.indexes.find(({ definition }) => definition.number === number)?.state;
    return state === "ready" ? null : { unready: state ?? "absent" };
  }

  #refusalOf(bucket: number, writes: readonly KeyedDocument[]): Result | null {
    const rows = new StoreRows(this.#context.store, bucket, this.#context.nowMs);
    for (const { definition } of this.#entries.buckets.get(bucket) ?? []) {
      const error = definition.isUnique ? violationIn(rows, definition, writes)?.error : undefined;
      if (error !== undefined) return errorResult(error.code, `${error.message}; nothing was done`);
    }
    return null;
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
    const portions = changesOfStep(new StoreRows(store, bucket, context.nowMs), task, step, now);
    for (;;) {
      const changes = caught(() => portions.next().value);
      if (changes instanceof EnvelopeError) this.#writes.damaged(bucket, changes);
      if (changes instanceof EnvelopeError || changes === undefined) break;
      for (const change of changes) while (!this.#entries.write(bucket, change)) yield;
    }
    const value = encodeIndexes(afterStep(record, task, step));
    while (!context.hasRoom(command.keyEnd - command.keyStart + value.length, 1)) yield;
    context.setSystem(command.key(), value);
  }
}
