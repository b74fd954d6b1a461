/** Makes the OpenAPI 3.1 document from the routes and the schemas with which they validate. */
import { z } from "zod";
import { ERROR } from "./http-reply.ts";
import { RAW_BODY, type Route } from "./route.ts";

type Json = Record<string, unknown>;
/** Converts a schema, and collects those within it that have an id. */
type Convert = (schema: z.ZodType) => Json;

const JSON_TYPE = "application/json";
const BYTES_TYPE = "application/octet-stream";
const TEXT = { type: "string" };
const BYTES = { type: "string", format: "binary" };
const FAILURE = z.object({ error: ERROR }).meta({ id: "Failure" });
const FAILED = { $ref: "#/components/responses/Failed" };

export function openApiDocument(routes: readonly Route[], version: string): Json {
  const schemas: Json = {};
  const convert: Convert = (schema) => {
    // Within an object, a schema with an id becomes a reference.
    const made = z.toJSONSchema(z.object({ schema }), { io: "input", unrepresentable: "any" });
    const { $defs, properties } = JSON.parse(JSON.stringify(made).replaceAll("#/$defs/", "#/components/schemas/"));
    Object.assign(schemas, $defs);
    return properties.schema;
  };
  const paths: Record<string, Json> = {};
  for (const route of routes.filter(({ isHidden }) => isHidden !== true)) {
    const path = route.path.replace("*}", "}");
    paths[path] = { ...paths[path], [route.method.toLowerCase()]: operationOf(route, convert) };
  }
  return {
    openapi: "3.1.0",
    info: { title: "EnvelopeDB", version, license: { name: "MIT", identifier: "MIT" } },
    servers: [{ url: "/" }],
    security: [{ token: [] }, { password: [] }, {}],
    paths,
    components: {
      responses: { Failed: { description: "An error", content: { [JSON_TYPE]: { schema: convert(FAILURE) } } } },
      securitySchemes: { token: { type: "http", scheme: "bearer" }, password: { type: "http", scheme: "basic" } },
      schemas,
    },
  };
}

function operationOf(route: Route, convert: Convert): Json {
  const { id, summary, access, body } = route;
  return {
    operationId: id,
    summary,
    ...(access === "public" ? { security: [] } : {}),
    parameters: parametersOf(route, convert),
    ...(body === undefined ? {} : { requestBody: requestBodyOf(body, convert) }),
    responses: responsesOf(route, convert),
  };
}

function requestBodyOf(body: z.ZodType, convert: Convert): Json {
  if (body === RAW_BODY) return { required: true, content: { [BYTES_TYPE]: { schema: BYTES } } };
  return { required: !body.safeParse({}).success, content: { [JSON_TYPE]: { schema: convert(body) } } };
}

function parametersOf({ path, query, requestHeaders = {} }: Route, convert: Convert): Json[] {
  return [
    ...[...path.matchAll(/\{(\w+)/g)].map(([, name]) => ({ name, in: "path", required: true, schema: TEXT })),
    ...Object.entries<z.ZodType>(query.shape).map(([name, field]) => {
      const { description, ...schema } = convert(field);
      return { name, in: "query", required: !field.safeParse(undefined).success, description, schema };
    }),
    ...Object.entries(requestHeaders).map(([name, description]) => ({ name, in: "header", description, schema: TEXT })),
  ];
}

function responsesOf(route: Route, convert: Convert): Json {
  const content = contentOf(route, convert);
  const { status = content === undefined ? 204 : 200, replyHeaders = {}, otherStatuses = {} } = route;
  const headers = Object.entries(replyHeaders).map(([name, description]) => [name, { description, schema: TEXT }]);
  const others = Object.entries(otherStatuses).map(([other, description]) => {
    return [other, other === "304" ? { description } : { description, content }];
  });
  return {
    [status]: { description: "Success", headers: Object.fromEntries(headers), content },
    ...Object.fromEntries(others),
    "4XX": FAILED,
    "5XX": FAILED,
  };
}

/** OpenAPI 3.1 cannot describe the items of a stream; `x-itemSchema` is named after the field of version 3.2. */
function contentOf({ reply, replyType }: Route, convert: Convert): Json | undefined {
  const schema = reply === undefined ? undefined : convert(reply);
  if (replyType === undefined) return schema === undefined ? undefined : { [JSON_TYPE]: { schema } };
  if (replyType === JSON_TYPE) return { [JSON_TYPE]: { schema: schema ?? {} } };
  return { [replyType]: { schema: replyType.startsWith("text/") ? TEXT : BYTES, "x-itemSchema": schema } };
}
