/**
 * Finds the places that a path matches in a document. Filters follow RFC 9535.
 *
 * Paths are logged as text, so the matches of a path, the limits and the costs here must never change. Any thread.
 */
import { unreachable } from "../../core/assert.ts";
import { byteString, compareBytes, equalBytes, text, utf8 } from "../../core/bytes/bytes.ts";
import {
  BACKSLASH,
  childrenOf,
  OPEN_BRACE,
  OPEN_BRACKET,
  QUOTE,
  skipSpace,
  valueEnd,
} from "../../core/bytes/json-text.ts";
import { EnvelopeError } from "../../core/errors.ts";
import type { Comparison, InnerPath, Operand, Segment, Selector, Test } from "./path-query.ts";

const MATCHES_MAX = 100_000;
/** A search may pass over the document this many times, and over `SPARE_BYTES` more. */
const PASSES_MAX = 32;
const SPARE_BYTES = 16 * 1024 * 1024;
/** The cost of looking at one member, in bytes. */
const MEMBER_BYTES = 8;
/** The cost of one step of a filter, besides the bytes that it reads. */
const TEST_BYTES = 32;
/** Integers of up to so many characters are exact. Longer numbers are doubles. */
const INTEGER_LENGTH_MAX = 40;

/** A value at [start, end). `first` is the start of its name in an object, and otherwise `start`. */
export interface JsonSpan {
  readonly first: number;
  readonly start: number;
  readonly end: number;
}

/** The searches of one command in a valid document. They share a budget, and throw TOO_LARGE beyond it. */
export class PathSearch {
  readonly #bytes: Uint8Array;
  readonly #root: JsonSpan;
  /** The last search for each path in a filter, by its text. So a path from the root is searched only once. */
  readonly #known = new Map<string, { readonly from: JsonSpan; readonly match: JsonSpan | undefined }>();
  #bytesLeft: number;

  constructor(bytes: Uint8Array) {
    const start = skipSpace(bytes, 0);
    this.#bytes = bytes;
    this.#root = { first: start, start, end: valueEnd(bytes, start) };
    this.#bytesLeft = PASSES_MAX * bytes.length + SPARE_BYTES;
  }

  /**
   * The matches, in the order of RFC 9535. If an object repeats a name, the last member counts, as in JSON.parse. With
   * `withHidden` the last segment matches the earlier ones too.
   */
  find(segments: readonly Segment[], withHidden = false, from = this.#root): readonly JsonSpan[] {
    let places = [from];
    for (const segment of segments) {
      if (places.length === 0) break;
      const found: JsonSpan[] = [];
      // Filters nest descents, so recursion over the document could overflow the stack.
      const parents = places.reverse();
      while (parents.length > 0) {
        const members = this.#select(parents.pop()!, segment, withHidden && segment === segments.at(-1), found);
        if (segment.isDeep) for (const member of members.reverse()) parents.push(member);
      }
      places = found;
    }
    return places;
  }

