/**
 * Plans the walk over one part of an index, or over the keys. A part can be used if the query restricts its first field
 * or sorts by it. Equalities on the leading fields and a range on the next one give the ranges of the walk. Any thread.
 */
import { assert } from "../../../core/assert.ts";
import { type Field, hasWords, type IndexDefinition, isOrdered } from "../../../indexing/definition.ts";
import { type IndexPart, mistypedMark, tagOf } from "../../../indexing/entry-format.ts";
import type { HitFields } from "../../../indexing/hash-document.ts";
import type { Filter, Grouping, OrderField, Plan, SearchTerm } from "../../../indexing/query-types.ts";
import { type Range, rangeOfPrefix } from "../../../indexing/rows.ts";
import { type Marks, marksOf } from "../../../indexing/search-words.ts";
import { cutInterval, intervalOf, MISSING, unionOf } from "../../../indexing/value-format.ts";
import { meetsTextsOnce, termBytesOf } from "../run/entry-walk.ts";
import { conditionOn, type Order } from "../language/order.ts";
import { keyRanges } from "./nulls-last.ts";
import { conjunctsOf, isSameField, isUnindexable, withJoinedTerms } from "../language/where.ts";

/** No condition lists more values than this, so the first field of a part can always be used. */
const RANGES_MAX = 10_000;
/** Further terms of a search get no list, and are only tested. */
const TERMS_MAX = 8;
/** Of a plan that finds at most one document for each of its ranges. */
export const SINGLE_SCORE = 100;

export interface IndexPlan {
  readonly plan: Plan;
  /** Null in a plan that walks the keys. */
  readonly index: IndexDefinition | null;
}

