/**
 * Tells whether the minimum or maximum of a field is a Date. A schema reveals its dates only in a whole value
 * (stored-dates.ts), so one match is read. The verdict is remembered with the schema.
 */
import { type PathStep, parsePath, WILDCARD } from "../../core/text/json-path.ts";
import type { Querier } from "../key-calls.ts";
import type { Values } from "../values.ts";
import { type AnyFind, fetchFound, STORED } from "./found-pages.ts";
import type { ScanReplyEntry } from "../../wire/binary-messages.ts";

/** The schema may refuse some of them. */
const SAMPLE_ENTRIES_MAX = 8;
const REMEMBERED_FIELDS_MAX = 256;
/** The strings that begin with a digit. */
const DATE_RANGE = { gte: "0", lt: ":" };
const VERDICTS = new WeakMap<object, Map<string, boolean>>();

/** The matches of a query. */
export interface Matches<Calls = Querier> {
  readonly calls: Calls;
  readonly values: Values<unknown>;
  readonly options: AnyFind;
}

/** `results` are JSON. Returns null if no match has such a value any more. */
export async function isDateField(
  matches: Matches,
  field: string,
  results: readonly string[],
): Promise<boolean | null> {
  const { calls, values, options } = matches;
  const { dateSource } = values;
  if (dateSource === null || !results.some(dateOfJson)) return false;
  const verdicts = VERDICTS.get(dateSource) ?? new Map<string, boolean>();
  const known = verdicts.get(field);
  if (known !== undefined) return known;
  const { where = {}, prefix, index, timeoutMs, signal, traceparent } = options;
  const withDates = { ...where, $and: [...((where["$and"] as unknown[]) ?? []), { [field]: DATE_RANGE }] };
  const query = { where: withDates, prefix, index, timeoutMs, signal, traceparent, scan: true };
  const { entries } = await fetchFound(calls, STORED, { ...query, limit: SAMPLE_ENTRIES_MAX } as AnyFind);
  if (entries.length === 0) return null;
  const decode = async ({ value, key }: ScanReplyEntry): Promise<unknown> => values.decode(value, key);
  const sample = await Promise.allSettled((entries as ScanReplyEntry[]).map(decode));
  const valid = sample.filter((one) => one.status === "fulfilled");
  const verdict = valid.some(({ value }) => hasDateAt(value, parsePath(field.replace(WILDCARD, ""))!));
  if (valid.length > 0 && verdicts.size < REMEMBERED_FIELDS_MAX) VERDICTS.set(dateSource, verdicts.set(field, verdict));
  return verdict;
}

/** Null unless the JSON is a string with a date. */
export function dateOfJson(json: string): Date | null {
  const date = /^"\d{4}-\d\d-\d\d/.test(json) ? new Date(JSON.parse(json)) : null;
  return date === null || Number.isNaN(date.getTime()) ? null : date;
}

function hasDateAt(value: unknown, path: readonly PathStep[]): boolean {
  if (Array.isArray(value) && typeof path[0] !== "number") return value.some((item) => hasDateAt(item, path));
  if (path.length === 0) return value instanceof Date;
  return hasDateAt((value as Readonly<Record<string, unknown>> | null | undefined)?.[path[0]!], path.slice(1));
}
