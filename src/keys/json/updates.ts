/**
 * JSON.NUMINCRBY and JSON.ARRAPPEND, with the answers and error texts of RedisJSON. The value of both in the log:
 *
 *   u8 1 if the path may have several matches, blob path, the number or the new elements with commas between them
 *
 * Any thread.
 */
import { concatBytes, text, utf8 } from "../../core/bytes/bytes.ts";
import { COMMA, jsonProblem, OPEN_BRACKET, visitChildren } from "../../core/bytes/json-text.ts";
import { blob, decodeWhole, encodeWhole, flag, record, rest } from "../../core/bytes/message-fields.ts";
import { invalidArgument } from "../../core/errors.ts";
import { errorResult, type ErrorResult, integerResult, type Result } from "../../record/result.ts";
import { Right } from "../../record/system/access-format.ts";
import { ALWAYS, type CommandWords, invalid, NEVER, SYNTAX_ERROR, type WriteRow } from "../command.ts";
import type { KeyContext } from "../key-context.ts";
import { checked, type Edit, orError, putEdited, spreadBytes, trimmedEnd } from "./documents.ts";
import { isDefinite, parseQuery, type PathQuery, PathSearch, type JsonSpan } from "./path-query.ts";
import { CommandType } from "../../record/command-format.ts";

export const JSON_UPDATES_FEATURE = 57;

/** Integers of up to so many characters are added exactly. Longer numbers are added as doubles. */
const INTEGER_LENGTH_MAX = 40;
/** The sum of two short numbers may have all digits of a double. */
const SUM_BYTES_MAX = 32;
const NUMBER = /^-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?$/;

const UPDATE = record({ isSpread: flag, path: blob, json: rest });
const NO_DOCUMENT = errorResult("NO_KEY", "could not perform this operation on a key that doesn't exist");

// biome-ignore format: a table
const COMMON = {
  place: "keys", feature: JSON_UPDATES_FEATURE, keys: "own", rights: Right.read | Right.write, reads: "value",
  growth: "appends", copied: "whole", expiry: "kept", event: "set", answersValue: ALWAYS, provesWrite: NEVER,
} as const;

// biome-ignore format: a table
export const JSON_UPDATE_WRITES: readonly WriteRow[] = [
  // Result: bytes, a JSON array of the sums, with null for a match of another type. A legacy path gives the last.
  { ...COMMON, number: CommandType.jsonIncrement, extraGrowth: (value) => SUM_BYTES_MAX + spreadBytes(value),
    apply: updating(addNumber),
    call: { syntax: "json.numincrby <key> <path> <number>", arity: 4, parse: (words) => orError(() => parseNumber(words)) } },
  // Result: reply, the new lengths, with null for a match of another type. A legacy path gives the last as an integer.
  { ...COMMON, number: CommandType.jsonAppend, extraGrowth: spreadBytes, apply: updating(append),
    call: { syntax: "json.arrappend <key> <path> <json> [<json> ...]", arity: -4,
      parse: (words) => orError(() => parseElements(words)) } },
];

/** The change of one document. `json` is the operand of the command. */
type Update = (document: Uint8Array, path: PathQuery, json: Uint8Array) => { edits: readonly Edit[]; result: Result };

function encoded(words: CommandWords, json: Uint8Array): Uint8Array {
  return encodeWhole(UPDATE, { isSpread: !isDefinite(parseQuery(words.text(2)).segments), path: words.view(2), json });
}

function parseNumber(words: CommandWords): Uint8Array | ErrorResult {
  return NUMBER.test(words.text(3)) ? encoded(words, words.view(3)) : invalid("the increment is no JSON number");
}

function parseElements(words: CommandWords): Uint8Array | ErrorResult {
  const pieces: Uint8Array[] = [];
  for (let i = 3; i < words.count; i++) {
    const problem = jsonProblem(words.view(i));
    if (problem !== null) return invalid(`the new value is ${problem}`);
    pieces.push(Uint8Array.of(COMMA), words.view(i));
  }
  return encoded(words, concatBytes(pieces.slice(1)));
}

function updating(update: Update): (context: KeyContext) => Result | null {
  return (context) =>
    orError(() => {
      const command = decodeWhole(UPDATE, context.command.value());
      if (command === null) return SYNTAX_ERROR;
      const path = parseQuery(text(command.path));
      if (!context.isPresent()) return NO_DOCUMENT;
      const document = checked(context.presentValue());
      const { edits, result } = update(document, path, command.json);
      if (edits.length === 0) return result;
      return putEdited(
        context,
        document,
        edits.toSorted((a, b) => a.start - b.start),
        result,
      );
    });
}

/** The outcome for each match, in the order of the path. A place that matches several times is changed once. */
function outcomesOf<Outcome>(document: Uint8Array, path: PathQuery, change: (place: JsonSpan) => Outcome): Outcome[] {
  const known = new Map<number, Outcome>();
  return new PathSearch(document)
    .find(path.segments)
    .map((place) => known.getOrInsertComputed(place.start, () => change(place)));
}

function addNumber(document: Uint8Array, path: PathQuery, json: Uint8Array): ReturnType<Update> {
  const edits: Edit[] = [];
  const addend = operandOf(text(json));
  const sums = outcomesOf(document, path, ({ start, end }) => {
    if (!/[-\d]/.test(String.fromCharCode(document[start]!))) return null;
    const sum = sumOf(operandOf(text(document.subarray(start, end))), addend);
    edits.push({ start, end, json: utf8(sum) });
    return sum;
  });
  const answer = path.isLegacy ? sums.findLast((sum) => sum !== null) : `[${sums.map((sum) => sum ?? "null").join()}]`;
  if (answer === undefined) throw invalidArgument(`Path '${path.text}' does not exist or does not contains a number`);
  return { edits, result: { kind: "bytes", bytes: utf8(answer) } };
}

function operandOf(number: string): bigint | number {
  return number.length <= INTEGER_LENGTH_MAX && /^-?\d+$/.test(number) ? BigInt(number) : Number(number);
}

/** A sum with a double stays a double, so it keeps a fraction. */
function sumOf(one: bigint | number, other: bigint | number): string {
  if (typeof one === "bigint" && typeof other === "bigint") return String(one + other);
  const sum = Number(one) + Number(other);
  if (!Number.isFinite(sum)) throw invalidArgument("result is not a number");
  return /[.e]/.test(String(sum)) ? String(sum).replace("+", "") : `${sum}.0`;
}

function append(document: Uint8Array, path: PathQuery, json: Uint8Array): ReturnType<Update> {
  const edits: Edit[] = [];
  const addedCount = lengthAt(checked(concatBytes([utf8("["), json, utf8("]")])), 0);
  const afterOthers = concatBytes([Uint8Array.of(COMMA), json]);
  const lengths = outcomesOf(document, path, ({ start, end }) => {
    if (document[start] !== OPEN_BRACKET) return null;
    const length = lengthAt(document, start);
    const at = trimmedEnd(document, end - 1);
    edits.push({ start: at, end: at, json: length === 0 ? json : afterOthers });
    return length + addedCount;
  });
  if (!path.isLegacy) return { edits, result: { kind: "reply", reply: lengths } };
  const last = lengths.findLast((length) => length !== null);
  if (last === undefined) throw invalidArgument(`Path '${path.text}' does not exist or not an array`);
  return { edits, result: integerResult(last) };
}

function lengthAt(document: Uint8Array, opening: number): number {
  let length = 0;
  visitChildren(document, opening, () => ++length > 0);
  return length;
}
