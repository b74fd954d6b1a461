/**
 * Checks the options that narrow a call which changes many keys. Without them the call changes all keys, so a missing
 * variable or a forgotten `await` must not pass for their absence.
 */
import { hasOption } from "./captured.ts";
import { InvalidArgumentError } from "./errors.ts";

/** A promise or a map is an object, but its content is not in its properties. */
export function isReadable(options: unknown): options is object {
  return Object.prototype.toString.call(options) === "[object Object]" && !hasOption(options as object, "then");
}

export function refuseUnreadable(call: string, options: unknown): void {
  if (isReadable(options)) return;
  throw new InvalidArgumentError(
    `${call} takes options such as { prefix } in a plain object; if they are a promise, await it; nothing was changed`,
  );
}

/** The first of these options that is present and has no value in `used`, which the call will read. */
export function firstUndefined(given: object, used: object, names: readonly string[]): string | undefined {
  return names.find((name) => hasOption(given, name) && Reflect.get(used, name) === undefined);
}

export function refuseUndefined(call: string, given: object, used: object, names: readonly string[]): void {
  const name = firstUndefined(given, used, names);
  if (name !== undefined) throw new InvalidArgumentError(`${name} of ${call} is undefined; nothing was deleted`);
}
