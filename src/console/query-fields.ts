/** Finds misspelt fields in queries and indexes, and puts the node's advice into the words of the page. */
import { isRecord } from "../core/given-options.ts";
import { isJson } from "../core/text/exact-json.ts";
import { parsePath } from "../core/text/json-path.ts";
import { may } from "./api.ts";
import { type Entry, find, type Found } from "./find-api.ts";

export const RELEVANCE = "$relevance";
const DEPTH_MAX = 8;
const LISTED_FIELDS_MAX = 20;
const SAMPLED_VALUES = 100;
const ADVISED_TEXTS_MAX = 4;
/** The search for a field that the sample lacks may read all keys, so it has a limit. */
const SEARCH_MS_MAX = 1_500;

/** The fields that the conditions name. */
export function fieldsNamedIn(where: unknown): readonly string[] {
  if (Array.isArray(where)) return where.flatMap(fieldsNamedIn);
  return entriesOf(where).flatMap(([name, inner]) =>
    /^\$(and|or|not)$/.test(name) ? fieldsNamedIn(inner) : name === "$search" ? [] : name,
  );
}

/** The paths in the fields of a new index, which are a list or an object. The node judges their form. */
export function indexedPaths(fields: unknown): readonly string[] {
  return entriesOf(fields).flatMap(([key, field]) => {
    const { name = Array.isArray(fields) ? null : key, path = name } = isRecord(field) ? field : {};
    return typeof path === "string" ? path : [];
  });
}

interface UnknownField {
  readonly text: string;
  /** Whether all values were read. */
  readonly isCertain: boolean;
}

/** The first of the fields that no value seems to have, or null. `seen` are values that are at hand. */
export async function unknownField(
  bucket: string,
  fields: readonly string[],
  seen: readonly Entry[],
): Promise<UnknownField | null> {
  const known = new Set(pathsOf(seen));
  const lacking = (): string[] => fields.filter((field) => field !== RELEVANCE && !known.has(namesOf(field)));
  if (lacking().length === 0) return null;
  const sample = await sampleOf(bucket);
  for (const path of pathsOf(sample?.entries ?? [])) known.add(path);
  if (sample === null || known.size === 0) return null;
  for (const field of lacking()) {
    const exists = await existsIn(bucket, field);
    if (exists) continue;
    const subject = exists === false ? "No value of this bucket" : `None of the first ${sample.entries.length} values`;
    const listed = [...known].slice(0, LISTED_FIELDS_MAX).join(", ") + (known.size > LISTED_FIELDS_MAX ? ", …" : "");
    const hint = /^\$?rel/i.test(field) ? ` To rank a search, write ${RELEVANCE}.` : "";
    const text = `${subject} has the field “${field}”. Check its spelling.${hint} The values have these fields: ${listed}`;
    return { text, isCertain: exists === false };
  }
  return null;
}

/** Null if it cannot be read. Then the answer to the user's own request stands. */
async function sampleOf(bucket: string): Promise<Found | null> {
  return may("read", bucket, null) ? await find(bucket, "{}", { limit: SAMPLED_VALUES }).catch(() => null) : null;
}

/** Null if the node cannot tell in time. */
async function existsIn(bucket: string, field: string): Promise<boolean | null> {
  const where = JSON.stringify({ [field]: { exists: true } });
  const found = await find(bucket, where, { scan: true, keysOnly: true, limit: 1 }, SEARCH_MS_MAX).catch(() => null);
  if (found === null) return null;
  return found.entries.length > 0 || (found.cursor === null ? false : null);
}

/** A path as `pathsOf` gives it: arrays are entered without regard to the position. */
function namesOf(field: string): string {
  const steps = parsePath(field.replace(/\[\*\]|\.\*(?=$|[.[])/g, "")) ?? [field];
  return steps.filter((step) => typeof step === "string").join(".");
}

function pathsOf(entries: readonly Entry[]): readonly string[] {
  return entries.flatMap(({ value = "" }) => (isJson(value) ? pathsIn(JSON.parse(value), DEPTH_MAX) : []));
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
  const asJson = (fields: string): string =>
    fields.replace(/"(?:[^"\\]|\\.)*"|([a-z]\w*):/gi, (text, name) => (name === undefined ? text : `"${name}":`));
  return message
    .replace(
      /Create an index, as with indexes\.create\("\w*", \{ fields: (.*) \}\)|Name or create one, such as \{ fields: (.*) \}/,
      (_, fields, example) =>
        `Under “New index”, create one${example ? ", for example" : ""} with the fields ${asJson(fields ?? example)}`,
    )
    .replace(/name (it|one) in the option index/, "choose $1 under “Use index”")
    .replace("With the option scan", "With “Read all keys if no index fits”");
}

/** The node cannot tell which fields `$search` should read. This replaces its example in a text of `inWordsOfPage`. */
export async function withStoredTexts(bucket: string, text: string): Promise<string> {
  const json = advisedFields(text);
  if (!text.includes(`for example with the fields ${json}`)) return text;
  const fields = longestTexts((await sampleOf(bucket))?.entries ?? []).map(
    (path) => `${JSON.stringify(path)}: "searchable"`,
  );
  const example = fields.length === 0 ? 'a text field of the type "searchable"' : `the fields { ${fields.join(", ")} }`;
  return text.replace(`the fields ${json}`, () => example);
}

/** The paths that have the most text, among those that usually have a string. */
function longestTexts(entries: readonly Entry[]): readonly string[] {
  const values: readonly unknown[] = entries.flatMap(({ value = "" }) => (isJson(value) ? [JSON.parse(value)] : []));
  return [...new Set(pathsOf(entries))]
    .flatMap((path) => {
      const found = valuesAt(values, path).filter((one) => one !== undefined && one !== null);
      const texts = found.filter((one) => typeof one === "string");
      return texts.length > 0 && 2 * texts.length >= found.length ? { path, length: texts.join("").length } : [];
    })
    .sort((a, b) => b.length - a.length)
    .slice(0, ADVISED_TEXTS_MAX)
    .map(({ path }) => path);
}

function valuesAt(values: readonly unknown[], path: string): readonly unknown[] {
  const steps = parsePath(path) ?? [path];
  return values.flatMap((value) => steps.reduce((inner, step) => Object(inner)[step], value));
}

/** The JSON of the fields that a text of `inWordsOfPage` advises. */
export function advisedFields(text: string): string | undefined {
  return /“New index”.*? with the fields (\{.*\})/.exec(text)?.[1];
}
