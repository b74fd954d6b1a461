/** Checks whether removing a member would cost a shard its quorum. Any thread. */
import type { NodeId } from "../../core/ids.ts";

/** A shard, as far as it is known here. */
export interface ShardView {
  readonly shard: number;
  readonly hasLeader: boolean;
  readonly voters: readonly NodeId[];
}

/**
 * The reason why removing a member would cost a shard its quorum; null if it would not. Only the remaining members
 * count, because a new one may need a long time to get the shard's data. If no other member votes, the shard moves
 * first.
 */
export function removalObjection(
  leaving: NodeId,
  shards: readonly ShardView[],
  isConnected: (id: NodeId) => boolean,
): string | null {
  for (const { shard, hasLeader, voters } of shards) {
    if (!hasLeader) return `shard ${shard} has no leader that this node knows`;
    const staying = voters.filter((id) => id !== leaving);
    if (staying.length === voters.length || staying.length === 0) continue;
    const connectedCount = staying.filter(isConnected).length;
    if (connectedCount * 2 > staying.length) continue;
    return `shard ${shard} would be left with ${connectedCount} of ${staying.length} voters connected`;
  }
  return null;
}
