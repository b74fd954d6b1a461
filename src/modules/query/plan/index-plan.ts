/**
 * Plans the scans of indexes. A part of an index can be used if the query restricts its first field or sorts by it.
 * Equalities on the leading fields and a range on the next one give the ranges of the scan. Any thread.
 */
import { assert } from "../../../core/assert.ts";
import { type Field, hasWords, type IndexDefinition, isOrdered, mayListMissing } from "../../../indexing/definition.ts";
import { type IndexPart, mistypedMark, partsOf, tagOf } from "../../../indexing/entry-format.ts";
import type { Filter, MergeScan, OrderField, RangeScan } from "../../../indexing/query-types.ts";
import { type Range, rangeOfPrefix } from "../../../indexing/rows.ts";
import { type Marks, marksOf } from "../../../indexing/search-words.ts";
import { areWhole, cutInterval, intervalOf, MISSING, unionOf } from "../../../indexing/value-format.ts";
import { conditionOn } from "../language/order.ts";
import { fieldsWith, type Query } from "../language/query.ts";
import {
  conjunctsOf,
  isSameField,
  isUnindexable,
  rulesOut,
  withFoldedConditions,
  withJoinedTerms,
} from "../language/where.ts";
import { meetsTextsOnce, type SearchTerm, termBytesOf } from "../text/posting-lists.ts";
import { fieldsOf } from "../totals/totals.ts";
import { missingScan } from "./nulls-last.ts";
import type { NullsLast, Plan, PostingLists } from "./sources.ts";

/** No condition lists more values than this, so the first field of a part can always be used. */
const RANGES_MAX = 10_000;
/** Further terms of a search get no list, and are only tested. */
const TERMS_MAX = 8;
/** Of a plan that finds at most one document for each of its ranges. */
export const SINGLE_SCORE = 100;
/** As much as one range. */
const MISSING_SCORE = 4;

/** A plan, with the facts by which it is compared with others. */
export interface IndexPlan extends Plan {
  readonly index: IndexDefinition;
  readonly scan: RangeScan | MergeScan;
  /** A higher score means fewer entries to visit. */
  readonly score: number;
  /** The leading fields of the index that a condition restricts, and the fields of the order that the entries give. */
  readonly restrictedCount: number;
  readonly orderedCount: number;
  /** Whether a search restricts the scan. */
  readonly walksWords: boolean;
  /** Gives the same result as the scan; null unless that may be faster. */
  readonly lists: PostingLists | null;
}

interface Ranges {
  readonly ranges: readonly Range[];
  /** For each range, where the value of the merged field begins. */
  readonly starts: readonly number[];
  /** No bound was cut. */
  readonly isWhole: boolean;
}

interface Restrictions {
  readonly walked: OrderField[];
  /** The leading fields that have a condition, and those whose condition lists single values. */
  usedCount: number;
  pointCount: number;
  /** Whether the walk gives the order of the query. */
  isInOrder: boolean;
  /** The place of the first field of the order, if the walk or each of its ranges is sorted by it; otherwise -1. */
  orderField: number;
  /** The same place if the hits have to be merged, or their ties sorted; otherwise -1. */
  mergedField: number;
}

/**
 * The indexes cover the keys of the query. The best plan comes first. A merge takes at most `mergedMax` fields of the
 * order from the entries, and a total gains nothing from more than one.
 */
export function plansOn(
  indexes: readonly IndexDefinition[],
  query: Query,
  mergedMax = query.wanted.kind === "page" ? query.order.fields.length : 1,
): IndexPlan[] {
  const plans: IndexPlan[] = [];
  for (const index of indexes) {
    for (const part of partsOf(index)) {
      const plan = planOn(part, query, mergedMax);
      if (plan !== null) plans.push(plan);
    }
  }
  return plans.length > 1 ? plans.sort((a, b) => b.score - a.score) : plans;
}

/**
 * The plans for `exists: false` on the first field of an index. They sort their matches by `sorted`, and then by key,
 * as a scan of the keys does.
 */