export interface ScoredPlan extends IndexPlan {
  readonly score: number;
  /** Whether a condition restricts the walk, and whether a search does. */
  readonly isRestricted: boolean;
  readonly walksWords: boolean;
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

/** The parts of a query that all its plans share. */
export interface QueryShape {
  readonly filter: Filter;
  readonly order: Order;
  /** The first field of the order, if a walk over an index may give that order. */
  readonly leading: OrderField | null;
  /** The direction of the plans. */
  readonly isReverse: boolean;
  readonly isBackward: true | undefined;
  readonly prefixes: readonly string[];
  readonly excluded: string | undefined;
  readonly hashFields: HitFields | undefined;
  /** The field by which the matches are counted. */
  readonly grouped: Field | null;
  readonly isCount: boolean;
}

/** Null if the part is of no use. A higher score means fewer entries to visit. */
export function planOn(part: IndexPart, shape: QueryShape, mayScan: boolean): ScoredPlan | null {
  const { index, fields, searched } = part;
  const { isRanked } = shape.order;
  const words = fields.findIndex(hasWords);
  const filter = searched.length > 1 ? withJoinedTerms(shape.filter, fields[words]!, searched) : shape.filter;
  const planned = walkOn(part, filter === shape.filter ? shape : { ...shape, filter }, mayScan);
  if (planned === null || (isRanked && !(index.isRanked && planned.walksWords))) return null;
  if (!planned.walksWords || !(isRanked || mayList(planned.plan, words, shape))) return planned;
  const terms = termsOf(planned.plan, words);
  // A walk would split each text into words to count it once, unless its entries prove that.
  const isWorthLists =
    isRanked || terms.length > 1 || (shape.isCount && !(planned.plan.isExact && meetsTextsOnce(planned.plan)));
  return isWorthLists ? { ...planned, plan: { ...planned.plan, terms, isRanked } } : planned;
}

/** Lists have the entries of whole terms, and give no order by a field. */
function mayList({ walked, sorted, merge, tail, strays }: Plan, words: number, shape: QueryShape): boolean {
  const givesOrder = sorted === null && shape.order.fields.length > 0;
  return !givesOrder && !walked[words + 1]?.intervals && !merge && !tail && !strays;
}

/** The first terms of the search in the walked field at this place. */
function termsOf({ head, walked, filter }: Plan, words: number): SearchTerm[] {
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

function walkOn(part: IndexPart, shape: QueryShape, mayScan: boolean): ScoredPlan | null {
  const { index, head, fields } = part;
  const { filter, order, isReverse, isBackward, prefixes, excluded, hashFields } = shape;
  if (shape.leading === null && conditionOn(fields[0]!, filter) === undefined) return null;
  const walk = restrictions(fields, shape, index.listsStrays === true, mayScan);
  const conditionCount = conjunctsOf(filter).length;
  if (walk.walked[0]!.intervals === null) return null;
  // An index that only gives the order may be walked as a whole. A page accepts that if no other index could do better.
  const mayWalkAll = mayScan || conditionCount === 0 || (!shape.isCount && isUnindexable(filter));
  if (walk.usedCount === 0 && !mayWalkAll) return null;
  const { walked, isInOrder, usedCount, pointCount, mergedField } = walk;
  const { ranges, starts, isWhole } = rangesOf(head, walked, mergedField);
  const isExact = isWhole && usedCount === conditionCount;
  const sorted = isInOrder ? null : order.fields;
  const fieldCount = mergedField < 0 ? 0 : mergedCount(part, shape, walk);
  // A count must meet each entry once, so it cannot turn round for the keys of an opposed field.
  const mayOrderKeys = !(shape.isCount && shape.leading?.isOpposed);
  const isLastField = fieldCount === order.fields.length && mergedField + fieldCount === fields.length && mayOrderKeys;
  const merge =
    fieldCount === 0 ? undefined : { starts, isLastField, fieldCount: fieldCount > 1 ? fieldCount : undefined };
  const isSingle = index.isUnique && pointCount === fields.length;
  const score =
    (isSingle ? SINGLE_SCORE : 0) +
    4 * (usedCount + pointCount) +
    (isInOrder ? 2 : merge ? 0.9 + fieldCount / 10 : 0) -
    // Without a search, a walk passes an entry for each word of each document.
    (walked.some(({ field, intervals }) => intervals === null && hasWords(field)) ? 0.5 : 0) -
    fields.length / 100;
  // The range of the only condition needs no marks.
  const marks = conditionCount === 1 && usedCount === 1 ? undefined : marksFor(fields, filter);
  // An older index does not tell that a document has further values of another type.
  const grouping = groupingOf(
    shape,
    isExact && index.listsStrays && order.fields.length === 1 ? fields : [],
    isInOrder,
  );
  const { number } = index;
  // biome-ignore format: a list
  const plan = { number, head, ranges, walked, sorted, isReverse, isBackward, filter, isExact, prefixes, excluded, hashFields, marks, merge, grouping };
  return {
    plan: walk.orderField < 0 ? plan : inOrder(plan, part, order.fields, walk.orderField),
    index,
    score,
    isRestricted: usedCount > 0,
    walksWords: walked.some(({ field, intervals }) => intervals !== null && hasWords(field)),
  };
}

/** Each combination of the intervals of the leading fields is a range. */
function rangesOf(head: string, walked: readonly OrderField[], mergedField: number): Ranges {
  let ranges = [rangeOfPrefix(head)];
  let starts = [0];
  let isWhole = true;
  for (let at = 0; walked[at]?.intervals; at++) {
    const intervals = walked[at]!.intervals!;
    const cut = unionOf(intervals.map(cutInterval));
    isWhole &&= cut.every((one, place) => one === intervals[place]);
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

/** Undefined unless the filter searches the words of one of the fields. */
function marksFor(fields: readonly Field[], filter: Filter): Marks | undefined {
  const field = fields.find(hasWords);
  if (field === undefined) return undefined;
  const starts: string[] = [];
  for (const one of conjunctsOf(filter))
    if (one.kind === "within" && isSameField(one.field, field) && one.intervals.length === 1)
      starts.push(one.intervals[0]!.low);
  return starts.length === 0 ? undefined : marksOf(starts);
}

/** `proving` are the fields of entries that prove a match. An order by another field may still leave the match out. */
export function groupingOf(
  { grouped, order }: QueryShape,
  proving: readonly Field[],
  isInOrder: boolean,
): Grouping | undefined {
  if (grouped === null) return undefined;
  const isCounted = isInOrder || isSameField(order.fields[0]!.field, grouped);
  return { field: grouped, at: isCounted ? proving.findIndex((field) => isSameField(field, grouped)) : -1 };
}

/** The first fields of the order that follow each other in the part. A count gains nothing from the later ones. */
function mergedCount({ index, fields }: IndexPart, { order, isCount }: QueryShape, walk: Restrictions): number {
  const follows = (sorted: OrderField, place: number): boolean => {
    const at = walk.mergedField + place;
    const field = fields[at];
    if (isCount || field === undefined || !isSameField(sorted.field, field)) return false;
    const used = walk.walked[at]!.intervals;
    return used === null ? index.listsStrays === true || hasAllValues(sorted, field) : used === sorted.intervals;
  };
  const other = order.fields.findIndex((sorted, place) => place > 0 && !follows(sorted, place));
  return other < 0 ? order.fields.length : other;
}

/** Whether all values that count for the order have the type of the indexed field. */
function hasAllValues(sorted: OrderField, field: Field): boolean {
  return sorted.field.type === field.type || sorted.intervals?.every(({ low }) => low[0] === tagOf(field)) === true;
}

/**
 * Completes a plan that takes its order from the fields at `first` and after. Its ranges find only the values of each
 * field's own type. So it also needs the strays, and the documents without the first field.
 */
function inOrder(plan: Plan, { index, head, fields }: IndexPart, order: readonly OrderField[], first: number): Plan {
  const { merge } = plan;
  const { absent, dropsStrays } = order[0]!;
  // Only a merged walk over a later field meets the entries with MISSING by itself.
  const hasTail = absent !== null && (merge === undefined || first === 0) && plan.ranges.length > 0;
  const sorted = merge && (hasTail ? order.with(0, { ...order[0]!, absent: null }) : order);
  const walked = [...plan.walked];
  let strays: Plan["strays"];
  let laterStrays: Range[] | undefined;
  for (let place = 0; place < (merge?.fieldCount ?? 1); place++) {
    const at = first + place;
    const { intervals, isOpposed } = order[place]!;
    const hasStrays = index.listsStrays === true && !hasAllValues(order[place]!, fields[at]!);
    const field: Field = hasStrays ? { ...fields[at]!, type: "any" } : fields[at]!;
    const takesMissing = sorted !== undefined && sorted[place]!.absent !== null;
    walked[at] = { field, intervals, absent: takesMissing ? MISSING : null, isOpposed };
    if (!hasStrays) continue;
    const range = rangeOfPrefix(head + mistypedMark(at));
    const stray = { ...walked[at]!, absent: null, exceptTag: tagOf(fields[at]!)! };
    if (place > 0) laterStrays = [...(laterStrays ?? []), range];
    else strays = { range, sorted: sorted ? sorted.with(0, stray) : walked.with(at, stray) };
  }
  const tail = hasTail ? { at: first, absent, dropsStrays } : undefined;
  return { ...plan, walked, sorted: sorted ?? null, strays, laterStrays, tail };
}

/** Restricts the leading fields to points, and at most one more to ranges. */
function restrictions(
  fields: readonly Field[],
  { filter, order, leading }: QueryShape,
  listsStrays: boolean,
  mayScan: boolean,
): Restrictions {
  const isInOrder = order.fields.length === 0;
  const walk: Restrictions = { walked: [], usedCount: 0, pointCount: 0, isInOrder, orderField: -1, mergedField: -1 };
  let rangeCount = 1;
  for (const [at, field] of fields.entries()) {
    const isOpen = at === walk.pointCount && isOrdered(field);
    const found = isOpen ? conditionOn(field, filter)?.intervals : undefined;
    const used = found !== undefined && rangeCount * found.length <= RANGES_MAX ? found : null;
    const isOrder = isOpen && leading?.intervals === used && isSameField(leading.field, field) && walk.orderField < 0;
    const isTyped = used !== null || leading?.field.type === field.type;
    // A later field would break ties, and an older index lacks other types. A query that may scan accepts neither.
    const isLikeScan = at === fields.length - 1 && (isTyped || listsStrays);
    const hasAllHits = leading?.field.type === "any" ? isLikeScan || !mayScan : isTyped;
    // The walk is in the order of this field if all fields before it have one value.
    const isWalkOrder = rangeCount <= 1 && !order.isList;
    const givesOrder = isOrder && isWalkOrder && hasAllHits;
    const isMerged = isOrder && !isWalkOrder && (isTyped || listsStrays);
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

export function scanPlan(shape: QueryShape): Plan {
  const { filter, order, isReverse, isBackward, prefixes, excluded, hashFields } = shape;
  const sorted = order.fields.length === 0 ? null : order.fields;
  const walk = { number: 0, head: "", ranges: keyRanges(shape), walked: [], sorted, isReverse, isBackward };
  return { ...walk, filter, isExact: false, prefixes, excluded, hashFields, grouping: groupingOf(shape, [], false) };
}
