/** Checks the options of a query, and turns them into one `Query`. Any thread. */
import { EnvelopeError, invalidArgument } from "../../../core/errors.ts";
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
import type { HitFields } from "../../../indexing/hash-document.ts";
import type { Filter, Part, Scope, TotalsSink } from "../../../indexing/query-types.ts";
import { fieldsOf } from "../totals/totals.ts";
import { NO_CURSOR, parseCursor } from "./cursors.ts";
import { hasSearch } from "./filter.ts";
import { NO_ORDER, type Order, orderOf } from "./order.ts";
import { type AskedPart, lonePart } from "./parts.ts";
import { searchedField } from "./searchable-conditions.ts";
import { EXCLUDED, type Excluding } from "./sent-options.ts";
import { ALL_WORDS, conjunctsOf, isSameField, parseWhere } from "./where.ts";

export const LIMIT_MAX = 10_000;
const DEFAULT_LIMIT = 100;
/** A page ends before its limit if its keys and values would exceed this. It has at least one hit. */
export const PAGE_BYTES_MAX = 4 * 1024 * 1024;
/** The same for a page with an offset, unless its port takes less. */
const WHOLE_PAGE_BYTES_MAX = 32 * 1024 * 1024;
// biome-ignore format: a list
const OPTIONS = ["where", "orderBy", "reverse", "includeMissing", "limit", "offset", "after", "before", "until", "keysOnly", "prefix", "index", "scan"];

type Options = Readonly<Record<string, unknown>>;

export interface WantedPage {
  readonly kind: "page";
  /** The page begins after so many further hits. */
  readonly offset: number;
  readonly limit: number;
  readonly keysOnly: boolean;
  /** The page is a part of an offset. Only the number of its hits and its last position are needed. */
  readonly isSkipped?: true;
  /**
   * Null unless the query has an offset. The next numbered page would skip the rest of a short one, so the page may
   * have so many bytes, and is refused if it needs more.
   */
  readonly wholeBytesMax: number | null;
}

/** What a source is asked for. */
export interface Request {
  readonly scope: Scope;
  /** The result begins after this position, in the direction of the scope. */
  readonly after: string | null;
  /** The page ends with this position. It is null for totals, and in a backward scope. */
  readonly until: string | null;
  readonly wanted: WantedPage | TotalsSink;
}

export interface Query extends Request {
  readonly filter: Filter;
  readonly order: Order;
  /**
   * A field whose index may serve totals of all documents: the first one of an order that a plain count has dropped, or
   * the only one that several parts or bins read. Otherwise null.
   */
  readonly ignoredOrder: Field | null;
  /** The signature of the cursors; null without one. */
  readonly signature: string | null;
  /** The query may read all keys. */
  readonly mayScan: boolean;
  readonly namesIndex: boolean;
  /** The indexes that it may use, and those of them that cover all its keys. */
  readonly indexes: readonly IndexDefinition[];
  readonly covering: readonly IndexDefinition[];
  /** The filter as it would be if only these fields were searchable. */
  filterWith(searchable: readonly Field[]): Filter;
}

/** What a query depends on besides its options. */
export interface QueryTerms {
  /** The prefixes that the user may read. */
  readonly readable: readonly string[];
  /** Without them, the query wants a page. */
  readonly parts?: readonly AskedPart[] | undefined;
  /** A query finds hashes only if it names an index on them. Without these fields a page has only their keys. */
  readonly hashFields?: HitFields | undefined;
  /** The longest reply that the client accepts. */
  readonly replyBytesMax?: number | undefined;
  readonly isInTransaction?: boolean;
}

