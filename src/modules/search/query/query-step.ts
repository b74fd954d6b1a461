/**
 * One bounded step of a query in one shard. It walks entries or keys, and returns the documents that match. An entry
 * only points to a candidate: the value decides, so a stale entry gives no wrong hit. Any thread.
 */
import { bytesOfString, EMPTY_BYTES } from "../../../core/bytes/bytes.ts";
import { willCopy } from "../../../core/read-meter.ts";
import { covers, hasWords } from "../../../indexing/definition.ts";
import {
  HAS_WIDE,
  HEAD_BYTES,
  isLaterEntry,
  isOnlyEntry,
  keyStartOf,
  lacksMarks,
} from "../../../indexing/entry-format.ts";
import { comesBefore, conditionCount, matches, sortedBy } from "./filter.ts";
import { Groups } from "./groups.ts";
import { hitValue, queriedDocumentAt } from "../../../indexing/hash-document.ts";
import type { Document } from "../../../indexing/json-document.ts";
import type { Hit, OrderField, Plan, QueryAnswer, QueryStep } from "../../../indexing/query-types.ts";
import {
  Budget,
  detached,
  type QueriedRows,
  type Range,
  type Version,
  type Walk,
  walkStep,
} from "../../../indexing/rows.ts";
import { endOf, endOfValue, MISSING, WHOLE_BYTES_MAX } from "../../../indexing/value-format.ts";

/** A step ends when its hits have so many bytes. */
const HIT_BYTES_MAX = 512 * 1024;
/** Testing so many conditions costs about as much as parsing a document. */
const CONDITIONS_PER_PARSE = 8;

/** An entry whose key the query may return. */
interface Candidate extends Pick<Version, "stampHigh" | "stampLow"> {
  readonly entryKey: string;
  readonly key: string;
  /** The walk meets no other entry of the document before it, unless the value has changed since. */
  readonly isFirst: boolean;
  /** The earlier entries of its batch that show their group. */
  readonly groupedCount: number;
}

interface Batch {
  readonly wantedCount: number;
  /** Where the position of a document begins in its only entry; -1 if the entry does not end with it. */
  readonly positionStart: number;
}

export function queryStep(rows: QueriedRows, step: QueryStep): QueryAnswer {
  const { head, ranges, isReverse, sorted, strays, merge } = step.plan;
  const from = startOf(step);
  const found = new StepHits(rows, step);
  const skips = skipsOf(step.plan);
  const reached =
    head === ""
      ? walkValues(rows, { space: "values", ranges, isReverse, from }, step.plan, found)
      : (merge ? walkMerged : walkEntries)(rows, { space: "entries", ranges, isReverse, from, skips }, step, found);
  const hasWide = head !== "" && step.from === null && rows.get("entries", bytesOfString(head + HAS_WIDE), 0) !== null;
  const hasStrays = !!strays && step.from === null && !rows.walk("entries", strays.range, false, () => false);
  const hits = sorted === null ? found.hits : sortHits(found.hits, isReverse).slice(0, step.limit);
  const answer = { hits, matchCount: found.matchCount, repeatCount: found.repeatCount, reached, hasWide, hasStrays };
  return found.groups === null ? answer : { ...answer, groups: found.groups.list() };
}

/** The key after which the walk of a step begins; null at the start of its ranges. */
export function startOf({ plan, from, after }: QueryStep): string | null {
  return from ?? (plan.sorted === null && after !== null ? plan.head + after : null);
}

/** Tells by their values which entries of words cannot give a hit. */
function skipsOf({ walked, marks, isReverse }: Plan): Walk["skips"] {
  const intervals = walked.find(({ field }) => field.type === "searchable")?.intervals;
  if (!intervals) return marks && ((value) => lacksMarks(value, marks));
  const startBytes = intervals.reduce((most, { low }) => Math.max(most, low.length), 0);
  return (value) => isLaterEntry(value, startBytes, isReverse) || (marks !== undefined && lacksMarks(value, marks));
}

/** The length of the term, if the walk covers one range of a part that has only a `searchable` field; otherwise 0. */
function onlyTermBytes({ walked }: Plan): number {
  const intervals = walked.length === 1 && walked[0]!.field.type === "searchable" ? walked[0]!.intervals : null;
  return intervals?.length === 1 ? intervals[0]!.low.length : 0;
}

/** The hits of a step. When there are enough, it uses up the step's budget. */
class StepHits {
  readonly hits: Hit[] = [];
  readonly budget: Budget;
  readonly weight: number;
  readonly groups: Groups | null;
  matchCount = 0;
  repeatCount = 0;
  /** Entries have a budget of their own, because they are collected before their values are read. */
  entryVisitsLeft: number;
  readonly #step: QueryStep;
  readonly #rows: QueriedRows;
  #byteCount = 0;