export function plansOnMissing({ covering, filter, scope }: Query, sorted: readonly OrderField[]): IndexPlan[] {
  if (!conjunctsOf(filter).some(({ kind }) => kind === "not")) return [];
  return covering.flatMap((index): IndexPlan | [] => {
    const field = index.listsMissing ? ruledOutField(index, filter) : null;
    if (field === null) return [];
    const scan = missingScan(
      partsOf(index)[0]!.head,
      field,
      { filter, sorted: sorted.length > 0 ? sorted : null },
      scope,
    );
    const source = scan.sorted === null ? ({ kind: "missing", scan } as const) : scan;
    return {
      source,
      index,
      scan,
      score: MISSING_SCORE,
      restrictedCount: 1,
      orderedCount: 0,
      walksWords: false,
      lists: null,
    };
  });
}

/** The first field of the index, if the filter has `exists: false` on it. Case does not matter for that. */
export function ruledOutField(index: IndexDefinition, filter: Filter): Field | null {
  if (!mayListMissing(index)) return null;
  const { path, folds, separator } = partsOf(index)[0]!.fields[0]!;
  const fields = [undefined, folds].map((one): Field => ({ path, type: "any", folds: one, separator }));
  return fields.find((field) => rulesOut(filter, field)) ?? null;
}

/** The filter with the further conditions that let the fields that ignore case serve it. */
export function foldedFilter(filter: Filter, indexes: readonly IndexDefinition[]): Filter {
  const folded = fieldsWith(indexes, ({ folds }) => folds === true);
  return folded.length === 0 ? filter : withFoldedConditions(filter, folded);
}

/** Null if the part is of no use. */
function planOn(part: IndexPart, query: Query, mergedMax: number): IndexPlan | null {
  const { index, fields, searched } = part;
  const { order, wanted } = query;
  const words = fields.findIndex(hasWords);
  const filter = searched.length > 1 ? withJoinedTerms(query.filter, fields[words]!, searched) : query.filter;
  const plan = scanOn(part, filter === query.filter ? query : { ...query, filter }, mergedMax);
  if (plan === null || (order.isRanked && !(index.isRanked && plan.walksWords))) return null;
  const { source: scan } = plan;
  if (!plan.walksWords || scan.kind !== "ranges") return plan;
  if (order.isRanked) return { ...plan, source: { kind: "ranked", scan, terms: termsOf(scan, words) } };
  // Posting lists have the entries of whole terms, and give no order by a field.
  if (plan.orderedCount > 0 || scan.walked[words + 1]?.intervals) return plan;
  const lists = { kind: "lists", scan, terms: termsOf(scan, words) } as const;
  // A walk would split each text into words to count it once, unless its entries prove that.
  const isTotal = wanted.kind === "totals";
  if (lists.terms.length === 1 && !(isTotal && !(scan.isExact && meetsTextsOnce(scan)))) return plan;
  // Lists spare a plain count all values. Other totals read their matches anyway, so they race as a page does.
  const beginsWithLists = isTotal && (lists.terms.length === 1 || fieldsOf(wanted.parts).length === 0);
  return { ...plan, source: beginsWithLists ? lists : scan, lists };
}

/** The first terms of the search in the walked field at this place. */
function termsOf({ head, walked, filter }: RangeScan, words: number): SearchTerm[] {
  const conjuncts = conjunctsOf(filter);
  const leading = walked.slice(0, words);
  const proven = leading.map(({ field }) => conjuncts.indexOf(conditionOn(field, filter)!));
  const leadingCount = leading.reduce((count, { intervals }) => count * intervals!.length, 1);
  const terms: SearchTerm[] = [];
  let rangeCount = 0;
  for (const [at, one] of conjuncts.entries()) {
    if (one.kind !== "within" || !isSameField(one.field, walked[words]!.field)) continue;
    const { intervals } = one;
    rangeCount += leadingCount * intervals.length;
    if (terms.length === TERMS_MAX || rangeCount > RANGES_MAX) break;
    const { ranges, isWhole } = rangesOf(head, [...leading, { ...walked[words]!, intervals }], -1);
    terms.push({ ranges, conditions: isWhole ? [...proven, at] : [], termBytes: termBytesOf(intervals) });
  }
  assert(terms.length > 0, "the term that a plan walks is within the limit of ranges");
  return terms;
}

