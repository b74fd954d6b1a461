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

/** The node advises an index without reading values. This corrects its guesses in a text of `inWordsOfPage`. */
export async function fittedToValues(bucket: string, text: string): Promise<string> {
  const json = advisedFields(text);
  if (json === undefined || !isJson(json)) return text;
  const entries = (await sampleOf(bucket))?.entries ?? [];
  const values: readonly unknown[] = entries.flatMap(({ value = "" }) => (isJson(value) ? [JSON.parse(value)] : []));
  if (text.includes(`for example with the fields ${json}`)) {
    const fields = longestTexts(values, pathsOf(entries)).map((path) => [path, "searchable"]);
    const example = fields.length === 0 ? 'a text field of the type "searchable"' : `the fields ${fieldsJson(fields)}`;
    return text.replace(`the fields ${json}`, () => example);
  }
  const [hint, guessed] = /, or with "number" or "boolean" if (.*?) has that type/.exec(text) ?? [];
  if (hint === undefined || guessed === undefined) return text;
  let isSettled = true;
  const fields = entriesOf(JSON.parse(json)).map(([path, type]) => {
    const isGuess = guessed === "the field" || guessed.split(" or ").map(namesOf).includes(namesOf(path));
    if (!isGuess || type !== "string") return [path, type];
    const stored = usualType(valuesAt(values, path));
    isSettled &&= stored !== undefined;
    return [path, stored ?? type];
  });
  return text.replace(json, () => fieldsJson(fields)).replace(hint, () => (isSettled ? "" : hint));
}

function fieldsJson(fields: readonly (readonly unknown[])[]): string {
  return `{ ${fields.map((field) => field.map((part) => JSON.stringify(part)).join(": ")).join(", ")} }`;
}

/** The paths of strings that have the most text. */
function longestTexts(values: readonly unknown[], paths: readonly string[]): readonly string[] {
  return [...new Set(paths)]
    .map((path) => ({ path, found: valuesAt(values, path) }))
    .filter(({ found }) => usualType(found) === "string")
    .map(({ path, found }) => ({ path, length: found.filter((one) => typeof one === "string").join("").length }))
    .sort((a, b) => b.length - a.length)
    .slice(0, ADVISED_TEXTS_MAX)
    .map(({ path }) => path);
}

function valuesAt(values: readonly unknown[], path: string): readonly unknown[] {
  const steps = parsePath(path) ?? [path];
  return values.flatMap((value) => steps.reduce((inner, step) => Object(inner)[step], value));
}

/** The most frequent of the types that an index can have. */
function usualType(values: readonly unknown[]): string | undefined {
  const count = (type: string): number => values.filter((value) => typeof value === type).length;
  return ["string", "number", "boolean"].filter(count).sort((a, b) => count(b) - count(a))[0];
}

/** The JSON of the fields that a text of `inWordsOfPage` advises. */
export function advisedFields(text: string): string | undefined {
  return /“New index”.*? with the fields (\{.*\})/.exec(text)?.[1];
}