  constructor(rows: QueriedRows, step: QueryStep) {
    this.#rows = rows;
    this.#step = step;
    this.budget = new Budget(step.visitsMax);
    this.entryVisitsLeft = step.visitsMax / 2;
    this.groups = step.plan.grouping ? new Groups() : null;
    this.weight = 1 + conditionCount(step.plan.filter) / CONDITIONS_PER_PARSE;
  }

  get isSpent(): boolean {
    return this.budget.left <= 0 || this.entryVisitsLeft <= 0;
  }

  /** Drops the hits beyond the limit, and returns the position that a further hit must come before. */
  trim(): string | null {
    const { plan, limit, before } = this.#step;
    if (limit === 0 || this.hits.length < limit) return before;
    sortHits(this.hits, plan.isReverse).length = limit;
    return this.hits[limit - 1]!.position;
  }

  /** Returns the position of the value if the step takes it, and then counts it in its groups. */
  test(key: string, version: Version, met: string | null): string | null {
    const { plan, limit } = this.#step;
    const document = this.#documentOf(version);
    const position = positionOf(plan, key, document, met);
    if (position !== null) this.groups?.addDocument(document!, plan.grouping!.field);
    else if (limit === 0 && document !== null && plan.walked.some(({ field }) => hasWords(field)))
      this.repeatCount += Number(sortedBy(plan.walked, plan.isReverse, document)?.concat(key) !== met);
    return position;
  }

