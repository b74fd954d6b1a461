/**
 * The paths of the JSON commands, and the places that they match in a document. A path is JSONPath (RFC 9535) without
 * filters. A legacy path lacks the `$`, and its commands answer with one value instead of a list.
 *
 * Paths are logged as text, so the meaning of an accepted path and the limits here must never change. Any thread.
 */
import { equalBytes, text, utf8 } from "../../core/bytes/bytes.ts";
import { BACKSLASH, childrenOf, OPEN_BRACE, OPEN_BRACKET, skipSpace, valueEnd } from "../../core/bytes/json-text.ts";
import { EnvelopeError, invalidArgument } from "../../core/errors.ts";
import { parseIfJson } from "../../core/text/exact-json.ts";

const PATH_LENGTH_MAX = 4096;
const MATCHES_MAX = 100_000;
/** A search may pass over the document this many times, and over `SPARE_BYTES` more. */
const PASSES_MAX = 32;
const SPARE_BYTES = 16 * 1024 * 1024;
/** The cost of looking at one member, in bytes. */
const MEMBER_BYTES = 8;

const DOTTED = /(\.\.?)(?:([^.[\]]+)|(?=\[))/y;
const BRACKETED = /\s*(?:(\*)|"((?:[^"\\]|\\.)*)"|'((?:[^'\\]|\\.)*)'|(-?\d*(?::-?\d*){1,2})|(-?\d+))\s*([,\]])/y;

type Selector =
  | { readonly kind: "name"; readonly name: string; readonly bytes: Uint8Array }
  | { readonly kind: "index"; readonly index: number }
  | { readonly kind: "slice"; readonly from: number; readonly to: number; readonly step: number }
  | { readonly kind: "all" };

export interface Segment {
  /** Whether the selectors also apply to all descendants. */
  readonly isDeep: boolean;
  readonly selectors: readonly Selector[];
}

export interface PathQuery {
  readonly text: string;
  readonly isLegacy: boolean;
  readonly segments: readonly Segment[];
}

/** A value at [start, end). `first` is the start of its name in an object, and otherwise `start`. */
export interface JsonSpan {
  readonly first: number;
  readonly start: number;
  readonly end: number;
}

/** Throws INVALID_ARGUMENT. */
export function parseQuery(path: string): PathQuery {
  if (path.length > PATH_LENGTH_MAX) throw invalidArgument(`a path has at most ${PATH_LENGTH_MAX} characters`);
  const isLegacy = !/^\$(?:$|[.[])/.test(path);
  const body = isLegacy ? (/^[.[]/.test(path) ? path : `.${path}`) : path.slice(1);
  const segments: Segment[] = [];
  for (let at = path === "." ? 1 : 0; at < body.length; ) {
    DOTTED.lastIndex = at;
    const [dotted = "", dots, name] = DOTTED.exec(body) ?? [];
    at += dotted.length;
    if (name?.endsWith("()")) throw invalidArgument(`JSONPath functions such as ${name} are not supported`);
    const selectors: Selector[] = name === undefined ? [] : [name === "*" ? { kind: "all" } : named(name)];
    for (let isOpen = name === undefined; isOpen; ) {
      BRACKETED.lastIndex = selectors.length === 0 ? at + 1 : at;
      const match = selectors.length > 0 || body[at] === "[" ? BRACKETED.exec(body) : null;
      const selector = match === null ? null : selectorOf(match);
      if (match === null || selector === null) throw syntaxError(path, body.slice(at));
      selectors.push(selector);
      at = BRACKETED.lastIndex;
      isOpen = match[6] === ",";
    }
    segments.push({ isDeep: dots === "..", selectors });
  }
  return { text: path, isLegacy, segments };
}

function syntaxError(path: string, rest: string): EnvelopeError {
  if (/^\[?\s*\?/.test(rest)) return invalidArgument("JSONPath filter expressions, [?(...)], are not supported");
  if (/^\[?\s*\(/.test(rest)) return invalidArgument("JSONPath script expressions, [(...)], are not supported");
  return invalidArgument(`invalid JSONPath at offset ${Math.max(0, path.length - rest.length)}`);
}

function named(name: string): Selector {
  return { kind: "name", name, bytes: utf8(name) };
}

function selectorOf([, all, double, single, slice, index]: RegExpExecArray): Selector | null {
  if (all !== undefined) return { kind: "all" };
  if (index !== undefined) return { kind: "index", index: Number(index) };
  if (slice !== undefined) {
    const [from = 0, to = Number.POSITIVE_INFINITY, step = 1] = slice
      .split(":")
      .map((n) => (n ? Number(n) : undefined));
    if (step < 0) throw invalidArgument("JSONPath slices with a negative step are not supported");
    return Number.isNaN(from + to) || !(step > 0) ? null : { kind: "slice", from, to, step };
  }
  const escaped = double ?? single!.replace(/\\.|"/g, (one) => (one === "\\'" ? "'" : one === '"' ? '\\"' : one));
  const name = parseIfJson(`"${escaped}"`);
  return typeof name === "string" ? named(name) : null;
}

/** Whether the path can match one place at most. */
export function isDefinite(segments: readonly Segment[]): boolean {
  return segments.every(
    ({ isDeep, selectors: [one, other] }) => !isDeep && !other && (one?.kind === "name" || one?.kind === "index"),
  );
}

/** The searches of one command in a valid document. They share a budget, and throw TOO_LARGE beyond it. */
export class PathSearch {
  readonly #bytes: Uint8Array;
  readonly #root: JsonSpan;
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
  find(segments: readonly Segment[], withHidden = false): readonly JsonSpan[] {
    let places = [this.#root];
    for (const segment of segments) {
      const found: JsonSpan[] = [];
      for (const place of places) this.#select(place, segment, withHidden && segment === segments.at(-1), found);
      places = found;
    }
    return places;
  }

  #select(parent: JsonSpan, segment: Segment, withHidden: boolean, found: JsonSpan[]): void {
    const opening = this.#bytes[parent.start];
    if (opening !== OPEN_BRACE && opening !== OPEN_BRACKET) return;
    const members = this.membersOf(parent);
    for (const selector of segment.selectors) {
      this.#spend(members.length * MEMBER_BYTES);
      const chosen = opening === OPEN_BRACE ? this.#ofObject(members, selector) : ofArray(members, selector);
      for (const member of selector.kind === "name" && !withHidden ? chosen.slice(-1) : chosen) found.push(member);
      if (found.length > MATCHES_MAX) throw new EnvelopeError("TOO_LARGE", `a path has at most ${MATCHES_MAX} matches`);
    }
    if (segment.isDeep) for (const member of members) this.#select(member, segment, withHidden, found);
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

  #ofObject(members: readonly JsonSpan[], selector: Selector): readonly JsonSpan[] {
    if (selector.kind !== "name") return selector.kind === "all" ? members : [];
    return members.filter(({ first, start }) => {
      this.#spend(start - first);
      const quoted = this.#bytes.subarray(first, valueEnd(this.#bytes, first));
      if (quoted.includes(BACKSLASH)) return JSON.parse(text(quoted)) === selector.name;
      return quoted.length === selector.bytes.length + 2 && equalBytes(quoted.subarray(1, -1), selector.bytes);
    });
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
