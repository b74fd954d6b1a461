/** Queries of documents, for all ports. A user finds only the keys that the user may read. Main thread only. */

import { type BucketRef, layoutOf } from "../../../cluster/api/request.ts";
import { caught, EnvelopeError } from "../../../core/errors.ts";
import { shardsOf } from "../../../core/token-table.ts";
import { awaited, runCatching, type Waiting } from "../../../core/waiting.ts";
import { isUnready, type Progress } from "../../../indexing/index-reads.ts";
import type { Aggregate } from "../../../indexing/query-types.ts";
import { jsonOfValue } from "../../../indexing/value-format.ts";
import { Right } from "../../../record/system/access-format.ts";
import type { Task } from "../../../server/admin/actor.ts";
import type { Found } from "../../../wire/found-format.ts";
import { NodeIndexes } from "../node.ts";
import { PAGE_BYTES_MAX } from "../run/gathered.ts";
import { type AskedShards, racePlans } from "../run/race.ts";
import type { Answered } from "../run/plan-run.ts";
import { explanationOf } from "../plan/plan-text.ts";
import { planQuery, type Query } from "../plan/planner.ts";
import { sentOptions } from "../language/sent-options.ts";
import { type Begun, relayPage, type SentQuery } from "./relayed-page.ts";
import { lookUp, performing, type Requester, readShards, unreadyError, withDefinitions } from "./shard-reads.ts";

export type { SentQuery };

/** The writes of a transaction take part in its queries like a last shard with this number. */
const OWN_WRITES = -1;

export interface Counted {
  readonly count: number;
  readonly index: string | null;
}

export interface Grouped {
  /** In the order of their values, which are JSON. */
  readonly groups: readonly { readonly value: string; readonly count: number }[];
  readonly index: string | null;
}

/** One page. modules/query/plan/planner.ts checks the options. If `sent` is given, its options are used. */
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
    const { page, cursor, previous, index, examined } = yield* answer(requester, bucket, options, {
      counts: false,
      begun,
    });
    const indexes = requester.actor.coordinator.partOf(NodeIndexes);
    return indexes.inOwnTime({ type: "found", entries: page.hits, cursor, index, examined, previous });
  });
}

/** Counts the documents that `find` would give on all its pages. */
export function countFound(requester: Requester, options: unknown): Waiting<Counted> {
  return performing(requester, readingTask(requester, "find|count"), function* (bucket) {
    const { page, index } = yield* answer(requester, bucket, options, { counts: true });
    return { count: page.matchCount, index };
  });
}

/** Counts the same documents by the values that they have in a field. */
export function countFoundBy(requester: Requester, field: string, options: object): Waiting<Grouped> {
  return performing(requester, readingTask(requester, "find|count"), function* (bucket) {
    const { page, index } = yield* answer(requester, bucket, { ...options, after: null }, { counts: true, by: field });
    const sorted = page.groups!.toSorted(([one], [other]) => (one < other ? -1 : 1));
    return { groups: sorted.map(([value, count]) => ({ value: jsonOfValue(value), count })), index };
  });
}

/** The plans of a page as text. It reads no shard of the bucket. */
export function explain(requester: Requester, options: unknown): Waiting<string> {
  return performing(requester, readingTask(requester, "find|explain"), function* (bucket) {
    yield* lookUp(requester, bucket, true);
    const readable = requester.actor.principal.readablePrefixes(bucket.name);
    return explanationOf(planQuery(bucket.indexes, options, { readable }));
  });
}

/** Needs the right to read some keys of the bucket. */
export function readingTask({ bucket }: Requester, command: string): Task {
  const permits: Task["permits"] = (principal) => principal.readablePrefixes(bucket).length > 0;
  return { command, permits, rights: Right.read, isAct: false };
}

interface Question {
  readonly counts: boolean;
  readonly by?: string;
  readonly begun?: Begun | undefined;
  /** Makes the aggregate of a count, whose fields depend on the bucket's present definitions. */
  readonly aggregateOf?: () => Aggregate;
}

export function answer(
  requester: Requester,
  bucket: BucketRef,
  options: unknown,
  question: Question,
): Waiting<Answered> {
  const { counts, by, aggregateOf } = question;
  let { begun } = question;
  const readable = requester.actor.principal.readablePrefixes(bucket.name);
  const wanted = counts ? [] : requester.hashFields;
  const plan = (): Query => {
    const terms = { readable, wanted, countBy: by, isCount: counts, replyBytesMax: requester.replyBytesMax };
    const query = planQuery(bucket.indexes, options, terms);
    return counts ? { ...query, limit: 0, aggregate: aggregateOf?.() } : query;
  };
  return withDefinitions(requester, bucket, plan, (query) => {
    const progress = begun?.bucketId === bucket.id && begun.layout === layoutOf(bucket) ? begun : undefined;
    // A repeated run has to see the present.
    begun = undefined;
    return runPlans(requester, bucket, query, progress);
  });
}

/** Returns an error if no plan is usable. */
function* runPlans(
  requester: Requester,
  bucket: BucketRef,
  query: Query,
  progress: Progress | undefined,
): Waiting<Answered | EnvelopeError> {
  const { within } = requester;
  const outcome = yield* racePlans(query, askedShards(requester, bucket, query), progress);
  if (isUnready(outcome)) return unreadyError(outcome.definition, outcome);
  for (const covered of outcome.page.covered) within?.cover(covered);
  return outcome;
}

function askedShards(requester: Requester, bucket: BucketRef, query: Query): AskedShards {
  const { within } = requester;
  const pageBytes = query.wholeBytesMax ?? PAGE_BYTES_MAX;
  return {
    shards: within === undefined ? shardsOf(bucket) : [...shardsOf(bucket), OWN_WRITES],
    *read({ planned, steps }, visitsMax, runs) {
      const past = within?.pastOf(planned.plan);
      const stored = within === undefined ? steps : steps.filter(({ shard }) => shard !== OWN_WRITES);
      const queries = stored.map(({ shard, step }) => ({
        shard,
        query: (bound: number) =>
          ({
            kind: "query",
            step: { ...step, visitsMax: Math.min(bound, visitsMax), past },
            takesExamined: true,
          }) as const,
      }));
      const listedBytes = runs.reduce((sum, run) => sum + run.listedBytes, 0);
      const answers = yield* readShards(requester, bucket, queries, runs.length * pageBytes, listedBytes);
      if (within === undefined) return answers;
      return [...answers, ...steps.slice(stored.length).map(({ step }) => within.ownStep(planned, step))];
    },
  };
}
