/** Operations on whole buckets as REST and gRPC share them, with their JSON schemas. Main thread only. */
import { z } from "zod";
import type { BucketRef } from "../../../cluster/api/request.ts";
import {
  BUCKET_SETTINGS,
  type BucketSetting,
  CHANGEABLE_SETTINGS,
  type GivenSettings,
  showSettings,
} from "../../../core/bucket-settings.ts";
import type { MoveTarget } from "../../../core/reports/growth-report.ts";
import { dropRequest } from "../../../wire/binary-request-format.ts";
import * as admin from "../../admin/buckets.ts";
import { cancelMove, moveBucket } from "../../admin/growth.ts";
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
    id: z.int().describe("Changes when the bucket is emptied or moved."),
    ...Object.fromEntries(BUCKET_SETTINGS.map(shownField)),
    shard: z.int().optional().describe("The shard of a bucket with the placement `single`."),
    width: z.int().describe("The number of shards over which its keys lie."),
    slots: z.boolean().describe("Whether the slots of Redis Cluster place its keys."),
    keys: z.int().optional().describe("Only if counted."),
    bytes: z.int().optional().describe("Only if counted."),
  })
  .meta({ id: "Bucket" });

/** Also has every setting, by name. */
export type BucketState = z.infer<typeof BUCKET> & GivenSettings;

export async function listBuckets(caller: Caller): Promise<BucketState[]> {
  const buckets = await caller.adminWith({ shownAs: { type: "listBuckets", deadlineMs: 0 }, start: admin.listBuckets });
  return buckets.map(stateOf);
}

export async function describeBucket(caller: Caller, bucket: string, isCounted: boolean): Promise<BucketState> {
  const shownAs = { type: "describeBucket", deadlineMs: 0, bucket, countKeys: false } as const;
  const state = stateOf(await caller.adminWith({ shownAs, start: (actor) => admin.describeBucket(actor, bucket) }));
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

export function dropBucket(
  caller: Caller,
  bucket: string,
  options: { readonly force: boolean; readonly confirmed: boolean },
  ifId?: number,
): Promise<void> {
  const shownAs = { ...dropRequest(bucket, options), deadlineMs: 0 };
  const retirement = { ifId, isForced: options.force, isConfirmed: options.confirmed };
  return caller.adminWith({ shownAs, start: (actor) => admin.dropBucket(actor, bucket, retirement) });
}

export function emptyBucket(caller: Caller, bucket: string, ifId?: number): Promise<void> {
  const shownAs = { type: "emptyBucket", deadlineMs: 0, bucket } as const;
  return caller.adminWith({ shownAs, start: (actor) => admin.emptyBucket(actor, bucket, ifId) });
}

/** Returns the ticket of the move as soon as it is logged. */
export async function orderMove(
  caller: Caller,
  bucket: string,
  { to, shard, forgetPast }: { readonly to: string; readonly shard?: number | undefined; readonly forgetPast: boolean },
): Promise<number> {
  checkNameSize(bucket);
  const order = (target: MoveTarget) => caller.admin(moveBucket, bucket, target, { forgetPast, wait: false });
  if (to === "shard" && shard !== undefined) return order({ kind: to, shard });
  if ((to === "spread" || to === "slots") && shard === undefined) return order({ kind: to });
  throw badRequest("`to` is shard with a number in `shard`, or spread or slots without one");
}

export async function cancelBucketMove(caller: Caller, bucket: string): Promise<boolean> {
  checkNameSize(bucket);
  return caller.admin(cancelMove, bucket);
}

function stateOf(bucket: BucketRef): BucketState {
  const { name, id, settings } = bucket;
  return { name, id, ...showSettings(settings, "name"), ...admin.shownShard(bucket), ...admin.shownLayout(bucket) };
}
