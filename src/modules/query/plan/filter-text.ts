/** Writes a filter as short text, for the explanation of a query. Any thread. */
import { unreachable } from "../../../core/assert.ts";
import { bytesOfString, text } from "../../../core/bytes/bytes.ts";
import { type Field, hasWords, pathText } from "../../../indexing/definition.ts";
import type { Filter } from "../../../indexing/query-types.ts";
import { endOf, type Interval, jsonOfValue, TAGS, TRUE } from "../../../indexing/value-format.ts";
import { INFINITY, MINUS_INFINITY } from "../language/where.ts";

const ITEMS_MAX = 8;
const STRING_LENGTH_MAX = 40;

export function filterText(filter: Filter): string {
  switch (filter.kind) {
    case "all":
      return filter.of.length === 0 ? "true" : listText(filter.of, partText, " and ");
    case "any":
      return filter.of.length === 0 ? "false" : listText(filter.of, partText, " or ");
    case "not":
      return `not (${filterText(filter.of)})`;
    case "within":
      return conditionText(filter.field, filter.intervals);
    case "contains":
      return `${fieldText(filter.field)} has ${filter.field.type === "text" ? quotedText(filter.needle) : bytesText(filter.needle)}`;
    case "substring":
      return `${fieldText(filter.field)} ${filter.isAtEnd ? "ends with" : "contains"} ${bytesText(filter.bytes)}`;
    default:
      return unreachable(filter);
  }
}

/** One of the field's values lies in one of the intervals. */
export function conditionText(field: Field, intervals: readonly Interval[]): string {
  if (intervals.length !== 1 && intervals.every(({ isPoint }) => isPoint))
    return `${fieldText(field)} in [${listText(intervals, ({ low }) => valueText(low), ", ")}]`;
  return `${fieldText(field)} ${listText(intervals, intervalText, " or ")}`;
}

export function fieldText(field: Field): string {
  const paths = listText(
    [field.path, ...(field.laterPaths ?? [])],
    (path) => pathText(path).replace(/^\$\./, ""),
    ", ",
  );
  return hasWords(field) ? `word(${paths})` : field.folds ? `lower(${paths})` : paths;
}

export function listText<Item>(items: readonly Item[], textOf: (item: Item) => string, separator: string): string {
  const rest = items.length > ITEMS_MAX ? [`${items.length - ITEMS_MAX} more`] : [];
  return [...items.slice(0, ITEMS_MAX).map((item) => textOf(item)), ...rest].join(separator);
}

/** A byte string of UTF-8. */
export function bytesText(bytes: string): string {
  return quotedText(text(bytesOfString(bytes)));
}

function quotedText(whole: string): string {
  return JSON.stringify(whole.length > STRING_LENGTH_MAX ? `${whole.slice(0, STRING_LENGTH_MAX)}…` : whole);
}

function partText(filter: Filter): string {
  const isList = (filter.kind === "all" || filter.kind === "any") && filter.of.length > 1;
  return isList ? `(${filterText(filter)})` : filterText(filter);
}

function intervalText({ low, high, isPoint }: Interval): string {
  if (isPoint) return `= ${valueText(low)}`;
  if (low === "") return "exists";
  const isPrefix = low[0] === TAGS.string && low.length > 1 && !isValue(low) && high === endOf(low);
  if (isPrefix) return `starts with ${valueText(`${low}\x00`)}`;
  const bounds = [boundText(low, ">=", ">"), boundText(high, "<", "<=")].filter((one) => one !== null);
  return bounds.length > 0 ? bounds.join(", ") : `is a ${Object.entries(TAGS).find(([, tag]) => tag === low)![0]}`;
}

/** A bound is a tag, a value, the first bytes after a value, or the start of a string. Null for a tag. */
function boundText(bound: string, at: string, after: string): string | null {
  if (bound.length === 1) return null;
  if (isValue(bound)) return `${at} ${valueText(bound)}`;
  const before = bound.slice(0, -1) + String.fromCharCode(bound.charCodeAt(bound.length - 1) - 1);
  return isValue(before) ? `${after} ${valueText(before)}` : `${at} ${valueText(`${bound}\x00`)}`;
}

function isValue(bytes: string): boolean {
  if (bytes[0] === TAGS.boolean) return bytes <= TRUE;
  if (bytes[0] === TAGS.string) return bytes.endsWith("\x00");
  // After the tag, the even bytes alone stand for the infinities and for zero.
  return bytes.length === 2 ? bytes.charCodeAt(1) % 2 === 0 : bytes.endsWith(bytes[1] === "\x01" ? "\xfe" : "\x00");
}

function valueText(value: string): string {
  if (value === INFINITY || value === MINUS_INFINITY) return value === INFINITY ? "Infinity" : "-Infinity";
  const json = jsonOfValue(value);
  if (value[0] === TAGS.string) return quotedText(JSON.parse(json));
  return json.length > STRING_LENGTH_MAX || /e-?\d$/.test(json) ? String(Number(json)) : json;
}
