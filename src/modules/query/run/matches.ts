/**
 * Tests the candidates that the scan of one step yields, and hands the matches to its sink.
 *
 * It also counts the step's *waste*, by which plans race (race.ts): the entries and values that were read for anything
 * but a match that the result has room for. Any thread.
 */
import { byteString, compareWithString } from "../../../core/bytes/bytes.ts";
import { queriedDocumentAt } from "../../../indexing/hash-document.ts";
import type { QueriedRows } from "../../../indexing/key-batch.ts";
import type { QueriedDocument } from "../../../indexing/json-document.ts";
import type { OrderField, PostingScan, QueryStep, Scan } from "../../../indexing/query-types.ts";
import { Budget, detached, type Version } from "../../../indexing/rows.ts";
import {
  comesBefore,
  conditionCount,
  hasSearch,
  sortedBy,
  type Test,
  takesHighest,
  testOf,
} from "../language/filter.ts";
import { countedBy } from "../language/parts.ts";
import { isSameField } from "../language/where.ts";
import { type KeySlice, type StepSink, sinkFor } from "./sinks.ts";

/** Testing so many conditions, or adding to so many parts, costs about as much as parsing a document. */
const CONDITIONS_PER_PARSE = 8;
/** The work for an entry, and for a candidate: its entry and its value. */
export const ENTRY_WORK = 1;
export const CANDIDATE_WORK = 2;
/** Splitting so many bytes into words costs as much as the look-up of a value. */
const SEARCHED_BYTES_PER_LOOK_UP = 64;

export class StepMatches {
  readonly budget: Budget;
  readonly sink: StepSink;
  /** The step counts all its matches, so it needs no position. */
  readonly isTotal: boolean;
  /** The order that a match has to be given. A total has none if it leaves out only documents that add nothing. */
  readonly sorted: readonly OrderField[] | null;
  /** The cost of testing a candidate, as a multiple of parsing it. */
  readonly weight: number;
  matchCount = 0;
  /** The values that the step has read. */
  examinedCount = 0;
  wastedCount = 0;
  hasRepeats = false;
  readonly #rows: QueriedRows;
  readonly #step: QueryStep;
  readonly #scan: Exclude<Scan, PostingScan>;
  readonly #roomCount: number;
  readonly #workPerByte: number;
  /** Most pages test no document, so the filter is compiled at its first use. */
  #test: Test | null = null;
  /** The work for the last candidate. It is waste until the candidate is taken. */
  #work = 0;

  constructor(rows: QueriedRows, step: QueryStep, scan: Exclude<Scan, PostingScan>) {
    const { sink, after, before } = step;
    this.#rows = rows;
    this.#step = step;
    this.#scan = scan;
    this.budget = new Budget(step.visitsMax);
    this.sink = sinkFor(rows, step, scan.sorted !== null, this.budget);
    this.#roomCount = sink.kind === "page" ? sink.roomCount : Number.POSITIVE_INFINITY;
    this.isTotal = sink.kind === "totals" && after === null && before === null;
    const furtherParts = sink.kind === "totals" ? sink.parts.length - 1 : 0;
    this.weight = 1 + (conditionCount(scan.filter) + furtherParts) / CONDITIONS_PER_PARSE;
    this.#workPerByte = hasSearch(scan.filter) ? 1 / SEARCHED_BYTES_PER_LOOK_UP : 0;
    const by = countedBy(sink);
    const isGrouped = ({ field, exceptTag }: OrderField): boolean =>
      exceptTag === undefined && field.type === by?.type && isSameField(field, by);
    this.sorted = this.isTotal && scan.sorted?.every(isGrouped) === true ? null : scan.sorted;
  }

  /** The waste that is left to the step. */
  get wasteLeft(): number {
    return this.#step.wasteMax - this.wastedCount;
  }

  /** Whether the step ends after the last candidate. */
  get isSpent(): boolean {
    return this.budget.left <= 0 || this.wasteLeft <= 0;
  }

  /** Charges the budget for a candidate's value. The result stays valid while the pages of a hash are looked up. */
  read(version: Version): Version {
    this.examinedCount += 1;
    this.budget.read(version, this.weight);
    this.#work = CANDIDATE_WORK + this.#workPerByte * (version.end - version.start);
    this.wastedCount += this.#work;
    return this.#step.scope.hashFields === null ? version : detached(version);
  }

  /** It is valid until the next one is made. */
  documentOf(version: Version): QueriedDocument | null {
    return queriedDocumentAt(this.#rows, this.#step.scope.hashFields !== null, version, this.budget);
  }

  matches(document: QueriedDocument): boolean {
    this.#test ??= testOf(this.#scan.filter);
    return this.#test(document);
  }

  /** Takes a document that matches, unless the order leaves it out. `start` goes before the values of that order. */
  addDocument(document: QueriedDocument, key: KeySlice, version: Version, start = ""): void {
    const values = this.sortKeysOf(document);
    if (values !== null && this.add(start + values, key, version)) this.sink.totals?.addDocument(document, key);
  }

  /** Takes a match whose value is not read. `document` is null if the sink needs no field. */
  addEntry(values: string, key: KeySlice, entry: Version, document: QueriedDocument | null): void {
    this.#work = ENTRY_WORK;
    this.wastedCount += ENTRY_WORK;
    if (this.add(values, key, entry, true)) this.sink.totals?.addDocument(document!, key);
  }

  /** The values that go before the key in the position of a document; null if the order leaves it out. */
  sortKeysOf(document: QueriedDocument): string | null {
    return this.sorted === null ? "" : sortedBy(this.sorted, takesHighest(this.#step.scope), document);
  }

  /** Whether the step wants no position that begins with these values. */
  excludes(values: string): boolean {
    const { after, before, scope } = this.#step;
    const end = this.sink.lastBound ?? before;
    if (end !== null && comesBefore(end, values, scope.isReverse) && !end.startsWith(values)) return true;
    return after !== null && comesBefore(values, after, scope.isReverse) && !after.startsWith(values);
  }

  /** As in the sink. The values of hits that the page has no room for are waste. */
  readValues(): boolean {
    const { wastedCount, examinedCount } = this;
    const areRead = this.sink.readValues?.((version) => this.read(version)) ?? true;
    this.wastedCount = wastedCount + Math.max(0, this.examinedCount - examinedCount - Math.max(0, this.#roomCount));
    return areRead;
  }

  /** Takes a match by the values by which it is sorted, if any. Returns whether it lies between the step's bounds. */
  add(values: string, key: KeySlice, version: Version, isEntry = false): boolean {
    const { after, before } = this.#step;
    const position =
      this.#scan.sorted === null || this.isTotal ? "" : values + byteString(key.bytes, key.start, key.end);
    if (after !== null && this.#compare(position, key, after) <= 0) return false;
    if (before !== null && this.#compare(position, key, before) >= 0) {
      // In the order of the scan, all later matches are beyond the bound too.
      if (this.#scan.sorted === null) this.budget.left = 0;
      return false;
    }
    if (++this.matchCount <= this.#roomCount) this.wastedCount -= this.#work;
    if (this.matchCount > this.sink.skipCount) this.sink.add(position, key, version, isEntry);
    return true;
  }

  /** Negative if the match comes before the bound. */
  #compare(position: string, { bytes, positionStart, end }: KeySlice, bound: string): number {
    const { isReverse } = this.#step.scope;
    if (this.#scan.sorted === null) return (isReverse ? -1 : 1) * compareWithString(bytes, positionStart, end, bound);
    return position === bound ? 0 : comesBefore(position, bound, isReverse) ? -1 : 1;
  }
}
