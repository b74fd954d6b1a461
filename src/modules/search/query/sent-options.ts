/** Reads the options of a query or of an index as a client sends them: JSON text and prefixes. Any thread. */
import { invalidArgument } from "../../../core/errors.ts";
import { parseExact } from "../../../core/text/exact-json.ts";

/** The prefixes replace the option `prefix`. Throws INVALID_ARGUMENT. */
export function sentOptions(json: string, prefixes: readonly Uint8Array[]): object {
  const options = parseObject(json, "the options");
  return prefixes.length === 0 ? options : Object.assign(options, { prefix: prefixes });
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
