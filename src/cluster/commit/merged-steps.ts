/**
 * Takes several transactions, its *members*, through one attempt. The shards see a single transaction with the keys of
 * all. No member uses a key that another one writes, so they may take effect at the same instant, and each is evaluated
 * and limited by itself. Main thread only.
 */
import type { Waiting } from "../../core/waiting.ts";
import { errorResult, type Result } from "../../record/result.ts";
import { type Attempt, done, type Ending } from "./attempt.ts";
import type { CommitJob, KeyUse } from "./job.ts";
import { commitPlan, evaluateJob, NO_BUCKET } from "./job-steps.ts";
import { Plan, type PlannedKey } from "./plan.ts";

/** The result of a member for which nothing was done, so that it can run alone. */
export const LEFT_OUT = errorResult("UNAVAILABLE", "the transaction could not share a commit; nothing was done");

export interface Member {
  readonly job: CommitJob;
  readonly uses: readonly KeyUse[];
}

/** After a commit the result is `results`, with one for each member. */
export function* runMerged(attempt: Attempt, members: readonly Member[]): Waiting<Ending> {
  const plan = new Plan(attempt.node);
  const keysOfMembers = members.map((member) => addMember(plan, member));
  plan.cut([], attempt.partBytesMax);
  if (plan.lacksBucket) return done(NO_BUCKET);
  attempt.allowFor(plan.parts.length, 0);
  return yield* commitPlan(attempt, plan, function* () {
    const results: Result[] = [];
    for (const [i, keys] of keysOfMembers.entries())
      results.push(keys === null ? LEFT_OUT : yield* evaluateJob(attempt, plan, members[i]!.job, keys));
    return { kind: "results", results };
  });
}

/** Returns its keys, or null if the member conflicts with an earlier one. They are locked anyway. */
function addMember(plan: Plan, member: Member): PlannedKey[] | null {
  const keys: PlannedKey[] = [];
  let conflicts = false;
  for (const use of member.uses) {
    const planned = plan.add(use);
    planned.firstUser ??= member;
    if (planned.firstUser !== member) conflicts ||= planned.isExclusive;
    keys.push(planned);
  }
  return conflicts ? null : keys;
}
