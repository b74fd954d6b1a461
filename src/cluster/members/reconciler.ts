/**
 * Moves the members of a shard's group towards its placement, one step at a time. The leader decides each step from the
 * present state alone, so the next leader can continue without any stored plan. In this order:
 *
 *   1  a learner that should not be here is removed; finally also a voter that is removed by force
 *   2  a node that should be here and is connected is added as a learner, which does not count
 *   3  while there are more voters than wanted, one that should not be here is removed, dead ones first
 *   4  a learner that has caught up becomes a voter
 *   5  a leader that is the only one that should not be here hands over, and the next leader removes it
 *
 * So a move never reduces the number of voters, not even if it replaces a dead one: a node that seems alive may have
 * died a moment ago, and a dead one may come back. There is at most one additional voter, unless wanted members are
 * dead. No step is taken if the reachable voters would not be a majority afterwards, unless it removes a member by
 * force. The situation may change before the step is committed. Raft permits one change at a time and alone guarantees
 * safety (raft/configuration.ts). Any thread.
 */
import type { NodeId } from "../../core/ids.ts";
import type { Configuration } from "../../raft/configuration.ts";

/** Another node, as seen by the leader of a shard. */
export interface Standing {
  /** Whether it is connected and, if it is a member of the group, has been heard lately. */
  readonly isHeard: boolean;
  /** Whether it has nearly all entries on disk, so that it would not delay others. */
  readonly hasCaughtUp: boolean;
}

export type Step =
  | { readonly type: "configure"; readonly configuration: Configuration }
  | { readonly type: "handOver"; readonly to: NodeId };

/** The wanted state of a shard's group. */
export interface Aim {
  /** The wanted nodes; empty if unknown. */
  readonly placed: readonly NodeId[];
  /** Members to remove even at the cost of the majority. */
  readonly forced: readonly NodeId[];
}

/** The next step of `self`, which leads the shard; null if none is needed or possible now. */
export function nextStep(
  self: NodeId,
  configuration: Configuration,
  { placed, forced }: Aim,
  standingOf: (id: NodeId) => Standing,
): Step | null {
  const { voters, learners } = configuration;
  const isHeard = (id: NodeId): boolean => id === self || standingOf(id).isHeard;
  const hasQuorum = (of: readonly NodeId[]): boolean => of.filter(isHeard).length * 2 > of.length;
  if (placed.length === 0) return null;

  const stray = learners.find((id) => !placed.includes(id));
  if (stray !== undefined) return configure(voters, without(learners, stray));
  const outcast = voters.find((id) => id !== self && forced.includes(id) && voters.length > 1);
  if (outcast !== undefined) return configure(without(voters, outcast), learners);

  const missing = placed.find((id) => !voters.includes(id) && !learners.includes(id) && isHeard(id));
  if (missing !== undefined) return configure(voters, [...learners, missing]);

  const leftOver = voters.filter((id) => id !== self && !placed.includes(id));
  const dead = leftOver.find((id) => !isHeard(id) && hasQuorum(without(voters, id)));
  const ready = learners.find((id) => isHeard(id) && standingOf(id).hasCaughtUp && hasQuorum([...voters, id]));
  const isSurplus = voters.length > placed.length;
  const spare = dead ?? leftOver.find((id) => hasQuorum(without(voters, id)));
  if (isSurplus && spare !== undefined) return configure(without(voters, spare), learners);
  if (ready !== undefined) return configure([...voters, ready], without(learners, ready));

  if (!isSurplus || placed.includes(self)) return null;
  const successor = voters.find((id) => placed.includes(id) && isHeard(id) && standingOf(id).hasCaughtUp);
  return successor === undefined ? null : { type: "handOver", to: successor };
}

function configure(voters: readonly NodeId[], learners: readonly NodeId[]): Step {
  return { type: "configure", configuration: { voters, learners } };
}

function without(ids: readonly NodeId[], gone: NodeId): NodeId[] {
  return ids.filter((id) => id !== gone);
}
