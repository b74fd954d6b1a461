/** Walks the ranges of one stage in all shards, and the wide and stray documents that the shards report. Any thread. */
import { WIDE } from "../../../indexing/entry-format.ts";
import type { OrderField, Plan, QueryAnswer } from "../../../indexing/query-types.ts";
import { type Range, rangeOfPrefix } from "../../../indexing/rows.ts";
import { comesBefore } from "../language/filter.ts";
import type { Gathered } from "./gathered.ts";
import type { PageRequest, Rounds, ShardStep } from "./page-types.ts";
import { SINGLE_WALK, type Stage } from "../plan/nulls-last.ts";

interface Source {
  readonly shard: number;
  readonly plan: Plan;
  readonly from: string | null;
}

/** A page asks for one more hit than it takes, which tells whether another page follows. */
export function stepOf(
  plan: Plan,
  { after, limit, keysOnly, aggregate }: PageRequest,
  takenCount = 0,
): ShardStep["step"] {
  return {
    plan,
    from: null,
    after,
    before: null,
    limit: limit === 0 ? 0 : limit + 1 - takenCount,
    keysOnly,
    aggregate,
  };
}

/**
 * `takenCount` of the gathered hits come before all of the stage. Returns false if it has stopped because the lists of
 * the plan's terms would be faster.
 */
export function* walkStage(
  stage: Stage,
  shards: readonly number[],
  gathered: Gathered,
  takenCount = gathered.hits.length,
): Rounds<boolean> {
  const own = { ...gathered.request, after: stage.own(gathered.request.after) };
  let sources: readonly Source[] = shards.map((shard) => ({ shard, plan: stage.plan, from: null }));
  while (sources.length > 0) {
    const before = stage.own(gathered.before);
    const answers = yield sources.map(({ shard, plan, from }) => ({
      shard,
      step: { ...stepOf(plan, own, takenCount), from, before },
    }));
    if (answers.some(({ prefersLists }) => prefersLists)) return false;
    gathered.add(answers, stage.shown);
    sources = sources.flatMap((source, at) => nextSources(source, answers[at]!, stage.own(gathered.before)));
  }
  return true;
}

/** The walk over the wide documents of the plan's part. */
export function widePlan(plan: Plan, sorted: readonly OrderField[]): Plan {
  return asidePlan(plan, rangeOfPrefix(plan.head + WIDE), sorted);
}

function asidePlan(plan: Plan, range: Range, sorted: readonly OrderField[]): Plan {
  return { ...plan, ...SINGLE_WALK, ranges: [range], walked: [], sorted };
}

function nextSources(
  { shard, plan }: Source,
  { reached, hasWide, hasStrays }: QueryAnswer,
  before: string | null,
): Source[] {
  const isPast = (from: string): boolean =>
    plan.sorted === null && before !== null && !comesBefore(from.slice(plan.head.length), before, plan.isReverse);
  const next: Source[] = reached === null || isPast(reached) ? [] : [{ shard, plan, from: reached }];
  const aside = (one: Plan): void => void next.push({ shard, plan: one, from: null });
  if (hasWide && plan.walked.length > 0) aside(widePlan(plan, plan.sorted ?? plan.walked));
  if (hasStrays && plan.strays) aside(asidePlan(plan, plan.strays.range, plan.strays.sorted));
  if (hasStrays) for (const range of plan.laterStrays ?? []) aside(asidePlan(plan, range, plan.sorted!));
  return next;
}
