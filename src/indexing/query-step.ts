/**
 * One bounded step of a query in one shard. It walks entries or keys, and returns the documents that match. An entry
 * only points to a candidate: the value decides, so a stale entry gives no wrong hit. Any thread.
 */
import { bytesOfString, EMPTY_BYTES } from "../core/bytes/bytes.ts";
import { covers } from "./definition.ts";
import { HAS_WIDE, HEAD_BYTES, isOnlyEntry, keyStartOf } from "./entry-format.ts";
import { comesBefore, type Filter, matches, type OrderField, sortedBy } from "./filter.ts";
import { documentOf } from "./json-document.ts";
import { Budget, type Range, type Rows, type Version, walkStep } from "./rows.ts";

/** A step ends when its hits have so many bytes. */
const HIT_BYTES_MAX = 512 * 1024;

/** How a query finds and sorts its documents. */
export interface Plan {
  /** The number of the index, and the head of the part that is walked. 0 and empty for a walk over the keys. */
  readonly number: number;
  readonly head: string;
  readonly ranges: readonly Range[];
  /** The order of the part, by which a document with several entries is taken at only one of them. */
  readonly walked: readonly OrderField[];
  /** The order of the result; null if it is that of the walk. */
  readonly sorted: readonly OrderField[] | null;
  readonly isReverse: boolean;
  readonly filter: Filter;
  /** Every document in the ranges matches the filter. */
  readonly isExact: boolean;
  /** Only keys with one of these are found. */
  readonly prefixes: readonly string[];
}

export interface QueryStep {
  readonly plan: Plan;
  readonly from: string | null;
  /** Only hits between these positions are wanted; null is no bound. */
  readonly after: string | null;
  readonly before: string | null;
  /** The step returns the first so many hits. With 0 it only counts. */
  readonly limit: number;
  readonly keysOnly: boolean;
  readonly visitsMax: number;
}

export interface Hit {
  readonly position: string;
  readonly key: Uint8Array;
  /** Empty if only keys are wanted. */
  readonly value: Uint8Array;
  readonly expiryMs: number;
}

export interface QueryAnswer {
  /** In the order of the result. */
  readonly hits: readonly Hit[];
  readonly matchCount: number;
  /** The `from` of the next step; null at the end. */
  readonly reached: string | null;
  /** The part has wide documents, which need a walk of their own. Only a first step tells. */
  readonly hasWide: boolean;
}

export function queryStep(rows: Rows, step: QueryStep): QueryAnswer {
  const { plan, after, before, limit, keysOnly } = step;
  const { head, ranges, isReverse, sorted } = plan;
  const budget = new Budget(step.visitsMax);
  const hits: Hit[] = [];
  let [matchCount, byteCount] = [0, 0];
  const take = (position: string | null, key: string, { value, expiryMs }: Version): void => {
    if (position === null || (after !== null && !comesBefore(after, position, isReverse))) return;
    if (before !== null && !comesBefore(position, before, isReverse)) return;
    matchCount += 1;
    if (limit === 0) return;
    hits.push({ position, key: bytesOfString(key), value: keysOnly ? EMPTY_BYTES : value.slice(), expiryMs });
    byteCount += key.length + (keysOnly ? 0 : value.length);
    if (byteCount > HIT_BYTES_MAX || (sorted === null && hits.length === limit)) budget.left = 0;
  };
  const visitValue = (key: string, version: Version): void => {
    budget.read(version);
    take(positionOf(plan, key, version.value, null), key, version);
  };
  const visitEntry = (entryKey: string, entry: Version, entryBytes: Uint8Array): void => {
    const keyStart = keyStartOf(entry.value);
    const isOnly = isOnlyEntry(entry.value);
    const key = entryKey.slice(keyStart);
    const version = covers(plan.prefixes, key) ? rows.get("values", entryBytes, keyStart) : null;
    if (version === null) return;
    budget.read(version);
    const met = entryKey.slice(HEAD_BYTES);
    // This version has written the entry, so its value need not be parsed.
    const isProven = isOnly && version.stampHigh === entry.stampHigh && version.stampLow === entry.stampLow;
    take(isProven && plan.isExact && sorted === null ? met : positionOf(plan, key, version.value, met), key, version);
  };
  const from = step.from ?? (sorted === null && after !== null ? head + after : null);
  const walk = { space: head === "" ? "values" : "entries", ranges, isReverse, from } as const;
  const reached = walkStep(rows, walk, budget, head === "" ? visitValue : visitEntry);
  const hasWide = head !== "" && step.from === null && rows.get("entries", bytesOfString(head + HAS_WIDE), 0) !== null;
  return { hits: sorted === null ? hits : sortHits(hits, isReverse).slice(0, limit), matchCount, reached, hasWide };
}

export function sortHits(hits: Hit[], isReverse: boolean): Hit[] {
  return hits.sort((a, b) => (comesBefore(a.position, b.position, isReverse) ? -1 : 1));
}

/** Null unless the value matches, and the walk has met it at its first entry. */
function positionOf(plan: Plan, key: string, value: Uint8Array, met: string | null): string | null {
  const { walked, sorted, isReverse } = plan;
  const document = documentOf(value);
  if (document === null || !matches(plan.filter, document)) return null;
  const position = (order: readonly OrderField[]): string | null =>
    sortedBy(order, isReverse, document)?.concat(key) ?? null;
  if (walked.length > 0 && position(walked) !== met) return null;
  return sorted === null ? (met ?? key) : position(sorted);
}
