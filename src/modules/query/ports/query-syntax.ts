/**
 * Translates a query of FT.SEARCH, in dialect 2 of Redis, into the option `where` (modules/query/language/where.ts).
 *
 *   query   any [ => [KNN k @field $vector options…] [ => {$option: value; …} ] ]
 *   any     all | all | …
 *   all     one one …
 *   one     -one   (any)   *   word   word*   "a phrase"   ismissing(@field)   @field >= number
 *           @field:{tag | tag*}   @field:({tag} | {tag})   @field:[low high]   @field|field:one
 *           @field:[VECTOR_RANGE radius $vector] [ => {$option: value; …} ]
 *
 * `$name` stands for a parameter, whose value is never read as syntax. A refusal names its offset in bytes.
 */
import { text, viewOf } from "../../../core/bytes/bytes.ts";
import { EnvelopeError } from "../../../core/errors.ts";
import { quoted } from "../../../core/given-options.ts";
import { parseExact } from "../../../core/text/exact-json.ts";
import type { IndexField } from "../../../indexing/definition.ts";
import { LIMIT_MAX } from "../language/query.ts";

const DEPTH_MAX = 64;
/** The conditions are counted here too, so that a long query is refused before all of it is translated. */
const CONDITIONS_MAX = 256;
/** A parameter counts each time that it is used. */
const PARAMETER_BYTES_MAX = 256 * 1024;

