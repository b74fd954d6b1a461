/**
 * Checks the options of a query, and lists the plans that can answer it, the best first. All plans find the same
 * documents.
 *
 * The planner has no statistics. A search may match one value or most of them, and so may the other conditions. So a
 * query with a search gets a *rival* for its best plan, and the two take turns until one has the page. That costs at
 * most twice as much as the faster one. A query that names its index has no rival, because FT.SEARCH pages by offsets.
 *
 * Any other query may have *late rivals*: plans that restrict a field which the best plan only tests. They sort their
 * matches into the order of the best plan, so the winner changes neither the page nor its cursor. Any thread.
 */
import { invalidArgument, EnvelopeError } from "../../../core/errors.ts";
import { countOf, flagOf, optionsOf, quoted } from "../../../core/given-options.ts";
import {
  commonPrefixes,
  covers,
  type Field,
  fieldPath,
  hasWords,
  type IndexDefinition,
  isOrdered,
  isSearchable,
  parsePrefixes,
} from "../../../indexing/definition.ts";
import { partsOf } from "../../../indexing/entry-format.ts";
import type { HitFields } from "../../../indexing/hash-document.ts";
import type { Filter, Plan } from "../../../indexing/query-types.ts";
import { type Cursor, parseCursor, signatureOf } from "../language/cursors.ts";
import { hasSearch } from "../language/filter.ts";
import { PAGE_BYTES_MAX, WHOLE_PAGE_BYTES_MAX } from "../run/gathered.ts";
import { noPlan, requireRanked } from "./no-plan.ts";
import { NO_ORDER, type Order, orderOf } from "../language/order.ts";
import type { PageRequest } from "../run/page-types.ts";
import {
  groupingOf,
  type IndexPlan,
  planOn,
  type QueryShape,
  type ScoredPlan,
  SINGLE_SCORE,
  scanPlan,
} from "./index-plan.ts";
import { searchedField } from "../language/searchable-conditions.ts";
import { EXCLUDED, type Excluding } from "../language/sent-options.ts";
import { wholeOrder } from "./nulls-last.ts";
import { ALL_WORDS, conjunctsOf, isSameField, parseWhere, withFoldedConditions } from "../language/where.ts";

export type { IndexPlan };

export const LIMIT_MAX = 10_000;
const DEFAULT_LIMIT = 100;
export const NO_CURSOR = "after or before is not a cursor of this query, or its index has been dropped";
/** A race begins with short steps, because one of its plans often needs very few visits. */
export const RACE_VISITS_FIRST = 256;
const LATE_RIVALS_MAX = 3;
// biome-ignore format: a list
const OPTIONS = ["where", "orderBy", "reverse", "includeMissing", "limit", "offset", "after", "before", "keysOnly", "prefix", "index", "scan"];

type Options = Readonly<Record<string, unknown>>;

export interface Query extends PageRequest {
  /** There is at least one. */
  readonly plans: readonly IndexPlan[];
  /** One of the later plans. */
  readonly rival: IndexPlan | undefined;
  /** Plans the late rivals of one of the plans. Most pages are full before they need any. */
  readonly lateRivalsOf: (best: Plan) => readonly IndexPlan[];
}

/** What a query depends on besides its options. */
export interface QueryTerms {
  /** The prefixes that the user may read. */
  readonly readable: readonly string[];
  /** A query finds hashes only if it names an index on them. Without these fields it finds only their keys. */
  readonly wanted?: HitFields | undefined;
  readonly isCount?: boolean;
  /** The plans count by this field. */
  readonly countBy?: string | undefined;
  /** The longest reply that the client accepts. */
  readonly replyBytesMax?: number | undefined;
}

