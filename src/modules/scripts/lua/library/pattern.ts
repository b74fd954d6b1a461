/** Parses Lua's patterns (reference manual, §5.4.1) into a list of items. */
import { LuaError } from "../errors.ts";
import { spend } from "../meter.ts";

const PATTERN_BYTES_MAX = 8192;
const CAPTURES_MAX = 32;
const CACHED_MAX = 256;
const CACHED_BYTES_MAX = 128;

/** 1 for each byte that belongs to it. */
type ByteSet = Uint8Array;

export type Item =
  | {
      readonly kind: "bytes";
      readonly set: ByteSet;
      readonly min: number;
      readonly max: number;
      readonly isLazy: boolean;
    }
  | { readonly kind: "frontier"; readonly set: ByteSet }
  | { readonly kind: "balanced"; readonly opening: number; readonly closing: number }
  /** Notes the position: bounds 2n and 2n + 1 are those of capture n. */
  | { readonly kind: "bound"; readonly bound: number }
  | { readonly kind: "repetition"; readonly capture: number }
  | { readonly kind: "end" };

export interface Pattern {
  readonly isAnchored: boolean;
  readonly items: Item[];
  readonly captures: ("open" | "text" | "position")[];
}

const CLASSES = new Map(
  Object.entries({
    a: /[A-Za-z]/,
    c: /[^ -~\x80-\xff]/,
    d: /\d/,
    l: /[a-z]/,
    p: /[!-/:-@[-`{-~]/,
    s: /[ \t-\r]/,
    u: /[A-Z]/,
    w: /[A-Za-z\d]/,
    x: /[\dA-Fa-f]/,
    z: /\0/,
  }),
);
const COUNTS = new Map(Object.entries({ "*": [0, Infinity], "-": [0, Infinity], "+": [1, Infinity], "?": [0, 1] }));
const simpleSets = new Map<string, ByteSet>();
const cache = new Map<string, Pattern>();

export function patternOf(text: string): Pattern {
  const cached = cache.get(text);
  if (cached !== undefined) return cached;
  if (text.length > PATTERN_BYTES_MAX) throw new LuaError(`pattern has more than ${PATTERN_BYTES_MAX} bytes`);
  spend(50 * text.length);
  const pattern: Pattern = { isAnchored: text.startsWith("^"), items: [], captures: [] };
  for (let at = pattern.isAnchored ? 1 : 0; at < text.length; ) at = addItem(pattern, text, at);
  if (pattern.captures.includes("open")) throw new LuaError("unfinished capture");
  if (cache.size === CACHED_MAX) cache.clear();
  if (text.length <= CACHED_BYTES_MAX) cache.set(text, pattern);
  return pattern;
}

/** Returns where the next item begins. */
function addItem({ items, captures }: Pattern, text: string, at: number): number {
  const add = (item: Item, end: number): number => {
    items.push(item);
    return end;
  };
  const pair = text.slice(at, at + 2);
  if (pair === "$") return add({ kind: "end" }, at + 1);
  if (text[at] === "(") {
    if (captures.push(pair === "()" ? "position" : "open") > CAPTURES_MAX) throw new LuaError("too many captures");
    return add({ kind: "bound", bound: 2 * captures.length - 2 }, at + (pair === "()" ? 2 : 1));
  }
  if (text[at] === ")") {
    const capture = captures.lastIndexOf("open");
    if (capture < 0) throw new LuaError("invalid pattern capture");
    captures[capture] = "text";
    return add({ kind: "bound", bound: 2 * capture + 1 }, at + 1);
  }
  if (pair === "%b") {
    if (at + 4 > text.length) throw new LuaError("unbalanced pattern");
    return add({ kind: "balanced", opening: text.charCodeAt(at + 2), closing: text.charCodeAt(at + 3) }, at + 4);
  }
  if (pair === "%f") {
    if (text[at + 2] !== "[") throw new LuaError("missing '[' after '%f' in pattern");
    const [set, end] = setAt(text, at + 2);
    return add({ kind: "frontier", set }, end);
  }
  if (/%\d/.test(pair)) {
    const capture = Number(pair[1]) - 1;
    if (captures[capture] !== "text") throw new LuaError("invalid capture index");
    return add({ kind: "repetition", capture }, at + 2);
  }
  const [set, end] = setAt(text, at);
  const [min = 1, max = 1] = COUNTS.get(text.charAt(end)) ?? [];
  return add({ kind: "bytes", set, min, max, isLazy: text[end] === "-" }, min === max ? end : end + 1);
}

function setAt(text: string, start: number): [set: ByteSet, end: number] {
  if (text[start] !== "[") {
    const end = start + (text[start] === "%" ? 2 : 1);
    if (end > text.length) throw new LuaError("malformed pattern (ends with '%')");
    return [simpleSet(text.slice(start, end)), end];
  }
  const set = new Uint8Array(256);
  const isNegated = text[start + 1] === "^";
  let at = start + (isNegated ? 2 : 1);
  do {
    if (at + 1 >= text.length) throw new LuaError("malformed pattern (missing ']')");
    if (text[at] === "%") {
      const members = simpleSet(text.slice(at, at + 2));
      for (let byte = 0; byte < set.length; byte++) set[byte]! |= members[byte]!;
      at += 2;
    } else {
      const last = text[at + 1] === "-" && text[at + 2] !== "]" ? at + 2 : at;
      set.fill(1, text.charCodeAt(at), text.charCodeAt(last) + 1);
      at = last + 1;
    }
  } while (text[at] !== "]");
  return [isNegated ? set.map((member) => 1 - member) : set, at + 1];
}

/** The set that a character, a dot, or a character after a percent sign matches. */
function simpleSet(name: string): ByteSet {
  let set = simpleSets.get(name);
  if (set === undefined) {
    const last = name.at(-1)!;
    const members = name.length === 2 ? CLASSES.get(last.toLowerCase()) : undefined;
    const has = (one: string): boolean =>
      members === undefined ? name === "." || one === last : members.test(one) === CLASSES.has(last);
    set = Uint8Array.from({ length: 256 }, (_, byte) => Number(has(String.fromCharCode(byte))));
    simpleSets.set(name, set);
  }
  return set;
}
