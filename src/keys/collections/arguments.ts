/** Parsers for the arguments of commands on collections, with the errors of Redis 7. Any thread. */
import { type Args, refusal } from "./command.ts";

export const SYNTAX = refusal("syntax error");
export const NOT_AN_INTEGER = "value is not an integer or out of range";

const INTEGER = /^(?:0|-?[1-9]\d{0,18})$/;
const SAFE_DIGITS = 15;

/** Null unless the text is the canonical form of an i64. */
export function bigintIn(text: string | undefined): bigint | null {
  const value = text !== undefined && INTEGER.test(text) ? BigInt(text) : null;
  return value !== null && BigInt.asIntN(64, value) === value ? value : null;
}

/** Like `bigintIn`. The result is rounded beyond 2^53, which no index or count can tell. */
export function integerIn(text: string | undefined): number | null {
  if (text === undefined || !INTEGER.test(text)) return null;
  return text.length <= SAFE_DIGITS || bigintIn(text) !== null ? Number(text) : null;
}

export function integerOf(text: string | undefined, message = NOT_AN_INTEGER): number {
  const value = integerIn(text);
  if (value === null) throw refusal(message, message === NOT_AN_INTEGER ? "NOT_AN_INTEGER" : "INVALID_ARGUMENT");
  return value;
}

/** One message serves for a text that is no integer and for an integer that is too small. */
export function integerFrom(min: number, text: string | undefined, message: string): number {
  const value = integerOf(text, message);
  if (value < min) throw refusal(message);
  return value;
}

/** An option in lower case; empty after the last argument. */
export function wordAt(args: Args, index: number): string {
  return args[index]?.toLowerCase() ?? "";
}

/** The `askedCount` of a command whose count follows its key. */
export function countAfterKey(args: Args): number {
  return integerIn(args[2]) ?? 1;
}

/** The same for the option COUNT. A key of that name may be mistaken for the option, which an estimate can bear. */
export function countOption(args: Args, otherwise = 1): number {
  const at = args.findLastIndex((_, i) => wordAt(args, i) === "count");
  return at < 0 ? otherwise : (integerIn(args[at + 1]) ?? 1);
}

/** The text before the first zero byte, where Redis handles an argument as a C string. */
export function cString(text: string): string {
  return text.includes("\0") ? text.slice(0, text.indexOf("\0")) : text;
}

export function wrongArity(name: string): ReturnType<typeof refusal> {
  return refusal(`wrong number of arguments for '${name}' command`);
}

/** The ranks [from, to) between two indexes, which count from the end if they are negative and are both included. */
export function ranksBetween(start: number, stop: number, count: number): readonly [from: number, to: number] {
  const from = Math.max(0, start < 0 ? count + start : start);
  const to = Math.min(count, (stop < 0 ? count + stop : stop) + 1);
  return from < to ? [from, to] : [0, 0];
}

/** The `keys` of a row whose keys follow their number at this position. `others` are positions before it. */
export function countedKeys(at: number, ...others: number[]): (args: Args) => readonly number[] {
  return (args) => {
    const count = integerIn(args[at]) ?? 0;
    if (count < 1 || at + count >= args.length) return [];
    return [...others, ...Array.from({ length: count }, (_, i) => at + 1 + i)];
  };
}
