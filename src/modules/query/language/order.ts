/** Reads the options `orderBy`, `reverse` and `includeMissing` of a query. Any thread. */
import { invalidArgument } from "../../../core/errors.ts";
import { flagOf, isRecord, optionsOf } from "../../../core/given-options.ts";
import type { Field } from "../../../indexing/definition.ts";
import { tagOf } from "../../../indexing/entry-format.ts";
import type { Filter, OrderField, Within } from "../../../indexing/query-types.ts";
import { ABOVE_ALL, type Interval, MISSING } from "../../../indexing/value-format.ts";
import { conjunctsOf, isSameField } from "./where.ts";

const ORDER_FIELDS_MAX = 8;
const RELEVANCE = "$relevance";

export interface Order {
  /** Empty if the query has no order. */
  readonly fields: readonly OrderField[];
  /** The direction of the keys, and of the fields that are not opposed. */
  readonly isReverse: boolean;
  /** The ties of a list are sorted by key. Those of a single name are in the order of the index. */
  readonly isList: boolean;
  /** The order is `$relevance`, and has no fields. */
  readonly isRanked?: true;
}

export const NO_ORDER: Order = { fields: [], isReverse: false, isList: false };

interface OrderTerms {
  readonly filter: Filter;
  readonly fieldOf: (name: string) => Field;
}

interface Listed {
  readonly name: string;
  readonly isReverse: boolean;
}

/** Throws INVALID_ARGUMENT. */
export function orderOf(options: Readonly<Record<string, unknown>>, { filter, fieldOf }: OrderTerms): Order {
  const { orderBy } = options;
  const isTurned = flagOf(options, "reverse");
  if (orderBy === undefined) return { fields: [], isReverse: isTurned, isList: false };
  const isList = Array.isArray(orderBy);
  const listed = listedIn(orderBy);
  const isReverse = isTurned !== (listed[0]?.isReverse ?? false);
  if (listed.some(({ name }) => name === RELEVANCE)) {
    if (listed.length === 1 && !isReverse) return { ...NO_ORDER, isRanked: true };
    throw invalidArgument(`${RELEVANCE} stands alone in orderBy, and has no reverse`);
  }
  const includesMissing = flagOf(options, "includeMissing", true);
  const fields = listed.map((one): OrderField => {
    const field = fieldOf(one.name);
    const intervals = conditionOn(field, filter)?.intervals ?? null;
    const isDescending = isTurned !== one.isReverse;
    const mayLack = includesMissing && intervals === null && !isRequired(field, filter);
    const absent = mayLack ? (isDescending ? MISSING : ABOVE_ALL) : null;
    // A field has a type only in a query that names its index. Such a query takes other types only on request.
    const dropsMistyped = (mayLack && field.type !== "any" && options["includeMissing"] !== true) || undefined;
    return { field, intervals, absent, dropsMistyped, isOpposed: isDescending !== isReverse || undefined };
  });
  // A field with one possible value sorts nothing, and an index need not have it in its place.
  const varying = isList ? fields.filter(({ intervals }) => intervals?.length !== 1 || !intervals[0]!.isPoint) : [];
  return { fields: varying.length > 0 ? varying : fields, isReverse, isList };
}

function listedIn(orderBy: unknown): Listed[] {
  if (typeof orderBy === "string") return [{ name: orderBy, isReverse: false }];
  if (!Array.isArray(orderBy) || orderBy.length > ORDER_FIELDS_MAX)
    throw invalidArgument(`orderBy is the name of a field, or a list of at most ${ORDER_FIELDS_MAX} fields`);
  return orderBy.map((item, at) => {
    const one = isRecord(item) ? optionsOf(item, `orderBy[${at}]`, ["field", "reverse"]) : { field: item };
    if (typeof one["field"] !== "string")
      throw invalidArgument(`orderBy[${at}] is the name of a field, or { field, reverse }`);
    return { name: one["field"], isReverse: flagOf(one, "reverse") };
  });
}

/** Whether every match has a value in the field, as with `exists: true`. */
function isRequired(field: Field, filter: Filter): boolean {
  return field.type === "any" && conjunctsOf(filter).some((one) => "field" in one && isSameField(one.field, field));
}

/** The first condition that every match meets with a value that the field has. */
export function conditionOn(field: Field, filter: Filter): Within | undefined {
  for (const one of conjunctsOf(filter))
    if (one.kind === "within" && isSameField(one.field, field) && haveTag(one.intervals, tagOf(field))) return one;
  return undefined;
}

/** With null, any one type will do for each interval. */
function haveTag(intervals: readonly Interval[], tag: string | null): boolean {
  for (const { low, high } of intervals)
    if (low === "" || (tag !== null && low[0] !== tag) || high === ABOVE_ALL) return false;
  return true;
}
