/** Sends reads of hashes to the leader of a shard, or to the replica of this node. Main thread only. */
import { kindOf, supports, whyRefused } from "../../core/bucket-kinds.ts";
import { decodeAnswer, type IntegrityAnswer, type IntegrityQuery } from "../../bridge/integrity-read-format.ts";
import { errorResult } from "../../record/result.ts";
import { type BucketRef, waiterOf } from "../api/request.ts";
import type { ShardGroup } from "../group/shard-group.ts";
import type { Dispatcher } from "../routing/dispatcher.ts";
import type { Outcome } from "./integrity.ts";

/** Looks the bucket up if this node does not know it, and gives the shard of a bucket with integrity. */
export function shardWithIntegrity({ buckets }: Dispatcher, bucket: BucketRef, done: Outcome<number>): void {
  const known = (): number | null => (bucket.id === 0 || !supports(bucket.settings, "proofs") ? null : bucket.shard);
  const shard = known();
  if (shard !== null) return done(shard);
  buckets.lookUp(bucket.name, (found) => {
    if (found.kind === "error") return done(found);
    done(known() ?? errorResult("INVALID_ARGUMENT", whyRefused(kindOf(bucket.settings), "proofs")));
  });
}

/** A linearizable read. */
export function readAtLeader<Query extends IntegrityQuery>(
  dispatcher: Dispatcher,
  bucket: BucketRef,
  query: Query,
  done: Outcome<IntegrityAnswer<Query>>,
): void {
  shardWithIntegrity(dispatcher, bucket, (shard) => {
    if (typeof shard !== "number") return done(shard);
    const waiter = waiterOf((result) => done(decodeAnswer<Query>(result)));
    const read = { type: "integrity", bucket: bucket.id, query } as const;
    dispatcher.submit({ kind: "read", read }, shard, { bucket, ordering: null, waiter, tag: 0 });
  });
}

/** Reads this node's replica once it has applied `minIndex`. The caller makes sure that this entry is committed. */
export function readReplica<Query extends IntegrityQuery>(
  group: ShardGroup,
  { bucket, minIndex }: { readonly bucket: number; readonly minIndex: number },
  query: Query,
  done: Outcome<IntegrityAnswer<Query>>,
): void {
  const waiter = waiterOf((result) => done(decodeAnswer<Query>(result)));
  group.readApplied({ type: "integrity", bucket, query }, minIndex, waiter);
}
