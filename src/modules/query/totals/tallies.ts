/** The count, sum, average, minimum or maximum of one group. Any thread. */
import { unreachable } from "../../../core/assert.ts";
import { byteString, compareWithString } from "../../../core/bytes/bytes.ts";
import { EnvelopeError } from "../../../core/errors.ts";
import { quoted } from "../../../core/given-options.ts";
import { type Field, pathText } from "../../../indexing/definition.ts";
import { JsonDocument, type NumberSink, type QueriedDocument } from "../../../indexing/json-document.ts";
import type { Part } from "../../../indexing/query-types.ts";
import { jsonOfValue, OBJECT, passDecimal, TAGS } from "../../../indexing/value-format.ts";
import { DecimalSum, Integers, isPossibleSum } from "./decimal-sum.ts";
import { ONLY_VALUE, readOnlyValue } from "./groups.ts";
import type { Total } from "./totals-format.ts";

const NUMBER_TAG = TAGS.number.charCodeAt(0);
const INTEGERS: readonly number[] = Object.values(Integers);
/** A number in text, also as a spreadsheet shows it: 1,200.00, 1 200,50 € or -$5. */
const NUMERIC = /^[+-]?(?:\p{Sc}\s?)?\.?\d[\d.,'\s]*(?:e[+-]?\d+|\p{Sc})?$/iu;

/** A value that a part cannot take. The caller knows its key, and makes the error. */
export class UnfitValue {
  readonly field: Field;
  /** What the value is, and the remedy. */
  readonly problem: string;

  constructor(field: Field, problem: string) {
    this.field = field;
    this.problem = problem;
  }
}

/** Adding throws TOO_LARGE and UnfitValue. */
export interface Tally {
  /** The length of the longest value that it has compared. Unlike that of the best one, it never falls. */
  readonly longestBytes: number;
  addDocument(document: QueriedDocument): void;
  add(total: Total): void;
  describe(into: Total): void;
  /** Positive if its result is above that of another tally of its part. Null is the lowest result. */
  compare(other: this): number;
  /** A sum that is a bigint ends with `n`. A space precedes it if the values may be doubles. Throws TOO_LARGE. */
  json(): string;
}

export function newTally(part: Part): Tally {
  switch (part.function) {
    case "count":
      return new Count();
    case "sum":
      return new Sum(part.field);
    case "average":
      return new Average(part.field);
    case "min":
    case "max":
      return new Extreme(part.field, part.function === "max" ? 1 : -1);
    default:
      return unreachable(part);
  }
}

class Count implements Tally {
  readonly longestBytes = 0;
  #count = 0;

  addDocument(): void {
    this.#count += 1;
  }

  add({ count }: Total): void {
    this.#count += count;
  }

  describe(into: Total): void {
    into.set("", 0, 0, this.#count);
  }

  compare(other: Count): number {
    return this.#count - other.#count;
  }

  json(): string {
    return String(this.#count);
  }
}

class Sum extends DecimalSum implements Tally, NumberSink {
  protected count = 0;
  readonly #field: Field;

  constructor(field: Field) {
    super();
    this.#field = field;
  }

  get longestBytes(): number {
    return 0;
  }

  addDocument(document: QueriedDocument): void {
    if (document instanceof JsonDocument) return document.passNumbers(this.#field, this);
    const length = readOnlyValue(document, this.#field);
    if (length > 0 && ONLY_VALUE[0] === NUMBER_TAG && passDecimal(ONLY_VALUE, length, this)) return;
    for (const value of document.valuesOf(this.#field)) {
      if (value[0] !== TAGS.number) continue;
      this.count += 1;
      this.addText(jsonOfValue(value));
    }
  }

  /** Returns false for a number that has to be added as text. */
  takeDecimal(units: number, places: number): boolean {
    if (!isPossibleSum(units, places)) return false;
    this.count += 1;
    this.addUnits(units, places);
    return true;
  }

  takeNumber(json: Uint8Array, start: number): void {
    if (this.#field.type !== "number" && this.#field.type !== "any") return;
    this.count += 1;
    this.addJson(json, start);
  }

  takeString(text: string): void {
    if (!NUMERIC.test(text.trim())) return;
    const remedy = "store it as a number, or import it with --types";
    throw new UnfitValue(this.#field, `the string ${quoted(text)}, which a sum or average cannot add; ${remedy}`);
  }

  compare(other: Sum): number {
    return this.compareSum(other);
  }

  add({ text, units, size, count }: Total): void {
    if (!isPossibleSum(text || units, size) || (text !== "" && !INTEGERS.includes(units)))
      throw new EnvelopeError("PROTOCOL", "a step has answered with an invalid sum");
    this.count += count;
    this.addUnits(text === "" ? units : BigInt(text), size);
    if (text !== "") this.addIntegers(units as Integers);
  }

  describe(into: Total): void {
    const { units, places, count, integers } = this;
    if (typeof units === "number" && integers === Integers.safe) into.set("", units, places, count);
    else into.set(String(units), integers, places, count);
  }

  json(): string {
    const json = this.text();
    const rounded = Number(json);
    checkFinite(rounded);
    if (this.integers > Integers.safe && !json.includes("."))
      return this.integers === Integers.bigints ? `${json}n` : `${json} n`;
    const isRounded = this.places === 0 && !Number.isSafeInteger(rounded) && BigInt(rounded) !== BigInt(json);
    if (!isRounded || this.integers !== Integers.safe) return json;
    throw new EnvelopeError(
      "TOO_LARGE",
      `the sum of ${pathText(this.#field.path)} is ${json}, which a number cannot hold exactly; narrow the query, or add up its groups as bigints`,
    );
  }
}

class Average extends Sum {
  override compare(other: Average): number {
    if (this.count === 0 || other.count === 0) return this.count - other.count;
    return this.dividedBy(this.count) - other.dividedBy(other.count) || 0;
  }

  override json(): string {
    if (this.count === 0) return "null";
    const average = this.dividedBy(this.count);
    checkFinite(average);
    // Without an exponent, some clients would take a rounded number for an exact integer.
    return Math.abs(average) > Number.MAX_SAFE_INTEGER ? average.toExponential() : String(average);
  }
}

/** Clients parse a result into a double, so they would get infinity, null or an error of their parser. */
function checkFinite(result: number): void {
  if (!Number.isFinite(result)) throw new EnvelopeError("TOO_LARGE", "the result is beyond the range of a double");
}

/** A minimum or maximum. */
class Extreme implements Tally {
  longestBytes = 0;
  readonly #field: Field;
  /** 1 if a higher value is better, and −1 if a lower one is. */
  readonly #direction: number;
  /** Empty until there is a value. */
  #best = "";

  constructor(field: Field, direction: number) {
    this.#field = field;
    this.#direction = direction;
  }

  addDocument(document: QueriedDocument): void {
    const length = readOnlyValue(document, this.#field);
    if (length < 0) {
      for (const value of document.valuesOf(this.#field)) if (value !== OBJECT) this.#take(value, value.length);
    } else if (this.#best === "" || this.#direction * compareWithString(ONLY_VALUE, 0, length, this.#best) > 0)
      this.#best = byteString(ONLY_VALUE, 0, length);
    this.longestBytes = Math.max(this.longestBytes, length);
  }

  add({ text, size }: Total): void {
    if (text !== "") this.#take(text, size);
  }

  describe(into: Total): void {
    into.set(this.#best, 0, this.longestBytes, 0);
  }

  compare(other: Extreme): number {
    return this.#best === other.#best ? 0 : this.#best > other.#best ? 1 : -1;
  }

  json(): string {
    return this.#best === "" ? "null" : jsonOfValue(this.#best);
  }

  #take(value: string, byteCount: number): void {
    this.longestBytes = Math.max(this.longestBytes, byteCount);
    if (this.#best === "" || (this.#direction > 0 ? value > this.#best : value < this.#best)) this.#best = value;
  }
}
