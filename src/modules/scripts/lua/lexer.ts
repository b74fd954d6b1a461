/**
 * Splits Lua 5.1 into tokens (reference manual, §2.1). Compiling cannot pause, so the size of a chunk is limited here.
 */
import { LuaError } from "./errors.ts";
import { parseNumber } from "./numbers.ts";

export const SOURCE_BYTES_MAX = 1024 * 1024;
/** Comments and escape sequences count too. */
const TOKENS_MAX = 50_000;
const QUOTED_BYTES_MAX = 80;

export interface Token {
  /** A keyword, a symbol, or `<name>`, `<literal>`, `<eof>`. */
  readonly kind: string;
  readonly text: string;
  readonly value: string | number;
  readonly line: number;
}

const KEYWORDS = new Set(
  "and break do else elseif end false for function if in local nil not or repeat return then true until while".split(
    " ",
  ),
);
const ESCAPES = new Map(Object.entries({ a: "\x07", b: "\b", f: "\f", n: "\n", r: "\r", t: "\t", v: "\v" }));
const SPACE = /[ \t-\r]*/y;
const REST_OF_LINE = /[^\n]*/y;
const NAME = /[A-Za-z_]\w*/y;
const NUMERAL = /\.?\d[\d.]*(?:[eE][-+]?)?\w*/y;
const LONG_BRACKET = /\[=*\[/y;
const SYMBOL = /\.{1,3}|[=~<>]=|./sy;
const PLAIN_TEXT = /[^\\\n"']*/y;
const ESCAPED = /\d{1,3}|./sy;

export class Lexer {
  token: Token;
  /** The line of the token before. */
  lastLine = 1;
  readonly #source: string;
  readonly #chunk: string;
  #ahead: Token | null = null;
  #at = 0;
  #line = 1;
  #count = 0;

  constructor(source: string, chunk: string) {
    this.#chunk = chunk;
    if (source.length > SOURCE_BYTES_MAX) throw this.syntaxError(`chunk has more than ${SOURCE_BYTES_MAX} bytes`, null);
    this.#source = source.replace(/\r\n?|\n\r/g, "\n");
    this.token = this.#scan();
  }

  /** Returns the current token and moves to the next. */
  take(): Token {
    const { token } = this;
    this.lastLine = token.line;
    this.token = this.peek();
    this.#ahead = null;
    return token;
  }

  peek(): Token {
    this.#ahead ??= this.#scan();
    return this.#ahead;
  }

  is(kind: string): boolean {
    return this.token.kind === kind;
  }

  accept(kind: string): boolean {
    if (!this.is(kind)) return false;
    this.take();
    return true;
  }

  expect(kind: string): Token {
    if (!this.is(kind)) throw this.syntaxError(`'${kind}' expected`);
    return this.take();
  }

  /** Expects the counterpart of `opening`. */
  close(kind: string, opening: Token): void {
    if (!this.is(kind) && opening.line !== this.#line) {
      throw this.syntaxError(`'${kind}' expected (to close '${opening.kind}' at line ${opening.line})`);
    }
    this.expect(kind);
  }

  syntaxError(problem: string, near: string | null = this.token.text): LuaError {
    const place = near === null ? "" : ` near '${near.slice(0, QUOTED_BYTES_MAX)}'`;
    return new LuaError(`${this.#chunk}:${this.#line}: ${problem}${place}`, 0);
  }

  #scan(): Token {
    this.#skipSpace();
    const start = this.#at;
    const first = this.#source[start];
    if (first === undefined) return this.#token("<eof>", "<eof>");
    const name = this.#match(NAME);
    if (name !== "") return this.#token(KEYWORDS.has(name) ? name : "<name>", interned(name));
    const value = first === '"' || first === "'" ? this.#quoted(first) : (this.#long("string") ?? this.#number());
    if (value !== null)
      return this.#token(
        "<literal>",
        this.#source.slice(start, this.#at),
        typeof value === "string" ? interned(value) : value,
      );
    const symbol = this.#match(SYMBOL);
    return this.#token(symbol, symbol < " " ? `char(${symbol.charCodeAt(0)})` : symbol);
  }

  #token(kind: string, text: string, value: string | number = text): Token {
    return { kind, text, value, line: this.#line };
  }

  #skipSpace(): void {
    for (;;) {
      this.#countToken();
      this.#countLines(this.#match(SPACE));
      if (!this.#source.startsWith("--", this.#at)) return;
      this.#at += 2;
      if (this.#long("comment") === null) this.#match(REST_OF_LINE);
    }
  }

  #number(): number | null {
    const numeral = this.#match(NUMERAL);
    const value = numeral === "" ? null : parseNumber(numeral);
    if (value === undefined) throw this.syntaxError("malformed number", numeral);
    return value;
  }

  #long(what: string): string | null {
    const closing = this.#match(LONG_BRACKET).replaceAll("[", "]");
    if (closing === "") return null;
    const end = this.#source.indexOf(closing, this.#at);
    const text = this.#source.slice(this.#at, end < 0 ? undefined : end);
    this.#countLines(text);
    if (end < 0) throw this.syntaxError(`unfinished long ${what}`, "<eof>");
    this.#at = end + closing.length;
    return text.startsWith("\n") ? text.slice(1) : text;
  }

  #quoted(quote: string): string {
    this.#at += 1;
    for (let text = ""; ; this.#countToken()) {
      text += this.#match(PLAIN_TEXT);
      const stop = this.#source[this.#at++];
      if (stop === quote) return text;
      if (stop === undefined) throw this.syntaxError("unfinished string", "<eof>");
      if (stop === "\n") throw this.syntaxError("unfinished string", quote + text);
      const escaped = stop === "\\" ? this.#match(ESCAPED) : stop;
      const code = Number.parseInt(escaped, 10);
      if (code > 255) throw this.syntaxError("escape sequence too large", quote + text);
      this.#countLines(escaped);
      text += code >= 0 ? String.fromCharCode(code) : (ESCAPES.get(escaped) ?? escaped);
    }
  }

  #match(pattern: RegExp): string {
    const start = this.#at;
    pattern.lastIndex = start;
    if (!pattern.test(this.#source)) return "";
    this.#at = pattern.lastIndex;
    return this.#source.slice(start, this.#at);
  }

  #countLines(text: string): void {
    for (let at = text.indexOf("\n"); at >= 0; at = text.indexOf("\n", at + 1)) this.#line += 1;
  }

  #countToken(): void {
    if (++this.#count > TOKENS_MAX) throw this.syntaxError(`chunk has more than ${TOKENS_MAX} tokens`, null);
  }
}

/** The host keeps one copy of each property name, and compares such strings by their address. */
function interned(text: string): string {
  return Object.keys({ [text]: 0 })[0]!;
}
