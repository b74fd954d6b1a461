/**
 * Answers a search from the posting lists of its terms. The shards list the entries of each term, the node intersects
 * the lists, and then it asks for the candidates in growing batches. So entries decide the order, and values decide the
 * matches. Wide documents are in no list, and get a walk of their own. Any thread.
 */
import { invalidArgument } from "../../../core/errors.ts";
import type { CandidateScan, Filter, RangeScan, Rounds } from "../../../indexing/query-types.ts";
import { takesHighest } from "../language/filter.ts";
import type { Request } from "../language/query.ts";
import { conjunctsOf } from "../language/where.ts";
import { mapped, unmapped } from "../plan/nulls-last.ts";
import { type PostingLists, type RankedLists, sortedFieldsOf } from "../plan/sources.ts";
import { Intersection, type ShardCandidate } from "../text/intersection.ts";
import { listTerms, type TermList } from "../text/posting-lists.ts";
import { byScore, NO_SCORE, statisticsIn, statisticsOf, statisticsText } from "../text/relevance.ts";
import { fieldsOf } from "../totals/totals.ts";
import { Gathered, isBeyond, type Page, stepOf } from "./gathered.ts";
import { runScan, wideScan } from "./scan-run.ts";

/** The candidates of one batch, and the characters of their keys and values. */
const BATCH_CANDIDATES_MAX = 512;
const BATCH_LENGTH_MAX = 64 * 1024;
const BATCH_GROWTH = 4;
/** Without their positions, a page reads all candidates. If there are more, a walk fills it sooner. */
const UNSORTED_CANDIDATES_MAX = 1024;
/** The lists of a later page may be so much longer than those of a first one, because they may have grown since. */
const LATER_SLACK = 2;
const OUTDATED = "a term has become too common for this cursor; begin with the first page";
const OTHER_RANKS = "after and until rank by different statistics; take until from a page that follows after";

/** A page in the order `$relevance`. Throws INVALID_ARGUMENT. */
export function* rankedPage(source: RankedLists, shards: readonly number[], request: Request): Rounds<Page> {
  const { scan, terms } = source;
  const { scope, after, until } = request;
  const gathered = new Gathered(request);
  const known = after === null && until === null ? null : statisticsIn(after ?? until!, terms.length);
  // A position without statistics comes before all hits. An empty search with an offset gives one.
  if (after !== null && known === null)
    return scope.isReverse ? gathered.page([]) : yield* rankedPage(source, shards, { ...request, after: null });
  if (known !== null && until?.startsWith(statisticsText(known)) === false) throw invalidArgument(OTHER_RANKS);
  const wanted = terms.filter((_, at) => known?.weights[at] !== 0).map((term) => ({ term, gives: "ranks" as const }));
  const slack = known === null ? 1 : LATER_SLACK;
  const { lists, wideShards } = yield* listTerms({ head: scan.head, scope, terms: wanted, slack }, shards);
  const found = lists.length === 0 ? null : new Intersection(lists, false);
  const isEmpty = lists.some(({ documentCount }) => documentCount === 0);
  if (known !== null && lists.length < wanted.length && !isEmpty) throw invalidArgument(OUTDATED);
  const statistics = known ?? statisticsOf(terms, lists, found?.typicalLengthCode ?? 0);
  const start = statisticsText(statistics);
  if (found === null) {
    yield* runScan(mapped(scan, "", start), shards, gathered);
    return gathered.page([]);
  }
  const candidates = byScore(found, statistics, after, scope.isReverse);
  yield* readBatches(candidateScan(scan, lists, [], true), shards, candidates, gathered);
  const wide = mapped(wideScan(scan, []), "", start + NO_SCORE);
  const reachesWide = scope.isReverse ? wide.own(after) !== null : gathered.before === null;
  if (reachesWide && !isBeyond(request, start + NO_SCORE)) yield* runScan(wide, wideShards, gathered, 0);
  return gathered.page([]);
}

