/** The node and the way of waiting that the parts of an interactive transaction share. Main thread only. */
import { kindRefusal } from "../../core/bucket-kinds.ts";
import { EnvelopeError } from "../../core/errors.ts";
import { awaited, gather, type Waiting } from "../../core/waiting.ts";
import { type Done, errorAmong, orThrow, type Result } from "../../record/result.ts";
import type { Coordinator } from "../coordinator.ts";
import type { BucketRef, Waiter } from "../api/request.ts";
import type { Dispatcher, RoutingParts } from "../routing/dispatcher.ts";
import type { Members } from "../members/members.ts";
import type { Commits } from "../commit/commits.ts";
import type { ShardGroup } from "../group/shard-group.ts";
import type { KeyUse } from "../key-use/key-use.ts";
import type { ShardLocks } from "./shard-locks.ts";
import type { LockOwner } from "./wait-die-table.ts";

export interface Host {
  readonly node: RoutingParts & {
    readonly members: Pick<Members, "catalogList">;
    readonly times: { readonly timeoutFactor: number };
  };
  readonly dispatcher: Dispatcher;
  readonly coordinator: Coordinator;
}

/** What drafts use besides. */
export interface DraftHost extends Host {
  readonly keyUse: KeyUse;
  readonly commits: Pick<Commits, "countOneStep" | "countDraft">;
  locksOf(group: ShardGroup): ShardLocks;
  newOwner(): LockOwner;
}

/** The memory of a key in a transaction, besides its bytes. */
export const KEY_COST_BYTES = 256;

/** The ref of a bucket that a transaction may use. Throws INVALID_ARGUMENT for a quorum bucket. */
export function raftBucket({ coordinator }: Host, name: string): BucketRef {
  const bucket = coordinator.buckets.ref(name);
  const refusal = kindRefusal(bucket.settings, "transactions");
  if (refusal !== null) throw new EnvelopeError("INVALID_ARGUMENT", refusal);
  return bucket;
}

/** Makes `count` requests at once. `take` gets each result while its bytes are valid. Throws the first error. */
export function* askAll(
  count: number,
  ask: (waiter: Waiter, tag: number) => void,
  take?: (result: Result, tag: number) => void,
): Waiting {
  const start = (tag: number, answer: Done): void => {
    const resolve = (_: number, result: Result): void => {
      if (result.kind !== "error") take?.(result, tag);
      answer(result);
    };
    ask({ resolve }, tag);
  };
  orThrow(errorAmong(yield* awaited<Result[]>((done) => gather(count, start, done))));
}
