/**
 * Finds the places that a path matches in a document. Filters follow RFC 9535.
 *
 * Paths are logged as text, so the matches of a path, the limits and the costs here must never change. Any thread.
 */
import { unreachable } from "../../core/assert.ts";
import { byteString, equalBytes, text } from "../../core/bytes/bytes.ts";
import { BACKSLASH, childrenOf, OPEN_BRACE, OPEN_BRACKET, skipSpace, valueEnd } from "../../core/bytes/json-text.ts";
import { EnvelopeError } from "../../core/errors.ts";
import {
  type Comparison,
  type InnerPath,
  type Operand,
  type Scalar,
  scalarOf,
  type Segment,
  type Selector,
  type Test,
} from "./path-query.ts";

const MATCHES_MAX = 100_000;
/** A command may pass over each of its documents this many times, and over `SPARE_BYTES` more. */
const PASSES_MAX = 32;
const SPARE_BYTES = 16 * 1024 * 1024;
/** The cost of looking at one member, in bytes. */
const MEMBER_BYTES = 8;
/** The cost of one step of a filter, besides the bytes that it reads. */
const TEST_BYTES = 32;
/** The further cost of a container that a filter compares, and of each value in it. */
const PART_BYTES = 64;

/** A value at [start, end). `first` is the start of its name in an object, and otherwise `start`. */
export interface JsonSpan {
  readonly first: number;
  readonly start: number;
  readonly end: number;
}

/** A container is its place in the document. Undefined stands for a path without a match. */
type Value = Scalar | JsonSpan | undefined;

/** The work that is left to one command, in bytes. */
export class SearchBudget {
  bytesLeft = SPARE_BYTES;
}

/** The searches of one command in a valid document. They throw TOO_LARGE beyond the budget. */
export class PathSearch {
  readonly #bytes: Uint8Array;
  readonly #root: JsonSpan;
  /** The last search for each path in a filter, by its text. So a path from the root is searched only once. */
  readonly #known = new Map<string, { readonly from: JsonSpan; readonly value: Value }>();
  readonly #budget: SearchBudget;

  constructor(bytes: Uint8Array, budget = new SearchBudget()) {
    const start = skipSpace(bytes, 0);
    this.#bytes = bytes;
    this.#root = { first: start, start, end: valueEnd(bytes, start) };
    this.#budget = budget;
    budget.bytesLeft = Math.max(0, budget.bytesLeft) + PASSES_MAX * bytes.length;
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
        return this.#firstMatch(test.path, value) !== undefined;
      case "compare":
        return this.#compares(this.#operand(test.left, value), test.operator, this.#operand(test.right, value));
      default:
        return unreachable(test);
    }
  }

  #operand(operand: Operand, value: JsonSpan): Value {
    return "literal" in operand ? operand.literal : this.#firstMatch(operand, value);
  }

  #firstMatch(path: InnerPath, tested: JsonSpan): Value {
    const from = path.isRelative ? tested : this.#root;
    const known = this.#known.get(path.text);
    if (known?.from === from) return known.value;
    const match = this.find(path.segments, false, from)[0];
    const value = match && this.#valueAt(match);
    this.#known.set(path.text, { from, value });
    return value;
  }

  #valueAt(place: JsonSpan): Value {
    const { start, end } = place;
    if (this.#bytes[start] === OPEN_BRACE || this.#bytes[start] === OPEN_BRACKET) return place;
    this.#spend(end - start);
    return scalarOf(byteString(this.#bytes, start, end));
  }

  #compares(one: Value, operator: Comparison, other: Value): boolean {
    const order = this.#order(one, other);
    if (operator === "!=") return order !== 0;
    return order === 0 ? operator.endsWith("=") : operator[0] === "<" ? order < 0 : operator[0] === ">" && order > 0;
  }

  /** Negative if the first is less, and 0 if they are equal. Unequal values without an order give NaN. */
  #order(one: Value, other: Value): number {
    if (isNumber(one) && isNumber(other)) return one < other ? -1 : Number(one > other);
    if (typeof one === "string" && typeof other === "string") {
      this.#spend(Math.min(one.length, other.length));
      return one < other ? -1 : Number(one > other);
    }
    return one === other || (isContainer(one) && isContainer(other) && this.#areEqual(one, other)) ? 0 : Number.NaN;
  }

  #areEqual(one: JsonSpan, other: JsonSpan): boolean {
    if (this.#bytes[one.start] !== this.#bytes[other.start]) return false;
    const [ours, theirs] = [this.#partsOf(one), this.#partsOf(other)];
    if (ours.size !== theirs.size) return false;
    for (const [name, part] of ours)
      if (!theirs.has(name) || this.#order(this.#valueAt(part), this.#valueAt(theirs.get(name)!)) !== 0) return false;
    return true;
  }

  /** The values in an object by their names, or those in an array by their indexes. */
  #partsOf(container: JsonSpan): ReadonlyMap<string | number, JsonSpan> {
    const isObject = this.#bytes[container.start] === OPEN_BRACE;
    const members = this.membersOf(container);
    this.#spend((members.length + 1) * PART_BYTES);
    return new Map(members.map((member, i) => [isObject ? this.nameOf(member) : i, member]));
  }

  #spend(byteCount: number): void {
    this.#budget.bytesLeft -= byteCount;
    if (this.#budget.bytesLeft < 0)
      throw new EnvelopeError("TOO_LARGE", "the path needs too many passes over the document");
  }
}

function ofArray(members: readonly JsonSpan[], selector: Selector): readonly JsonSpan[] {
  if (selector.kind === "slice")
    return members.slice(selector.from, selector.to).filter((_, i) => i % selector.step === 0);
  if (selector.kind !== "index") return selector.kind === "all" ? members : [];
  const member = members.at(selector.index);
  return member === undefined ? [] : [member];
}

function isNumber(value: Value): value is number | bigint {
  return typeof value === "number" || typeof value === "bigint";
}

function isContainer(value: Value): value is JsonSpan {
  return typeof value === "object" && value !== null;
}
