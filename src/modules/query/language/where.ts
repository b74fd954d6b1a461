/**
 * Turns the option `where` of a query into a filter. A refusal names its place, such as `where.$or[1].age.gte`.
 *
 *   where       { field: condition, …, $and: [where…], $or: [where…], $not: where, $search: text }
 *   condition   a value | null | { operator: operand, …, caseSensitive }
 *
 * Any thread.
 */
import { byteString, utf8 } from "../../../core/bytes/bytes.ts";
import { EnvelopeError, invalidArgument } from "../../../core/errors.ts";
import { isRecord, OPERATORS, quoted } from "../../../core/given-options.ts";
import { isRawNumber } from "../../../core/text/exact-json.ts";
import { type Field, hasWords } from "../../../indexing/definition.ts";
import type { Filter, Within } from "../../../indexing/query-types.ts";
import { distinctWords } from "../../../indexing/search-words.ts";
import { searchableTerms, type Term } from "../../../indexing/searchable-words.ts";
import {
  ABOVE_ALL,
  endOf,
  FALSE,
  foldCase,
  type Interval,
  intervalOf,
  jsonOfValue,
  numberValue,
  pointOf,
  stringStart,
  stringValue,
  TAGS,
  TRUE,
  wordsOf,
} from "../../../indexing/value-format.ts";
import { EVERYTHING, within } from "./filter.ts";
import { signConditions, termConditions } from "./searchable-conditions.ts";

const DEPTH_MAX = 32;
/** Each condition is tested on each examined document. */
const CONDITIONS_MAX = 256;
const OPERANDS_MAX = 10_000;
const OPERAND_BYTES_MAX = 256 * 1024;
/** The name of the condition on all words of an index, and of their field. */
export const ALL_WORDS = "$search";
const BOUNDS = ["gt", "gte", "lt", "lte"];
/** The operators to which `caseSensitive` applies. */
const CASED_OPERATORS = ["eq", "ne", "in", "startsWith", "endsWith", "contains"];
const ANY_VALUE: readonly Interval[] = [{ low: "", high: ABOVE_ALL, isPoint: false }];
/** Below and above all numbers. */
export const [MINUS_INFINITY, INFINITY] = [`${TAGS.number}\x00`, `${TAGS.number}\x04`];

/**
 * `fieldOf` gives the field with a name, which has the type `any`. A search follows the rules of the type `words`,
 * unless its field is among the `searchable` ones. Throws INVALID_ARGUMENT and TOO_LARGE.
 */
export function parseWhere(
  where: unknown,
  fieldOf: (name: string) => Field,
  searchable: readonly Field[] = [],
): Filter {
  return where === undefined ? EVERYTHING : new WhereParser(fieldOf, searchable).where(where, "where", 0);
}

class WhereParser {
  readonly #fieldOf: (name: string) => Field;
  readonly #searchable: readonly Field[];
  #conditionCount = 0;
  #operandCount = 0;
  #operandBytes = 0;

  constructor(fieldOf: (name: string) => Field, searchable: readonly Field[]) {
    this.#fieldOf = fieldOf;
    this.#searchable = searchable;
  }