/** Throws INVALID_ARGUMENT, TOO_LARGE and NO_INDEX. */
export function planQuery(all: readonly IndexDefinition[], given: unknown, terms: QueryTerms): Query {
  const { readable, wanted, countBy, isCount = countBy !== undefined } = terms;
  const options = optionsOf(given, "a query", OPTIONS);
  const { index: name } = options;
  const indexes = usableIndexes(all, name);
  const named = name === undefined ? undefined : indexes[0];
  const hashFields = indexes[0]?.on === "hash" ? (wanted ?? []) : undefined;
  if (hashFields !== undefined && wanted === undefined && !flagOf(options, "keysOnly"))
    throw invalidArgument(`the index ${quoted(String(name))} is on hashes; give the option keysOnly, or use FT.SEARCH`);
  const asked = commonPrefixes(parsePrefixes(options["prefix"]), readable);
  const prefixes = name === undefined ? asked : commonPrefixes(asked, indexes[0]!.prefixes);
  const covering = indexes.filter((index) => prefixes.every((prefix) => covers(index.prefixes, prefix)));
  const fieldOf = (fieldName: string): Field => {
    if (fieldName === ALL_WORDS) return searchedField(indexes);
    const field = fieldNamed(named, fieldName);
    // The bytes in a hash do not tell their type.
    return hashFields === undefined && field.type !== "any" ? { ...field, type: "any" } : field;
  };
  const filter = parseWhere(options["where"], fieldOf, fieldsWith(covering, isSearchable));
  if (hashFields !== undefined && hasSearch(filter)) throw invalidArgument("search reads JSON values, not hashes");
  const grouped = countBy === undefined ? null : fieldNamed(named, countBy);
  const { order, isOptional } = plannedOrder(options, named, filter, terms);
  const [first = null] = order.fields;
  const { cursor, isBackward } = cursorIn(options);
  const isReverse = order.isReverse !== (isBackward === true);
  const excluded = (given as Excluding)[EXCLUDED];
  // biome-ignore format: a list
  const shape = { filter, order, leading: first, isReverse, isBackward, prefixes, excluded, hashFields, grouped, isCount };
  // Without conditions and an order, a walk over the keys reads only what it returns.
  const mayScan = (flagOf(options, "scan") || (isOptional && conjunctsOf(filter).length === 0)) && !order.isRanked;
  const scored = plansWithFolded(covering, shape, mayScan);
  const mayRace = name === undefined && scored.some(({ walksWords }) => walksWords);
  // An index that only gives the order soon fills a page if the search has many matches.
  if (mayRace && first !== null && !mayScan)
    scored.push(...plansOn(covering, shape, true).filter(({ isRestricted }) => !isRestricted));
  const ownCount = scored.length;
  // An index of the type `words` answers until the one of the type `searchable` that replaces it is ready.
  if (hasSearch(filter, "searchable") && fieldsWith(covering, ({ type }) => type === "words").length > 0) {
    const older = plansOn(covering, { ...shape, filter: parseWhere(options["where"], fieldOf) }, mayScan);
    scored.push(...older.filter(({ walksWords }) => walksWords));
  }
  const scans: readonly IndexPlan[] = mayScan ? [{ plan: scanPlan(shape), index: null }] : [];
  if (scored.length + scans.length === 0) {
    if (order.isRanked) requireRanked(plansWithFolded(covering, { ...shape, order: NO_ORDER }, false), filter);
    const filterFor = ({ fields }: IndexDefinition): Filter => parseWhere(options["where"], fieldOf, fields);
    const partial = indexes.find(
      (one) => plansWithFolded([one], { ...shape, filter: filterFor(one) }, false).length > 0,
    );
    throw noPlan(indexes, shape, parseWhere(options["where"], fieldOf), partial);
  }
  const offset = isCount ? null : offsetOf(options, cursor);
  const fits = ({ plan }: IndexPlan): boolean => cursor === null || cursor.signature === signatureOf(plan);
  const fitting = scored.filter(fits);
  const plans = mayScan ? [...fitting, ...scans.filter(fits)] : fitting;
  if (plans.length === 0) throw invalidArgument(NO_CURSOR);
  const rival = mayRace ? rivalAmong(scored.slice(0, ownCount).filter(fits), shape, offset !== null) : undefined;
  return {
    plans,
    rival,
    // The winner of a search decides the order of its hits, so no further plan may change who wins.
    lateRivalsOf: (best) => (name === undefined && rival === undefined ? lateRivals(best, covering, shape) : []),
    after: cursor?.position ?? null,
    offset: offset ?? 0,
    limit: countOf(options, "limit", [1, LIMIT_MAX], DEFAULT_LIMIT),
    keysOnly: flagOf(options, "keysOnly"),
    wholeBytesMax: offset === null ? undefined : wholeBytesMax(terms),
  };
}