const SPACE = /\s*/y;
/** Between words, these characters count as spaces. */
const SEPARATORS = /[\s,.;!?'/&#+^]*/y;
const QUOTED_SEPARATORS = /[\s,.;!?/&#+^]*/y;
const NAME = /(?:[^\0-/:-@[-^`{-\x7f\s]|\\.)+/suy;
/** The fields of a hash often have dots in their names, which LangChain does not escape. */
const FIELD_NAME = new RegExp(`${NAME.source}(?:\\.${NAME.source})*`, "suy");
const PARAMETER = /\$(\w+)/y;
const PHRASE = /"((?:[^"\\]|\\.)*)"/sy;
const TAG = /(?:[^\\|{}*]|\\.)+/sy;
const TAG_GROUP = /\((?=\s*\{)/y;
const VECTOR_RANGE = /\[\s*VECTOR_RANGE(?=\s)/iy;
const ATTRIBUTES = /=>\s*\{/y;
const OPERAND = /[^\s,;\]})|]+/y;
const COMPARISON = /==|!=|>=|<=|>|</y;
const NUMBER = /^([+-]?)(?:(inf(?:inity)?)|(?=\.?\d)(\d*)(?:\.(\d*))?(e[+-]?\d{1,4})?)$/i;

const OPERATORS = { "==": "eq", "!=": "ne", ">=": "gte", "<=": "lte", ">": "gt", "<": "lt" } as const;
const UNSUPPORTED = new Map([
  ["~", "optional terms are not supported"],
  ["%", "fuzzy matching is not supported"],
]);

export type Where = Readonly<Record<string, unknown>>;

export interface QueryContext {
  readonly fields: readonly IndexField[];
  /** The fields in which a word without a field is searched. */
  readonly textFields: readonly IndexField[];
  readonly parameters: ReadonlyMap<string, Uint8Array>;
}

/** A search for the k nearest vectors, or for all within a radius. */
export interface Knn {
  readonly field: string;
  readonly vector: Float32Array;
  readonly k: number;
  readonly radius?: number;
  efSearch?: number;
  /** The name of the distance in replies. */
  distanceName: string;
}

export interface SearchQuery {
  readonly where: Where;
  readonly knn: Knn | null;
}

/** `named` has the fields that the query names. Throws INVALID_ARGUMENT. */
export function parseSearchQuery(
  query: string,
  context: QueryContext,
): SearchQuery & { readonly named: ReadonlySet<IndexField> } {
  const parser = new QueryParser(query, context);
  return { ...parser.query(), named: parser.named };
}

/** The type of a field in the words of Redis. */
export function typeName({ type }: IndexField): string {
  if (type === "text" || type === "searchable" || type === "words") return "TEXT";
  return type === "number" ? "NUMERIC" : type === "vector" ? "VECTOR" : "TAG";
}

/** The condition for a bound of a range, such as `5`, `(5` or `-inf`; null if the text is none. */
export function boundOf(bound: string, operator: "gt" | "lt"): Where | null {
  const isOpen = bound.startsWith("(");
  const number = numberOf(isOpen ? bound.slice(1) : bound);
  return number === null ? null : { [isOpen ? operator : `${operator}e`]: number };
}

class QueryParser {
  readonly #query: string;
  readonly named = new Set<IndexField>();
  readonly #context: QueryContext;
  #at = 0;
  /** The start of the last token. */
  #start = 0;
  #conditionCount = 0;
  #parameterBytes = 0;
  /** The VECTOR_RANGE so far. It is no condition, so it must apply to every match. */
  #vectorRange: Knn | null = null;

  constructor(query: string, context: QueryContext) {
    this.#query = query;
    this.#context = context;
  }

  query(): SearchQuery {
    const where = this.#any(this.#context.textFields, 0);
    const knn = this.#takes("=>") ? this.#knn() : this.#vectorRange;
    if (this.#next() !== "") this.#fail("the query should end here");
    return { where, knn };
  }

  #any(scope: readonly IndexField[], depth: number): Where {
    const alternatives: Where[] = [];
    const rangeBefore = this.#vectorRange;
    do {
      const all: Where[] = [];
      this.#match(SEPARATORS);
      do {
        all.push(this.#one(scope, depth));
        if (this.#vectorRange !== null && this.#match(ATTRIBUTES) !== null) this.#attributes(this.#vectorRange);
        this.#match(SEPARATORS);
      } while (!"|)=".includes(this.#next()));
      alternatives.push(joined("$and", all));
    } while (this.#takes("|"));
    if (alternatives.length > 1 && this.#vectorRange !== rangeBefore)
      this.#fail("VECTOR_RANGE cannot be one side of |");
    return joined("$or", alternatives);
  }

  #one(scope: readonly IndexField[], depth: number): Where {
    if (depth > DEPTH_MAX) this.#fail(`the query is nested deeper than ${DEPTH_MAX}`);
    if (this.#takes("-")) return this.#negated(scope, depth + 1);
    if (this.#takes("(")) return this.#closed(this.#any(scope, depth + 1), ")");
    this.#countCondition();
    if (this.#takes("ismissing(")) return this.#closed({ [this.#field("@").name]: null }, ")");
    if (this.#next() === "@") return this.#onField(depth);
    if (this.#takes("*")) {
      if (/^[\s)|=]?$/.test(this.#query.charAt(this.#at))) return {};
      this.#fail("a star may only end a word");
    }
    return this.#takes("'") ? this.#allWords(scope) : this.#inFields(scope);
  }

  #negated(scope: readonly IndexField[], depth: number): Where {
    const rangeBefore = this.#vectorRange;
    const where = this.#one(scope, depth);
    return this.#vectorRange === rangeBefore ? { $not: where } : this.#fail("VECTOR_RANGE cannot be negated");
  }

  /** redis-om puts the words for a field in single quotes. Each of them must be in the field. */
  #allWords(scope: readonly IndexField[]): Where {
    const all = [this.#inFields(scope)];
    while (this.#match(QUOTED_SEPARATORS) && !this.#takes("'")) {
      this.#countCondition();
      all.push(this.#inFields(scope));
    }
    return joined("$and", all);
  }

  #inFields(scope: readonly IndexField[]): Where {
    const phrase = this.#words();
    return joined(
      "$or",
      scope.map(({ name }) => ({ [name]: { phrase } })),
    );
  }

  /** The operand of `phrase`. A space at its end keeps a star that is part of the text from marking a prefix. */
  #words(): string {
    const unsupported = this.#query.startsWith("w'", this.#at)
      ? "patterns are not supported"
      : UNSUPPORTED.get(this.#next());
    if (unsupported !== undefined) this.#fail(unsupported);
    const words = this.#literal(NAME) ?? this.#fail("a word, a field or a bracket is expected");
    if (this.#query[this.#at] !== "*") return `${words} `;
    this.#at += 1;
    return `${words}*`;
  }

  #onField(depth: number): Where {
    const start = this.#at;
    const fields = [this.#field("@")];
    while (this.#takes("|"))
      if (fields.push(this.#field("")) > this.#context.fields.length) this.#fail("a field is repeated");
    const comparison = this.#match(COMPARISON)?.[0] as keyof typeof OPERATORS | undefined;
    if (comparison === undefined) this.#expect(":");
    if (comparison === undefined && this.#match(VECTOR_RANGE) !== null) return this.#withinRadius(fields);
    const opening = comparison === undefined ? this.#next() : "[";
    const isGroup = this.#match(TAG_GROUP) !== null;
    const expected = isGroup || opening === "{" ? "TAG" : opening === "[" ? "NUMERIC" : "TEXT";
    const other = fields.find((field) => typeName(field) !== expected);
    if (other !== undefined)
      this.#fail(`${quoted(other.name)} is a ${typeName(other)} field, and this needs a ${expected} field`, start);
    if (expected === "TEXT") return this.#one(fields, depth + 1);
    let conditions: readonly Where[];
    if (comparison !== undefined)
      conditions = [{ [OPERATORS[comparison]]: numberOf(this.#operand()) ?? this.#fail("a number is expected") }];
    else conditions = isGroup ? this.#tagGroup() : expected === "TAG" ? this.#tags() : [this.#range()];
    return joined(
      "$or",
      fields.flatMap(({ name }) => conditions.map((condition) => ({ [name]: condition }))),
    );
  }

  #tagGroup(): readonly Where[] {
    const conditions = [...this.#tags()];
    while (this.#takes("|")) {
      this.#countCondition();
      conditions.push(...this.#tags());
    }
    return this.#closed(conditions, ")");
  }

  #tags(): readonly Where[] {
    const values: (string | boolean)[] = [];
    const conditions: Where[] = [];
    this.#expect("{");
    do {
      const tag = this.#literal(TAG) ?? this.#fail("a tag is expected");
      if (this.#takes("*")) {
        this.#countCondition();
        conditions.push({ startsWith: tag });
      } else {
        // Redis takes the booleans of JSON as tags.
        values.push(tag, ...(/^(true|false)$/i.test(tag) ? [tag.length === 4] : []));
      }
    } while (this.#takes("|"));
    return this.#closed(values.length === 0 ? conditions : [{ in: values }, ...conditions], "}");
  }

  #range(): Where {
    this.#expect("[");
    const first = this.#operand();
    const low = boundOf(first, "gt") ?? this.#fail("a number is expected");
    this.#takes(",");
    const high = boundOf(this.#next() === "]" ? first : this.#operand(), "lt") ?? this.#fail("a number is expected");
    return this.#closed({ ...low, ...high }, "]");
  }

  #withinRadius(fields: readonly IndexField[]): Where {
    if (this.#vectorRange !== null || fields.length > 1)
      this.#fail("a query has at most one VECTOR_RANGE, on one field");
    const radius = this.#distance("the radius");
    // JSON carries the radius to the shards, and has no infinity.
    const range = { ...this.#vectorOf(fields[0]!), k: LIMIT_MAX, radius: Math.min(radius, Number.MAX_VALUE) };
    this.#vectorRange = this.#closed(range, "]");
    return {};
  }

  #knn(): Knn {
    if (this.#next() === "{") this.#fail("attributes are supported only after KNN and VECTOR_RANGE");
    if (this.#vectorRange !== null) this.#fail("KNN cannot be combined with VECTOR_RANGE");
    this.#expect("[");
    if (this.#operand().toUpperCase() !== "KNN") this.#fail("KNN is expected");
    const k = this.#count();
    const knn: Knn = { ...this.#vectorOf(this.#field("@")), k };
    while (!this.#takes("]")) this.#knnOption(knn, this.#match(NAME)?.[0] ?? this.#fail("] is expected"));
    if (!this.#takes("=>")) return knn;
    this.#expect("{");
    this.#attributes(knn);
    return knn;
  }

  #vectorOf({ name, vector: terms }: IndexField): Omit<Knn, "k"> {
    if (terms === undefined) this.#fail(`${quoted(name)} is no VECTOR field`);
    const bytes = this.#parameter() ?? this.#fail("the vector is expected as a parameter, such as $vector");
    const { dimensions } = terms;
    if (bytes.length !== 4 * dimensions)
      this.#fail(`the vector has ${bytes.length} bytes, and ${dimensions} numbers of FLOAT32 have ${4 * dimensions}`);
    const view = viewOf(bytes);
    const vector = Float32Array.from({ length: dimensions }, (_, i) => view.getFloat32(4 * i, true));
    return { field: name, vector, distanceName: `__${name}_score` };
  }

  #attributes(knn: Knn): void {
    for (; !this.#takes("}"); this.#takes(";"))
      this.#knnOption(knn, this.#closed(this.#match(PARAMETER)?.[1] ?? this.#fail("$ or } is expected"), ":"));
  }

  #knnOption(knn: Knn, name: string): void {
    const option = name.toUpperCase();
    if (option === "AS" || option === "YIELD_DISTANCE_AS") knn.distanceName = this.#operand();
    else if (option === "EF_RUNTIME") knn.efSearch = this.#count();
    // These only choose how Redis applies a filter.
    else if (option === "HYBRID_POLICY" || option === "BATCH_SIZE") this.#operand();
    // The search widens by itself until its candidates pass the radius.
    else if (option === "EPSILON" && knn.radius !== undefined) this.#distance("EPSILON");
    else this.#fail(`${knn.radius === undefined ? "KNN" : "VECTOR_RANGE"} has no option ${quoted(name)}`);
  }

  #distance(what: string): number {
    const given = this.#operand();
    const distance = NUMBER.test(given) ? Number(given.replace(/inf.*/i, "Infinity")) : -1;
    return distance >= 0 ? distance : this.#fail(`${what} is a number from 0 on`);
  }

  #field(mark: string): IndexField {
    this.#expect(mark);
    const name = unescaped(this.#match(FIELD_NAME)?.[0] ?? this.#fail("the name of a field is expected"));
    const field =
      this.#context.fields.find((one) => one.name === name) ?? this.#fail(`the index has no field ${quoted(name)}`);
    this.named.add(field);
    return field;
  }

  #count(): number {
    const digits = this.#operand();
    return /^\d{1,9}$/.test(digits) ? Number(digits) : this.#fail("a whole number is expected");
  }

  /** A number or a name. It may be a parameter, also after a bracket or a sign. */
  #operand(): string {
    const operand = this.#match(OPERAND)?.[0] ?? this.#fail("a value is expected");
    const [, open = "", sign, name] = /^(\(?)([+-]?)\$(\w+)$/.exec(operand) ?? [];
    if (name === undefined) return operand;
    const value = text(this.#valueOf(name));
    return open + (sign !== "-" ? value : value.startsWith("-") ? value.slice(1) : `-${value.replace(/^\+/, "")}`);
  }

  /** A parameter, a text in quotes, or a text that matches `plain`; null if there is none. */
  #literal(plain: RegExp): string | null {
    const parameter = this.#parameter();
    if (parameter !== null) return text(parameter);
    if (this.#next() === '"') return unescaped(this.#match(PHRASE)?.[1] ?? this.#fail("the quotes are not closed"));
    const found = this.#match(plain)?.[0];
    if (found === undefined) return null;
    // The backslash of an escaped space is the last character after trimming.
    const trimmed = found.trimEnd();
    return unescaped(trimmed.endsWith("\\") ? found.slice(0, trimmed.length + 1) : trimmed);
  }

  #parameter(): Uint8Array | null {
    const name = this.#match(PARAMETER)?.[1];
    return name === undefined ? null : this.#valueOf(name);
  }

  #valueOf(name: string): Uint8Array {
    const value = this.#context.parameters.get(name) ?? this.#fail(`there is no parameter ${quoted(name)}`);
    this.#parameterBytes += value.length;
    if (this.#parameterBytes > PARAMETER_BYTES_MAX) this.#fail(`the parameters exceed ${PARAMETER_BYTES_MAX} bytes`);
    return value;
  }

  #countCondition(): void {
    if (++this.#conditionCount > CONDITIONS_MAX) this.#fail(`the query has more than ${CONDITIONS_MAX} conditions`);
  }

  /** Skips spaces, and returns the next character; empty at the end. */
  #next(): string {
    SPACE.lastIndex = this.#at;
    SPACE.test(this.#query);
    this.#start = this.#at = SPACE.lastIndex;
    return this.#query.charAt(this.#at);
  }

  #match(pattern: RegExp): RegExpExecArray | null {
    this.#next();
    pattern.lastIndex = this.#at;
    const match = pattern.exec(this.#query);
    this.#at += match?.[0].length ?? 0;
    return match;
  }

  #takes(token: string): boolean {
    this.#next();
    const isThere = this.#query.startsWith(token, this.#at);
    if (isThere) this.#at += token.length;
    return isThere;
  }

  #expect(token: string): void {
    if (!this.#takes(token)) this.#fail(`${token} is expected`);
  }

  #closed<Value>(value: Value, token: string): Value {
    this.#expect(token);
    return value;
  }

  #fail(why: string, at = this.#start): never {
    const near = at === this.#query.length ? "the end" : quoted(this.#query.slice(at, at + 16));
    const offset = Buffer.byteLength(this.#query.slice(0, at));
    throw new EnvelopeError("INVALID_ARGUMENT", `Syntax error at offset ${offset} near ${near}: ${why}`);
  }
}

/** Builders of queries put brackets around each pair, so nested lists of one kind become one list. */
function joined(kind: "$and" | "$or", parts: readonly Where[]): Where {
  return parts.length === 1
    ? parts[0]!
    : { [kind]: parts.flatMap((part) => (part[kind] as Where[] | undefined) ?? part) };
}

/** A number that keeps its digits; null if the text is none. */
function numberOf(given: string): unknown {
  const match = NUMBER.exec(given);
  if (match === null) return null;
  const [, sign, infinity, whole = "", fraction = "", exponent = ""] = match;
  if (infinity !== undefined) return sign === "-" ? Number.NEGATIVE_INFINITY : Number.POSITIVE_INFINITY;
  return parseExact(
    `${sign === "-" ? sign : ""}${whole.replace(/^0+/, "") || 0}${fraction && `.${fraction}`}${exponent}`,
  );
}

function unescaped(escaped: string): string {
  return escaped.replace(/\\(.)/gs, "$1");
}
