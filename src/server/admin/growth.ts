/** Administration of growth and moves. They use the disks of all members, so only operators may. Main thread only. */
import { EnvelopeError } from "../../core/errors.ts";
import type { GrowthOptions, GrowthPlan, GrowthProgress, MoveTarget } from "../../core/reports/growth-report.ts";
import type { Waiting } from "../../core/waiting.ts";
import { act, type Actor, perform, query } from "./actor.ts";
import { onBucket } from "./buckets.ts";

export interface MoveOptions extends GrowthOptions {
  /** Whether the answer waits for the end of the move. Default: true. */
  readonly wait?: boolean | undefined;
}

export function planGrowth(actor: Actor, shardCount: number, options: GrowthOptions): Waiting<GrowthPlan> {
  return perform(actor, query("growth|plan"), () => actor.coordinator.growth.plan(shardCount, options));
}

/** Returns the ticket of the growth as soon as it is logged. */
export function startGrowth(actor: Actor, shardCount: number, options: GrowthOptions): Waiting<number> {
  const task = act("growth|start", String(shardCount), pastDetails(options));
  return perform(actor, task, () => actor.coordinator.growth.grow(shardCount, options));
}

/** Returns false if no growth is under way. */
export function cancelGrowth(actor: Actor): Waiting<boolean> {
  return perform(actor, act("growth|cancel"), () => actor.coordinator.growth.cancel(null));
}

export function growthProgress(actor: Actor): Waiting<GrowthProgress> {
  return perform(actor, query("growth|status"), () => actor.coordinator.growth.progress());
}

/** Returns the ticket of the move. If it waits, it throws CONFLICT for a move that has been cancelled or has failed. */
export function moveBucket(actor: Actor, name: string, target: MoveTarget, options: MoveOptions): Waiting<number> {
  const { growth } = actor.coordinator;
  const task = { ...act("bucket|move", name, moveDetails(target, options)), bucket: name };
  return onBucket(actor, name, task, function* () {
    const ticket = yield* growth.move(name, target, options);
    const failure = options.wait === false ? null : yield* growth.ended(ticket);
    if (failure !== null) throw new EnvelopeError("CONFLICT", `'${name}' stays where it is: ${failure}`);
    return ticket;
  });
}

/** Returns false if the bucket is not being moved, or is already being switched. */
export function cancelMove(actor: Actor, name: string): Waiting<boolean> {
  const task = { ...act("bucket|move", name, { to: "cancel" }), bucket: name };
  return onBucket(actor, name, task, () => actor.coordinator.growth.cancel(name));
}

export function moveDetails(target: MoveTarget, options: GrowthOptions): Readonly<Record<string, string>> {
  return { to: target.kind === "shard" ? `shard ${target.shard}` : target.kind, ...pastDetails(options) };
}

export function pastDetails({ forgetPast }: GrowthOptions): Readonly<Record<string, string>> {
  return forgetPast === true ? { forgetPast: "true" } : {};
}
