/**
 * Distributes leaders over the nodes, because a leader does more work than a follower and fails with its node. Any
 * thread.
 */
import type { NodeId } from "../../core/ids.ts";

/** Interval between two checks. Reports of others are one or two seconds old, so more frequent checks are useless. */
export const BALANCE_MS = 5_000;

/** A node that could lead, and how many shards it leads now. */
export interface Standing {
  readonly node: NodeId;
  readonly leading: number;
}

/** A shard that a node leads, and the voters that may take it over. */
export interface Led {
  readonly shard: number;
  readonly voters: readonly NodeId[];
}

/**
 * Selects the shard that a node should hand over, and the new leader: the voter of any of its shards that leads least,
 * if that makes the two more equal; otherwise null. A difference of one stays, so leaders come to rest.
 */
export function nextHandOver(
  led: readonly Led[],
  others: readonly Standing[],
): { readonly shard: number; readonly to: NodeId } | null {
  const byLoad = [...others].sort((a, b) => a.leading - b.leading || a.node - b.node);
  for (const { node, leading } of byLoad) {
    if (led.length - leading < 2) return null;
    const ledWithIt = led.findLast(({ voters }) => voters.includes(node));
    if (ledWithIt !== undefined) return { shard: ledWithIt.shard, to: node };
  }
  return null;
}
