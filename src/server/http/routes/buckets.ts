/** Routes for buckets as a whole. */
import { z } from "zod";
import {
  BUCKET,
  BUCKET_CHANGES,
  BUCKET_SETTINGS,
  type BucketSettings,
  changeBucket,
  createBucket,
  describeBucket,
  listBuckets,
} from "../bucket-calls.ts";
import type { Caller } from "../caller.ts";
import { type HttpReply, jsonReply } from "../http-reply.ts";
import { type Route, route } from "../route.ts";

const CREATED = z.object({ name: z.string() });

export const BUCKET_ROUTES: readonly Route[] = [
  route({
    id: "listBuckets",
    method: "GET",
    path: "/v1/buckets",
    summary: "The buckets in which the caller has a right",
    access: "login",
    reply: z.object({ buckets: z.array(BUCKET) }),
    handle: async ({ caller }) => ({ buckets: await listBuckets(caller) }),
  }),
  route({
    id: "createBucket",
    method: "POST",
    path: "/v1/buckets",
    summary: "Creates a bucket",
    access: "login",
    body: BUCKET_SETTINGS.extend({ name: z.string() }),
    status: 201,
    reply: CREATED,
    handle: ({ body, caller }) => create(caller, body.name, body),
  }),
  route({
    id: "putBucket",
    method: "PUT",
    path: "/v1/buckets/{bucket}",
    summary: "Creates the bucket of this path",
    access: "login",
    body: BUCKET_SETTINGS,
    status: 201,
    reply: CREATED,
    handle: ({ params, body, caller }) => create(caller, params.bucket, body),
  }),
  route({
    id: "getBucket",
    method: "GET",
    path: "/v1/buckets/{bucket}",
    summary: "The settings of a bucket",
    access: "login",
    query: { count: z.boolean().default(false).describe("Counts keys and bytes, by a walk over all keys.") },
    reply: BUCKET,
    handle: ({ params, query, caller }) => describeBucket(caller, params.bucket, query.count),
  }),
  route({
    id: "changeBucket",
    method: "PATCH",
    path: "/v1/buckets/{bucket}",
    summary: "Changes the given settings of a bucket",
    access: "login",
    body: BUCKET_CHANGES,
    handle: ({ params, body, caller }) => changeBucket(caller, params.bucket, body),
  }),
  route({
    id: "dropBucket",
    method: "DELETE",
    path: "/v1/buckets/{bucket}",
    summary: "Removes a bucket with all its keys",
    access: "login",
    handle: async ({ params: { bucket }, caller }) => {
      await caller.ask({ type: "dropBucket", deadlineMs: 0, bucket });
    },
  }),
  route({
    id: "emptyBucket",
    method: "POST",
    path: "/v1/buckets/{bucket}/empty",
    summary: "Removes all keys of a bucket",
    access: "login",
    handle: async ({ params: { bucket }, caller }) => {
      await caller.ask({ type: "emptyBucket", deadlineMs: 0, bucket });
    },
  }),
];

async function create(caller: Caller, name: string, settings: BucketSettings): Promise<HttpReply> {
  await createBucket(caller, name, settings);
  return jsonReply(201, { name }, { location: `/v1/buckets/${encodeURIComponent(name)}` });
}
