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
import {
  BACKSLASH,
  type Children,
  childrenOf,
  CLOSE_BRACKET,
  jsonProblem,
  OPEN_BRACE,
  OPEN_BRACKET,
  QUOTE,
  skipSpace,
  valueEnd,
} from "../core/bytes/json-text.ts";
import type { Field, IndexField } from "./definition.ts";
import { FALSE, foldCase, numberValue, OBJECT, plainStringValue, stringValue, TRUE } from "./value-format.ts";

const [LETTER_T, LETTER_F, LETTER_N] = [0x74, 0x66, 0x6e];

/** The values of a key, as an index reads them. Another kind of value gets a class of its own. */
export interface Document {
  /** The values of the field (value-format.ts), or its texts if it has the type `text`. */
  valuesOf(field: Field): string[];
  /** Null unless the field is a list of as many finite numbers as it has dimensions. */
  vectorOf(field: IndexField): Float32Array | null;
  /** A view of the JSON of the first value at the path. */
  firstAt(path: readonly PathStep[]): Uint8Array | undefined;
}

/** Null if the bytes are no JSON. They must not change while the document is used. */
export function documentOf(bytes: Uint8Array): Document | null {
  const children: Children = [];
  return jsonProblem(bytes, children) === null ? new JsonDocument(bytes, skipSpace(bytes, 0), children) : null;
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
      if (this.#bytes[at] !== OPEN_BRACKET) this.#addValue(at, field, values);
      else for (const element of this.#elements(at)) this.#addValue(element, field, values);
    }
    return values;
  }

  vectorOf({ path, vector }: IndexField): Float32Array | null {
    const [at, other] = this.#find(this.#start, path, 0, []);
    if (at === undefined || other !== undefined || this.#bytes[at] !== OPEN_BRACKET) return null;
    // A list of numbers ends at its first bracket.
    const numbers = parseIfJson(byteString(this.#bytes, at, this.#bytes.indexOf(CLOSE_BRACKET, at) + 1));
    if (!Array.isArray(numbers) || numbers.length !== vector?.dimensions) return null;
    const floats = new Float32Array(numbers.length);
    for (let i = 0; i < floats.length; i++) {
      floats[i] = typeof numbers[i] === "number" ? numbers[i] : Number.NaN;
      if (!Number.isFinite(floats[i])) return null;
    }
    return floats;
  }

  firstAt(path: readonly PathStep[]): Uint8Array | undefined {
    const [at] = this.#find(this.#start, path, 0, []);
    return at === undefined ? undefined : this.#bytes.subarray(at, valueEnd(this.#bytes, at));
  }

  /** Adds the offsets of the values to which the rest of the path leads from the value at `at`. */
  #find(at: number, path: readonly PathStep[], depth: number, found: number[]): number[] {
    const step = path[depth];
    const first = this.#bytes[at];
    if (step === undefined) found.push(at);
    else if (first === OPEN_BRACKET) {
      const elements = this.#elements(at);
      if (typeof step === "string") for (const element of elements) this.#find(element, path, depth, found);
      else if (step < elements.length) this.#find(elements[step]!, path, depth + 1, found);
    } else if (first === OPEN_BRACE) {
      const children = this.#childrenOf(at);
      const name = String(step);
      let member = children.length - 2;
      while (member >= 0 && !isNamed(this.#bytes, children[member]!, name)) member -= 2;
      if (member >= 0) this.#find(children[member + 1]!, path, depth + 1, found);
    }
    return found;
  }

  #childrenOf(at: number): Children {
    return at === this.#start ? this.#children : childrenOf(this.#bytes, at);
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
    } else if (first === OPEN_BRACE || first === OPEN_BRACKET) {
      if (type === "any") values.push(OBJECT);
    } else if (first !== LETTER_N && (type === "number" || type === "any")) {
      const value = numberValue(byteString(bytes, at, valueEnd(bytes, at)));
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
  return JSON.parse(text(bytes.subarray(at, valueEnd(bytes, at))));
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
