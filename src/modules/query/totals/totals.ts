/**
 * The parts of totals, in a step or in a query. Neither a result nor whether there is an error depends on how the
 * matches are divided among steps. Any thread.
 */
import { assert } from "../../../core/assert.ts";
import { ByteReader } from "../../../core/bytes/byte-reader.ts";
import { ByteWriter } from "../../../core/bytes/byte-writer.ts";
import { byteString } from "../../../core/bytes/bytes.ts";
import { EnvelopeError, invalidArgument } from "../../../core/errors.ts";
import { willCopy } from "../../../core/read-meter.ts";
import { quotedKey } from "../../../core/text/shown-bytes.ts";
import { pathText } from "../../../indexing/definition.ts";
import { JsonDocument, type QueriedDocument } from "../../../indexing/json-document.ts";
import type { Part } from "../../../indexing/query-types.ts";
import type { Version } from "../../../indexing/rows.ts";
import { jsonOfValue, OBJECT } from "../../../indexing/value-format.ts";
import { type Binning, binningOf, GroupTable, ONLY_VALUE, type Place, readOnlyValue } from "./groups.ts";
import { newTally, type Tally, UnfitValue } from "./tallies.ts";
import { NEXT_PART, Total, TOTAL_FIXED_BYTES } from "./totals-format.ts";

/** The groups of a part without `top`, and the bytes of their values, and of the longest ones that they compare. */
const GROUPS_MAX = 10_000;
const GROUP_BYTES_MAX = 1024 * 1024;
/** The memory of all parts of a query. */
const MEMORY_BYTES_MAX = 64 * 1024 * 1024;
/** A group besides its value, in memory and in an answer. */
const GROUP_MEMORY_BYTES = 192;
const GROUP_ANSWER_BYTES = 16;
/** The one group of a part without `by`. No value is empty. */
const ALL = "";
const WRITER_BYTES_KEPT = 128 * 1024;
const NO_DATE = "no date; store a Date, a string such as 2027-01-09T10:30:00Z, or milliseconds since 1970";
const NO_NUMBER = "no number, so it lies in no range; give dates as bounds, or store a number, as import --types does";
// One of each for the thread.
const WRITER = new ByteWriter();
const TOTAL = new Total();

/** JSON, in the order of the groups or highest first. A part without groups has no values, and one result. */
export interface PartResult {
  readonly values: readonly string[] | null;
  readonly results: readonly string[];
}

/** The fields that the parts read from each match. Plain counts have none, and need no `Totals`. */
export function fieldsOf<Name>(parts: readonly Part<Name>[]): readonly Name[] {
  const fields: Name[] = [];
  for (const part of parts) {
    if (part.function !== "count") fields.push(part.field);
    if (part.by !== null) fields.push(part.by);
  }
  return fields;
}

export class Totals {
  /** The memory of all groups. */
  byteCount = 0;
  /** Null for a plain count. */
  readonly #all: readonly (PartTotals | null)[];
  readonly #reading: readonly PartTotals[];

