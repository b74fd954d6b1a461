/** What queries and the administration of indexes share: finding the bucket, and paced reads. Main thread only. */

import { type BucketRef, inOneLayout } from "../../../cluster/api/request.ts";
import { kindRefusal, supports } from "../../../core/bucket-kinds.ts";
import { caught, EnvelopeError, invalidArgument } from "../../../core/errors.ts";
import { quoted } from "../../../core/given-options.ts";
import type { MemoryAccount } from "../../../core/memory-pool.ts";
import type { Stamp } from "../../../core/stamp.ts";
import { runAll, type Waiting } from "../../../core/waiting.ts";
import type { IndexDefinition } from "../../../indexing/definition.ts";
import type { HitFields } from "../../../indexing/hash-document.ts";
import type { IndexAnswer, IndexQuery, Unready } from "../../../indexing/index-reads.ts";
import type { QueryAnswer, QueryStep } from "../../../indexing/query-types.ts";
import type { Actor, Task } from "../../../server/admin/actor.ts";
import { onBucket } from "../../../server/admin/buckets.ts";
import { pagedKeys, untilShare } from "../../../server/scan/key-walk.ts";
import type { Found } from "../../../wire/found-format.ts";
import { NodeIndexes } from "../node.ts";
import { PAGE_BYTES_MAX, type Query } from "../language/query.ts";
import type { Plan } from "../plan/sources.ts";
import type { Covered } from "../run/gathered.ts";

/** The hits of a page pin the answers that they come from, which may be so much longer. */
const PINNED_FACTOR = 2;

export const ABANDONED = new EnvelopeError("CANCELLED", "the client has gone");
/** Another bucket of the same name may have other indexes with the same numbers. */
export const CREATED_ANEW = new EnvelopeError("UNAVAILABLE", "the bucket was created anew; it is safe to retry");

/** The requests that have read shards before. */
const BEGUN = new WeakSet<Requester>();
/** The requests whose next reads need not wait. */
const IN_TURN = new WeakSet<Requester>();

/** A client's request about one bucket. */
export interface Requester {
  /** Without it, a query on hashes finds only keys. */
  readonly hashFields?: HitFields;
  /** Whether the advice in a refusal names the calls of REST and gRPC instead of those of the client. */
  readonly isOverHttp?: boolean;
  /** Set for a query of a transaction. */
  readonly within?: Within;
  /** Set for a query of a user's snapshot. */
  readonly snapshot?: { readonly stamp: Stamp; readonly owner: string };
  /** The steps of a query may read different moments. */
  readonly spansMoments?: boolean;
  /** Set if the query must see the unanswered writes in the log. */
  readonly awaitsWrites?: true;
  /** The longest reply that the client accepts. Default: any. */
  readonly replyBytesMax?: number;
  readonly actor: Actor;
  readonly bucket: string;
  /** The account for the answers of the shards. */
  readonly account: MemoryAccount;
  /** The bytes of earlier pages that the request still holds. Default: none. */
  readonly keptBytes?: () => number;
  /** Asked between two steps. True ends the work, because the client has gone or its deadline has passed. */
  readonly isAbandoned: () => boolean;
}

/** The part that a transaction has in one of its queries (transaction-query.ts). */
export interface Within {
  /** The field of the steps in the shards. Throws if a transaction cannot run the query. */
  pastOf(query: Query): QueryStep["past"];
  /** A step over the transaction's own writes. */
  ownStep(plan: Plan, step: Omit<QueryStep, "visitsMax">): QueryAnswer;
  cover(query: Query, covered: Covered): void;
}

export interface ShardQuery<Asked extends IndexQuery> {
  readonly shard: number;
  readonly query: (visitsMax: number) => Asked;
  /** Gets the answer, also if another read fails. */
  readonly took?: (answer: IndexAnswer<Asked, Found>) => void;
}

/** Runs `work` if the actor has the right. */
export function performing<Value>(
  requester: Requester,
  task: Task,
  work: (bucket: BucketRef) => Waiting<Value>,
): Waiting<Value> {
  const { actor, bucket: name } = requester;
  return onBucket(actor, name, { ...task, bucket: name }, () =>
    namingBucket(actor.coordinator.buckets.ref(name), work),
  );
}

function* namingBucket<Value>(bucket: BucketRef, work: (bucket: BucketRef) => Waiting<Value>): Waiting<Value> {
  try {
    return yield* work(bucket);
  } catch (cause) {
    throw cause instanceof EnvelopeError ? inBucket(bucket, cause) : cause;
  }
}

/** Adds the name of the bucket to a missing index. */
function inBucket({ name }: BucketRef, error: EnvelopeError): EnvelopeError {
  return error.code === "NO_INDEX"
    ? new EnvelopeError(error.code, `in the bucket ${quoted(name)}, ${error.message}`)
    : error;
}

