/**
 * Gathers the lists of a search's terms from all shards. The terms take their steps together, so a short list is known
 * before a long one has cost much. Whether a list is too long depends on its entries alone, and not on their shards.
 * Any thread.
 */
import type { Listing, Plan, SearchTerm } from "../../../indexing/query-types.ts";
import { EVERYTHING } from "../language/filter.ts";
import type { Rounds, ShardStep } from "../run/page-types.ts";

/** A term with more documents, or with a longer list, is only tested on the values. */
export const LISTED_DOCUMENTS_MAX = 100_000;
const LISTED_BYTES_MAX = 8 * 1024 * 1024;
/** Listing so many entries takes about as long as testing one text. */
const ENTRIES_PER_TEST = 64;

export interface TermList {
  readonly term: SearchTerm;
  readonly gives: Listing["gives"];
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
  readonly terms: readonly Pick<TermList, "term" | "gives">[];
  /** Multiplies the limits of a list. */
  readonly slack: number;
}

interface Source {
  readonly shard: number;
  readonly list: TermList;
  readonly from: string | null;
}

export function* listTerms(plan: Plan, shards: readonly number[], { terms, slack }: WantedLists): Rounds<TermLists> {
  let lists = terms.map((one): TermList => ({ ...one, pieces: [], documentCount: 0, byteCount: 0 }));
  let sources = shards.flatMap((shard) => lists.map((list): Source => ({ shard, list, from: null })));
  const wideShards = new Set<number>();
  let areReliable = true;
  while (sources.length > 0) {
    const answers = yield sources.map((source) => listingStep(plan, source));
    sources = sources.flatMap(({ shard, list }, at) => {
      const { listed, matchCount, reached, hasWide, isReliable } = answers[at]!;
      list.pieces.push({ shard, bytes: listed! });
      list.documentCount += matchCount;
      list.byteCount += listed!.length;
      if (hasWide) wideShards.add(shard);
      areReliable &&= isReliable === true;
      return reached === null ? [] : { shard, list, from: reached };
    });
    const open = new Set(sources.map(({ list }) => list));
    const shortest = Math.min(...lists.map((list) => (open.has(list) ? Infinity : list.documentCount)));
    // A rank needs the size of each list, unless nothing can match.
    const isNeedless = ({ gives, documentCount }: TermList): boolean =>
      shortest === 0 || (gives !== "ranks" && documentCount > ENTRIES_PER_TEST * shortest);
    const fits = ({ documentCount, byteCount }: TermList): boolean =>
      documentCount <= slack * LISTED_DOCUMENTS_MAX && byteCount <= slack * LISTED_BYTES_MAX;
    lists = lists.filter((list) => fits(list) && !(open.has(list) && isNeedless(list)));
    sources = sources.filter(({ list }) => lists.includes(list));
  }
  return { lists, wideShards: shards.filter((shard) => wideShards.has(shard)), areReliable };
}

function listingStep(plan: Plan, { shard, list, from }: Source): ShardStep {
  const { number, head, prefixes, excluded } = plan;
  const { ranges, termBytes } = list.term;
  const walk = { number, head, ranges, walked: [], sorted: null, isReverse: false };
  const listed = { ...walk, filter: EVERYTHING, isExact: true, prefixes, excluded };
  const listing = { gives: list.gives, termBytes };
  return { shard, step: { plan: listed, listing, from, after: null, before: null, limit: 0, keysOnly: true } };
}
