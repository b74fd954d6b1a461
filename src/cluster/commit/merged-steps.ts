/**
 * Takes several transactions, its *members*, through one attempt. The shards see a single transaction with the keys of
 * all. No member uses a key that another one writes, so they may take effect at the same instant, and each is evaluated
 * and limited by itself. Main thread only.
 */
import { errorResult, OK, type Result } from "../../record/result.ts";
import { expiryBy } from "../routing/own-times.ts";
import { type Attempt, done, type Ending } from "./attempt.ts";
import type { CommitJob, KeyUse, Put } from "./job.ts";
import { commitPlan, evaluateJob, NO_BUCKET } from "./job-steps.ts";
import { Plan, type PlannedKey } from "./plan.ts";
import type { Steps } from "./steps.ts";

/** The result of a member that shares a key with an earlier one. Nothing was done for it. */
export const LEFT_OUT = errorResult("UNAVAILABLE", "the transaction could not share a commit; nothing was done");

export interface Member {
  readonly job: CommitJob;
  readonly uses: readonly KeyUse[];
}

/** The keys of a member, in the order of its uses. */
interface Share {
  readonly keys: readonly PlannedKey[];
  readonly repeatsKey: boolean;
}

/** After a commit the result is `results`, with one for each member. */
export function* runMerged(attempt: Attempt, members: readonly Member[]): Steps<Ending> {
  const plan = new Plan(attempt.node);
  const shares = members.map((member) => addMember(plan, member));
  plan.cut([], attempt.partBytesMax);
  if (plan.lacksBucket) return done(NO_BUCKET);
  attempt.allowFor(plan.parts.length, 0);
  return yield* commitPlan(attempt, plan, function* () {
    const results: Result[] = [];
    for (let i = 0; i < members.length; i++) {
      const { job } = members[i]!;
      const share = shares[i]!;
      if (share === null) results.push(LEFT_OUT);
      else if (job.puts !== null && !share.repeatsKey && share.keys.every(takesAnyValue))
        results.push(addPuts(plan, share, job.puts, attempt.node.time.aheadMs));
      else results.push(yield* evaluateJob(attempt, plan, job, share.keys));
    }
    return { kind: "results", results };
  });
}

/** Returns null if the member conflicts with an earlier one. Its keys are locked anyway, which does no harm. */
function addMember(plan: Plan, member: Member): Share | null {
  const keys: PlannedKey[] = [];
  let repeatsKey = false;
  let conflicts = false;
  for (const use of member.uses) {
    const planned = plan.add(use);
    planned.firstUser ??= member;
    if (planned.firstUser !== member) conflicts ||= planned.isExclusive;
    else if (planned.useCount > 1) repeatsKey = true;
    keys.push(planned);
  }
  return conflicts ? null : { keys, repeatsKey };
}

function takesAnyValue({ ref }: PlannedKey): boolean {
  return ref.schema === null && ref.settings.integrity !== "ledger";
}

/** Puts of different keys need no evaluation, because they read nothing and cannot fail. */
function addPuts({ parts }: Plan, { keys }: Share, puts: readonly Put[], aheadMs: number): Result {
  const results = puts.map(({ type: cause, value, expiryMs }, i) => {
    const { part, position } = keys[i]!;
    parts[part]!.writes.push({ position, cause, expiryMs: expiryBy(expiryMs, aheadMs), value });
    return OK;
  });
  return { kind: "results", results };
}
