/**
 * Hands a query on a bucket in one shard to that shard, and the shard's page to the client, both unread. Most pages go
 * this way, so it uses callbacks, and runs a generator only if it has to wait for its turn. Main thread only.
 */
import { Feature } from "../../../cluster/api/features.ts";
import { type BucketRef, layoutOf } from "../../../cluster/api/request.ts";
import { supports } from "../../../core/bucket-kinds.ts";
import { byteString } from "../../../core/bytes/bytes.ts";
import { EnvelopeError } from "../../../core/errors.ts";
import { shardsOf } from "../../../core/token-table.ts";
import { run } from "../../../core/waiting.ts";
import { type FindQuery, isUnready, type Progress } from "../../../indexing/index-reads.ts";
import { isError } from "../../../record/result.ts";
import { isBucketName } from "../../../server/access/bucket-name.ts";
import { pagedKeys } from "../../../server/scan/key-walk.ts";
import type { Found } from "../../../wire/found-format.ts";
import { NodeIndexes } from "../node.ts";
import { ABANDONED, CREATED_ANEW, firstTurn, noteBegun, type Requester, takesFirstTurn } from "./shard-reads.ts";

/** The steps that a query has taken before its run, and the state of the bucket in which they fit. */
export interface Begun extends Progress {
  readonly bucketId: number;
  readonly layout: number;
}

/** A query as a client has sent it. In an embedded database, a direct read may have begun it. */
export interface SentQuery {
  readonly options: string;
  readonly prefixes: readonly Uint8Array[];
  readonly begun?: Begun;
}

/** A page and an error are final. Otherwise the node has to plan the query, and continues from the steps, if any. */
type Relayed = Found | EnvelopeError | Begun | undefined;

export function begunIn(bucket: BucketRef, progress: Progress): Begun {
  return { ...progress, bucketId: bucket.id, layout: layoutOf(bucket) };
}

/** Calls `done` once, possibly during the call. The node refuses rights, names and kinds when it plans. */
export function relayPage(requester: Requester, sent: SentQuery, done: (outcome: Relayed) => void): void {
  if (sent.begun !== undefined) return done(sent.begun);
  const bucket = relayedBucket(requester);
  if (bucket === null) return done(undefined);
  if (takesFirstTurn(requester)) return send(requester, bucket, sent, done);
  // The bucket or the rights may change during the wait.
  run(firstTurn(requester), () => send(requester, relayedBucket(requester), sent, done));
}

/** Null unless the user may query the bucket, and one shard has all of it. */
function relayedBucket(requester: Requester): BucketRef | null {
  const { actor, bucket: name } = requester;
  if (actor.principal.readablePrefixes(name).length === 0 || !isBucketName(name)) return null;
  const bucket = actor.coordinator.buckets.ref(name);
  return bucket.id !== 0 && supports(bucket.settings, "indexes") && shardsOf(bucket).length === 1 ? bucket : null;
}

function send(requester: Requester, bucket: BucketRef | null, sent: SentQuery, done: (outcome: Relayed) => void): void {
  const { actor, account, awaitsWrites = false } = requester;
  const goOn = (begun?: Begun): void => {
    noteBegun(requester);
    done(begun);
  };
  if (requester.isAbandoned()) return done(ABANDONED);
  if (bucket === null) return goOn();
  const indexes = actor.coordinator.partOf(NodeIndexes);
  const { features } = actor.coordinator;
  const { seed } = bucket;
  const layout = layoutOf(bucket);
  const query: FindQuery = {
    kind: "find",
    options: sent.options,
    prefixes: sent.prefixes.map((prefix) => byteString(prefix)),
    readable: actor.principal.readablePrefixes(bucket.name),
    numbers: bucket.indexes.map(({ number }) => number),
    visitsMax: pagedKeys(actor.pace, indexes.visitsMax),
  };
  indexes.submit({ bucket, shard: shardsOf(bucket)[0]!, query, account, awaitsWrites }, (answer) => {
    // After a move, the shard may have answered for keys that it no longer has.
    if (layoutOf(bucket) !== layout) goOn();
    // A shard of 0.11.0 refuses an option that it does not know, but takes the steps that this node plans for it.
    else if (isError(answer) && answer.code === "INVALID_ARGUMENT" && !features.isAgreed(Feature.querySteps)) goOn();
    // The node adds the types of stored values to the advice.
    else if (isError(answer) && answer.code === "NO_INDEX") goOn();
    else if (isError(answer)) done(new EnvelopeError(answer.code, answer.message));
    else if (bucket.seed !== seed) done(CREATED_ANEW);
    else if ("rounds" in answer) goOn(begunIn(bucket, answer));
    else if (isUnready(answer)) goOn();
    else done(indexes.inOwnTime(answer));
  });
}
