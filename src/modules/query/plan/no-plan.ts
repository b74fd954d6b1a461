/** Says why no index answers a query, and which one would. Any thread. */
import { EnvelopeError, invalidArgument } from "../../../core/errors.ts";
import { quoted } from "../../../core/given-options.ts";
import { type Field, hasWords, type IndexDefinition, isSearchable, pathText } from "../../../indexing/definition.ts";
import { partsOf } from "../../../indexing/entry-format.ts";
import type { Filter, Within } from "../../../indexing/query-types.ts";
import { ABOVE_ALL, TAGS } from "../../../indexing/value-format.ts";
import { hasSearch } from "../language/filter.ts";
import { conditionOn } from "../language/order.ts";
import type { Query } from "../language/query.ts";
import type { IndexPlan } from "./index-plan.ts";
import { conjunctsOf, isSameField, isUnindexable } from "../language/where.ts";

const PATHS_SHOWN_MAX = 4;

/** `partial` is an index that would serve the query if it covered all its keys. */
export function noPlan(query: Query, partial: IndexDefinition | undefined): EnvelopeError {
  const { indexes } = query;
  const [sorted] = query.order.fields;
  const restricted = conjunctsOf(query.filter).flatMap((one) => (one.kind === "within" ? [one.field] : []));
  const wanted = fieldToIndex(query);
  const first = wanted?.field ?? restricted[0] ?? sorted?.field;
  const other = indexes.flatMap(partsOf).find(({ fields }) => first !== undefined && isSameField(fields[0]!, first));
  const paths = [...new Set(fieldsIn(query.filter).map(({ path }) => pathText(path)))].slice(0, PATHS_SHOWN_MAX);
  let why =
    wanted === undefined
      ? `no index serves the conditions on ${paths.join(", ") || "the values"}; restrict a field to values or a range of one type`
      : `no index begins with ${pathText(wanted.field.path)}${wanted.field.folds ? " and ignores its case" : ""}`;
  const special = indexes.find(({ fields }) =>
    fields.some(
      (one) =>
        first !== undefined &&
        !hasWords(one) &&
        !isSameField(one, first) &&
        !(first.folds && isSameField(one, { ...first, folds: undefined })) &&
        [pathText(one.path), `$.${one.name}`].includes(pathText(first.path)),
    ),
  );
  if (special !== undefined)
    why = `the index ${quoted(special.name)} reads ${pathText(first!.path)} in a way of its own; name it in the option index`;
  if (first !== undefined && hasWords(first))
    why = `no index begins with ${pathText(first.path)} as a field of the type words or searchable`;
  const hasOtherType =
    partial === undefined &&
    other !== undefined &&
    conditionOn({ ...other.fields[0]!, type: "any" }, query.filter) !== undefined;
  // The words of `$search` come from an index, so the query only lacks a condition on the fields before them.
  const worded = indexes
    .flatMap(partsOf)
    .find(({ fields }) => restricted.some((one) => hasWords(one) && fields.some((field) => isSameField(field, one))));
  if (
    worded !== undefined &&
    partial === undefined &&
    (query.order.isRanked || restricted.some((one) => one.laterPaths))
  ) {
    const leading = worded.fields.slice(0, worded.fields.findIndex(hasWords)).map(({ path }) => pathText(path));
    const needed = `a value of the index's type for ${leading.join(" and ")}, or a list of a few hundred at most`;
    return new EnvelopeError("NO_INDEX", `a search in the index ${quoted(worded.index.name)} needs ${needed}`);
  }
  if (partial !== undefined)
    why = `the index ${quoted(partial.name)} covers only some keys; give its prefix or name it`;
  else if (hasOtherType)
    why = `the index ${quoted(other.index.name)} has ${pathText(first!.path)} as a ${other.fields[0]!.type}, and the query has another type. Convert the value to that type`;
  // An index of the query's type would find none of the values that the present one has.
  if (wanted !== undefined && !hasOtherType) why += `. ${adviceFor(wanted, query)}`;
  // The rules of `searchable` add alternatives that the user has not written.
  if (conjunctsOf(query.filterWith([])).some(({ kind }) => kind === "any"))
    why += ". A query uses one index, so run one query for each side of $or";
  if (query.order.isRanked) return new EnvelopeError("NO_INDEX", why);
  return new EnvelopeError("NO_INDEX", `${why}. With the option scan the query runs anyway, and may read all keys`);
}