function wholeBytesMax({ replyBytesMax = WHOLE_PAGE_BYTES_MAX }: QueryTerms): number {
  return Math.max(PAGE_BYTES_MAX, Math.min(replyBytesMax, WHOLE_PAGE_BYTES_MAX));
}

/** With `isOptional`, the query has asked for no order that it needs. */
function plannedOrder(
  options: Options,
  named: IndexDefinition | undefined,
  filter: Filter,
  terms: QueryTerms,
): { order: Order; isOptional: boolean } {
  const { countBy, isCount = countBy !== undefined } = terms;
  const context = { filter, fieldOf: (name: string) => fieldNamed(named, name) };
  const asked = orderOf(options, context);
  // Only an order that leaves matches out changes a count.
  const keepsAll = flagOf(options, "includeMissing", true) && !asked.fields.some((one) => one.dropsStrays);
  const isIgnored = isCount && (asked.isRanked === true || (keepsAll && asked.fields.length > 0));
  const order = isIgnored ? NO_ORDER : asked;
  if (countBy === undefined || order.fields.length > 0) return { order, isOptional: order.fields.length === 0 };
  // A value without the field is in no group, so an index that sorts by the field can list all groups.
  return { order: orderOf({ orderBy: countBy, includeMissing: false }, context), isOptional: isIgnored };
}

function cursorIn(options: Options): { cursor: Cursor | null; isBackward: true | undefined } {
  const { after = null, before = null } = options;
  if (before === null) return { cursor: after === null ? null : parseCursor(after), isBackward: undefined };
  if (after !== null) throw invalidArgument("after and before exclude each other");
  return { cursor: parseCursor(before), isBackward: true };
}

function offsetOf(options: Options, cursor: Cursor | null): number | null {
  if (options["offset"] === undefined || options["offset"] === null) return null;
  if (cursor !== null)
    throw invalidArgument(
      `offset and ${options["before"] ? "before" : "after"} exclude each other; a cursor is already past the offset`,
    );
  return countOf(options, "offset", [0, Number.MAX_SAFE_INTEGER]);
}

function fieldsWith(indexes: readonly IndexDefinition[], test: (field: Field) => boolean): readonly Field[] {
  const found: Field[] = [];
  for (const { fields } of indexes) for (const field of fields) if (test(field)) found.push(field);
  return found;
}

/**
 * Also uses the fields that ignore case for exact comparisons. If another index serves the query, its order of the hits
 * stays: only a plan on the same entries, or on a unique index, goes before it.
 */
function plansWithFolded(indexes: readonly IndexDefinition[], shape: QueryShape, mayScan: boolean): ScoredPlan[] {
  const plain = plansOn(indexes, shape, mayScan);
  const folded = shape.hashFields === undefined ? fieldsWith(indexes, ({ folds }) => folds === true) : [];
  const filter = folded.length === 0 ? shape.filter : withFoldedConditions(shape.filter, folded);
  if (filter === shape.filter) return plain;
  const [best] = plain;
  const isBetter = ({ score, plan }: ScoredPlan): boolean =>
    best === undefined || (score > best.score && (score >= SINGLE_SCORE || plan.head === best.plan.head));
  return [...plansOn(indexes, { ...shape, filter }, mayScan).filter(isBetter), ...plain];
}

/** An index without strays may leave out other values when it sorts. */
function isComplete({ index }: IndexPlan, { order }: QueryShape): boolean {
  return order.fields.length === 0 || index!.listsStrays === true;
}