/** The same page as the scan of the source gives. Null if the lists are of no use. */
export function* listedPage(source: PostingLists, shards: readonly number[], request: Request): Rounds<Page | null> {
  const { scan } = source;
  const { scope, after, wanted } = request;
  const isInOrder = scan.sorted === null && (wanted.kind === "page" || after !== null);
  const givesOf = (at: number): TermList["gives"] => (isInOrder && at === 0 ? "positions" : "keys");
  const terms = source.terms.map((term, at) => ({ term, gives: givesOf(at) }));
  const { lists, wideShards, areReliable } = yield* listTerms({ head: scan.head, scope, terms, slack: 1 }, shards);
  if (lists.length === 0) return null;
  const found = new Intersection(lists, takesHighest(scope));
  const areSorted = areReliable && lists[0]!.gives === "positions";
  if (isInOrder && !areSorted && found.members.length > UNSORTED_CANDIDATES_MAX) return null;
  const reading = candidateScan(scan, lists, scan.sorted ?? (isInOrder && !areSorted ? scan.walked : []), areSorted);
  const gathered = new Gathered(request);
  const isPlainCount = wanted.kind === "totals" && fieldsOf(wanted.parts).length === 0;
  const isIndexOnly = areReliable && isPlainCount && !isInOrder && scan.sorted === null && reading.unlisted === null;
  const unread = isIndexOnly ? found.members.filter((one) => !found.isProven(one)) : found.members;
  gathered.matchCount += found.members.length - unread.length;
  const candidates = areSorted
    ? found.inOrder([...unread], "", after, scope.isReverse)
    : unread.values().map((one) => found.candidateOf(one, null));
  yield* readBatches(reading, shards, candidates, gathered);
  yield* runScan(unmapped(wideScan(scan, sortedFieldsOf(scan))), wideShards, gathered, 0);
  return gathered.page([{ scan, after, before: gathered.before ?? request.until }]);
}

/** The scan of a batch, without its candidates. */
function candidateScan(
  { head, filter }: RangeScan,
  lists: readonly TermList[],
  sorted: CandidateScan["sorted"],
  areSorted: boolean,
): CandidateScan {
  const of = conjunctsOf(filter).filter((_, at) => !lists.some(({ term }) => term.conditions.includes(at)));
  const unlisted: Filter | null = of.length === 0 ? null : { kind: "all", of };
  return { kind: "candidates", head, filter, sorted, list: [], unlisted, areSorted };
}

/** If the candidates are already sorted, reading stops when the page is full, or at `until`. */
function* readBatches(
  scan: CandidateScan,
  shards: readonly number[],
  candidates: Iterator<ShardCandidate>,
  gathered: Gathered,
): Rounds<void> {
  const { request } = gathered;
  let wantedCount = scan.areSorted && request.wanted.kind === "page" ? request.wanted.limit + 1 : BATCH_CANDIDATES_MAX;
  const isWanted = ({ candidate: [key, values] }: ShardCandidate): boolean =>
    !scan.areSorted || !isBeyond(request, values + key);
  // Only the first step of a page keeps other requests waiting.
  let from: string | null = null;
  for (; !scan.areSorted || gathered.before === null; wantedCount *= BATCH_GROWTH) {
    const batch = Map.groupBy(nextBatch(candidates, wantedCount).filter(isWanted), ({ shard }) => shard);
    if (batch.size === 0) return;
    let queues = shards.flatMap((shard) => {
      const list = batch.get(shard)?.map(({ candidate }) => candidate);
      return list === undefined ? [] : { shard, list };
    });
    for (; queues.length > 0; from = "") {
      const { before } = gathered;
      const answers = yield queues.map(({ shard, list }) => ({
        shard,
        step: { ...stepOf({ ...scan, list }, request, gathered.hitCount), from, ...(before !== null && { before }) },
        groupBytes: gathered.groupBytes,
      }));
      gathered.add(answers, null);
      queues = queues.flatMap(({ shard, list }, at) => {
        const { reached } = answers[at]!;
        return reached === null ? [] : { shard, list: list.slice(list.findIndex(([key]) => key === reached) + 1) };
      });
    }
  }
}

function nextBatch(candidates: Iterator<ShardCandidate>, wantedCount: number): ShardCandidate[] {
  const batch: ShardCandidate[] = [];
  for (let length = 0; batch.length < Math.min(wantedCount, BATCH_CANDIDATES_MAX) && length < BATCH_LENGTH_MAX; ) {
    const { done, value } = candidates.next();
    if (done === true) break;
    batch.push(value);
    length += value.candidate[0].length + value.candidate[1].length;
  }
  return batch;
}
