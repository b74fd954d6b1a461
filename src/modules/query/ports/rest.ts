/** Routes for indexes and queries. The schemas give the types; the shared functions check the rest. */
import { z } from "zod";
import { text } from "../../../core/bytes/bytes.ts";
import { OPERATORS } from "../../../core/given-options.ts";
import { parseExact } from "../../../core/text/exact-json.ts";
import type { ReplyIndex } from "../../../wire/binary-reply-format.ts";
import { AGGREGATE_FUNCTIONS, packVector } from "../../../wire/find-request-format.ts";
import { LIMIT_MAX } from "../language/query.ts";
import { type ShownTotal, shownTotal } from "./binary.ts";
import { askAbout, jsonOf, parsedIndex } from "./http-calls.ts";
import { TIMEOUT } from "../../../server/http/json-operations.ts";
import { bytesFields, bytesFrom, bytesJson } from "../../../server/http/json-values.ts";
import { type Route, route } from "../../../server/http/route.ts";
import { ENTRY, entryJson } from "../../../server/http/routes/scan.ts";

/** A schema for records would drop a field named `__proto__`. */
const OBJECT = z.unknown().meta({ type: "object", additionalProperties: true });
const FIELD = z
  .strictObject({
    name: z.string(),
    type: z.string().describe("string, number, boolean, searchable, words, text or vector."),
    path: z.string().optional().describe("Default: the name, such as `address.city`."),
    caseSensitive: z.boolean().optional(),
    separator: z.string().optional().describe("Splits a string into several values."),
    weight: z.int().optional().describe("How often each word of a searchable field counts in a rank. Default: 1."),
    dimensions: z.int().optional(),
    metric: z.string().optional().describe("cosine, l2 or ip."),
    algorithm: z.string().optional().describe("hnsw or flat."),
    m: z.int().optional(),
    efConstruction: z.int().optional(),
    efSearch: z.int().optional(),
  })
  .meta({ id: "IndexField" });
const INDEX = z
  .object({
    name: z.string(),
    fields: z.array(FIELD),
    unique: z.boolean(),
    separate: z.boolean().describe("Each field has entries of its own, as in an index of FT.CREATE."),
    on: z.literal("hash").optional().describe("Present if FT.CREATE has made it for hashes."),
    prefixes: z.array(z.object(bytesFields("prefix"))),
    state: z.enum(["building", "ready", "failed"]),
    keysRead: z.int().describe("The keys that the build has read so far."),
    shardsReady: z.int(),
    shardCount: z.int(),
    error: z.string().nullable().describe("Why the build has failed, or why a ready index searches slowly."),
    warning: z.string().optional().describe("Present if most values have another type than a field declares."),
  })
  .meta({ id: "Index" });
const FILTER = {
  where: OBJECT.optional().describe(
    'Such as `{"population":{"gte":50000},"name":{"contains":"burg","caseSensitive":false}}`. ' +
      `The operators are ${OPERATORS.join(", ")}. ` +
      '`{"$search":"printer jam"}` searches all searchable fields of an index.',
  ),
  ...bytesFields("prefix"),
  index: z.string().optional().describe("Uses only this index."),
};
const SCAN = z.boolean().optional().describe("Lets the query read all keys if no index fits.");
const COUNTED = { ...FILTER, scan: SCAN, offset: z.int().min(0).optional().describe("A count ignores it.") };
const ORDER_FIELD = z.union([z.string(), z.strictObject({ field: z.string(), reverse: z.boolean().optional() })]);
const PAGE = z.strictObject({
  ...FILTER,
  scan: SCAN,
  orderBy: z
    .union([z.string(), z.array(ORDER_FIELD)])
    .optional()
    .describe("A field, a list of fields, or `$relevance` for the best hits of a search first."),
  reverse: z.boolean().optional(),
  includeMissing: z
    .boolean()
    .optional()
    .describe("With false, values that lack a field of orderBy are left out. Otherwise they come last."),
  limit: z.int().min(1).optional().describe(`Default: 100. At most ${LIMIT_MAX}.`),
  offset: z.int().min(0).optional().describe("Skips so many matches. It is refused beside a cursor."),
  after: z.string().nullable().optional().describe("The cursor of the previous page."),
  before: z.string().nullable().optional().describe("The field previous of the next page."),
  until: z.string().nullable().optional().describe("A cursor with which the page ends, without the default limit."),
  keysOnly: z.boolean().optional(),
});
const GROUP_VALUE = z.unknown().describe("A string, number or boolean.");
const RESULT = z.unknown().describe("A number, or the value that min or max has found. Only a sum is never null.");
const TOTAL = {
  result: RESULT.optional(),
  groups: z
    .array(z.object({ value: GROUP_VALUE, result: RESULT }))
    .optional()
    .describe("With by, in place of result."),
};
const PARTS = OBJECT.refine((given) => given !== undefined, "is required").describe(
  'The parts by their names, such as `{"all":{"count":true},"best":{"sum":"items.n","by":"items.sku","top":10}}`. ' +
    "A part has one of count, sum, average, min and max. Its `by` is a field, `{field, ranges}` with ascending " +
    "numbers or dates, or `{field, unit, timeZone}` with hour, day, week, month or year. " +
    "The value of a range is its lower bound, and null for the first.",
);
const USED = z.string().nullable().describe("The index that was used; null if the keys were scanned.");
const QUERY = { access: "login", query: TIMEOUT, carriesValues: true, exactFields: ["where", "parts"] } as const;

