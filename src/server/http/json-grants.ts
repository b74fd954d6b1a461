/** Grants in JSON. */
import { z } from "zod";
import { EMPTY_BYTES } from "../../core/bytes/bytes.ts";
import { type Grant, Right } from "../../record/system/access-format.ts";
import { bytesFields, bytesFrom, bytesJson } from "./json-bytes.ts";

const RIGHT = z.enum(["read", "write", "admin", "cluster"]);

export const GRANT = z
  .strictObject({
    bucket: z.string().min(1).describe("A name, or a pattern such as `stock-*`."),
    ...bytesFields("prefix"),
    rights: z.array(RIGHT).min(1),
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
