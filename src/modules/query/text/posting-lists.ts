/**
 * The posting lists of a search's terms. A shard copies them from its entries, and the node gathers them. The terms
 * take their steps together, so a short list is known before a long one has cost much. Whether a list is too long
 * depends on its entries alone, and not on their shards. Any thread.
 */
import { willCopy } from "../../../core/read-meter.ts";
import { frequencyAt, isLaterEntry, keyStartOf } from "../../../indexing/entry-format.ts";
import type {
  PostingScan,
  QueryAnswer,
  QueryStep,
  RangeScan,
  Rounds,
  Scope,
  ShardStep,
} from "../../../indexing/query-types.ts";
import { Budget, type Range, type Rows, UNREAD_PER_VISIT, walkStep } from "../../../indexing/rows.ts";
import { ListWriter } from "../../../indexing/term-list-format.ts";
import { type Interval, TAGS } from "../../../indexing/value-format.ts";
import { isInScope } from "../language/filter.ts";

/** A term with more documents, or with a longer list, is only tested on the values. */
export const LISTED_DOCUMENTS_MAX = 100_000;
const LISTED_BYTES_MAX = 8 * 1024 * 1024;
/** Listing so many entries takes about as long as testing one text. */
const ENTRIES_PER_TEST = 64;
/** In a race, listing so many entries counts like reading one entry with a walk. */
const ENTRIES_PER_WASTE = 16;
/** A step ends when its piece of a list has so many bytes. */
const PIECE_BYTES_MAX = 256 * 1024;
/** Without ranks, a long list may prove needless beside a short one. So it begins with a short step. */
const FIRST_SHARE = 1 / 8;
const COUNT = { kind: "totals", parts: [{ function: "count", by: null, bins: null, top: null }] } as const;
/** One for the thread. */
const WRITER = new ListWriter();

export interface SearchTerm {
  /**
   * Its entries under the leading fields of the scan. The first term has the scan's own ranges, unless it is ranked.
   */
  readonly ranges: readonly Range[];
  /** The places of the conjuncts of the filter that each of these entries proves. */
  readonly conditions: readonly number[];
  /** The length of its longest spelling, with the tag. */
  readonly termBytes: number;
}

export interface TermList {
  readonly term: SearchTerm;
  readonly gives: PostingScan["gives"];
  /** In the format of indexing/term-list-format.ts. */
  readonly pieces: { readonly shard: number; readonly bytes: Uint8Array }[];
  documentCount: number;
  byteCount: number;
}

export interface TermLists {
  /** The complete lists, in the order of their terms. */
  readonly lists: readonly TermList[];
  /** The shards whose part has wide documents. These are in no list. */
  readonly wideShards: readonly number[];
  /** Every entry belongs to the present value of its document, so it may be counted and gives its position. */
  readonly areReliable: boolean;
}

export interface WantedLists {
  readonly head: string;
  readonly scope: Scope;
  readonly terms: readonly Pick<TermList, "term" | "gives">[];
  /** Multiplies the limits of a list. */
  readonly slack: number;
}

interface Listing {
  readonly shard: number;
  readonly list: TermList;
  readonly from: string | null;
}

export function* listTerms(wanted: WantedLists, shards: readonly number[]): Rounds<TermLists> {
  const { terms, slack } = wanted;
  let lists = terms.map((one): TermList => ({ ...one, pieces: [], documentCount: 0, byteCount: 0 }));
  let listings = shards.flatMap((shard) => lists.map((list): Listing => ({ shard, list, from: null })));
  const wideShards = new Set<number>();
  let areReliable = true;
  while (listings.length > 0) {
    const answers = yield listings.map((one) => postingStep(wanted, one));
    listings = listings.flatMap(({ shard, list }, at) => {
      const { listed, matchCount, reached, hasWide, isReliable } = answers[at]!;
      list.pieces.push({ shard, bytes: listed! });
      list.documentCount += matchCount;
      list.byteCount += listed!.length;
      if (hasWide) wideShards.add(shard);
      areReliable &&= isReliable === true;
      return reached === null ? [] : { shard, list, from: reached };
    });
    const open = new Set(listings.map(({ list }) => list));
    const shortest = Math.min(...lists.map((list) => (open.has(list) ? Infinity : list.documentCount)));
    // A rank needs the size of each list, unless nothing can match.
    const isNeedless = ({ gives, documentCount }: TermList): boolean =>
      shortest === 0 || (gives !== "ranks" && documentCount > ENTRIES_PER_TEST * shortest);
    const fits = ({ documentCount, byteCount }: TermList): boolean =>
      documentCount <= slack * LISTED_DOCUMENTS_MAX && byteCount <= slack * LISTED_BYTES_MAX;
    lists = lists.filter((list) => fits(list) && !(open.has(list) && isNeedless(list)));
    listings = listings.filter(({ list }) => lists.includes(list));
  }
  return { lists, wideShards: shards.filter((shard) => wideShards.has(shard)), areReliable };
}

function postingStep({ head, scope }: WantedLists, { shard, list, from }: Listing): ShardStep {
  const { ranges, termBytes } = list.term;
  const scan = { kind: "postings", head, ranges, gives: list.gives, termBytes } as const;
  return { shard, step: { scope, scan, sink: COUNT, from, after: null, before: null } };
}

/** One step in a shard. It counts the documents that have their first entry of the term here. Throws CORRUPTION. */
export function scanPostings(
  rows: Rows,
  { scope, from, visitsMax, wasteMax }: QueryStep,
  { ranges, gives, termBytes }: PostingScan,
): Required<Pick<QueryAnswer, "listed" | "matchCount" | "wastedCount" | "reached">> {
  const share = gives !== "ranks" && from === null ? FIRST_SHARE : 1;
  const budget = new Budget(share * visitsMax);
  let matchCount = 0;
  let entryCount = 0;
  WRITER.byteCount = 0;
  const reached = walkStep(rows, { space: "entries", ranges, isReverse: false, from }, budget, (entry) => {
    const { bytes, start, end } = entry;
    budget.left += 1 - 1 / UNREAD_PER_VISIT;
    const keyOffset = keyStartOf(bytes, start, end);
    const isFound = isInScope(scope, entry, keyOffset);
    if ((isFound || !scope.hidesOthers) && ++entryCount >= ENTRIES_PER_WASTE * wasteMax) budget.left = 0;
    if (!isFound || (gives === "ranks" && frequencyAt(bytes, start) === 0)) return;
    if (!isLaterEntry(entry, termBytes, false)) matchCount += 1;
    willCopy(WRITER.add(entry, keyOffset, gives), PIECE_BYTES_MAX);
    if (WRITER.byteCount >= PIECE_BYTES_MAX) budget.left = 0;
  });
  return { listed: WRITER.copy(), matchCount, wastedCount: Math.ceil(entryCount / ENTRIES_PER_WASTE), reached };
}

export function termBytesOf(intervals: readonly Interval[]): number {
  return intervals.reduce((most, { low }) => Math.max(most, low.length), TAGS.string.length);
}

/** Whether the entries tell the first one of each document: the scan has one range, which ends in searchable words. */
export function meetsTextsOnce({ walked, ranges }: Pick<RangeScan, "walked" | "ranges">): boolean {
  if (walked.at(-1)?.field.type !== "searchable" || ranges.length !== 1) return false;
  return walked.slice(0, -1).every(({ intervals }) => intervals?.length === 1 && intervals[0]!.isPoint);
}
