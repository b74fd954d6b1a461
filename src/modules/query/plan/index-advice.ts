/**
 * Designs the index that would serve a query: its single equalities, and then its order. If no index can give that
 * order, one further condition takes its place. Any thread.
 */
import { COMBINED_FIELDS_MAX, type Field, hasWords, NAME_LENGTH_MAX, pathText } from "../../../indexing/definition.ts";
import { tagOf } from "../../../indexing/entry-format.ts";
import type { Filter, OrderField, Within } from "../../../indexing/query-types.ts";
import { conditionOn } from "../language/order.ts";
import type { Query } from "../language/query.ts";
import { conjunctsOf, isSameField, isUnindexable, rulesOut } from "../language/where.ts";
import { TYPE_NAMES, usualTag } from "./type-sample.ts";

/** The first is the guess for a field without a condition and without stored values. */
const SCALAR_TYPES = ["string", "number", "boolean"] as const;

export interface AdvisedField {
  readonly field: Field;
  /** The types with which the field serves the query. There is at least one. */
  readonly types: readonly Field["type"][];
}

export interface Advice {
  /** Empty if no index can serve the query. */
  readonly fields: readonly AdvisedField[];
  /** The first field of the order, if only a second index can give that order. */
  readonly unordered: Field | null;
}

interface Restriction extends AdvisedField {
  readonly condition: Within;
}

export function adviceFor(query: Query): Advice {
  const { filter, order, wanted } = query;
  const restrictions = restrictionsIn(filter);
  const ordered = orderedFields(query, restrictions);
  if (ordered.length > 0) return { fields: ordered.slice(0, COMBINED_FIELDS_MAX), unordered: null };
  const singles = restrictions.filter(isSingle).slice(0, COMBINED_FIELDS_MAX - 1);
  const last = restrictions.find(({ field }) => hasWords(field)) ?? restrictions.find((one) => !isSingle(one));
  const restricting = last === undefined ? singles : [...singles, last];
  const fields = restricting.length > 0 ? restricting.flatMap(withLaterPaths) : missingField(filter);
  const [first] = order.fields;
  const mayOrder = wanted.kind === "page" && first !== undefined && typesOf(first, filter).length > 0;
  return { fields, unordered: mayOrder ? first.field : null };
}

/** The conditions that an index would use: the first for each field. */
function restrictionsIn(filter: Filter): Restriction[] {
  const all = conjunctsOf(filter).flatMap((condition): Restriction | [] => {
    if (condition.kind !== "within") return [];
    const { field } = condition;
    const isUsed = (type: Field["type"]): boolean => conditionOn({ ...field, type }, filter) === condition;
    const types = hasWords(field) ? (["searchable"] as const) : SCALAR_TYPES.filter(isUsed);
    return types.length > 0 ? { field, types, condition } : [];
  });
  return all.filter((one) => one === all.find(({ field }) => isSameField(field, one.field)));
}

function isSingle({ field, condition: { intervals } }: Restriction): boolean {
  return !hasWords(field) && intervals.length === 1 && intervals[0]!.isPoint;
}

/** The fields of an index that may answer the query and gives its order; empty if there is none. */
function orderedFields({ filter, order, wanted }: Query, restrictions: readonly Restriction[]): AdvisedField[] {
  const [first] = order.fields;
  if (first === undefined || typesOf(first, filter).length === 0) return [];
  const isSorted = ({ field }: AdvisedField): boolean => order.fields.some((one) => isSameField(one.field, field));
  const singles = restrictions.filter((one) => isSingle(one) && !isSorted(one));
  const fields: AdvisedField[] = singles.slice(0, Math.max(1, COMBINED_FIELDS_MAX - order.fields.length));
  const mayWalkAll = conjunctsOf(filter).length === 0 || (wanted.kind === "page" && isUnindexable(filter));
  if (fields.length === 0 && first.intervals === null && !mayWalkAll) {
    // The ranges of several values are merged.
    const lists = restrictions.filter(
      ({ field, condition }) => !hasWords(field) && condition.intervals.every(({ isPoint }) => isPoint),
    );
    const list = lists.find((one) => !isSorted(one)) ?? lists[0];
    if (list === undefined) return [];
    fields.push(list);
  }
  for (const sorted of order.fields) {
    if (fields.some(({ field }) => isSameField(field, sorted.field))) break;
    const types = typesOf(sorted, filter);
    fields.push({ field: sorted.field, types: types.length > 0 ? types : SCALAR_TYPES });
  }
  return fields;
}

