/**
 * Reads fields from the bytes of a JSON value without building the value. One pass checks the syntax and notes where
 * the members of the outermost object lie. Numbers are read as text, so they keep all digits. Any thread.
 *
 * A path enters arrays by itself: `items.sku` gives the `sku` of every item, and `tags` gives every tag. Of two members
 * with one name the last counts, as in JSON.parse.
 */
import { noteAllocated } from "../core/bytes/allocation.ts";
import { byteString, text } from "../core/bytes/bytes.ts";
import { EnvelopeError } from "../core/errors.ts";
import { parseIfJson } from "../core/text/exact-json.ts";
import type { PathStep } from "../core/text/json-path.ts";
import {
  BACKSLASH,
  type Children,
  childrenOf,
  CLOSE_BRACKET,
  COMMA,
  jsonProblem,
  OPEN_BRACE,
  OPEN_BRACKET,
  QUOTE,
  skipSpace,
  valueEnd,
  visitChildren,
} from "../core/bytes/json-text.ts";
import { type Field, hasWords, type IndexField } from "./definition.ts";
import { distinctWords, eachWord } from "./search-words.ts";
import { distinctSearchableWords, searchableWords } from "./searchable-words.ts";
import { FALSE, foldCase, numberValue, OBJECT, plainStringValue, stringValue, TRUE, wordsOf } from "./value-format.ts";

/** All conditions of a query together test so many values of one document. No step can end inside a document. */
const TESTED_VALUES_MAX = 10_000_000;
/** A field with more values is read anew for each condition, so that they are never all in memory. */
export const LISTED_VALUES_MAX = 100_000;
const LONG_BYTES = 4096;
/** A shorter string of ASCII without escapes is read without a decoder. */
const PLAIN_BYTES_MAX = 64;
const FIRST_PATH_ELEMENTS_MAX = 500_000;
/** A list of children is cut at this length, which is beyond the elements that any reading may visit. */
const CHILDREN_MAX = FIRST_PATH_ELEMENTS_MAX + 1;
/** A long document keeps what it has read until it has kept this many children and values. */
const KEPT_MAX = 500_000;
/** The memory that is allocated for a document, for an offset in a growing list, and for a value besides its text. */
const DOCUMENT_BYTES = 256;
const OFFSET_BYTES = 24;
const VALUE_BYTES = 128;
const VECTOR_PATH_ELEMENTS_MAX = 256;
/** An element of a vector with the white space around it. */
const NUMBER_BYTES_MAX = 128;
const [LETTER_T, LETTER_F, LETTER_N] = [0x74, 0x66, 0x6e];

export type Values = Iterable<string> & { some(test: (value: string) => boolean): boolean };

/** The values of a key, as an index reads them. hash-document.ts has the other implementation. */
export interface Document {
  /** The values of the field (value-format.ts), or its `wordsOf` if it has the type `text`. Throws TOO_LARGE. */
  valuesOf(field: Field): Values;
  /** Null if the arrays on the field's path have more elements than this together. */
  fewValuesOf(field: Field, countMax: number): readonly string[] | null;
  /** Null unless the field is a list of as many finite numbers as it has dimensions. */
  vectorOf(field: IndexField): Float32Array | null;
}

/** Counts the values of one document that a query tests. */
export class TestedValues {
  #count = 0;

  /** Throws TOO_LARGE. */
  add(count: number): void {
    this.#count += count;
    if (this.#count > TESTED_VALUES_MAX)
      throw new EnvelopeError(
        "TOO_LARGE",
        `the query would test more than ${TESTED_VALUES_MAX} elements of one value; use fewer conditions on its arrays`,
      );
  }

  /** The values of a text in a field with a separator, one at a time. */
  *piecesOf(text: string, { folds, separator }: Field): Generator<string> {
    const whole = folds ? foldCase(text) : text;
    for (let start = 0; start < whole.length; ) {
      this.add(1);
      noteAllocated(VALUE_BYTES);
      const found = whole.indexOf(separator!, start);
      const end = found < 0 ? whole.length : found;
      const piece = whole.slice(start, end).trim();
      if (piece !== "") yield stringValue(piece);
      start = end + separator!.length;
    }
  }
}

/** Null if the bytes are no JSON. They must not change while the document is used. */
export function documentOf(bytes: Uint8Array): JsonDocument | null {
  const children: Children = [];
  const problem = jsonProblem(bytes, children, CHILDREN_MAX);
  noteAllocated(DOCUMENT_BYTES + children.length * OFFSET_BYTES);
  return problem === null ? new JsonDocument(bytes, skipSpace(bytes, 0), children) : null;
}

export class JsonDocument implements Document {
  readonly #bytes: Uint8Array;
  readonly #start: number;
  readonly #children: Children;
  /** Many indexes or conditions may read the same field, so a long document keeps what it has read. */
  readonly #kept: { children: Map<number, Children>; values: Map<string, readonly string[] | null> } | null;
  #keptCount = 0;
  /** The elements of arrays that the present reading may still visit. */
  #elementsLeft = 0;
  readonly #tested = new TestedValues();
  /** A search reads the same text for each of its terms, and again for its position. */
  #lastWords: { readonly at: number; readonly type: Field["type"]; readonly words: readonly string[] } | null = null;

