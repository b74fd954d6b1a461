/**
 * Chooses the plans that race with the first plan of a query (run/race.ts). A condition may match one value or most of
 * them, so each index that restricts other fields, or that gives the order, may be the fastest.
 *
 * A competitor delivers the order of the first plan, so the winner changes neither the page nor its cursor. Only a
 * search is raced by a plan with its own order, which the cursor then keeps. Otherwise each page of a loop would sort
 * all matches of the search again. Any thread.
 */
import type { Field } from "../../../indexing/definition.ts";
import type { OrderField } from "../../../indexing/query-types.ts";
import { cutInterval } from "../../../indexing/value-format.ts";
import { NO_ORDER } from "../language/order.ts";
import { countedBy } from "../language/parts.ts";
import type { Query } from "../language/query.ts";
import { isSameField } from "../language/where.ts";
import { foldedFilter, type IndexPlan, plansOn, plansOnMissing } from "./index-plan.ts";
import { type Plan, signatureOfSource, sortedFieldsOf } from "./sources.ts";

const COMPETITORS_MAX = 3;

/** `planned` gives the plans that fit the cursor. FT.SEARCH pages by offsets, so a named index races only itself. */
export function competitorsOf(first: IndexPlan, query: Query, planned: () => readonly IndexPlan[]): Plan[] {
  const { isExact, sorted } = first.scan;
  if (query.order.isRanked || (isExact && sorted === null)) return [];
  const search = query.namesIndex ? undefined : searchCompetitor(first, query, planned());
  const chosen = search === undefined ? [first] : [first, search];
  const lists = chosen.flatMap(({ lists, source, index }) =>
    lists && lists !== source ? { source: lists, index } : [],
  );
  // Without an order, the winner of a search decides the order of its hits. So no further plan may change who wins.
  const isOpen = !query.namesIndex && query.covering.length > 1 && (!search || query.order.fields.length > 0);
  const standing: IndexPlan[] = [];
  for (const other of isOpen ? inOrderOf(first, query) : []) {
    const better = [...chosen, ...standing].filter((earlier) => isAsGood(earlier, other));
    if (better.length === 0) chosen.push(other);
    else if (better.every((earlier) => mayRepeatMore(earlier, other))) standing.push({ ...other, standsBy: true });
  }
  return [...chosen.slice(1), ...lists, ...standing].slice(0, COMPETITORS_MAX);
}

/**
 * Of the two plans, exactly one walks the words. A count of groups gains nothing from an order. The winner must not
 * decide the matches, so both are complete. Numbered pages have no cursor that would keep them in the winner's order.
 */
function searchCompetitor(first: IndexPlan, query: Query, planned: readonly IndexPlan[]): IndexPlan | undefined {
  const { wanted, scope } = query;
  const isNumbered = wanted.kind === "page" && wanted.wholeBytesMax !== null;
  if (!isComplete(first, query)) return undefined;
  return planned.find(
    (other) =>
      other.walksWords !== first.walksWords &&
      (other.restrictedCount > 0 || countedBy(wanted) === null) &&
      isComplete(other, query) &&
      (!isNumbered || signatureOfSource(other.source, scope) === signatureOfSource(first.source, scope)),
  );
}

/** An index that does not list mistyped documents may leave them out when it sorts. */
function isComplete({ index }: IndexPlan, { order }: Query): boolean {
  return order.fields.length === 0 || index.listsStrays === true;
}

/** Plans with the positions of the first one: those whose entries give the order, and then those that sort. */
function inOrderOf(first: IndexPlan, query: Query): IndexPlan[] {
  const sorted = sortedFieldsOf(first.source);
  const plain = { ...query, filter: foldedFilter(first.scan.filter, query.covering), mayScan: false };
  const sorting = plansOn(query.covering, { ...plain, order: NO_ORDER }).map((plan): IndexPlan => {
    const scan = { ...plan.scan, sorted };
    // A sort reads all matches, so posting lists serve it better than a walk.
    return { ...plan, scan, source: plan.lists ? { ...plan.lists, scan: { ...plan.lists.scan, sorted } } : scan };
  });
  sorting.push(...plansOnMissing(query, sorted).filter(({ index }) => index !== first.index));
  const mayMerge = query.wanted.kind === "page" && query.order.fields.length > 0 && isComplete(first, query);
  const merging = mayMerge ? mergingPlans(first, plain, sorted) : [];
  // The scores prefer conditions, and must not crowd out every plan with the order.
  return [...merging.slice(0, 1), ...[...merging.slice(1), ...sorting].sort((a, b) => b.score - a.score)];
}

/** If the first plan walks in order, its `sorted` fields have constants before the asked field, and ties after it. */
function mergingPlans(first: IndexPlan, query: Query, sorted: readonly OrderField[]): IndexPlan[] {
  const asked = query.order.fields;
  const isWalkOrder = first.scan.sorted === null;
  const at = isWalkOrder ? sorted.findIndex(({ field }) => isSameField(field, asked[0]!.field)) : 0;
  const fields = sorted.slice(0, at);
  const start = fields.map(({ intervals }) => (intervals![0] ? cutInterval(intervals![0]).low : "")).join("");
  if (query.after?.startsWith(start) === false || query.until?.startsWith(start) === false) return [];
  const leading = { ...asked[0]!, isLastIfAbsent: sorted[at]!.isLastIfAbsent === true };
  const order = { ...query.order, isList: true, fields: isWalkOrder ? [leading, ...sorted.slice(at + 1)] : asked };
  return plansOn(query.covering, { ...query, order, mayScan: true }, isWalkOrder ? 1 : asked.length)
    .filter((plan) => plan.orderedCount > 0 && isComplete(plan, query))
    .map((plan) => (at === 0 ? plan : { ...plan, source: { kind: "prefixed", source: plan.source, fields, start } }));
}

/**
 * Whether a plan restricts all fields that the other one restricts, and takes as much of the order from its entries.
 */
function isAsGood(plan: IndexPlan, other: IndexPlan): boolean {
  const isRestricted = (field: Field): boolean => restrictedBy(plan).some((one) => isSameField(one, field));
  return plan.orderedCount >= other.orderedCount && restrictedBy(other).every(isRestricted);
}

/** A document has an entry for each element of an array, also in a field that the query does not use. */
function mayRepeatMore({ scan, restrictedCount }: IndexPlan, other: IndexPlan): boolean {
  const isShared = ({ field }: OrderField): boolean => other.scan.walked.some((one) => isSameField(one.field, field));
  return !scan.walked.slice(restrictedCount).every((one) => one.intervals !== null || isShared(one));
}

function restrictedBy({ scan, restrictedCount }: IndexPlan): Field[] {
  return scan.walked.slice(0, restrictedCount).map(({ field }) => field);
}
