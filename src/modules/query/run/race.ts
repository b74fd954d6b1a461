/**
 * Drives a query to its end, on a thread that has to wait for the shards. It continues from the steps that
 * first-steps.ts has taken.
 *
 * The best plan and its rival take one round of steps in turn. If some shard cannot use their indexes, the other plans
 * follow one after the other.
 *
 * The late rivals of a plan join when its first step has not filled the page. They can save only the values that this
 * plan reads and rejects, so together they may read as many, and one more round each. Any thread.
 */
import { EnvelopeError, type ErrorCode } from "../../../core/errors.ts";
import { catching, type Waiting } from "../../../core/waiting.ts";
import type { IndexDefinition } from "../../../indexing/definition.ts";
import type { Progress, Unready } from "../../../indexing/index-reads.ts";
import type { QueryAnswer } from "../../../indexing/query-types.ts";
import { type Answered, firstVisitsMax, PlanRun } from "./plan-run.ts";
import { type IndexPlan, type Query, RACE_VISITS_FIRST } from "../plan/planner.ts";

/** A late rival may meet a value or a file that the best plan never reads. Such an error ends only the rival. */
const ERRORS_OF_PLAN: readonly ErrorCode[] = ["TOO_LARGE", "CORRUPTION"];

export interface AskedShards {
  readonly shards: readonly number[];
  /** Answers the steps of the run in their order. Each of the query's `runs` keeps a page and its lists. */
  read(run: PlanRun, visitsMax: number, runs: readonly PlanRun[]): Waiting<readonly (QueryAnswer | Unready)[]>;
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
  /** They end with this racer. Null until a step of it has ended in the middle of a walk. */
  lateRivals: readonly Racer[] | null;
}

/** Gives the page of the plan that finishes first, unless no plan is usable. Throws like `read`. */
export function racePlans(query: Query, asked: AskedShards, progress?: Progress): Waiting<Answered | Unusable> {
  return new Race(query, asked).run(progress);
}

class Race {
  readonly #query: Query;
  readonly #asked: AskedShards;
  /** Every run that has begun. Each may keep a page. */
  readonly #runs: PlanRun[] = [];

  constructor(query: Query, asked: AskedShards) {
    this.#query = query;
    this.#asked = asked;
  }

  *run(progress: Progress | undefined): Waiting<Answered | Unusable> {
    const { plans, rival } = this.#query;
    const taken = progress && plans.find(({ plan }) => plan.number === progress.plan.number);
    const best = taken ?? plans[0]!;
    const spare = plans.filter((one) => one !== rival && one !== best);
    const racers = [taken ? this.#begin({ ...taken, plan: progress.plan }, progress.rounds) : this.#begin(best)];
    if (rival !== undefined && rival !== best) racers.push(this.#begin(rival));
    let unusable: Unusable | null = null;
    for (let racer = racers.shift(); racer !== undefined; racer = racers.shift()) {
      const { run } = racer;
      const unready = run.isDone ? undefined : yield* this.#advance(racer);
      const winner = run.isDone ? run : unready === undefined ? yield* this.#advanceLateRivals(racer) : null;
      if (winner !== null) return winner.result(this.#runs.reduce((sum, one) => sum + one.examinedCount, 0));
      if (unready === undefined) racers.push(racer);
      else unusable ??= { ...unready, definition: run.planned.index! };
      if (racers.length === 0 && spare.length > 0) racers.push(this.#begin(spare.shift()!));
    }
    return unusable!;
  }

  #begin(planned: IndexPlan, rounds: Progress["rounds"] = [], visitsMax = firstVisitsMax(this.#query)): Racer {
    const run = new PlanRun(planned, this.#asked.shards, this.#query);
    this.#runs.push(run);
    return { run, given: [...rounds], visitsMax, lateRivals: null };
  }

  /** Takes the next round of steps. */
  *#advance(racer: Racer): Waiting<Unready | undefined> {
    const answers = racer.given.shift() ?? (yield* this.#asked.read(racer.run, racer.visitsMax, this.#runs));
    racer.visitsMax *= 2;
    return racer.run.take(answers);
  }

  /** Gives a round to each late rival that has not used up its share. Returns the run of one that has finished. */
  *#advanceLateRivals(best: Racer): Waiting<PlanRun | null> {
    const { run } = best;
    if (best.lateRivals === null && (run.rejectedCount === 0 || !run.isMidway)) return null;
    best.lateRivals ??= this.#query
      .lateRivalsOf(run.planned.plan)
      .map((one) => this.#begin(one, [], RACE_VISITS_FIRST));
    for (const rival of best.lateRivals) {
      if (rival.run.examinedCount * best.lateRivals.length >= run.rejectedCount) continue;
      const failure = yield* catching(this.#advance(rival));
      if (failure instanceof EnvelopeError && !ERRORS_OF_PLAN.includes(failure.code)) throw failure;
      if (failure !== undefined) best.lateRivals = best.lateRivals.filter((one) => one !== rival);
      else if (rival.run.isDone) return rival.run;
    }
    return null;
  }
}
