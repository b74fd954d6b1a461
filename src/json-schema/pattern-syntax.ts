/**
 * Parses the patterns of schemas. The syntax is what JavaScript accepts with the flag `u` or without flags (ECMA-262,
 * annex B.1.2). A pattern always matches code points, as with the flag `u`. Any thread.
 */

const GROUP_DEPTH_MAX = 1000;
const GROUP_START = /\((?:\?(?:<[^>]+>|([ims]*)(?:-([ims]*))?:))?/y;
const QUANTIFIER = /(?:([*+?])|\{(\d+)(,\d*)?\})\??/y;
/** The escapes of one character that the flag `u` accepts. */
const CHARACTER_ESCAPE =
  /\\(?:u[dD][89abAB][\da-fA-F]{2}\\u[dD][c-fC-F][\da-fA-F]{2}|u[\da-fA-F]{4}|x[\da-fA-F]{2}|c[a-zA-Z]|[bfnrtv])/y;
const ESCAPE_CLASS_OR_NAME = /\\.|\[(?:\\.|[^\]\\])*\]?|\(\?P</gs;
const CLASS_ESCAPE = /^\\[dDsSwWpP]/;

/** The `source` of a leaf is a pattern for the flag `u` and the given `flags`. It never backtracks. */
export type Expression =
  | { readonly kind: "character" | "assertion"; readonly source: string; readonly flags: string }
  | { readonly kind: "sequence" | "choice"; readonly of: readonly Expression[] }
  | { readonly kind: "repeat"; readonly of: Expression; readonly min: number; readonly max: number };

/** Throws SyntaxError. */
export function parsePattern(given: string): Expression {
  // pydantic passes on flags and named groups as Python and Rust write them.
  const [prefix = "", flags = ""] = /^\(\?([ims]+)\)/.exec(given) ?? [];
  const source = given
    .slice(prefix.length)
    .replace(ESCAPE_CLASS_OR_NAME, (token) => (token === "(?P<" ? "(?<" : token));
  // The runtime checks the syntax, so the parser sees only valid patterns.
  if (!isUnicodePattern(source)) new RegExp(source);
  return new PatternParser(source).choice(flags, 0);
}

function isUnicodePattern(source: string): boolean {
  try {
    return new RegExp(source, "u").unicode;
  } catch (cause) {
    if (cause instanceof SyntaxError) return false;
    throw cause;
  }
}

class PatternParser {
  readonly #source: string;
  /** The starts of the capturing groups. They decide whether `\1` and `\k` are backreferences. */
  readonly #groups: readonly string[];
  #at = 0;

  constructor(source: string) {
    this.#source = source;
    this.#groups = source.replace(/\\.|\[(?:\\.|[^\]\\])*\]/gs, "_").match(/\((?:\?<|(?!\?))/g) ?? [];
  }

  /** Reads up to the end of the present group. */
  choice(flags: string, depth: number): Expression {
    if (depth > GROUP_DEPTH_MAX) throw new SyntaxError(`groups are nested deeper than ${GROUP_DEPTH_MAX}`);
    const branches: Expression[][] = [[]];
    while (this.#take(/\)|$/y) === null) {
      if (this.#take(/\|/y) !== null) branches.push([]);
      else branches.at(-1)!.push(this.#repeated(this.#atom(flags, depth)));
    }
    const sequences = branches.map((of): Expression => (of.length === 1 ? of[0]! : { kind: "sequence", of }));
    return sequences.length === 1 ? sequences[0]! : { kind: "choice", of: sequences };
  }

  #repeated(of: Expression): Expression {
    const [quantifier, sign, least, rest] = this.#take(QUANTIFIER) ?? [];
    if (quantifier === undefined) return of;
    if (sign !== undefined) return { kind: "repeat", of, min: sign === "+" ? 1 : 0, max: sign === "?" ? 1 : Infinity };
    return { kind: "repeat", of, min: Number(least), max: rest === "," ? Infinity : Number(rest?.slice(1) ?? least) };
  }

  #atom(flags: string, depth: number): Expression {
    if (this.#peek(/\(\?<?[=!]/y) !== null) throw new SyntaxError("lookaround is not supported");
    if (this.#isAtBackreference()) throw new SyntaxError("backreferences are not supported");
    const [group, added = "", removed = ""] = this.#take(GROUP_START) ?? [];
    if (group !== undefined)
      return this.choice([...new Set(flags + added).difference(new Set(removed))].join(""), depth + 1);
    const assertion = this.#take(/[$^]|\\[bB]/y);
    if (assertion !== null) return { kind: "assertion", source: assertion[0], flags };
    return { kind: "character", source: this.#take(/\./y)?.[0] ?? this.#class() ?? this.#character(false), flags };
  }

  #isAtBackreference(): boolean {
    const reference = this.#peek(/\\(k|[1-9]\d*)/y)?.[1];
    return reference === "k" ? this.#groups.includes("(?<") : Number(reference) <= this.#groups.length;
  }

  #class(): string | null {
    let source = this.#take(/\[\^?/y)?.[0];
    if (source === undefined) return null;
    while (this.#take(/\]/y) === null) {
      const low = this.#character(true);
      source += low;
      if (this.#take(/-(?!\])/y) === null) continue;
      const high = this.#character(true);
      // In `[\w-.]` the hyphen stands for itself.
      source += CLASS_ESCAPE.test(low) || CLASS_ESCAPE.test(high) ? `\\-${high}` : `-${high}`;
    }
    return `${source}]`;
  }

  /** One character or an escape like `\d`, spelled so that the flag `u` accepts it. */
  #character(isInClass: boolean): string {
    const braced = this.#peek(/\\[pPu]\{[\w=]+\}/y)?.[0];
    if (braced !== undefined && isUnicodePattern(braced)) {
      this.#at += braced.length;
      return braced;
    }
    const known = this.#take(CHARACTER_ESCAPE) ?? this.#take(/\\[dDsSwW]/y);
    if (known !== null) return known[0];
    const octal = this.#take(/\\([0-3][0-7]{0,2}|[4-7][0-7]?)/y);
    if (octal !== null) return escaped(Number.parseInt(octal[1]!, 8));
    const control = isInClass ? this.#take(/\\c[\d_]/y) : null;
    if (control !== null) return escaped(control[0].charCodeAt(2) % 32);
    // A backslash before any other `c` stands for itself.
    return escaped(this.#take(/(?:\\(?!c))?(.)/suy)![1]!.codePointAt(0)!);
  }

  #peek(token: RegExp): RegExpExecArray | null {
    token.lastIndex = this.#at;
    return token.exec(this.#source);
  }

  #take(token: RegExp): RegExpExecArray | null {
    const found = this.#peek(token);
    this.#at += found?.[0].length ?? 0;
    return found;
  }
}

function escaped(codePoint: number): string {
  return `\\u{${codePoint.toString(16)}}`;
}