  /** The group of a document by its only entry. Null if its value has to be read. */
  groupOf(entryKey: string): string | null {
    const at = this.#step.plan.grouping?.at ?? -1;
    // A field of a hash may have expired.
    if (at < 0 || this.#step.plan.hashFields !== undefined) return null;
    let start = HEAD_BYTES;
    for (let passed = 0; passed < at; passed++) start = endOfValue(entryKey, start);
    const value = entryKey.slice(start, endOfValue(entryKey, start));
    return value.length > WHOLE_BYTES_MAX ? null : value;
  }

  countGroups(values: readonly string[]): void {
    for (const value of values) if (value !== MISSING) this.groups!.add(value, 1);
  }

  #documentOf(version: Version): Document | null {
    return queriedDocumentAt(this.#rows, this.#step.plan.hashFields !== undefined, version, this.budget);
  }

  /** The hit keeps the key, and the bytes of a version that owns them. */
  add(position: string, key: Uint8Array, version: Version, ownsValue: boolean): void {
    const { plan, after, before, limit, keysOnly } = this.#step;
    if (after !== null && !comesBefore(after, position, plan.isReverse)) return;
    if (before !== null && !comesBefore(position, before, plan.isReverse)) return;
    this.matchCount += 1;
    if (limit === 0) return;
    const isReady = ownsValue && plan.hashFields === undefined;
    const value = keysOnly ? EMPTY_BYTES : isReady ? version.value : hitValue(this.#rows, version, plan.hashFields);
    willCopy(key.length + value.length, HIT_BYTES_MAX);
    this.hits.push({ position, key, value, expiryMs: version.expiryMs });
    this.#byteCount += key.length + value.length;
    if (this.#byteCount > HIT_BYTES_MAX || (plan.sorted === null && this.hits.length === limit)) this.budget.left = 0;
  }
}

function walkValues(rows: QueriedRows, walk: Walk, plan: Plan, found: StepHits): string | null {
  return walkStep(rows, walk, found.budget, (key, walked) => {
    const version = plan.hashFields === undefined ? walked : detached(walked);
    found.budget.read(version, found.weight);
    const position = found.test(key, version, null);
    if (position !== null) found.add(position, bytesOfString(key), version, false);
  });
}

function walkEntries(rows: QueriedRows, walk: Walk, step: QueryStep, found: StepHits): string | null {
  const { sorted, isExact, marks } = step.plan;
  const mayEndSoon = sorted === null && step.limit > 0;
  const positionStart = sorted === null ? HEAD_BYTES : -1;
  for (let rest = walk, factor = isExact || marks ? 1 : 4; ; factor *= 4) {
    const wantedCount = mayEndSoon ? factor * (step.limit - found.hits.length) : Number.POSITIVE_INFINITY;
    const from = walkBatch(rows, rest, step.plan, found, { wantedCount, positionStart });
    if (from === null || found.isSpent) return from;
    rest = { ...walk, from };
  }
}

/** Walks one range after the other, each only between the cursor and the last of the best hits so far. */
function walkMerged(rows: QueriedRows, walk: Walk, { plan, after, limit }: QueryStep, found: StepHits): string | null {
  const { ranges, isReverse } = walk;
  let before = found.trim();
  for (let passed = 0; passed < ranges.length; passed++) {
    const at = isReverse ? ranges.length - 1 - passed : passed;
    const positionStart = plan.merge!.isLastField ? plan.merge!.starts[at]! : -1;
    let { from } = walk;
    for (let wantedCount = limit || Number.POSITIVE_INFINITY; ; wantedCount *= 2) {
      const range = isReverse ? narrowed(plan, at, before, after) : narrowed(plan, at, after, before);
      if (range.low >= range.high) break;
      const { matchCount } = found;
      from = walkBatch(rows, { ...walk, ranges: [range], from }, plan, found, { wantedCount, positionStart });
      if (found.matchCount > matchCount) before = found.trim();
      if (from === null) break;
      if (found.isSpent) return from;
    }
  }
  return null;
}

/** The part of a merged range that can have hits between two positions. */
function narrowed({ ranges, merge }: Plan, at: number, lowest: string | null, highest: string | null): Range {
  const { starts, isLastField } = merge!;
  const { low, high } = ranges[at]!;
  const boundAt = (position: string): string =>
    low.slice(0, starts[at]) + (isLastField ? position : position.slice(0, endOfValue(position, 0)));
  const from = lowest === null ? low : boundAt(lowest);
  const to = highest === null ? high : isLastField ? boundAt(highest) : endOf(boundAt(highest));
  return { low: [low, from].sort()[1]!, high: [high, to].sort()[0]! };
}

/** Collects entries, and then looks up their values together. */
function walkBatch(rows: QueriedRows, walk: Walk, plan: Plan, found: StepHits, batch: Batch): string | null {
  const { isExact, prefixes, grouping } = plan;
  const { wantedCount, positionStart } = batch;
  const mayProve = isExact && positionStart >= 0 && !grouping;
  const termBytes = onlyTermBytes(plan);
  const budget = new Budget(found.entryVisitsLeft);
  const candidates: Candidate[] = [];
  const keys: Uint8Array[] = [];
  // These count only as far as the step gets, because the next step walks the later entries again.
  const grouped: string[] = [];
  let unusedVisits = 0;
  const reached = walkStep(rows, walk, budget, (entryKey, { value, stampHigh, stampLow }) => {
    const key = entryKey.slice(keyStartOf(value));
    const isOnly = isOnlyEntry(value);
    if (!covers(prefixes, key)) return;
    const group = isOnly ? found.groupOf(entryKey) : null;
    if (group !== null) return void grouped.push(group);
    const isFirst = isOnly || (termBytes > 0 && !isLaterEntry(value, termBytes, plan.isReverse));
    candidates.push({ entryKey, key, isFirst, stampHigh, stampLow, groupedCount: grouped.length });
    if (keys.push(bytesOfString(key)) < wantedCount) return;
    unusedVisits = budget.left;
    budget.left = 0;
  });
  found.entryVisitsLeft = unusedVisits + budget.left;
  const versions = keys.length === 0 ? null : rows.values(keys);
  for (let at = 0; at < candidates.length; at++) {
    const { entryKey, key, isFirst, stampHigh, stampLow, groupedCount } = candidates[at]!;
    const version = versions!.next().value;
    if (!version) continue;
    found.budget.read(version, found.weight);
    // This version has written the entry, so its value need not be parsed.
    const isProven =
      isFirst && version.stampHigh === stampHigh && version.stampLow === stampLow && !rows.hasExpiredFields(version);
    const position =
      mayProve && isProven ? entryKey.slice(positionStart) : found.test(key, version, entryKey.slice(HEAD_BYTES));
    if (position !== null) found.add(position, keys[at]!, version, true);
    if (rows.isStepOver?.() === true) found.budget.left = 0;
    if (found.budget.left > 0) continue;
    found.countGroups(grouped.slice(0, groupedCount));
    return entryKey;
  }
  found.countGroups(grouped);
  return reached;
}

export function sortHits(hits: Hit[], isReverse: boolean): Hit[] {
  return hits.sort((a, b) => (comesBefore(a.position, b.position, isReverse) ? -1 : 1));
}

/** Null unless the value matches, and the walk has met it at its first entry. */
function positionOf(plan: Plan, key: string, document: Document | null, met: string | null): string | null {
  const { walked, sorted, isReverse } = plan;
  if (document === null || !matches(plan.filter, document)) return null;
  const position = (order: readonly OrderField[]): string | null =>
    sortedBy(order, isReverse, document)?.concat(key) ?? null;
  if (walked.length > 0 && position(walked) !== met) return null;
  return sorted === null ? (met ?? key) : position(sorted);
}
