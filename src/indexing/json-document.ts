/**
 * Reads fields from the bytes of a JSON value without building the value. One pass checks the syntax and notes where
 * the members of the outermost object lie. Numbers are read as text, so they keep all digits. Any thread.
 *
 * A path enters arrays by itself: `items.sku` gives the `sku` of every item, and `tags` gives every tag. Of two members
 * with one name the last counts, as in JSON.parse.
 */
import { byteString, text } from "../core/bytes/bytes.ts";
import { parseIfJson } from "../core/text/exact-json.ts";
import type { PathStep } from "../core/text/json-path.ts";
import type { Field, IndexField } from "./definition.ts";
import { FALSE, foldCase, numberValue, OBJECT, plainStringValue, stringValue, TRUE } from "./value-format.ts";

const DEPTH_MAX = 512;
const INVALID = -1;
const [QUOTE, BACKSLASH, COMMA, COLON, MINUS, PLUS, POINT] = [0x22, 0x5c, 0x2c, 0x3a, 0x2d, 0x2b, 0x2e];
const [OPEN_OBJECT, OPEN_ARRAY, LETTER_T, LETTER_F, LETTER_N] = [0x7b, 0x5b, 0x74, 0x66, 0x6e];

/** Two offsets for each member or element: that of its name (0 in an array), and that of its value. */
type Children = number[];

/** The values of a key, as an index reads them. Another kind of value gets a class of its own. */
export interface Document {
  /** The values of the field (value-format.ts), or its texts if it has the type `text`. */
  valuesOf(field: Field): string[];
  /** Null unless the field is a list of as many finite numbers as it has dimensions. */
  vectorOf(field: IndexField): Float32Array | null;
}

/** Null if the bytes are no JSON. They must not change while the document is used. */
export function documentOf(bytes: Uint8Array): Document | null {
  const hasMark = bytes[0] === 0xef && bytes[1] === 0xbb && bytes[2] === 0xbf;
  const start = afterSpace(bytes, hasMark ? 3 : 0);
  const children: Children = [];
  const end = afterValue(bytes, start, 0, children);
  return end !== INVALID && afterSpace(bytes, end) === bytes.length ? new JsonDocument(bytes, start, children) : null;
}

class JsonDocument implements Document {
  readonly #bytes: Uint8Array;
  readonly #start: number;
  readonly #children: Children;

  constructor(bytes: Uint8Array, start: number, children: Children) {
    this.#bytes = bytes;
    this.#start = start;
    this.#children = children;
  }

