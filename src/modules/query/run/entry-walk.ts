/**
 * The walk of one step over the entries of an index. It gathers entries in a batch, and looks up their values together.
 * An entry only points to a candidate: the value decides, so a stale entry gives no wrong hit. Only a count may take an
 * entry for its document, if the index allows that. Any thread.
 *
 *   new ─► gathering ◄─► judging ─► cut
 *              └─► finished ◄────────┘
 *
 * Invariants:
 * - A walk runs once. During that call it has the thread's buffers, and nothing that it returns points into them.
 * - Entries join the batch only while the walk is gathering, so the batch is unchanged while it is judged.
 */
import { assert } from "../../../core/assert.ts";
import { byteString, compareWithString, hasStringAt } from "../../../core/bytes/bytes.ts";
import { HEAD_BYTES, isLaterEntry, isOnlyEntry, keyStartOf, lacksMarks } from "../../../indexing/entry-format.ts";
import type { Document } from "../../../indexing/json-document.ts";
import { BATCH_KEYS_MAX, KeyBatch, type QueriedRows } from "../../../indexing/key-batch.ts";
import type { Plan, QueryStep } from "../../../indexing/query-types.ts";
import { Budget, keyOf, type Row, type Stretch, type Version, type Walk, walkStep } from "../../../indexing/rows.ts";
import { endOfValue, type Interval, MISSING, TAGS, WHOLE_BYTES_MAX } from "../../../indexing/value-format.ts";
import { firstEntryOf, takesHighest } from "../language/filter.ts";
import { beyond, MergedOrder, type Piece } from "./merged-order.ts";
import { PlacedKey, type StepHits } from "./matches.ts";

/** So many entries whose values are not read cost one visit. */
export const UNREAD_PER_VISIT = 8;
/** Reading so many values too many costs less than the seeks that would avoid it. */
const UNORDERED_ENTRIES_MIN = 8;
/** A search judges its walk after rejecting so many bytes of values, and gives it up if so many are likely in all. */
const [REJECTED_BYTES_MIN, LIKELY_REJECTED_BYTES_MAX] = [4096, 48 * 1024];
/** The look-up of a value costs as much as splitting so many bytes into words. */
const LOOK_UP_BYTES = 64;

/** What a count may take from entries alone: nothing, the groups of `countBy`, or also the number of matches. */
export type Belief = "none" | "groups" | "all";

/** The place of an entry among those of its document, when the entry was written. */
const Rank = { unknown: 0, first: 1, only: 2 } as const;

type State =
  | "new"
  /** Entries join the batch. */
  | "gathering"
  /** The documents of the batch are read. */
  | "judging"
  /** The budget has ended within a batch. The next step walks the later entries again. */
  | "cut"
  | "finished";

/** The memory of the walk that is running. */
class WalkBuffers {
  isInUse = false;
  readonly batch = new KeyBatch();
  /** For each entry of the batch, its `Rank`, and the believed entries before it. */
  readonly ranks = new Uint8Array(BATCH_KEYS_MAX);
  readonly believedCounts = new Int32Array(BATCH_KEYS_MAX);
  /** The key of the document that is being judged. It lies in the batch. */
  readonly key = new PlacedKey();
}

/** One for the thread. */
const BUFFERS = new WalkBuffers();

export function termBytesOf(intervals: readonly Interval[]): number {
  return intervals.reduce((most, { low }) => Math.max(most, low.length), TAGS.string.length);
}

/** Whether the entries tell the first one of each document: the walk has one range, which ends in searchable words. */
export function meetsTextsOnce({ walked, ranges }: Plan): boolean {
  if (walked.at(-1)?.field.type !== "searchable" || ranges.length !== 1) return false;
  return walked.slice(0, -1).every(({ intervals }) => intervals?.length === 1 && intervals[0]!.isPoint);
}

/** Whether the query may find the document of the entry. */
export function isCovered(
  { prefixes, excluded }: Plan,
  { keyMemory, keyStart, keyEnd }: Row,
  keyOffset: number,
): boolean {
  if (excluded !== undefined && hasStringAt(keyMemory, keyStart + keyOffset, keyEnd, excluded)) return false;
  for (let i = 0; i < prefixes.length; i++)
    if (hasStringAt(keyMemory, keyStart + keyOffset, keyEnd, prefixes[i]!)) return true;
  return false;
}

