/**
 * Says what the entries of a scan decide without their values. The only entry of a document has all its values in the
 * fields of the part, so the index *covers* a query that needs no other field. Any thread.
 */
import { type Field, hasWords, type IndexDefinition } from "../../../indexing/definition.ts";
import { partWith } from "../../../indexing/entry-format.ts";
import type { Filter, MergeScan, PageSink, RangeScan } from "../../../indexing/query-types.ts";
import { areWhole, type Interval, MISSING } from "../../../indexing/value-format.ts";
import { conjunctsOf, isSameField, rulesOut } from "../language/where.ts";

/** No step can end while it reads the values of its winners, so it has at most so many. */
const WINNERS_MAX = 256;
const NONE: readonly never[] = [];

export interface Covering {
  /** The fields whose values an only entry has, in its order. */
  readonly held: readonly Field[];
  /** The conditions that the ranges do not prove, by where they are tested. */
  readonly onEntries: readonly Filter[];
  readonly onValues: readonly Filter[];
  /** Whether an only entry gives the position of its document. */
  readonly hasOrder: boolean;
}

/** An index that does not list mistyped documents, such as one on hashes, has no entry that tells all values. */
export function coveringOf(scan: RangeScan | MergeScan, index: IndexDefinition): Covering {
  const { head, walked, sorted } = scan;
  const fields = index.listsStrays ? partWith(index, head).fields : NONE;
  const held = fields.length > walked.length ? fields.slice(0, walked.length) : fields;
  const hasOrder = sorted === null || sorted.every(({ field }) => placeIn(held, field) >= 0);
  if (scan.isExact) return { held, onEntries: NONE, onValues: NONE, hasOrder };
  const open = conjunctsOf(scan.filter).filter((one) => !isProven(one, scan));
  const onEntries = open.filter((one) => isHeld(one, held));
  return { held, onEntries, onValues: open.filter((one) => !onEntries.includes(one)), hasOrder };
}

/** The place of a field among the held ones, or −1. An entry has only one of the words of a text. */
export function placeIn(held: readonly Field[], field: Field): number {
  return field.type === "text" || hasWords(field) ? -1 : held.findIndex((one) => isSameField(one, field));
}

/** Whether a step needs the value of each match. A sort reads only those of its winners, when it ends. */
export function needsValues({ limit, keysOnly }: Pick<PageSink, "limit" | "keysOnly">, isSorted: boolean): boolean {
  return !keysOnly && !(isSorted && limit <= WINNERS_MAX);
}

/** Null unless the scan walks the entries for a missing first field. */
export function lackedIn({ walked: [first] }: RangeScan | MergeScan): Field | null {
  return first?.absent === MISSING ? first.field : null;
}

function isHeld(filter: Filter, held: readonly Field[]): boolean {
  if (filter.kind === "not") return isHeld(filter.of, held);
  return "of" in filter ? filter.of.every((one) => isHeld(one, held)) : placeIn(held, filter.field) >= 0;
}

/**
 * The ranges are the combinations of the intervals of the leading fields, up to the first that has more than points.
 * An entry has only the start of a long value, so its range does not prove a condition on that.
 */
function isProven(filter: Filter, scan: RangeScan | MergeScan): boolean {
  const { walked, ranges } = scan;
  const lacked = lackedIn(scan);
  if (filter.kind !== "within") return lacked !== null && rulesOut(filter, lacked);
  let rangeCount = 1;
  for (const { field, intervals } of walked) {
    rangeCount *= intervals?.length ?? 1;
    if (intervals === null || rangeCount > ranges.length) return false;
    if (isSameField(field, filter.field) && areSameAndWhole(intervals, filter.intervals)) return true;
    if (!intervals.every(({ isPoint }) => isPoint)) return false;
  }
  return false;
}

function areSameAndWhole(intervals: readonly Interval[], others: readonly Interval[]): boolean {
  const isSame = (one: Interval, at: number): boolean => one.low === others[at]!.low && one.high === others[at]!.high;
  return intervals.length === others.length && intervals.every(isSame) && areWhole(intervals);
}
