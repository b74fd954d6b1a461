/**
 * Executes a transaction in two phases that was encoded as one command, because its bucket has moved and its keys now
 * lie in several shards. The old id has refused it, so it has had no effect. Main thread only.
 */
import { CONFLICT } from "../../keys/evaluation.ts";
import { bytesIn, CommandType } from "../../record/command-format.ts";
import type { Done } from "../../record/result.ts";
import { decodeTransaction, MODIFIER_ALL_OR_NONE } from "../../record/transaction-format.ts";
import type { ConnectionOrdering } from "../api/operation.ts";
import { type BucketRef, waiterOf } from "../api/request.ts";
import type { Write } from "../api/write.ts";
import { decodedOperation, transactionBy, waiterBy } from "../routing/own-times.ts";
import type { Commits } from "./commits.ts";
import { transactionJob } from "./job.ts";

export interface Replanned {
  readonly ordering: ConnectionOrdering;
  readonly bucket: BucketRef;
  readonly write: Write;
  /** The lead of the cluster's time, in which the command and its answer are, over that of this node. */
  readonly aheadMs: number;
}

export function runReplanned(commits: Commits, { ordering, bucket, write, aheadMs }: Replanned, done: Done): void {
  const { conditions, operations } = decodeTransaction(bytesIn(write.value));
  const transaction = transactionBy({ conditions, operations: operations.map(decodedOperation) }, -aheadMs);
  // A script or an interactive transaction may have renamed a collection, whose pages would stay in the wrong shard.
  if (transaction.operations.some((one) => one.kind === "write" && one.type === CommandType.patch))
    return done(CONFLICT);
  const { modifiers, once, isVersioned } = write;
  const isAllOrNone = (modifiers & MODIFIER_ALL_OR_NONE) !== 0;
  const job = transactionJob(bucket.name, { ...transaction, isAllOrNone }, { once, isVersioned });
  const waiter = waiterBy(waiterOf(done), aheadMs);
  commits.runAhead(ordering, job, (result) => waiter.resolve(0, result));
}
