/**
 * Begins a query on the thread of its shards, with the first step of each walk that its best usable plan needs.
 * That gives most pages. Otherwise plan-race.ts continues from these steps, so no checked step is taken twice.
 * Shard thread.
 */
import { LentPage, PageBuffer } from "../../../core/bytes/page-buffer.ts";
import { isUnready, type Progress, type Unready } from "../../../indexing/index-reads.ts";
import type { FoundPage, Plan, QueryAnswer, QueryStep, StepAnswer } from "../../../indexing/query-types.ts";
import { cursorsOf } from "../language/cursors.ts";
import { PAGE_BYTES_MAX } from "./gathered.ts";
import { firstVisitsMax, PlanRun } from "./plan-run.ts";
import type { IndexPlan, Query } from "../plan/planner.ts";
import { firstStepOf } from "./source-run.ts";
import { keptAnswer } from "./query-step.ts";
import { conjunctsOf } from "../language/where.ts";

/** The hits of several steps. One for the thread. */
const MERGED = new PageBuffer();

/**
 * A plan has two rounds of first steps at most, and so has its tail or a page that it skips. A longer offset must not
 * block.
 */
const ROUNDS_MAX = 4;
/** Hits of so many bytes fit into any page with their framing and cursor. The node decides about more. */
const HIT_BYTES_MAX = PAGE_BYTES_MAX / 4;

export interface LocalShards {
  readonly shards: readonly number[];
  readonly visitsMax: number;
  /** The reader parses each value of a short page, and can leave out those that are no JSON. */
  readonly parsesValues?: boolean;
  /** Throws CORRUPTION and TOO_LARGE. */
  read(shard: number, step: QueryStep): StepAnswer | Unready;
}

/** With `mayBeShort`, a page may end with its step. A page is valid until the next step. Throws like `read`. */
export function firstSteps(query: Query, local: LocalShards, mayBeShort: boolean): FoundPage | Progress | Unready {
  let outcome!: FoundPage | Progress | Unready;
  for (const planned of query.plans) {
    outcome = firstStepsOf(planned, query, local, mayBeShort);
    if (!isUnready(outcome)) break;
  }
  return outcome;
}

function firstStepsOf(
  planned: IndexPlan,
  query: Query,
  local: LocalShards,
  mayBeShort: boolean,
): FoundPage | Progress | Unready {
  const { shards } = local;
  const { plan } = planned;
  const visitsMax = Math.min(local.visitsMax, firstVisitsMax(query));
  if (plan.isRanked) return firstRounds(planned, query, local, null);
  const firstStep = firstStepOf(plan, query);
  const mayBePage = shards.length === 1 && query.offset === 0 && firstStep.plan === plan && !plan.isBackward;
  // Checking the syntax is a quarter of a loop over all values.
  const isUnchecked = mayBePage && mayBeShort && local.parsesValues === true && takesAllJson(plan) && !query.keysOnly;
  const first = local.read(shards[0]!, { ...firstStep, visitsMax, isUnchecked });
  // A loop of short pages would never give a rival or the lists of a search their turn.
  const acceptsShort = (): boolean =>
    mayBeShort && !query.rival && !plan.terms && query.lateRivalsOf(plan).length === 0;
  if (mayBePage && isPage(first, query.limit, acceptsShort)) {
    const page = first.hits.buffer;
    page.count = Math.min(page.count, query.limit);
    const { after } = query;
    const { cursor, previous } = cursorsOf(plan, {
      after,
      first: after === null || page.count === 0 ? undefined : page.positionAt(0),
      last: first.reached === null ? null : page.positionAt(page.count - 1),
    });
    return {
      page: first.hits,
      cursor,
      previous,
      index: planned.index?.name ?? null,
      examined: first.examinedCount!,
      isUnchecked,
    };
  }
  return firstRounds(planned, query, local, isUnchecked ? null : first);
}

/** `first` is the answer to the very first step, if that has been taken. */
function firstRounds(
  planned: IndexPlan,
  query: Query,
  local: LocalShards,
  first: StepAnswer | Unready | null,
): FoundPage | Progress | Unready {
  const visitsMax = Math.min(local.visitsMax, firstVisitsMax(query));
  const run = new PlanRun(planned, local.shards, query);
  const rounds: QueryAnswer[][] = [];
  let byteCount = 0;
  while (!run.isDone && rounds.length < ROUNDS_MAX && !run.isMidway) {
    const answers: QueryAnswer[] = [];
    for (const { shard, step } of run.steps) {
      const isTaken = rounds.length + answers.length === 0 && first !== null;
      const answer = isTaken ? first : local.read(shard, { ...step, visitsMax });
      if (isUnready(answer)) return answer;
      answers.push(keptAnswer(answer));
    }
    rounds.push(answers);
    for (const { hits } of answers) for (const { key, value } of hits) byteCount += key.length + value.length;
    if (byteCount > HIT_BYTES_MAX) break;
    run.take(answers);
  }
  if (!run.isDone) return { plan: planned.plan, rounds };
  const { page, cursor, previous, index, examined } = run.result(run.examinedCount);
  return { page: new LentPage(MERGED.fill(page.hits)), cursor, previous, index, examined };
}

function takesAllJson({ head, sorted, filter, hashFields }: Plan): boolean {
  return head === "" && sorted === null && hashFields === undefined && conjunctsOf(filter).length === 0;
}

/** Whether the answer of a bucket's only shard needs no merge and no further step. */
function isPage(
  answer: StepAnswer | Unready,
  limit: number,
  acceptsShort: () => boolean,
): answer is StepAnswer & { readonly hits: LentPage } {
  if (isUnready(answer) || answer.hasWide || answer.hasStrays || answer.needsTail) return false;
  const { hits, reached } = answer;
  if (!(hits instanceof LentPage) || hits.buffer.byteCount > HIT_BYTES_MAX) return false;
  const { count } = hits.buffer;
  return reached === null || count > limit || (count > 0 && acceptsShort());
}
