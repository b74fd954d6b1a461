/**
 * The sinks of one step in a shard: a page in the order of the scan, the top k of another order, totals. Any thread.
 */
import { unreachable } from "../../../core/assert.ts";
import { noteAllocated } from "../../../core/bytes/allocation.ts";
import { EMPTY_BYTES } from "../../../core/bytes/bytes.ts";
import { LentPage, PageBuffer } from "../../../core/bytes/page-buffer.ts";
import { willCopy } from "../../../core/read-meter.ts";
import type { Field } from "../../../indexing/definition.ts";
import { hitValue } from "../../../indexing/hash-document.ts";
import { BATCH_KEYS_MAX, KeyBatch, type QueriedRows } from "../../../indexing/key-batch.ts";
import type { Hit, PageSink, Part, QueryStep, StepAnswer } from "../../../indexing/query-types.ts";
import type { Budget, Version } from "../../../indexing/rows.ts";
import { WHOLE_BYTES_MAX } from "../../../indexing/value-format.ts";
import { comesBefore } from "../language/filter.ts";
import { extremeOf } from "../language/parts.ts";
import { isSameField } from "../language/where.ts";
import { needsValues } from "../plan/covering.ts";
import { fieldsOf, Totals } from "../totals/totals.ts";

/** A step ends when its hits have so many bytes. */
const HIT_BYTES_MAX = 512 * 1024;
const NO_FIELDS: readonly Field[] = [];
/** Stands for the value of a hit that has come from an entry, until `readValues`. */
const UNREAD = new Uint8Array(0);
// One of each for the thread.
const PAGE = new PageBuffer();
const BATCH = new KeyBatch();

/** A key in some memory. In the order of a scan, its position begins at `positionStart` and ends with the key. */
export class KeySlice {
  bytes: Uint8Array = EMPTY_BYTES;
  positionStart = 0;
  start = 0;
  end = 0;

  set(bytes: Uint8Array, positionStart: number, start: number, end: number): this {
    this.bytes = bytes;
    this.positionStart = positionStart;
    this.start = start;
    this.end = end;
    return this;
  }
}

export interface StepSink {
  /** The fields that it needs of each match. They go into `totals`, which is null if there are none. */
  readonly fields: readonly Field[];
  /** Whether it needs the whole value of each match. Otherwise an entry that holds the fields is enough. */
  readonly needsValues: boolean;
  readonly totals: Totals | null;
  /** The matches that it wants. */
  readonly limit: number;
  /** So many of the first matches it only counts. */
  readonly skipCount: number;
  /** No later match of the scan can change its result. */
  readonly isComplete?: boolean;
  /**
   * `position` is empty in the order of the scan. With `isEntry`, the version is that of an entry, which has the expiry
   * of its document. A full sink uses up the budget. Throws BeyondReservation.
   */
  add(position: string, key: KeySlice, version: Version, isEntry: boolean): void;
  /** The position that a further hit must come before to be kept; null if there is none yet. */
  bound(): string | null;
  /** An earlier result of `bound`, which costs nothing. */
  readonly lastBound: string | null;
  /** Reads the values of the hits that came from entries. False if one is gone, or they are too long for a step. */
  readValues?(read: (version: Version) => Version): boolean;
  /** The hits in the order of the result. A page is valid until the next step on this thread. */
  hits(): StepAnswer["hits"];
}

export function sinkFor(rows: QueriedRows, step: QueryStep, isSorted: boolean, budget: Budget): StepSink {
  const { sink } = step;
  switch (sink.kind) {
    case "page":
      return new (isSorted ? TopK : OrderedPage)(rows, step, sink, budget);
    case "totals":
      return new TotalsOfStep(step, sink.parts, budget);
    default:
      return unreachable(sink);
  }
}

class TotalsOfStep implements StepSink {
  readonly fields: readonly Field[];
  readonly needsValues = false;
  readonly totals: Totals | null;
  readonly limit: number;
  readonly skipCount = 0;
  readonly lastBound = null;
  isComplete = false;
  readonly #budget: Budget;

  constructor(step: QueryStep, parts: readonly Part[], budget: Budget) {
    this.fields = fieldsOf(parts);
    this.totals = this.fields.length === 0 ? null : new Totals(parts);
    this.limit = meetsBestFirst(step) ? 1 : Number.POSITIVE_INFINITY;
    this.#budget = budget;
  }

  /** Cut values with the same start are in no order, so a minimum or maximum goes on to the first whole one. */
  add(_: string, { positionStart, start }: KeySlice): void {
    this.isComplete = this.limit === 1 && start - positionStart <= WHOLE_BYTES_MAX;
    if (this.isComplete) this.#budget.left = 0;
  }

  bound(): null {
    return null;
  }

  hits(): readonly Hit[] {
    return [];
  }
}

/**
 * Whether the scan is in the order of the field of a minimum or maximum. Under a condition on that field it is not: the
 * order takes only the elements of an array that meet the condition, and the total takes all.
 */
