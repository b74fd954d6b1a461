/**
 * Runs a query to its end. Its first plan races with its competitors (plan/competitors.ts), and one rule decides who
 * goes next: the plan that has wasted least (matches.ts), until it is somewhat beyond the next one. So a plan that
 * wastes nothing runs alone, and four plans together read at most five times as much as the best of them would, plus
 * 500.
 *
 * The race does no I/O. It yields rounds of steps, which first-steps.ts takes on the thread of the shards, and
 * ports/queries.ts from a node. Any thread.
 */
import { assert } from "../../../core/assert.ts";
import { bytesOfString } from "../../../core/bytes/bytes.ts";
import { murmur3 } from "../../../core/bytes/murmur3.ts";
import { EnvelopeError, type ErrorCode } from "../../../core/errors.ts";
import type { IndexDefinition } from "../../../indexing/definition.ts";
import { isUnready, type Unready } from "../../../indexing/index-reads.ts";
import type { QueryAnswer, Rounds, ShardStep } from "../../../indexing/query-types.ts";
import { type Cursors, cursorsOf } from "../language/cursors.ts";
import type { Query } from "../language/query.ts";
import type { PlannedQuery } from "../plan/planner.ts";
import { type Plan, signatureOfSource } from "../plan/sources.ts";
import type { Page } from "./gathered.ts";
import { runSource } from "./source-run.ts";

/** The waste of the first plan before any other begins. Most pages are full by then. */
const HEAD_START = 192;
/** A plan runs until it is beyond the next one by so much, or by this share of that one's waste. */
const [LEAD_MIN, LEAD_SHARE] = [64, 1 / 4];
/** The `wasteMax` of a plan that runs alone. */
const ANY_WASTE = 2 ** 30;
/** A competitor may meet a value or a file that the first plan never reads. Such an error ends only the competitor. */
const ERRORS_OF_PLAN: readonly ErrorCode[] = ["TOO_LARGE", "CORRUPTION"];

export interface Round {
  readonly plan: Plan;
  readonly steps: readonly ShardStep[];
  /** For each step. */
  readonly wasteMax: number;
  /** The plans that have begun. Each keeps a page, and together they keep so many bytes of posting lists and groups. */
  readonly runCount: number;
  readonly listedBytes: number;
}

/** The answers to the steps of a round, or the error of one. */
export type Reply = readonly (QueryAnswer | Unready)[] | EnvelopeError;

export type Race = Generator<Round, Answered | Unusable, Reply>;

export interface Answered extends Cursors {
  /** Its hits are in the order of the query. */
  readonly page: Page;
  /** Null if the keys were scanned. */
  readonly index: string | null;
  /** The values that all plans have read. */
  readonly examined: number;
}

/** The first index that a shard could not use. */
export interface Unusable extends Unready {
  readonly definition: IndexDefinition;
}

interface Runner {
  readonly plan: Plan;
  readonly rounds: Rounds<Page>;
  /** Its next steps, or its page; null until it has begun. */
  next: IteratorResult<readonly ShardStep[], Page> | null;
  wastedCount: number;
}

/** What all plans of a query have read and keep. */
interface Spent {
  examined: number;
  runCount: number;
  listedBytes: number;
  hasRepeats: boolean;
}

/** The `wasteMax` of the first round, for all its steps together. */
export function firstWasteMax(hasCompetitors: boolean): number {
  return hasCompetitors ? leadOver(HEAD_START) : ANY_WASTE;
}

/** Races with the same fingerprint ask for the same steps, as long as they get the same answers. */
export function fingerprintOf({ query, plans, competitorsOf }: PlannedQuery): number {
  const sources = [...plans, ...competitorsOf(plans[0]!)].map(({ source }) => source);
  const bytes = bytesOfString(
    JSON.stringify([query.scope, query.after, query.until, { ...query.wanted, wholeBytesMax: 0 }, sources]),
  );
  return murmur3(bytes, 0, bytes.length, 0) >>> 0;
}

