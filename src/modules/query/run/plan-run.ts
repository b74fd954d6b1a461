/**
 * One plan of a query that is under way. A driver takes its rounds of steps, and hands the answers back. There are two
 * drivers: first-steps.ts reads shards on its own thread, and plan-race.ts waits for their answers. Any thread.
 */
import { assert } from "../../../core/assert.ts";
import { isUnready, type Unready } from "../../../indexing/index-reads.ts";
import type { QueryAnswer } from "../../../indexing/query-types.ts";
import { cursorsOf } from "../language/cursors.ts";
import type { Page, ShardStep } from "./page-types.ts";
import { type IndexPlan, type Query, RACE_VISITS_FIRST } from "../plan/planner.ts";
import { runQuery } from "./source-run.ts";

/** The end of a run. */
export interface Answered {
  /** Its hits are in the order of the query. */
  readonly page: Page;
  /** The option `after` of the next page; null if this is the last. */
  readonly cursor: string | null;
  /** The option `before` of the previous page; null if this is the first. */
  readonly previous: string | null;
  /** Null if the keys were scanned. */
  readonly index: string | null;
  /** The values that all runs of the query have read. */
  readonly examined: number;
}

/** Bounds the first steps of each plan, besides the node's own bound. Rivals begin with short steps. */
export function firstVisitsMax({ rival }: Query): number {
  return rival ? RACE_VISITS_FIRST : Number.POSITIVE_INFINITY;
}

export class PlanRun {
  readonly planned: IndexPlan;
  /** The values that its steps have read, and those among them that were of no use. */
  examinedCount = 0;
  rejectedCount = 0;
  /** The bytes of the lists that it has got. */
  listedBytes = 0;
  readonly #rounds: ReturnType<typeof runQuery>;
  #next: IteratorResult<readonly ShardStep[], Page>;

  constructor(planned: IndexPlan, shards: readonly number[], query: Query) {
    this.planned = planned;
    this.#rounds = runQuery(planned.plan, shards, query);
    this.#next = this.#rounds.next([]);
  }

  get isDone(): boolean {
    return this.#next.done === true;
  }

  /** The steps of the next round. */
  get steps(): readonly ShardStep[] {
    assert(this.#next.done !== true, "a run that is done takes no step");
    return this.#next.value;
  }

  /** Whether a step has ended in the middle of a walk, which the next round continues. */
  get isMidway(): boolean {
    return this.steps.some(({ step }) => step.from !== null);
  }

  /** Takes the answers to `steps`. If a shard cannot use the index, it returns that answer and does not advance. */
  take(answers: readonly (QueryAnswer | Unready)[]): Unready | undefined {
    assert(answers.length === this.steps.length, "each step of a round has one answer");
    for (const answer of answers) {
      if (isUnready(answer)) continue;
      const { examinedCount = 0, matchCount, listed } = answer;
      this.listedBytes += listed?.length ?? 0;
      this.examinedCount += examinedCount;
      // A count may have matches whose values it has not read.
      this.rejectedCount += Math.max(0, examinedCount - matchCount);
    }
    const unready = answers.find(isUnready);
    if (unready === undefined) this.#next = this.#rounds.next(answers as readonly QueryAnswer[]);
    return unready;
  }

  /** `examined` includes the values that other runs of the query have read. */
  result(examined: number): Answered {
    assert(this.#next.done === true, "only a run that is done has a page");
    const { plan, index } = this.planned;
    const page = this.#next.value;
    const { hits, after, hasMore } = page;
    const cursors = cursorsOf(plan, { after, first: hits[0]?.position, last: hasMore ? hits.at(-1)!.position : null });
    return {
      page: plan.isBackward ? { ...page, hits: hits.toReversed() } : page,
      ...cursors,
      index: index?.name ?? null,
      examined,
    };
  }
}
