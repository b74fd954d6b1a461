/** Routes for one key. A value is the body as it is, and its version is the ETag. */
import { z } from "zod";
import { EnvelopeError } from "../../../core/errors.ts";
import { rangeOf } from "../../../record/command-format.ts";
import type { Condition, KeyOperation } from "../../../wire/binary-messages.ts";
import { badRequest, HttpReply, jsonReply, type ReplyHeaders } from "../http-reply.ts";
import { KEY_ENCODING, urlKey } from "../json-values.ts";
import {
  CALL,
  callOf,
  expiryOf,
  INTEGER_TEXT,
  LEVEL,
  PATH,
  PUT_EXPIRY,
  READ,
  RESULT,
  resultJson,
  TIME,
  TIMEOUT,
} from "../json-operations.ts";
import { type Outcome, operate, operateAll, succeeded } from "../calls/key-calls.ts";
import { PRECONDITION_HEADERS, Preconditions, rethrowAsPrecondition } from "../preconditions.ts";
import { RAW_BODY, type Route, type RouteRequest, route } from "../route.ts";

const KEY = "/v1/buckets/{bucket}/keys/{key}";
const KEY_QUERY = { keyEncoding: KEY_ENCODING, ...LEVEL, ...TIMEOUT };
const GET_QUERY = { ...KEY_QUERY, path: PATH, ...READ };
const ETAG = { ETag: "The version of the key." };
const WRITE = { access: "login", query: KEY_QUERY, requestHeaders: PRECONDITION_HEADERS } as const;
const BYTES_TYPE = "application/octet-stream";

type KeyRequest<Query extends z.ZodRawShape = typeof KEY_QUERY> = RouteRequest<
  { readonly bucket: string; readonly key: Uint8Array },
  z.infer<z.ZodObject<Query>>
>;

export const KEY_ROUTES: readonly Route[] = [
  route("getValue", `GET ${KEY}`, {
    summary: "The value of a key, or one field of it",
    access: "login",
    query: GET_QUERY,
    requestHeaders: PRECONDITION_HEADERS,
    replyType: BYTES_TYPE,
    replyHeaders: { ...ETAG, "Envelope-Expires-At": "Milliseconds since 1970, if the key expires." },
    otherStatuses: { 304: "The key has the version of If-None-Match" },
    handle: getValue,
  }),
  route("putValue", `PUT ${KEY}`, {
    ...WRITE,
    summary: "Stores the body as the value of a key",
    query: { ...KEY_QUERY, ...PUT_EXPIRY },
    body: RAW_BODY,
    reply: RESULT,
    replyHeaders: ETAG,
    handle: async (request) => {
      if (request.headers["content-range"] !== undefined)
        throw badRequest("a value is written whole, without Content-Range");
      const put = { type: "put", value: request.body, expiry: expiryOf(request.query), returnOld: false } as const;
      return written(await write(request, (key, condition) => ({ ...put, key, condition })));
    },
  }),
  route("deleteKey", `DELETE ${KEY}`, {
    ...WRITE,
    summary: "Removes a key",
    handle: async (request) => {
      const { found } = await write(request, (key, condition) => ({
        type: "delete",
        key,
        condition,
        returnOld: false,
      }));
      if (found !== true) throw noKey();
    },
  }),
  route("increment", `POST ${KEY}/increment`, {
    ...WRITE,
    summary: "Adds to a counter; a missing one counts as 0",
    body: z.strictObject({
      by: z.union([z.number(), INTEGER_TEXT]).optional().describe("Default: 1. Integers beyond 53 bits are text."),
      float: z.boolean().optional().describe("The counter may have a fraction. Default: whether `by` has one."),
    }),
    reply: RESULT,
    replyHeaders: ETAG,
    handle: async (request) => {
      const { by = 1, float = !Number.isInteger(Number(by)) } = request.body;
      if (float) return written(await write(request, (key) => ({ type: "incrementFloat", key, by: Number(by) })));
      if (typeof by === "number" && !Number.isSafeInteger(by))
        throw badRequest("by: give an integer, beyond 53 bits as text");
      return written(await write(request, (key) => ({ type: "increment", key, by: BigInt(by) })));
    },
  }),
  route("append", `POST ${KEY}/append`, {
    ...WRITE,
    summary: "Appends the body to a value",
    body: RAW_BODY,
    reply: RESULT,
    replyHeaders: ETAG,
    handle: async (request) => written(await write(request, (key) => ({ type: "append", key, value: request.body }))),
  }),
  route("call", `POST ${KEY}/call`, {
    ...WRITE,
    summary: "Runs a command on the key by its name",
    body: z.strictObject(CALL),
    carriesValues: true,
    reply: RESULT,
    replyHeaders: ETAG,
    handle: async (request) => written(await write(request, (key) => callOf(key, request.body))),
  }),
  route("getTtl", `GET ${KEY}/ttl`, {
    summary: "When a key expires; null: never",
    access: "login",
    query: KEY_QUERY,
    reply: z.object({ ttlMs: z.int().nullable(), expiresAtMs: z.int().nullable() }),
    handle: async (request) => {
      const key = keyOf(request);
      const { found, expiresAtMs } = await metadata(request, key);
      if (found !== true) throw noKey();
      if (expiresAtMs === undefined) return { ttlMs: null, expiresAtMs: null };
      const { coordinator } = request.node.port;
      const ref = coordinator.buckets.ref(request.params.bucket);
      const nowMs = coordinator.keysOf(ref).timeOf(ref, rangeOf(key));
      return { ttlMs: Math.max(0, expiresAtMs - nowMs), expiresAtMs };
    },
  }),
  route("setTtl", `PUT ${KEY}/ttl`, {
    ...WRITE,
    summary: "Lets a key expire",
    body: z.strictObject(TIME).refine((time) => Object.keys(time).length === 1, "give ttlMs or expiresAtMs"),
    handle: async (request) => {
      const { changed } = await write(request, (key) => ({
        type: "expire",
        key,
        expiry: expiryOf(request.body),
        only: "all",
      }));
      if (changed !== true) throw noKey();
    },
  }),
  route("removeTtl", `DELETE ${KEY}/ttl`, {
    ...WRITE,
    summary: "Removes the expiry of a key; `changed` says whether it had one",
    reply: RESULT,
    handle: async (request) => written(await write(request, (key) => ({ type: "persist", key }))),
  }),
];

