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
import type { Hit, PageSink, QueryStep, StepAnswer } from "../../../indexing/query-types.ts";
import type { Budget, Rows, Version } from "../../../indexing/rows.ts";
import { comesBefore } from "../language/filter.ts";
import { fieldsOf, Totals } from "../totals/totals.ts";

/** A step ends when its hits have so many bytes. */
const HIT_BYTES_MAX = 512 * 1024;
const NO_FIELDS: readonly Field[] = [];
/** One for the thread. */
const PAGE = new PageBuffer();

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
  readonly totals: Totals | null;
  /** `position` is empty in the order of the scan. A full sink uses up the budget. Throws BeyondReservation. */
  add(position: string, key: KeySlice, version: Version): void;
  /** The position that a further hit must come before to be kept; null if there is none yet. */
  bound(): string | null;
  /** The hits in the order of the result. A page is valid until the next step on this thread. */
  hits(): StepAnswer["hits"];
}

export function sinkFor(rows: Rows, step: QueryStep, isSorted: boolean, budget: Budget): StepSink {
  const { sink } = step;
  switch (sink.kind) {
    case "page":
      return new (isSorted ? TopK : OrderedPage)(rows, step, sink, budget);
    case "totals": {
      const fields = fieldsOf(sink.aggregate);
      const totals = fields.length === 0 ? null : new Totals(sink.aggregate);
      return { fields, totals, add() {}, bound: () => null, hits: () => [] };
    }
    default:
      return unreachable(sink);
  }
}

abstract class HitSink {
  readonly fields = NO_FIELDS;
  readonly totals = null;
  protected readonly limit: number;
  protected readonly isReverse: boolean;
  protected readonly budget: Budget;
  readonly #rows: Rows;
  readonly #hashFields: QueryStep["scope"]["hashFields"];
  readonly #keysOnly: boolean;
  #byteCount = 0;

  constructor(rows: Rows, { scope }: QueryStep, { limit, keysOnly }: PageSink, budget: Budget) {
    this.limit = limit;
    this.isReverse = scope.isReverse;
    this.budget = budget;
    this.#rows = rows;
    this.#hashFields = scope.hashFields;
    this.#keysOnly = keysOnly;
  }

  /** Counts the bytes of a hit, and returns the place of its value. */
  protected reserve(keyBytes: number, version: Version): Pick<Version, "bytes" | "start" | "end"> {
    const made = this.#keysOnly ? EMPTY_BYTES : this.#hashFields && hitValue(this.#rows, version, this.#hashFields);
    const value = made === null ? version : { bytes: made, start: 0, end: made.length };
    const byteCount = keyBytes + value.end - value.start;
    willCopy(byteCount, HIT_BYTES_MAX);
    this.#byteCount += byteCount;
    if (this.#byteCount > HIT_BYTES_MAX) this.budget.left = 0;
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
    if (this.#page.count === this.limit) this.budget.left = 0;
  }

  bound(): null {
    return null;
  }

  hits(): LentPage {
    return this.#lent;
  }
}

/** It sorts whenever it has twice as many hits as it needs, and copies no value that is behind the best ones. */
class TopK extends HitSink implements StepSink {
  readonly #hits: Hit[] = [];
  #bound: string | null = null;

  add(position: string, { bytes, start, end }: KeySlice, version: Version): void {
    if (this.#bound !== null && !comesBefore(position, this.#bound, this.isReverse)) return;
    const stored = this.reserve(end - start, version);
    noteAllocated(stored.end - stored.start);
    const value = stored.bytes.slice(stored.start, stored.end);
    this.#hits.push({ position, key: bytes.slice(start, end), value, expiryMs: version.expiryMs });
    if (this.#hits.length === 2 * this.limit) this.bound();
  }

  bound(): string | null {
    if (this.#hits.length >= this.limit) this.#bound = this.hits()[this.limit - 1]!.position;
    return this.#bound;
  }

  hits(): readonly Hit[] {
    const hits = sortHits(this.#hits, this.isReverse);
    hits.length = Math.min(hits.length, this.limit);
    return hits;
  }
}

export function sortHits(hits: Hit[], isReverse: boolean): Hit[] {
  return hits.sort((a, b) => (comesBefore(a.position, b.position, isReverse) ? -1 : 1));
}
