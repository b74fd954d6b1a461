/** Judges the documents that one step of a query meets, and gathers its hits, its count and its groups. Any thread. */
import { noteAllocated } from "../../../core/bytes/allocation.ts";
import { byteString, compareWithString, EMPTY_BYTES } from "../../../core/bytes/bytes.ts";
import { LentPage, PageBuffer } from "../../../core/bytes/page-buffer.ts";
import { willCopy } from "../../../core/read-meter.ts";
import { hitValue, queriedDocumentAt } from "../../../indexing/hash-document.ts";
import type { Document } from "../../../indexing/json-document.ts";
import type { Hit, OrderField, Plan, QueryStep } from "../../../indexing/query-types.ts";
import { Budget, detached, type Rows, type Version } from "../../../indexing/rows.ts";
import { comesBefore, conditionCount, sortedBy, takesHighest, type Test, testOf } from "../language/filter.ts";
import { Groups } from "../totals/groups.ts";
import { Totals } from "../totals/totals.ts";
import { isSameField } from "../language/where.ts";

/** A step ends when its hits have so many bytes. */
const HIT_BYTES_MAX = 512 * 1024;
/** Testing so many conditions costs about as much as parsing a document. */
const CONDITIONS_PER_PARSE = 8;
/** One for the thread. */
const PAGE = new PageBuffer();

/** A key in some memory. In the order of a walk, its position begins at `positionStart` and ends with the key. */
export class PlacedKey {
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

/** When there are enough hits, it uses up the step's budget. */
export class StepHits {
  readonly budget: Budget;
  readonly groups: Groups | null;
  readonly totals: Totals | null;
  /** The step counts all its matches, and returns none. */
  readonly onlyCounts: boolean;
  matchCount = 0;
  /** The values that the step has read. */
  examinedCount = 0;
  readonly #step: QueryStep;
  readonly #plan: Plan;
  readonly #rows: Rows;
  readonly #weight: number;
  /** Whether the order of a count leaves out only documents that are in no group anyway. */
  readonly #isSortedByGroup: boolean;
  /** The hits in the order of the walk go into the page. Those that have to be sorted go into the list. */
  readonly #page = PAGE.clear();
  readonly #lent = new LentPage(this.#page);
  readonly #unsorted: Hit[] = [];
  /** Most pages test no document, so the filter is compiled at its first use. */
  #test: Test | null = null;
  #byteCount = 0;

  constructor(rows: Rows, step: QueryStep) {
    const { plan, limit, after, before } = step;
    this.#rows = rows;
    this.#step = step;
    this.#plan = plan;
    this.budget = new Budget(step.visitsMax);
    this.groups = plan.grouping ? new Groups() : null;
    this.totals = step.aggregate ? new Totals(step.aggregate) : null;
    this.onlyCounts = limit === 0 && after === null && before === null;
    this.#weight = 1 + conditionCount(plan.filter) / CONDITIONS_PER_PARSE;
    const isGrouped = ({ field, exceptTag }: OrderField): boolean =>
      exceptTag === undefined && field.type === plan.grouping?.field.type && isSameField(field, plan.grouping.field);
    this.#isSortedByGroup = this.onlyCounts && plan.sorted?.every(isGrouped) === true;
  }

  get hitCount(): number {
    return this.#page.count + this.#unsorted.length;
  }

  /** The hits in the order of the result. A page is valid until the next step on this thread. */
  result(): LentPage | readonly Hit[] {
    const { sorted, isReverse } = this.#plan;
    return sorted === null ? this.#lent : sortHits(this.#unsorted, isReverse).slice(0, this.#step.limit);
  }