export class EntryWalk {
  readonly #rows: QueriedRows;
  readonly #step: QueryStep;
  readonly #plan: Plan;
  readonly #found: StepHits;
  readonly #belief: Belief;
  /** Entries have a budget of their own, because they are collected before their values are read. */
  readonly #budget: Budget;
  /** The length of the longest term in a field of the type `searchable`, or of its tag without a term; otherwise 0. */
  readonly #termBytes: number;
  readonly #meetsOnce: boolean;
  readonly #merged: MergedOrder | null;
  #state: State = "new";
  /** In a merged walk, the position that a further hit must come before. */
  #before: string | null = null;
  /** Where the position of a document begins in its first entry. Null unless that entry proves a match. */
  #positionStart: number | null = null;
  /** The batch is looked up when it has so many entries. */
  #wantedCount = 0;
  #entriesPerHit: number;
  /** The groups of believed entries that follow one in the batch. They count only as far as the step gets. */
  readonly #believed: string[] = [];
  /** For each of these, the entries for which it stands: one, or those of a stretch. */
  readonly #believedSizes: number[] = [];
  /** The values of the last believed entry up to its group, which its neighbours often share, and that group. */
  #lastGroup: { readonly start: string; readonly value: string } | null = null;
  /** In the state `cut`, the last entry that was judged. */
  #cutAt = "";
  #rejectedBytes = 0;

  constructor(rows: QueriedRows, step: QueryStep, found: StepHits, belief: Belief) {
    const { walked, isExact, marks } = step.plan;
    this.#rows = rows;
    this.#step = step;
    this.#plan = step.plan;
    this.#found = found;
    this.#belief = belief;
    this.#merged = step.plan.merge ? new MergedOrder(step.plan) : null;
    this.#budget = new Budget(step.visitsMax / 2);
    this.#entriesPerHit = isExact || marks ? 1 : 4;
    const words = walked.find(({ field }) => field.type === "searchable");
    this.#termBytes = words === undefined ? 0 : termBytesOf(words.intervals ?? []);
    this.#meetsOnce = meetsTextsOnce(step.plan);
  }