function scanOn(part: IndexPart, query: Query, mergedMax: number): IndexPlan | null {
  const { index, head, fields } = part;
  const { filter, order } = query;
  const isPage = query.wanted.kind === "page";
  if (order.fields.length === 0 && conditionOn(fields[0]!, filter) === undefined) return null;
  const walk = restrictions(part, query);
  const { walked, isInOrder, usedCount, pointCount, mergedField } = walk;
  const conditionCount = conjunctsOf(filter).length;
  if (walked[0]!.intervals === null) return null;
  // An index that only gives the order may be walked as a whole. A page accepts that if no other index could do better.
  if (usedCount === 0 && !(query.mayScan || conditionCount === 0 || (isPage && isUnindexable(filter)))) return null;
  const { ranges, starts, isWhole } = rangesOf(head, walked, mergedField);
  const isExact = isWhole && usedCount === conditionCount;
  const sorted = isInOrder ? null : order.fields;
  // The range of the only condition needs no marks.
  const marks = conditionCount === 1 && usedCount === 1 ? null : marksFor(fields, filter);
  // biome-ignore format: a list
  let scan: RangeScan | MergeScan = { kind: "ranges", head, ranges, filter, sorted, walked, isExact, marks, mistyped: [] };
  const fieldCount = mergedField < 0 ? 0 : mergedCount(part, order.fields.slice(0, mergedMax), walk);
  if (fieldCount > 0) {
    // A total must meet each entry once, so it cannot turn round for the keys of an opposed field.
    const mayOrderKeys = isPage || !order.fields[0]!.isOpposed;
    const isLastField =
      fieldCount === order.fields.length && mergedField + fieldCount === fields.length && mayOrderKeys;
    scan = { ...scan, kind: "merge", sorted: order.fields, starts, fieldCount, isLastField };
  }
  const source = walk.orderField < 0 ? scan : inOrder(scan, part, order.fields, walk.orderField);
  const score =
    (index.isUnique && pointCount === fields.length ? SINGLE_SCORE : 0) +
    4 * (usedCount + pointCount) +
    (isInOrder ? 2 : fieldCount > 0 ? 0.9 + fieldCount / 10 : 0) -
    // Without a search, a walk passes an entry for each word of each document.
    (walked.some(({ field, intervals }) => intervals === null && hasWords(field)) ? 0.5 : 0) -
    fields.length / 100;
  return {
    source,
    index,
    scan: source.kind === "nullsLast" ? source.scan : source,
    score,
    restrictedCount: usedCount,
    orderedCount: isInOrder ? order.fields.length : fieldCount,
    walksWords: walked.some(({ field, intervals }) => intervals !== null && hasWords(field)),
    lists: null,
  };
}

/** Each combination of the intervals of the leading fields is a range. */
function rangesOf(head: string, walked: readonly OrderField[], mergedField: number): Ranges {
  let ranges = [rangeOfPrefix(head)];
  let starts = [0];
  let isWhole = true;
  for (let at = 0; walked[at]?.intervals; at++) {
    const intervals = walked[at]!.intervals!;
    const cut = areWhole(intervals) ? intervals : unionOf(intervals.map(cutInterval));
    isWhole &&= cut === intervals;
    const [outer, outerStarts] = [ranges, starts];
    ranges = [];
    starts = [];
    for (let place = 0; place < outer.length; place++) {
      const prefix = outer[place]!.low;
      for (const { low, high } of cut) {
        ranges.push({ low: prefix + low, high: prefix + high });
        starts.push(at === mergedField ? prefix.length : outerStarts[place]!);
      }
    }
  }
  return { ranges, starts, isWhole };
}

/** Null unless the filter searches the words of one of the fields. */
function marksFor(fields: readonly Field[], filter: Filter): Marks | null {
  const field = fields.find(hasWords);
  if (field === undefined) return null;
  const starts: string[] = [];
  for (const one of conjunctsOf(filter))
    if (one.kind === "within" && isSameField(one.field, field) && one.intervals.length === 1)
      starts.push(one.intervals[0]!.low);
  return starts.length === 0 ? null : marksOf(starts);
}

/** The first fields of the order that follow each other in the part. */
function mergedCount({ index, fields }: IndexPart, order: readonly OrderField[], walk: Restrictions): number {
  const follows = (sorted: OrderField, place: number): boolean => {
    const at = walk.mergedField + place;
    const field = fields[at];
    if (field === undefined || !isSameField(sorted.field, field)) return false;
    const used = walk.walked[at]!.intervals;
    return used === null ? index.listsStrays === true || hasAllValues(sorted, field) : used === sorted.intervals;
  };
  const other = order.findIndex((sorted, place) => place > 0 && !follows(sorted, place));
  return other < 0 ? order.length : other;
}