  constructor(parts: readonly Part[]) {
    this.#all = parts.map((part) =>
      part.function === "count" && part.by === null ? null : new PartTotals(part, this),
    );
    this.#reading = this.#all.filter((part) => part !== null);
  }

  /** An error names the key, so the user must be allowed to read it. Throws TOO_LARGE and INVALID_ARGUMENT. */
  addDocument(document: QueriedDocument, key: Pick<Version, "bytes" | "start" | "end">): void {
    try {
      for (let at = 0; at < this.#reading.length; at++) this.#reading[at]!.addDocument(document);
    } catch (cause) {
      if (!(cause instanceof UnfitValue)) throw cause;
      const shown = quotedKey(key.bytes.subarray(key.start, key.end));
      throw invalidArgument(`in the key ${shown}, ${pathText(cause.field.path)} is ${cause.problem}`);
    }
  }

  /** Counts documents that have not been read. All parts with groups count by the same field. Throws TOO_LARGE. */
  addCount(group: string, count: number): void {
    for (const part of this.#reading) part.addCount(group, count);
  }

  /** Adds the answer of a step. Throws TOO_LARGE and PROTOCOL. */
  add(packed: Uint8Array): void {
    const from = new ByteReader("PROTOCOL", "the totals of a step").over(packed);
    for (const part of this.#reading) while (from.remaining > 0 && TOTAL.read(from)) part.add(packed, TOTAL);
    if (from.remaining > 0) throw new EnvelopeError("PROTOCOL", "a step has answered with too many parts");
  }

  /** The answer of a step. Throws BeyondReservation. */
  pack(): Uint8Array {
    try {
      for (const part of this.#reading) {
        if (part !== this.#reading[0]) WRITER.u32(NEXT_PART);
        part.write(WRITER);
      }
      return WRITER.copy();
    } finally {
      WRITER.reset(WRITER_BYTES_KEPT);
    }
  }

  /** The result of each part. Throws TOO_LARGE. */
  results(matchCount: number): readonly PartResult[] {
    return this.#all.map((part) => part?.result() ?? countResult(matchCount));
  }

  /** The groups of a lone count, as values. */
  counts(): (readonly [value: string, count: number])[] {
    return this.#reading[0]!.groups().map(([value, tally]) => [value, Number(tally.json())]);
  }
}

export function countResult(matchCount: number): PartResult {
  return { values: null, results: [String(matchCount)] };
}

class PartTotals {
  readonly #part: Part;
  readonly #memory: Pick<Totals, "byteCount">;
  readonly #binning: Binning | null;
  readonly #table: GroupTable<Tally>;
  /** The groups of bins are few strings, whose hash the runtime keeps. */
  readonly #binned = new Map<string, Tally>();
  /** Null with `by`. */
  readonly #all: Tally | null;
  #groupCount = 0;
  /** The sums over all groups of the length of their value, and of `longestBytes`. */
  #valueBytes = 0;
  #longestBytes = 0;

  constructor(part: Part, memory: Pick<Totals, "byteCount">) {
    this.#part = part;
    this.#memory = memory;
    this.#binning = part.bins && binningOf(part.bins);
    this.#table = new GroupTable((valueBytes) => this.#newGroup(valueBytes));
    this.#all = part.by === null ? this.#table.at(ALL) : null;
  }

  /** If the field and `by` pass through the same array, each element belongs to its own groups. */
  addDocument(document: QueriedDocument): void {
    const part = this.#part;
    if (part.function === "count" || part.by === null || !(document instanceof JsonDocument))
      this.#addElement(document);
    else document.eachElement(part.field.path, part.by.path, this.#addElement);
  }

  addCount(group: string, count: number): void {
    assert(this.#part.function === "count" && this.#binning === null, "only a count by values needs no document");
    TOTAL.set("", 0, 0, count);
    this.#table.at(group).add(TOTAL);
  }

  /** `groups` is the memory of the group's value. */
  add(groups: Uint8Array, total: Total): void {
    this.#addTo(this.#all ?? this.#table.atBytes(groups, total.start, total.end), total);
  }

  write(into: ByteWriter): void {
    for (const { start, end, state } of this.#table.places()) {
      state.describe(TOTAL);
      TOTAL.start = start;
      TOTAL.end = end;
      // The value of a minimum or maximum has been announced already.
      willCopy(TOTAL_FIXED_BYTES + Math.max(0, TOTAL.text.length - state.longestBytes), into.length);
      TOTAL.write(this.#table.values, into);
    }
  }

  /** The groups of the result, in its order. */
  groups(): (readonly [value: string, tally: Tally])[] {
    const table = this.#table;
    const { top } = this.#part;
    const precedes = (one: Place<Tally>, other: Place<Tally>): number =>
      (top === null ? 0 : other.state.compare(one.state)) || table.compare(one, other);
    return firstOf(table.places(), top ?? GROUPS_MAX, precedes).map((place) => [table.valueOf(place), place.state]);
  }

  result(): PartResult {
    if (this.#all !== null) return { values: null, results: [this.#all.json()] };
    const groups = this.groups();
    return {
      values: groups.map(([value]) => this.#binning?.keyOf(value) ?? jsonOfValue(value)),
      results: groups.map(([, tally]) => tally.json()),
    };
  }

  readonly #addElement = (document: QueriedDocument): void => {
    const only = this.#all ?? this.#onlyGroupOf(document);
    if (only !== null) {
      const { longestBytes } = only;
      only.addDocument(document);
      return this.#chargeLongest(only.longestBytes - longestBytes);
    }
    // A document belongs to one group for each of its distinct scalars or bins.
    const groups = new Set<Tally>();
    for (const value of document.valuesOf(this.#part.by!))
      if (value !== OBJECT || this.#binning !== null) groups.add(this.#groupOf(value));
    if (groups.size === 0) return;
    // The field is read once, however many groups the document has.
    const own = newTally(this.#part);
    own.addDocument(document);
    own.describe(TOTAL);
    for (const tally of groups) this.#addTo(tally, TOTAL);
  };

  /** Null unless the document is a usual one, with one short scalar. */
  #onlyGroupOf(document: QueriedDocument): Tally | null {
    const length = readOnlyValue(document, this.#part.by!);
    if (length < 0) return null;
    if (this.#binning === null) return this.#table.atBytes(ONLY_VALUE, 0, length);
    return this.#groupOf(byteString(ONLY_VALUE, 0, length));
  }

  #groupOf(value: string): Tally {
    const { by, bins } = this.#part;
    if (this.#binning === null) return this.#table.at(value);
    const group = this.#binning.groupOf(value);
    if (group === null) throw new UnfitValue(by!, bins!.kind === "numbers" ? NO_NUMBER : NO_DATE);
    return this.#binned.get(group) ?? this.#binned.getOrInsert(group, this.#table.at(group));
  }

  #addTo(tally: Tally, total: Total): void {
    const { longestBytes } = tally;
    tally.add(total);
    this.#chargeLongest(tally.longestBytes - longestBytes);
  }

  #newGroup(valueBytes: number): Tally {
    this.#valueBytes += valueBytes;
    if (this.#part.top === null && (++this.#groupCount > GROUPS_MAX || this.#valueBytes > GROUP_BYTES_MAX))
      throw new EnvelopeError(
        "TOO_LARGE",
        `a total has at most ${GROUPS_MAX} groups, whose values have at most ${GROUP_BYTES_MAX} bytes; narrow the query, or give top, ranges or unit`,
      );
    this.#charge(valueBytes + GROUP_MEMORY_BYTES);
    willCopy(valueBytes + GROUP_ANSWER_BYTES, this.#valueBytes);
    return newTally(this.#part);
  }

  #chargeLongest(byteCount: number): void {
    if (byteCount === 0) return;
    this.#longestBytes += byteCount;
    if (this.#part.top === null && this.#longestBytes > GROUP_BYTES_MAX)
      throw new EnvelopeError(
        "TOO_LARGE",
        `min and max compare at most ${GROUP_BYTES_MAX} bytes in the longest values of all groups; narrow the query`,
      );
    this.#charge(byteCount);
    willCopy(byteCount, this.#longestBytes);
  }

  #charge(byteCount: number): void {
    this.#memory.byteCount += byteCount;
    if (this.#memory.byteCount > MEMORY_BYTES_MAX)
      throw new EnvelopeError(
        "TOO_LARGE",
        `the groups of all parts take at most ${MEMORY_BYTES_MAX} bytes, each ${GROUP_MEMORY_BYTES} besides its value; narrow the query`,
      );
  }
}

/** The first items in an order. It sorts whenever it has twice as many as it needs, and drops those behind the best. */
function firstOf<Item>(items: Iterable<Item>, count: number, compare: (one: Item, other: Item) => number): Item[] {
  const kept: Item[] = [];
  let last: Item | undefined;
  for (const item of items) {
    if ((last !== undefined && compare(item, last) > 0) || kept.push(item) < 2 * count) continue;
    kept.sort(compare).length = count;
    last = kept[count - 1];
  }
  return kept.sort(compare).slice(0, count);
}
