/** The only entry of a document, read as that document. It has only the held fields (plan/covering.ts). Any thread. */
import { assert } from "../../../core/assert.ts";
import { byteString, copyBytes, EMPTY_BYTES } from "../../../core/bytes/bytes.ts";
import type { Field } from "../../../indexing/definition.ts";
import { HEAD_BYTES } from "../../../indexing/entry-format.ts";
import type { QueriedDocument } from "../../../indexing/json-document.ts";
import type { Row } from "../../../indexing/rows.ts";
import { areBytesWithin, endOfWholeValue, type Interval, MISSING } from "../../../indexing/value-format.ts";
import { placeIn } from "../plan/covering.ts";

/** The places of so many fields are remembered. Each condition has its own object for its field. */
const ASKED_FIELDS_MAX = 16;

export class EntryDocument implements QueriedDocument {
  readonly #held: readonly Field[];
  /** The fields that have been asked for, and their places; −1 for one that wants another type than the index has. */
  readonly #asked: Field[] = [];
  readonly #places: number[] = [];
  /** The value at the place `i` lies between the starts `i` and `i + 1`. */
  readonly #starts: number[] = [];
  #bytes: Uint8Array = EMPTY_BYTES;

  constructor(held: readonly Field[]) {
    this.#held = held;
  }

  /** Returns false if a value is cut. The entry must stay in place while the document is used. */
  read({ keyMemory, keyStart }: Row, keyOffset: number): boolean {
    const { length } = this.#held;
    let start = keyStart + HEAD_BYTES;
    for (let at = 0; at < length && start >= 0; at++) {
      this.#starts[at] = start;
      start = endOfWholeValue(keyMemory, start);
    }
    assert(start <= keyStart + keyOffset, "an entry has a value for each held field");
    this.#starts[length] = start;
    this.#bytes = keyMemory;
    return start >= 0;
  }

  valuesOf(field: Field): readonly string[] {
    const at = this.#placeOf(field);
    return at < 0 ? [] : [byteString(this.#bytes, this.#starts[at], this.#starts[at + 1])];
  }

  hasValueIn(field: Field, intervals: readonly Interval[]): boolean {
    const at = this.#placeOf(field);
    return at >= 0 && areBytesWithin(intervals, this.#bytes, this.#starts[at]!, this.#starts[at + 1]!);
  }

  /** As in `JsonDocument`. */
  writeOnlyValue(field: Field, target: Uint8Array, offset: number): number {
    const at = this.#placeOf(field);
    if (at < 0) return -1;
    copyBytes(this.#bytes, this.#starts[at]!, this.#starts[at + 1]!, target, offset);
    return offset + this.#starts[at + 1]! - this.#starts[at]!;
  }

  /** −1 if the document has no value in the field. */
  #placeOf(field: Field): number {
    let known = 0;
    while (known < this.#asked.length && this.#asked[known] !== field) known++;
    const at = known < this.#asked.length ? this.#places[known]! : this.#find(field);
    return at < 0 || this.#bytes[this.#starts[at]!] === MISSING.charCodeAt(0) ? -1 : at;
  }

  #find(field: Field): number {
    const at = placeIn(this.#held, field);
    assert(at >= 0, "an entry is asked only for the fields that it holds");
    const place = field.type === "any" || field.type === this.#held[at]!.type ? at : -1;
    if (this.#asked.length < ASKED_FIELDS_MAX) this.#places[this.#asked.push(field) - 1] = place;
    return place;
  }
}
