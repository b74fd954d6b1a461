/**
 * Answers a search from the lists of its terms. The shards list the entries of each term, the node intersects the
 * lists, and then it asks for the candidates in growing batches. So entries decide the order, and values decide the
 * matches. Wide documents are in no list, and get a walk of their own. Any thread.
 */
import { invalidArgument } from "../../../core/errors.ts";
import type { Candidates, Filter, Plan, SearchTerm } from "../../../indexing/query-types.ts";
import { takesHighest } from "../language/filter.ts";
import { Gathered } from "./gathered.ts";
import { Intersection, type ShardCandidate } from "../text/intersection.ts";
import type { Page, PageRequest, Rounds } from "./page-types.ts";
import { byScore, NO_SCORE, statisticsIn, statisticsOf, statisticsText } from "../text/relevance.ts";
import { stepOf, walkStage, widePlan } from "./scan-run.ts";
import { plainStage, SINGLE_WALK, shifted } from "../plan/nulls-last.ts";
import { listTerms, type TermList } from "../text/posting-lists.ts";
import { conjunctsOf } from "../language/where.ts";

/** The candidates of one batch, and the characters of their keys and values. */
const BATCH_CANDIDATES_MAX = 512;
const BATCH_LENGTH_MAX = 64 * 1024;
const BATCH_GROWTH = 4;
/** Without their positions, a page reads all candidates. If there are more, a walk fills it sooner. */
const UNPLACED_CANDIDATES_MAX = 1024;
/** The lists of a later page may be so much longer than those of a first one, because they may have grown since. */
const LATER_SLACK = 2;
const OUTDATED = "a term has become too common for this cursor; begin with the first page";

/** What the batches of a page have in common. */
interface Reading extends Omit<Candidates, "list"> {
  readonly plan: Plan;
  readonly shards: readonly number[];
}

/** A page in the order `$relevance`. Throws INVALID_ARGUMENT. */
export function* rankedPage(plan: Plan, shards: readonly number[], request: PageRequest): Rounds<Page> {
  const { after } = request;
  const terms = plan.terms!;
  const known = after === null ? null : statisticsIn(after, terms.length);
  // A position without statistics comes before all hits. An empty search with an offset gives one.
  if (after !== null && known === null)
    return plan.isReverse
      ? new Gathered(plan, request).page([])
      : yield* rankedPage(plan, shards, { ...request, after: null });
  const wanted = terms.filter((_, at) => known?.weights[at] !== 0).map((term) => ({ term, gives: "ranks" as const }));
  const slack = known === null ? 1 : LATER_SLACK;
  const { lists, wideShards } = yield* listTerms(plan, shards, { terms: wanted, slack });
  const found = lists.length === 0 ? null : new Intersection(lists, false);
  const isEmpty = lists.some(({ documentCount }) => documentCount === 0);
  if (known !== null && lists.length < wanted.length && !isEmpty) throw invalidArgument(OUTDATED);
  const statistics = known ?? statisticsOf(terms, lists, found?.typicalLengthCode ?? 0);
  const start = statisticsText(statistics);
  const gathered = new Gathered(plan, request);
  if (found === null) {
    yield* walkStage(shifted({ ...plan, terms: undefined }, "", start), shards, gathered);
    return gathered.page([]);
  }
  const candidates = byScore(found, statistics, after, plan.isReverse);
  yield* readBatches({ plan, shards, unlisted: unlistedIn(plan, lists), arePlaced: true }, candidates, gathered);
  const wide = shifted(widePlan(plan, []), "", start + NO_SCORE);
  const reachesWide = plan.isReverse ? wide.own(after) !== null : gathered.before === null;
  if (reachesWide) yield* walkStage(wide, wideShards, gathered, 0);
  return gathered.page([]);
}

/** The same page as a walk over the plan's ranges gives. Null if the lists are of no use. */
export function* listedPage(plan: Plan, shards: readonly number[], request: PageRequest): Rounds<Page | null> {
  const { after, limit, aggregate } = request;
  const isInOrder = plan.sorted === null && (limit > 0 || after !== null);
  const wanted = (term: SearchTerm, at: number) =>
    ({ term, gives: isInOrder && at === 0 ? "positions" : "keys" }) as const;
  const terms = plan.terms!.map(wanted);
  const { lists, wideShards, areReliable } = yield* listTerms(plan, shards, { terms, slack: 1 });
  if (lists.length === 0) return null;
  const found = new Intersection(lists, takesHighest(plan));
  const arePlaced = areReliable && lists[0]!.gives === "positions";
  if (isInOrder && !arePlaced && found.members.length > UNPLACED_CANDIDATES_MAX) return null;
  const unlisted = unlistedIn(plan, lists);
  const gathered = new Gathered(plan, request);
  const needsNoValue = !isInOrder && plan.sorted === null && unlisted === null && !plan.grouping && !aggregate;
  const unread = areReliable && needsNoValue ? found.members.filter((one) => !found.isProven(one)) : found.members;
  gathered.matchCount += found.members.length - unread.length;
  const sorted = plan.sorted ?? (isInOrder && !arePlaced ? plan.walked : null);
  const candidates = arePlaced
    ? found.inOrder([...unread], "", after, plan.isReverse)
    : unread.values().map((one) => found.candidateOf(one, null));
  yield* readBatches({ plan: { ...plan, sorted }, shards, unlisted, arePlaced }, candidates, gathered);
  yield* walkStage(plainStage(widePlan(plan, plan.sorted ?? plan.walked)), wideShards, gathered, 0);
  return gathered.page([{ plan, after, before: gathered.before, lacking: undefined }]);
}

/** The conditions that the lists do not answer; null if there are none. */
function unlistedIn({ filter }: Plan, lists: readonly TermList[]): Filter | null {
  const of = conjunctsOf(filter).filter((_, at) => !lists.some(({ term }) => term.conditions.includes(at)));
  return of.length === 0 ? null : { kind: "all", of };
}

/** Placed candidates are read until the page is full, and others to their end. */
function* readBatches(reading: Reading, candidates: Iterator<ShardCandidate>, gathered: Gathered): Rounds<void> {
  const { shards, unlisted, arePlaced } = reading;
  const { request } = gathered;
  const plan = { ...reading.plan, ...SINGLE_WALK, ranges: [], walked: [], sorted: reading.plan.sorted ?? [] };
  let wantedCount = arePlaced && request.limit > 0 ? request.limit + 1 : BATCH_CANDIDATES_MAX;
  // Only the first step of a page keeps other requests waiting.
  let from: string | null = null;
  for (; !arePlaced || gathered.before === null; wantedCount *= BATCH_GROWTH) {
    const batch = Map.groupBy(nextBatch(candidates, wantedCount), ({ shard }) => shard);
    if (batch.size === 0) return;
    let queues = shards.flatMap((shard) => {
      const list = batch.get(shard)?.map(({ candidate }) => candidate);
      return list === undefined ? [] : { shard, list };
    });
    for (; queues.length > 0; from = "") {
      const step = { ...stepOf(plan, request), from, before: gathered.before };
      const answers = yield queues.map(({ shard, list }) => ({
        shard,
        step: { ...step, candidates: { list, unlisted, arePlaced } },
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
