/** Comparisons of replicas, for operators. Main thread only. */
import type { CheckStep, ReplicaRoots } from "../../core/reports/comparison.ts";
import type { Waiting } from "../../core/waiting.ts";
import { type Actor, perform, query } from "./actor.ts";

/** One step of a check of the whole database. It repairs only what the background comparison would repair too. */
export function checkReplicas(actor: Actor, cursor: string | null): Waiting<CheckStep> {
  return perform(actor, query("member|check"), () => actor.coordinator.comparisons.check(cursor));
}

export function listRoots(actor: Actor, bucket: string): Waiting<ReplicaRoots> {
  const { comparisons, buckets } = actor.coordinator;
  return perform(actor, query("member|roots"), () => comparisons.roots(buckets.ref(bucket)));
}
