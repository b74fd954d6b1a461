/**
 * Runs a planned query over shards: its offset, and then the stages of its page, or the lists of its search. It yields
 * the steps that it needs next. Any thread.
 */
import type { Plan } from "../../../indexing/query-types.ts";
import { Gathered } from "./gathered.ts";
import { listedPage, rankedPage } from "./listed-page.ts";
import type { Covered, Page, PageRequest, Rounds, ShardStep } from "./page-types.ts";
import { stepOf, walkStage } from "./scan-run.ts";
import { beginsWithPlan, stagesOf } from "../plan/nulls-last.ts";

/** An offset is skipped in pages of so many keys. */
const SKIPPED_KEYS_MAX = 10_000;

type Run = Rounds<Page>;

/** The step with which each shard begins a page, unless the plan is ranked. */
export function firstStepOf(plan: Plan, request: PageRequest): ShardStep["step"] {
  const first = request.offset > 0 ? skippedPage(request) : request;
  if (beginsWithPlan(plan, first.after)) return stepOf(plan, first);
  const stage = stagesOf(plan, first.after).next().value!;
  return stepOf(stage.plan, { ...first, after: stage.own(first.after) });
}

export function runQuery(plan: Plan, shards: readonly number[], request: PageRequest): Run {
  return request.offset > 0 ? runAfterOffset(plan, shards, request) : runPage(plan, shards, request);
}

/** Follows the cursors of pages without values, and forgets each. So a shard knows nothing of offsets. */
function* runAfterOffset(plan: Plan, shards: readonly number[], request: PageRequest): Run {
  let rest = request;
  const covered: Covered[] = [];
  for (;;) {
    const page = yield* runPage(plan, shards, rest.offset > 0 ? skippedPage(rest) : rest);
    covered.push(...page.covered);
    if (rest.offset === 0) return { ...page, covered };
    const after = page.hits.at(-1)?.position ?? rest.after ?? "";
    if (!page.hasMore) return { ...page, hits: [], after, covered };
    rest = { ...rest, after, offset: rest.offset - page.hits.length };
  }
}

function skippedPage({ after, offset }: PageRequest): PageRequest {
  return { after, offset: 0, limit: Math.min(offset, SKIPPED_KEYS_MAX), keysOnly: true };
}

function runPage(plan: Plan, shards: readonly number[], request: PageRequest): Run {
  if (plan.isRanked) return rankedPage(plan, shards, request);
  return plan.terms && request.limit === 0 ? searchedPage(plan, shards, request) : walkedPage(plan, shards, request);
}

function* searchedPage(plan: Plan, shards: readonly number[], request: PageRequest): Run {
  return (
    (yield* listedPage(plan, shards, request)) ?? (yield* walkedPage({ ...plan, terms: undefined }, shards, request))
  );
}

function* walkedPage(plan: Plan, shards: readonly number[], request: PageRequest): Run {
  const gathered = new Gathered(plan, request);
  const covered: Covered[] = [];
  for (const stage of stagesOf(plan, request.after)) {
    if (!(yield* walkStage(stage, shards, gathered))) return yield* searchedPage(plan, shards, request);
    const { own, lacking } = stage;
    covered.push({ plan: stage.plan, after: own(request.after), before: own(gathered.before), lacking });
    if (gathered.before !== null) break;
  }
  return gathered.page(covered);
}
