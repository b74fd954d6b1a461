/**
 * The sources from which a plan takes its matches. The first three are scans that a shard runs
 * (indexing/query-types.ts). The others combine scans on the node (run/source-run.ts). Any thread.
 */
import { unreachable } from "../../../core/assert.ts";
import type { IndexDefinition } from "../../../indexing/definition.ts";
import type { KeyScan, MergeScan, OrderField, RangeScan, Scope } from "../../../indexing/query-types.ts";
import { signatureOf } from "../language/cursors.ts";
import type { SearchTerm } from "../text/posting-lists.ts";

export interface Plan {
  readonly source: Source;
  /** Null in a scan of the keys. */
  readonly index: IndexDefinition | null;
  /** A competitor that joins the race only if arrays make another plan read values repeatedly. */
  readonly standsBy?: true;
}

export type Source = KeyScan | RangeScan | MergeScan | NullsLast | Missing | PostingLists | RankedLists | Prefixed;

export type Walk = KeyScan | RangeScan | MergeScan;

/** A sequence: the scan, and then the documents without its walked field at this place (nulls-last.ts). */
export interface NullsLast {
  readonly kind: "nullsLast";
  readonly scan: RangeScan | MergeScan;
  readonly at: number;
  /** As in the field of the order. */
  readonly absent: string;
  readonly dropsMistyped: boolean;
  /** As in the definition of the index. */
  readonly listsMissing: boolean;
}

/** The documents without the first field of an index, in the order and with the positions of a scan of the keys. */
export interface Missing {
  readonly kind: "missing";
  readonly scan: RangeScan;
}

/** The result of the scan, from the intersection of the posting lists of its search. */
export interface PostingLists {
  readonly kind: "lists";
  readonly scan: RangeScan;
  readonly terms: readonly SearchTerm[];
}

/** The same matches in the order `$relevance`. */
export interface RankedLists extends Omit<PostingLists, "kind"> {
  readonly kind: "ranked";
}

/** The source with further fields before its order. Each has one value, and `start` is these values. */
export interface Prefixed {
  readonly kind: "prefixed";
  readonly source: Source;
  readonly fields: readonly OrderField[];
  readonly start: string;
}

/** The scan that says which documents a source finds first. */
export function scanOf(source: Source): Walk {
  if (source.kind === "prefixed") return scanOf(source.source);
  return "scan" in source ? source.scan : source;
}

/** The fields whose values go before the key in the positions of a source. */
export function sortedFieldsOf(source: Source): readonly OrderField[] {
  switch (source.kind) {
    case "keys":
      return source.sorted ?? [];
    case "ranges":
    case "merge":
      return source.sorted ?? source.walked;
    case "nullsLast": {
      const { scan, at, absent } = source;
      const order = sortedFieldsOf(scan);
      const isLastIfAbsent = order[at]!.isLastIfAbsent === true || (at === 0 && scan.sorted === null);
      return order.with(at, { ...order[at]!, absent, isLastIfAbsent });
    }
    case "missing":
      return [];
    case "lists":
    case "ranked":
      return sortedFieldsOf(source.scan);
    case "prefixed":
      return [...source.fields, ...sortedFieldsOf(source.source)];
    default:
      return unreachable(source);
  }
}

/** The cursors of a source fit all sources with the same signature. */
export function signatureOfSource(source: Source, scope: Scope): string {
  const terms = source.kind === "ranked" ? source.terms.flatMap(({ ranges }) => ranges.map(({ low }) => low)) : [];
  return signatureOf(sortedFieldsOf(source), scope, terms);
}
