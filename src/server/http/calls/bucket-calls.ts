/** Operations on whole buckets as REST and gRPC share them. Main thread only. */
import { z } from "zod";
import { assert } from "../../../core/assert.ts";
import type { BinaryReply } from "../../../wire/binary-messages.ts";
import { parseDurability } from "../../../core/durability.ts";
import { invalidKeep, parseKeep } from "../../../core/bucket-keeps.ts";
import { bucketRights } from "../../access/operation-rights.ts";
import type { Caller } from "./caller.ts";
import { badRequest } from "../http-error.ts";
import { checkNameSize } from "./request-sizes.ts";

const QUOTA_MAX = 10 ** 15 - 1;
const LIMITS = z.strictObject({
  quotaBytes: z.int().min(0).max(QUOTA_MAX).describe("Of keys and values; 0: no limit."),
  quotaKeys: z.int().min(0).max(QUOTA_MAX).describe("0: no limit."),
  rate: z.int().min(0).max(10_000_000).describe("Requests a second on a node without users; 0: the node's setting."),
});
const KEEP = z.union([z.string(), z.int().min(0), z.boolean()]);
const DURABILITY = z.string().describe("`sync`, `os` or `interval:<ms>`.");

export const BUCKET_CHANGES = LIMITS.extend({
  history: KEEP.describe("How long replaced versions are kept: milliseconds, or a duration such as `7d`; true: a day."),
  changes: KEEP.describe("How long changes are kept for watches, in the same form."),
}).partial();
export const BUCKET_SETTINGS = BUCKET_CHANGES.extend({ durability: DURABILITY.optional() });
export const BUCKET = z
  .object({
    name: z.string(),
    id: z.int().describe("Changes when the bucket is emptied."),
    durability: DURABILITY,
    ...LIMITS.shape,
    history: z.int().describe("In milliseconds; 0: off."),
    changes: z.int().describe("In milliseconds; 0: off."),
    keys: z.int().optional().describe("Only if counted."),
    bytes: z.int().optional().describe("Only if counted."),
  })
  .meta({ id: "Bucket" });

export type BucketState = z.infer<typeof BUCKET>;
export type BucketSettings = z.infer<typeof BUCKET_SETTINGS>;

export async function listBuckets(caller: Caller): Promise<BucketState[]> {
  return statesIn(caller, await caller.ask({ type: "listBuckets", deadlineMs: 0 }));
}

export async function describeBucket(caller: Caller, bucket: string, isCounted: boolean): Promise<BucketState> {
  const state = statesIn(
    caller,
    await caller.ask({ type: "describeBucket", deadlineMs: 0, bucket, countKeys: false }),
  )[0]!;
  if (!isCounted) return state;
  const { keys, bytes } = (await caller.command("BUCKET", "INFO", bucket)) as { keys: number; bytes: number };
  return { ...state, keys, bytes };
}

export async function createBucket(caller: Caller, bucket: string, settings: BucketSettings): Promise<void> {
  const { durability } = settings;
  checkNameSize(bucket);
  if (!bucket.isWellFormed()) throw badRequest("invalid bucket name");
  if (durability !== undefined && parseDurability(durability) === null) {
    throw badRequest("durability is sync, os or interval:<milliseconds up to 60000>");
  }
  await caller.command(
    "BUCKET",
    "CREATE",
    bucket,
    ...words({ durability }),
    ...limitWords(settings),
    ...keepWords(settings),
  );
}

/** Limits and durations need different rights, so they are two commands. */
export async function changeBucket(caller: Caller, bucket: string, changes: BucketSettings): Promise<void> {
  checkNameSize(bucket);
  const [limits, keeps] = [limitWords(changes), keepWords(changes)];
  if (limits.length + keeps.length === 0) throw badRequest("give at least one setting");
  const steps = [
    ["QUOTA", bucket, ...limits],
    ["ALTER", bucket, ...keeps],
  ].filter((step) => step.length > 2);
  // A command that will be refused goes first, so that nothing is changed.
  if (!caller.login.principal.may(bucketRights("configureBucket"), bucket, null)) steps.reverse();
  for (const step of steps) await caller.command("BUCKET", ...step);
}

function limitWords({ quotaBytes, quotaKeys, rate }: BucketSettings): string[] {
  return words({ quota: quotaBytes, keys: quotaKeys, rate });
}

function keepWords({ history, changes }: BucketSettings): string[] {
  for (const [name, keep] of Object.entries({ history, changes })) {
    if (keep !== undefined && parseKeep(keep) === null) throw badRequest(invalidKeep(name));
  }
  return words({ history, changes });
}

function words(options: Readonly<Record<string, unknown>>): string[] {
  return Object.entries(options).flatMap(([name, value]) => (value === undefined ? [] : [name, String(value)]));
}

function statesIn({ port }: Caller, reply: BinaryReply): BucketState[] {
  assert(reply.type === "buckets", "a question about buckets is answered with buckets");
  return reply.buckets.map(({ name, id, durability, historyMs: history = 0, changesMs: changes = 0 }) => {
    const { bytes: quotaBytes, keys: quotaKeys, rate } = port.coordinator.buckets.ref(name).quota;
    return { name, id, durability, quotaBytes, quotaKeys, rate, history, changes };
  });
}
