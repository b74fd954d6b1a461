/** Passes the requests about whole buckets to server/admin/buckets.ts. Each gets one reply. Main thread only. */
import type { BucketRef } from "../../cluster/api/request.ts";
import type { Coordinator } from "../../cluster/coordinator.ts";
import { unreachable } from "../../core/assert.ts";
import { type GivenSettings, isSet, settingsWhere, settingTexts } from "../../core/bucket-settings.ts";
import { durabilityText } from "../../core/durability.ts";
import { EnvelopeError } from "../../core/errors.ts";
import type { BucketDescription, ErrorReply } from "../../wire/binary-messages.ts";
import type { BinaryReply } from "../../wire/binary-reply-format.ts";
import type { BinaryRequest, BUCKET_REQUESTS, RequestOf } from "../../wire/binary-request-format.ts";
import type { RecordedAct } from "../access/audit-log.ts";
import { type Actor, type Done, shaping, type Task } from "../admin/actor.ts";
import { isBucketName, INVALID_BUCKET } from "../access/bucket-name.ts";
import {
  alterBucket,
  createBucket,
  describeBucket,
  dropBucket,
  emptyBucket,
  listBuckets,
  measureBucket,
  shownShard,
  type CountedBucket,
} from "../admin/buckets.ts";
import type { Guard } from "./guard.ts";
import { failure } from "./replies.ts";
import { NOT_RECORDED } from "../access/audit-log.ts";
import { addSchema, checkValues, disableSchema, listSchemas } from "../schemas/schemas.ts";
import type { Pace } from "../port/turn-shares.ts";

/** Only REST sets `ifId`: dropping or emptying is a CONFLICT unless the bucket has this id. */
export type BucketRequest = RequestOf<keyof typeof BUCKET_REQUESTS> & { readonly ifId?: number };

/** One request under way. */
export interface BucketCall {
  readonly coordinator: Coordinator;
  readonly guard: Guard;
  readonly pace?: Pace | undefined;
  /** Whether the client has disconnected, or has been told that the deadline has passed. */
  isAnswered(): boolean;
  answer(reply: BinaryReply): void;
}

const NOT_COUNTED = -1;
const NOT_IN_TIME = failure("CANCELLED", "it was not done: the client had gone or had been answered", "safe");
const NAME_RULES = failure(
  "INVALID_ARGUMENT",
  "invalid bucket name: 1 to 255 bytes of UTF-8 in normal form C, without slashes and control characters",
);

/** The reason why a name is invalid, or null. */
export function bucketNameProblem(name: string): BinaryReply | null {
  return isBucketName(name) ? null : NAME_RULES;
}

export function bucketRequest(call: BucketCall, request: BucketRequest): void {
  const actor = actorOf(call, request);
  const answer: Done<BinaryReply> = (outcome) =>
    call.answer(outcome instanceof EnvelopeError ? errorReply(outcome) : outcome);
  const reply = <Value>(shape: (value: Value) => BinaryReply): Done<Value> => shaping(answer, shape);
  const done = reply<null>(() => ({ type: "done", durability: "sync" }));
  const oneBucket = reply<BucketRef>((bucket) => described([bucket]));
  const counted = reply<CountedBucket>(({ bucket, keys }) => described([bucket], keys));
  const set = (creates: boolean, bucket: string, given: GivenSettings): void =>
    (creates ? createBucket : alterBucket)(actor, bucket, given, done);
  // biome-ignore format: one case for each request
  switch (request.type) {
    case "createBucket":
      return set(true, request.bucket, { durability: request.durability || undefined });
    case "configureBucket": {
      const { durability, historyMs, changesMs } = request;
      const given = {
        durability: durability || undefined,
        history: historyMs ?? undefined,
        changes: changesMs ?? undefined,
      };
      return set(durability !== null, request.bucket, given);
    }
    case "setBucket":
      return set(request.creates, request.bucket, Object.fromEntries(request.settings));
    case "dropBucket":
      return dropBucket(actor, request.bucket, done, { ifId: request.ifId });
    case "forceDropBucket":
      return dropBucket(actor, request.bucket, done, { ifId: request.ifId, isForced: true });
    case "confirmedDropBucket":
      return dropBucket(actor, request.bucket, done,
        { ifId: request.ifId, isForced: request.isForced, isConfirmed: true });
    case "emptyBucket":
      return emptyBucket(actor, request.bucket, done, request.ifId);
    case "listBuckets":
      return listBuckets(actor, reply<readonly BucketRef[]>(described));
    case "describeBucket":
      if (request.countKeys) return measureBucket(actor, request.bucket, counted);
      return describeBucket(actor, request.bucket, oneBucket);
    case "addSchema":
      return addSchema(actor, request.bucket, request.json, 0,
        reply((n) => ({ type: "integer", value: BigInt(n) })));
    case "disableSchema":
      return disableSchema(actor, request.bucket, false, done);
    case "listSchemas":
      return listSchemas(actor, request.bucket, request.version,
        reply((versions) => ({ type: "schemas", versions })));
    case "checkSchema":
      return checkValues(actor, request.bucket, request, reply((page) => ({ type: "violations", ...page })));
    default:
      unreachable(request);
  }
}

/** The audit log names an act as it does for RESP, and any other request by its type. */
export function actorOf({ coordinator, guard, isAnswered, answer, pace }: BucketCall, request: BinaryRequest): Actor {
  const bucket = "bucket" in request ? request.bucket : "";
  const actName = ({ command, target }: Task): string => (target === undefined ? command : `${command} ${target}`);
  const textOf = ({ code, message }: ErrorReply): string => `${code} ${message}`;
  return {
    coordinator,
    get principal() {
      return guard.principal;
    },
    pace: pace ?? null,
    refuse(task) {
      const { code, message } = guard.refuse(task.isAct ? actName(task) : request.type, bucket);
      return new EnvelopeError(code, message);
    },
    record(task, next) {
      const recorded = (act: RecordedAct | null): void => {
        if (act !== null && !isAnswered()) return next(act);
        act?.end(textOf(NOT_IN_TIME));
        answer(act === null ? errorReply(NOT_RECORDED) : NOT_IN_TIME);
      };
      guard.record(actName(task), bucket, recorded, task.details);
    },
    outcomeOf: (error) => textOf(errorReply(error)),
  };
}

function errorReply(error: EnvelopeError): ErrorReply {
  return error === INVALID_BUCKET ? NAME_RULES : failure(error.code, error.message);
}

function described(buckets: readonly BucketRef[], keyCount = NOT_COUNTED): BinaryReply {
  const description = (bucket: BucketRef): BucketDescription => {
    const { name, id, seed, settings, hasShardSettings } = bucket;
    const { durability, historyMs, changesMs, ...others } = settings;
    const more = settingTexts(settingsWhere(others, isSet));
    const later = { ...(hasShardSettings && { historyMs, changesMs }), ...(more.length > 0 && { more }) };
    return {
      name,
      id,
      seed,
      durability: durabilityText(durability),
      keyCount,
      ...later,
      ...shownShard(bucket),
    };
  };
  return { type: "buckets", buckets: buckets.map(description) };
}
