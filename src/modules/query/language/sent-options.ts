/** Reads the options of a query or of an index as a client sends them: JSON text and prefixes. Any thread. */
import { byteString } from "../../../core/bytes/bytes.ts";
import { invalidArgument } from "../../../core/errors.ts";
import { parseExact } from "../../../core/text/exact-json.ts";
import { TUPLE_ESCAPE } from "../../../core/text/tuple-format.ts";

/** Names the keys that a query leaves out although they have its prefix. No JSON can have this option. */
export const EXCLUDED = Symbol("excluded");
export type Excluding = { readonly [EXCLUDED]?: string | undefined };

/**
 * The prefixes replace the option `prefix`. If that is true, the prefix is a tuple, which matches only whole parts: the
 * bytes of ["a"] also begin those of ["a\0"], where the escape follows them. Throws INVALID_ARGUMENT.
 */
export function sentOptions(json: string, prefixes: readonly Uint8Array[]): object {
  const options = parseObject(json, "the options");
  if (prefixes.length === 0) return options;
  const isTuple = Reflect.get(options, "prefix") === true;
  const excluded = isTuple ? byteString(prefixes[0]!) + String.fromCharCode(TUPLE_ESCAPE) : undefined;
  return Object.assign(options, { prefix: prefixes, [EXCLUDED]: excluded });
}

/** Parses a JSON object, whose numbers keep their digits. Throws INVALID_ARGUMENT. */
export function parseObject(json: string, what: string): object {
  try {
    if (/^\s*\{/.test(json)) return parseExact(json) as object;
  } catch (cause) {
    // A text that is nested too deeply overflows the stack.
    if (!(cause instanceof SyntaxError || cause instanceof RangeError)) throw cause;
  }
  throw invalidArgument(`${what} must be a JSON object`);
}
