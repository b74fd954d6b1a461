/**
 * The counts, sums, minima and maxima of an aggregate, in a step or in a query. Neither a result nor an error depends
 * on how the matches are divided among steps. Any thread.
 */
import { assert, unreachable } from "../../../core/assert.ts";
import { ByteReader } from "../../../core/bytes/byte-reader.ts";
import { ByteWriter } from "../../../core/bytes/byte-writer.ts";
import { byteString, compareWithString } from "../../../core/bytes/bytes.ts";
import { EnvelopeError } from "../../../core/errors.ts";
import { willCopy } from "../../../core/read-meter.ts";
import type { Field } from "../../../indexing/definition.ts";
import { JsonDocument, type NumberSink, type QueriedDocument } from "../../../indexing/json-document.ts";
import type { Aggregate } from "../../../indexing/query-types.ts";
import { jsonOfValue, OBJECT, passDecimal, TAGS } from "../../../indexing/value-format.ts";
import { DecimalSum, isPossibleSum } from "./decimal-sum.ts";
import { GROUP_BYTES_MAX, GroupTable, ONLY_VALUE, readOnlyValue } from "./groups.ts";
import { Total, TOTAL_FIXED_BYTES } from "./totals-format.ts";

/** The one group of an aggregate without `by`. No value is empty. */
const ALL = "";
const NUMBER_TAG = TAGS.number.charCodeAt(0);
const WRITER_BYTES_KEPT = 128 * 1024;
// One of each for the thread.
const WRITER = new ByteWriter();
const TOTAL = new Total();

/** The total of one group. Adding throws TOO_LARGE. */
interface Tally {
  /** The length of the longest value that it has compared. Unlike that of the best one, it never falls. */
  readonly longestBytes: number;
  addDocument(document: QueriedDocument): void;
  add(total: Total): void;
  describe(into: Total): void;
  json(): string;
}

function newTally(aggregate: Aggregate): Tally {
  switch (aggregate.function) {
    case "count":
      return new Count();
    case "sum":
      return new Sum(aggregate.field);
    case "average":
      return new Average(aggregate.field);
    case "min":
    case "max":
      return new Extreme(aggregate.field, aggregate.function === "max" ? 1 : -1);
    default:
      return unreachable(aggregate);
  }
}

/** The fields that an aggregate reads from each match. A plain count has none, and needs no `Totals`. */
export function fieldsOf(aggregate: Aggregate): readonly Field[] {
  const own = aggregate.function === "count" ? [] : [aggregate.field];
  return aggregate.by === null ? own : [...own, aggregate.by];
}

export class Totals {
  readonly #aggregate: Aggregate;
  readonly #table: GroupTable<Tally>;
  /** Null with `by`. */
  readonly #all: Tally | null;
  /** The sum of `longestBytes` over all groups. */
  #byteCount = 0;

  constructor(aggregate: Aggregate) {
    this.#aggregate = aggregate;
    this.#table = new GroupTable(() => newTally(aggregate));
    this.#all = aggregate.by === null ? this.#table.at(ALL) : null;
  }

  /** Throws TOO_LARGE. */
  addDocument(document: QueriedDocument): void {
    const { by } = this.#aggregate;
    const only = this.#all ?? this.#table.onlyGroupOf(document, by!);
    if (only !== null) {
      const { longestBytes } = only;
      only.addDocument(document);
      return this.#charge(only.longestBytes - longestBytes);
    }
    const groups = this.#table.groupsOf(document, by!);
    if (groups.size === 0) return;
    // The field is read once, however many groups the document has.
    const own = newTally(this.#aggregate);
    own.addDocument(document);
    own.describe(TOTAL);
    for (const tally of groups) this.#addTo(tally, TOTAL);
  }

  /** Counts documents that have not been read. Throws TOO_LARGE. */
  addCount(group: string, count: number): void {
    assert(this.#aggregate.function === "count", "only a count needs no values");
    TOTAL.set("", 0, 0, count);
    this.#table.at(group).add(TOTAL);
  }

  /** Adds the answer of a step. Throws TOO_LARGE and PROTOCOL. */
  add(packed: Uint8Array): void {
    const from = new ByteReader("PROTOCOL", "the totals of a step").over(packed);
    while (from.remaining > 0) {
      TOTAL.read(from);
      this.#addTo(this.#all ?? this.#table.atBytes(packed, TOTAL.start, TOTAL.end), TOTAL);
    }
  }

  /** The answer of a step. Throws BeyondReservation. */
  pack(): Uint8Array {
    try {
      for (const { start, end, state } of this.#table.places()) {
        state.describe(TOTAL);
        TOTAL.start = start;
        TOTAL.end = end;
        // The value of a minimum or maximum has been announced already.
        willCopy(TOTAL_FIXED_BYTES + Math.max(0, TOTAL.text.length - state.longestBytes), WRITER.length);
        TOTAL.write(this.#table.values, WRITER);
      }
      return WRITER.copy();
    } finally {
      WRITER.reset(WRITER_BYTES_KEPT);
    }
  }

  /** The JSON of each group's result, in the order of the groups. Without `by` there is one. Throws TOO_LARGE. */
  results(): (readonly [group: string, json: string])[] {
    const sorted = this.#table.list().sort(([one], [other]) => (one < other ? -1 : 1));
    return sorted.map(([group, tally]) => [group, tally.json()]);
  }

  #addTo(tally: Tally, total: Total): void {
    const { longestBytes } = tally;
    tally.add(total);
    this.#charge(tally.longestBytes - longestBytes);
  }

  #charge(byteCount: number): void {
    if (byteCount === 0) return;
    this.#byteCount += byteCount;
    if (this.#byteCount > GROUP_BYTES_MAX)
      throw new EnvelopeError(
        "TOO_LARGE",
        `min and max compare at most ${GROUP_BYTES_MAX} bytes in the longest values of all groups; narrow the query`,
      );
    willCopy(byteCount, this.#byteCount);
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
    this.count += 1;
    this.addJson(json, start);
  }

  add({ text, units, size, count }: Total): void {
    if (!isPossibleSum(text || units, size))
      throw new EnvelopeError("PROTOCOL", "a step has answered with an invalid sum");
    this.count += count;
    this.addUnits(text === "" ? units : BigInt(text), size);
  }

  describe(into: Total): void {
    const { units, places, count } = this;
    if (typeof units === "number") into.set("", units, places, count);
    else into.set(String(units), 0, places, count);
  }

  json(): string {
    const json = this.text();
    checkFinite(Number(json));
    return json;
  }
}

class Average extends Sum {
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

  json(): string {
    return this.#best === "" ? "null" : jsonOfValue(this.#best);
  }

  #take(value: string, byteCount: number): void {
    this.longestBytes = Math.max(this.longestBytes, byteCount);
    if (this.#best === "" || (this.#direction > 0 ? value > this.#best : value < this.#best)) this.#best = value;
  }
}
