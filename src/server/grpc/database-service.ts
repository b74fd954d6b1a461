/** The core's methods of envelopedb.proto. They make the same calls as the routes of REST. Main thread only. */
import type { MessageInitShape } from "@bufbuild/protobuf";
import { createContextKey, type HandlerContext, type ServiceImpl } from "@connectrpc/connect";
import * as proto from "../../../packaging/generated/envelopedb_pb.js";
import { BUCKET_SETTINGS, type GivenSettings } from "../../core/bucket-settings.ts";
import { EMPTY_BYTES } from "../../core/bytes/bytes.ts";
import { growthProgress } from "../admin/growth.ts";
import {
  type BucketState,
  cancelBucketMove,
  changeBucket,
  createBucket,
  describeBucket,
  dropBucket,
  emptyBucket,
  listBuckets,
  orderMove,
} from "../http/calls/bucket-calls.ts";
import type { Caller } from "../http/calls/caller.ts";
import { changePages, versionsOf } from "../http/calls/change-calls.ts";
import { operate, operateAll, type ReadOptions, scanPages } from "../http/calls/key-calls.ts";
import { entryMessage, fittingParts } from "./entry-message.ts";
import { operationOf, type ResultMessage, readOptionsOf, resultMessage } from "./proto-operations.ts";

/** Set before a method runs. */
export const CALLER = createContextKey<Caller | null>(null);

export type Methods = ServiceImpl<typeof proto.Database>;
export type CallerOf = (context: HandlerContext) => Caller;
export type ModuleMethods = (callerOf: CallerOf) => Partial<Methods>;

export const DATABASE_SERVICE = {
  get: (value, context) => one({ case: "get", value }, context, readOptionsOf(value.consistency)),
  put: (value, context) => one({ case: "put", value }, context),
  delete: (value, context) => one({ case: "delete", value }, context),
  increment: (value, context) => one({ case: "increment", value }, context),
  append: (value, context) => one({ case: "append", value }, context),
  expire: (value, context) => one({ case: "expire", value }, context),
  call: (value, context) => one({ case: "call", value }, context),
  batch: (request, context) => several(request, context, { isAtomic: false, ...readOptionsOf(request.consistency) }),
  transact: (request, context) => several(request, context, { isAtomic: true }),

  async *scan(request, context) {
    for await (const page of scanPages(callerOf(context), { ...request, ...levelOf(request) })) {
      if (page.length > 0) for (const entries of fittingParts(page.map(entryMessage))) yield { entries };
    }
  },

  async *watch({ bucket, keys, since, previous: withPrevious }, context) {
    const key = keys.value ?? EMPTY_BYTES;
    const options = { bucket, key, isPrefix: keys.case !== "key", since: since || null, withPrevious };
    for await (const page of changePages(callerOf(context), options)) {
      const changes = page.changes.map(({ value, previous, expiryMs, ...change }) => ({
        ...change,
        value: value ?? undefined,
        previous: previous ?? undefined,
        keyType: change.keyType ?? "",
        expiresAtMs: BigInt(expiryMs),
      }));
      for (const part of fittingParts(changes)) yield { changes: part, token: part.at(-1)?.token ?? page.token };
    }
  },

  async history({ bucket, key, before, limit }, context) {
    const { versions, more } = await versionsOf(callerOf(context), bucket, key, before || null, limit || undefined);
    const all = versions.map((one) => ({ ...one, timeMs: BigInt(one.timeMs), expiresAtMs: BigInt(one.expiresAtMs) }));
    const [first = []] = fittingParts(all);
    return { versions: first, more: more || first.length < all.length };
  },

  async add({ bucket, key, value }, context) {
    const add = { type: "call", name: "add", key, arguments: [value] } as const;
    return resultMessage(await operate(callerOf(context), bucket, add));
  },

  listBuckets: async (_, context) => ({ buckets: (await listBuckets(callerOf(context))).map(bucketMessage) }),
  getBucket: async ({ bucket, count }, context) =>
    bucketMessage(await describeBucket(callerOf(context), bucket, count)),
  createBucket: (request, context) => {
    const settings = { durability: request.durability || undefined, ...settingsOf(request) };
    return createBucket(callerOf(context), request.bucket, settings).then(done);
  },
  changeBucket: (request, context) => changeBucket(callerOf(context), request.bucket, settingsOf(request)).then(done),
  emptyBucket: ({ bucket }, context) => emptyBucket(callerOf(context), bucket).then(done),
  dropBucket: (request, context) => dropBucket(callerOf(context), request.bucket, request).then(done),
  moveBucket: async (request, context) => ({
    ticket: BigInt(await orderMove(callerOf(context), request.bucket, request)),
  }),
  cancelMove: async ({ bucket }, context) => ({ cancelled: await cancelBucketMove(callerOf(context), bucket) }),
  getGrowth: async (_, context) => ({ json: JSON.stringify(await callerOf(context).admin(growthProgress)) }),
} satisfies Partial<Methods>;

export function callerOf({ values }: HandlerContext): Caller {
  return values.get(CALLER)!;
}

function done(): MessageInitShape<typeof proto.DoneSchema> {
  return {};
}

async function one(
  kind: proto.Operation["kind"],
  context: HandlerContext,
  read: ReadOptions = {},
): Promise<ResultMessage> {
  return resultMessage(
    await operate(callerOf(context), kind.value?.bucket ?? "", operationOf(kind), { ...read, ...levelOf(kind.value) }),
  );
}

async function several(
  request: proto.BatchRequest | proto.TransactRequest,
  context: HandlerContext,
  options: ReadOptions & { readonly isAtomic: boolean },
): Promise<{ results: ResultMessage[] }> {
  const operations = request.operations.map(({ kind }) => operationOf(kind));
  const buckets = request.operations.map(({ kind }) => kind.value?.bucket || request.bucket);
  return {
    results: (await operateAll(callerOf(context), { ...options, ...levelOf(request), buckets, operations })).map(
      resultMessage,
    ),
  };
}

/** An empty field stands for no level. */
function levelOf(
  message: { readonly bucket: string; readonly level?: string } | undefined,
): Pick<ReadOptions, "level"> {
  return { level: message?.level || undefined };
}

/** The settings that have a field in the message BucketSettings. The others are in `more`. */
const TYPED = BUCKET_SETTINGS.filter(({ field }) => field in proto.BucketSettingsSchema.field);
const UNTYPED = BUCKET_SETTINGS.filter((row) => row.field !== "durability" && !TYPED.includes(row));

function settingsOf({ settings, more = [] }: proto.CreateBucketRequest | proto.ChangeBucketRequest): GivenSettings {
  const fields: GivenSettings = { ...settings };
  const typed = TYPED.map(({ name, field }) => [name, fields[field]]);
  return Object.fromEntries([...typed, ...more.map(({ name, value }) => [name, value])]);
}

function bucketMessage(state: BucketState): MessageInitShape<typeof proto.BucketSchema> {
  const { name, id, durability, shard, width, slots, keys, bytes = 0 } = state;
  return {
    name,
    id,
    durability: String(durability),
    // The encoder takes a number for a field of 64 bits too.
    settings: Object.fromEntries(TYPED.map((row) => [row.field, state[row.name]])),
    more: UNTYPED.map((row) => ({ name: row.name, value: String(state[row.name]) })),
    ...(shard !== undefined && { shard }),
    width,
    slots,
    ...(keys === undefined ? {} : { keyCount: BigInt(keys), byteCount: BigInt(bytes) }),
  };
}
