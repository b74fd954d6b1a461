/** `string.format`, with the directives of C's `printf` that Lua 5.1 has. */
import { ArgumentError, LuaError } from "../errors.ts";
import type { Task } from "../functions.ts";
import { spend } from "../meter.ts";
import { hasMinus, magnitudeText, toInt64, toUint64 } from "../numbers.ts";
import { StringBuilder, substring } from "../values.ts";
import { type Args, integerAt, numberAt, PIECE_BYTES, stringAt } from "./arguments.ts";

const DIRECTIVE = /%([-+ #0]{0,5})(\d{0,2})(?:\.(\d{0,2}))?(.?)/sy;
const QUOTED = new Map(Object.entries({ "\r": "\\r", "\0": "\\000" }));
const RADIXES = new Map(Object.entries({ d: 10, i: 10, u: 10, o: 8, x: 16, X: 16 }));

interface Directive {
  readonly flags: string;
  readonly width: number;
  readonly precision: number | undefined;
  readonly letter: string;
}

/** Adds a text of any length, converted piece by piece. */
export function* addConverted(to: StringBuilder, text: string, convert: (piece: string) => string): Task<void> {
  for (let at = 0; at < text.length; at += PIECE_BYTES) {
    const piece = convert(text.slice(at, at + PIECE_BYTES));
    to.add(piece);
    if (spend(piece.length)) yield;
  }
}

export function* format(args: Args): Task {
  const template = stringAt(args, 0);
  const result = new StringBuilder();
  let from = 0;
  for (let at = template.indexOf("%"), index = 0; at >= 0; at = template.indexOf("%", from)) {
    result.add(template.slice(from, at));
    DIRECTIVE.lastIndex = at;
    const [whole, flags = "", width, digits, letter = ""] = DIRECTIVE.exec(template)!;
    const precision = digits === undefined ? undefined : Number(digits);
    from = at + whole.length;
    if (whole === "%%") result.add("%");
    else if (++index >= args.length) throw new ArgumentError(index, "no value");
    else if (letter === "q") {
      result.add('"');
      yield* addConverted(result, stringAt(args, index), (piece) =>
        piece.replace(/["\\\n\r\0]/g, (one) => QUOTED.get(one) ?? `\\${one}`),
      );
      result.add('"');
    } else {
      const text = formatted({ flags, width: Number(width), precision, letter }, args, index);
      result.add(flags.includes("-") ? text.padEnd(Number(width)) : text.padStart(Number(width)));
    }
    if (spend(30)) yield;
  }
  result.add(template.slice(from));
  return result.finish();
}

function formatted(directive: Directive, args: Args, index: number): string {
  const { letter, precision } = directive;
  if (letter === "s")
    return precision === undefined ? stringAt(args, index) : substring(stringAt(args, index), 0, precision);
  if (letter === "c") return String.fromCharCode(integerAt(args, index) & 0xff);
  if (/\d/.test(letter)) throw new LuaError("invalid format (width or precision too long)");
  if (!/[diuoxXeEfgG]/.test(letter)) throw new LuaError(`invalid option '%${letter}' to 'format'`);
  const text = (RADIXES.has(letter) ? integerText : floatText)(directive, numberAt(args, index));
  return letter < "a" ? text.toUpperCase() : text;
}

function integerText(directive: Directive, value: number): string {
  const { letter, flags, precision } = directive;
  const isSigned = letter === "d" || letter === "i";
  const integer = isSigned ? toInt64(value) : toUint64(value);
  const digits = integer === 0n ? "" : (integer < 0n ? -integer : integer).toString(RADIXES.get(letter));
  const radixMark = flags.includes("#") && integer !== 0n && letter !== "u" ? (letter === "o" ? "0" : "0x") : "";
  const prefix = isSigned ? signText(flags, integer < 0n) : radixMark;
  return precision === undefined
    ? withZeros(directive, prefix, digits || "0")
    : prefix + digits.padStart(precision, "0");
}

function floatText(directive: Directive, value: number): string {
  const { letter, flags, precision = 6 } = directive;
  const sign = signText(flags, hasMinus(value));
  const digits = magnitudeText(Math.abs(value), letter.toLowerCase(), precision, flags.includes("#"));
  if (!Number.isFinite(value)) return sign + digits;
  return withZeros(directive, sign, flags.includes("#") ? digits.replace(/^\d+(?=e|$)/, "$&.") : digits);
}

function signText(flags: string, isNegative: boolean): string {
  return isNegative ? "-" : (["+", " "].find((sign) => flags.includes(sign)) ?? "");
}

function withZeros({ flags, width }: Directive, prefix: string, digits: string): string {
  return prefix + (flags.includes("0") && !flags.includes("-") ? digits.padStart(width - prefix.length, "0") : digits);
}