  /** Drops the sorted hits beyond the limit, and returns the position that a further hit must come before. */
  trim(): string | null {
    const { limit, before } = this.#step;
    const hits = this.#unsorted;
    if (limit === 0 || hits.length < limit) return before;
    sortHits(hits, this.#plan.isReverse).length = limit;
    return hits[limit - 1]!.position;
  }

  /** Charges the budget for a value. The result stays valid while the pages of a hash are looked up. */
  read(version: Version): Version {
    this.examinedCount += 1;
    this.budget.read(version, this.#weight);
    return this.#plan.hashFields === undefined ? version : detached(version);
  }

  /** It is valid until the next one is made. */
  documentOf(version: Version): Document | null {
    return queriedDocumentAt(this.#rows, this.#plan.hashFields !== undefined, version, this.budget);
  }

  matches(document: Document): boolean {
    this.#test ??= testOf(this.#plan.filter);
    return this.#test(document);
  }

  /** Takes a document that matches, unless the order leaves it out. `placed` goes before the values of that order. */
  addMatch(document: Document, key: PlacedKey, version: Version, placed = ""): void {
    const { sorted, grouping } = this.#plan;
    const values = sorted === null || this.#isSortedByGroup ? "" : sortedBy(sorted, takesHighest(this.#plan), document);
    if (values === null) return;
    this.groups?.addDocument(document, grouping!.field);
    this.totals?.addDocument(document);
    this.add(placed + values, key, version);
  }

  /** `values` are those by which the hit is sorted. In the order of the walk, they are not needed. */
  add(values: string, key: PlacedKey, version: Version): void {
    if (this.onlyCounts) this.matchCount += 1;
    else if (this.#plan.sorted === null) this.#addInOrder(key, version);
    else this.#addUnsorted(values + byteString(key.bytes, key.start, key.end), key, version);
  }

  #addInOrder({ bytes, positionStart, start, end }: PlacedKey, version: Version): void {
    const { after, before, limit } = this.#step;
    const direction = this.#plan.isReverse ? -1 : 1;
    if (after !== null && direction * compareWithString(bytes, positionStart, end, after) <= 0) return;
    if (before !== null && direction * compareWithString(bytes, positionStart, end, before) >= 0) return;
    this.matchCount += 1;
    if (limit === 0) return;
    const value = this.#reserve(end - start, version);
    this.#page.addPosition(bytes, positionStart, start, end);
    this.#page.addValue(value.bytes, value.start, value.end, version.expiryMs);
    if (this.#page.count === limit) this.budget.left = 0;
  }

  #addUnsorted(position: string, { bytes, start, end }: PlacedKey, version: Version): void {
    const { after, before, limit } = this.#step;
    const { isReverse } = this.#plan;
    if (after !== null && !comesBefore(after, position, isReverse)) return;
    if (before !== null && !comesBefore(position, before, isReverse)) return;
    this.matchCount += 1;
    if (limit === 0) return;
    const stored = this.#reserve(end - start, version);
    noteAllocated(stored.end - stored.start);
    const value = stored.bytes.slice(stored.start, stored.end);
    this.#unsorted.push({ position, key: bytes.slice(start, end), value, expiryMs: version.expiryMs });
  }

  /** Counts the bytes of a hit, and returns the place of its value. Throws BeyondReservation. */
  #reserve(keyBytes: number, version: Version): Pick<Version, "bytes" | "start" | "end"> {
    const { hashFields } = this.#plan;
    const { keysOnly } = this.#step;
    const made = keysOnly ? EMPTY_BYTES : hashFields && hitValue(this.#rows, version, hashFields);
    const value = made === undefined ? version : { bytes: made, start: 0, end: made.length };
    const byteCount = keyBytes + value.end - value.start;
    willCopy(byteCount, HIT_BYTES_MAX);
    this.#byteCount += byteCount;
    if (this.#byteCount > HIT_BYTES_MAX) this.budget.left = 0;
    return value;
  }
}

export function sortHits(hits: Hit[], isReverse: boolean): Hit[] {
  return hits.sort((a, b) => (comesBefore(a.position, b.position, isReverse) ? -1 : 1));
}
