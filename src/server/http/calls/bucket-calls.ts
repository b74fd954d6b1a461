/** Operations on whole buckets as REST and gRPC share them, with their JSON schemas. Main thread only. */
import { z } from "zod";
import { assert } from "../../../core/assert.ts";
import {
  BUCKET_SETTINGS,
  type BucketSetting,
  CHANGEABLE_SETTINGS,
  type GivenSettings,
  showSettings,
} from "../../../core/bucket-settings.ts";
import type { BinaryReply } from "../../../wire/binary-reply-format.ts";
import * as admin from "../../admin/buckets.ts";
import { badRequest } from "../http-reply.ts";
import { type Caller, checkNameSize } from "./caller.ts";

function givenSchema({ form, max = Number.MAX_SAFE_INTEGER }: BucketSetting["type"]): z.ZodType {
  if (form === "duration") return z.union([z.string(), z.int().min(0), z.boolean()]);
  return form === "text" ? z.string() : z.int().min(0).max(max);
}

function bodyOf(rows: readonly BucketSetting[]) {
  const fields = rows.map(({ name, type, description }) => {
    // A size with a unit is converted first. So the schema stays an integer, as generated clients expect.
    const toBytes = (given: unknown) => (typeof given === "string" ? (type.parse(given) ?? given) : given);
    const schema = type.form === "size" ? z.preprocess(toBytes, givenSchema(type)) : givenSchema(type);
    return [name, schema.describe(`${description} It is ${type.syntax}.`).optional()] as const;
  });
  return z.strictObject(Object.fromEntries(fields));
}

function shownField({ name, type, description }: BucketSetting): [string, z.ZodType] {
  if (type.form === "duration") return [name, z.int().describe(`${description} In milliseconds; 0 is off.`)];
  return [name, givenSchema(type).describe(description)];
}

export const BUCKET_CREATION = bodyOf(BUCKET_SETTINGS);
export const BUCKET_CHANGES = bodyOf(CHANGEABLE_SETTINGS);
export const BUCKET = z
  .object({
    name: z.string(),
    id: z.int().describe("Changes when the bucket is emptied."),
    ...Object.fromEntries(BUCKET_SETTINGS.map(shownField)),
    shard: z.int().optional().describe("The shard of a bucket with the placement `single`."),
    keys: z.int().optional().describe("Only if counted."),
    bytes: z.int().optional().describe("Only if counted."),
  })
  .meta({ id: "Bucket" });

/** Also has every setting, by name. */
export type BucketState = z.infer<typeof BUCKET> & GivenSettings;

export async function listBuckets(caller: Caller): Promise<BucketState[]> {
  return statesIn(caller, await caller.ask({ type: "listBuckets", deadlineMs: 0 }));
}

export async function describeBucket(caller: Caller, bucket: string, isCounted: boolean): Promise<BucketState> {
  const reply = await caller.ask({ type: "describeBucket", deadlineMs: 0, bucket, countKeys: false });
  const state = statesIn(caller, reply)[0]!;
  if (!isCounted) return state;
  const { keys, bytes } = await caller.admin(admin.measureBucket, bucket);
  return { ...state, keys, bytes };
}

export async function createBucket(caller: Caller, bucket: string, settings: GivenSettings): Promise<void> {
  checkNameSize(bucket);
  await caller.admin(admin.createBucket, bucket, settings);
}

export async function changeBucket(caller: Caller, bucket: string, changes: GivenSettings): Promise<void> {
  checkNameSize(bucket);
  if (Object.values(changes).every((value) => value === undefined)) throw badRequest("give at least one setting");
  await caller.admin(admin.alterBucket, bucket, changes);
}

function statesIn({ port }: Caller, reply: BinaryReply): BucketState[] {
  assert(reply.type === "buckets", "a question about buckets is answered with buckets");
  const { buckets } = port.coordinator;
  return reply.buckets.map(({ name, id, shard }) => ({
    name,
    id,
    ...showSettings(buckets.ref(name).settings, "name"),
    shard,
  }));
}