  valuesOf(field: Field): string[] {
    const values: string[] = [];
    for (const at of this.#find(this.#start, field.path, 0, [])) {
      if (this.#bytes[at] !== OPEN_ARRAY) this.#addValue(at, field, values);
      else for (const element of this.#elements(at)) this.#addValue(element, field, values);
    }
    return values;
  }

  vectorOf({ path, vector }: IndexField): Float32Array | null {
    const [at, other] = this.#find(this.#start, path, 0, []);
    if (at === undefined || other !== undefined || this.#bytes[at] !== OPEN_ARRAY) return null;
    // A list of numbers ends at its first bracket.
    const numbers = parseIfJson(byteString(this.#bytes, at, this.#bytes.indexOf(OPEN_ARRAY + 2, at) + 1));
    if (!Array.isArray(numbers) || numbers.length !== vector?.dimensions) return null;
    const floats = new Float32Array(numbers.length);
    for (let i = 0; i < floats.length; i++) {
      floats[i] = typeof numbers[i] === "number" ? numbers[i] : Number.NaN;
      if (!Number.isFinite(floats[i])) return null;
    }
    return floats;
  }

  /** Adds the offsets of the values to which the rest of the path leads from the value at `at`. */
  #find(at: number, path: readonly PathStep[], depth: number, found: number[]): number[] {
    const step = path[depth];
    const first = this.#bytes[at];
    if (step === undefined) found.push(at);
    else if (first === OPEN_ARRAY) {
      const elements = this.#elements(at);
      if (typeof step === "string") for (const element of elements) this.#find(element, path, depth, found);
      else if (step < elements.length) this.#find(elements[step]!, path, depth + 1, found);
    } else if (first === OPEN_OBJECT) {
      const children = this.#childrenOf(at);
      const name = String(step);
      let member = children.length - 2;
      while (member >= 0 && !isNamed(this.#bytes, children[member]!, name)) member -= 2;
      if (member >= 0) this.#find(children[member + 1]!, path, depth + 1, found);
    }
    return found;
  }

  #childrenOf(at: number): Children {
    if (at === this.#start) return this.#children;
    const children: Children = [];
    afterValue(this.#bytes, at, 0, children);
    return children;
  }

  #elements(at: number): number[] {
    return this.#childrenOf(at).filter((_, place) => place % 2 === 1);
  }

  #addValue(at: number, field: Field, values: string[]): void {
    const bytes = this.#bytes;
    const first = bytes[at];
    const { type } = field;
    if (first === QUOTE) {
      if (type === "text") values.push(stringAt(bytes, at));
      else if (type === "string" || type === "any") addString(bytes, at, field, values);
    } else if (first === LETTER_T || first === LETTER_F) {
      if (type === "boolean" || type === "any") values.push(first === LETTER_T ? TRUE : FALSE);
    } else if (first === OPEN_OBJECT || first === OPEN_ARRAY) {
      if (type === "any") values.push(OBJECT);
    } else if (first !== LETTER_N && (type === "number" || type === "any")) {
      const value = numberValue(byteString(bytes, at, afterNumber(bytes, at)));
      if (value !== null) values.push(value);
    }
  }
}

function addString(bytes: Uint8Array, at: number, { folds, separator }: Field, values: string[]): void {
  let end = at + 1;
  while (bytes[end] !== QUOTE && bytes[end] !== BACKSLASH) end++;
  if (bytes[end] === QUOTE && !folds && separator === undefined) {
    values.push(plainStringValue(bytes, at + 1, end));
    return;
  }
  const whole = folds ? foldCase(stringAt(bytes, at)) : stringAt(bytes, at);
  if (separator === undefined) values.push(stringValue(whole));
  else for (const piece of whole.split(separator)) if (piece.trim() !== "") values.push(stringValue(piece.trim()));
}

function stringAt(bytes: Uint8Array, at: number): string {
  return JSON.parse(text(bytes.subarray(at, afterString(bytes, at))));
}

/** Only a name with escapes or other characters than ASCII is decoded. */
function isNamed(bytes: Uint8Array, at: number, name: string): boolean {
  for (let i = 0; ; i++) {
    const byte = bytes[at + 1 + i]!;
    if (byte === BACKSLASH || byte >= 0x80) return stringAt(bytes, at) === name;
    if (byte === QUOTE) return i === name.length;
    if (i === name.length || byte !== name.charCodeAt(i)) return false;
  }
}

// Each of the following returns the offset after the thing that begins at `at`, or INVALID.

/** Adds the children of an object or array to `children`. */
function afterValue(bytes: Uint8Array, at: number, depth: number, children: Children | null): number {
  const first = bytes[at];
  if (first === QUOTE) return afterString(bytes, at);
  if (first === LETTER_T) return afterWord(bytes, at, "true");
  if (first === LETTER_F) return afterWord(bytes, at, "false");
  if (first === LETTER_N) return afterWord(bytes, at, "null");
  if (first !== OPEN_OBJECT && first !== OPEN_ARRAY) return afterNumber(bytes, at);
  if (depth === DEPTH_MAX) return INVALID;
  // In ASCII, both closing brackets come two after their opening ones.
  const closing = first + 2;
  let next = afterSpace(bytes, at + 1);
  if (bytes[next] === closing) return next + 1;
  for (;;) {
    const nameAt = first === OPEN_OBJECT ? next : 0;
    if (first === OPEN_OBJECT) next = afterName(bytes, next);
    if (next === INVALID) return INVALID;
    children?.push(nameAt, next);
    next = afterValue(bytes, next, depth + 1, null);
    if (next === INVALID) return INVALID;
    next = afterSpace(bytes, next);
    if (bytes[next] !== COMMA) return bytes[next] === closing ? next + 1 : INVALID;
    next = afterSpace(bytes, next + 1);
  }
}

/** The name of a member, with its colon and the space after that. */
function afterName(bytes: Uint8Array, at: number): number {
  const end = bytes[at] === QUOTE ? afterString(bytes, at) : INVALID;
  const colon = end === INVALID ? INVALID : afterSpace(bytes, end);
  return colon !== INVALID && bytes[colon] === COLON ? afterSpace(bytes, colon + 1) : INVALID;
}

function afterString(bytes: Uint8Array, at: number): number {
  for (let next = at + 1; next < bytes.length; next++) {
    const byte = bytes[next]!;
    if (byte === QUOTE) return next + 1;
    if (byte < 0x20) return INVALID;
    if (byte !== BACKSLASH) continue;
    const escaped = /^(?:["\\/bfnrt]|u[\dA-Fa-f]{4})/.exec(
      byteString(bytes, next + 1, Math.min(next + 6, bytes.length)),
    );
    if (escaped === null) return INVALID;
    next += escaped[0].length;
  }
  return INVALID;
}

function afterNumber(bytes: Uint8Array, at: number): number {
  const start = bytes[at] === MINUS ? at + 1 : at;
  let end = bytes[start] === 0x30 ? start + 1 : afterDigits(bytes, start);
  if (end !== INVALID && bytes[end] === POINT) end = afterDigits(bytes, end + 1);
  if (end === INVALID || (bytes[end]! | 0x20) !== 0x65) return end;
  return afterDigits(bytes, bytes[end + 1] === MINUS || bytes[end + 1] === PLUS ? end + 2 : end + 1);
}

function afterDigits(bytes: Uint8Array, at: number): number {
  let end = at;
  while (end < bytes.length && (bytes[end]! - 0x30) >>> 0 <= 9) end++;
  return end === at ? INVALID : end;
}

function afterWord(bytes: Uint8Array, at: number, word: string): number {
  for (let i = 1; i < word.length; i++) if (bytes[at + i] !== word.charCodeAt(i)) return INVALID;
  return at + word.length;
}

function afterSpace(bytes: Uint8Array, at: number): number {
  let end = at;
  for (; end < bytes.length; end++) {
    const byte = bytes[end]!;
    if (byte > 0x20 || (byte !== 0x20 && byte !== 0x0a && byte !== 0x0d && byte !== 0x09)) break;
  }
  return end;
}
