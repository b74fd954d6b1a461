/**
 * Commands typed as a line. Arguments are split as by Redis (`sdssplitargs`): blanks separate, "…" supports \n \r \t \b
 * \a \xHH and \anything, '…' only \', and a closing quote must end its argument.
 *
 * JSON can also be typed without quoting it. An argument that begins with `{` or `[` is read unchanged:
 *
 *   to the end of the line    if its bracket closes there, or never
 *   to its closing bracket    if a blank follows that, and either it is valid JSON as the value of SET, or Redis's
 *                             rules refuse the line
 *
 * So a line that is valid by Redis's rules keeps its words, as `SET {tag}key value` and `RPUSH list [1, 2] x` do.
 */
import type { RequestArguments } from "./request-arguments.ts";
import { BACKSLASH, CLOSE_BRACE, CLOSE_BRACKET, OPEN_BRACE, OPEN_BRACKET } from "../core/bytes/json-text.ts";
import { byteString, text } from "../core/bytes/bytes.ts";
import { isJson } from "../core/text/exact-json.ts";

const DOUBLE_QUOTE = 0x22;
const SINGLE_QUOTE = 0x27;
const SPACE = 0x20;
const LOWER_X = 0x78;

const ESCAPES: ReadonlyMap<number, number> = new Map([
  [0x6e, 0x0a],
  [0x72, 0x0d],
  [0x74, 0x09],
  [0x62, 0x08],
  [0x61, 0x07],
]);

/** The positions for reading and writing, which a quoted piece changes. */
interface Split {
  readonly line: Uint8Array;
  readonly end: number;
  readonly into: Uint8Array;
  cursor: number;
  written: number;
}

/**
 * Splits `line[start, end)` (without its line end) into `request`, whose bytes become a new array. False if quotes are
 * unbalanced. An empty line gives no arguments.
 */
export function splitInline(line: Uint8Array, start: number, end: number, request: RequestArguments): boolean {
  request.bytes = new Uint8Array(end - start);
  const split: Split = { line, end, into: request.bytes, cursor: start, written: 0 };
  return takeAll(split, request, false) || takeAll({ ...split, cursor: start, written: 0 }, request, true);
}

function takeAll(split: Split, request: RequestArguments, joinsBrackets: boolean): boolean {
  const { line, end } = split;
  // The brackets inside a closed one are not followed again, which would take quadratic time.
  let closed = 0;
  request.count = 0;
  for (;;) {
    while (split.cursor < end && isBlank(line[split.cursor]!)) split.cursor += 1;
    if (split.cursor >= end) return true;
    const { cursor, written } = split;
    const opens = request.count > 0 && cursor >= closed && isOpening(line[cursor]!);
    if (opens) closed = afterBracket(line, cursor, end);
    if (opens && onlyBlanks(line, closed, end)) takeUntil(split, end);
    else if (opens && isBlank(line[closed]!) && (joinsBrackets || isJsonOfSet(request, line.subarray(cursor, closed))))
      takeUntil(split, closed);
    else if (!takeArgument(split)) return false;
    request.push(written, split.written);
  }
}

function isJsonOfSet({ count, bytes, starts, ends }: RequestArguments, value: Uint8Array): boolean {
  return count === 2 && byteString(bytes, starts[0]!, ends[0]!).toLowerCase() === "set" && isJson(text(value));
}

function takeUntil(split: Split, end: number): void {
  split.into.set(split.line.subarray(split.cursor, end), split.written);
  split.written += end - split.cursor;
  split.cursor = end;
}

function takeArgument(split: Split): boolean {
  while (split.cursor < split.end) {
    const byte = split.line[split.cursor]!;
    if (isBlank(byte)) return true;
    split.cursor += 1;
    if (byte === DOUBLE_QUOTE || byte === SINGLE_QUOTE) return takeQuoted(split, byte);
    put(split, byte);
  }
  return true;
}

function takeQuoted(split: Split, quote: number): boolean {
  while (split.cursor < split.end) {
    const byte = split.line[split.cursor]!;
    split.cursor += 1;
    if (byte === quote) return split.cursor === split.end || isBlank(split.line[split.cursor]!);
    if (byte === BACKSLASH && split.cursor < split.end) takeEscape(split, quote);
    else put(split, byte);
  }
  return false;
}

function takeEscape(split: Split, quote: number): void {
  const byte = split.line[split.cursor]!;
  if (quote === SINGLE_QUOTE) {
    if (byte === SINGLE_QUOTE) split.cursor += 1;
    put(split, byte === SINGLE_QUOTE ? SINGLE_QUOTE : BACKSLASH);
    return;
  }
  if (byte === LOWER_X && split.cursor + 2 < split.end) {
    const high = hexDigit(split.line[split.cursor + 1]!);
    const low = hexDigit(split.line[split.cursor + 2]!);
    if (high >= 0 && low >= 0) {
      split.cursor += 3;
      put(split, high * 16 + low);
      return;
    }
  }
  split.cursor += 1;
  put(split, ESCAPES.get(byte) ?? byte);
}

function put(split: Split, byte: number): void {
  split.into[split.written] = byte;
  split.written += 1;
}

/** The position after the bracket that closes the one at `cursor`, or `end` if there is none. */
function afterBracket(line: Uint8Array, cursor: number, end: number): number {
  let depth = 0;
  let quoted = false;
  for (let i = cursor; i < end; i++) {
    const byte = line[i]!;
    if (byte === BACKSLASH && quoted) i += 1;
    else if (byte === DOUBLE_QUOTE) quoted = !quoted;
    else if (quoted) continue;
    else if (isOpening(byte)) depth += 1;
    else if (byte === CLOSE_BRACE || byte === CLOSE_BRACKET) depth -= 1;
    if (depth === 0) return i + 1;
  }
  return end;
}

function isOpening(byte: number): boolean {
  return byte === OPEN_BRACE || byte === OPEN_BRACKET;
}

function onlyBlanks(line: Uint8Array, start: number, end: number): boolean {
  for (let i = start; i < end; i++) if (!isBlank(line[i]!)) return false;
  return true;
}

function isBlank(byte: number): boolean {
  return byte === SPACE || (byte >= 0x09 && byte <= 0x0d);
}

function hexDigit(byte: number): number {
  if (byte >= 0x30 && byte <= 0x39) return byte - 0x30;
  const lower = byte | 0x20;
  return lower >= 0x61 && lower <= 0x66 ? lower - 0x57 : -1;
}
