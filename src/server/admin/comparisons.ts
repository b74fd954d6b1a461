/** Comparisons of replicas, for operators. Main thread only. */
import type { Outcome } from "../../cluster/integrity/integrity.ts";
import { EnvelopeError } from "../../core/errors.ts";
import type { CheckStep, ReplicaRoots } from "../../core/reports/comparison.ts";
import { isError } from "../../record/result.ts";
import { type Actor, type Done, operatorQuery, perform } from "./actor.ts";

/** One step of a check of the whole database. It repairs only what the background comparison would repair too. */
export function checkReplicas(actor: Actor, cursor: string | null, done: Done<CheckStep>): void {
  perform(actor, operatorQuery("member|check"), done, (done) =>
    actor.coordinator.comparisons.check(cursor, outcomeFor(done)),
  );
}

export function listRoots(actor: Actor, bucket: string, done: Done<ReplicaRoots>): void {
  const { comparisons, buckets } = actor.coordinator;
  perform(actor, operatorQuery("member|roots"), done, (done) =>
    comparisons.roots(buckets.ref(bucket), outcomeFor(done)),
  );
}

function outcomeFor<Value>(done: Done<Value>): Outcome<Value> {
  return (outcome) => done(isError(outcome) ? new EnvelopeError(outcome.code, outcome.message) : outcome);
}