  where(where: unknown, place: string, depth: number): Filter {
    // A Map or URLSearchParams has no fields, so it would match everything.
    if (!isRecord(where) || Object.prototype.toString.call(where) !== "[object Object]")
      throw invalidArgument(`${place} is an object, such as { country: "AT" }`);
    if (depth > DEPTH_MAX) throw tooLarge(place, `is nested deeper than ${DEPTH_MAX}`);
    const all: Filter[] = [];
    for (const name of Object.keys(where)) {
      const given = where[name];
      const inner = `${place}.${name.slice(0, 64)}`;
      if (name === "$not") all.push({ kind: "not", of: this.where(given, inner, depth + 1) });
      else if (name === ALL_WORDS) all.push(this.#operator(this.#fieldOf(name), "search", given, inner));
      else if (name !== "$and" && name !== "$or") this.#condition(this.#fieldOf(name), given, inner, all);
      else {
        const each = this.#list(given, inner).map((one, at) => this.where(one, `${inner}[${at}]`, depth + 1));
        all.push(name === "$or" ? anyOf(each) : allOf(each));
      }
    }
    if (all.length === 0) this.#count(place);
    return allOf(all);
  }

  #condition(named: Field, given: unknown, place: string, all: Filter[]): void {
    const isOperators = isRecord(given) && !isRawNumber(given) && !(given instanceof Date);
    if (!isOperators) return void all.push(this.#operator(named, "eq", given, place));
    const names = Object.keys(given).filter((name) => given[name] !== undefined && name !== "caseSensitive");
    if (names.length === 0)
      throw invalidArgument(`${place} has no operator; leave the condition out, or use one of ${OPERATORS.join(", ")}`);
    const field = given["caseSensitive"] === undefined ? named : withCase(named, given, names, place);
    // One value of an array has to meet all bounds.
    let range: Interval | null = null;
    for (const name of names) {
      const inner = `${place}.${name.slice(0, 64)}`;
      const next = this.#range(field, name, given[name], inner);
      if (next === null) all.push(this.#operator(field, name, given[name], inner));
      else range = range === null ? next : overlapOf(range, next, inner);
    }
    if (range === null) return;
    this.#count(place);
    all.push(within(field, [range]));
  }

  /** Null for an operator that gives no range. */
  #range(field: Field, operator: string, operand: unknown, place: string): Interval | null {
    if (operator === "startsWith") return intervalOf(stringStart(this.#text(field, operand, place)));
    if (!BOUNDS.includes(operator)) return null;
    const value = this.#value(field, operand, place);
    const bound = operator === "gt" || operator === "lte" ? endOf(value) : value;
    const tag = value[0]!;
    return operator[0] === "g"
      ? { low: bound, high: endOf(tag), isPoint: false }
      : { low: tag, high: bound, isPoint: false };
  }

  #operator(field: Field, operator: string, operand: unknown, place: string): Filter {
    this.#count(place);
    const point = (one: unknown): Interval => pointOf(this.#value(field, one, place));
    switch (operator) {
      case "eq":
        return operand === null ? lacking(field) : within(field, [point(operand)]);
      case "ne":
        return { kind: "not", of: operand === null ? lacking(field) : within(field, [point(operand)]) };
      case "in":
        return within(field, this.#list(operand, place).map(point));
      case "contains":
      case "endsWith": {
        const bytes = byteString(utf8(this.#text(field, operand, place)));
        return { kind: "substring", field, bytes, isAtEnd: operator === "endsWith" };
      }
      case "exists":
        if (typeof operand !== "boolean") throw invalidArgument(`${place} is true or false`);
        return operand ? within(field, ANY_VALUE) : lacking(field);
      case "search":
        return this.#search(field, operand, place);
      case "words":
        return allOf(
          this.#text(field, operand, place)
            .split(/\s+/)
            .map((word) => this.#phrase(field, word, place)),
        );
      case "phrase":
        return this.#phrase(field, this.#text(field, operand, place), place);
      default:
        throw invalidArgument(`${place}: ${quoted(operator)} is no operator; there are ${OPERATORS.join(", ")}`);
    }
  }

  /** The longest term comes first. An index walks its range, which is probably the shortest. */
  #search({ path, laterPaths, type }: Field, operand: unknown, place: string): Filter {
    const isSearchable =
      type === "searchable" || this.#searchable.some((one) => isSameField(one, { path, type: "searchable" }));
    const field: Field = { path, laterPaths, type: isSearchable ? "searchable" : "words" };
    const search = this.#text(field, operand, place);
    const terms: readonly Term[] = isSearchable
      ? searchableTerms(search, CONDITIONS_MAX + 1)
      : distinctWords(search, CONDITIONS_MAX + 1).map((word) => ({ words: [intervalOf(word.slice(0, -1))] }));
    for (let further = 1; further < terms.length; further++) this.#count(place);
    if (terms.length === 0) return within(field, []);
    const sorted = terms.toSorted((a, b) => b.words[0]!.low.length - a.words[0]!.low.length);
    const conditions = sorted.flatMap((term) => termConditions(field, term, search));
    return allOf(isSearchable ? [...signConditions(field, search), ...conditions] : conditions);
  }

  /** A star at the end stands for the rest of the last word. */
  #phrase({ path }: Field, text: string, place: string): Filter {
    this.#count(place);
    const needle = wordsOf(text);
    return { kind: "contains", field: { path, type: "text" }, needle: text.endsWith("*") ? needle.trimEnd() : needle };
  }

  #value(field: Field, operand: unknown, place: string): string {
    if (typeof operand === "boolean") return operand ? TRUE : FALSE;
    if (typeof operand === "string") return stringValue(this.#text(field, operand, place));
    if (operand instanceof Date) return stringValue(this.#text(field, operand.toJSON(), place));
    if (operand === Number.POSITIVE_INFINITY) return INFINITY;
    if (operand === Number.NEGATIVE_INFINITY) return MINUS_INFINITY;
    const isNumber = typeof operand === "bigint" || (typeof operand === "number" && !Number.isNaN(operand));
    const digits = isNumber ? String(operand) : isRawNumber(operand) ? operand.rawJSON : null;
    const value = digits === null ? null : numberValue(this.#text(field, digits, place));
    if (value !== null) return value;
    // The hints name only the operator, because each client has its own way to write one.
    const ofNull = operand === null ? "; the operator exists finds values without the field, also inside $or" : "";
    const hint = Array.isArray(operand) ? "; for one of several values use the operator in" : ofNull;
    throw invalidArgument(`${place} is a string, a number or a boolean${hint}`);
  }

  #text({ folds }: Field, operand: unknown, place: string): string {
    if (typeof operand !== "string") throw invalidArgument(`${place} is a string`);
    this.#operandBytes += operand.length;
    if (this.#operandBytes > OPERAND_BYTES_MAX) throw tooLarge(place, `exceeds ${OPERAND_BYTES_MAX} characters in all`);
    return folds ? foldCase(operand) : operand;
  }

  #list(given: unknown, place: string): readonly unknown[] {
    if (!Array.isArray(given)) throw invalidArgument(`${place} is a list`);
    this.#operandCount += given.length;
    if (this.#operandCount > OPERANDS_MAX) throw tooLarge(place, `exceeds ${OPERANDS_MAX} listed items in all`);
    return given;
  }

  #count(place: string): void {
    if (++this.#conditionCount > CONDITIONS_MAX) throw tooLarge(place, `exceeds ${CONDITIONS_MAX} conditions in all`);
  }
}

/** The field as a condition with these operators reads it. `caseSensitive` overrides the option of a named index. */
function withCase(
  field: Field,
  condition: Record<string, unknown>,
  operators: readonly string[],
  place: string,
): Field {
  const { caseSensitive } = condition;
  if (typeof caseSensitive !== "boolean") throw invalidArgument(`${place}.caseSensitive is true or false`);
  const bound = operators.find((name) => BOUNDS.includes(name));
  if (bound !== undefined || !operators.some((name) => CASED_OPERATORS.includes(name)))
    throw invalidArgument(
      `${place}.caseSensitive applies to ${CASED_OPERATORS.join(", ")}, but not to ${quoted(bound ?? operators[0]!)}`,
    );
  // Other values have no case, so the indexes of their types still serve them.
  const isText = (operand: unknown): boolean => typeof operand === "string" || operand instanceof Date;
  if (!operators.some((name) => [condition[name]].flat().some(isText))) return field;
  return { ...field, folds: caseSensitive ? undefined : true };
}

/** Whether two fields give the same values, apart from their types. */
export function isSameField(field: Field, other: Field): boolean {
  const { path, folds, separator } = other;
  if (field.path.length !== path.length || field.folds !== folds || field.separator !== separator) return false;
  if (field.type !== other.type && (hasWords(field) || hasWords(other))) return false;
  if (field.laterPaths !== other.laterPaths && JSON.stringify(field.laterPaths) !== JSON.stringify(other.laterPaths))
    return false;
  for (let at = 0; at < path.length; at++) if (field.path[at] !== path[at]) return false;
  return true;
}

/**
 * Strings that are equal are also equal without regard to case. Adds that condition for each of the `folded` fields
 * that the filter compares with strings, so that an index on the field can serve it. The matches stay the same.
 */
export function withFoldedConditions(filter: Filter, folded: readonly Field[]): Filter {
  const added = conjunctsOf(filter).flatMap((one) => {
    if (one.kind !== "within" || one.field.folds) return [];
    const field: Field = { ...one.field, folds: true };
    const isUsable =
      folded.some((other) => isSameField(other, field)) &&
      one.intervals.every(({ low, isPoint }) => isPoint && low[0] === TAGS.string);
    const foldedPoint = ({ low }: Interval): Interval => pointOf(stringValue(foldCase(JSON.parse(jsonOfValue(low)))));
    return isUsable ? [within(field, one.intervals.map(foldedPoint))] : [];
  });
  return added.length === 0 ? filter : allOf([filter, ...added]);
}

/**
 * A word of one searchable field is also a word of all those that an index joins with it. Adds that condition for each
 * term on one of the `members`, so that the index can serve it. The matches stay the same.
 */
export function withJoinedTerms(filter: Filter, joined: Field, members: readonly Field[]): Filter {
  const isTerm = (one: Filter): one is Within =>
    one.kind === "within" && members.some((member) => isSameField(member, one.field));
  const added = conjunctsOf(filter)
    .filter(isTerm)
    .map(({ intervals }) => within(joined, intervals));
  return added.length === 0 ? filter : allOf([filter, ...added]);
}

function overlapOf(one: Interval, other: Interval, place: string): Interval {
  if (one.low[0] !== other.low[0]) throw invalidArgument(`${place} has another type than the other bound`);
  const [[, low], [high]] = [[one.low, other.low].sort(), [one.high, other.high].sort()];
  return { low: low!, high: high!, isPoint: false };
}

function allOf(filters: readonly Filter[]): Filter {
  if (filters.length === 1) return filters[0]!;
  return { kind: "all", of: filters.some(({ kind }) => kind === "all") ? filters.flatMap(conjunctsOf) : filters };
}

/** The filter of `exists: false`. */
export function lacking(field: Field): Filter {
  return { kind: "not", of: within(field, ANY_VALUE) };
}

/** Whether no match has a value in the field. */
export function rulesOut(filter: Filter, field: Field): boolean {
  const isAboutField = (one: Filter): boolean =>
    "field" in one && one.field.type === "any" && isSameField(one.field, field);
  return conjunctsOf(filter).some((one) => one.kind === "not" && isPresence(one.of) && isAboutField(one.of));
}

/** The filters that all have to match. */
export function conjunctsOf(filter: Filter): readonly Filter[] {
  return filter.kind === "all" ? filter.of : [filter];
}

/** Alternatives for one field become one condition, which an index can serve. */
function anyOf(filters: readonly Filter[]): Filter {
  const [first] = filters;
  if (first?.kind !== "within") return filters.length === 1 ? first! : { kind: "any", of: filters };
  const isLike = (one: Filter): one is Within => one.kind === "within" && isSameField(one.field, first.field);
  if (!filters.every(isLike)) return { kind: "any", of: filters };
  return within(
    first.field,
    filters.flatMap(({ intervals }) => intervals),
  );
}

function tooLarge(place: string, what: string): EnvelopeError {
  return new EnvelopeError(
    "TOO_LARGE",
    `the query ${what}, at ${place.length > 200 ? `…${place.slice(-200)}` : place}`,
  );
}

/**
 * Whether the filter consists of `null`, `exists`, `ne` and substrings. An index lists the values of one type by their
 * starts, so none could serve it.
 */
export function isUnindexable(filter: Filter): boolean {
  if (filter.kind === "substring" || isPresence(filter)) return true;
  if (filter.kind !== "not") return "of" in filter && filter.of.every(isUnindexable);
  if (filter.of.kind === "not") return isPresence(filter.of.of);
  return filter.of.kind === "substring" || isPresence(filter.of) || soleInterval(filter.of)?.isPoint === true;
}

function isPresence(filter: Filter): boolean {
  const interval = soleInterval(filter);
  return interval?.low === "" && interval.high === ABOVE_ALL;
}

function soleInterval(filter: Filter): Interval | undefined {
  return filter.kind === "within" && filter.intervals.length === 1 ? filter.intervals[0] : undefined;
}