export const FIND_ROUTES: readonly Route[] = [
  route("listIndexes", "GET /v1/buckets/{bucket}/indexes", {
    summary: "The indexes of a bucket, with the progress of their builds",
    access: "login",
    reply: z.object({ indexes: z.array(INDEX) }),
    handle: async ({ params, caller }) => ({
      indexes: (await askAbout(caller, "listIndexes", params)).indexes.map(indexJson),
    }),
  }),
  route("putIndex", "PUT /v1/buckets/{bucket}/indexes/{name}", {
    summary: "Creates an index, which is built in the background; an equal one is no error",
    access: "login",
    body: z.strictObject({
      fields: z.union([z.array(FIELD), OBJECT]).describe('A list, or an object such as `{"country":"string"}`.'),
      unique: z.boolean().optional(),
      ...bytesFields("prefix"),
    }),
    reply: INDEX,
    handle: async ({ params, body, caller }) =>
      indexJson((await askAbout(caller, "createIndex", { ...params, ...split(body) })).indexes[0]!),
  }),
  route("dropIndex", "DELETE /v1/buckets/{bucket}/indexes/{name}", {
    summary: "Removes an index",
    access: "login",
    handle: async ({ params, caller }) => void (await askAbout(caller, "dropIndex", params)),
  }),
  route("verifyIndex", "POST /v1/buckets/{bucket}/indexes/{name}/verify", {
    summary: "Compares an index with all values",
    access: "login",
    query: TIMEOUT,
    reply: z.object({
      ok: z.boolean().describe("Whether missing, stale and duplicates are all 0."),
      ...{ keys: z.int(), documents: z.int(), notIndexed: z.int(), entries: z.int() },
      ...{ missing: z.int(), stale: z.int(), duplicates: z.int(), ...bytesFields("faultyKey") },
    }),
    handle: async ({ params, caller }) => {
      const { type: _, faultyKey, ...counts } = await askAbout(caller, "verifyIndex", params);
      const ok = counts.missing + counts.stale + counts.duplicates === 0;
      return { ok, ...counts, ...(faultyKey && bytesJson("faultyKey", faultyKey)) };
    },
  }),
  route("find", "POST /v1/buckets/{bucket}/find", {
    summary: "One page of the JSON values that match a query",
    ...QUERY,
    body: PAGE,
    reply: z.object({
      entries: z.array(ENTRY),
      cursor: z.string().nullable().describe("Null on the last page, and on one that has reached until."),
      previous: z.string().nullable().describe("Null on the first page."),
      index: USED,
      examined: z.int().describe("The values that were read for this page."),
    }),
    handle: async ({ params, body, caller }) => {
      const found = await askAbout(caller, "find", { ...params, ...splitPage(body) });
      const { entries, cursor, previous = null, index, examined = 0 } = found;
      return { entries: entries.map((entry) => entryJson(entry, body.keysOnly)), cursor, previous, index, examined };
    },
  }),
  route("explain", "POST /v1/buckets/{bucket}/explain", {
    summary: "The plans of a page, as text for people",
    ...QUERY,
    body: PAGE,
    reply: z.object({ plans: z.string().describe("Its form may change in any release.") }),
    handle: async ({ params, body, caller }) => {
      const { json } = await askAbout(caller, "explain", { ...params, ...splitPage(body) });
      return { plans: JSON.parse(text(json)) };
    },
  }),
  route("countFound", "POST /v1/buckets/{bucket}/count", {
    summary: "The number of JSON values that match a query",
    ...QUERY,
    body: z.strictObject(COUNTED),
    reply: z.object({ count: z.int(), index: USED }),
    handle: async ({ params, body, caller }) => {
      const { count, index } = await askAbout(caller, "countFound", { ...params, ...split(body) });
      return { count, index };
    },
  }),
  route("countFoundBy", "POST /v1/buckets/{bucket}/count-by", {
    summary: "The number of matches for each value of a field",
    ...QUERY,
    body: z.strictObject({ field: z.string(), ...COUNTED }),
    reply: z.object({
      groups: z.array(z.object({ value: GROUP_VALUE, count: z.int() })),
      index: USED,
    }),
    handle: async ({ params, body: { field, ...rest }, caller }) => {
      const { groups, index } = await askAbout(caller, "countFoundBy", { ...params, ...split(rest), field });
      return { groups: groups.map(({ value, count }) => ({ value: parseExact(value), count })), index };
    },
  }),
  route("aggregate", "POST /v1/buckets/{bucket}/aggregate", {
    summary: "The sum, minimum, maximum or average of a field over the matches, or over each group of them",
    ...QUERY,
    body: z.strictObject({
      function: z.enum(AGGREGATE_FUNCTIONS),
      field: z.string(),
      by: z.string().optional().describe("The field whose values form the groups."),
      ...COUNTED,
    }),
    reply: z.object({ ...TOTAL, index: USED }),
    handle: async ({ params, body: { function: name, field, by = null, ...rest }, caller }) => {
      const question = { ...params, ...split(rest), function: name, field, by };
      const reply = await askAbout(caller, "aggregate", question);
      return { ...totalJson(reply), index: reply.index };
    },
  }),
  route("totals", "POST /v1/buckets/{bucket}/totals", {
    summary: "Several counts, sums, averages, minima and maxima of the matches, in one pass and at one moment",
    ...QUERY,
    body: z.strictObject({ parts: PARTS, ...COUNTED }),
    reply: z.object({ parts: z.record(z.string(), z.object(TOTAL)), index: USED }),
    handle: async ({ params, body: { parts: asked, ...rest }, caller }) => {
      const { parts, index } = await askAbout(caller, "totals", { ...params, ...split(rest), parts: jsonOf(asked) });
      return { parts: Object.fromEntries(parts.map((part) => [part.name, totalJson(shownTotal(part))])), index };
    },
  }),
  route("nearest", "POST /v1/buckets/{bucket}/nearest", {
    summary: "The values whose vectors are nearest to a given one, the nearest first",
    ...QUERY,
    body: z.strictObject({
      field: z.string(),
      vector: z.array(z.number()),
      k: z.int().min(1).optional().describe("Default: 10."),
      efSearch: z.int().min(1).optional(),
      keysOnly: z.boolean().optional(),
      ...FILTER,
    }),
    reply: z.object({ hits: z.array(z.object({ ...ENTRY.shape, distance: z.number() })), index: z.string() }),
    handle: async ({ params, body: { field, vector, ...rest }, caller }) => {
      const question = { ...params, ...split(rest), field, vector: packVector(vector) };
      const { hits, index } = await askAbout(caller, "nearest", question);
      return { hits: hits.map((hit) => ({ ...entryJson(hit, rest.keysOnly), distance: hit.distance })), index };
    },
  }),
];

function split<Body extends { prefix?: string | undefined; prefixBase64?: string | undefined }>(body: Body) {
  const prefix = bytesFrom("prefix", body);
  return {
    options: { ...body, prefix: undefined, prefixBase64: undefined },
    prefixes: prefix === null ? [] : [prefix],
  };
}

function totalJson({ result, groups }: ShownTotal) {
  if (result !== null) return { result: parseExact(result) };
  return { groups: groups.map((one) => ({ value: parseExact(one.value), result: parseExact(one.result) })) };
}

function indexJson(index: ReplyIndex): z.input<typeof INDEX> {
  return { ...parsedIndex(index), prefixes: index.prefixes.map((prefix) => bytesJson("prefix", prefix)) };
}

/** An empty cursor is no cursor. */
function splitPage(body: z.infer<typeof PAGE>): ReturnType<typeof split> {
  const { after, before, until } = body;
  return split({ ...body, after: after || null, before: before || undefined, until: until || undefined });
}