/** Throws INVALID_ARGUMENT, TOO_LARGE and NO_INDEX. */
export function parseQuery(all: readonly IndexDefinition[], given: unknown, terms: QueryTerms): Query {
  const options = optionsOf(given, "a query", OPTIONS);
  const indexes = usableIndexes(all, options["index"]);
  const named = options["index"] === undefined ? undefined : indexes[0];
  const hashFields = hashFieldsOf(named, options, terms);
  const asked = commonPrefixes(parsePrefixes(options["prefix"]), terms.readable);
  const prefixes = named === undefined ? asked : commonPrefixes(asked, named.prefixes);
  const covering = indexes.filter((index) => prefixes.every((prefix) => covers(index.prefixes, prefix)));
  const fieldOf = (name: string): Field => {
    if (name === ALL_WORDS) return searchedField(indexes);
    const field = fieldNamed(named, name);
    // The bytes in a hash do not tell their type.
    return hashFields === null && field.type !== "any" ? { ...field, type: "any" } : field;
  };
  const filterWith = (searchable: readonly Field[]): Filter => parseWhere(options["where"], fieldOf, searchable);
  const filter = filterWith(fieldsWith(covering, isSearchable));
  if (hashFields !== null && hasSearch(filter)) throw invalidArgument("search reads JSON values, not hashes");
  const { order, isOptional, ignoredOrder } = neededOrder(options, named, filter, terms.parts);
  const { after, until, signature, isBackward } = boundsOf(options, terms);
  const excluded = (given as Excluding)[EXCLUDED] ?? null;
  return {
    scope: {
      prefixes,
      excluded,
      hidesOthers: !terms.readable.includes(""),
      hashFields,
      isReverse: order.isReverse !== isBackward,
      isBackward,
    },
    after,
    until,
    wanted: terms.parts ? wantedTotals(terms.parts, named, options) : wantedPage(options, terms, after !== null),
    filter,
    order,
    ignoredOrder,
    signature,
    // Without conditions and an order, a scan of the keys reads only what it returns.
    mayScan: (flagOf(options, "scan") || (isOptional && conjunctsOf(filter).length === 0)) && !order.isRanked,
    namesIndex: named !== undefined,
    indexes,
    covering,
    filterWith,
  };
}

function boundsOf(
  options: Options,
  { parts }: QueryTerms,
): Pick<Query, "after" | "until" | "signature"> & Pick<Scope, "isBackward"> {
  const { after = null, before = null, until = null } = options;
  if (before !== null && (after ?? until) !== null)
    throw invalidArgument(`${after === null ? "until" : "after"} and before exclude each other`);
  const start = after === null && before === null ? null : parseCursor(after ?? before);
  const end = until === null || parts !== undefined ? null : parseCursor(until);
  if (start !== null && end !== null && start.signature !== end.signature) throw invalidArgument(NO_CURSOR);
  const signature = (start ?? end)?.signature ?? null;
  return { after: start?.position ?? null, until: end?.position ?? null, signature, isBackward: before !== null };
}

function hashFieldsOf(named: IndexDefinition | undefined, options: Options, terms: QueryTerms): HitFields | null {
  if (named?.on !== "hash") return null;
  if (terms.parts !== undefined) return [];
  if (terms.hashFields === undefined && !flagOf(options, "keysOnly"))
    throw invalidArgument(`the index ${quoted(named.name)} is on hashes; give the option keysOnly, or use FT.SEARCH`);
  return terms.hashFields ?? [];
}

