/**
 * The patterns of schemas. JSON Schema uses the syntax of JavaScript, whose engine backtracks and can take exponential
 * time. So a pattern is translated for re2js, which matches in linear time. Any thread.
 */
import { messageOf } from "../core/errors.ts";
import type { CheckRun } from "./run.ts";

/** A character of the text costs one step for this many instructions of the pattern's program. */
const INSTRUCTIONS_PER_STEP = 8;

/** The instructions of all patterns of a schema. */
export const INSTRUCTIONS_MAX = 10_000;
export const TOO_MANY_INSTRUCTIONS = `the patterns need more than ${INSTRUCTIONS_MAX} instructions`;

const TOKEN =
  /\\(?:u[dD][89abAB]\w\w\\u[dD][c-fC-F]\w\w|u\{\w+\}|u[\da-fA-F]{4}|x[\da-fA-F]{2}|c[a-zA-Z]|[pP]\{[^}]*\}|.)|./gsuy;
const SPACE = "\\t-\\r \\xa0\\x{1680}\\x{2000}-\\x{200a}\\x{2028}\\x{2029}\\x{202f}\\x{205f}\\x{3000}\\x{feff}";
const NO_SPACE =
  "\\x00-\\x08\\x0e-\\x1f!-\\x9f\\xa1-\\x{167f}\\x{1681}-\\x{1fff}\\x{200b}-\\x{2027}\\x{202a}-\\x{202e}" +
  "\\x{2030}-\\x{205e}\\x{2060}-\\x{2fff}\\x{3001}-\\x{fefe}\\x{ff00}-\\x{10ffff}";
const EVERYTHING = "\\x00-\\x{10ffff}";
/** re2js knows the general categories only by their short names. */
// biome-ignore format: a list
const CATEGORIES = new Map(Object.entries({
  Letter: "L", Uppercase_Letter: "Lu", Lowercase_Letter: "Ll", Mark: "M", Number: "N", Decimal_Number: "Nd",
  digit: "Nd", Punctuation: "P", Symbol: "S", Separator: "Z", Control: "Cc",
}));

export interface Pattern {
  readonly instructionCount: number;
  /** Whether the pattern matches anywhere in the text. */
  test(text: string, run: CheckRun): boolean;
}

/** The pattern, or the reason why it is refused. */
export function compilePattern(source: string): Pattern | string {
  // The library is loaded at the first pattern, because most nodes never see one.
  const { RE2JS } = require("re2js") as typeof import("re2js");
  try {
    const translated = translate(source);
    // This only checks the syntax. Without the flag `u`, JavaScript also accepts escapes such as `\_`.
    new RegExp(source, /\\[pPu]\{/.test(source) ? "u" : "");
    if (expandedLength(source) > INSTRUCTIONS_MAX) return TOO_MANY_INSTRUCTIONS;
    const program = RE2JS.compile(translated);
    const instructionCount = program.programSize();
    const test = (text: string, run: CheckRun): boolean => {
      run.spend((text.length + 1) * Math.ceil(instructionCount / INSTRUCTIONS_PER_STEP));
      return program.test(text);
    };
    return { instructionCount, test };
  } catch (cause) {
    return messageOf(cause);
  }
}

/** The atoms of a valid pattern after its counted repetitions are written out. Compiling takes time for each. */
function expandedLength(source: string): number {
  const groups = [0];
  let last = 0;
  for (const [atom, least, most] of source.matchAll(/\\.|\[(?:\\.|[^\]\\])*\]|\{(\d+),?(\d*)\}|./gs)) {
    if (atom === "(") groups.push(0);
    else {
      last = atom === ")" ? groups.pop()! : least === undefined ? 1 : last * Math.max(0, Number(most || least) - 1);
      groups[groups.length - 1]! += last;
    }
  }
  return groups[0]!;
}

function translate(source: string): string {
  const tokens: readonly string[] = source.match(TOKEN) ?? [];
  const ahead = (at: number, count: number): string => tokens.slice(at, at + count).join("");
  let translated = "";
  for (let at = 0; at < tokens.length; at++) {
    const token = tokens[at]!;
    if (token === "[") {
      const first = tokens[at + 1] === "^" ? at + 2 : at + 1;
      const end = tokens.indexOf("]", first);
      if (end < 0) throw new SyntaxError("a character class is not closed");
      const members = tokens.slice(first, end).map(classMember).join("");
      // In JavaScript the empty class matches nothing, and its negation everything.
      translated += `[${(first === at + 2) !== (members === "") ? "^" : ""}${members || EVERYTHING}]`;
      at = end;
    } else if (/^\(\?(?:[=!]|<[=!])/.test(ahead(at, 4))) throw new SyntaxError("lookaround is not supported");
    else if (/^\\[1-9k]/.test(token)) throw new SyntaxError("backreferences are not supported");
    else if (token === ".") translated += "[^\\n\\r\\x{2028}\\x{2029}]";
    else if (token === "\\s" || token === "\\S") translated += `[${classMember(token)}]`;
    else translated += token.startsWith("\\") && !/^\\[bB]/.test(token) ? classMember(token) : token;
  }
  return translated;
}

function classMember(token: string): string {
  if (!token.startsWith("\\")) return token === "[" ? "\\[" : token;
  const [kind = "", rest] = [[...token][1], token.slice(2).replace(/^\{|\}$/g, "")];
  if (kind === "s" || kind === "S") return kind === "s" ? SPACE : NO_SPACE;
  if ("dDwWfnrtv".includes(kind)) return token;
  if (kind === "0" || kind === "b") return codeOf(kind === "0" ? 0 : 8);
  if (token.length === 1 + kind.length) return codeOf(kind.codePointAt(0) ?? 0);
  if (kind === "c") return codeOf(rest.charCodeAt(0) % 32);
  if (kind === "x" || kind === "u")
    return codeOf(rest.includes("\\") ? JSON.parse(`"${token}"`).codePointAt(0) : Number.parseInt(rest, 16));
  const name = rest.replace(/^(?:Script|sc|General_Category|gc)=/, "");
  return `\\${kind}{${CATEGORIES.get(name) ?? name}}`;
}

function codeOf(codePoint: number): string {
  return `\\x{${codePoint.toString(16)}}`;
}