/** Brings the bucket's definitions up to date. Throws NO_BUCKET, and refuses a quorum bucket. */
export function* lookUp({ actor }: Requester, bucket: BucketRef, awaitsWrites = false): Waiting {
  yield* actor.coordinator.buckets.lookUp(bucket.name, { awaitsWrites });
  const refusal = kindRefusal(bucket.settings, "indexes");
  if (refusal !== null) throw invalidArgument(refusal);
}

/**
 * Plans a query by the bucket's definitions, and runs it. This node's definitions may be old. They are read again only
 * if the plan fails, or if `runPlan` returns the error that no index is usable. After a move it runs the query again.
 */
export function withDefinitions<Planned, Value>(
  requester: Requester,
  bucket: BucketRef,
  plan: () => Planned,
  runPlan: (planned: Planned) => Waiting<Value | EnvelopeError>,
): Waiting<Value> {
  return inOneLayout(bucket, () => planAndRun(requester, bucket, plan, runPlan));
}

function* planAndRun<Planned, Value>(
  requester: Requester,
  bucket: BucketRef,
  plan: () => Planned,
  runPlan: (planned: Planned) => Waiting<Value | EnvelopeError>,
): Waiting<Value> {
  const planned = bucket.id === 0 || !supports(bucket.settings, "indexes") ? null : caught(plan);
  const first = planned === null || planned instanceof EnvelopeError ? null : yield* runPlan(planned);
  if (first !== null && !(first instanceof EnvelopeError)) return first;
  yield* lookUp(requester, bucket);
  const second = yield* runPlan(plan());
  if (second instanceof EnvelopeError) throw second;
  return second;
}

/**
 * Sends the reads at once, when the user has a share of the node. The request is filling pages of up to `pageBytes`
 * together, and holds `listedBytes` in the lists of search terms and in groups. Throws the first error.
 */
export function* readShards<Asked extends IndexQuery>(
  requester: Requester,
  bucket: BucketRef,
  queries: readonly ShardQuery<Asked>[],
  pageBytes = PAGE_BYTES_MAX,
  listedBytes = 0,
): Waiting<readonly IndexAnswer<Asked, Found>[]> {
  const { coordinator, pace } = requester.actor;
  const { account, awaitsWrites } = requester;
  const keptBytes = listedBytes + (requester.keptBytes?.() ?? 0);
  // An embedded database runs its turns without the event loop, which a long query must not keep waiting.
  if (!BEGUN.has(requester)) {
    noteBegun(requester);
    yield* firstTurn(requester);
  } else if (!IN_TURN.delete(requester)) {
    yield (resume) => coordinator.partOf(NodeIndexes).soon(resume);
    yield* untilShare(pace);
  }
  if (requester.isAbandoned()) throw ABANDONED;
  const { seed } = bucket;
  const indexes = coordinator.partOf(NodeIndexes);
  // The pages that earlier steps have brought are merged into one by now.
  account.keep(Math.min(0, keptBytes + PINNED_FACTOR * pageBytes - account.keptBytes));
  // Groups take more memory than the answers that have brought them.
  if (account.kind === "request" && listedBytes > account.keptBytes + account.freeBytes)
    yield* account.keepInTurn(listedBytes - account.keptBytes);
  const answers = yield* runAll(
    queries.map(function* ({ shard, query, took }) {
      const answer = yield* indexes.read(
        bucket,
        shard,
        query(pagedKeys(pace, indexes.visitsMax)),
        account,
        awaitsWrites,
      );
      took?.(answer);
      return answer;
    }),
  );
  if (bucket.seed !== seed) throw CREATED_ANEW;
  return answers;
}

/** Waits before the first read of a request, for memory and for the user's share of the node. */
export function* firstTurn({ account, actor }: Requester): Waiting {
  if (account.kind === "request") yield* account.begin();
  yield* untilShare(actor.pace);
}

/** Does what `firstTurn` does if that needs no wait, and otherwise nothing. */
export function takesFirstTurn({ account, actor: { pace } }: Requester): boolean {
  return (pace === null || pace.shares.hasShare(pace.tenant)) && (account.kind !== "request" || account.tryBegin());
}

/** The request has had its first turn, and goes on reading. */
export function noteBegun(requester: Requester): void {
  BEGUN.add(requester);
}

/** The last reads of the request have visited no key, so the next ones belong to the same turn. */
export function keepTurn(requester: Requester): void {
  IN_TURN.add(requester);
}

export function unreadyError({ name }: IndexDefinition, { unready }: Unready): EnvelopeError {
  if (unready === "stopped")
    return new EnvelopeError("NO_INDEX", `the index ${quoted(name)} is unfinished, and the database is read-only`);
  return unready === "failed"
    ? new EnvelopeError("NO_INDEX", `the build of the index ${quoted(name)} has failed; the list of indexes says why`)
    : new EnvelopeError("UNAVAILABLE", `the index ${quoted(name)} is still being built; it is safe to retry`);
}
