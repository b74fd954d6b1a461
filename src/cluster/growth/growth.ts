/**
 * What the ports can ask about growth (docs/internals/growth.md). An order is logged in the catalog and returns a
 * *ticket*. The leader of shard 0 then does the work, also after a crash. The caller checks rights. Main thread only.
 */
import type { GrowthOptions, GrowthPlan, GrowthProgress, MoveTarget } from "../../core/reports/growth-report.ts";
import type { Waiting } from "../../core/waiting.ts";

export interface Growth {
  /** Tells what `grow` would do, and throws what it would refuse. It changes nothing. */
  plan(shardCount: number, options: GrowthOptions): Waiting<GrowthPlan>;
  /** Adds shards and widens the spread buckets. A growth to the same count that is under way keeps its ticket. */
  grow(shardCount: number, options: GrowthOptions): Waiting<number>;
  /** Moves one bucket. An equal move that is under way keeps its ticket. */
  move(bucket: string, target: MoveTarget, options: GrowthOptions): Waiting<number>;
  /** Whether a short read shows that a spread bucket has no keys. The read is sent at once, ahead of later writes. */
  isSpreadAndEmpty(bucket: string): Waiting<boolean>;
  /**
   * Moves a new, empty bucket into one shard, unless its creator has asked for `spread` or the move would lose
   * anything. It waits for the move. Returns why the bucket stays spread, or null. `wasEmpty` is an earlier answer of
   * `isSpreadAndEmpty`; keys that were written since then move too.
   */
  gatherNew(bucket: string, wasEmpty: boolean): Waiting<string | null>;
  /**
   * Cancels the move of a bucket, or with null the growth. Added shards and finished moves stay, and a move that is
   * switching ends by itself. Returns false if there was nothing to cancel.
   */
  cancel(bucket: string | null): Waiting<boolean>;
  /** Waits for the end of the work with this ticket, through any failures. Returns why it has failed, or null. */
  ended(ticket: number): Waiting<string | null>;
  progress(): Waiting<GrowthProgress>;
}