/** The types with which a field of an index has all values that count for the order. */
function typesOf({ field, intervals }: OrderField, filter: Filter): Field["type"][] {
  return SCALAR_TYPES.filter((type) => (conditionOn({ ...field, type }, filter)?.intervals ?? null) === intervals);
}

/** `$search` needs all searchable fields of its index. */
function withLaterPaths({ field, types }: AdvisedField): AdvisedField[] {
  const { laterPaths = [], ...own } = field;
  return [field.path, ...laterPaths].map((path) => ({ field: { ...own, path }, types }));
}

/** The field of the first `exists: false`, if there is one. */
function missingField(filter: Filter): AdvisedField[] {
  const negated = conjunctsOf(filter).flatMap((one) => (one.kind === "not" && "field" in one.of ? one.of.field : []));
  const field = negated.find((one) => rulesOut(filter, one));
  return field === undefined ? [] : [{ field, types: SCALAR_TYPES }];
}

/** The most frequent of the field's types in its sample (type-sample.ts); undefined if that has none of them. */
export function storedType({ field, types }: AdvisedField, tags: readonly string[]): Field["type"] | undefined {
  const typeWith = (tag: string | undefined) => types.find((type) => tagOf({ ...field, type }) === tag);
  return typeWith(usualTag(tags.filter((tag) => typeWith(tag) !== undefined)));
}

/** `samples` has the tags of each field. `taken` are the names of the bucket's indexes. */
export function adviceText(
  { fields, unordered }: Advice,
  samples: readonly string[][],
  taken: readonly string[],
): string {
  const stored = fields.map((one, at) => storedType(one, samples[at]!));
  const unseen = fields.filter((_, at) => stored[at] === undefined);
  const guessed = unseen.filter(({ types }) => types.length > 1).map(({ field }) => pathText(field.path));
  const mistyped = unseen.find((one) => one.types.length === 1 && samples[fields.indexOf(one)]!.length > 0);
  const typed = fields.map(({ field, types }, at) => ({ ...field, type: stored[at] ?? types[0]! }));
  let text = indexAdvice(propertiesOf(typed), taken);
  if (guessed.length > 0) text += `, or with "number" or "boolean" if ${guessed.join(" or ")} has that type`;
  if (mistyped !== undefined) {
    const usual = TYPE_NAMES[usualTag(samples[fields.indexOf(mistyped)]!)!];
    text += `. But the sampled values have ${usual} in ${pathText(mistyped.field.path)}, which the condition does not match`;
  }
  if (unordered !== null)
    text += `. Each page then sorts the matches. If they are many, add a second index on ${pathText(unordered.path)} alone`;
  return text;
}

/** The name of a field in a definition, and its options as source text. */
type Property = readonly [name: string, options: string];

function propertiesOf(fields: readonly Field[]): Property[] {
  const paths = fields.map(({ path }) => pathText(path));
  return fields.map(({ type, folds, separator }, at) => {
    const path = paths[at]!;
    // An object literal would move a name of digits to its front, and would not keep `__proto__`.
    const name = path.replace(/^\$\.(?!\d+$|__proto__$)/, "");
    const needsAlias = paths.indexOf(path) < at || name.length > NAME_LENGTH_MAX;
    const options = [
      ...(folds && type === "string" ? ["caseSensitive: false"] : []),
      ...(separator !== undefined && type === "string" ? [`separator: ${JSON.stringify(separator)}`] : []),
      ...(needsAlias ? [`path: ${JSON.stringify(path)}`] : []),
    ];
    const source = options.length === 0 ? `"${type}"` : `{ type: "${type}", ${options.join(", ")} }`;
    return [needsAlias ? `field${at + 1}` : name, source];
  });
}

/** Shows the call that creates an index, under a name that is not taken. */
export function indexAdvice(properties: readonly Property[], taken: readonly string[]): string {
  const words = properties.flatMap(([name]) => name.match(/\w+/g) ?? []);
  const stem = ["by", ...words].join("_").slice(0, 64);
  let name = stem;
  for (let number = 2; taken.includes(name); number++) name = `${stem}_${number}`;
  const shown = properties.map(
    ([one, options]) => `${/^[a-z]\w*$/i.test(one) ? one : JSON.stringify(one)}: ${options}`,
  );
  return `Create an index, as with indexes.create("${name}", { fields: { ${shown.join(", ")} } })`;
}