/** With `isOptional`, the query has asked for no order that it needs. */
function neededOrder(
  options: Options,
  named: IndexDefinition | undefined,
  filter: Filter,
  parts: readonly AskedPart[] | undefined,
): Pick<Query, "order" | "ignoredOrder"> & { isOptional: boolean } {
  const context = { filter, fieldOf: (name: string) => fieldNamed(named, name) };
  const asked = orderOf(options, context);
  // Only an order that leaves matches out changes a total.
  const keepsAll = flagOf(options, "includeMissing", true) && !asked.fields.some((one) => one.dropsMistyped);
  const isIgnored = parts !== undefined && (asked.isRanked === true || (keepsAll && asked.fields.length > 0));
  const order = isIgnored ? NO_ORDER : asked;
  const lone = parts && lonePart(parts);
  const isOptional = order.fields.length === 0;
  if (lone === null) {
    const [name, other] = new Set(fieldsOf(parts!));
    const isOnly = isOptional && name !== undefined && other === undefined;
    return { order, ignoredOrder: isOnly ? context.fieldOf(name) : null, isOptional };
  }
  const isCount = lone?.function === "count";
  const ignoredOrder = isIgnored && isCount && lone.by === null ? (asked.fields[0]?.field ?? null) : null;
  if (!isCount || lone.by === null || !isOptional) return { order, ignoredOrder, isOptional };
  // A value without the field is in no group, so an index that sorts by the field can list all groups.
  return { order: orderOf({ orderBy: lone.by, includeMissing: false }, context), ignoredOrder, isOptional: isIgnored };
}

function wantedPage(options: Options, terms: QueryTerms, hasCursor: boolean): WantedPage {
  const { replyBytesMax = WHOLE_PAGE_BYTES_MAX } = terms;
  const isNumbered = options["offset"] !== undefined && options["offset"] !== null;
  if (isNumbered && hasCursor)
    throw invalidArgument(
      `offset and ${options["before"] ? "before" : "after"} exclude each other; a cursor is already past the offset`,
    );
  return {
    kind: "page",
    offset: isNumbered ? countOf(options, "offset", [0, Number.MAX_SAFE_INTEGER]) : 0,
    limit: limitOf(options),
    keysOnly: flagOf(options, "keysOnly"),
    wholeBytesMax: isNumbered ? Math.max(PAGE_BYTES_MAX, Math.min(replyBytesMax, WHOLE_PAGE_BYTES_MAX)) : null,
  };
}

function limitOf(options: Options): number {
  return countOf(options, "limit", [1, LIMIT_MAX], options["until"] ? LIMIT_MAX : DEFAULT_LIMIT);
}

function wantedTotals(parts: readonly AskedPart[], named: IndexDefinition | undefined, options: Options): TotalsSink {
  // A total ignores the options of a page, but refuses invalid ones.
  limitOf(options);
  flagOf(options, "keysOnly");
  return { kind: "totals", parts: parts.map((part) => withFields(part, named)) };
}

function withFields(part: AskedPart, named: IndexDefinition | undefined): Part {
  // The bytes in a hash do not tell their type, so a field that its index lacks is a number only where one is needed.
  const fieldOf = (name: string, isNumber: boolean): Field => {
    const field = fieldNamed(named, name);
    return isNumber && field.type === "any" ? { ...field, type: "number" } : field;
  };
  const { bins, top } = part;
  let by = part.by === null ? null : fieldOf(part.by, bins?.kind === "numbers");
  // Bins refuse the values of other types, so they have to see them.
  if (bins !== null) by = { path: by!.path, type: named?.on === "hash" ? by!.type : "any" };
  if (part.function === "count") return { function: "count", by, bins, top };
  const field = fieldOf(part.field, part.function === "sum" || part.function === "average");
  return { function: part.function, field, by, bins, top };
}

export function fieldsWith(indexes: readonly IndexDefinition[], test: (field: Field) => boolean): readonly Field[] {
  const found: Field[] = [];
  for (const { fields } of indexes) for (const field of fields) if (test(field)) found.push(field);
  return found;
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
function fieldNamed(named: IndexDefinition | undefined, name: string): Field {
  const own = named?.fields.find((field) => field.name === name);
  const field: Field = own ?? { path: fieldPath(name), type: "any" };
  const indexed = own ?? named?.fields.find((one) => isSameField(one, field));
  const { path, folds, separator } = field;
  const isTyped = indexed !== undefined && isOrdered(indexed) && !hasWords(indexed);
  return { path, type: isTyped ? indexed.type : "any", folds, separator };
}
