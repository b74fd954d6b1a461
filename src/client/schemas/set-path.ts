/** Changes one field of a JSON value with the command JSON.SET. */
import { utf8 } from "../../core/bytes/bytes.ts";
import { EnvelopeError } from "../../core/errors.ts";
import { parsePath } from "../../core/text/json-path.ts";
import { checkedText, json } from "../codec.ts";
import type { Key, KeyOptions } from "../database.ts";
import { InvalidArgumentError } from "../errors.ts";
import type { KeyCalls } from "../key-calls.ts";
import { keyBytes } from "../keys.ts";
import { checkOptions } from "../known-options.ts";

const JSON_CODEC = json<unknown>();

export async function setPath(
  calls: KeyCalls,
  key: Key,
  path: string,
  value: unknown,
  options: KeyOptions,
): Promise<boolean> {
  checkOptions("key", options);
  const steps = parsePath(checkedText(path));
  if (steps === null || path === "")
    throw new InvalidArgumentError("invalid path, write it like name, address.city or tags[0]");
  // Quoted steps name the same field as in `bucket.path`, even if a name is `*`.
  const exact = `$${steps.map((step) => `[${JSON.stringify(step)}]`).join("")}`;
  const call = { type: "call", key: keyBytes(key), name: "json.set" } as const;
  try {
    const operation = { ...call, arguments: [utf8(exact), JSON_CODEC.encode(value)] };
    return (await calls.write(operation, options, "done", "absent")).type === "done";
  } catch (cause) {
    if (cause instanceof EnvelopeError && cause.code === "NO_KEY") return false;
    throw cause;
  }
}
