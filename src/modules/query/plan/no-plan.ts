/** Says why no index answers a query, and which one would (index-advice.ts). Any thread. */
import { EnvelopeError, invalidArgument } from "../../../core/errors.ts";
import { quoted } from "../../../core/given-options.ts";
import { type Field, hasWords, type IndexDefinition, isSearchable, pathText } from "../../../indexing/definition.ts";
import { type IndexPart, partsOf } from "../../../indexing/entry-format.ts";
import type { Filter, TypeSample } from "../../../indexing/query-types.ts";
import { conditionOn } from "../language/order.ts";
import type { Query } from "../language/query.ts";
import { conjunctsOf, isSameField } from "../language/where.ts";
import { type Advice, adviceFor, adviceText, storedType } from "./index-advice.ts";
import { type IndexPlan, ruledOutField } from "./index-plan.ts";
import { tagsAt } from "./type-sample.ts";

const PATHS_SHOWN_MAX = 4;
const NO_ADVICE: Advice = { fields: [], unordered: null };

interface Refusal {
  readonly query: Query;
  /** An index that would serve the query if it covered all its keys. */
  readonly partial: IndexDefinition | undefined;
  /** The names of all indexes of the bucket. */
  readonly taken: readonly string[];
}

/** The planner reads no value, so its message guesses the types. A port replaces it after reading `sampled`. */
export class NoPlan extends EnvelopeError {
  /** The advised fields, on the keys of the query. The user may read all those keys. */
  readonly sampled: IndexDefinition;
  readonly withSamples: (samples: readonly TypeSample[]) => EnvelopeError;

  constructor(refusal: Refusal) {
    const { hashFields, prefixes } = refusal.query.scope;
    const advice = hashFields === null ? adviceFor(refusal.query) : NO_ADVICE;
    super("NO_INDEX", messageOf(refusal, advice, []));
    const fields = advice.fields.map(({ field: { path }, types }) => ({ name: "", path, type: types[0]! }));
    this.sampled = { name: "", number: 0, on: "json", prefixes, fields, isUnique: false, isSeparate: false };
    this.withSamples = (samples) => new EnvelopeError("NO_INDEX", messageOf(refusal, advice, samples));
  }
}

function messageOf({ query, partial, taken }: Refusal, advice: Advice, samples: readonly TypeSample[]): string {
  const tags = advice.fields.map((_, at) => tagsAt(samples, at));
  const other = partial === undefined ? partOfOtherType(query) : undefined;
  const sentences = [causeOf(query, advice, partial, other)];
  // Unless values have the query's type, an index of that type would find none of those that the present one has.
  const isConverted =
    other !== undefined &&
    !advice.fields.some((one, at) => isSameField(one.field, other.fields[0]!) && storedType(one, tags[at]!));
  if (isConverted) sentences.push("Convert the value to that type");
  else if (advice.fields.length > 0) {
    sentences.push(adviceText(advice, tags, taken));
    if (query.namesIndex) sentences.push("A query that names an index uses no other");
  }
  // The rules of `searchable` add alternatives that the user has not written.
  if (conjunctsOf(query.filterWith([])).some(({ kind }) => kind === "any"))
    sentences.push("A query uses one index, so run one query for each side of $or");
  if (!query.order.isRanked) sentences.push("With the option scan the query runs anyway, and may read all keys");
  return sentences.join(". ");
}

function causeOf(query: Query, advice: Advice, partial?: IndexDefinition, other?: IndexPart): string {
  const { covering, indexes, filter } = query;
  if (partial !== undefined)
    return `the index ${quoted(partial.name)} covers only some keys; give its prefix or name it`;
  if (other !== undefined) {
    const { path, type } = other.fields[0]!;
    return `the index ${quoted(other.index.name)} has ${pathText(path)} as a ${type}, and the query has another type`;
  }
  const first = advice.fields[0]?.field ?? fieldsIn(filter)[0] ?? query.order.fields[0]?.field;
  const special = first && !hasWords(first) ? indexes.find((index) => readsOtherwise(index, first)) : undefined;
  if (special !== undefined)
    return `the index ${quoted(special.name)} reads ${pathText(first!.path)} in a way of its own; name it in the option index`;
  const older = query.order.isRanked ? undefined : covering.find((index) => ruledOutField(index, filter) !== null);
  if (older !== undefined)
    return `the index ${quoted(older.name)} is too old to list the values without its first field`;
  const lacking = lackedConditions(query);
  if (lacking !== null) return lacking;
  if (advice.fields.length > 0) {
    const rules = hasWords(first!)
      ? " as a field of the type words or searchable"
      : first!.folds
        ? " and ignores its case"
        : "";
    return `no index begins with ${pathText(first!.path)}${rules}`;
  }
  const paths = [...new Set(fieldsIn(filter).map(({ path }) => pathText(path)))].slice(0, PATHS_SHOWN_MAX);
  return `no index serves the conditions on ${paths.join(", ") || "the values"}; restrict a field to values or a range of one type`;
}

/** A part that begins with a restricted field, but declares another type than the condition has. */
function partOfOtherType({ indexes, filter, order }: Query): IndexPart | undefined {
  const hasOtherType = ({ fields: [first] }: IndexPart): boolean =>
    !hasWords(first!) && !conditionOn(first!, filter) && conditionOn({ ...first!, type: "any" }, filter) !== undefined;
  return order.isRanked ? undefined : indexes.flatMap(partsOf).find(hasOtherType);
}

/** Whether the index has the field's name or path for values that it reads differently. */
function readsOtherwise({ fields }: IndexDefinition, wanted: Field): boolean {
  return fields.some(
    (one) =>
      !hasWords(one) &&
      !isSameField(one, wanted) &&
      !(wanted.folds && isSameField(one, { ...wanted, folds: undefined })) &&
      [pathText(one.path), `$.${one.name}`].includes(pathText(wanted.path)),
  );
}

/** Names the index that needs the fewest further conditions, on the fields before one that the query uses. */
function lackedConditions({ covering, filter, order }: Query): string | null {
  const [sorted] = order.fields;
  const isUsed = (field: Field): boolean =>
    (hasWords(field) || !order.isRanked) &&
    (conditionOn(field, filter) !== undefined || (sorted !== undefined && isSameField(sorted.field, field)));
  const [nearest] = covering
    .flatMap(partsOf)
    .map(({ index, fields }) => ({ index, leading: fields.slice(0, Math.max(0, fields.findIndex(isUsed))) }))
    .filter(({ leading }) => leading.length > 0 && !leading.some(hasWords))
    .sort((a, b) => a.leading.length - b.leading.length);
  if (nearest === undefined) return null;
  const values = nearest.leading.map(({ path, type }) => `a ${type} for ${pathText(path)}`).join(" and ");
  const lists = order.isRanked ? ", or a list of a few hundred at most" : "";
  return `the index ${quoted(nearest.index.name)} would serve the query if where gave ${values}${lists}`;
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

function fieldsIn(filter: Filter): Field[] {
  if ("of" in filter) return [filter.of].flat().flatMap(fieldsIn);
  return "field" in filter ? [filter.field] : [];
}