/** The indexes cover the keys of the query. The best plan comes first. */
function plansOn(indexes: readonly IndexDefinition[], shape: QueryShape, mayScan: boolean): ScoredPlan[] {
  const scored: ScoredPlan[] = [];
  for (const index of indexes) {
    for (const part of partsOf(index)) {
      const planned = planOn(part, shape, mayScan);
      if (planned !== null) scored.push(planned);
    }
  }
  return scored.length > 1 ? scored.sort((a, b) => b.score - a.score) : scored;
}

/**
 * Of the best plan and its rival, exactly one walks the words. A count of groups gains nothing from an order. The
 * winner must not decide the result, so both are complete. Numbered pages have no cursor that would keep them in the
 * winner's order, so for them both have the same order.
 */
function rivalAmong(plans: readonly ScoredPlan[], shape: QueryShape, isNumbered: boolean): ScoredPlan | undefined {
  const [best] = plans;
  if (best === undefined || (best.plan.isExact && best.plan.sorted === null) || !isComplete(best, shape))
    return undefined;
  return plans.find(
    (other) =>
      other.walksWords !== best.walksWords &&
      (other.isRestricted || shape.grouped === null) &&
      isComplete(other, shape) &&
      (!isNumbered || signatureOf(other.plan) === signatureOf(best.plan)),
  );
}

/** The most promising come first. A plan is left out if an earlier one restricts all the fields that it restricts. */
function lateRivals(best: Plan, indexes: readonly IndexDefinition[], shape: QueryShape): IndexPlan[] {
  if (best.isExact || best.head === "" || best.isRanked) return [];
  const folded = fieldsWith(indexes, ({ folds }) => folds === true);
  const filter = withFoldedConditions(best.filter, folded);
  // Entries cannot tell whether the order of the best plan leaves a match out, so none is believed.
  const order = { sorted: wholeOrder(best), grouping: groupingOf(shape, [], true) };
  const rivals: IndexPlan[] = [];
  for (const { plan, index } of plansOn(indexes, { ...shape, filter, order: NO_ORDER, leading: null }, false)) {
    const isNew = !restrictsAllOf(best, plan) && !rivals.some((earlier) => restrictsAllOf(earlier.plan, plan));
    if (isNew && rivals.length < LATE_RIVALS_MAX) rivals.push({ plan: { ...plan, ...order }, index });
  }
  return rivals;
}

function restrictsAllOf(plan: Plan, other: Plan): boolean {
  const isRestricted = (field: Field): boolean =>
    plan.walked.some((one) => one.intervals !== null && isSameField(one.field, field));
  return other.walked.every(({ field, intervals }) => intervals === null || isRestricted(field));
}

/** The named index, or else all on JSON values. Throws NO_INDEX. */
export function usableIndexes(all: readonly IndexDefinition[], name: unknown): readonly IndexDefinition[] {
  return name === undefined ? all.filter(({ on }) => on === "json") : [indexNamed(all, name)];
}

/** Throws NO_INDEX. */
export function indexNamed(indexes: readonly IndexDefinition[], name: unknown): IndexDefinition {
  const index = indexes.find((one) => one.name === name);
  if (index !== undefined) return index;
  // An object of a client may have no usable `toString`.
  const shown = typeof name === "object" && name !== null ? "whose name is an object" : quoted(String(name));
  throw new EnvelopeError("NO_INDEX", `there is no index ${shown}`);
}

/**
 * A name is a path, so the result of a query does not depend on which indexes exist. Only a query that names its index
 * gets the names, types and options of that index's fields.
 */
export function fieldNamed(named: IndexDefinition | undefined, name: string): Field {
  const own = named?.fields.find((field) => field.name === name);
  const field: Field = own ?? { path: fieldPath(name), type: "any" };
  const indexed = own ?? named?.fields.find((one) => isSameField(one, field));
  const { path, folds, separator } = field;
  const isTyped = indexed !== undefined && isOrdered(indexed) && !hasWords(indexed);
  return { path, type: isTyped ? indexed.type : "any", folds, separator };
}
