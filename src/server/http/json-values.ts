/** Bytes and grants in JSON. A field such as `key` holds text. Bytes that are not text go into `keyBase64` instead. */
import { z } from "zod";
import { EMPTY_BYTES, utf8 } from "../../core/bytes/bytes.ts";
import { badRequest } from "./http-reply.ts";
import { LongValue } from "./calls/long-values.ts";
import { type Grant, Right } from "../../record/system/access-format.ts";
import { exactText } from "../access/bucket-name.ts";

type BytesJson<Name extends string> = { [Field in Name | `${Name}Base64`]?: string | undefined };

/** Control characters except tabs and line breaks. JSON takes six bytes for each. */
const CONTROL = /[^\t\n\r -\uffff]/;

/** The two fields for a schema. */
export function bytesFields<Name extends string>(name: Name) {
  return {
    [name]: z.string().optional(),
    [`${name}Base64`]: z.string().optional().describe(`In place of \`${name}\`, for bytes that are not text.`),
  } as Record<Name | `${Name}Base64`, z.ZodOptional<z.ZodString>>;
}

export function bytesJson<Name extends string>(name: Name, bytes: Uint8Array): BytesJson<Name> {
  const long = LongValue.of(bytes);
  if (long !== undefined) long.isText ??= textOf(long.bytes) !== null;
  const text = long === undefined ? textOf(bytes) : long.isText ? bytes.toHex() : null;
  return (text !== null ? { [name]: text } : { [`${name}Base64`]: bytes.toBase64() }) as BytesJson<Name>;
}

function textOf(bytes: Uint8Array): string | null {
  const text = exactText(bytes);
  return text === null || CONTROL.test(text) ? null : text;
}

/** Null if neither field is there. */
export function bytesFrom<Name extends string>(name: Name, json: BytesJson<NoInfer<Name>>): Uint8Array | null {
  const text = json[name];
  const base64 = json[`${name}Base64`];
  if (text === undefined) return base64 === undefined ? null : fromBase64(`${name}Base64`, base64, "base64");
  if (base64 !== undefined) throw badRequest(`give ${name} or ${name}Base64, not both`);
  if (!text.isWellFormed()) throw badRequest(`${name} has a lone surrogate; send its bytes as ${name}Base64`);
  return utf8(text);
}

export function fromBase64(name: string, encoded: string, alphabet: "base64" | "base64url"): Uint8Array {
  try {
    return Uint8Array.fromBase64(encoded, { alphabet });
  } catch (cause) {
    if (cause instanceof SyntaxError) throw badRequest(`${name} is not ${alphabet}`);
    throw cause;
  }
}

export const KEY_ENCODING = z
  .enum(["text", "base64url"])
  .default("text")
  .describe("How keys are written in this URL. In base64url the empty key is `=`.");

/** A key from a path or a query. */
export function urlKey(given: Uint8Array | string, encoding: z.infer<typeof KEY_ENCODING>): Uint8Array {
  const bytes = typeof given === "string" ? utf8(given) : given;
  if (encoding === "text") return bytes;
  return fromBase64("a key", Buffer.from(bytes).toString().replace(/^=$/, ""), "base64url");
}

const RIGHT = z.enum(["read", "write", "admin", "cluster"]);

export const GRANT = z
  .strictObject({
    bucket: z.string().min(1).describe("A name, or a pattern such as `stock-*`."),
    ...bytesFields("prefix"),
    prefix: z.string().optional().describe("The start of the keys, such as `eu:`. A star is an ordinary character."),
    rights: z.array(RIGHT).min(1).describe("`admin` has no effect with a prefix. `cluster` also needs the bucket `*`."),
  })
  .meta({ id: "Grant" });

type GrantJson = z.infer<typeof GRANT>;

export function grantJson({ bucket, prefix, rights }: Grant): GrantJson {
  return {
    bucket,
    ...bytesJson("prefix", prefix),
    rights: RIGHT.options.filter((name) => (rights & Right[name]) !== 0),
  };
}

export function grantFrom(grant: GrantJson): Grant {
  const rights = grant.rights.reduce((all, name) => all | Right[name], 0);
  return { bucket: grant.bucket, prefix: new Uint8Array(bytesFrom("prefix", grant) ?? EMPTY_BYTES), rights };
}
