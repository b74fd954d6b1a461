/**
 * The documents without the first field of an order come last. If the ranges of a scan do not list them, a second scan
 * does. For a later field of an index, it walks the entries with MISSING. For the first field there are none, so it
 * walks the keys. Any thread.
 */
import { assert } from "../../../core/assert.ts";
import type { Field } from "../../../indexing/definition.ts";
import { HEAD_BYTES } from "../../../indexing/entry-format.ts";
import type { Scope } from "../../../indexing/query-types.ts";
import { type Range, rangeOfPrefix } from "../../../indexing/rows.ts";
import { MISSING } from "../../../indexing/value-format.ts";
import { comesBefore, sortKeyOf } from "../language/filter.ts";
import type { Request } from "../language/query.ts";
import { conjunctsOf, lacking, rulesOut } from "../language/where.ts";
import { type NullsLast, sortedFieldsOf, type Walk } from "./sources.ts";

/** A scan whose positions may differ from those of the query in their first bytes. */
export interface MappedScan {
  readonly scan: Walk;
  /** Translates a position of the query; null if it belongs to another scan. */
  own(position: string | null): string | null;
  /** Translates a position of the scan; null if they are the same. */
  readonly shown: ((position: string) => string) | null;
  /** Set if the scan walks the keys for the documents without this field. */
  readonly lacking?: Field;
}

export function unmapped(scan: Walk): MappedScan {
  return { scan, own: (position) => position, shown: null };
}

/** The positions of the scan begin with `ownStart`, and those of the query with `start` instead. */
export function mapped(scan: Walk, ownStart: string, start: string): MappedScan {
  return {
    scan,
    own: (position) => (position?.startsWith(start) ? ownStart + position.slice(start.length) : null),
    shown: (position) => start + position.slice(ownStart.length),
  };
}

/** The scans that have hits after the position, in the direction of the scope. Each is made when it is needed. */
export function* sequenceOf(source: NullsLast, request: Request): Generator<MappedScan, void> {
  const { scope, after } = request;
  const start = nullsStart(source);
  const own: MappedScan["own"] = (position) => (position?.startsWith(start) ? null : position);
  const values = { scan: source.scan, own, shown: null };
  if (beginsWithValues(source, request)) yield values;
  if (after === null || after.startsWith(start) || areAllNulls(source) || comesBefore(after, start, scope.isReverse))
    yield nullsScan(source, scope, start);
  if (scope.isBackward && !areAllNulls(source)) yield values;
}

/** Whether the page begins with the scan of the values. */
export function beginsWithValues(source: NullsLast, { scope, after }: Request): boolean {
  return !scope.isBackward && after?.startsWith(nullsStart(source)) !== true && !areAllNulls(source);
}

/** The entries of the documents without the field; null if the keys have to be walked. */
export function nullEntries(source: NullsLast): Range | null {
  return source.at === 0 ? null : rangeOfPrefix(source.scan.head + leadingValues(source) + MISSING);
}

/** The ranges of the keys that a query may find. The excluded keys are the last of those with its prefix. */
export function keyRanges({ prefixes, excluded }: Scope): Range[] {
  return prefixes.map(rangeOfPrefix).flatMap((range) => {
    if (excluded === null || (range.high !== "" && range.high <= excluded)) return range;
    return range.low < excluded ? { low: range.low, high: excluded } : [];
  });
}

function areAllNulls({ scan, at }: NullsLast): boolean {
  return rulesOut(scan.filter, sortedFieldsOf(scan)[at]!.field);
}

/** The positions of the documents without the field begin with these bytes, and no others do. */
function nullsStart(source: NullsLast): string {
  return leadingValues(source) + sortKeyOf(sortedFieldsOf(source.scan)[source.at]!, source.absent);
}

function leadingValues({ scan: { ranges } }: NullsLast): string {
  assert(ranges.length === 1, "the only range has the values of the leading fields, and then a tag");
  return ranges[0]!.low.slice(HEAD_BYTES, -1);
}

function nullsScan(source: NullsLast, scope: Scope, start: string): MappedScan {
  const { scan, at, dropsMistyped } = source;
  const order = sortedFieldsOf(source);
  const { field, isLastIfAbsent } = order[at]!;
  const lacked: Field = dropsMistyped ? { ...field, type: "any" } : field;
  const filter = { kind: "all", of: [lacking(lacked), ...conjunctsOf(scan.filter)] } as const;
  const entries = nullEntries(source);
  if (entries !== null) {
    assert(scan.kind === "ranges", "a merge by a later field meets the entries with MISSING by itself");
    const walked = scan.walked.with(at, { field, intervals: null, absent: MISSING });
    return mapped({ ...scan, filter, ranges: [entries], walked, mistyped: [] }, entries.low.slice(HEAD_BYTES), start);
  }
  const sorted = isLastIfAbsent || order.length === 1 ? null : order;
  const keys = { kind: "keys", head: "", ranges: keyRanges(scope), filter, sorted } as const;
  return { ...mapped(keys, sorted === null ? "" : start, start), lacking: lacked };
}
