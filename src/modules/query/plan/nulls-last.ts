/**
 * The documents without the first field of an order come last. If the ranges of a scan do not list them, a second scan
 * does: it walks the entries with MISSING. An index without `listsMissing` has none for its first field, so then it
 * walks the keys. Any thread.
 */
import { assert } from "../../../core/assert.ts";
import type { Field } from "../../../indexing/definition.ts";
import { HEAD_BYTES, mistypedMark } from "../../../indexing/entry-format.ts";
import type { Filter, OrderField, RangeScan, Scope } from "../../../indexing/query-types.ts";
import { type Range, rangeOfPrefix } from "../../../indexing/rows.ts";
import { endOf, MISSING } from "../../../indexing/value-format.ts";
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

interface Lacking {
  readonly filter: Filter;
  readonly sorted: readonly OrderField[] | null;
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

/** The scans that have hits between the positions, in the direction of the scope. Each is made when it is needed. */
export function* sequenceOf(source: NullsLast, request: Request): Generator<MappedScan, void> {
  const { scope, after, until } = request;
  const start = nullsStart(source);
  const own: MappedScan["own"] = (position) => (position?.startsWith(start) ? null : position);
  const values = { scan: source.scan, own, shown: null };
  if (beginsWithValues(source, request)) yield values;
  if (until !== null && !until.startsWith(start) && comesBefore(until, start, scope.isReverse)) return;
  if (after === null || after.startsWith(start) || areAllNulls(source) || comesBefore(after, start, scope.isReverse))
    yield nullsScan(source, scope, start);
  if (scope.isBackward && !areAllNulls(source)) yield values;
}

/** Whether the page begins with the scan of the values. */
export function beginsWithValues(source: NullsLast, { scope, after }: Request): boolean {
  return !scope.isBackward && after?.startsWith(nullsStart(source)) !== true && !areAllNulls(source);
}

/** The entries of the documents without the field; null unless one range has them all. */
export function nullEntries(source: NullsLast): Range | null {
  const areListed = source.at > 0 || (source.listsMissing && lackedField(source).type === "any");
  return areListed ? rangeOfPrefix(source.scan.head + leadingValues(source) + MISSING) : null;
}

/**
 * Walks the entries of the documents without the first field of a part. The filter rules out the field. If that has a
 * type, documents with another type lack it too.
 */
export function missingScan(head: string, field: Field, { filter, sorted }: Lacking, scope: Scope): RangeScan {
  const start = head + MISSING;
  const ranges = keyRanges(scope).map(({ low, high }) => ({
    low: start + low,
    high: high ? start + high : endOf(start),
  }));
  const walked = [{ field, intervals: null, absent: MISSING }];
  const mistyped =
    field.type === "any" ? [] : [{ range: rangeOfPrefix(head + mistypedMark(0)), sorted: sorted ?? walked }];
  const isExact = conjunctsOf(filter).every((one) => rulesOut(one, field));
  return { kind: "ranges", head, ranges, filter, sorted, walked, isExact, marks: null, mistyped };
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

/** The nulls have no value in this field. */
function lackedField({ scan, at, dropsMistyped }: NullsLast): Field {
  const { field } = sortedFieldsOf(scan)[at]!;
  return dropsMistyped ? { ...field, type: "any" } : field;
}

function nullsScan(source: NullsLast, scope: Scope, start: string): MappedScan {
  const { scan, at, listsMissing } = source;
  const order = sortedFieldsOf(source);
  const { field, isLastIfAbsent } = order[at]!;
  const lacked = lackedField(source);
  const filter = { kind: "all", of: [lacking(lacked), ...conjunctsOf(scan.filter)] } as const;
  if (at > 0) {
    const entries = nullEntries(source)!;
    assert(scan.kind === "ranges", "a merge by a later field meets the entries with MISSING by itself");
    const walked = scan.walked.with(at, { field, intervals: null, absent: MISSING });
    return mapped({ ...scan, filter, ranges: [entries], walked, mistyped: [] }, entries.low.slice(HEAD_BYTES), start);
  }
  const sorted = isLastIfAbsent || order.length === 1 ? null : order;
  if (listsMissing)
    return mapped(missingScan(scan.head, lacked, { filter, sorted }, scope), sorted === null ? MISSING : start, start);
  const keys = { kind: "keys", head: "", ranges: keyRanges(scope), filter, sorted } as const;
  return { ...mapped(keys, sorted === null ? "" : start, start), lacking: lacked };
}
