/** Functions on strings (reference manual, §5.4). */
import { ArgumentError, LuaError } from "../errors.ts";
import { Native, NO_VALUES, type Program, type Task } from "../functions.ts";
import { allocate, STRING_BYTES, spend, spendOnBytes } from "../meter.ts";
import { toText } from "../numbers.ts";
import { index } from "../operators.ts";
import { LuaTable } from "../table.ts";
import { isTrue, StringBuilder, substring, typeOf } from "../values.ts";
import { type Args, integerAt, type Library, PIECE_BYTES, RESULTS_MAX, stringAt } from "./arguments.ts";
import { Matcher } from "./matcher.ts";
import { addConverted, format } from "./string-format.ts";

const SPECIAL = /[$%(*+\-.?[^]/;

export const STRING: Library = {
  len: (args) => stringAt(args, 0).length,
  sub(args) {
    const text = stringAt(args, 0);
    return substring(text, startOf(text, integerAt(args, 1)), endOf(text, integerAt(args, 2, -1)));
  },
  byte(args) {
    const text = stringAt(args, 0);
    const first = integerAt(args, 1, 1);
    const [start, end] = [startOf(text, first), endOf(text, integerAt(args, 2, first))];
    if (end - start >= RESULTS_MAX) throw new LuaError("stack overflow (string slice too long)");
    const bytes: number[] = [];
    for (let at = start; at < end; at++) bytes.push(text.charCodeAt(at));
    spend(bytes.length);
    return bytes;
  },
  char(args) {
    const bytes = args.map((_, i) => integerAt(args, i));
    const wrong = bytes.findIndex((byte) => byte < 0 || byte > 255);
    if (wrong >= 0) throw new ArgumentError(wrong, "invalid value");
    allocate(STRING_BYTES + bytes.length);
    return String.fromCharCode(...bytes);
  },
  rep(args) {
    const text = stringAt(args, 0);
    const count = Math.max(0, integerAt(args, 1));
    allocate(STRING_BYTES + text.length * count);
    return text === "" ? "" : text.repeat(count);
  },
  lower: (args) => converted(args, (piece) => piece.replace(/[A-Z]+/g, (letters) => letters.toLowerCase())),
  upper: (args) => converted(args, (piece) => piece.replace(/[a-z]+/g, (letters) => letters.toUpperCase())),
  *reverse(args) {
    const text = stringAt(args, 0);
    const result = new StringBuilder();
    for (let end = text.length; end > 0; end -= PIECE_BYTES) {
      result.add(
        Buffer.from(text.substring(end - PIECE_BYTES, end), "latin1")
          .reverse()
          .toString("latin1"),
      );
      yield;
    }
    return result.finish();
  },
  format,
  *find(args) {
    const [text, pattern] = [stringAt(args, 0), stringAt(args, 1)];
    const from = startOf(text, integerAt(args, 2, 1));
    if (isTrue(args[3]) || !SPECIAL.test(pattern)) return yield* findPlain(text, pattern, from);
    const matcher = new Matcher(text, pattern);
    return (yield* matcher.search(from)) ? [matcher.start + 1, matcher.end, ...matcher.captures(0)] : undefined;
  },
  *match(args) {
    const text = stringAt(args, 0);
    const matcher = new Matcher(text, stringAt(args, 1));
    return (yield* matcher.search(startOf(text, integerAt(args, 2, 1)))) ? matcher.captures() : undefined;
  },
  gmatch,
  gfind: gmatch,
  gsub,
};

/** The offset behind a position, which counts from 1, or from the end if it is negative. */
function endOf({ length }: string, position: number): number {
  return position < 0 ? Math.max(0, length + position + 1) : Math.min(position, length);
}

function startOf({ length }: string, position: number): number {
  return Math.max(0, position < 0 ? length + position : Math.min(position - 1, length));
}

function* converted(args: Args, convert: (piece: string) => string): Task {
  const result = new StringBuilder();
  yield* addConverted(result, stringAt(args, 0), convert);
  return result.finish();
}

/** The host's `indexOf` can take the product of both lengths without a pause, so it only looks for the first byte. */
function* findPlain(text: string, wanted: string, from: number): Task {
  const first = wanted.charAt(0);
  for (let at = text.indexOf(first, from); at >= 0; at = text.indexOf(first, at + 1)) {
    if (text.startsWith(wanted, at)) return [at + 1, at + wanted.length];
    if (spendOnBytes(wanted.length)) yield;
  }
  return undefined;
}

function gmatch(args: Args): Native {
  const text = stringAt(args, 0);
  const pattern = stringAt(args, 1).replace(/^\^/, "%^");
  let from = 0;
  function* next(): Task {
    const matcher = new Matcher(text, pattern);
    if (!(yield* matcher.search(from))) return NO_VALUES;
    from = matcher.following;
    return matcher.captures();
  }
  return new Native(next, [text, pattern]);
}

function* gsub(args: Args, { environment }: Program): Task {
  const text = stringAt(args, 0);
  const matcher = new Matcher(text, stringAt(args, 1));
  const replacement = toText(args[2]) ?? args[2];
  if (!["string", "table", "function"].includes(typeOf(replacement)))
    throw new ArgumentError(2, "string/function/table expected");
  const countMax = Math.min(integerAt(args, 3, text.length + 1), matcher.pattern.isAnchored ? 1 : text.length + 1);
  const result = new StringBuilder();
  let count = 0;
  let copied = 0;
  for (let from = 0; count < countMax && (yield* matcher.search(from)); from = matcher.following, count++) {
    if (matcher.start > copied) result.add(text.slice(copied, matcher.start));
    copied = matcher.end;
    const whole = text.slice(matcher.start, matcher.end);
    if (typeof replacement === "string") {
      yield* expand(result, replacement, whole, matcher);
      continue;
    }
    const captures = matcher.captures();
    const value =
      replacement instanceof LuaTable
        ? yield* index(replacement, captures[0], environment)
        : (yield { kind: "call", callee: replacement, args: captures })[0];
    const piece = isTrue(value) ? toText(value) : whole;
    if (piece === undefined) throw new LuaError(`invalid replacement value (a ${typeOf(value)})`);
    result.add(piece);
  }
  result.add(substring(text, copied, text.length));
  return [result.finish(), count];
}

function* expand(result: StringBuilder, template: string, whole: string, matcher: Matcher): Task<void> {
  let from = 0;
  for (let at = template.indexOf("%"); at >= 0; at = template.indexOf("%", from)) {
    const sign = template[at + 1] ?? "\0";
    result.add(template.slice(from, at));
    if (sign >= "1" && sign <= "9") result.add(String(matcher.capture(Number(sign) - 1)));
    else result.add(sign === "0" ? whole : sign);
    from = at + 2;
    if (spend(8)) yield;
  }
  result.add(template.slice(from));
}