  /** Adds the members that the segment selects to the list, and returns all members. */
  #select(parent: JsonSpan, segment: Segment, withHidden: boolean, found: JsonSpan[]): JsonSpan[] {
    const opening = this.#bytes[parent.start];
    if (opening !== OPEN_BRACE && opening !== OPEN_BRACKET) return [];
    const members = this.membersOf(parent);
    if (members.length === 0) return members;
    for (const selector of segment.selectors) {
      this.#spend(members.length * MEMBER_BYTES);
      const chosen = this.#chosen(members, selector, opening === OPEN_BRACE);
      for (const member of selector.kind === "name" && !withHidden ? chosen.slice(-1) : chosen) found.push(member);
      if (found.length > MATCHES_MAX) throw new EnvelopeError("TOO_LARGE", `a path has at most ${MATCHES_MAX} matches`);
    }
    return members;
  }

  #chosen(members: readonly JsonSpan[], selector: Selector, isObject: boolean): readonly JsonSpan[] {
    if (selector.kind === "filter") return members.filter((member) => this.#holds(selector.test, member));
    return isObject ? this.#ofObject(members, selector) : ofArray(members, selector);
  }

  membersOf({ start: opening, end: after }: JsonSpan): JsonSpan[] {
    const bytes = this.#bytes;
    const members: JsonSpan[] = [];
    this.#spend(after - opening);
    const children = childrenOf(bytes, opening);
    for (let at = 0; at < children.length; at += 2)
      members.push({ first: children[at]!, start: children[at + 1]!, end: valueEnd(bytes, children[at + 1]!) });
    return members;
  }

  nameOf({ first }: JsonSpan): string {
    return JSON.parse(text(this.#bytes.subarray(first, valueEnd(this.#bytes, first)))) as string;
  }

  /** If an object repeats a name, the last member counts. */
  namedMembersOf(object: JsonSpan): ReadonlyMap<string, JsonSpan> {
    return new Map(this.membersOf(object).map((member) => [this.nameOf(member), member]));
  }

  #ofObject(members: readonly JsonSpan[], selector: Selector): readonly JsonSpan[] {
    if (selector.kind !== "name") return selector.kind === "all" ? members : [];
    return members.filter(({ first, start }) => {
      this.#spend(start - first);
      const quoted = this.#bytes.subarray(first, valueEnd(this.#bytes, first));
      if (quoted.includes(BACKSLASH)) return JSON.parse(text(quoted)) === selector.name;
      return quoted.length === selector.bytes.length + 2 && equalBytes(quoted.subarray(1, -1), selector.bytes);
    });
  }

  #holds(test: Test, value: JsonSpan): boolean {
    this.#spend(TEST_BYTES);
    switch (test.kind) {
      case "||":
        return test.of.some((one) => this.#holds(one, value));
      case "&&":
        return test.of.every((one) => this.#holds(one, value));
      case "not":
        return !this.#holds(test.of, value);
      case "exists":
        return this.#matchOf(test.path, value) !== undefined;
      case "compare":
        return this.#compares(this.#jsonOf(test.left, value), test.operator, this.#jsonOf(test.right, value));
      default:
        return unreachable(test);
    }
  }

  #matchOf(path: InnerPath, value: JsonSpan): JsonSpan | undefined {
    const from = path.isRelative ? value : this.#root;
    const known = this.#known.get(path.text);
    if (known?.from === from) return known.match;
    const [match] = this.find(path.segments, false, from);
    this.#known.set(path.text, { from, match });
    return match;
  }

  #jsonOf(operand: Operand, value: JsonSpan): Uint8Array | undefined {
    if (operand instanceof Uint8Array) return operand;
    const match = this.#matchOf(operand, value);
    return match && this.#bytes.subarray(match.start, match.end);
  }

  /** An absent value equals only another absent one. */
  #compares(one: Uint8Array | undefined, operator: Comparison, other: Uint8Array | undefined): boolean {
    const order = one && other ? this.#order(one, other) : one === other ? 0 : Number.NaN;
    if (operator === "!=") return order !== 0;
    return order === 0 ? operator.endsWith("=") : operator[0] === "<" ? order < 0 : operator[0] === ">" && order > 0;
  }

  /** As `orderOf`, but also 0 for equal values of the other types. Containers are parts of the document. */
  #order(one: Uint8Array, other: Uint8Array): number {
    this.#spend(one.length + other.length);
    if (equalBytes(one, other)) return 0;
    if (one[0] !== other[0] || (one[0] !== OPEN_BRACE && one[0] !== OPEN_BRACKET)) return orderOf(one, other);
    const [ours, theirs] = [this.#partsOf(one), this.#partsOf(other)];
    if (ours.size !== theirs.size) return Number.NaN;
    for (const [name, part] of ours)
      if (!theirs.has(name) || this.#order(part, theirs.get(name)!) !== 0) return Number.NaN;
    return 0;
  }

  /** The values in an object by their names, or those in an array by their indexes. */
  #partsOf(container: Uint8Array): Map<string | number, Uint8Array> {
    const start = container.byteOffset - this.#bytes.byteOffset;
    const members = this.membersOf({ first: start, start, end: start + container.length });
    this.#spend(members.length * TEST_BYTES);
    const nameOf = (member: JsonSpan, index: number) => (container[0] === OPEN_BRACE ? this.nameOf(member) : index);
    return new Map(members.map((member, i) => [nameOf(member, i), this.#bytes.subarray(member.start, member.end)]));
  }

  #spend(byteCount: number): void {
    this.#bytesLeft -= byteCount;
    if (this.#bytesLeft < 0) throw new EnvelopeError("TOO_LARGE", "the path needs too many passes over the document");
  }
}

function ofArray(members: readonly JsonSpan[], selector: Selector): readonly JsonSpan[] {
  if (selector.kind === "slice")
    return members.slice(selector.from, selector.to).filter((_, i) => i % selector.step === 0);
  if (selector.kind !== "index") return selector.kind === "all" ? members : [];
  const member = members.at(selector.index);
  return member === undefined ? [] : [member];
}

export function operandOf(number: string): bigint | number {
  return number.length <= INTEGER_LENGTH_MAX && /^-?\d+$/.test(number) ? BigInt(number) : Number(number);
}

/** Negative if the first JSON text is less, and 0 if they are equal. NaN unless both are strings or both numbers. */
function orderOf(one: Uint8Array, other: Uint8Array): number {
  if (one[0] === QUOTE && other[0] === QUOTE) return compareBytes(unescaped(one), unescaped(other));
  if (!isNumber(one) || !isNumber(other)) return Number.NaN;
  const [a, b] = [operandOf(byteString(one)), operandOf(byteString(other))];
  return a < b ? -1 : Number(a > b);
}

function isNumber(json: Uint8Array): boolean {
  return /[-\d]/.test(String.fromCharCode(json[0]!));
}

/** The order of UTF-8 is that of code points. */
function unescaped(quoted: Uint8Array): Uint8Array {
  return quoted.includes(BACKSLASH) ? utf8(JSON.parse(text(quoted)) as string) : quoted.subarray(1, -1);
}
