/** The matches of a path in a document, and the JSON commands that only describe them. Any thread. */
import { byteString, equalBytes, text, utf8 } from "../../core/bytes/bytes.ts";
import { BACKSLASH, jsonProblem, QUOTE } from "../../core/bytes/json-text.ts";
import { type Reply, replyBytes } from "../../record/collections/reply-format.ts";
import { type ErrorResult, errorResult, integerResult, NIL, type Result } from "../../record/result.ts";
import { Right } from "../../record/system/access-format.ts";
import { type CommandWords, invalid, NO_INTEGER, type ReadFunction, type ReadRow, SYNTAX_ERROR } from "../command.ts";
import { ANSWER_GROWTH_BYTES_MAX, checked, compact, LONG_ANSWER, orError } from "./documents.ts";
import { type PathQuery, parseQuery } from "./path-query.ts";
import { type JsonSpan, PathSearch } from "./path-search.ts";

export const NO_DOCUMENT = errorResult("NO_KEY", "could not perform this operation on a key that doesn't exist");

const ROOT = parseQuery(".");
const INTEGER = /^-?\d+$/;
/** By the first character of a value. */
const TYPES = { "{": "object", "[": "array", '"': "string", t: "boolean", f: "boolean", n: "null" } as const;
type JsonType = (typeof TYPES)[keyof typeof TYPES] | "integer" | "number";

/** Throws NOT_JSON, and TOO_LARGE if the search and the calls of `membersOf` exceed the budget of a search. */
export class Matches {
  readonly document: Uint8Array;
  readonly path: PathQuery;
  readonly places: readonly JsonSpan[];
  readonly #search: PathSearch;

  constructor(document: Uint8Array, path = ROOT) {
    this.document = checked(document);
    this.path = path;
    this.#search = new PathSearch(document);
    this.places = this.#search.find(path.segments);
  }

  /** The outcome for each match, in the order of the path. A place that matches several times is visited once. */
  map<Outcome>(visit: (place: JsonSpan) => Outcome): Outcome[] {
    const known = new Map<number, Outcome>();
    return this.places.map((place) => known.getOrInsertComputed(place.start, () => visit(place)));
  }

  bytesOf({ start, end }: JsonSpan): Uint8Array {
    return this.document.subarray(start, end);
  }

  typeOf(place: JsonSpan): JsonType {
    const type: JsonType | undefined = TYPES[String.fromCharCode(this.document[place.start]!) as keyof typeof TYPES];
    return type ?? (INTEGER.test(text(this.bytesOf(place))) ? "integer" : "number");
  }

  membersOf(container: JsonSpan): readonly JsonSpan[] {
    return this.#search.membersOf(container);
  }

  nameOf(member: JsonSpan): string {
    return this.#search.nameOf(member);
  }

  namedMembersOf(object: JsonSpan): ReadonlyMap<string, JsonSpan> {
    return this.#search.namedMembersOf(object);
  }

  notFound(type: JsonType): ErrorResult {
    const kind = type === "boolean" ? "a bool" : `${type === "string" ? "a" : "an"} ${type}`;
    return invalid(`Path '${this.path.text}' does not exist or not ${kind}`);
  }
}

/** One reply for each match, which is null for a match of another type. */
export function repliesOf(matches: Matches, type: JsonType, replyTo: (place: JsonSpan) => Reply): readonly Reply[] {
  const known = new Map<number, Reply>();
  let bytesLeft = matches.document.length + ANSWER_GROWTH_BYTES_MAX;
  return matches.places.map((place) => {
    if (bytesLeft < 0) throw LONG_ANSWER;
    const reply = known.getOrInsertComputed(place.start, () =>
      matches.typeOf(place) === type ? replyTo(place) : null,
    );
    bytesLeft -= replyBytes(reply);
    return reply;
  });
}

export function resultOf(reply: Reply): Result {
  return reply === null ? NIL : typeof reply === "number" ? integerResult(reply) : { kind: "reply", reply };
}

/** The length of a JSON string in UTF-8, without its quotes and escapes. */
export function stringBytes(quoted: Uint8Array): number {
  return quoted.includes(BACKSLASH) ? utf8(JSON.parse(text(quoted)) as string).length : quoted.length - 2;
}

/** A negative index counts from the end, and one outside the array means its nearest element. */
export function nearestIndex(index: bigint, length: number): number {
  return Math.max(0, index < 0n ? length + Number(index) : Math.min(Number(index), length - 1));
}

/** With `isLenient`, a legacy path without a match gives null. RedisJSON has two errors for a match of another type. */
interface Description {
  readonly type: JsonType;
  readonly isLenient?: boolean;
  readonly namesFoundType?: boolean;
  readonly describe: (matches: Matches, place: JsonSpan) => Reply;
}

