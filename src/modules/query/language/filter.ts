/** Applies the filter and the order of a query to a document. Any thread. */
import { unreachable } from "../../../core/assert.ts";
import { hasStringAt } from "../../../core/bytes/bytes.ts";
import { type Field, hasWords } from "../../../indexing/definition.ts";
import type { QueriedDocument } from "../../../indexing/json-document.ts";
import type { Filter, OrderField, Scope, Within } from "../../../indexing/query-types.ts";
import type { Row } from "../../../indexing/rows.ts";
import { cutValue, type Interval, isWithin, stringBytesOf, TAGS, unionOf } from "../../../indexing/value-format.ts";

export const EVERYTHING: Filter = { kind: "all", of: [] };

export function within(field: Field, intervals: readonly Interval[]): Within {
  return { kind: "within", field, intervals: unionOf(intervals) };
}

/** Whether a document matches. Throws TOO_LARGE. */
export type Test = (document: QueriedDocument) => boolean;

export function testOf(filter: Filter): Test {
  switch (filter.kind) {
    case "all":
    case "any": {
      const tests = filter.of.map(testOf);
      const decisive = filter.kind === "any";
      return (document) => {
        for (let i = 0; i < tests.length; i++) if (tests[i]!(document) === decisive) return decisive;
        return !decisive;
      };
    }
    case "not": {
      const test = testOf(filter.of);
      return (document) => !test(document);
    }
    case "within":
      return (document) => document.hasValueIn(filter.field, filter.intervals);
    case "contains":
      return (document) => document.valuesOf(filter.field).some((words) => words.includes(filter.needle));
    case "substring": {
      const { field, bytes, isAtEnd } = filter;
      const hasBytes = (whole: string): boolean => (isAtEnd ? whole.endsWith(bytes) : whole.includes(bytes));
      const matches = (value: string): boolean => value[0] === TAGS.string && hasBytes(stringBytesOf(value));
      return (document) => document.valuesOf(field).some(matches);
    }
    default:
      return unreachable(filter);
  }
}

/**
 * The values by which a document is sorted, or null if it is left out. With the key after them they are its *position*.
 */
export function sortedBy(order: readonly OrderField[], isReverse: boolean, document: QueriedDocument): string | null {
  let values = "";
  for (const one of order) {
    const value = valueIn(one, isReverse, document);
    if (value === null) return null;
    values += sortKeyOf(one, value);
    if (one.isLastIfAbsent && value === one.absent) break;
  }
  return values;
}

/** The values of the one entry at which a walk takes the document; null if it has none. */
export function firstEntryOf(
  walked: readonly OrderField[],
  isReverse: boolean,
  document: QueriedDocument,
): string | null {
  let values = "";
  for (const one of walked) {
    const value = valueIn(one, isReverse, document);
    if (value === null) return null;
    values += value;
  }
  return values;
}

function valueIn(ordered: OrderField, isReverse: boolean, document: QueriedDocument): string | null {
  const { field, intervals, absent, exceptTag, isOpposed = false } = ordered;
  let first: string | null = null;
  for (const value of document.valuesOf(field)) {
    if (intervals !== null && !isWithin(intervals, value)) continue;
    const cut = cutValue(value);
    if (first === null || comesBefore(cut, first, isReverse !== isOpposed)) first = cut;
  }
  if (first !== null) return first[0] === exceptTag ? null : first;
  return ordered.dropsMistyped && document.valuesOf({ ...field, type: "any" }).some(() => true) ? null : absent;
}

/**
 * Turns a value into its form in a position, and back. No value begins with another, so inverted ones sort in reverse.
 */
export function sortKeyOf({ isOpposed }: OrderField, value: string): string {
  if (isOpposed !== true) return value;
  let inverted = "";
  for (let at = 0; at < value.length; at++) inverted += String.fromCharCode(0xff - value.charCodeAt(at));
  return inverted;
}

/** Whether the order of the query is descending, whichever way the plan walks. */
export function takesHighest({ isReverse, isBackward }: Scope): boolean {
  return isReverse !== isBackward;
}

/** Whether the query may find the document of an entry, whose key begins at the offset. */
export function isInScope({ prefixes, excluded }: Scope, entry: Row, keyOffset: number): boolean {
  const { keyMemory, keyStart, keyEnd } = entry;
  if (excluded !== null && hasStringAt(keyMemory, keyStart + keyOffset, keyEnd, excluded)) return false;
  for (let i = 0; i < prefixes.length; i++)
    if (hasStringAt(keyMemory, keyStart + keyOffset, keyEnd, prefixes[i]!)) return true;
  return false;
}

export function comesBefore(position: string, other: string, isReverse: boolean): boolean {
  return isReverse ? position > other : position < other;
}

/** Whether the filter has the condition `search`, with the rules of this type or of any. */
export function hasSearch(filter: Filter, type?: Field["type"]): boolean {
  if (filter.kind === "not") return hasSearch(filter.of, type);
  if ("of" in filter) return filter.of.some((one) => hasSearch(one, type));
  return type === undefined ? hasWords(filter.field) : filter.field.type === type;
}

/** The conditions in a filter. */
export function conditionCount(filter: Filter): number {
  if (filter.kind === "not") return conditionCount(filter.of);
  return "of" in filter ? filter.of.reduce((sum, one) => sum + conditionCount(one), 0) : 1;
}
