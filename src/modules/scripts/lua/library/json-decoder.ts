/** JSON to Lua values, with the tolerance and the messages of Lua CJSON. Strings stay bytes. */
import { LuaError } from "../errors.ts";
import { SmallObject, type Task } from "../functions.ts";
import { spend } from "../meter.ts";
import { parseNumber } from "../numbers.ts";
import { LuaTable } from "../table.ts";
import { StringBuilder, substring, type Value } from "../values.ts";

class JsonNull extends SmallObject {
  readonly type = "userdata";

  references(): readonly (readonly Value[])[] {
    return [];
  }
}

export const JSON_NULL = new JsonNull();

const SPACE = /[ \t\r\n]*/y;
const WORD = /true|false|null/y;
const NUMBER = /[-+]?(?:0x[\da-f]{1,99}|\d{1,400}(?:\.\d{0,400})?(?:e[-+]?\d{1,9})?|inf(?:inity)?|nan)/iy;
const STRICT_NUMBER = /^-?(?:0(?![\dx])|[1-9])/i;
const PLAIN_TEXT = /[^"\\\0]{0,16384}/y;
const UNICODE_ESCAPE = /\\ud[89ab][\da-f]{2}\\ud[c-f][\da-f]{2}|\\u(?!d[89a-f])[\da-f]{4}/iy;
const ESCAPES = new Map(
  Object.entries({ '"': '"', "\\": "\\", "/": "/", b: "\b", f: "\f", n: "\n", r: "\r", t: "\t" }),
);
const TOKEN_NAMES = new Map(
  Object.entries({
    "{": "T_OBJ_BEGIN",
    "}": "T_OBJ_END",
    "[": "T_ARR_BEGIN",
    "]": "T_ARR_END",
    ":": "T_COLON",
    ",": "T_COMMA",
    '"': "T_STRING",
    "": "T_END",
  }),
);

export class JsonDecoder {
  readonly #text: string;
  readonly #depthMax: number;
  readonly #isStrict: boolean;
  #at = 0;

  /** `isStrict` refuses hexadecimal numbers, infinity and NaN. */
  constructor(text: string, depthMax: number, isStrict: boolean) {
    this.#text = text;
    this.#depthMax = depthMax;
    this.#isStrict = isStrict;
  }

  *decode(): Task<Value> {
    const value = yield* this.#value(1);
    if (!this.#accept("")) throw this.#unexpected("the end");
    return value;
  }

  *#value(depth: number): Task<Value> {
    if (spend(20)) yield;
    if (this.#accept('"')) return yield* this.#string("value");
    const isArray = this.#accept("[");
    if (!isArray && !this.#accept("{")) return this.#scalar();
    if (depth > this.#depthMax)
      throw new LuaError(`Found too many nested data structures (${depth}) at character ${this.#at}`);
    const table = new LuaTable();
    const closing = isArray ? "]" : "}";
    if (this.#accept(closing)) return table;
    do table.set(isArray ? table.length + 1 : yield* this.#key(), yield* this.#value(depth + 1));
    while (this.#accept(","));
    if (!this.#accept(closing)) throw this.#unexpected(`comma or ${isArray ? "array" : "object"} end`);
    return table;
  }

  *#key(): Task<string> {
    if (!this.#accept('"')) throw this.#unexpected("object key string");
    const key = yield* this.#string("object key string");
    if (!this.#accept(":")) throw this.#unexpected("colon");
    return key;
  }

  #scalar(): Value {
    const word = this.#peek(WORD);
    const numeral = word === "" ? this.#peek(NUMBER) : "";
    if (word === "" && numeral === "") throw this.#unexpected("value");
    if (word === "" && this.#isStrict && !STRICT_NUMBER.test(numeral))
      throw this.#unexpected("value", "invalid number");
    this.#at += word.length + numeral.length;
    if (word === "") return parseNumber(numeral);
    return word === "null" ? JSON_NULL : word === "true";
  }

  *#string(expected: string): Task<string> {
    for (let result: StringBuilder | null = null; ; ) {
      const start = this.#at;
      this.#at += this.#peek(PLAIN_TEXT).length;
      const stop = this.#text[this.#at] ?? "\0";
      if (stop === '"' && result === null) return substring(this.#text, start, this.#at++);
      if (stop === "\0") throw this.#unexpected(expected, "unexpected end of string");
      result ??= new StringBuilder();
      result.add(this.#text.slice(start, this.#at));
      if (stop === "\\") result.add(this.#escape(expected));
      else if (stop === '"' && this.#accept('"')) return result.finish();
      if (spend(20)) yield;
    }
  }

  #escape(expected: string): string {
    const letter = this.#text.charAt(this.#at + 1);
    const unicode = letter === "u" ? this.#peek(UNICODE_ESCAPE).toLowerCase() : "";
    const text = unicode === "" ? ESCAPES.get(letter) : Buffer.from(JSON.parse(`"${unicode}"`)).toString("latin1");
    if (text === undefined) throw this.#unexpected(expected, `invalid ${letter === "u" ? "unicode " : ""}escape code`);
    this.#at += Math.max(2, unicode.length);
    return text;
  }

  #accept(symbol: string): boolean {
    if (this.#text.charCodeAt(this.#at) <= 0x20) this.#at += this.#peek(SPACE).length;
    if (this.#text.charAt(this.#at) !== symbol) return false;
    this.#at += 1;
    return true;
  }

  #peek(pattern: RegExp): string {
    pattern.lastIndex = this.#at;
    return pattern.test(this.#text) ? this.#text.slice(this.#at, pattern.lastIndex) : "";
  }

  #tokenName(): string {
    const first = this.#text.charAt(this.#at);
    if (this.#peek(WORD) !== "") return first === "n" ? "T_NULL" : "T_BOOLEAN";
    if (this.#peek(NUMBER) !== "") return "T_NUMBER";
    return TOKEN_NAMES.get(first) ?? (first === "-" ? "invalid number" : "invalid token");
  }

  #unexpected(expected: string, found = this.#tokenName()): LuaError {
    return new LuaError(`Expected ${expected} but found ${found} at character ${this.#at + 1}`);
  }
}
