/**
 * Determines the key of a JSON record. A key template is the path of a field (`id`, `address.city`, `tags[0]`,
 * `["any.name"]`), or text with such paths in braces (`city:{country}:{id}`). A number keeps its digits, and invalid
 * UTF-8 is refused, so that different fields give different keys. `CollisionCheck` warns of the remaining cases.
 */
import { EnvelopeError } from "../../core/errors.ts";
import { isRawNumber, parseExact } from "../../core/text/exact-json.ts";
import { type PathStep, parsePath } from "../../core/text/json-path.ts";
import { type InputRecord, KEYED_ADVICE } from "./input-record.ts";
import { NOT_UTF8 } from "../text-encoding.ts";
import { textIn } from "../../core/text/shown-bytes.ts";

/** `mongoexport` writes some ids as an object with one of these fields. */
const MONGO_SCALARS = ["$oid", "$uuid", "$numberInt", "$numberLong"];

export interface KeyProblem {
  readonly problem: string;
}

export interface KeyTemplate {
  readonly paths: readonly FieldPath[];
  /** The key of a record in JSON text. */
  keyOf(record: string): string | KeyProblem;
}

/** Null for a blank line. Without a template, the record has its own key. */
export function keyOf({ key, bytes, problem }: InputRecord, template: KeyTemplate | null): string | KeyProblem | null {
  if (problem !== null) return { problem };
  if (template === null) return key!;
  const text = textIn(bytes);
  if (text === null) return { problem: NOT_UTF8 };
  return text.trim() === "" ? null : template.keyOf(text);
}

interface FieldPath {
  readonly text: string;
  readonly steps: readonly PathStep[];
}

interface KeyField extends FieldPath {
  /** The template's text after the field. */
  readonly suffix: string;
  /** Null after its warning. */
  check: CollisionCheck | null;
}

type Warn = (text: string) => void;

/** Throws INVALID_ARGUMENT for an invalid template. */
export function keyTemplate(template: string, warn: Warn = () => undefined): KeyTemplate {
  if (/\{[^}]*$/.test(template)) {
    throw new EnvelopeError("INVALID_ARGUMENT", `key template ${JSON.stringify(template)}: { without }`);
  }
  // After the prefix, paths and literal texts alternate.
  const [prefix = "", ...parts] = template.includes("{") ? template.split(/\{([^}]*)\}/) : ["", template, ""];
  const fields: KeyField[] = [];
  for (let i = 0; i < parts.length; i += 2) {
    const suffix = parts[i + 1]!;
    const check = new CollisionCheck(i + 2 < parts.length ? suffix : null);
    fields.push({ ...fieldPath(parts[i]!, template), suffix, check });
  }
  return { paths: fields, keyOf: (record) => keyIn(record, prefix, fields, warn) };
}

function keyIn(record: string, prefix: string, fields: readonly KeyField[], warn: Warn): string | KeyProblem {
  let document: unknown;
  try {
    document = parseExact(record);
  } catch (cause) {
    return { problem: `not JSON: ${(cause as Error).message}` };
  }
  let key = prefix;
  for (const field of fields) {
    const value = valueAt(document, field);
    if (value === undefined)
      return { problem: `no field ${field.text}${likeness(document, field) || wrapping(document, field)}` };
    const text = textOf(value, field);
    if (typeof text !== "string") return text;
    key += text + field.suffix;
    const risk = field.check?.add(text, typeof value === "string") ?? null;
    if (risk === null) continue;
    field.check = null;
    warn(`warning: field ${field.text} ${risk}, so different records may get the same key; the later one wins`);
  }
  return key === "" ? { problem: "the key is empty" } : key;
}

function fieldPath(text: string, template: string): FieldPath {
  const steps = parsePath(text);
  if (steps !== null && steps.length > 0) return { text, steps };
  const form = 'a field is written like id, address.city, tags[0] or ["any.name"]';
  throw new EnvelopeError("INVALID_ARGUMENT", `key template ${JSON.stringify(template)}: ${form}`);
}

