/** The plan of a growth, and the progress of moves. Any thread, and the portable client. */

/** Where a move takes a bucket. `spread` and `slots` use all shards. */
export type MoveTarget =
  | { readonly kind: "shard"; readonly shard: number }
  | { readonly kind: "spread" }
  | { readonly kind: "slots" };

export interface GrowthOptions {
  /**
   * Permits moves that end a history, stored changes or the archive of the log. They begin anew afterwards. Without it,
   * a growth leaves the buckets with a history or stored changes where they are.
   */
  readonly forgetPast?: boolean | undefined;
}

export interface GrowthPlan {
  /** The number of shards that buckets can use now, and afterwards. */
  readonly shardCount: number;
  readonly wantedCount: number;
  /** The spread buckets that are moved over all shards, in this order. The counts are estimates. */
  readonly widened: readonly { readonly bucket: string; readonly width: number; readonly keyCount: number }[];
  /** The other buckets. They keep working where they are. */
  readonly left: readonly LeftBucket[];
}

export interface LeftBucket {
  readonly bucket: string;
  /** An estimate. */
  readonly keyCount: number;
  /** A clause that names the bucket. */
  readonly reason: string;
  /** The move that puts the bucket to use on the new shards; null if it cannot move. */
  readonly move: MoveTarget | null;
  /** Set if that move would end the bucket's history or stored changes, and so needs `forgetPast`. */
  readonly needsForgetPast?: true;
}

export interface GrowthProgress {
  /** The number of shards that buckets can use. */
  readonly shardCount: number;
  /** The count that `cluster shards` has asked for; null if no growth is under way. */
  readonly wantedCount: number | null;
  /** The move that is under way. */
  readonly move: MoveProgress | null;
  /** The buckets whose moves follow. */
  readonly queued: readonly string[];
  /** What keeps the work from advancing at present, such as a member that is down. */
  readonly obstacle: string | null;
  /** For how long the work has not advanced. It is absent until that is unusually long. */
  readonly stalledMs?: number;
  /** The estimated time until all work is done; null while no rate is known. */
  readonly msLeft: number | null;
  /** The tickets of the growth and the moves that have not ended. That of the growth is the first. */
  readonly openTickets: readonly number[];
  /** The latest ones that have ended, oldest first. */
  readonly outcomes: readonly GrowthOutcome[];
}

export interface MoveProgress {
  readonly bucket: string;
  /** `copying` is the first round, and `catching up` are the later ones. Writes wait while it is `switching`. */
  readonly phase: "copying" | "catching up" | "switching";
  readonly round: number;
  readonly keysCopied: number;
  /** An estimate. */
  readonly keysExpected: number;
}

export interface GrowthOutcome {
  readonly ticket: number;
  /** Null for a growth. */
  readonly bucket: string | null;
  /** Why the work was cancelled or is incomplete; null if it is done. */
  readonly failure: string | null;
}

/** How the work with this ticket has ended. It is `unknown` if later outcomes have displaced its own. */
export function outcomeIn(
  { outcomes, openTickets }: GrowthProgress,
  ticket: number,
): GrowthOutcome | "open" | "unknown" {
  return outcomes.find((one) => one.ticket === ticket) ?? (openTickets.includes(ticket) ? "open" : "unknown");
}
