/** Explains a query that found nothing or was refused: misspelt fields, and the advice in the words of the page. */
import { isJson } from "../core/text/exact-json.ts";

const DEPTH_MAX = 8;
const LISTED_FIELDS_MAX = 20;

export interface Sample {
  readonly values: readonly string[];
  /** Whether the bucket has no other values. */
  readonly isComplete: boolean;
}

/** The fields that the conditions name. */
export function fieldsNamedIn(where: unknown): readonly string[] {
  if (Array.isArray(where)) return where.flatMap(fieldsNamedIn);
  return entriesOf(where).flatMap(([name, inner]) => (/^\$(and|or|not)$/.test(name) ? fieldsNamedIn(inner) : name));
}

/** Names the first of the fields that no value of the sample has. Null if there is none. */
export function unknownFieldText(fields: readonly string[], { values, isComplete }: Sample): string | null {
  const known = new Set(values.filter(isJson).flatMap((value) => pathsIn(JSON.parse(value), DEPTH_MAX)));
  // Only plain paths are judged. An array is entered without regard to the position.
  const unknown = fields
    .map((field) => field.replace(/^\$\./, "").replace(/\[(-?\d+|\*)\]/g, ""))
    .find((path) => /^[^$*[]+$/.test(path) && !known.has(path));
  if (unknown === undefined || known.size === 0) return null;
  const listed = [...known].slice(0, LISTED_FIELDS_MAX).join(", ") + (known.size > LISTED_FIELDS_MAX ? ", …" : "");
  const subject = isComplete ? "No value of this bucket" : `None of the first ${values.length} values`;
  return `${subject} has the field “${unknown}”. Check its spelling. The values have these fields: ${listed}`;
}

function pathsIn(value: unknown, depth: number): readonly string[] {
  if (depth === 0) return [];
  if (Array.isArray(value)) return value.flatMap((item) => pathsIn(item, depth - 1));
  return entriesOf(value).flatMap(([name, inner]) => [
    name,
    ...pathsIn(inner, depth - 1).map((path) => `${name}.${path}`),
  ]);
}

function entriesOf(value: unknown): readonly [string, unknown][] {
  return typeof value === "object" && value !== null ? Object.entries(value) : [];
}

/** The node's advice names calls and options of the TypeScript client. This names the controls of the page instead. */
export function inWordsOfPage(message: string): string {
  return message
    .replace(/Create an index, as with indexes\.create\("\w*", \{ fields: (.*) \}\)/, (_, fields: string) => {
      const json = fields.replace(/([{,] )([a-z]\w*): /gi, '$1"$2": ');
      return `Under “New index”, create one with the fields ${json}`;
    })
    .replace("name it in the option index", "choose it under “Use index”")
    .replace("With the option scan", "With “Read all keys if no index fits”");
}
