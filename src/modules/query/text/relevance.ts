/**
 * The order `$relevance`: BM25 (Robertson and Zaragoza, "The Probabilistic Relevance Framework", 2009) with statistics
 * that come from the query's own lists. Each position begins with them, so later pages score as the first one did.
 *
 *   u16 for each term   its weight; 0 if the term is only tested
 *   u16                 the typical code of length
 *   u32                 the score, inverted, so that the best hit has the lowest position
 *                       the key
 *
 * The numbers are big-endian, with a fixed point. If no term has a weight, the position in the walk over the entries
 * follows the statistics instead. Any thread.
 */
import type { Intersection, ShardCandidate } from "./intersection.ts";
import { LISTED_DOCUMENTS_MAX, type SearchTerm, type TermList } from "./posting-lists.ts";

const K1 = 1.2;
const B = 0.75;
/** Stands for the number of all documents, which is not known. So even the most common listed term has a weight. */
const ASSUMED_DOCUMENTS = 2 * LISTED_DOCUMENTS_MAX;
const [WEIGHT_UNIT, CODE_UNIT, SCORE_UNIT] = [256, 64, 1024];
/** A code of length rises by so much when the length doubles. */
const CODES_PER_DOUBLING = 8;
const RANK_MAX = 0xffffffff;
/** Wide documents have no frequencies, so they come last. */
export const NO_SCORE = rankText(RANK_MAX);

/** Both are in their units. */
export interface Statistics {
  readonly weights: readonly number[];
  readonly typicalCode: number;
}

export function statisticsOf(terms: readonly SearchTerm[], lists: readonly TermList[], typical: number): Statistics {
  const weights = terms.map((term) => {
    const list = lists.find((one) => one.term === term);
    return list ? Math.round(WEIGHT_UNIT * Math.log(ASSUMED_DOCUMENTS / Math.max(1, list.documentCount)) ** 2) : 0;
  });
  return { weights, typicalCode: Math.round(CODE_UNIT * typical) };
}

export function statisticsText({ weights, typicalCode }: Statistics): string {
  return String.fromCharCode(...[...weights, typicalCode].flatMap((number) => [number >>> 8, number & 0xff]));
}

/** Null if the position is too short. */
export function statisticsIn(position: string, termCount: number): Statistics | null {
  if (position.length < 2 * (termCount + 1)) return null;
  const numberAt = (at: number): number => (position.charCodeAt(2 * at) << 8) | position.charCodeAt(2 * at + 1);
  return { weights: Array.from({ length: termCount }, (_, at) => numberAt(at)), typicalCode: numberAt(termCount) };
}

/**
 * The candidates after the position, by their scores. The lists of the intersection are
 * those of the terms with a weight. Only the ties that a page reaches are sorted by key.
 */
export function* byScore(
  found: Intersection,
  statistics: Statistics,
  after: string | null,
  isReverse: boolean,
): Generator<ShardCandidate> {
  const start = statisticsText(statistics);
  const { members } = found;
  const ranks = ranksOf(found, statistics);
  const firstRank =
    after === null ? 0 : Buffer.from(after.slice(start.length).padEnd(4, "\0"), "latin1").readUInt32BE();
  // A double holds a rank and the place of its member exactly, so one native sort orders both.
  const placeCount = Math.max(1, members.length);
  const sorted = new Float64Array(members.length);
  let count = 0;
  for (let at = 0; at < members.length; at++)
    if (isReverse ? ranks[at]! <= firstRank : ranks[at]! >= firstRank) sorted[count++] = ranks[at]! * placeCount + at;
  const order = sorted.subarray(0, count).sort();
  if (isReverse) order.reverse();
  for (let next = 0; next < count; ) {
    const rank = ranks[order[next]! % placeCount]!;
    const ties: number[] = [];
    for (; next < count && ranks[order[next]! % placeCount] === rank; next++)
      ties.push(members[order[next]! % placeCount]!);
    yield* found.inOrder(ties, start + rankText(rank), after, isReverse);
  }
}

/** For each member, its inverted score. */
function ranksOf(found: Intersection, { weights, typicalCode }: Statistics): Uint32Array {
  const listed = weights.filter((weight) => weight > 0);
  const dampings = new Float64Array(256);
  const ranks = new Uint32Array(found.members.length);
  for (let at = 0; at < ranks.length; at++) {
    const document = found.members[at]!;
    const code = found.lengthCodeOf(document);
    // The last bits of a power differ between platforms, and the next page may come from another node.
    dampings[code] ||= Math.fround(K1 * (1 - B + B * 2 ** ((code - typicalCode / CODE_UNIT) / CODES_PER_DOUBLING)));
    let score = 0;
    for (let list = 0; list < listed.length; list++) {
      const frequency = found.frequencyOf(document, list);
      score += (listed[list]! * frequency * (K1 + 1)) / (frequency + dampings[code]!);
    }
    ranks[at] = RANK_MAX - Math.ceil(SCORE_UNIT * score);
  }
  return ranks;
}

function rankText(rank: number): string {
  return String.fromCharCode(rank >>> 24, (rank >>> 16) & 0xff, (rank >>> 8) & 0xff, rank & 0xff);
}