async function getValue(request: KeyRequest<typeof GET_QUERY>): Promise<HttpReply> {
  const { params, query, method, caller } = request;
  const { path } = query;
  const key = keyOf(request);
  const preconditions = new Preconditions(request.headers);
  const whole = { type: method === "HEAD" ? "metadata" : "get", key, versioned: true } as const;
  const outcome = await operate(
    caller,
    params.bucket,
    path === undefined ? whole : { type: "getField", key, path },
    query,
  );
  if (outcome.found !== true) throw path === undefined ? noKey() : new EnvelopeError("NO_KEY", "no such key or field");
  if (preconditions.isUnwanted(outcome)) return new HttpReply(304, headersOf(outcome));
  const content = {
    "content-type": path === undefined ? BYTES_TYPE : "application/json;charset=utf-8",
    ...(outcome.value === undefined ? { "content-length": String(outcome.valueBytes) } : {}),
  };
  return new HttpReply(200, { ...content, ...headersOf(outcome) }, outcome.value);
}

/** Runs a write under the request's preconditions. One without a condition of its own is made atomic with a check. */
async function write(
  request: KeyRequest,
  create: (key: Uint8Array, condition: Condition) => KeyOperation,
): Promise<Outcome> {
  const { caller } = request;
  const { bucket } = request.params;
  const { level } = request.query;
  const key = keyOf(request);
  const condition = await new Preconditions(request.headers).condition(() => metadata(request, key));
  const operation = create(key, condition);
  if (condition.kind === "always" || "condition" in operation)
    return operate(caller, bucket, operation, { level }).catch(rethrowAsPrecondition);
  const operations = [{ type: "check", key, condition } as const, operation];
  const outcomes = operateAll(caller, { buckets: [bucket, bucket], operations, isAtomic: true, level });
  return outcomes.then(([, outcome]) => succeeded(outcome!)).catch(rethrowAsPrecondition);
}

function keyOf({ params, query }: KeyRequest): Uint8Array {
  return urlKey(params.key, query.keyEncoding);
}

function metadata({ caller, params, query: { level } }: KeyRequest, key: Uint8Array): Promise<Outcome> {
  return operate(caller, params.bucket, { type: "metadata", key, versioned: true }, { level });
}

function written(outcome: Outcome): HttpReply {
  return jsonReply(200, resultJson(outcome), headersOf(outcome));
}

function headersOf({ version, expiresAtMs }: Outcome): ReplyHeaders {
  return {
    ...(version === undefined ? {} : { etag: `"${version}"` }),
    ...(expiresAtMs === undefined ? {} : { "envelope-expires-at": String(expiresAtMs) }),
  };
}

function noKey(): EnvelopeError {
  return new EnvelopeError("NO_KEY", "no such key");
}
