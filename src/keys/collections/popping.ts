/** The arguments that the pops of lists and sorted sets share, with the errors of Redis 7. Any thread. */
import { bytesOfString } from "../../core/bytes/bytes.ts";
import { formatExtendedFloat, INFINITE, parseExtendedFloat } from "../../core/text/extended-float.ts";
import { integerFrom, SYNTAX, wordAt } from "./arguments.ts";
import { type Args, refusal } from "./command.ts";

/** The timeout of a blocking command, which is given in seconds. 0: no limit. */
export function timeoutMsOf(text: string): number {
  if (/^\d{1,9}$/.test(text)) return 1000 * Number(text);
  const seconds = parseExtendedFloat(bytesOfString(text), 0, text.length);
  if (seconds === null) throw refusal("timeout is not a float or out of range");
  const ms = seconds === INFINITE ? -1 : 1000 * Number(formatExtendedFloat(seconds));
  // In Redis, milliseconds beyond an i64 become negative.
  if (ms <= -1 || ms > 2 ** 63) throw refusal("timeout is negative");
  return Math.max(0, Math.ceil(ms));
}

export function popCountOf(text: string | undefined): number {
  return integerFrom(0, text, "value is out of range, must be positive");
}

/** Whether the word at this position names the first of two ends, such as LEFT and RIGHT. */
export function isFirstEnd(args: Args, at: number, ends: readonly [string, string]): boolean {
  const end = wordAt(args, at);
  if (!ends.includes(end)) throw SYNTAX;
  return end === ends[0];
}

/** Parses `<key-count> <key> ... <end> [COUNT <count>]` from position `at` on. */
export function multiPopOf(
  args: Args,
  at: number,
  ends: readonly [string, string],
): { readonly names: Args; readonly isFirst: boolean; readonly count: number } {
  const endAt = at + 1 + integerFrom(1, args[at], "numkeys should be greater than 0");
  const isFirst = isFirstEnd(args, endAt, ends);
  const hasCount = wordAt(args, endAt + 1) === "count" && endAt + 2 < args.length;
  const count = hasCount ? integerFrom(1, args[endAt + 2], "count should be greater than 0") : 1;
  if (args.length > endAt + (hasCount ? 3 : 1)) throw SYNTAX;
  return { names: args.slice(at + 1, endAt), isFirst, count };
}
