/** The route for scans: one line of JSON for each key. */
import { z } from "zod";
import { PARTITION_COUNT } from "../../../core/levels.ts";
import type { ScanReplyEntry } from "../../../wire/binary-messages.ts";
import type { Caller } from "../calls/caller.ts";
import { jsonText, LINES_TYPE, streamedReply } from "../http-reply.ts";
import { bytesFields, bytesJson, KEY_ENCODING, urlKey } from "../json-values.ts";
import { LEVEL, TIMEOUT } from "../json-operations.ts";
import { type ScanOptions, scanPages } from "../calls/key-calls.ts";
import { type Route, route } from "../route.ts";
import { COLLECTION_TYPES, withKeyType } from "../../../core/key-types.ts";

export const KEY_TYPE = {
  keyType: z.enum(COLLECTION_TYPES).optional().describe("Only for a collection, whose value is empty."),
};
export const ENTRY = z
  .object({ ...bytesFields("key"), ...bytesFields("value"), expiresAtMs: z.int().nullable(), ...KEY_TYPE })
  .meta({ id: "Entry" });

export const SCAN_ROUTES: readonly Route[] = [
  route("scan", "GET /v1/buckets/{bucket}/keys", {
    summary: "Keys in the order of their bytes, as JSON lines; an error on the way is the last line",
    access: "login",
    query: {
      prefix: z.string().default(""),
      start: z.string().optional().describe("The lowest key."),
      end: z.string().optional().describe("Only keys below this one."),
      after: z.string().optional().describe("Continues a scan whose last key was this one."),
      limit: z.int().min(1).optional(),
      reverse: z.boolean().default(false),
      keysOnly: z.boolean().default(false),
      keyEncoding: KEY_ENCODING,
      partition: z
        .int()
        .meta({ minimum: 0, maximum: PARTITION_COUNT - 1 })
        .optional()
        .describe("Only this partition of a quorum bucket."),
      ...LEVEL,
      ...TIMEOUT,
    },
    replyType: LINES_TYPE,
    reply: ENTRY,
    handle: ({ params: { bucket }, query, caller }) => {
      const { keyEncoding, limit = 0 } = query;
      const [start, end, after] = [query.start, query.end, query.after].map((key) =>
        key === undefined ? undefined : urlKey(key, keyEncoding),
      );
      const options = { ...query, bucket, prefix: urlKey(query.prefix, keyEncoding), start, end, after, limit };
      return streamedReply(LINES_TYPE, lines(caller, options), (error) => `${error}\n`);
    },
  }),
];

export function entryJson({ key, value, expiryMs, keyType }: ScanReplyEntry, keysOnly = false): z.infer<typeof ENTRY> {
  const content = keysOnly ? {} : bytesJson("value", value);
  return withKeyType({ ...bytesJson("key", key), ...content, expiresAtMs: expiryMs || null }, keyType);
}

async function* lines(caller: Caller, options: ScanOptions): AsyncGenerator<string> {
  for await (const entries of scanPages(caller, options)) {
    yield entries.map((entry) => `${jsonText(entryJson(entry, options.keysOnly))}\n`).join("");
  }
}
