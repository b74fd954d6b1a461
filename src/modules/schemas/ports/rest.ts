/** Routes for the schemas of a bucket. */
import { z } from "zod";
import type { SchemaVersion } from "../node.ts";
import { addSchema, checkValues, disableSchema, getSchema, listSchemas } from "./schemas.ts";
import { badRequest } from "../../../server/http/http-reply.ts";
import { bytesFields, bytesJson } from "../../../server/http/json-values.ts";
import { type Route, route } from "../../../server/http/route.ts";

const SCHEMA = z.unknown().describe("A JSON Schema of draft 2020-12.");
const VERSION = z.object({ version: z.int(), schema: SCHEMA, enforced: z.boolean() }).meta({ id: "SchemaVersion" });
const VIOLATION = z.object({
  ...bytesFields("key"),
  path: z.string().describe("The part of the value, such as `$.tags[0]`."),
  rule: z.string().describe("The keyword, or `json`, `size` or `budget`."),
  schemaPath: z.string(),
  message: z.string(),
});

export const SCHEMA_ROUTES: readonly Route[] = [
  route("addSchema", "POST /v1/buckets/{bucket}/schemas", {
    summary: "Adds the next version of the bucket's schema, and enforces it",
    access: "login",
    body: z.strictObject({ schema: SCHEMA }),
    carriesValues: true,
    reply: z.object({ version: z.int() }),
    handle: async ({ params, body, caller }) => ({
      version: await caller.admin(addSchema, params.bucket, textOf(body.schema), 0),
    }),
  }),
  route("listSchemas", "GET /v1/buckets/{bucket}/schemas", {
    summary: "The versions of the bucket's schema, oldest first",
    access: "login",
    reply: z.object({ versions: z.array(VERSION) }),
    handle: async ({ params, caller }) => ({
      versions: (await caller.admin(listSchemas, params.bucket, null)).map(shown),
    }),
  }),
  route("getSchema", "GET /v1/buckets/{bucket}/schemas/{version}", {
    summary: "One version of the bucket's schema, by its number or as `latest`",
    access: "login",
    reply: VERSION,
    handle: async ({ params: { bucket, version }, caller }) => {
      if (!/^(?:latest|[1-9]\d{0,9})$/.test(version)) throw badRequest("a version is a number from 1 on, or latest");
      return shown(await caller.admin(getSchema, bucket, version === "latest" ? 0 : Number(version)));
    },
  }),
  route("disableSchema", "POST /v1/buckets/{bucket}/disable-schema", {
    summary: "Lets the bucket accept any value again; the versions stay",
    access: "login",
    handle: ({ params, caller }) => caller.admin(disableSchema, params.bucket, false),
  }),
  route("checkSchema", "POST /v1/buckets/{bucket}/check-schema", {
    summary: "One page of the stored values that the newest version, another one or a given schema would refuse",
    access: "login",
    body: z.strictObject({
      version: z.int().min(1).optional(),
      schema: SCHEMA.optional(),
      cursor: z.string().optional(),
    }),
    carriesValues: true,
    reply: z.object({
      violations: z.array(VIOLATION),
      checked: z.int().describe("The number of values that this page has checked."),
      cursor: z.string().nullable().describe("Send it for the next page. Null after the last one."),
    }),
    handle: async ({ params, body: { version = 0, schema, cursor = "" }, caller }) => {
      const request = { version, json: schema === undefined ? null : textOf(schema), cursor };
      const page = await caller.admin(checkValues, params.bucket, request);
      const violations = page.violations.map(({ key, ...violation }) => ({ ...bytesJson("key", key), ...violation }));
      return { ...page, violations, cursor: page.cursor || null };
    },
  }),
];

function textOf(schema: unknown): string {
  try {
    return JSON.stringify(schema) ?? "";
  } catch (cause) {
    throw cause instanceof RangeError ? badRequest("the schema is nested too deeply") : cause;
  }
}

function shown({ version, json, isEnforced }: SchemaVersion): z.input<typeof VERSION> {
  return { version, schema: JSON.parse(json), enforced: isEnforced };
}
