/**
 * Operations on keys and their results in JSON. Numbers of 64 bits are decimal text, because JSON parsers would round
 * them.
 */
import { z } from "zod";
import { unreachable } from "../../core/assert.ts";
import { utf8 } from "../../core/bytes/bytes.ts";
import { LEVELS } from "../../core/levels.ts";
import type { Condition, Expiry, KeyOperation } from "../../wire/binary-messages.ts";
import { badRequest, ERROR, errorJson } from "./http-reply.ts";
import { bytesFields, bytesFrom, bytesJson, fromBase64 } from "./json-values.ts";
import type { Outcome } from "./calls/key-calls.ts";

export const VERSION = z
  .string()
  .regex(/^\d{1,20}$/, { abort: true })
  .refine((digits) => BigInt(digits) < 2n ** 64n, "is no version");
export const INTEGER_TEXT = z
  .string()
  .regex(/^-?\d{1,19}$/, { abort: true })
  .refine((digits) => BigInt.asIntN(64, BigInt(digits)) === BigInt(digits), "does not fit into 64 bits");

export const TIMEOUT = {
  timeoutMs: z.int().min(1).max(86_400_000).optional().describe("After this time the answer is DEADLINE_EXCEEDED."),
};
/** The session checks the level, so that an unknown one gets the same error in every protocol. */
export const LEVEL = {
  level: z
    .string()
    .meta({ enum: LEVELS })
    .optional()
    .describe("How many replicas of a quorum bucket must answer. Default: the bucket's setting."),
};
export const READ = {
  consistency: z
    .enum(["linearizable", "lease", "follower", "stale"])
    .optional()
    .describe("The read mode in a Raft bucket. Only the default, linearizable, gives versions."),
  staleMs: z.int().min(0).optional().describe("How old a stale read may be."),
};
export const TIME = {
  ttlMs: z.int().min(1).optional().describe("The key expires after this time."),
  expiresAtMs: z.int().min(1).optional().describe("The key expires at this time, since 1970."),
};
export const PUT_EXPIRY = { ...TIME, keepTtl: z.boolean().optional().describe("The key keeps its expiry.") };
export const PATH = z
  .string()
  .optional()
  .describe("Only this field of a JSON value, such as `address.city` or `tags[0]`.");

const CONDITION = z
  .strictObject({ exists: z.boolean().optional(), version: VERSION.optional(), ...bytesFields("value") })
  .refine((fields) => Object.keys(fields).length === 1, "give one of exists, version, value and valueBase64")
  .meta({ id: "Condition", minProperties: 1, maxProperties: 1 });
const GUARDED = { if: CONDITION.optional(), returnOld: z.boolean().optional() };

const ARGUMENT = z.union([z.string(), z.number(), z.strictObject({ base64: z.string() })]);
export const CALL = {
  name: z.string().describe("A command on one key, such as `setrange` or `bitcount`."),
  arguments: z.array(ARGUMENT).optional().describe("The arguments after the key, as in RESP."),
};

function operation<Type extends string, Shape extends z.ZodRawShape>(type: Type, shape: Shape) {
  const bucket = z.string().optional().describe("Only in a transaction.");
  const id = `${type.charAt(0).toUpperCase()}${type.slice(1)}Operation`;
  return z.strictObject({ type: z.literal(type), bucket, ...bytesFields("key"), ...shape }).meta({ id });
}

export const OPERATION = z
  .discriminatedUnion("type", [
    operation("get", { path: PATH }),
    operation("metadata", {}),
    operation("put", { ...bytesFields("value"), ...PUT_EXPIRY, ...GUARDED }),
    operation("delete", GUARDED),
    operation("increment", { by: z.union([z.int(), INTEGER_TEXT]).optional() }),
    operation("incrementFloat", { by: z.number() }),
    operation("append", bytesFields("value")),
    operation("expire", TIME),
    operation("persist", {}),
    operation("check", { if: CONDITION }),
    operation("call", CALL),
  ])
  .meta({ id: "Operation" });