// biome-ignore format: a table
export const JSON_MATCH_READS: readonly ReadRow[] = [
  readRow(10, "json.type", (path) => (value) => (value === null ? NIL : typesOf(new Matches(value, path)))),
  readRow(11, "json.strlen", describing({ type: "string", namesFoundType: true,
    describe: (matches, place) => stringBytes(matches.bytesOf(place)) })),
  readRow(12, "json.arrlen", describing({ type: "array", describe: (matches, place) => matches.membersOf(place).length })),
  readRow(13, "json.objlen", describing({ type: "object", isLenient: true, namesFoundType: true,
    describe: (matches, place) => matches.namedMembersOf(place).size })),
  readRow(14, "json.objkeys", describing({ type: "object", isLenient: true,
    describe: (matches, place) => Array.from(matches.namedMembersOf(place).keys(), (name) => byteString(utf8(name))) })),
  { number: 15, place: "requester", rights: Right.read,
    call: { syntax: "json.arrindex <key> <path> <json> [<start> [<stop>]]", arity: -4,
      parse: (words) => orError(() => parseIndexOf(words)) } },
];

function readRow(number: number, name: string, readerOf: (path: PathQuery) => ReadFunction): ReadRow {
  const parse = (words: CommandWords): ReadFunction | ErrorResult => {
    if (words.count > 3) return SYNTAX_ERROR;
    const read = readerOf(words.count === 2 ? ROOT : parseQuery(words.text(2)));
    return (value) => orError(() => read(value));
  };
  const call = {
    syntax: `${name} <key> [<path>]`,
    arity: -2,
    parse: (words: CommandWords) => orError(() => parse(words)),
  };
  return { number, place: "requester", rights: Right.read, call };
}

function typesOf(matches: Matches): Result {
  const types = matches.map((place) => matches.typeOf(place));
  return resultOf(matches.path.isLegacy ? (types[0] ?? null) : types);
}

/** A legacy path answers for its first match. */
function describing({ type, isLenient, namesFoundType, describe }: Description): (path: PathQuery) => ReadFunction {
  return (path) => (value) => {
    if (value === null) return path.isLegacy ? NIL : NO_DOCUMENT;
    const matches = new Matches(value, path);
    if (!path.isLegacy) return resultOf(repliesOf(matches, type, (place) => describe(matches, place)));
    const [first] = matches.places;
    if (first === undefined) return isLenient ? NIL : invalid(`Path '${path.text}' does not exist`);
    const found = matches.typeOf(first);
    if (found === type) return resultOf(describe(matches, first));
    if (!namesFoundType) return matches.notFound(type);
    return errorResult("WRONGTYPE", `wrong type of path value - expected ${type} but found ${found}`);
  };
}

/** The search ends before `stop`, and 0 means the end of the array. */
function parseIndexOf(words: CommandWords): ReadFunction | ErrorResult {
  if (words.count > 6) return SYNTAX_ERROR;
  const path = parseQuery(words.text(2));
  const problem = jsonProblem(words.view(3));
  if (problem !== null) return invalid(`the searched value is ${problem}`);
  const start = words.count > 4 ? words.integer(4) : 0n;
  const stop = words.count > 5 ? words.integer(5) : 0n;
  if (start === null || stop === null) return NO_INTEGER;
  const json = compact(words.view(3));
  const wanted = comparable(json);
  const isWanted = (element: Uint8Array): boolean =>
    hasOneForm(json) && hasOneForm(element) ? equalBytes(element, json) : isSame(comparable(element), wanted);
  const describe = (matches: Matches, place: JsonSpan): number => {
    const elements = matches.membersOf(place);
    const from = nearestIndex(start, elements.length);
    const part = elements.slice(from, stop === 0n ? undefined : Number(stop));
    const index = part.findIndex((element) => isWanted(matches.bytesOf(element)));
    return index < 0 ? -1 : from + index;
  };
  const read = describing({ type: "array", namesFoundType: true, describe })(path);
  return (value) => (value === null ? invalid(`Path '${path.text}' does not exist`) : orError(() => read(value)));
}

/** Whether the text is an integer, or a string without escapes. Two such texts are equal only if their bytes are. */
function hasOneForm(json: Uint8Array): boolean {
  return json[0] === QUOTE ? !json.includes(BACKSLASH) : INTEGER.test(byteString(json));
}

/** A parsed value whose integers keep all their digits, and differ from doubles and strings. */
function comparable(json: Uint8Array): unknown {
  return JSON.parse(text(json), (_name, value: unknown, context?: { source?: string }) => {
    if (typeof value === "string") return `"${value}`;
    return typeof value === "number" && INTEGER.test(context!.source!) ? context!.source : value;
  });
}

/** The order of the members of an object does not matter. The work depends only on the size of `one`. */
function isSame(one: unknown, other: unknown): boolean {
  if (typeof one !== "object" || typeof other !== "object" || one === null || other === null) return one === other;
  const members = Object.entries(one);
  if (Array.isArray(one) !== Array.isArray(other) || members.length !== sizeOf(other)) return false;
  return members.every(([name, value]) => Object.hasOwn(other, name) && isSame(value, Reflect.get(other, name)));
}

const SIZES = new WeakMap<object, number>();

function sizeOf(container: object): number {
  return SIZES.getOrInsertComputed(container, () => Object.keys(container).length);
}
