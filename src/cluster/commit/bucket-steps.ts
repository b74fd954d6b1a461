/**
 * One attempt at work that learns its keys only while it runs, such as a script that lists keys. A shared lock on whole
 * buckets keeps all other writers out. The work reads without further locks, and its transaction is then locked,
 * checked and committed in the same attempt. Main thread only.
 */
import { EMPTY_BYTES } from "../../core/bytes/bytes.ts";
import { CONFLICT } from "../../keys/evaluation.ts";
import { WaitPolicy } from "../../record/system/commit-format.ts";
import type { Transaction } from "../../record/transaction-format.ts";
import { type Attempt, done, type Ending } from "./attempt.ts";
import { commitPlan, NO_BUCKET, planOf } from "./job-steps.ts";
import { type BucketWork, transactionJob } from "./job.ts";
import { Plan } from "./plan.ts";
import type { Steps } from "./steps.ts";

export function* runBucketWork(attempt: Attempt, work: BucketWork): Steps<Ending> {
  const whole = new Plan(attempt.node);
  const ranges = [...work.buckets].map((bucket) => ({ bucket, low: EMPTY_BYTES, high: null, count: 0 }));
  whole.cut(ranges, attempt.partBytesMax);
  if (whole.lacksBucket) return done(NO_BUCKET);
  for (const part of whole.parts) part.waitPolicy = WaitPolicy.first;
  attempt.allowFor(2 * whole.parts.length, 0);
  const refusal = yield* attempt.lock(whole.parts);
  if (refusal !== null) return refusal;
  let transaction: Transaction | null = null;
  yield (resume) =>
    work.prepare((prepared) => {
      transaction = prepared;
      resume();
    });
  if (transaction === null) return done(CONFLICT);
  const job = { ...transactionJob("", transaction, undefined), isUnlogged: false };
  if (!job.buckets.isSubsetOf(work.buckets)) return done(CONFLICT);
  const plan = yield* planOf(attempt, job);
  if (plan.lacksBucket) return done(NO_BUCKET);
  // These parts pass the writers that wait for the first lock.
  for (const part of plan.parts) part.waitPolicy = WaitPolicy.following;
  return yield* commitPlan(attempt, plan, job);
}