export const RESULT = z
  .object({
    found: z.boolean().describe("Of reads, delete and returnOld: whether the key existed."),
    changed: z.boolean().describe("Of expire and persist."),
    ...bytesFields("value"),
    valueBytes: z.int().describe("Of metadata and append: the length of the value."),
    version: VERSION,
    expiresAtMs: z.int(),
    error: ERROR,
    kind: z.string().describe("Of a call: done, absent, integer (as text in `value`), value or list."),
    items: z.array(z.looseObject({})).describe("Of a call that answers with a list: a Result for each item."),
  })
  .partial()
  .meta({ id: "Result" });

export function operationOf(json: z.infer<typeof OPERATION>): KeyOperation {
  const key = needed("key", bytesFrom("key", json));
  const { type } = json;
  switch (type) {
    case "get":
      return json.path === undefined ? { type, key, versioned: false } : { type: "getField", key, path: json.path };
    case "metadata":
      return { type, key, versioned: false };
    case "put": {
      const value = needed("value", bytesFrom("value", json));
      return {
        type,
        key,
        value,
        expiry: expiryOf(json),
        condition: conditionOf(json.if),
        returnOld: json.returnOld === true,
      };
    }
    case "delete":
      return { type, key, condition: conditionOf(json.if), returnOld: json.returnOld === true };
    case "increment":
      return { type, key, by: BigInt(json.by ?? 1) };
    case "incrementFloat":
      return { type, key, by: json.by };
    case "append":
      return { type, key, value: needed("value", bytesFrom("value", json)) };
    case "expire":
      return { type, key, expiry: expiryOf(json), only: "all" };
    case "persist":
      return { type, key };
    case "check":
      return { type, key, condition: conditionOf(json.if) };
    case "call":
      return callOf(key, json);
    default:
      return unreachable(type);
  }
}

export function callOf(
  key: Uint8Array,
  { name, arguments: given = [] }: z.infer<z.ZodObject<typeof CALL>>,
): KeyOperation {
  const list = given.map((one, i) => {
    if (typeof one === "number" && Number.isInteger(one) && !Number.isSafeInteger(one))
      throw badRequest("arguments: give an integer beyond 53 bits as text");
    if (typeof one === "object") return fromBase64(`arguments[${i}].base64`, one.base64, "base64");
    if (!String(one).isWellFormed()) throw badRequest(`arguments[${i}] has a lone surrogate; send its bytes as base64`);
    return utf8(String(one));
  });
  return { type: "call", key, name, arguments: list };
}

export function expiryOf({ ttlMs, expiresAtMs, keepTtl }: z.infer<z.ZodObject<typeof PUT_EXPIRY>>): Expiry {
  if ([ttlMs, expiresAtMs, keepTtl].filter(Boolean).length > 1)
    throw badRequest("give only one of ttlMs, expiresAtMs and keepTtl");
  if (ttlMs !== undefined) return { kind: "ttl", ms: ttlMs };
  if (expiresAtMs !== undefined) return { kind: "at", ms: expiresAtMs };
  return { kind: keepTtl === true ? "keep" : "none" };
}

export function resultJson({ error, value, number, version, items, ...rest }: Outcome): z.infer<typeof RESULT> {
  if (error !== undefined) return errorJson(error);
  const content = value === undefined ? { value: number?.toString() } : bytesJson("value", value);
  return { ...rest, ...content, version: version?.toString(), items: items?.map(resultJson) };
}

function conditionOf(json: z.infer<typeof CONDITION> | undefined): Condition {
  if (json === undefined) return { kind: "always" };
  if (json.exists !== undefined) return { kind: json.exists ? "present" : "absent" };
  if (json.version !== undefined) return { kind: "version", version: BigInt(json.version) };
  return { kind: "value", value: needed("value", bytesFrom("value", json)) };
}

function needed(name: string, bytes: Uint8Array | null): Uint8Array {
  if (bytes === null) throw badRequest(`an operation lacks ${name} or ${name}Base64`);
  return bytes;
}
