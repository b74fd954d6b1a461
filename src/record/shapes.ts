/**
 * Shapes of decoded MessagePack (decode-pack.ts). A map is declared once, and its type and its validation follow from
 * the declaration. Any thread.
 *
 *   mapOf({ id: whole(1), rack: orElse(anyText, "") }, { rate: whole() })        { id, rack, rate? }
 */

/** Returns the value if it has the shape, and undefined otherwise. */
export type Shape<Value> = (value: unknown) => Value | undefined;
export type Shaped<Of> = Of extends (value: unknown) => infer Value ? Exclude<Value, undefined> : never;

type Fields = Readonly<Record<string, Shape<unknown>>>;
type Values<Table> = { readonly [Name in keyof Table]: Shaped<Table[Name]> };

export function when<Value>(test: (value: unknown) => value is Value): Shape<Value> {
  return (value) => (test(value) ? value : undefined);
}

export const anyText = when((value) => typeof value === "string");
export const anyNumber = when((value) => typeof value === "number");
export const anyBoolean = when((value) => typeof value === "boolean");

/** A safe integer within the bounds. */
export function whole(min = 0, max = Number.MAX_SAFE_INTEGER): Shape<number> {
  return (value) =>
    typeof value === "number" && Number.isSafeInteger(value) && value >= min && value <= max ? value : undefined;
}

export function textOf(lengthMin: number, lengthMax: number): Shape<string> {
  return (value) =>
    typeof value === "string" && value.length >= lengthMin && value.length <= lengthMax ? value : undefined;
}

/** Returns a copy, because the decoded bytes are a view of the message. */
export function bytesOf(lengthMin: number, lengthMax: number): Shape<Uint8Array> {
  return (value) =>
    value instanceof Uint8Array && value.length >= lengthMin && value.length <= lengthMax ? value.slice() : undefined;
}

export function arrayOf<Item>(item: Shape<Item>, lengthMax = Number.POSITIVE_INFINITY): Shape<readonly Item[]> {
  return (value) => {
    const items = Array.isArray(value) && value.length <= lengthMax ? value.map((one) => item(one)) : undefined;
    return items?.every((one) => one !== undefined) ? items : undefined;
  };
}

/** A field that stored data may lack, with the value that it has then. */
export function orElse<Value>(shape: Shape<Value>, absent: NoInfer<Value>): Shape<Value> {
  return (value) => (value === undefined ? absent : shape(value));
}

/** The result has the fields in the order of the tables, and none that they do not name. */
export function mapOf<Required extends Fields, Optional extends Fields = Record<never, never>>(
  required: Required,
  optional?: Optional,
): Shape<Values<Required> & Partial<Values<Optional>>> {
  const entries = Object.entries<Shape<unknown>>({ ...required, ...optional });
  return (value) => {
    const given = (value ?? {}) as Record<string, unknown>;
    const map: Record<string, unknown> = {};
    for (const [name, shape] of entries) {
      if (!(name in required) && given[name] === undefined) continue;
      map[name] = shape(given[name]);
      if (map[name] === undefined) return undefined;
    }
    return map as Values<Required> & Partial<Values<Optional>>;
  };
}

/** Treats the nil fields of a map as absent. The encoder writes nil for a property that is undefined. */
export function ignoringNil<Value>(shape: Shape<Value>): Shape<Value> {
  return (value) => shape(Object.fromEntries(Object.entries(value ?? {}).filter(([, field]) => field !== null)));
}

/** Validates a value but returns it unchanged, with the fields of later builds. For values that are passed on. */
export function verbatim<Value>(shape: Shape<Value>): Shape<Value> {
  return (value) => (shape(value) === undefined ? undefined : (value as Value));
}