function textOf(value: unknown, path: FieldPath): string | KeyProblem {
  if (isRawNumber(value)) return value.rawJSON;
  if (typeof value === "number" || typeof value === "boolean") return String(value);
  if (value === null) return { problem: `field ${path.text} is empty (null)` };
  if (typeof value !== "string") {
    const inner = Object.entries(Array.isArray(value) ? {} : (value ?? {}));
    const [name = "", only] = inner[0] ?? [];
    if (inner.length === 1 && MONGO_SCALARS.includes(name)) return textOf(only, path);
    const example = name === "" ? "" : `; name a field inside it, such as ${path.text}${stepOf(name)}`;
    return { problem: `field ${path.text} is not text, number or boolean${example}` };
  }
  return value.isWellFormed() ? value : { problem: `field ${path.text} holds half of a character` };
}

function valueAt(document: unknown, { text, steps }: FieldPath): unknown {
  let value = document;
  for (const step of steps) {
    // A field may itself be named address.city, as in flattened tables.
    if (!hasField(value, step)) return hasField(document, text) ? document[text] : undefined;
    value = value[step];
  }
  return value;
}

function hasField(value: unknown, name: PathStep): value is Record<PathStep, unknown> {
  return value !== null && typeof value === "object" && Object.hasOwn(value, name);
}

/** Names a field that differs only in letter case. */
function likeness(document: unknown, { steps }: FieldPath): string {
  if (document === null || typeof document !== "object") return "";
  const asked = String(steps[0]).toLowerCase();
  const like = Object.keys(document).find((name) => name.trim().toLowerCase() === asked);
  return like === undefined || like === steps[0] ? "" : `; there is ${JSON.stringify(like)}`;
}

/** Names an array whose elements have the field, as in the answer of a web API. */
function wrapping(document: unknown, field: FieldPath): string {
  for (const [name, value] of Object.entries(Array.isArray(document) ? {} : (document ?? {}))) {
    if (!Array.isArray(value) || valueAt(value[0], field) === undefined) continue;
    const filter = `.${stepOf(name).replace(/^\./, "")}[]`.replaceAll("'", "'\\''");
    return `; the records seem to be in the array ${name}: load them with jq -c '${filter}' FILE | … import -`;
  }
  const members = Object.values(Array.isArray(document) ? {} : (document ?? {}));
  return members.length > 1 && members.every((one) => one?.constructor === Object) ? `; ${KEYED_ADVICE}` : "";
}

/** A field's name as a further step of a path. */
function stepOf(name: string): string {
  return /^[a-z_]\w*$/i.test(name) ? `.${name}` : `[${JSON.stringify(name)}]`;
}

// Detects when records with different key fields may get the same key: `{a}:{b}` gives x:y:z for two different pairs,
// and 1 and "1" are the same text. It judges by the form of the fields, because remembering all keys would take
// unbounded memory.

/** Text that JSON can also have without quotes. */
const LITERAL = /^(?:true|false|-?\d+(?:\.\d+)?(?:[eE][+-]?\d+)?)$/;

/** Watches one field of a key template through all records. */
class CollisionCheck {
  readonly #separator: string | null;
  #length: number | null = null;
  #hasUnquoted = false;
  #hasQuotedLiteral = false;

  /** `separator`: the template's text between this field and the next; null for the last field. */
  constructor(separator: string | null) {
    this.#separator = separator;
  }

  /** Adds the field's text in one record. Returns why keys may collide, or null. */
  add(text: string, isQuoted: boolean): string | null {
    const separator = this.#separator;
    this.#length ??= text.length;
    if (isQuoted) this.#hasQuotedLiteral ||= LITERAL.test(text);
    else this.#hasUnquoted = true;
    if (this.#hasUnquoted && this.#hasQuotedLiteral) return "occurs with and without quotes";
    if (separator === null) return null;
    if (separator === "") return text.length === this.#length ? null : "varies in length, and no separator follows it";
    return (text + separator).indexOf(separator) < text.length ? `contains the separator "${separator}"` : null;
  }
}
