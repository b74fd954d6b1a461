/** Queries of documents, for all ports. A user finds only the keys that the user may read. Main thread only. */

import { Feature } from "../../../cluster/api/features.ts";
import { type BucketRef, layoutOf } from "../../../cluster/api/request.ts";
import { caught, EnvelopeError, invalidArgument } from "../../../core/errors.ts";
import { shardsOf } from "../../../core/token-table.ts";
import { awaited, catching, runCatching, type Waiting } from "../../../core/waiting.ts";
import { isUnready, type Progress, type StepQuery } from "../../../indexing/index-reads.ts";
import { Right } from "../../../record/system/access-format.ts";
import type { Task } from "../../../server/admin/actor.ts";
import type { Found } from "../../../wire/found-format.ts";
import { NodeIndexes } from "../node.ts";
import { type AskedPart, lonePart, plainPart } from "../language/parts.ts";
import { PAGE_BYTES_MAX, type Query } from "../language/query.ts";
import { sentOptions } from "../language/sent-options.ts";
import { explanationOf } from "../plan/plan-text.ts";
import { type PlannedQuery, planQuery } from "../plan/planner.ts";
import { type Answered, fingerprintOf, type Reply, type Round, race } from "../run/race.ts";
import { OWN_WRITES } from "../run/scan-run.ts";
import { countResult, fieldsOf, type PartResult } from "../totals/totals.ts";
import { atOneMoment, inSnapshot, type Reading } from "./one-moment.ts";
import { type Begun, relayPage, type SentQuery } from "./relayed-page.ts";
import { withTypedAdvice } from "./samples.ts";
import {
  lookUp,
  performing,
  type Requester,
  readShards,
  type ShardQuery,
  unreadyError,
  withDefinitions,
} from "./shard-reads.ts";

export type { SentQuery };

const UNFINISHED_UPGRADE =
  "the upgrade of the cluster is unfinished; until every member runs this release, totals have one part, without ranges, periods or top";

export interface Totaled {
  /** In the order of the parts. */
  readonly parts: readonly PartResult[];
  readonly index: string | null;
}

/** One page. modules/query/language/query.ts checks the options. If `sent` is given, its options are used. */
export function* find(requester: Requester, options: unknown, sent?: SentQuery): Waiting<Found> {
  if (sent === undefined) return yield* plannedPage(requester, options);
  const outcome = yield* awaited<Found | EnvelopeError>((done) => findSent(requester, sent, done));
  if (outcome instanceof EnvelopeError) throw outcome;
  return outcome;
}

/** One page of a client's query. This thread parses the options only if no shard finishes the page by itself. */
export function findSent(requester: Requester, sent: SentQuery, done: (outcome: Found | EnvelopeError) => void): void {
  relayPage(requester, sent, (first) => {
    if (first !== undefined && !("rounds" in first)) return done(first);
    const options = caught(() => sentOptions(sent.options, sent.prefixes));
    if (options instanceof EnvelopeError) done(options);
    else runCatching(plannedPage(requester, options, first), done);
  });
}

/** One page that this node plans. It continues from the steps that are `begun`. */
function plannedPage(requester: Requester, options: unknown, begun?: Begun): Waiting<Found> {
  return performing(requester, readingTask(requester, "find"), function* (bucket) {
    const { page, cursor, previous, index, examined } = yield* answer(requester, bucket, options, { begun });
    const indexes = requester.actor.coordinator.partOf(NodeIndexes);
    return indexes.inOwnTime({ type: "found", entries: page.hits, cursor, index, examined, previous });
  });
}

/** Counts the documents that `find` would give on all its pages. */
export function* countFound(requester: Requester, options: unknown): Waiting<{ readonly count: number }> {
  const { parts } = yield* totalsOf(requester, [plainPart("count", null, null)], options);
  return { count: Number(parts[0]!.results[0]) };
}

/** Totals over the same documents. It continues from the steps that are `begun`. Only plain counts take a cursor. */
export function totalsOf(
  requester: Requester,
  parts: readonly AskedPart[],
  given: unknown,
  begun?: Begun,
): Waiting<Totaled> {
  const options = fieldsOf(parts).length === 0 ? given : { ...(given as object), after: null };
  return performing(requester, readingTask(requester, "find|count"), function* (bucket) {
    const isAgreed = requester.actor.coordinator.features.isAgreed(Feature.querySteps);
    if (!isAgreed && lonePart(parts)?.top !== null) throw invalidArgument(UNFINISHED_UPGRADE);
    return totaledOf(parts, yield* answer(requester, bucket, options, { parts, begun }));
  });
}

