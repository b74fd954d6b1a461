/** Sends reads of hashes to the leader of a shard, or to the replica of this node. Main thread only. */
import { kindOf, supports, whyRefused } from "../../core/bucket-kinds.ts";
import { decodeAnswer, type IntegrityAnswer, type IntegrityQuery } from "../../bridge/integrity-read-format.ts";
import { invalidArgument } from "../../core/errors.ts";
import { awaited, type Waiting } from "../../core/waiting.ts";
import { type ErrorResult, errorResult, orThrow } from "../../record/result.ts";
import { type BucketRef, resultOf } from "../api/request.ts";
import type { ShardGroup } from "../group/shard-group.ts";
import type { Dispatcher } from "../routing/dispatcher.ts";
import { EMPTY_BYTES } from "../../core/bytes/bytes.ts";
import { decodeWhole, encodeWhole } from "../../core/bytes/message-fields.ts";
import { CommandType } from "../../record/command-format.ts";
import { PROVE, type Prove, PROVED, type StateEntry, type StateTop } from "../../record/system/prove-format.ts";

/** Looks the bucket up if this node does not know it, and gives the shard of a bucket with integrity. */
export function* shardWithIntegrity({ buckets }: Dispatcher, bucket: BucketRef): Waiting<number> {
  const known = (): number | null => (bucket.id === 0 || !supports(bucket.settings, "proofs") ? null : bucket.shard);
  if (known() === null) yield* buckets.lookUp(bucket.name);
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
): Waiting<IntegrityAnswer<Query> | ErrorResult> {
  const read = { type: "integrity", bucket, query } as const;
  return resultOf((waiter) => group.readApplied(read, minIndex, waiter), decodeAnswer<Query>);
}

const NO_ANSWER = errorResult("UNAVAILABLE", "the leader did not answer with a head; it is safe to retry");

/** Logs a `prove` in the bucket's shard. The result owns its bytes. */
export function logProve(
  dispatcher: Pick<Dispatcher, "command">,
  shard: number,
  prove: Prove,
): Waiting<{ readonly head: StateTop; readonly entries: readonly StateEntry[] } | ErrorResult> {
  return awaited((done) =>
    dispatcher.command(shard, CommandType.prove, EMPTY_BYTES, encodeWhole(PROVE, prove), (result) => {
      // The command changes no key, so an unknown outcome is no concern of the client.
      if (result.kind === "error") return done(result.code === "UNKNOWN_OUTCOME" ? NO_ANSWER : result);
      done((result.kind === "bytes" ? decodeWhole(PROVED, new Uint8Array(result.bytes)) : null) ?? NO_ANSWER);
    }),
  );
}
