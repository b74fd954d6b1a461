/** The filter and the order of a query, as plain values that travel to the shards. Any thread. */
import { unreachable } from "../core/assert.ts";
import { type Field, hasWords } from "./definition.ts";
import type { Document } from "./json-document.ts";
import { cutValue, type Interval, isWithin, unionOf } from "./value-format.ts";

export type Filter =
  | { readonly kind: "all" | "any"; readonly of: readonly Filter[] }
  | { readonly kind: "not"; readonly of: Filter }
  | Within
  /** One of the field's texts contains the needle. For the type `text`, both are in the form of `wordsOf`. */
  | { readonly kind: "contains"; readonly field: Field; readonly needle: string };

/** One of the field's values lies in one of the intervals. */
export interface Within {
  readonly kind: "within";
  readonly field: Field;
  readonly intervals: readonly Interval[];
}

/** One field of an order. Of several values the first in the direction of the query counts. */
export interface OrderField {
  readonly field: Field;
  /** Only values in these count; null: all do. */
  readonly intervals: readonly Interval[] | null;
  /** Stands for the value of a document that has none; null leaves such a document out. */
  readonly absent: string | null;
  /** A document is left out if the value that counts begins with this tag. */
  readonly exceptTag?: string;
}

export const EVERYTHING: Filter = { kind: "all", of: [] };

export function within(field: Field, intervals: readonly Interval[]): Within {
  return { kind: "within", field, intervals: unionOf(intervals) };
}

export function matches(filter: Filter, document: Document): boolean {
  switch (filter.kind) {
    case "all":
      return filter.of.every((one) => matches(one, document));
    case "any":
      return filter.of.some((one) => matches(one, document));
    case "not":
      return !matches(filter.of, document);
    case "within":
      return document.valuesOf(filter.field).some((value) => isWithin(filter.intervals, value));
    case "contains":
      return document.valuesOf(filter.field).some((words) => words.includes(filter.needle));
    default:
      return unreachable(filter);
  }
}

/**
 * The values by which a document is sorted, or null if it is left out. With the key after them they are its *position*.
 * In the order of an index that equals the first of its entries that the query meets, without the head.
 */
export function sortedBy(order: readonly OrderField[], isReverse: boolean, document: Document): string | null {
  let values = "";
  for (const { field, intervals, absent, exceptTag } of order) {
    let first: string | null = null;
    for (const value of document.valuesOf(field)) {
      if (intervals !== null && !isWithin(intervals, value)) continue;
      const cut = cutValue(value);
      if (first === null || comesBefore(cut, first, isReverse)) first = cut;
    }
    if (first === null ? absent === null : first[0] === exceptTag) return null;
    values += first ?? absent;
  }
  return values;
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
