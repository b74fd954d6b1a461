/**
 * Copies the arguments that a call still reads after it has returned, because the program may change them by then.
 * Only data is copied. An instance of another class, such as a signal, may have hidden state, so it is not copied.
 */

/** Each object with its copy, so that a cycle ends. */
type Copies = Map<object, unknown>;

/** A proxy may have these options without listing them. */
export const NARROWING_OPTIONS = [
  "where",
  "prefix",
  "start",
  "end",
  "after",
  "ifAbsent",
  "ifPresent",
  "ifVersion",
  "ifValue",
];

/** Returns a deep copy. If reading the argument throws, it is returned unchanged, and the call reports that later. */
export function captured<Value>(value: Value): Value {
  try {
    return withHiddenFields(value, copyOf(value, null)) as Value;
  } catch {
    return value;
  }
}

/** A proxy may have an option only in its `get` trap. That trap may throw or give a falsy value for a missing one. */
export function hasOption(options: object, name: string): boolean {
  if (name in options) return true;
  try {
    return Boolean(Reflect.get(options, name));
  } catch {
    return false;
  }
}

/** An option that is not enumerable may narrow a call that deletes, so the copy must not lose it. */
function withHiddenFields(value: unknown, copy: unknown): unknown {
  if (Object.is(copy, value) || Array.isArray(value) || ArrayBuffer.isView(value)) return copy;
  const fields = value as Record<string, unknown>;
  const narrowing = NARROWING_OPTIONS.filter((name) => hasOption(fields, name));
  for (const name of [...Object.getOwnPropertyNames(value), ...narrowing]) {
    if (Object.hasOwn(copy as object, name)) continue;
    Object.defineProperty(copy, name, { value: copyOf(fields[name], null) });
  }
  return copy;
}

function copyOf(value: unknown, known: Copies | null): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (known?.has(value)) return known.get(value);
  const prototype = Object.getPrototypeOf(value);
  if (prototype === Object.prototype) return withCopiedFields(value, { ...value }, known);
  if (prototype === null) return withCopiedFields(value, Object.assign(Object.create(null), value), known);
  if (Array.isArray(value)) return withCopiedFields(value, value.slice(), known);
  if (prototype === Date.prototype) return new Date(value as Date);
  // All typed arrays share this method, and it keeps their class. The `slice` of a Buffer would not copy.
  if (ArrayBuffer.isView(value) && "length" in value) return Uint8Array.prototype.slice.call(value);
  if ("toJSON" in value) return value;
  if (prototype === Set.prototype) return new Set(copyOf([...(value as Set<unknown>)], known) as []);
  if (prototype === Map.prototype) return new Map(copyOf([...(value as Map<unknown, unknown>)], known) as []);
  return value;
}

/** Makes a shallow copy deep. */
function withCopiedFields(value: object, copy: object, known: Copies | null): object {
  // An object with its own methods, such as a signal of a library, is not data.
  if ("addEventListener" in value || "toJSON" in value) return value;
  const fields = copy as Record<string, unknown>;
  let copies = known;
  for (const name of Array.isArray(copy) ? copy.keys() : Object.keys(copy)) {
    if (typeof fields[name] !== "object") continue;
    copies ??= new Map();
    fields[name] = copyOf(fields[name], copies.set(value, copy));
  }
  return copy;
}
