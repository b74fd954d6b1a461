/**
 * Drives a query to its end, on a thread that has to wait for the shards. It continues from the steps that
 * first-steps.ts has taken.
 *
 * The best plan and its rival take one round of steps in turn. If some shard cannot use their indexes, the other plans
 * follow one after the other. Entries of the type `words` make a count read a text once for each of its words that
 * match. If that happens often, a walk over the keys joins the race. Any thread.
 */
import type { Waiting } from "../../../core/waiting.ts";
import type { IndexDefinition } from "../../../indexing/definition.ts";
import { isUnready, type Progress, type Unready } from "../../../indexing/index-reads.ts";
import type { QueryAnswer } from "../../../indexing/query-types.ts";
import { type Answered, firstVisitsMax, PlanRun } from "./plan-run.ts";
import type { IndexPlan, Query } from "./planner.ts";

/** A count also tries the keys when it has read values again this often for each match, and at least the minimum. */
const REPEATS_PER_MATCH_MAX = 3;
const REPEATS_MIN = 256;

export interface AskedShards {
  readonly shards: readonly number[];
  /** Answers the steps of the run in their order. Each of the `runCount` runs of the query keeps a page. */
  read(run: PlanRun, visitsMax: number, runCount: number): Waiting<readonly (QueryAnswer | Unready)[]>;
}

/** The first index that a shard could not use. */
export interface Unusable extends Unready {
  readonly definition: IndexDefinition;
}

interface Racer {
  readonly run: PlanRun;
  /** The answers to the next rounds, if they are known already. */
  readonly given: Progress["rounds"][number][];
  /** Bounds the next step. */
  visitsMax: number;
  /** Above 0, the run has read too many values again. */
  excessRepeats: number;
}

/** Gives the page of the plan that finishes first, unless no plan is usable. Throws like `read`. */
export function* racePlans(query: Query, asked: AskedShards, progress?: Progress): Waiting<Answered | Unusable> {
  const { plans, rival } = query;
  let { recount } = query;
  const begin = (planned: IndexPlan, rounds: Progress["rounds"] = []): Racer => ({
    run: new PlanRun(planned, asked.shards, query),
    given: [...rounds],
    visitsMax: firstVisitsMax(query),
    excessRepeats: -REPEATS_MIN,
  });
  const taken = progress && plans.find(({ plan }) => plan.number === progress.plan.number);
  const best = taken ?? plans[0]!;
  const spare = plans.filter((one) => one !== rival && one !== best);
  const racers = [taken ? begin({ ...taken, plan: progress.plan }, progress.rounds) : begin(best)];
  if (rival !== undefined && rival !== best) racers.push(begin(rival));
  let unusable: Unusable | null = null;
  for (let racer = racers.shift(); racer !== undefined; racer = racers.shift()) {
    const { run } = racer;
    const unready = run.isDone ? undefined : yield* advance(racer, asked, racers.length + 1);
    if (run.isDone) return run.result();
    if (unready === undefined) racers.push(racer);
    else unusable ??= { ...unready, definition: run.planned.index! };
    if (recount !== undefined && racer.excessRepeats > 0) {
      racers.unshift(begin(recount()));
      recount = undefined;
    }
    if (racers.length === 0 && spare.length > 0) racers.push(begin(spare.shift()!));
  }
  return unusable!;
}

/** Takes the next round of steps. */
function* advance(racer: Racer, asked: AskedShards, runCount: number): Waiting<Unready | undefined> {
  const answers = racer.given.shift() ?? (yield* asked.read(racer.run, racer.visitsMax, runCount));
  racer.visitsMax *= 2;
  for (const answer of answers) {
    if (isUnready(answer)) continue;
    racer.excessRepeats += (answer.repeatCount ?? 0) - REPEATS_PER_MATCH_MAX * answer.matchCount;
  }
  return racer.run.take(answers);
}
