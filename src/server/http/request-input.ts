/** Reads and validates the query and the body of a request by the schemas of its route. Main thread only. */
import { isUtf8 } from "node:buffer";
import { z } from "zod";
import { text } from "../../core/bytes/bytes.ts";
import type { ClientPortSettings } from "../port/settings.ts";
import type { Exchange } from "./exchange.ts";
import { badRequest, HttpError } from "./http-reply.ts";
import { queryPairs } from "./route-table.ts";
import { isApiPath, RAW_BODY, type Route } from "./route.ts";
import { parseExact } from "../../core/text/exact-json.ts";

/** For bodies without values. */
const PLAIN_BODY_BYTES_MAX = 64 * 1024;
/** Room in a body besides one key and one value of the largest size. */
const SLACK_BYTES = 1024 * 1024;
/** Fields and elements in a body. Millions of tiny ones would keep the thread for seconds. */
export const FIELDS_MAX = 100_000;
const PROBLEMS_SHOWN_MAX = 10;
const NAME_LENGTH_SHOWN_MAX = 64;
const [QUOTE, BACKSLASH, COMMA, BRACKET, BRACE] = Buffer.from('"\\,[{');

/** The largest body of any request: base64 takes four bytes for three. */
export function bodyBytesMax({ keyBytesMax, valueBytesMax }: ClientPortSettings): number {
  return Math.ceil(((keyBytesMax + valueBytesMax) * 4) / 3) + SLACK_BYTES;
}

/** Every route that has the parameter `timeoutMs` gets its deadline from it. */
export function queryOf({ path, query: schema }: Route, query: string): { readonly timeoutMs?: number } {
  if (!isApiPath(path)) return knownParameters(schema, query);
  const pairs = [...queryPairs(query)].map(([name, value]) => [name, typed(value, schema.shape[name])]);
  return validated(schema, Object.fromEntries(pairs), "parameter");
}

/** Supervisors and load balancers add parameters of their own, so routes outside the API ignore invalid ones. */
function knownParameters({ shape }: z.ZodObject, query: string): object {
  const isKnown = ([name, value]: [string, string]): boolean =>
    Object.hasOwn(shape, name) && z.safeParse(shape[name], value).success;
  return Object.fromEntries([...new URLSearchParams(query)].filter(isKnown));
}

export async function bodyOf(
  { body: schema, carriesValues, exactFields = [], method, access }: Route,
  exchange: Exchange,
): Promise<unknown> {
  if (method === "GET") return undefined;
  const { settings } = exchange.connection.port;
  const { "content-encoding": encoding = "identity", "content-type": type = "" } = exchange.headers;
  if (encoding !== "identity") throw new HttpError(415, "INVALID_ARGUMENT", "send the body without Content-Encoding");
  if (schema === RAW_BODY) return exchange.body(access === "public" ? PLAIN_BODY_BYTES_MAX : settings.valueBytesMax, 1);
  const bytes = await exchange.body(carriesValues === true ? bodyBytesMax(settings) : PLAIN_BODY_BYTES_MAX);
  if (bytes.length > 0 && !/^application\/(?:[\w.-]+\+)?json\s*(?:;|$)/i.test(type)) {
    throw new HttpError(415, "INVALID_ARGUMENT", "send the body with Content-Type: application/json");
  }
  return validated(schema ?? NO_FIELDS, bytes.length === 0 ? {} : parsed(bytes, exactFields), "field");
}

const NO_FIELDS = z.strictObject({});

/** Throws TOO_LARGE if the JSON has more than FIELDS_MAX parts. */
export function checkJsonFields(bytes: Uint8Array): void {
  if (bytes.length <= FIELDS_MAX) return;
  let count = 0;
  let isInString = false;
  for (let at = 0; at < bytes.length; at++) {
    const byte = bytes[at];
    if (byte === QUOTE) isInString = !isInString;
    else if (isInString) at += byte === BACKSLASH ? 1 : 0;
    else if ((byte === COMMA || byte === BRACKET || byte === BRACE) && ++count > FIELDS_MAX) throw tooManyFields();
  }
}

export function tooManyFields(): HttpError {
  return new HttpError(413, "TOO_LARGE", `the body has more than ${FIELDS_MAX} fields`);
}

/** The parser's message is not passed on, because it may quote a password. */
function parsed(bytes: Uint8Array, exactFields: readonly string[]): unknown {
  if (!isUtf8(bytes)) throw badRequest("the body is not UTF-8");
  checkJsonFields(bytes);
  try {
    const body = JSON.parse(text(bytes));
    const given = exactFields.filter((name) => body?.[name] !== undefined);
    const exact = given.length > 0 ? (parseExact(text(bytes)) as Record<string, unknown>) : {};
    for (const name of given) body[name] = exact[name];
    return body;
  } catch (cause) {
    if (cause instanceof SyntaxError || cause instanceof RangeError) throw badRequest("the body is not valid JSON");
    throw cause;
  }
}

/** The text of a parameter as the number or boolean that its schema wants; unchanged if it is none. */
function typed(value: string, schema: unknown): unknown {
  if (schema instanceof z.ZodOptional || schema instanceof z.ZodDefault) return typed(value, schema.unwrap());
  if (schema instanceof z.ZodNumber && /^-?\d+(?:\.\d+)?$/.test(value)) return Number(value);
  if (schema instanceof z.ZodBoolean && /^(?:true|false|)$/i.test(value)) return value.toLowerCase() !== "false";
  return value;
}

function validated<Value>(schema: z.ZodType<Value>, value: unknown, noun: "field" | "parameter"): Value {
  const result = schema.safeParse(value);
  if (result.success) return result.data;
  const problems = result.error.issues.slice(0, PROBLEMS_SHOWN_MAX).flatMap((issue) => {
    if (issue.code !== "unrecognized_keys")
      return [`${z.core.toDotPath(issue.path) || "the request"}: ${issue.message}`];
    const names = issue.keys.slice(0, PROBLEMS_SHOWN_MAX).map((name) => name.slice(0, NAME_LENGTH_SHOWN_MAX));
    return names.map((name) => `unknown ${noun} ${z.core.toDotPath([...issue.path, name])}`);
  });
  throw badRequest(problems.join("; "));
}
