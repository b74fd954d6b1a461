/** Sends reads of hashes to the leader of a shard, or to the replica of this node. Main thread only. */
import { kindOf, supports, whyRefused } from "../../core/bucket-kinds.ts";
import { decodeAnswer, type IntegrityAnswer, type IntegrityQuery } from "../../bridge/integrity-read-format.ts";
import { invalidArgument } from "../../core/errors.ts";
import type { Waiting } from "../../core/waiting.ts";
import { type Done, orThrow } from "../../record/result.ts";
import { awaitedOk, type BucketRef, resultOf, waiterOf } from "../api/request.ts";
import type { ShardGroup } from "../group/shard-group.ts";
import type { Dispatcher } from "../routing/dispatcher.ts";

/** Looks the bucket up if this node does not know it, and gives the shard of a bucket with integrity. */
export function* shardWithIntegrity({ buckets }: Dispatcher, bucket: BucketRef): Waiting<number> {
  const known = (): number | null => (bucket.id === 0 || !supports(bucket.settings, "proofs") ? null : bucket.shard);
  if (known() === null) yield* awaitedOk((done) => buckets.lookUp(bucket.name, done));
  const shard = known();
  if (shard === null) throw invalidArgument(whyRefused(kindOf(bucket.settings), "proofs"));
  return shard;
}

/** A linearizable read. */
export function* readAtLeader<Query extends IntegrityQuery>(
  dispatcher: Dispatcher,
  bucket: BucketRef,
  query: Query,
): Waiting<IntegrityAnswer<Query>> {
  const shard = yield* shardWithIntegrity(dispatcher, bucket);
  const read = { type: "integrity", bucket: bucket.id, query } as const;
  const answer = yield* resultOf(
    (waiter, tag) => dispatcher.submit({ kind: "read", read }, shard, { bucket, ordering: null, waiter, tag }),
    decodeAnswer<Query>,
  );
  return orThrow<IntegrityAnswer<Query>>(answer);
}

/** Reads this node's replica once it has applied `minIndex`. The caller makes sure that this entry is committed. */
export function readReplica<Query extends IntegrityQuery>(
  group: ShardGroup,
  { bucket, minIndex }: { readonly bucket: number; readonly minIndex: number },
  query: Query,
  done: Done<IntegrityAnswer<Query>>,
): void {
  const waiter = waiterOf((result) => done(decodeAnswer<Query>(result)));
  group.readApplied({ type: "integrity", bucket, query }, minIndex, waiter);
}
