/** Routes for the changes of keys as server-sent events, and for the history of one key. */
import { z } from "zod";
import type { EnvelopeError } from "../../../core/errors.ts";
import type { WatchReplyChange } from "../../../wire/binary-reply-format.ts";
import type { Caller } from "../calls/caller.ts";
import { changePages, versionsOf, type WatchOptions } from "../calls/change-calls.ts";
import type { Exchange } from "../exchange.ts";
import { badRequest, errorJson, HttpError, HttpReply, jsonText, streamedReply, thrown } from "../http-reply.ts";
import { bytesFields, bytesJson, KEY_ENCODING, urlKey } from "../json-values.ts";
import { TIMEOUT, VERSION } from "../json-operations.ts";
import { type Route, route } from "../route.ts";
import { withKeyType } from "../../../core/key-types.ts";
import { KEY_TYPE } from "./scan.ts";

const EVENTS_TYPE = "text/event-stream";
const RECONNECT_MS = 1_000;
const CONTENT = { version: VERSION, ...bytesFields("value"), expiresAtMs: z.int().nullable(), ...KEY_TYPE };
const CHANGE = z
  .object({ type: z.enum(["put", "delete", "expire"]), ...bytesFields("key"), ...CONTENT, ...bytesFields("previous") })
  .meta({ id: "Change" });
const KEY_VERSION = z.object({ ...CONTENT, timeMs: z.int(), deleted: z.boolean() }).meta({ id: "KeyVersion" });

export const CHANGE_ROUTES: readonly Route[] = [
  route("watch", "GET /v1/buckets/{bucket}/changes", {
    summary: "Changes of a key or prefix as server-sent events; needs the bucket setting `changes`",
    access: "login",
    query: {
      key: z.string().optional(),
      prefix: z.string().optional(),
      since: z.string().optional().describe("Continues after the event with this id, on any node."),
      previous: z.boolean().default(false).describe("Adds the value before each change."),
      keyEncoding: KEY_ENCODING,
      ...TIMEOUT,
    },
    requestHeaders: { "Last-Event-ID": "Takes the place of `since`. Browsers send it when they reconnect." },
    replyType: EVENTS_TYPE,
    reply: CHANGE,
    handle: ({ params: { bucket }, query, headers, caller }) => {
      if (query.key !== undefined && query.prefix !== undefined) throw badRequest("give key or prefix, not both");
      const key = urlKey(query.key ?? query.prefix ?? "", query.keyEncoding);
      const since = headers["last-event-id"]?.toString() || query.since || null;
      const options = { bucket, key, isPrefix: query.key === undefined, since, withPrevious: query.previous };
      return streamedReply(EVENTS_TYPE, events(caller, options), errorEvent);
    },
  }),
  route("getHistory", "GET /v1/buckets/{bucket}/keys/{key}/history", {
    summary: "The versions of a key, newest first; needs the bucket setting `history`",
    access: "login",
    query: {
      before: VERSION.optional().describe("Only versions older than this one."),
      limit: z.int().min(1).optional().describe("Default: 100."),
      keyEncoding: KEY_ENCODING,
      ...TIMEOUT,
    },
    reply: z.object({ versions: z.array(KEY_VERSION), more: z.boolean().describe("Older versions may follow.") }),
    handle: async ({ params, query, caller }) => {
      const before = query.before === undefined ? null : BigInt(query.before);
      const found = await versionsOf(caller, params.bucket, urlKey(params.key, query.keyEncoding), before, query.limit);
      const versions = found.versions.map(({ version, timeMs, deleted, value, expiresAtMs, keyType }) => {
        const content = deleted ? {} : withKeyType(bytesJson("value", value), keyType);
        return { version: String(version), timeMs, deleted, ...content, expiresAtMs: expiresAtMs || null };
      });
      return { versions, more: found.more };
    },
  }),
];

/**
 * An EventSource gives up for good at any status but 200. So it gets a temporary refusal as a stream that ends after
 * one event, and then reconnects by itself. Null for other clients and other errors.
 */
export function reconnectionReply({ method, headers }: Exchange, error: EnvelopeError): HttpReply | null {
  const { status } = error instanceof HttpError ? error : thrown(error);
  if (method !== "GET" || headers.accept !== EVENTS_TYPE || (status !== 503 && status !== 429)) return null;
  const body = `retry: ${RECONNECT_MS}\n${errorEvent(jsonText(errorJson(error)))}`;
  return new HttpReply(200, { "content-type": EVENTS_TYPE }, body);
}

function errorEvent(json: string): string {
  return `event: error\ndata: ${json}\n\n`;
}

/**
 * Changes are events without a name. An event `progress` only brings an id, so that a quiet watch can be resumed too.
 */
async function* events(caller: Caller, options: WatchOptions): AsyncGenerator<string> {
  for await (const { changes, token } of changePages(caller, options)) {
    if (changes.length === 0) yield `event: progress\nid: ${token}\ndata: {}\n\n`;
    else yield changes.map((change) => `id: ${change.token}\ndata: ${jsonText(changeJson(change))}\n\n`).join("");
  }
}

function changeJson(change: WatchReplyChange): z.infer<typeof CHANGE> {
  const { type, key, value, previous, version, expiryMs, keyType } = change;
  return {
    type,
    ...withKeyType(bytesJson("key", key), keyType),
    ...(value === null ? {} : bytesJson("value", value)),
    ...(previous === null ? {} : bytesJson("previous", previous)),
    version: String(version),
    expiresAtMs: expiryMs || null,
  };
}