/** Whether all values that count for the order have the type of the indexed field. */
function hasAllValues(sorted: OrderField, field: Field): boolean {
  return sorted.field.type === field.type || sorted.intervals?.every(({ low }) => low[0] === tagOf(field)) === true;
}

/**
 * Completes a scan that takes its order from the fields at `first` and after. Its ranges find only the values of each
 * field's own type. So it also needs the mistyped documents, and those without the first field.
 */
function inOrder(
  given: RangeScan | MergeScan,
  { index, head, fields }: IndexPart,
  order: readonly OrderField[],
  first: number,
): RangeScan | MergeScan | NullsLast {
  const { absent, dropsMistyped = false } = order[0]!;
  const isMerge = given.kind === "merge";
  // Only a merge by a later field meets the entries with MISSING by itself.
  const needsNulls = absent !== null && (!isMerge || first === 0) && given.ranges.length > 0;
  const sorted = isMerge ? (needsNulls ? order.with(0, { ...order[0]!, absent: null }) : order) : null;
  const walked = [...given.walked];
  const mistyped: RangeScan["mistyped"][number][] = [];
  for (let place = 0; place < (isMerge ? given.fieldCount : 1); place++) {
    const at = first + place;
    const { intervals, isOpposed } = order[place]!;
    const takesOtherTypes = index.listsStrays === true && !hasAllValues(order[place]!, fields[at]!);
    const field: Field = takesOtherTypes ? { ...fields[at]!, type: "any" } : fields[at]!;
    const takesMissing = sorted !== null && sorted[place]!.absent !== null;
    walked[at] = { field, intervals, absent: takesMissing ? MISSING : null, isOpposed };
    if (!takesOtherTypes) continue;
    // The ranges have the documents whose value of the field's own type counts. For a later field both scans meet them.
    const other = { ...walked[at]!, absent: null, exceptTag: tagOf(fields[at]!)! };
    const own = place > 0 ? sorted! : (sorted?.with(0, other) ?? walked.with(at, other));
    mistyped.push({ range: rangeOfPrefix(head + mistypedMark(at)), sorted: own });
  }
  const scan = isMerge ? { ...given, walked, mistyped, sorted: sorted! } : { ...given, walked, mistyped };
  const listsMissing = index.listsMissing === true;
  return needsNulls ? { kind: "nullsLast", scan, at: first, absent, dropsMistyped, listsMissing } : scan;
}

/** Restricts the leading fields to points, and at most one more to ranges. */
function restrictions({ index, fields }: IndexPart, { filter, order, mayScan }: Query): Restrictions {
  const [leading] = order.fields;
  const listsMistyped = index.listsStrays === true;
  const isInOrder = order.fields.length === 0;
  const walk: Restrictions = { walked: [], usedCount: 0, pointCount: 0, isInOrder, orderField: -1, mergedField: -1 };
  let rangeCount = 1;
  for (let at = 0; at < fields.length; at++) {
    const field = fields[at]!;
    const isOpen = at === walk.pointCount && isOrdered(field);
    const found = isOpen ? conditionOn(field, filter)?.intervals : undefined;
    const used = found !== undefined && rangeCount * found.length <= RANGES_MAX ? found : null;
    const isOrder = isOpen && leading?.intervals === used && isSameField(leading.field, field) && walk.orderField < 0;
    const isTyped = used !== null || leading?.field.type === field.type;
    // A later field would break ties, and an older index lacks other types. A query that may scan accepts neither.
    const isLikeScan = at === fields.length - 1 && (isTyped || listsMistyped);
    const hasAllHits = leading?.field.type === "any" ? isLikeScan || !mayScan : isTyped;
    // The walk is in the order of this field if all fields before it have one value.
    const isWalkOrder = rangeCount <= 1 && !order.isList;
    const givesOrder = isOrder && isWalkOrder && hasAllHits;
    const isMerged = isOrder && !isWalkOrder && (isTyped || listsMistyped);
    if (isMerged) walk.mergedField = at;
    if (givesOrder || isMerged) walk.orderField = at;
    const intervals = used ?? (givesOrder || isMerged ? [intervalOf(tagOf(field)!)] : null);
    walk.walked.push({ field, intervals, absent: intervals === null ? MISSING : null });
    walk.isInOrder ||= givesOrder;
    if (used === null) continue;
    walk.usedCount += 1;
    if (used.every(({ isPoint }) => isPoint)) walk.pointCount += 1;
    rangeCount *= used.length;
  }
  return walk;
}
