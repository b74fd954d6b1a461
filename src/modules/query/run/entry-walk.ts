/**
 * The walk of one step over the entries of an index. It gathers entries in a batch, and looks up their values together.
 * An entry only points to a candidate: the value decides, so a stale entry gives no wrong hit. Only a count may take an
 * entry for its document, if the index allows that (entry-counts.ts). Any thread.
 *
 *   gathering ◄─► judging ─► cut
 *
 * Entries join the batch only while the walk is gathering, so the batch is unchanged while it is judged.
 */
import { assert } from "../../../core/assert.ts";
import { byteString, compareWithString } from "../../../core/bytes/bytes.ts";
import { HEAD_BYTES, isLaterEntry, isOnlyEntry, keyStartOf, lacksMarks } from "../../../indexing/entry-format.ts";
import type { Document } from "../../../indexing/json-document.ts";
import { BATCH_KEYS_MAX, KeyBatch, type QueriedRows } from "../../../indexing/key-batch.ts";
import type { MergeScan, QueryStep, RangeScan, Scope } from "../../../indexing/query-types.ts";
import {
  Budget,
  type Row,
  type Stretch,
  UNREAD_PER_VISIT,
  type Version,
  type Walk,
  walkStep,
} from "../../../indexing/rows.ts";
import { firstEntryOf, isInScope, takesHighest } from "../language/filter.ts";
import { meetsTextsOnce, termBytesOf } from "../text/posting-lists.ts";
import { EntryCounts } from "./entry-counts.ts";
import { CANDIDATE_WORK, type StepMatches } from "./matches.ts";
import { KeySlice } from "./sinks.ts";

/** A smaller batch would save less work than its own look-up costs. */
const BATCH_KEYS_MIN = 8;

// One of each for the thread.
const BATCH = new KeyBatch();
/** For each entry of the batch, 1 if the walk meets no other entry of the version that has added it. */
const ARE_FIRST = new Uint8Array(BATCH_KEYS_MAX);
/** The key of the document that is being judged. It lies in the batch. */
const KEY = new KeySlice();

/** Ranges that are walked in one direction. */
export interface Stride extends Pick<Walk, "ranges" | "isReverse" | "from"> {
  /** The walk pauses after so many entries whose values it reads. */
  readonly entriesMax: number;
  /** The values by which an entry of a merge is sorted; null if the order leaves it out. */
  readonly valuesOf: ((bytes: Uint8Array, start: number, keyStart: number) => string | null) | null;
}

/** Whether the first entry of a document proves that it matches, and has all that the step needs besides its value. */
export function provesMatch(scan: RangeScan | MergeScan, { sink }: StepMatches): boolean {
  return scan.isExact && sink.fields.length === 0 && (scan.kind === "merge" ? scan.isLastField : scan.sorted === null);
}

export class EntryWalk {
  /** Entries have a budget of their own, because they are collected before their values are read. */
  readonly budget: Budget;
  readonly #rows: QueriedRows;
  readonly #scope: Scope;
  readonly #scan: RangeScan | MergeScan;
  readonly #found: StepMatches;
  readonly #counts: EntryCounts | null;
  readonly #provesMatch: boolean;
  /** The length of the longest term in a field of the type `searchable`, or of its tag without a term; otherwise 0. */
  readonly #termBytes: number;
  readonly #meetsOnce: boolean;
  #state: "gathering" | "judging" | "cut" = "gathering";
  #valuesOf: Stride["valuesOf"] = null;
  /** The batch is looked up when it has so many entries. */
  #wantedCount = 0;
  #entriesPerHit: number;
  /** In the state `cut`, the last entry that was judged. The next step walks the later ones again. */
  #cutAt = "";

