/** What a node has concluded about another member and its link to it. Later releases may add values. */

/** cluster/peers/link-watch.ts defines these. */
export type LinkState = "sound" | "doubted" | "impaired" | "cut" | "breaking" | "clogged";

/** The reason why a member is handed no shard (cluster/members/leader-choice.ts). */
export type Handicap = "restart" | "late" | "links";

export interface LinkVerdict {
  readonly link: LinkState;
  /** The member's restarts since it last ran steadily, and the time since the first of them. Absent without any. */
  readonly restarts?: { readonly count: number; readonly withinMs: number };
}

/** Fewer restarts in a row may be the work of an operator. */
export const REPEATED_RESTARTS_MIN = 3;

export const RESTARTS_ADVICE =
  "Unless you restart it yourself, read the end of its log, and check whether the system kills it for lack of memory.";