  /**
   * Whether the lists of the plan's terms would give the page sooner. A walk needs no more than its page, so it is
   * faster while the marks of the entries rule out most other documents, as they do for short texts.
   */
  get prefersLists(): boolean {
    const { terms, sorted } = this.#plan;
    if (terms === undefined || this.#rejectedBytes < REJECTED_BYTES_MIN) return false;
    const likelyBytes = (this.#rejectedBytes * this.#step.limit) / (this.#found.matchCount + 1);
    return sorted !== null || likelyBytes > LIKELY_REJECTED_BYTES_MAX;
  }

  /** Returns the `from` of the next step, or null at the end. Throws CORRUPTION. */
  run(from: string | null): string | null {
    const { ranges, sorted, isReverse } = this.#plan;
    assert(this.#state === "new", "a walk runs once");
    assert(!BUFFERS.isInUse, "no step begins within another step of its thread");
    BUFFERS.isInUse = true;
    this.#state = "gathering";
    try {
      if (this.#merged !== null) return this.#walkMerged(this.#merged, from);
      return this.#walk({ ranges, isReverse, from }, sorted === null ? HEAD_BYTES : null);
    } finally {
      this.#state = "finished";
      BUFFERS.isInUse = false;
    }
  }

  /** Walks one range after the other, each only between the cursor and the last of the best hits so far. */
  #walkMerged(order: MergedOrder, first: string | null): string | null {
    const { ranges, isReverse } = this.#plan;
    const { after } = this.#step;
    let from = first;
    this.#before = this.#found.trim();
    for (let passed = 0; passed < ranges.length; passed++) {
      const at = isReverse ? ranges.length - 1 - passed : passed;
      const pieces =
        from === null ? order.between(at, after, this.#before) : order.resume(at, from, after, this.#before);
      if (pieces === null) continue;
      from = this.#walkPieces(order, pieces, at);
      if (from !== null) return from;
    }
    assert(from === null, "a step continues in one of the ranges of its plan");
    return null;
  }

  /** Returns the `from` of the next step, or null at the end of the pieces. */
  #walkPieces(order: MergedOrder, all: readonly Piece[], at: number): string | null {
    const found = this.#found;
    const { isLastField, starts } = this.#plan.merge!;
    const { limit } = this.#step;
    const enoughCount = found.matchCount + limit;
    let pieces = all;
    for (let growth = 1; pieces.length > 0; ) {
      const { matchCount } = found;
      const wantedCount = limit === 0 ? Number.POSITIVE_INFINITY : growth * Math.max(1, enoughCount - matchCount);
      const [piece, later] = this.#nextPiece(order, pieces, wantedCount);
      pieces = later;
      if (piece === undefined) continue;
      const isReverse = order.isDescending(piece);
      const entriesMax = order.isOrdered(piece) ? wantedCount : Number.POSITIVE_INFINITY;
      const reached = this.#walk(
        { ranges: [piece], isReverse, from: null },
        isLastField ? starts[at]! : null,
        entriesMax,
      );
      if (reached !== null) {
        if (found.budget.left <= 0 || this.#budget.left <= 0) return order.fromAt(piece, reached);
        pieces = [...beyond(piece, reached, isReverse), ...pieces];
        growth *= 2;
      }
      if (found.matchCount === matchCount) continue;
      this.#before = found.trim();
      pieces = order.before(pieces, this.#before);
    }
    return null;
  }

  /**
   * Takes the first piece, or its short runs if it is not in order. It reads no value to tell these from a long one.
   */
  #nextPiece(order: MergedOrder, pieces: readonly Piece[], wantedCount: number): [Piece | undefined, readonly Piece[]] {
    const [piece, ...rest] = pieces as [Piece, ...Piece[]];
    if (order.isOrdered(piece)) return [piece, rest];
    assert(this.#step.limit > 0, "a count walks each entry once, so its entries must be in order");
    let leftCount = Math.min(Math.max(wantedCount, UNORDERED_ENTRIES_MIN), BATCH_KEYS_MAX);
    this.#budget.left -= leftCount / UNREAD_PER_VISIT;
    let entry = "";
    const isShort = this.#rows.walk("entries", piece, order.isDescending(piece), (row) => {
      if (leftCount-- > 0) return true;
      entry = keyOf(row);
      return false;
    });
    if (isShort) return [piece, rest];
    const [earlier, later] = order.splitAt(piece, entry);
    return [earlier, [...later, ...rest]];
  }

  /** Pauses after `entriesMax` entries whose values it reads. */
  #walk(
    walk: Pick<Walk, "ranges" | "isReverse" | "from">,
    positionStart: number | null,
    entriesMax = Infinity,
  ): string | null {
    const { ranges, isReverse, from } = walk;
    const { isExact, grouping } = this.#plan;
    const budget = this.#budget;
    this.#positionStart = isExact && !grouping && !this.#step.aggregate ? positionStart : null;
    this.#beginBatch();
    let entriesLeft = entriesMax;
    let unusedVisits = 0;
    const take = this.#believesEntries() ? (stretch: Stretch) => this.#take(stretch) : undefined;
    const reached = walkStep(this.#rows, { space: "entries", ranges, isReverse, from, take }, budget, (entry) => {
      if (!this.#visit(entry) || --entriesLeft > 0) return;
      unusedVisits = budget.left;
      budget.left = 0;
    });
    budget.left += unusedVisits;
    if (this.#state === "gathering" && BUFFERS.batch.count > 0) this.#lookUp();
    return this.#state === "cut" ? this.#cutAt : reached;
  }

  /** A page in the order of the walk first looks up only what it needs. Each further batch expects more misses. */
  #beginBatch(): void {
    assert(this.#state === "gathering", "a walk that was cut begins no batch");
    const { limit } = this.#step;
    const mayEndSoon = this.#plan.sorted === null && limit > 0;
    const neededCount = mayEndSoon ? this.#entriesPerHit * (limit - this.#found.hitCount) : BATCH_KEYS_MAX;
    this.#wantedCount = Math.min(BATCH_KEYS_MAX, neededCount);
    this.#entriesPerHit = Math.min(BATCH_KEYS_MAX, 4 * this.#entriesPerHit);
    BUFFERS.batch.count = 0;
  }

  /** Returns whether the entry has joined the batch. */
  #visit(entry: Row): boolean {
    assert(this.#state === "gathering", "entries are visited only between two look-ups");
    const { batch, ranks, believedCounts } = BUFFERS;
    const { bytes, start, end } = entry;
    const { marks } = this.#plan;
    const isLater = this.#termBytes > 0 && isLaterEntry(entry, this.#termBytes, takesHighest(this.#plan));
    if (isLater || (marks && lacksMarks(entry, marks))) return this.#passUnread();
    const keyOffset = keyStartOf(bytes, start, end);
    if (!isCovered(this.#plan, entry, keyOffset)) return false;
    const rank = isOnlyEntry(entry) ? Rank.only : this.#meetsOnce ? Rank.first : Rank.unknown;
    const group = this.#believesEntries() ? this.#believedGroup(entry, rank) : null;
    if (group !== null) {
      this.#believe(group, 1);
      return this.#passUnread();
    }
    ranks[batch.count] = rank;
    believedCounts[batch.count] = this.#believed.length;
    batch.add(entry, keyOffset);
    if (batch.count >= this.#wantedCount) this.#lookUp();
    return true;
  }

  /** Counts a stretch in place of its entries. All of them have the last group if both bounds begin with it. */
  #take({ low, high, count }: Stretch): boolean {
    assert(this.#state === "gathering", "stretches are taken only between two look-ups");
    const last = this.#lastGroup;
    const hasOneGroup =
      last !== null && low.startsWith(last.start, HEAD_BYTES) && high.startsWith(last.start, HEAD_BYTES);
    if (this.#plan.grouping && !hasOneGroup) return false;
    this.#believe(last?.value ?? MISSING, count);
    this.#budget.left -= 1 / UNREAD_PER_VISIT;
    return true;
  }

  #believe(group: string, count: number): void {
    if (BUFFERS.batch.count === 0) return this.#count(group, count);
    this.#believed.push(group);
    this.#believedSizes.push(count);
  }

  /** Takes back most of the visit that the walk charges. */
  #passUnread(): false {
    this.#budget.left += 1 - 1 / UNREAD_PER_VISIT;
    return false;
  }

  /** Whether the only entry of a document is enough to count it. */
  #believesEntries(): boolean {
    const { grouping } = this.#plan;
    if (grouping) return this.#belief !== "none" && grouping.at >= 0;
    return this.#belief === "all" && this.#positionStart !== null;
  }

  /** Null if the value has to be read. A count without groups gets MISSING. */
  #believedGroup(entry: Row, rank: number): string | null {
    const { grouping } = this.#plan;
    if (!grouping) return rank === Rank.unknown ? null : MISSING;
    if (rank !== Rank.only) return null;
    const last = this.#lastGroup;
    if (last !== null && hasStringAt(entry.keyMemory, entry.keyStart + HEAD_BYTES, entry.keyEnd, last.start))
      return last.value;
    const values = keyOf(entry, HEAD_BYTES);
    let start = 0;
    for (let passed = 0; passed < grouping.at; passed++) start = endOfValue(values, start);
    const value = values.slice(start, endOfValue(values, start));
    if (value.length > WHOLE_BYTES_MAX) return null;
    this.#lastGroup = { start: values.slice(0, start + value.length), value };
    return value;
  }

  #count(group: string, count: number): void {
    const found = this.#found;
    if (found.groups === null) found.matchCount += count;
    else if (group !== MISSING) found.groups.add(group, count);
  }

  /** Judges the documents of the batch, until the budget ends. */
  #lookUp(): void {
    const rows = this.#rows;
    const { budget } = this.#found;
    const believed = this.#believed;
    const { batch, believedCounts } = BUFFERS;
    this.#state = "judging";
    rows.lookUp(batch);
    for (let at = 0; at < batch.count && this.#state === "judging"; at++) {
      const version = rows.foundAt(at);
      if (version === null) continue;
      this.#judge(at, this.#found.read(version));
      if (rows.isDiskSlow() || this.prefersLists) budget.left = 0;
      if (budget.left > 0) continue;
      this.#state = "cut";
      this.#cutAt = byteString(batch.bytes, batch.ends[at], batch.ends[at + 1]);
      this.#budget.left = 0;
      believed.length = believedCounts[at]!;
    }
    for (let at = 0; at < believed.length; at++) this.#count(believed[at]!, this.#believedSizes[at]!);
    if (this.#believedSizes.length > 0) believed.length = this.#believedSizes.length = 0;
    if (this.#state === "cut") return;
    this.#state = "gathering";
    this.#beginBatch();
  }

  #judge(at: number, version: Version): void {
    const found = this.#found;
    const { batch, ranks } = BUFFERS;
    const { bytes, ends, keyStarts } = batch;
    const start = ends[at]!;
    const key = BUFFERS.key.set(bytes, start + HEAD_BYTES, keyStarts[at]!, ends[at + 1]!);
    // The entry says what its version holds, so that version need not be parsed.
    const isOwn = version.stampHigh === batch.stampHighs[at] && version.stampLow === batch.stampLows[at];
    const rank = isOwn && !this.#rows.hasExpiredFields(version) ? ranks[at] : Rank.unknown;
    if (rank !== Rank.unknown && this.#positionStart !== null) {
      const needsValues = this.#merged !== null && !found.onlyCounts;
      const values = needsValues ? this.#merged.placed(byteString(bytes, start + this.#positionStart, key.start)) : "";
      return values === null ? undefined : found.add(values, key, version);
    }
    const document = found.documentOf(version);
    if (document === null) return;
    if (found.matches(document) && (rank !== Rank.unknown || this.#isFirstEntry(document, key)))
      found.addMatch(document, key, version);
    else this.#rejectedBytes += LOOK_UP_BYTES + version.end - version.start;
  }

  /** A document with several entries is taken only at the first that the walk meets. A stale entry is never that. */
  #isFirstEntry(document: Document, { bytes, positionStart, start }: PlacedKey): boolean {
    const { walked } = this.#plan;
    if (walked.length === 0) return true;
    const values = firstEntryOf(walked, takesHighest(this.#plan), document);
    return values !== null && compareWithString(bytes, positionStart, start, values) === 0;
  }
}
