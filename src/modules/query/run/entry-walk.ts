/**
 * The walk of one step over the entries of an index. It gathers entries in a batch, and looks up their values together.
 * Any thread.
 *
 * An entry is first tested on the fields that it holds (plan/covering.ts). That may always rule it out, because a stale
 * entry gives no hit anyway. It stands for its document if it decides the match, has all that the sink needs, and the
 * part has no stale entries. Otherwise the value decides.
 *
 *   gathering ◄─► judging ─► cut
 *
 * Entries join the batch only while the walk is gathering, so the batch is unchanged while it is judged.
 */
import { assert } from "../../../core/assert.ts";
import { byteString, compareWithString } from "../../../core/bytes/bytes.ts";
import type { Field, IndexDefinition } from "../../../indexing/definition.ts";
import {
  HEAD_BYTES,
  isLaterEntry,
  isOnlyEntry,
  keyStartOf,
  lacksMarks,
  listsNumbers,
} from "../../../indexing/entry-format.ts";
import type { QueriedDocument } from "../../../indexing/json-document.ts";
import { BATCH_KEYS_MAX, KeyBatch, type QueriedRows } from "../../../indexing/key-batch.ts";
import type { MergeScan, Part, QueryStep, RangeScan, Scope } from "../../../indexing/query-types.ts";
import {
  Budget,
  keyOf,
  type Row,
  type Stretch,
  UNREAD_PER_VISIT,
  type Version,
  type Walk,
  walkStep,
} from "../../../indexing/rows.ts";
import { cutValue, endOfValue } from "../../../indexing/value-format.ts";
import { firstEntryOf, isInScope, type Test, takesHighest, testOf } from "../language/filter.ts";
import { isSameField } from "../language/where.ts";
import { coveringOf, placeIn } from "../plan/covering.ts";
import { meetsTextsOnce, termBytesOf } from "../text/posting-lists.ts";
import { EntryCounts } from "./entry-counts.ts";
import { EntryDocument } from "./entry-document.ts";
import { CANDIDATE_WORK, ENTRY_WORK, type StepMatches } from "./matches.ts";
import { KeySlice } from "./sinks.ts";

/** A smaller batch would save less work than its own look-up costs. */
const BATCH_KEYS_MIN = 8;
const WAITING_ENTRIES_MAX = 1024;

// One of each for the thread.
const BATCH = new KeyBatch();
/** For each entry of the batch, 1 if the walk meets no other entry of the version that has added it. */
const ARE_FIRST = new Uint8Array(BATCH_KEYS_MAX);
/** For each entry of the batch, its `sortKeysOf` if it has passed the tests on entries; otherwise null. */
const SORT_KEYS = new Array<string | null>(BATCH_KEYS_MAX).fill(null);
/** The key of the document that is being judged. */
const KEY = new KeySlice();

/** Ranges that are walked in one direction. */
export interface Stride extends Pick<Walk, "ranges" | "isReverse" | "from"> {
  /** The walk pauses after so many entries that may be hits, as far as their keys tell. */
  readonly entriesMax: number;
}

export interface ScannedIndex {
  readonly index: IndexDefinition;
  /** Whether an entry may stand for its document. It costs a look-up. */
  trusts(): boolean;
}

/** An entry that stands for its document. It follows so many entries of the batch, at which the step may end. */
interface Waiting {
  readonly entry: Row;
  readonly keyOffset: number;
  readonly sortKeys: string;
  readonly batchCount: number;
}

export class EntryWalk {
  /** Entries have a budget of their own, because they are collected before their values are read. */
  readonly budget: Budget;
  readonly #rows: QueriedRows;
  readonly #scope: Scope;
  readonly #scan: RangeScan | MergeScan;
  readonly #found: StepMatches;
  readonly #counts: EntryCounts | null;
  readonly #countsEachEntry: boolean;
  /** Null if the walk needs no field of an entry. */
  readonly #document: EntryDocument | null;
  /** The tests of the conditions that the ranges do not prove; null if there are none. */
  readonly #onEntries: Test | null;
  readonly #onValues: Test | null;
  readonly #hasOrder: boolean;
  /** Whether an entry that has passed its tests stands for its document. */
  readonly #takesEntries: boolean;
  readonly #waiting: Waiting[] = [];
  /** The length of the longest term in a field of the type `searchable`, or of its tag without a term; otherwise 0. */
  readonly #termBytes: number;
  readonly #meetsOnce: boolean;
  #state: "gathering" | "judging" | "cut" = "gathering";
  /** The batch is looked up when it has so many entries, or when so many others wait for it. */
  #wantedCount = 0;
  #waitingMax = 0;
  #entriesPerHit: number;
  /** In the state `cut`, the last entry that was judged. The next step walks the later ones again. */
  #cutAt = "";

