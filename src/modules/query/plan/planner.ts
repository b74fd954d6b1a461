/**
 * Lists the plans that can answer a query, the most promising first. All of them find the same documents. The planner
 * has no statistics, so further plans may race with the first (competitors.ts). Any thread.
 */
import { invalidArgument } from "../../../core/errors.ts";
import type { IndexDefinition } from "../../../indexing/definition.ts";
import { ABOVE_ALL } from "../../../indexing/value-format.ts";
import { NO_CURSOR } from "../language/cursors.ts";
import { hasSearch } from "../language/filter.ts";
import { conditionOn, NO_ORDER } from "../language/order.ts";
import { extremeOf } from "../language/parts.ts";
import { fieldsWith, parseQuery, type Query, type QueryTerms } from "../language/query.ts";
import { conjunctsOf } from "../language/where.ts";
import { competitorsOf } from "./competitors.ts";
import { foldedFilter, type IndexPlan, plansOn, plansOnMissing, SINGLE_SCORE } from "./index-plan.ts";
import { NoPlan, requireRanked } from "./no-plan.ts";
import { keyRanges } from "./nulls-last.ts";
import { type Plan, signatureOfSource } from "./sources.ts";

export interface PlannedQuery {
  readonly query: Query;
  /** There is at least one. A later one answers only while the shards cannot use the indexes of the earlier ones. */
  readonly plans: readonly Plan[];
  /** The plans that race with one of these. */
  competitorsOf(plan: Plan): readonly Plan[];
}

/** Throws INVALID_ARGUMENT, TOO_LARGE and NO_INDEX. */
export function planQuery(all: readonly IndexDefinition[], given: unknown, terms: QueryTerms): PlannedQuery {
  const asked = parseQuery(all, given, terms);
  // The span of a total has all ranges of its plan, however early a minimum ends. A commit walks them.
  const extreme = terms.isInTransaction ? null : inOrderOfExtreme(asked);
  const query = extreme?.query ?? asked;
  const { covering, order, mayScan, signature, scope } = query;
  const own = extreme?.plans ?? plansWithFolded(covering, query);
  // An index that only gives the order soon fills a page if the search has many matches.
  if (order.fields.length > 0 && !mayScan && !query.namesIndex && own.some(({ walksWords }) => walksWords))
    own.push(...plansOn(covering, { ...query, mayScan: true }).filter(({ restrictedCount }) => restrictedCount === 0));
  // These have the order of the scan and come just before it, so they change no page of another plan.
  const missing = order.isRanked ? [] : plansOnMissing(query, order.fields);
  const counting = plansOnIgnoredOrder(query);
  const scans = asked.mayScan ? [scanPlan(asked)] : [];
  const candidates = (own as Plan[]).concat(plansOnOlderWords(query), missing, counting, scans);
  if (candidates.length === 0) throw refusalOf(query, all);
  const fits = ({ source }: Plan): boolean => signature === null || signature === signatureOfSource(source, scope);
  const plans = signature === null ? candidates : candidates.filter(fits);
  if (plans.length === 0) throw invalidArgument(NO_CURSOR);
  return {
    query,
    plans,
    competitorsOf(plan: Plan): readonly Plan[] {
      // An index has several entries for an array, and also those of keys that the query does not cover.
      if (counting.includes(plan)) return scans;
      const isPlan = (one: Plan): boolean => one === plan;
      const first = own.find(isPlan) ?? missing.find(isPlan);
      if (first === undefined) return [];
      const others = competitorsOf(first, query, () => own.filter(fits));
      return query !== asked && first.restrictedCount === 0 ? [...others, ...scans] : others;
    },
  };
}

/**
 * Also uses the fields that ignore case for exact comparisons. If another index serves the query, its order of the hits
 * stays: only a plan on the same entries, or on a unique index, goes before it.
 */
function plansWithFolded(indexes: readonly IndexDefinition[], query: Query): IndexPlan[] {
  const plain = plansOn(indexes, query);
  const filter = query.scope.hashFields === null ? foldedFilter(query.filter, indexes) : query.filter;
  if (filter === query.filter) return plain;
  const [best] = plain;
  const isBetter = ({ score, scan }: IndexPlan): boolean =>
    best === undefined || (score > best.score && (score >= SINGLE_SCORE || scan.head === best.scan.head));
  return [...plansOn(indexes, { ...query, filter }).filter(isBetter), ...plain];
}

/** An index of the type `words` answers until the one of the type `searchable` that replaces it is ready. */
function plansOnOlderWords(query: Query): IndexPlan[] {
  const { filter, covering } = query;
  if (!hasSearch(filter, "searchable") || fieldsWith(covering, ({ type }) => type === "words").length === 0) return [];
  return plansOn(covering, { ...query, filter: query.filterWith([]) }).filter(({ walksWords }) => walksWords);
}

/** Totals of all documents need no order. But an index of one field has them all, if it lists missing values. */
function plansOnIgnoredOrder(query: Query): Plan[] {
  const { ignoredOrder, filter, covering, signature } = query;
  if (ignoredOrder === null || conjunctsOf(filter).length > 0 || signature !== null) return [];
  const first = { field: { ...ignoredOrder, type: "any" }, intervals: null, absent: ABOVE_ALL } as const;
  const listing = covering.filter(({ listsMissing }) => listsMissing);
  return plansOn(listing, { ...query, order: { ...NO_ORDER, fields: [first] }, mayScan: false }).slice(0, 1);
}

/**
 * A minimum or maximum ends at its first match if the best index gives the order of its field (run/sinks.ts). That
 * order leaves out only the documents without the field, as long as each index lists the mistyped ones.
 */
function inOrderOfExtreme(query: Query): { readonly query: Query; readonly plans: IndexPlan[] } | null {
  const { wanted, order, filter, covering, scope, signature } = query;
  const extreme = extremeOf(wanted);
  if (extreme === null) return null;
  const { field, isReverse } = extreme;
  if (order.fields.length > 0 || signature !== null || hasSearch(filter) || conditionOn(field, filter)) return null;
  const fields = [{ field, intervals: null, absent: null }];
  const ordered = {
    ...query,
    scope: { ...scope, isReverse },
    order: { ...NO_ORDER, fields, isReverse },
    mayScan: false,
  };
  const plans = plansWithFolded(covering, ordered);
  const isInOrder = plans[0]?.scan.sorted === null && plans.every(({ index }) => index.listsStrays);
  return isInOrder ? { query: ordered, plans } : null;
}

function scanPlan({ filter, order, scope }: Query): Plan {
  const sorted = order.fields.length === 0 ? null : order.fields;
  return { source: { kind: "keys", head: "", ranges: keyRanges(scope), filter, sorted }, index: null };
}

function refusalOf(query: Query, all: readonly IndexDefinition[]): Error {
  const { indexes, covering, filter, order } = query;
  if (order.isRanked) requireRanked(plansWithFolded(covering, { ...query, order: NO_ORDER }), filter);
  const serves = (index: IndexDefinition): boolean =>
    plansWithFolded([index], { ...query, filter: query.filterWith(index.fields) }).length > 0 ||
    (!order.isRanked && plansOnMissing({ ...query, covering: [index] }, []).length > 0);
  return new NoPlan({ query, partial: indexes.find(serves), taken: all.map(({ name }) => name) });
}
