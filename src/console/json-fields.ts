/** Splits JSON objects into fields and columns. Numbers keep their digits, and fields their order. */
import { isJson } from "../core/text/exact-json.ts";
import { indentJson, JSON_TOKEN } from "../core/text/shown-bytes.ts";

const COLUMNS_MAX = 12;
/** A longer value is not split, because a page has many. */
const SPLIT_LENGTH_MAX = 256 * 1024;

export interface JsonField {
  /** As in the JSON, without the quotation marks. */
  readonly name: string;
  readonly json: string;
}

/** The text must be valid JSON. Any value but an object has no fields. */
export function jsonFields(json: string): JsonField[] {
  const tokens: readonly string[] = json.match(JSON_TOKEN) ?? [];
  if (tokens[0] !== "{") return [];
  const fields: JsonField[] = [];
  let start = 1;
  let depth = 0;
  for (const [at, token] of tokens.entries()) {
    if (depth === 1 && (token === "," || token === "}")) {
      fields.push({ name: tokens[start]!.slice(1, -1), json: indentJson(tokens.slice(start + 2, at).join("")) });
      start = at + 1;
    }
    if (token === "{" || token === "[") depth += 1;
    else if (token === "}" || token === "]") depth -= 1;
  }
  return fields;
}

export function compactJson(json: string): string {
  return json.match(JSON_TOKEN)?.join("") ?? "";
}

export interface FieldRow {
  /** The compact JSON of each field, by its name. */
  readonly fields: ReadonlyMap<string, string>;
  /** What no column shows: an object of the other fields, or the whole value if it has no fields. */
  readonly rest: string;
}

/** If there are too many fields, the `wanted` ones get a column first, and then the most frequent ones. */
export function fieldColumns(
  values: readonly string[],
  wanted: readonly string[],
): { readonly names: readonly string[]; readonly rows: readonly FieldRow[] } {
  const objects = values.map(fieldsByName);
  const counts = new Map<string, number>();
  for (const fields of objects) for (const name of fields.keys()) counts.set(name, (counts.get(name) ?? 0) + 1);
  const rank = (name: string): number => counts.get(name)! + (wanted.includes(name) ? values.length : 0);
  const shown = new Set([...counts.keys()].sort((a, b) => rank(b) - rank(a)).slice(0, COLUMNS_MAX));
  const rows = objects.map((fields, i): FieldRow => {
    const others = [...fields].flatMap(([name, json]) => (shown.has(name) ? [] : `${JSON.stringify(name)}:${json}`));
    return { fields, rest: fields.size === 0 ? values[i]! : others.length === 0 ? "" : `{${others.join(",")}}` };
  });
  return { names: [...counts.keys()].filter((name) => shown.has(name)), rows };
}

/** The text may be any value. */
function fieldsByName(text: string): FieldRow["fields"] {
  const fields = text.length <= SPLIT_LENGTH_MAX && isJson(text) ? jsonFields(text) : [];
  return new Map(fields.map(({ name, json }) => [JSON.parse(`"${name}"`), compactJson(json)]));
}