  constructor(
    rows: QueriedRows,
    step: QueryStep,
    scan: RangeScan | MergeScan,
    found: StepMatches,
    { index, trusts }: ScannedIndex,
  ) {
    this.budget = new Budget(step.visitsMax / 2);
    this.#rows = rows;
    this.#scope = step.scope;
    this.#scan = scan;
    this.#found = found;
    const { held, onEntries, onValues, hasOrder } = coveringOf(scan, index);
    const { sink, sorted } = found;
    const places = sink.fields.map((field) => placeIn(held, field));
    const parts = step.sink.kind === "totals" ? step.sink.parts : [];
    const hasFields = !places.includes(-1) && parts.every((part) => isToldByEntries(part, index, held));
    this.#onEntries = onEntries.length === 0 ? null : testOf({ kind: "all", of: onEntries });
    this.#onValues = onValues.length === 0 ? null : testOf({ kind: "all", of: onValues });
    this.#hasOrder = hasOrder || sorted === null;
    this.#takesEntries = !sink.needsValues && hasFields && onValues.length === 0 && this.#hasOrder && trusts();
    const readsEntries =
      onEntries.length > 0 || (hasOrder && sorted !== null) || (this.#takesEntries && places.length > 0);
    this.#document = readsEntries ? new EntryDocument(held) : null;
    const isCount =
      found.isTotal &&
      parts.every((part) => part.function === "count" && part.bins === null) &&
      sink.fields.every(({ type }, at) => places[at] === places[0] && type === sink.fields[0]!.type);
    this.#countsEachEntry = step.countsEachEntry === true;
    const countsAll = isCount && this.#takesEntries && onEntries.length === 0 && sorted === null;
    this.#counts = countsAll ? new EntryCounts(found, places[0] ?? -1, this.#countsEachEntry) : null;
    this.#entriesPerHit = onValues.length === 0 || scan.marks ? 1 : 4;
    const words = scan.walked.find(({ field }) => field.type === "searchable");
    this.#termBytes = words === undefined ? 0 : termBytesOf(words.intervals ?? []);
    this.#meetsOnce = meetsTextsOnce(scan);
  }

  get isSpent(): boolean {
    return this.budget.left <= 0 || this.#found.isSpent;
  }

  /**
   * Returns the entry at which it has paused or ended the step, or null at the end of the ranges. Throws CORRUPTION.
   */
  walk({ ranges, isReverse, from, entriesMax }: Stride): string | null {
    const { budget } = this;
    this.#beginBatch();
    let entriesLeft = entriesMax;
    let unusedVisits = 0;
    const skips = this.#found.sink.skipCount > 0 && this.#takesEntries && this.#document === null;
    const counter = this.#counts || skips ? { take: this.#take.bind(this), groupOf: this.#counts?.groupOf } : undefined;
    const reached = walkStep(this.#rows, { space: "entries", ranges, isReverse, from, counter }, budget, (entry) => {
      if (!this.#visit(entry) || --entriesLeft > 0) return;
      unusedVisits = budget.left;
      budget.left = 0;
    });
    budget.left += unusedVisits;
    if (this.#state === "gathering" && BATCH.count > 0) this.#lookUp();
    return this.#state === "cut" ? this.#cutAt : reached;
  }

  /** A page in the order of the walk first looks up only what it needs. Each further batch expects more misses. */
  #beginBatch(): void {
    assert(this.#state === "gathering", "a walk that was cut begins no batch");
    const { sink, matchCount, wasteLeft } = this.#found;
    const hitCount = this.#scan.sorted === null ? sink.limit - matchCount : Number.POSITIVE_INFINITY;
    const neededCount = this.#entriesPerHit * hitCount;
    this.#waitingMax = Math.min(WAITING_ENTRIES_MAX, hitCount, Math.max(BATCH_KEYS_MIN, wasteLeft));
    this.#wantedCount = Math.min(BATCH_KEYS_MAX, neededCount, Math.max(BATCH_KEYS_MIN, wasteLeft / CANDIDATE_WORK));
    this.#entriesPerHit = Math.min(BATCH_KEYS_MAX, 4 * this.#entriesPerHit);
    BATCH.count = 0;
  }

  /** Returns whether the entry counts towards `entriesMax`. */
  #visit(entry: Row): boolean {
    if (this.#state === "cut") return false;
    assert(this.#state === "gathering", "entries are visited only between two look-ups");
    const keyOffset = keyStartOf(entry.bytes, entry.start, entry.end);
    if (!isInScope(this.#scope, entry, keyOffset)) return this.#pass(1, this.#scope.hidesOthers ? 0 : ENTRY_WORK);
    const { marks } = this.#scan;
    const isLater = this.#termBytes > 0 && isLaterEntry(entry, this.#termBytes, takesHighest(this.#scope));
    if (isLater || (marks && lacksMarks(entry, marks))) return this.#pass(1 / UNREAD_PER_VISIT, 1 / UNREAD_PER_VISIT);
    const isFirst = this.#meetsOnce || isOnlyEntry(entry);
    if (BATCH.count === 0 && this.#counts?.takeEntry(entry, isFirst)) return this.#pass(1 / UNREAD_PER_VISIT, 0);
    const document = this.#document;
    const isTested = document === null ? isFirst : isOnlyEntry(entry) && document.read(entry, keyOffset);
    const sortKeys = isTested && document !== null ? this.#sortKeysOf(document) : "";
    if (sortKeys === null) this.#pass(this.#found.weight / UNREAD_PER_VISIT, ENTRY_WORK);
    else if (isTested && this.#takesEntries) {
      if (BATCH.count === 0) this.#addEntry(entry, keyOffset, sortKeys);
      else this.#waiting.push({ entry: detachedRow(entry), keyOffset, sortKeys, batchCount: BATCH.count });
      this.#pass(this.#found.weight / UNREAD_PER_VISIT, 0);
    } else {
      this.#found.hasRepeats ||= !isFirst;
      ARE_FIRST[BATCH.count] = Number(isFirst);
      SORT_KEYS[BATCH.count] = isTested ? sortKeys : null;
      BATCH.add(entry, keyOffset);
    }
    if (BATCH.count > 0 && (BATCH.count >= this.#wantedCount || this.#waiting.length >= this.#waitingMax))
      this.#lookUp();
    return true;
  }

  /** Null if the entry rules its document out, and empty if it does not give the order. */
  #sortKeysOf(document: EntryDocument): string | null {
    if (this.#onEntries?.(document) === false) return null;
    if (!this.#hasOrder) return "";
    const sortKeys = this.#found.sortKeysOf(document);
    return sortKeys === null || this.#found.excludes(sortKeys) ? null : sortKeys;
  }

  /** `#document` has read the entry. */
  #addEntry(entry: Row, keyOffset: number, sortKeys: string): void {
    const { keyMemory, keyStart, keyEnd } = entry;
    const key = KEY.set(keyMemory, keyStart + HEAD_BYTES, keyStart + keyOffset, keyEnd);
    this.#found.addEntry(sortKeys, key, entry, this.#document);
  }

  /** Passes an entry without reading its value. The walk charges a whole visit for it. */
  #pass(visitCount: number, wastedCount: number): false {
    this.budget.left += 1 - visitCount;
    this.#found.wastedCount += wastedCount;
    if (this.#found.isSpent) this.budget.left = 0;
    return false;
  }

  /** The step may end at any entry of the batch, so those are judged first. */
  #take(stretch: Stretch): boolean {
    if (this.#state === "gathering" && BATCH.count > 0) this.#lookUp();
    if (this.#state === "cut" || !(this.#counts?.take(stretch) ?? this.#skip(stretch))) return false;
    this.budget.left -= 1 / UNREAD_PER_VISIT;
    return true;
  }

  /** Takes a stretch that lies within an offset. */
  #skip({ count }: Stretch): boolean {
    const found = this.#found;
    if (found.matchCount + count > found.sink.skipCount) return false;
    found.matchCount += count;
    return true;
  }

  /** Judges the documents of the batch, until the step is spent. */
  #lookUp(): void {
    const rows = this.#rows;
    const found = this.#found;
    this.#state = "judging";
    rows.lookUp(BATCH);
    for (let at = 0; at < BATCH.count; at++) {
      const version = rows.foundAt(at);
      if (version !== null) this.#judge(at, found.read(version));
      if (version !== null && (found.isSpent || rows.isDiskSlow()))
        return this.#cut(byteString(BATCH.bytes, BATCH.ends[at], BATCH.ends[at + 1]));
      while (this.#waiting[0]?.batchCount === at + 1) {
        const { entry, keyOffset, sortKeys } = this.#waiting.shift()!;
        this.#document?.read(entry, keyOffset);
        this.#addEntry(entry, keyOffset, sortKeys);
        if (found.isSpent) return this.#cut(keyOf(entry));
      }
    }
    this.#state = "gathering";
    this.#beginBatch();
  }

  /** Ends the step with this entry. */
  #cut(entry: string): void {
    this.#state = "cut";
    this.#cutAt = entry;
    this.budget.left = this.#found.budget.left = 0;
  }

  #judge(at: number, version: Version): void {
    const found = this.#found;
    const { bytes, ends, keyStarts } = BATCH;
    const key = KEY.set(bytes, ends[at]! + HEAD_BYTES, keyStarts[at]!, ends[at + 1]!);
    // The entry says what its version holds, so that version need not be parsed.
    const isOwn = version.stampHigh === BATCH.stampHighs[at] && version.stampLow === BATCH.stampLows[at];
    const isFirst = isOwn && ARE_FIRST[at] === 1 && !this.#rows.hasExpiredFields(version);
    const sortKeys = isFirst ? (SORT_KEYS[at] as string | null) : null;
    if (sortKeys !== null && this.#onValues === null && this.#hasOrder && found.sink.totals === null)
      return void found.add(sortKeys, key, version);
    const document = found.documentOf(version);
    if (document === null || !(sortKeys === null ? found.matches(document) : (this.#onValues?.(document) ?? true)))
      return;
    if (this.#countsEachEntry) this.#countOwnGroup(document, key);
    else if (isFirst || this.#isFirstEntry(document, key)) found.addDocument(document, key, version);
  }

  /** The entry ends with the value of its group, which may be cut. A stale entry has none of the document's values. */
  #countOwnGroup(document: QueriedDocument, { bytes, positionStart, start }: KeySlice): void {
    const values = byteString(bytes, positionStart, start);
    let groupStart = 0;
    for (let left = this.#scan.walked.length; left > 1; left--) groupStart = endOfValue(values, groupStart);
    const { fields, totals } = this.#found.sink;
    const own = values.slice(groupStart);
    for (const value of document.valuesOf(fields[0]!)) if (cutValue(value) === own) return totals!.addCount(value, 1);
  }

  /** A document with several entries is taken only at the first that the walk meets. A stale entry is never that. */
  #isFirstEntry(document: QueriedDocument, { bytes, positionStart, start }: KeySlice): boolean {
    const { walked } = this.#scan;
    if (walked.length === 0) return true;
    const values = firstEntryOf(walked, takesHighest(this.#scope), document);
    return values !== null && compareWithString(bytes, positionStart, start, values) === 0;
  }
}

/**
 * Whether an only entry, which holds the fields of a part, tells all that its document adds. A sum counts the repeats
 * of a number. Two fields whose paths may share an array may have their values in different elements.
 */
function isToldByEntries(part: Part, index: IndexDefinition, held: readonly Field[]): boolean {
  if (part.function === "count") return true;
  const { field, by } = part;
  if (by !== null && !isSameField(field, by) && (!index.listsMissing || field.path[0] === by.path[0])) return false;
  return part.function === "min" || part.function === "max" || listsNumbers(index, held[placeIn(held, field)]!);
}

/** A copy of the key and the expiry. */
function detachedRow({ kind, keyMemory, keyStart, keyEnd, expiryMs, stampHigh, stampLow }: Row): Row {
  const key = keyMemory.slice(keyStart, keyEnd);
  // biome-ignore format: a list
  return { kind, bytes: key, start: 0, end: 0, expiryMs, stampHigh, stampLow, keyMemory: key, keyStart: 0, keyEnd: key.length };
}