/** Gives the page of the plan that finishes first, unless no plan is usable. Throws the errors of a query. */
export function* race({ query, plans, competitorsOf }: PlannedQuery, shards: readonly number[]): Race {
  const spent = { examined: 0, runCount: 0, listedBytes: 0, hasRepeats: false };
  let unusable: Unusable | undefined;
  for (const plan of plans) {
    const outcome = yield* heat([plan, ...competitorsOf(plan)], query, shards, spent);
    if (!isUnready(outcome)) return outcome;
    unusable ??= outcome;
  }
  assert(unusable !== undefined, "a query has a plan");
  return unusable;
}

/** The race of one first plan. It ends early if a shard cannot use that plan's index. */
function* heat(plans: readonly Plan[], query: Query, shards: readonly number[], spent: Spent): Race {
  let runners = plans.map((plan, at): Runner => {
    return { plan, rounds: runSource(plan.source, shards, query), next: null, wastedCount: at === 0 ? 0 : HEAD_START };
  });
  for (;;) {
    const racing = runners.filter(({ plan }) => !plan.standsBy || spent.hasRepeats);
    const [runner, other] = racing.sort((a, b) => a.wastedCount - b.wastedCount) as [Runner, Runner?];
    const { plan } = runner;
    if (runner.next === null) spent.runCount += 1;
    runner.next ??= runner.rounds.next([]);
    if (!runner.next.done) {
      const steps = runner.next.value;
      // Repeats may begin in any step. So a plan at most doubles its waste while the others stand by.
      const alone = Math.max(firstWasteMax(runners.length > 1), runner.wastedCount);
      const allowed = other === undefined ? alone : leadOver(other.wastedCount) - runner.wastedCount;
      const { runCount } = spent;
      const listedBytes = runners.reduce((sum, one) => sum + groupBytesOf(one), spent.listedBytes);
      const reply = yield { plan, steps, wasteMax: Math.ceil(allowed / steps.length), runCount, listedBytes };
      const failure = reply instanceof EnvelopeError ? reply : take(runner, reply, spent);
      const isFirst = plan === plans[0];
      if (failure instanceof EnvelopeError) {
        if (isFirst || !ERRORS_OF_PLAN.includes(failure.code)) throw failure;
      } else if (failure !== undefined && isFirst) return { ...failure, definition: plan.index! };
      if (failure !== undefined) runners = runners.filter((one) => one !== runner);
    }
    if (runner.next.done) return answered(runner.next.value, plan, query, spent);
  }
}

/** If a shard cannot use the index, it returns that answer, and the runner does not advance. */
function take(runner: Runner, answers: readonly (QueryAnswer | Unready)[], spent: Spent): Unready | undefined {
  assert(runner.next?.done === false && answers.length === runner.next.value.length, "each step has one answer");
  for (const answer of answers) {
    if (isUnready(answer)) continue;
    runner.wastedCount += answer.wastedCount;
    spent.examined += answer.examinedCount;
    spent.hasRepeats ||= answer.hasRepeats === true;
    spent.listedBytes += answer.listed?.length ?? 0;
  }
  const unready = answers.find(isUnready);
  if (unready === undefined) runner.next = runner.rounds.next(answers as readonly QueryAnswer[]);
  return unready;
}

function groupBytesOf({ next }: Runner): number {
  return next?.done === false ? (next.value[0]?.groupBytes ?? 0) : 0;
}

function leadOver(wastedCount: number): number {
  return wastedCount + Math.max(LEAD_MIN, LEAD_SHARE * wastedCount);
}

function answered(page: Page, { source, index }: Plan, { scope }: Query, { examined }: Spent): Answered {
  const { hits, after, hasMore } = page;
  const ends = { after, first: hits[0]?.position, last: hasMore ? hits.at(-1)!.position : null };
  return {
    page: scope.isBackward ? { ...page, hits: hits.toReversed() } : page,
    ...cursorsOf(scope, ends, () => signatureOfSource(source, scope)),
    index: index?.name ?? null,
    examined,
  };
}