  constructor(bytes: Uint8Array, start: number, children: Children) {
    this.#bytes = bytes;
    this.#start = start;
    this.#children = children;
    this.#kept = bytes.length < LONG_BYTES ? null : { children: new Map(), values: new Map() };
  }

  valuesOf(field: Field): Values {
    const values = this.fewValuesOf(field, LISTED_VALUES_MAX);
    this.#tested.add(values?.length ?? 0);
    return values ?? this.#stream(field, this.#start, 0);
  }

  fewValuesOf(field: Field, countMax: number): readonly string[] | null {
    if (this.#kept === null) return this.#read(field, countMax);
    const name = JSON.stringify([field.path, field.type, field.folds, field.separator, countMax]);
    const known = this.#kept.values.get(name);
    if (known !== undefined) return known;
    const values = this.#read(field, countMax);
    if (this.#mayKeep(values?.length ?? 0)) this.#kept.values.set(name, values);
    return values;
  }

  vectorOf({ path, vector }: IndexField): Float32Array | null {
    this.#elementsLeft = VECTOR_PATH_ELEMENTS_MAX;
    const [at, other] = this.#find(this.#start, path, 0, []);
    if (at === undefined || other !== undefined || this.#bytes[at] !== OPEN_BRACKET) return null;
    // A list of numbers ends at its first bracket.
    const end = this.#bytes.indexOf(CLOSE_BRACKET, at) + 1;
    const { dimensions } = vector!;
    const numbers = end - at > dimensions * NUMBER_BYTES_MAX ? null : parseIfJson(byteString(this.#bytes, at, end));
    if (!Array.isArray(numbers) || numbers.length !== dimensions) return null;
    const floats = new Float32Array(dimensions);
    for (let i = 0; i < dimensions; i++) {
      floats[i] = typeof numbers[i] === "number" ? numbers[i] : Number.NaN;
      if (!Number.isFinite(floats[i])) return null;
    }
    return floats;
  }

  /** A view of the JSON of the first value at the path. */
  firstAt(path: readonly PathStep[]): Uint8Array | undefined {
    this.#elementsLeft = FIRST_PATH_ELEMENTS_MAX;
    const [at] = this.#find(this.#start, path, 0, []);
    return at === undefined ? undefined : this.#bytes.subarray(at, valueEnd(this.#bytes, at));
  }

  /** The number of places to which the path leads. */
  countAt(path: readonly PathStep[]): number {
    this.#elementsLeft = FIRST_PATH_ELEMENTS_MAX;
    return this.#find(this.#start, path, 0, []).length;
  }

  #read(field: Field, countMax: number): string[] | null {
    const values: string[] = [];
    this.#elementsLeft = countMax;
    for (const at of this.#find(this.#start, field.path, 0, [])) {
      if (this.#bytes[at] !== OPEN_BRACKET) this.#addValue(at, field, values);
      else for (const element of this.#elements(at)) this.#addValue(element, field, values);
    }
    return this.#elementsLeft < 0 ? null : values;
  }

  /** Adds the offsets of the values to which the rest of the path leads from the value at `at`. */
  #find(at: number, path: readonly PathStep[], depth: number, found: number[]): number[] {
    const step = path[depth];
    const first = this.#bytes[at];
    if (step === undefined) found.push(at);
    else if (first === OPEN_BRACKET && typeof step === "string") {
      for (const element of this.#elements(at)) this.#find(element, path, depth, found);
    } else if (first === OPEN_BRACKET || first === OPEN_BRACE) {
      const member = this.#member(at, this.#childrenOf(at), step);
      if (member !== undefined) this.#find(member, path, depth + 1, found);
    }
    return found;
  }

  #member(at: number, children: Children, step: PathStep): number | undefined {
    if (children.length === 2 * CHILDREN_MAX) return searchedMember(this.#bytes, at, step);
    if (this.#bytes[at] === OPEN_BRACKET) return children[2 * Number(step) + 1];
    let member = children.length - 2;
    while (member >= 0 && !isNamed(this.#bytes, children[member]!, String(step))) member -= 2;
    return children[member + 1];
  }

  /** The values that `#read` would list, one at a time. A depth beyond the path stands for an element at its end. */
  *#stream(field: Field, at: number, depth: number): Generator<string> {
    const bytes = this.#bytes;
    const step = field.path[depth];
    const values: string[] = [];
    if (bytes[at] === OPEN_BRACKET && (typeof step === "string" || depth === field.path.length)) {
      for (let element = skipSpace(bytes, at + 1); bytes[element] !== CLOSE_BRACKET; ) {
        this.#tested.add(1);
        if (step !== undefined || field.separator !== undefined || hasWords(field))
          yield* this.#stream(field, element, step === undefined ? depth + 1 : depth);
        else this.#addValue(element, field, values);
        if (values.length > 0) yield values.pop()!;
        element = skipSpace(bytes, valueEnd(bytes, element));
        if (bytes[element] === COMMA) element = skipSpace(bytes, element + 1);
      }
    } else if (step !== undefined) {
      const isNested = bytes[at] === OPEN_BRACKET || bytes[at] === OPEN_BRACE;
      const member = isNested ? searchedMember(bytes, at, step) : undefined;
      if (member !== undefined) yield* this.#stream(field, member, depth + 1);
    } else if (bytes[at] === QUOTE && field.type === "words") {
      for (const value of eachWord(stringAt(bytes, at))) {
        this.#tested.add(1);
        yield value;
      }
    } else if (bytes[at] === QUOTE && field.type === "searchable") {
      for (const some of searchableWords(stringAt(bytes, at))) {
        this.#tested.add(some.length);
        yield* some;
      }
    } else if (bytes[at] === QUOTE && field.separator !== undefined) {
      yield* this.#tested.piecesOf(stringAt(bytes, at), field);
    } else {
      this.#addValue(at, field, values);
      if (values.length > 0) yield values[0]!;
    }
  }

  #childrenOf(at: number): Children {
    if (at === this.#start) return this.#children;
    const known = this.#kept?.children.get(at);
    if (known !== undefined) return known;
    const children = childrenOf(this.#bytes, at, CHILDREN_MAX);
    noteAllocated(children.length * OFFSET_BYTES);
    if (this.#mayKeep(1 + children.length / 2)) this.#kept?.children.set(at, children);
    return children;
  }

  #mayKeep(count: number): boolean {
    if (this.#keptCount >= KEPT_MAX) return false;
    this.#keptCount += count;
    return true;
  }

  /** None if there are too many. */
  #elements(at: number): number[] {
    const children = this.#childrenOf(at);
    this.#elementsLeft -= children.length / 2;
    return this.#elementsLeft < 0 ? [] : children.filter((_, place) => place % 2 === 1);
  }

  #addValue(at: number, field: Field, values: string[]): void {
    const bytes = this.#bytes;
    const first = bytes[at];
    const { type } = field;
    noteAllocated(VALUE_BYTES);
    if (first === QUOTE) {
      if (type === "text") values.push(wordsOf(stringAt(bytes, at)));
      else if (hasWords(field)) this.#addWords(at, field, values);
      else if (type === "string" || type === "any") this.#addString(at, field, values);
    } else if (first === LETTER_T || first === LETTER_F) {
      if (type === "boolean" || type === "any") values.push(first === LETTER_T ? TRUE : FALSE);
    } else if (first === OPEN_BRACE || first === OPEN_BRACKET) {
      if (type === "any") values.push(OBJECT);
    } else if (first !== LETTER_N && (type === "number" || type === "any")) {
      const value = numberValue(byteString(bytes, at, valueEnd(bytes, at)));
      if (value !== null) values.push(value);
    }
  }

  /** Each distinct word after the first counts as an element. */
  #addWords(at: number, { type }: Field, values: string[]): void {
    const distinct = type === "words" ? distinctWords : distinctSearchableWords;
    const words =
      this.#lastWords?.at === at && this.#lastWords.type === type
        ? this.#lastWords.words
        : distinct(stringAt(this.#bytes, at), this.#elementsLeft + 2);
    this.#elementsLeft -= Math.max(0, words.length - 1);
    if (this.#elementsLeft >= 0) this.#lastWords = { at, type, words };
    for (const value of words) values.push(value);
  }

  #addString(at: number, { folds, separator }: Field, values: string[]): void {
    const bytes = this.#bytes;
    let end = at + 1;
    while (bytes[end] !== QUOTE && bytes[end] !== BACKSLASH) end++;
    noteAllocated(end - at);
    if (bytes[end] === QUOTE && !folds && separator === undefined)
      return void values.push(plainStringValue(bytes, at + 1, end));
    const whole = folds ? foldCase(stringAt(bytes, at)) : stringAt(bytes, at);
    if (separator === undefined) return void values.push(stringValue(whole));
    const pieces = whole.split(separator, Math.max(0, this.#elementsLeft) + 2);
    this.#elementsLeft -= pieces.length - 1;
    for (const piece of pieces) if (piece.trim() !== "") values.push(stringValue(piece.trim()));
  }
}

function stringAt(bytes: Uint8Array, at: number): string {
  let end = at + 1;
  while (end - at < PLAIN_BYTES_MAX && bytes[end] !== QUOTE && bytes[end] !== BACKSLASH && bytes[end]! < 0x80) end++;
  if (bytes[end] === QUOTE) return byteString(bytes, at + 1, end);
  const quoted = bytes.subarray(at, valueEnd(bytes, at));
  // The text is decoded, parsed, and usually folded or split.
  noteAllocated(4 * quoted.length);
  return JSON.parse(text(quoted));
}

/** Finds a member or element without a list of the children. */
function searchedMember(bytes: Uint8Array, at: number, step: PathStep): number | undefined {
  let member: number | undefined;
  let place = 0;
  visitChildren(bytes, at, (first, start) => {
    if (bytes[at] === OPEN_BRACKET ? place++ === Number(step) : isNamed(bytes, first, String(step))) member = start;
    return bytes[at] === OPEN_BRACE || member === undefined;
  });
  return member;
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
