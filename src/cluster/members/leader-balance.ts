/**
 * Distributes leaders over the nodes with the highest `leaderPriority`, because a leader does more work than a follower
 * and fails with its node. Elections ignore the priority: the winner hands over afterwards. Any thread.
 */
import type { NodeId } from "../../core/ids.ts";

/** Interval between two checks. Reports of others are one or two seconds old, so more frequent checks are useless. */
export const BALANCE_MS = 5_000;

/** A node that could lead, and how many shards it leads now. */
export interface Standing {
  readonly node: NodeId;
  readonly priority: number;
  readonly leading: number;
}

/** A shard that a node leads, and the voters that may take it over. */
export interface Led {
  readonly shard: number;
  readonly voters: readonly NodeId[];
}

export interface HandOver {
  readonly shard: number;
  readonly to: NodeId;
}

/** The shards that a node with this priority should hand over now. */
export function nextHandOvers(priority: number, led: readonly Led[], others: readonly Standing[]): readonly HandOver[] {
  const preferred = others.filter((other) => other.priority > priority);
  const equals = others.filter((other) => other.priority === priority);
  const handOvers = toPreferred(led, preferred);
  return handOvers.length > 0 ? handOvers : toEqual(led, equals);
}

/** Every shard goes to the best of these nodes that votes in it. */
function toPreferred(led: readonly Led[], preferred: readonly Standing[]): readonly HandOver[] {
  const standings = preferred.map((standing) => ({ ...standing }));
  return led.flatMap(({ shard, voters }) => {
    const best = standings.sort(bestFirst).find(({ node }) => voters.includes(node));
    if (best === undefined) return [];
    best.leading += 1;
    return { shard, to: best.node };
  });
}

/**
 * One shard goes to the voter that leads least, if that makes the two more equal. A difference of one stays, so leaders
 * come to rest.
 */
function toEqual(led: readonly Led[], equals: readonly Standing[]): readonly HandOver[] {
  for (const { node, leading } of equals.toSorted(bestFirst)) {
    if (led.length - leading < 2) break;
    const ledWithIt = led.findLast(({ voters }) => voters.includes(node));
    if (ledWithIt !== undefined) return [{ shard: ledWithIt.shard, to: node }];
  }
  return [];
}

function bestFirst(a: Standing, b: Standing): number {
  return b.priority - a.priority || a.leading - b.leading || a.node - b.node;
}
