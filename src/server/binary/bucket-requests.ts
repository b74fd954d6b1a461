/** Requests about buckets as a whole. Each gets one reply. Main thread only. */
import type { BucketRef } from "../../cluster/api/request.ts";
import type { Coordinator } from "../../cluster/coordinator.ts";
import { invalidKeep, KEEP_MS_MAX, keepFields } from "../../core/bucket-keeps.ts";
import { durabilityText, parseDurability } from "../../core/durability.ts";
import type { PageResult, Result } from "../../record/result.ts";
import type { BinaryReply, BinaryRequest, BucketDescription } from "../../wire/binary-messages.ts";
import { isBucketName } from "../admin/bucket-name.ts";
import { KeyWalk } from "../scan/key-walk.ts";
import type { Guard } from "./guard.ts";
import { failure } from "./replies.ts";

export type BucketRequest = Extract<
  BinaryRequest,
  {
    readonly type: "createBucket" | "configureBucket" | "dropBucket" | "emptyBucket" | "listBuckets" | "describeBucket";
  }
>;

type Answer = (reply: BinaryReply) => void;

const NOT_COUNTED = -1;
const DONE: BinaryReply = { type: "done", durability: "sync" };
const TOO_LONG = failure("INVALID_ARGUMENT", invalidKeep("history or changes"));
const INVALID_NAME = failure(
  "INVALID_ARGUMENT",
  "invalid bucket name: 1 to 255 bytes of UTF-8 in normal form C, without slashes and control characters",
);

/** The reason why a name is invalid, or null. */
export function bucketNameProblem(name: string): BinaryReply | null {
  return isBucketName(name) ? null : INVALID_NAME;
}

export function bucketRequest(coordinator: Coordinator, request: BucketRequest, guard: Guard, answer: Answer): void {
  if (request.type === "listBuckets") {
    const resolve = (_: number, result: Result): void =>
      answer(failed(result) ?? { type: "buckets", buckets: described(coordinator, guard) });
    coordinator.buckets.refresh({ resolve }, 0);
    return;
  }
  const problem = bucketNameProblem(request.bucket);
  if (problem !== null) answer(problem);
  else if (request.type === "describeBucket") describe(coordinator, request.bucket, request.countKeys, answer);
  else change(coordinator, request, guard, answer);
}

type Change = Extract<
  BucketRequest,
  { readonly type: "createBucket" | "configureBucket" | "dropBucket" | "emptyBucket" }
>;

function change(coordinator: Coordinator, request: Change, guard: Guard, answer: Answer): void {
  const waiter = { resolve: (_: number, result: Result) => answer(failed(result) ?? DONE) };
  if (request.type === "dropBucket")
    coordinator.buckets.drop(request.bucket, waiter, 0, { keepsQuota: !guard.isOperator, ifId: request.ifId });
  else if (request.type === "emptyBucket") coordinator.buckets.renew(request.bucket, waiter, 0, { ifId: request.ifId });
  else {
    const keeps = request.type === "createBucket" ? {} : keepFields(request.historyMs, request.changesMs);
    if (Object.values(keeps).some((ms) => ms > KEEP_MS_MAX)) return answer(TOO_LONG);
    if (request.durability === null) return coordinator.buckets.alter(request.bucket, keeps, waiter, 0);
    const durability = request.durability === "" ? null : parseDurability(request.durability);
    if (durability === null && request.durability !== "") {
      answer(failure("INVALID_ARGUMENT", "the durability is sync, os or interval:<milliseconds up to 60000>"));
    } else coordinator.buckets.create(request.bucket, durability, waiter, 0, keeps);
  }
}

function describe(coordinator: Coordinator, name: string, countKeys: boolean, answer: Answer): void {
  const resolve = (_: number, result: Result): void => {
    const bucket = coordinator.buckets.ref(name);
    if (result.kind === "error" && result.code !== "NO_BUCKET") answer(failure(result.code, result.message));
    else if (bucket.id === 0) answer(failure("NO_BUCKET", `no such bucket '${name}'`));
    else if (!countKeys) answer({ type: "buckets", buckets: [description(bucket, NOT_COUNTED)] });
    else count(coordinator, bucket, answer);
  };
  coordinator.buckets.lookUp(name, { resolve }, 0);
}

function count(coordinator: Coordinator, bucket: BucketRef, answer: Answer): void {
  let keyCount = 0;
  const visitor = {
    onPage(page: PageResult): boolean {
      keyCount += page.matchCount;
      return true;
    },
    onEnd(_text: string | null, error: Result | null): void {
      const problem = error === null ? null : failed(error);
      answer(problem ?? { type: "buckets", buckets: [description(bucket, keyCount)] });
    },
  };
  new KeyWalk(coordinator, bucket, null, "count", visitor, null).start();
}

function described(coordinator: Coordinator, guard: Guard): readonly BucketDescription[] {
  const buckets = coordinator.buckets.list().filter(({ name }) => guard.sees(name));
  return buckets.map(({ name }) => description(coordinator.buckets.ref(name), NOT_COUNTED));
}

function description({ name, id, seed, durability, keeps }: BucketRef, keyCount: number): BucketDescription {
  return {
    name,
    id,
    seed,
    durability: durabilityText(durability),
    keyCount,
    ...keepFields(keeps?.historyMs, keeps?.changesMs),
  };
}

function failed(result: Result): BinaryReply | null {
  return result.kind === "error" ? failure(result.code, result.message) : null;
}