function meetsBestFirst({ scope, scan, sink }: QueryStep): boolean {
  const extreme = extremeOf(sink);
  if (extreme === null || scan.kind !== "ranges" || scan.sorted !== null || scope.isBackward) return false;
  const first = scan.walked.find(({ intervals }) => intervals?.length !== 1 || !intervals[0]!.isPoint);
  if (first?.intervals !== null || first.absent !== null || first.field.type !== extreme.field.type) return false;
  return scope.isReverse === extreme.isReverse && isSameField(first.field, extreme.field);
}

abstract class HitSink {
  readonly fields = NO_FIELDS;
  readonly needsValues: boolean;
  readonly totals = null;
  lastBound: string | null = null;
  readonly limit: number;
  readonly skipCount: number;
  protected readonly isReverse: boolean;
  protected readonly budget: Budget;
  protected readonly rows: QueriedRows;
  protected readonly keysOnly: boolean;
  readonly #hashFields: QueryStep["scope"]["hashFields"];
  #byteCount = 0;

  constructor(rows: QueriedRows, { scope }: QueryStep, sink: PageSink, budget: Budget) {
    const { limit, keysOnly } = sink;
    this.needsValues = needsValues(sink, this instanceof TopK);
    this.limit = limit;
    this.skipCount = sink.skipCount ?? 0;
    this.isReverse = scope.isReverse;
    this.budget = budget;
    this.rows = rows;
    this.#hashFields = scope.hashFields;
    this.keysOnly = keysOnly;
  }

  protected get isFull(): boolean {
    return this.#byteCount > HIT_BYTES_MAX;
  }

  /** Counts the bytes of a hit, and returns the place of its value. */
  protected reserve(keyBytes: number, version: Version): Pick<Version, "bytes" | "start" | "end"> {
    const made = this.keysOnly ? EMPTY_BYTES : this.#hashFields && hitValue(this.rows, version, this.#hashFields);
    const value = made === null ? version : { bytes: made, start: 0, end: made.length };
    const byteCount = keyBytes + value.end - value.start;
    willCopy(byteCount, HIT_BYTES_MAX);
    this.#byteCount += byteCount;
    if (this.isFull) this.budget.left = 0;
    return value;
  }
}

class OrderedPage extends HitSink implements StepSink {
  readonly #page = PAGE.clear();
  readonly #lent = new LentPage(this.#page);

  add(_: string, { bytes, positionStart, start, end }: KeySlice, version: Version): void {
    const value = this.reserve(end - start, version);
    this.#page.addPosition(bytes, positionStart, start, end);
    this.#page.addValue(value.bytes, value.start, value.end, version.expiryMs);
    if (this.skipCount + this.#page.count === this.limit) this.budget.left = 0;
  }

  bound(): null {
    return null;
  }

  hits(): LentPage {
    return this.#lent;
  }
}

type KeptHit = Hit & { value: Uint8Array };

/** It sorts whenever it has twice as many hits as it needs, and copies no value that is behind the best ones. */
class TopK extends HitSink implements StepSink {
  readonly #hits: KeptHit[] = [];

  add(position: string, { bytes, start, end }: KeySlice, version: Version, isEntry: boolean): void {
    if (this.lastBound !== null && !comesBefore(position, this.lastBound, this.isReverse)) return;
    const value = isEntry && !this.keysOnly ? UNREAD : this.#copy(end - start, version);
    noteAllocated(position.length);
    this.#hits.push({ position, key: bytes.slice(start, end), value, expiryMs: version.expiryMs });
    if (this.#hits.length === 2 * this.limit) this.bound();
  }

  bound(): string | null {
    if (this.#hits.length >= this.limit) this.lastBound = this.hits()[this.limit - 1]!.position;
    return this.lastBound;
  }

  readValues(read: (version: Version) => Version): boolean {
    const unread = this.hits().filter(({ value }) => value === UNREAD);
    for (let first = 0; first < unread.length; first += BATCH_KEYS_MAX) {
      const some = unread.slice(first, first + BATCH_KEYS_MAX);
      BATCH.count = 0;
      for (const { key } of some) BATCH.addKey(key);
      this.rows.lookUp(BATCH);
      for (const [at, hit] of some.entries()) {
        const version = this.isFull ? null : this.rows.foundAt(at);
        if (version === null) return false;
        hit.value = this.#copy(hit.key.length, read(version));
      }
    }
    return true;
  }

  hits(): readonly KeptHit[] {
    const hits = sortHits(this.#hits, this.isReverse);
    hits.length = Math.min(hits.length, this.limit);
    return hits;
  }

  #copy(keyBytes: number, version: Version): Uint8Array {
    const { bytes, start, end } = this.reserve(keyBytes, version);
    noteAllocated(end - start);
    return bytes.slice(start, end);
  }
}

export function sortHits<Sorted extends Hit>(hits: Sorted[], isReverse: boolean): Sorted[] {
  return hits.sort((a, b) => (comesBefore(a.position, b.position, isReverse) ? -1 : 1));
}