/** Throws if more than an index is missing for `$relevance`. `unranked` are the plans of the query without it. */
export function requireRanked(unranked: readonly IndexPlan[], filter: Filter): void {
  if (!conjunctsOf(filter).some((one) => one.kind === "within" && hasWords(one.field)))
    throw invalidArgument("$relevance needs $search or search in where, outside $or and $not");
  const older = unranked.find(({ walksWords }) => walksWords)?.index;
  if (!older) return;
  const cause = older.fields.some(isSearchable) ? "was created before every member ran 0.11.0" : "has the type words";
  const advice = 'Create an index with the type "searchable" under a new name, and drop this one when that is ready';
  throw new EnvelopeError("NO_INDEX", `the index ${quoted(older.name)} cannot rank, because it ${cause}. ${advice}`);
}

interface WantedField {
  readonly field: Field;
  /** Null if no condition tells it. */
  readonly type: string | null;
}

/** The first field of an index that would answer the query. Only after an equality can a second one give the order. */
function fieldToIndex({ filter, order, wanted }: Query): WantedField | undefined {
  const [leading] = order.fields;
  const conditions = conjunctsOf(filter).filter((one) => !order.isRanked || hasSearch(one));
  if (leading !== undefined && (conditions.length === 0 || (wanted.kind === "page" && isUnindexable(filter))))
    return { field: leading.field, type: null };
  const usable = conditions.filter((one) => one.kind === "within").filter((one) => typeIn(one) !== null);
  const equality =
    order.fields.length === 0 ? undefined : usable.find(({ intervals }) => intervals.every((one) => one.isPoint));
  const first = equality ?? usable[0];
  return first && { field: first.field, type: typeIn(first) };
}

/** The type of an index's field that serves the condition; null if there is none. */
function typeIn({ field, intervals }: Within): string | null {
  if (hasWords(field)) return "searchable";
  const hasTag = (tag: string): boolean => intervals.every(({ low, high }) => low[0] === tag && high !== ABOVE_ALL);
  return Object.entries(TAGS).find(([, tag]) => hasTag(tag))?.[0] ?? null;
}

/** Advises an index that begins with `first`, and goes on with the fields of the order. */
function adviceFor(first: WantedField, { filter, order }: Query): string {
  const wanted = [first];
  for (const { field } of order.fields) {
    if (wanted.some((one) => pathText(one.field.path) === pathText(field.path))) continue;
    const condition = conditionOn(field, filter);
    wanted.push({ field, type: condition === undefined ? null : typeIn(condition) });
  }
  const fields = wanted.map(({ field, type }): AdvisedField => {
    return [pathText(field.path), field.folds ? '{ type: "string", caseSensitive: false }' : `"${type ?? "string"}"`];
  });
  const unknown = wanted.filter(({ type }) => type === null).map(({ field }) => pathText(field.path));
  const guessed = wanted.length === 1 ? "the field" : unknown.join(" or ");
  const hint = unknown.length > 0 ? `, or with "number" or "boolean" if ${guessed} has that type` : "";
  return indexAdvice(...fields) + hint;
}

function fieldsIn(filter: Filter): Field[] {
  if ("of" in filter) return [filter.of].flat().flatMap(fieldsIn);
  return "field" in filter ? [filter.field] : [];
}

/** `type` is source text. */
type AdvisedField = readonly [path: string, type: string];

/** Shows the call that creates an index. */
export function indexAdvice(...fields: readonly AdvisedField[]): string {
  const names = fields.map(([path]) => path.replace(/^\$\./, ""));
  const name = ["by", ...(names.join().match(/\w+/g) ?? [])].join("_").slice(0, 64);
  const properties = names.map((one, at) => {
    return `${/^[a-z]\w*$/i.test(one) ? one : JSON.stringify(one.slice(0, 1024))}: ${fields[at]![1]}`;
  });
  return `Create an index, as with indexes.create("${name}", { fields: { ${properties.join(", ")} } })`;
}