/** Throws TOO_LARGE. */
export function totaledOf(parts: readonly AskedPart[], { page: { totals, matchCount }, index }: Answered): Totaled {
  return { parts: totals?.results(matchCount) ?? parts.map(() => countResult(matchCount)), index };
}

/** The plans of a page as text. Only a refusal reads a shard of the bucket. */
export function explain(requester: Requester, options: unknown): Waiting<string> {
  function* explanation(bucket: BucketRef): Waiting<string> {
    yield* lookUp(requester, bucket, true);
    const readable = requester.actor.principal.readablePrefixes(bucket.name);
    return explanationOf(planQuery(bucket.indexes, options, { readable }));
  }
  const task = readingTask(requester, "find|explain");
  return performing(requester, task, (bucket) => withTypedAdvice(requester, bucket, explanation(bucket)));
}

/** Needs the right to read some keys of the bucket. */
export function readingTask({ bucket }: Requester, command: string): Task {
  const permits: Task["permits"] = (principal) => principal.readablePrefixes(bucket).length > 0;
  return { command, permits, rights: Right.read, isAct: false };
}

interface Question {
  readonly parts?: readonly AskedPart[];
  readonly begun?: Begun | undefined;
}

function answer(requester: Requester, bucket: BucketRef, options: unknown, question: Question): Waiting<Answered> {
  const { actor, hashFields, replyBytesMax } = requester;
  const terms = {
    readable: actor.principal.readablePrefixes(bucket.name),
    parts: question.parts,
    hashFields,
    replyBytesMax,
    isInTransaction: requester.within !== undefined,
  };
  if (requester.snapshot !== undefined)
    return inSnapshot(
      requester,
      ({ indexes }) => planQuery(indexes, options, terms),
      (past, planned, reading) => runRace(requester, past, planned, reading, []),
    );
  let { begun } = question;
  const plan = (): PlannedQuery => planQuery(bucket.indexes, options, terms);
  const answering = withDefinitions(requester, bucket, plan, (planned) => {
    const fits = begun?.bucketId === bucket.id && begun.layout === layoutOf(bucket);
    const first = begun && { ...begun, fits: fits && begun.fingerprint === fingerprintOf(planned) };
    // A repeated run has to see the present.
    begun = undefined;
    return atOneMoment(requester, bucket, first, (reading, rounds) =>
      runRace(requester, bucket, planned, reading, rounds),
    );
  });
  return withTypedAdvice(requester, bucket, answering);
}

/** The first rounds have been answered already. Returns an error if no plan is usable. */
function* runRace(
  requester: Requester,
  bucket: BucketRef,
  planned: PlannedQuery,
  reading: Reading,
  answered: Progress["rounds"],
): Waiting<Answered | EnvelopeError> {
  const { within } = requester;
  const { query } = planned;
  const running = race(planned, within === undefined ? shardsOf(bucket) : [...shardsOf(bucket), OWN_WRITES]);
  let next = running.next([]);
  for (let at = 0; !next.done; at++)
    next = running.next(answered[at] ?? (yield* catching(readRound(requester, bucket, query, reading, next.value))));
  const outcome = next.value;
  if (isUnready(outcome)) return unreadyError(outcome.definition, outcome);
  for (const covered of outcome.page.covered) within?.cover(query, covered);
  return outcome;
}

function* readRound(
  requester: Requester,
  bucket: BucketRef,
  query: Query,
  reading: Reading,
  round: Round,
): Waiting<Reply> {
  const { within } = requester;
  const { plan, steps, wasteMax, runCount, listedBytes } = round;
  const past = within?.pastOf(query);
  const stored = within === undefined ? steps : steps.filter(({ shard }) => shard !== OWN_WRITES);
  if (reading.prepare !== undefined) yield* reading.prepare(steps);
  const queries = stored.map(
    ({ shard, step }): ShardQuery<StepQuery> => ({
      shard,
      query: (visitsMax) => reading.at({ ...step, visitsMax, wasteMax, past }, shard),
      took: (answer) => reading.took?.(shard, answer),
    }),
  );
  const pageBytes = (query.wanted.kind === "page" && query.wanted.wholeBytesMax) || PAGE_BYTES_MAX;
  const answers = yield* readShards(requester, bucket, queries, runCount * pageBytes, listedBytes);
  if (within === undefined) return answers;
  return [...answers, ...steps.slice(stored.length).map(({ step }) => within.ownStep(plan, { ...step, wasteMax }))];
}
