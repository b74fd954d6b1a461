/** What the run of a query gets and gives (query-run.ts). Any thread. */
import type { Aggregate, Group, Hit, Plan, QueryAnswer, QueryStep } from "../../../indexing/query-types.ts";
import type { Stage } from "../plan/nulls-last.ts";
import type { Totals } from "../totals/totals.ts";

export interface PageRequest {
  /** The page begins after this position, in the direction of the plan. */
  readonly after: string | null;
  /** The page begins after so many further hits. */
  readonly offset: number;
  /** With 0 the query only counts. */
  readonly limit: number;
  readonly keysOnly: boolean;
  /**
   * Set if the query has an offset. The next numbered page would skip the rest of a short one, so the page may have so
   * many bytes, and is refused if it needs more.
   */
  readonly wholeBytesMax?: number | undefined;
  readonly aggregate?: Aggregate | undefined;
}

export interface Page {
  /** In the direction of the plan. */
  readonly hits: readonly Hit[];
  readonly hasMore: boolean;
  /** The position after which the page begins, beyond its offset; null on the first page. */
  readonly after: string | null;
  readonly covered: readonly Covered[];
  /** The number of all matches, if the query only counts. */
  readonly matchCount: number;
  /** Present if the plan has a grouping. */
  readonly groups: readonly Group[] | undefined;
  /** Present if the request has an aggregate. */
  readonly totals: Totals | undefined;
}

/** The page depends on the documents of a plan between these of its positions. Null is no bound. */
export interface Covered {
  readonly plan: Plan;
  readonly after: string | null;
  /** The first hit after the page. */
  readonly before: string | null;
  readonly lacking: Stage["lacking"];
}

export interface ShardStep {
  readonly shard: number;
  readonly step: Omit<QueryStep, "visitsMax">;
}

/** Yields the steps that it needs next, in the order of their shards, and gets their answers. */
export type Rounds<Result> = Generator<readonly ShardStep[], Result, readonly QueryAnswer[]>;