  constructor(
    rows: QueriedRows,
    step: QueryStep,
    scan: RangeScan | MergeScan,
    found: StepMatches,
    isIndexOnly: boolean,
  ) {
    this.budget = new Budget(step.visitsMax / 2);
    this.#rows = rows;
    this.#scope = step.scope;
    this.#scan = scan;
    this.#found = found;
    this.#counts = isIndexOnly ? new EntryCounts(found, found.sink.totals === null ? -1 : scan.groupAt) : null;
    this.#provesMatch = provesMatch(scan, found);
    this.#entriesPerHit = scan.isExact || scan.marks ? 1 : 4;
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
  walk({ ranges, isReverse, from, entriesMax, valuesOf }: Stride): string | null {
    const { budget } = this;
    this.#valuesOf = valuesOf;
    this.#beginBatch();
    let entriesLeft = entriesMax;
    let unusedVisits = 0;
    const counter = this.#counts === null ? undefined : { take: this.#take.bind(this), groupOf: this.#counts.groupOf };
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
    const { limit, matchCount, wasteLeft } = this.#found;
    const neededCount = this.#scan.sorted === null ? this.#entriesPerHit * (limit - matchCount) : BATCH_KEYS_MAX;
    this.#wantedCount = Math.min(BATCH_KEYS_MAX, neededCount, Math.max(BATCH_KEYS_MIN, wasteLeft / CANDIDATE_WORK));
    this.#entriesPerHit = Math.min(BATCH_KEYS_MAX, 4 * this.#entriesPerHit);
    BATCH.count = 0;
  }

  /** Returns whether the entry has joined the batch. */
  #visit(entry: Row): boolean {
    assert(this.#state === "gathering", "entries are visited only between two look-ups");
    const { marks } = this.#scan;
    const isLater = this.#termBytes > 0 && isLaterEntry(entry, this.#termBytes, takesHighest(this.#scope));
    if (isLater || (marks && lacksMarks(entry, marks))) return this.#pass(1 / UNREAD_PER_VISIT, 1 / UNREAD_PER_VISIT);
    const keyOffset = keyStartOf(entry.bytes, entry.start, entry.end);
    if (!isInScope(this.#scope, entry, keyOffset)) return this.#pass(1, 1);
    const isFirst = this.#meetsOnce || isOnlyEntry(entry);
    if (this.#counts?.takeEntry(entry, isFirst) === true) return this.#pass(1 / UNREAD_PER_VISIT, 0);
    ARE_FIRST[BATCH.count] = Number(isFirst);
    BATCH.add(entry, keyOffset);
    if (this.#counts !== null) this.#counts.batchCount = BATCH.count;
    if (BATCH.count >= this.#wantedCount) this.#lookUp();
    return true;
  }

  /** Passes an entry without reading its value. The walk charges a whole visit for it. */
  #pass(visitCount: number, wastedCount: number): false {
    this.budget.left += 1 - visitCount;
    this.#found.wastedCount += wastedCount;
    if (this.#found.wasteLeft <= 0) this.budget.left = 0;
    return false;
  }

  #take(stretch: Stretch): boolean {
    assert(this.#state === "gathering", "stretches are taken only between two look-ups");
    if (!this.#counts!.take(stretch)) return false;
    this.budget.left -= 1 / UNREAD_PER_VISIT;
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
      if (version === null) continue;
      this.#judge(at, found.read(version));
      if (!found.isSpent && !rows.isDiskSlow()) continue;
      this.#state = "cut";
      this.#cutAt = byteString(BATCH.bytes, BATCH.ends[at], BATCH.ends[at + 1]);
      this.budget.left = found.budget.left = 0;
      return this.#counts?.endBatch(at);
    }
    this.#counts?.endBatch(BATCH.count);
    this.#state = "gathering";
    this.#beginBatch();
  }

  #judge(at: number, version: Version): void {
    const found = this.#found;
    const { bytes, ends, keyStarts } = BATCH;
    const key = KEY.set(bytes, ends[at]! + HEAD_BYTES, keyStarts[at]!, ends[at + 1]!);
    // The entry says what its version holds, so that version need not be parsed.
    const isOwn = version.stampHigh === BATCH.stampHighs[at] && version.stampLow === BATCH.stampLows[at];
    const isFirst = isOwn && ARE_FIRST[at] === 1 && !this.#rows.hasExpiredFields(version);
    if (isFirst && this.#provesMatch) {
      const values = this.#valuesOf === null || found.isTotal ? "" : this.#valuesOf(bytes, ends[at]!, key.start);
      if (values !== null) found.add(values, key, version);
      return;
    }
    const document = found.documentOf(version);
    if (document !== null && found.matches(document) && (isFirst || this.#isFirstEntry(document, key)))
      found.addDocument(document, key, version);
  }

  /** A document with several entries is taken only at the first that the walk meets. A stale entry is never that. */
  #isFirstEntry(document: Document, { bytes, positionStart, start }: KeySlice): boolean {
    const { walked } = this.#scan;
    if (walked.length === 0) return true;
    const values = firstEntryOf(walked, takesHighest(this.#scope), document);
    return values !== null && compareWithString(bytes, positionStart, start, values) === 0;
  }
}
