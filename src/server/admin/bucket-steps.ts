/**
 * Operations on buckets and members with several steps. Each ends in one call of `done`, with null or an error reply.
 */
import type { BucketRef, Waiter } from "../../cluster/api/request.ts";
import type { Coordinator } from "../../cluster/coordinator.ts";
import type { ErrorCode } from "../../core/errors.ts";
import type { PageResult, Result } from "../../record/result.ts";
import type { Pace } from "../port/turn-shares.ts";
import { errorReply } from "../command/error-reply.ts";
import { KeyWalk } from "../scan/key-walk.ts";
import type { Done } from "../command/replies.ts";

/** The bucket that SELECT of this number chooses, as far as this node knows. */
export function numberedBucket(coordinator: Coordinator, number: string): BucketRef {
  return coordinator.buckets.ref(coordinator.buckets.ref(number).selects ?? number);
}

/** A waiter that only needs the error of one result. `accepted`: an error code that counts as success. */
export function whenDone(done: Done, accepted: ErrorCode | null = null): Waiter {
  return {
    resolve(_tag: number, result: Result): void {
      const isProblem = result.kind === "error" && result.code !== accepted;
      done(isProblem ? errorReply(result.code, result.message) : null);
    },
  };
}

type Counted = (error: string | null, keyCount: number, byteCount: number, cause: Result | null) => void;

export function countBucket(
  client: { readonly coordinator: Coordinator; readonly share: Pace | null },
  bucket: BucketRef,
  done: Counted,
): void {
  let keyCount = 0;
  let byteCount = 0;
  const onPage = (page: PageResult): boolean => {
    keyCount += page.matchCount;
    byteCount += page.byteCount;
    return true;
  };
  const onEnd = (error: string | null, cause: Result | null): void => done(error, keyCount, byteCount, cause);
  new KeyWalk(client.coordinator, bucket, null, "count", { onPage, onEnd }, client.share).start();
}

/**
 * Empties these buckets one after another. Those without keys are skipped, because a fence in every shard is expensive.
 */
export function emptyBuckets(coordinator: Coordinator, names: readonly string[], done: Done): void {
  const rest = [...names];
  const next = (error: string | null): void => {
    const name = rest.shift();
    if (error !== null || name === undefined) done(error);
    else emptyIfFilled(coordinator, name, next);
  };
  next(null);
}

function emptyIfFilled(coordinator: Coordinator, name: string, done: Done): void {
  let isFilled = false;
  const visitor = {
    onPage(page: { readonly matchCount: number }): boolean {
      isFilled = page.matchCount > 0;
      return !isFilled;
    },
    onEnd(error: string | null): void {
      if (error !== null || !isFilled) done(error);
      else coordinator.buckets.renew(name, whenDone(done), 0);
    },
  };
  new KeyWalk(coordinator, coordinator.buckets.ref(name), null, "count", visitor, null).start();
}
